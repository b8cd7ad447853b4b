// SPDX-License-Identifier: MIT OR Apache-2.0
// The steps of an archive's life, and its recorder.
#include "tests/life/archive/life.hpp"

#include <algorithm>
#include <format>
#include <functional>

#include "base/bytes.hpp"
#include "jss/read/segment_directory.hpp"
#include "jss/write/active_segment.hpp"

namespace varve::test {

std::vector<ArchiveLife::Step> ArchiveLife::steps() {
  const auto step = [this](void (ArchiveLife::*run)()) { return std::bind_front(run, this); };
  std::vector<Step> all{
      {"record", 22, [this] { change(1 + below(4)), record({}); }},
      {"outage", 4, step(&ArchiveLife::outage)},
      {"crash", 2, step(&ArchiveLife::crash_recorder)},
      {"refetch", 4, [this] { record(one_in(5) ? "all" : "gaps"); }},
      {"seal", 9, [this] { maintain("seal"); }},
      {"compact", 3, [this] { maintain("compact"); }},
      {"backup", 5, step(&ArchiveLife::back_up)},
      {"restore", 2, step(&ArchiveLife::restore)},
      {"harm", 7, step(&ArchiveLife::harm)},
      {"repair", 9, step(&ArchiveLife::repair)},
      {"recover", 2, step(&ArchiveLife::finish)},
      {"get", 2, step(&ArchiveLife::get)},
  };
  if (has_readers_) {
    std::ranges::move(steps_of_readers(), std::back_inserter(all));
  }
  return all;
}

std::vector<ArchiveLife::Step> ArchiveLife::steps_of_readers() {
  using database::Trust;
  const auto some_trust = [this] { return one_in(2) ? Trust::database : Trust::neither; };
  return {
      {"export", 13, [=, this] { database_.follow(some_trust()); }},
      {"reconcile", 5,
       [=, this] { database_.reconcile(one_in(12) ? Trust::archive : some_trust()); }},
      {"new column", 2, [=, this] { database_.add_column(some_trust()); }},
      {"new table", 2, [=, this] { database_.add_table(some_trust()); }},
      {"follow", 5, [this] { follower_.follow(); }},
      {"dataset", 4, [this] { has_dataset_ ? dataset_.follow() : void(); }},
  };
}

void ArchiveLife::check() {
  // The recorder fetches a lost end again.
  std::erase_if(destroyed_, [&](const auto& lost) {
    return std::ranges::any_of(now_.rows, [&](const auto& row) {
      return row.second.time_us == lost.second.row.time_us &&
             row.second.identity() == lost.second.row.identity();
    });
  });
  for (auto& [seq, lost] : destroyed_) {
    lost.has_successor = lost.has_successor || now_.rows.contains(seq);
  }
  set_situation("a listed gap", disk.identity_of(path_of(k_gap_list)).has_value());
  index_.between_steps();
  nightly_.check_names();
}

void ArchiveLife::finish() {
  repair();
  change(1);
  record("gaps");
  if (!has_readers_) {
    return;
  }
  const Printed done = database_.reconcile(database::Trust::database);
  VARVE_RULE(repair_works, done.exit_code == 0, done.text());
  if (network_.kept != 0 || keep_.age) {
    return;
  }
  KeptTable archive("the repaired archive", now_.truth, "at://");
  if (lost_start_us_) {
    archive.expect_stale_until(*lost_start_us_, "first or last segment of an archive");
  }
  // A missing first segment looks like retention, so a later gap at the start stays open.
  for (const model::Gap& gap : listed_gaps()) {
    if (lost_start_us_ && gap.state == model::Gap::State::open && !now_.rows.empty() &&
        gap.last < now_.rows.begin()->first) {
      archive.expect_stale_until(gap.until_us.value_or(now_.rows.begin()->second.time_us),
                                 "two mishaps");
    }
  }
  archive.judge(live_records(), 0, true, true, done);
  note(database_.is_true() ? "true database" : "database with a gap");
}

std::string ArchiveLife::state() {
  std::string text;
  for (const auto& [seq, row] : now_.rows) {
    text += std::format("{}: {}\n", seq, row.identity());
  }
  for (const std::string& path : files_below(k_life_archive)) {
    const auto bytes = disk.get(path).value_or(std::vector<std::byte>());
    text += path + ' ' + (path.contains(".json") ? std::string(base::as_text(bytes)) : "\n");
  }
  return text;
}

void ArchiveLife::change(std::uint64_t count) {
  for (; count != 0; --count) {
    now_.truth.change();
  }
  now_.is_current = false;
}

ArchiveRows ArchiveLife::reread() {
  ArchiveRows gone = std::exchange(now_.rows, read_archive(disk, k_life_archive));
  std::erase_if(gone, [&](const auto& row) { return now_.rows.contains(row.first); });
  now_.truth.sealed_ends.merge(read_sealed_ends(disk, k_life_archive));
  for (const auto& [seq, row] : now_.rows) {
    now_.truth.time_of_seq[seq] = row.time_us;
    const auto is_stated = [&](const Repositories::Version& version) {
      return version.value == row.value && version.time_us <= row.stated_us;
    };
    VARVE_RULE(
        one_meaning,
        row.subject.empty() || std::ranges::any_of(now_.truth.versions.at(row.subject), is_stated),
        "no event is like the row " + row.identity());
  }
  return gone;
}

TableValues ArchiveLife::live_records() const {
  TableValues live;
  for (const auto& [seq, row] : now_.rows) {
    for (const std::string& uri : now_.truth.records_of(row.ended_did)) {
      live.erase(uri);
    }
    if (row.subject.starts_with("at://")) {
      live[row.subject] = row.value;
    }
  }
  return live;
}

Result<void> ArchiveLife::run_recorder(const std::string& refetch, bool switches) {
  serve::RecordOptions options;
  options.from.seq = 1;
  options.allow_gap = true;
  options.switch_source = switches;
  options.keep = keep_;
  options.index = index_.is_recorded();
  options.seal_age = std::chrono::hours(6);
  options.idle_exit = std::chrono::seconds(1);
  options.threads = 1;
  options.window_rows = 64;
  options.notify = [this](const std::string& message) { tell('[' + message + ']'); };
  if (!refetch.empty()) {
    options.refetch = {refetch};
  }
  // A refetch that has failed stays pending, and needs the key.
  network_.has_key = needs_key_ = !refetch.empty() || needs_key_;
  network_.has_key = network_.has_key || one_in(4);
  serve::RemoteOptions remote;
  const std::uint64_t last_nap = network_.naps + 2000;
  remote.interrupted = [&] { return network_.naps > last_nap || disk.died(); };
  serve::RecordCounters counters;
  auto done = serve::record(network_, {"http://host"}, k_life_archive, remote, options, counters);
  VARVE_RULE(model, network_.naps <= last_nap || during("damage"), "the recorder does not end");
  for (const auto& [event, count] : {std::pair{"recorder's gap", &counters.gaps},
                                     {"retention", &counters.segments_removed},
                                     {"refetched row", &counters.restated}}) {
    if (*count != 0) {
      note(event);
    }
  }
  if (counters.incomplete_accounts != 0) {
    const jss::RecordNote noted = record_note();
    for (const jss::IncompleteAccount& account : noted.incomplete) {
      now_.truth.incomplete_until_us[account.did] = now_.truth.events.back().time_us;
    }
  }
  return done;
}

jss::RecordNote ArchiveLife::record_note() {
  const auto directory = disk.open_directory(k_life_archive);
  return directory ? jss::read_record_note(**directory).value_or(jss::RecordNote())
                   : jss::RecordNote();
}

void ArchiveLife::record(const std::string& refetch) {
  tell(refetch);
  Result<void> done = run_recorder(refetch);
  // Only its note relates the archive's seqs to the server's.
  if (!done && has_lost_note_ && done.error().message.contains("pass --switch-source")) {
    done = run_recorder(refetch, true);
    if (!done && done.error().message.contains("give an API key")) {
      needs_key_ = true;
      done = run_recorder(refetch, true);
    }
  }
  VARVE_RULE(repair_works, done || during("damage"), "the recorder fails: " + done.error().text());
  tell(done ? "" : done.error().text());
  const ArchiveRows gone = reread();
  VARVE_RULE(model, gone.empty() || keep_.age,
             "the recorder removed " + gone.begin()->second.identity());
  needs_key_ = needs_key_ && !done;
  now_.is_current = done && !during("damage");
  set_situation("a restored archive", during("a restored archive") && !done);
  if (now_.is_current) {
    check_refetched_gaps();
  }
}

void ArchiveLife::check_refetched_gaps() {
  const std::vector<model::Gap> gaps = listed_gaps();
  const auto open = std::ranges::count(gaps, model::Gap::State::open, &model::Gap::state);
  if (open == std::ssize(gaps)) {
    return;
  }
  note("refetched gap");
  const Printed verified = varve({"verify", "--quick", k_life_archive});
  VARVE_RULE(loss_is_told, verified.says("recorded-gap") == (open != 0), verified.text());
  if (open != 0 || network_.kept != 0 || keep_.age || lost_start_us_ ||
      now_.truth.unlisted_until_us != 0 || !now_.truth.incomplete_until_us.empty()) {
    return;
  }
  const TableValues live = live_records();
  for (const auto& [subject, versions] : now_.truth.versions) {
    const std::string value = live.contains(subject) ? live.at(subject) : "";
    VARVE_RULE(loss_is_told, !subject.starts_with("at://") || value == versions.back().value,
               "all gaps are called refetched, but " + subject + " is " + value);
  }
}

void ArchiveLife::outage() {
  change(2 + below(8));
  network_.window = std::max(network_.window, now_.truth.events.size() - 1 - below(3));
  if (one_in(8)) {
    network_.forget();
    tell("the server forgets");
  }
}

void ArchiveLife::crash_recorder() {
  change(1 + below(4));
  const bool power_fails = one_in(2);
  crash(power_fails, 12, [&] { std::ignore = run_recorder({}); }, [] {});
  reread();
  if (power_fails) {
    nightly_.note_apparent_loss("backup before a power failure");
  }
  // A frame that has lost a sector, but not its end, cannot be distinguished from a damaged one.
  if (power_fails && varve({"verify", k_life_archive}).says("Decode")) {
    set_situation("damage", true);
  }
}

void ArchiveLife::maintain(const char* verb) {
  const TableValues before = live_records();
  Printed done = varve({verb, k_life_archive});
  // Release 0.9 gives such a segment a new header instead, and so does a recorder.
  if (done.says("the last segment has been emptied")) {
    VARVE_RULE(model, during("damage") && done.exit_code == 2, done.text());
    const auto place = must(jss::open_place(disk, k_life_archive));
    const std::string name = must(jss::list_segments(*place.directory)).back().name;
    must(jss::ActiveSegment::resume(*place.directory, name, 1, {}));
    done = varve({verb, k_life_archive});
  }
  reread();
  VARVE_RULE(model, during("damage") || (done.exit_code <= 1 && live_records() == before),
             done.text());
  if (verb == std::string_view("compact")) {
    index_.after_compaction();
    forget_superseded_stranded_rows();
  }
}

void ArchiveLife::forget_superseded_stranded_rows() {
  ArchiveRows intact = now_.rows;
  for (const auto& [seq, lost] : stranded_) {
    intact[seq] = lost.row;
  }
  std::erase_if(stranded_, [&intact](const auto& lost) {
    const std::string& subject = lost.second.row.subject;
    return std::any_of(intact.upper_bound(lost.first), intact.end(), [&subject](const auto& later) {
      const ArchiveRow& row = later.second;
      return subject.starts_with("at://") &&
             (row.subject == subject || subject.starts_with("at://" + row.ended_did + '/'));
    });
  });
}

void ArchiveLife::get() {
  if (!now_.rows.empty()) {
    const ArchiveRow row = one_of(now_.rows).second;
    const Printed done = varve({"get", k_life_archive, std::to_string(row.seq), "--json"});
    VARVE_RULE(one_meaning, done.out.contains(row.value) || (done.out.empty() && during("damage")),
               done.text());
  }
}

}  // namespace varve::test
