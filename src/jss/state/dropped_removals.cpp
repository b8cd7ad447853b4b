// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/state/dropped_removals.hpp"

#include <utility>

#include "jss/read/filter.hpp"
#include "jss/write/record_note.hpp"
#include "model/lost_records.hpp"
#include "model/make_finding.hpp"

namespace varve::jss {

void warn_of_dropped_removals(const io::Directory& directory, NeededRemovals needed,
                              FindingSink& findings) {
  const RecordNote note = read_record_note(directory).value_or(RecordNote());
  const auto kinds = RowFilter::compile({note.kinds.begin(), note.kinds.end()}, {}, {});
  const auto keeps = [&](Kind kind) { return kinds->wants_kind(static_cast<std::uint8_t>(kind)); };
  if (!kinds || !keeps(Kind::create)) {
    return;
  }
  const char* message = nullptr;
  if (needed.deletes && !keeps(Kind::remove)) {
    message = "the recorder's filter drops deletes, so deleted records would appear as live";
  } else if (needed.accounts && !keeps(Kind::account)) {
    message =
        "the recorder's filter drops account events, so the records of deleted and hidden accounts "
        "would appear as live";
  } else {
    return;
  }
  Finding finding = model::warning_finding(model::k_no_deletions_kind, "", message);
  finding.kind = model::k_no_deletions_kind;
  findings.add(std::move(finding));
}

}  // namespace varve::jss
