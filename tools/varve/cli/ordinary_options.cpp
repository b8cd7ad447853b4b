// SPDX-License-Identifier: MIT OR Apache-2.0
#include "cli/ordinary_options.hpp"

#include <algorithm>

#include "base/words.hpp"

namespace varve::cli {

namespace {

struct OrdinaryOptions {
  std::string_view verb;
  std::string_view names;
};

// The help names --help and --help-all too, so a row has at most 18 names.
constexpr OrdinaryOptions k_ordinary_options[] = {
    {"append", "lines sync batch ack json keep-valid-prefix set-aside passphrase-file"},
    {"cat",
     "limit reverse payload number from seq since until did collection kind job type as "
     "strict json passphrase-file"},
    {"compact", "dry-run retention full merge-blocks watermark json passphrase-file"},
    {"convert", "output dry-run retention json"},
    {"diff", "only brief content payload did collection json passphrase-file"},
    {"export",
     "output table columns since until number numbers lexicon "
     "partition-by resume face to url create force partial allow-gap"},
    {"feed",
     "output app table columns containing prefix did-file archive keep "
     "collection narrow from history changes catch-up metrics api-key-file"},
    {"follow",
     "from cursor-file table columns payload did collection kind active-only limit "
     "idle-exit allow-gap lexicon json"},
    {"gaps", "accept dry-run json"},
    {"get", "number output payload root allow-gap json force passphrase-file"},
    {"info", "json full passphrase-file"},
    {"job",
     "worker args queue state error held dry-run long limit rate concurrency from create socket "
     "backlog-bytes http metrics json"},
    {"job serve",
     "socket socket-mode http drain metrics create "
     "crash-counts-as-attempt cancel-replaced-schedules schedule-timeout no-salvage json"},
    {"record",
     "keep collection did did-file kind from history compact-every allow-gap "
     "refetch since metrics limit catch-up api-key-file"},
    {"recover",
     "dry-run rewind-consumer remove-consumer keep-valid-prefix discard-frames-behind-end json"},
    {"repair",
     "backups restore yes discard-newer accept-unproven list dry-run json passphrase-file"},
    {"salvage",
     "replace fill-from output list renumber fill-unproven skip-unreadable "
     "max-loss dry-run json passphrase-file"},
    {"seal", "dry-run json"},
    {"serve", "listen allow-host bearer-key-file cross-origin no-explorer passphrase-file"},
    {"sql",
     "param output csv json to force engine did collection include-hidden lexicon partial "
     "allow-gap "
     "strict "
     "plan passphrase-file"},
    {"state",
     "limit payload partial allow-gap state queue job schedules did collection include-hidden "
     "partition "
     "unordered json passphrase-file"},
    {"verify", "quiet quick each max-age receipt since-receipt json passphrase-file"},
};

}  // namespace

std::vector<std::string> ordinary_options_of(std::string_view verb) {
  const auto* const row = std::ranges::find(k_ordinary_options, verb, &OrdinaryOptions::verb);
  return base::split_words(row != std::end(k_ordinary_options) ? row->names : "");
}

}  // namespace varve::cli
