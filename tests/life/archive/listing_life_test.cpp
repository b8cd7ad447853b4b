// SPDX-License-Identifier: MIT OR Apache-2.0
// A recording whose history comes from the accounts' servers, through crashes, gaps, compaction,
// failover, a lagging stream, a growing filter, and servers that fail or are stale.
//
// - No listed row undoes a newer change that the stream has delivered.
// - Once a run has settled, the tables equal the true repositories.
#include <gtest/gtest.h>

#include <format>

#include "jss/write/record_note.hpp"
#include "tests/life/archive/copies.hpp"
#include "tests/life/archive/mirrored_network.hpp"
#include "tests/life/life_plan.hpp"

namespace varve::test {
namespace {

constexpr const char* k_listed_archive = "/data/feed";
constexpr std::int64_t k_second_ns = 1'000'000'000;

class ListingLife final : public ProductLife {
 public:
  explicit ListingLife(std::uint64_t seed) : ProductLife(seed) {
    must(disk.add_directory("/data"));
    network_.accounts.on_stale_answer = [this](const std::string& did, const std::string& rev) {
      if (rev >= recorded_revs_[did]) {
        misled_.insert(did);
      }
    };
    pass(20 + below(40));
    network_.forget_events();
    pass(1);
  }

  std::vector<Step> steps() override {
    const auto step = [this](void (ListingLife::*run)()) { return std::bind_front(run, this); };
    return {
        {"record", 20, [this] { must(run_busy(), "the recorder"); }},
        {"settle", 14, step(&ListingLife::settle)},
        {"crash", 6, step(&ListingLife::crash_recorder)},
        {"gap", 6, step(&ListingLife::miss_events)},
        {"refetch", 14, [this] { needs_refetch_ = true; }},
        {"compact", 6, step(&ListingLife::compact)},
        {"freeze", 8,
         [this] {
           network_.accounts.freeze(Repositories::did_at(below(Repositories::k_accounts)));
         }},
        {"flaky servers", 4, [this] { network_.accounts.is_flaky = true; }},
        {"new collection", 3, [this] { has_profiles_ = true; }},
        {"new account", 3,
         [this] { accounts_ = std::min(accounts_ + 1, Repositories::k_accounts); }},
    };
  }

  void check() override {}

  // Current servers also correct what the stale ones have left.
  void finish() override {
    settle();
    if (!misled_.empty()) {
      needs_refetch_ = true;
      settle();
    }
    const Printed verified = varve({"verify", k_listed_archive});
    VARVE_RULE(model, verified.exit_code == 0, verified.text());
  }

  std::string state() override {
    std::string text;
    const std::map<std::uint64_t, std::string> revs = read_revisions(0);
    for (const auto& [seq, row] : read_archive(disk, k_listed_archive)) {
      text += std::format("{}: {} {}\n", seq, row.identity(), revs.at(seq));
    }
    for (const std::string& path : files_below(k_listed_archive)) {
      text += path + ' ' +
              (path.contains(".json") ? std::string(base::as_text(must(disk.get(path)))) : "\n");
    }
    return text;
  }

 private:
  void pass(std::uint64_t events) {
    for (; events != 0; --events) {
      truth_.change(100 * k_second_ns);
      network_.deliver();
    }
  }

  serve::RecordOptions record_options() {
    serve::RecordOptions options;
    options.filters = {{"collection", k_life_posts}};
    if (has_profiles_) {
      options.filters.push_back({"collection", k_life_profiles});
    }
    for (std::uint64_t number = 0; names_accounts_ && number < accounts_; ++number) {
      options.filters.push_back({"did", Repositories::did_at(number)});
    }
    options.history = options.allow_gap = true;
    options.accounts = AccountServers::options();
    options.threads = 1;
    options.window_rows = 64;
    options.notify = [this](const std::string& message) { tell('[' + message + ']'); };
    if (needs_refetch_) {
      options.refetch = {"all"};
    }
    return options;
  }

  Result<void> run_recorder(const serve::RecordOptions& options, std::uint64_t naps) {
    serve::RemoteOptions remote;
    const std::uint64_t last_nap = network_.naps + naps;
    remote.interrupted = [&] { return network_.naps > last_nap || disk.died(); };
    serve::RecordCounters counters;
    auto done = serve::record(network_, MirroredNetwork::urls(), k_listed_archive, remote, options,
                              counters);
    VARVE_RULE(repair_works, !options.ends_by_itself() || network_.naps <= last_nap,
               "the recorder does not end");
    if (counters.switches != 0) {
      note("failover");
    }
    if (!disk.died()) {
      needs_refetch_ = false;
      judge_new_rows();
    }
    return done;
  }

  // The accounts keep writing, also between two pages, and the streams fail in turn.
  Result<void> run_busy() {
    constexpr std::int64_t k_lags_us[] = {0, 0, 8'000'000, 25'000'000};
    network_.lag_us = one_of(k_lags_us);
    set_situation("lag", network_.lag_us != 0);
    const auto write = [this] { truth_.change(k_second_ns / 100); };
    network_.accounts.between_pages = write;
    network_.meanwhile = [&] {
      write();
      if (one_in(12)) {
        network_.hosts[1].is_up = network_.hosts[0].is_up;
        network_.hosts[0].is_up = !network_.hosts[1].is_up;
      }
    };
    Result<void> done = run_recorder(record_options(), 3 + below(40));
    network_.accounts.between_pages = network_.meanwhile = nullptr;
    network_.lag_us = 0;
    network_.deliver();
    set_situation("lag", false);
    return done;
  }

  void crash_recorder() {
    crash(false, 40, [this] { std::ignore = run_busy(); }, [] {});
    judge_new_rows();
  }

  // The manual's remedy follows the gap.
  void miss_events() {
    pass(3 + below(12));
    network_.forget_events();
    pass(1);
    network_.hosts[0].is_up = network_.hosts[1].is_up = true;
    needs_refetch_ = true;
  }

  void compact() {
    if (judged_seq_ != 0) {
      for (const char* const verb : {"seal", "compact"}) {
        const Printed done = varve({verb, k_listed_archive});
        VARVE_RULE(model, done.exit_code <= 1, done.text());
      }
    }
  }

  void settle() {
    constexpr std::uint64_t k_max_naps = 2000;
    network_.accounts.recover();
    network_.hosts[0].is_up = network_.hosts[1].is_up = true;
    truth_.activate_all();
    network_.deliver();
    if (needs_refetch_) {
      misled_.clear();
    }
    serve::RecordOptions options = record_options();
    options.catch_up = true;
    must(run_recorder(options, k_max_naps), "the recorder");
    judge_table("posts", k_life_posts, "text");
    if (has_profiles_) {
      judge_table("profiles", k_life_profiles, "display_name");
    }
    note(misled_.empty() ? "true tables" : "staleness that revisions cannot show");
  }

  void judge_table(const char* table, const char* collection, const char* column) {
    const Printed printed = varve({"export", k_listed_archive, "--table", table, "--to", "jsonl",
                                   "--allow-gap", "--include-hidden"});
    VARVE_RULE(model, printed.exit_code == 0, printed.text());
    TableValues found;
    for (const Json& row : printed.json_lines()) {
      found[text_at(row, "uri")] = text_at(row, column);
    }
    for (std::uint64_t number = 0; number < accounts_; ++number) {
      const std::string did = Repositories::did_at(number);
      for (const std::string& uri : truth_.records_of(did)) {
        VARVE_RULE(repair_works, !uri.contains(collection) || found[uri] == truth_.latest(uri),
                   std::format("the table has '{}' for {}, and not '{}' of event {}", found[uri],
                               uri, truth_.latest(uri), truth_.versions.at(uri).back().event + 1));
      }
    }
  }

  // Empty for a status, and for the recorder's copy of an earlier row, which it makes when a resync
  // is cut or late. Neither comes from a listing, or is a change of the stream.
  std::map<std::uint64_t, std::string> read_revisions(std::uint64_t after_seq) {
    std::map<std::uint64_t, std::string> revs;
    const auto view = jss::format().open(disk, k_listed_archive, {.threads = 1, .options = {}});
    ScanRequest request;
    request.threads = 1;
    request.predicate.seq_first = after_seq + 1;
    FindingList ignored(0);
    if (view) {
      must(jss::scan_events(**view, request, ignored, [&](std::span<const jss::Event> rows) {
        for (const jss::Event& row : rows) {
          revs[row.seq] = row.indexed_at == 0 ? row.rev : "";
        }
        return true;
      }));
    }
    return revs;
  }

  // The model remembers the rows that a compaction removes.
  void judge_new_rows() {
    const std::map<std::uint64_t, std::string> revs = read_revisions(judged_seq_);
    if (revs.empty()) {
      return;
    }
    const ArchiveRows rows = read_archive(disk, k_listed_archive);
    const auto noted = must(jss::read_record_note(*must(disk.open_directory(k_listed_archive))));
    for (const auto& [seq, rev] : revs) {
      const ArchiveRow& row = rows.at(seq);
      judged_seq_ = seq;
      if (rev.empty()) {
        continue;
      }
      const std::string did =
          row.subject.empty() ? row.ended_did : Repositories::did_of(row.subject);
      if (jss::ranges_include(noted.listed, seq)) {
        judge_listed(row, std::max(streamed_revs_[row.subject], streamed_revs_[did]));
        continue;
      }
      std::string& streamed = streamed_revs_[row.subject.empty() ? did : row.subject];
      streamed = std::max(streamed, rev);
      recorded_revs_[did] = std::max(recorded_revs_[did], rev);
    }
  }

  // The row must state the version at the streamed revision, or a later one.
  void judge_listed(const ArchiveRow& row, const std::string& streamed_rev) {
    note(row.value.empty() ? "listed deletion" : "listed record");
    const std::vector<Repositories::Version>& versions = truth_.versions.at(row.subject);
    for (auto version = versions.rbegin(); version->value != row.value; ++version) {
      VARVE_RULE(
          told_beforehand,
          version + 1 != versions.rend() && Repositories::tid_at(version->time_us) > streamed_rev,
          std::format("the listed row {} ({}) undoes '{}' of event {}", row.seq, row.identity(),
                      version->value, version->event + 1));
    }
  }

  Repositories truth_{*this};
  MirroredNetwork network_{*this, truth_};
  const bool names_accounts_ = one_in(2);  // otherwise the relay lists them
  std::uint64_t accounts_ = names_accounts_ ? 2 : Repositories::k_accounts;
  bool has_profiles_ = false;
  bool needs_refetch_ = false;
  std::uint64_t judged_seq_ = 0;
  std::map<std::string, std::string> streamed_revs_;  // by URI, and by DID for a resync
  std::map<std::string, std::string> recorded_revs_;  // the highest of those, by DID
  std::set<std::string> misled_;                      // by a stale server
};

LifePlan listing_plan() {
  return {.name = "listing",
          .make = [](std::uint64_t seed) { return std::make_unique<ListingLife>(seed); },
          .seeds = 12,
          .steps = 40,
          .also = {"kill", "compact", "failover during lag", "stale server", "failed request",
                   "inactive account", "gone account", "refused page", "listed record during lag",
                   "listed deletion during lag", "true tables"},
          .depends_on_zstd = true};
}
const LifeRegistration k_listing_life(listing_plan());

TEST(ListingLife, UndoesNoRecordedChangeAndEndsExact) { run_lives(listing_plan()); }

}  // namespace
}  // namespace varve::test
