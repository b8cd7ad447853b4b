// SPDX-License-Identifier: MIT OR Apache-2.0
// A recording through outages, damage, repairs, backups and retention, with a database, `follow`
// and a dataset as readers. VARVE_LIFE_POSTGRES names a database that the lives may empty.
//
// What an archive cannot show, and the lives therefore do not ask:
// - Its oldest segment is missing, which retention also causes.
// - Its last rows are gone without a trace. The recorder fetches them again, or lists a gap.
// - Its list of gaps is missing or empty, unless a backup lists a gap that it still has.
// - That list or a note is still valid JSON after it lost lines or a character changed.
// - A resync was complete, although a gap follows it. The recorder keeps the account's earlier
//   records then, and calls it incomplete.
#include <fmt/ranges.h>
#include <gtest/gtest.h>

#include "base/bytes.hpp"
#include "engine/fill/fill_rules.hpp"
#include "engine/get.hpp"
#include "jss/read/gap_notes.hpp"
#include "jss/write/record_note.hpp"
#include "tests/life/archive/index.hpp"
#include "tests/life/archive/readers.hpp"
#include "tests/life/life_backups.hpp"
#include "tests/life/life_repair.hpp"

namespace varve::test {
namespace {

class ArchiveLife final : public ProductLife {
 public:
  ArchiveLife(std::uint64_t seed, const std::string& url, bool has_readers = true)
      : ProductLife(seed),
        database_(now_, url),
        index_(now_, has_readers && seed % 2 == 1),
        has_readers_(has_readers),
        has_dataset_(url.empty() && seed % 8 == 0 && LifeDataset::has_duckdb()) {
    if (one_in(3)) {
      keep_.age = std::chrono::hours(4 + below(12));
    }
    must(disk.add_directory("/data"));
    change(3);
    record({});
  }

  std::vector<Step> steps() override {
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
  std::vector<Step> steps_of_readers() {
    return {
        {"export", 13, [this] { database_.follow(sometimes("--allow-gap", 2)); }},
        {"reconcile", 5,
         [this] {
           database_.reconcile(one_in(12) ? Printed::Command{"--trust-archive"}
                                          : sometimes("--trust-database", 2));
         }},
        {"new column", 2, [this] { database_.add_column(sometimes("--trust-database", 2)); }},
        {"new table", 2, [this] { database_.add_table(sometimes("--trust-database", 2)); }},
        {"follow", 5, [this] { follower_.follow(); }},
        {"dataset", 4, [this] { has_dataset_ ? dataset_.follow() : void(); }},
    };
  }

  void check() override {
    // The recorder fetches a lost end again.
    std::erase_if(destroyed_, [&](const auto& lost) {
      return std::ranges::any_of(now_.rows, [&](const auto& row) {
        return row.second.time_us == lost.second.row.time_us &&
               row.second.identity() == lost.second.row.identity();
      });
    });
    set_situation("a listed gap", disk.identity_of(path_of(k_gap_list)).has_value());
    index_.between_steps();
    nightly_.check_names();
  }

  // The manual's recovery.
  void finish() override {
    repair();
    change(1);
    record("gaps");
    if (!has_readers_) {
      return;
    }
    const Printed done = database_.reconcile({"--trust-database"});
    VARVE_RULE(repair_works, done.exit_code == 0, done.text());
    if (network_.kept != 0 || keep_.age || has_lost_start_) {
      return;
    }
    KeptTable archive("the repaired archive", now_.truth, "at://");
    archive.judge(live_records(), 0, true, true, done);
    note(database_.is_true() ? "true database" : "database with a gap");
  }

  std::string state() override {
    std::string text;
    for (const auto& [seq, row] : now_.rows) {
      text += fmt::format("{}: {}\n", seq, row.identity());
    }
    for (const std::string& path : files_below(k_life_archive)) {
      const auto bytes = disk.get(path).value_or(std::vector<std::byte>());
      text += path + ' ' + (path.contains(".json") ? std::string(base::as_text(bytes)) : "\n");
    }
    return text;
  }

 private:
  static constexpr const char* k_gap_list = "varve-gaps.jsonl";

  struct LostRow {
    ArchiveRow row;
    bool needs_no_gap = false;  // for example because an earlier salvage has listed it
  };

  static std::string path_of(const std::string& name) {
    return std::string(k_life_archive) + '/' + name;
  }
  Printed::Command sometimes(const char* option, std::uint64_t count) {
    return one_in(count) ? Printed::Command{option} : Printed::Command{};
  }
  void change(std::uint64_t count) {
    for (; count != 0; --count) {
      now_.truth.change();
    }
    now_.is_current = false;
  }
  // Returns the rows that have gone.
  ArchiveRows reread() {
    ArchiveRows gone = std::exchange(now_.rows, read_archive(disk, k_life_archive));
    std::erase_if(gone, [&](const auto& row) { return now_.rows.contains(row.first); });
    for (const auto& [seq, row] : now_.rows) {
      const auto is_stated = [&](const Repositories::Version& version) {
        return version.value == row.value && version.time_us <= row.time_us;
      };
      VARVE_RULE(one_meaning,
                 row.subject.empty() ||
                     std::ranges::any_of(now_.truth.versions.at(row.subject), is_stated),
                 "no event is like the row " + row.identity());
    }
    return gone;
  }
  TableValues live_records() const {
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

  Result<void> run_recorder(const std::string& refetch, bool switches = false) {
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
        now_.truth.unjudged.insert(account.did);
      }
    }
    return done;
  }
  jss::RecordNote record_note() {
    const auto directory = disk.open_directory(k_life_archive);
    return directory ? jss::read_record_note(**directory).value_or(jss::RecordNote())
                     : jss::RecordNote();
  }
  void record(const std::string& refetch) {
    tell(refetch);
    Result<void> done = run_recorder(refetch);
    // Only its note relates the archive's seqs to the server's.
    if (!done && has_lost_note_ && done.error().message.contains("pass --switch-source")) {
      done = run_recorder(refetch, true);
    }
    VARVE_RULE(repair_works, done || during("damage"),
               "the recorder fails: " + done.error().text());
    tell(done ? "" : done.error().text());
    const ArchiveRows gone = reread();
    VARVE_RULE(model, gone.empty() || keep_.age,
               "the recorder removed " + gone.begin()->second.identity());
    needs_key_ = needs_key_ && !done;
    now_.is_current = done && !during("damage");
    set_situation("a restored archive", during("a restored archive") && !done);
  }
  void outage() {
    change(2 + below(8));
    network_.window = std::max(network_.window, now_.truth.events.size() - 1 - below(3));
    if (one_in(8)) {
      network_.forget();
      tell("the server forgets");
    }
  }
  void crash_recorder() {
    change(1 + below(4));
    const bool power_fails = one_in(2);
    crash(power_fails, 12, [&] { std::ignore = run_recorder({}); }, [] {});
    reread();
    if (power_fails) {
      nightly_.note_loss();  // of what was not synced
    }
    // A frame that has lost a sector, but not its end, cannot be distinguished from a damaged one.
    if (power_fails && varve({"verify", k_life_archive}).says("Decode")) {
      set_situation("damage", true);
    }
  }
  void maintain(const char* verb) {
    const TableValues before = live_records();
    const Printed done = varve({verb, k_life_archive});
    reread();
    VARVE_RULE(model, during("damage") || (done.exit_code <= 1 && live_records() == before),
               done.text());
    if (verb == std::string_view("compact")) {
      index_.after_compaction();
    }
  }
  void get() {
    if (!now_.rows.empty()) {
      const ArchiveRow row = one_of(now_.rows).second;
      const Printed done = varve({"get", k_life_archive, std::to_string(row.seq), "--json"});
      VARVE_RULE(one_meaning,
                 done.out.contains(row.value) || (done.out.empty() && during("damage")),
                 done.text());
    }
  }

  // The rows of the blocks that the damage touched. A block is its length and a zstd frame.
  std::set<std::uint64_t> rows_under(const Damage& done, const std::string& bytes,
                                     const Printed& log) {
    std::set<std::uint64_t> blocks;
    for (std::size_t at = 256, block = 0; at + 8 <= bytes.size(); ++block) {
      std::uint64_t length = 0;
      std::memcpy(&length, &bytes[at], sizeof length);
      length = 8 + std::min<std::uint64_t>(length, bytes.size());
      if (done.touches(at, length)) {
        blocks.insert(block);
      }
      at += length;
    }
    std::set<std::uint64_t> seqs;
    for (const Json& row : log.json_lines()) {
      if (done.path.ends_with(text_at(row, "at.segment")) &&
          blocks.contains(number_at(row, "at.block").value())) {
        seqs.insert(number_at(row, "seq").value());
      }
    }
    return seqs;
  }

  void harm() {
    std::vector<std::string> files = files_below(k_life_archive);
    std::erase_if(files, [&](const std::string& path) {
      return damaged_.contains(path) || path.contains("/.") || path.contains("lost+found") ||
             LifeIndex::owns(path);
    });
    if (files.empty()) {
      return;
    }
    const std::string path = one_of(files);
    const std::string bytes(base::as_text(must(disk.get(path))));
    const bool is_segment = path.ends_with(".jss");
    const Printed log = is_segment ? varve({"cat", k_life_archive}) : Printed();
    const auto done = nightly_.watch(path, [&] { return damage(path); });
    if (!done) {
      return;
    }
    damaged_[path] = bytes;
    if (path == path_of(k_gap_list)) {
      after_damage_to_gaps();
    }
    has_lost_note_ = has_lost_note_ || path.ends_with("record.json");
    now_.is_current = false;
    const std::set<std::uint64_t> touched =
        is_segment ? rows_under(*done, bytes, log) : std::set<std::uint64_t>();
    stranded_.clear();  // `cat` does not say whether it touched those
    const ArchiveRows gone = reread();
    for (const auto& [seq, row] : gone) {
      // The stream does not repeat a refetched row, and a later row may or may not take its seq.
      const bool is_refetched_end =
          now_.rows.upper_bound(seq) == now_.rows.end() && record_note().is_unplaced(seq);
      (touched.contains(seq) ? destroyed_ : stranded_)[seq] = {row, is_refetched_end};
    }
    if (!gone.empty() && now_.rows.upper_bound(gone.rbegin()->first) == now_.rows.end()) {
      nightly_.note_loss();  // the recorder may fetch the end again, under other seqs
    }
    const bool took_start =
        done->kind == DamageKind::missing_file && is_segment &&
        (files_below(k_life_archive).empty() || path < files_below(k_life_archive).front() ||
         now_.rows.empty() || (!gone.empty() && gone.begin()->first < now_.rows.begin()->first));
    has_lost_start_ = has_lost_start_ || took_start;
    if (!gone.empty() && !took_start &&
        now_.rows.upper_bound(gone.begin()->first) != now_.rows.end()) {
      for (const char* const verb : {"verify", "cat"}) {
        const Printed told = varve({verb, k_life_archive});
        VARVE_RULE(loss_is_told, told.exit_code != 0, told.text());
      }
      is_loss_visible_ = true;
    }
  }

  void after_damage_to_gaps() {
    note("damage to the list of gaps");
    const auto bytes = disk.get(path_of(k_gap_list)).value_or(std::vector<std::byte>());
    const auto is_valid = [](const std::string& line) {
      return model::parse_line(line, model::JsonNumbers::verbatim).as_object() != nullptr;
    };
    const auto file = disk.open_file(path_of(k_gap_list), io::OpenMode::read);
    std::vector<std::byte> read(bytes.size());
    const bool is_garbled =
        file && (!(*file)->read_at(read, 0) ||
                 !std::ranges::all_of(lines_of(std::string(base::as_text(bytes))), is_valid));
    if (is_garbled) {
      const Printed verified = varve({"verify", k_life_archive});
      VARVE_RULE(loss_is_told, verified.says(k_gap_list), verified.text());
    } else {
      now_.truth.unlisted_until_us = environment.now_us();
    }
  }
  // The newest backup has the list as it was, and the archive has none.
  bool must_regain_gaps() {
    const std::string path = path_of(k_gap_list);
    if (damaged_.size() != 1 || !damaged_.contains(path) || keep_.age ||
        nightly_.verified().empty() || nightly_.precedes_loss(nightly_.verified().back())) {
      return false;
    }
    const auto copy = disk.get(nightly_.store_in(nightly_.verified().back()) + '/' + k_gap_list);
    const auto own = disk.identity_of(path);
    // A recorder empties a list that has only a lost end, but never one with a gap of its server.
    return copy && base::as_text(*copy) == damaged_.at(path) &&
           (!own || (own->size_bytes == 0 && damaged_.at(path).contains("http://host")));
  }

  std::vector<std::string> backups() const { return nightly_.all(); }
  // The rows that damage has destroyed, and that only backups still have.
  std::set<std::string> last_copies() {
    std::set<std::string> wanted;
    for (const auto& [seq, lost] : destroyed_) {
      if (!now_.rows.empty() && seq > now_.rows.begin()->first && !now_.rows.contains(seq)) {
        wanted.insert(lost.row.identity());
      }
    }
    std::set<std::string> found;
    for (const std::string& backup : wanted.empty() ? std::vector<std::string>() : backups()) {
      for (const auto& [seq, row] : read_archive(disk, backup + "/feed")) {
        if (wanted.contains(row.identity())) {
          found.insert(row.identity());
        }
      }
    }
    return found;
  }
  void back_up() {
    environment.advance_ns(2'000'000'000);
    const std::set<std::string> before = last_copies();
    const Printed done = nightly_.back_up(
        !during("damage"), {"--reuse-compacted", ++backups_made_ % 4 == 0 ? "0" : "7d"});
    tell(fmt::format("-> {}", done.exit_code));
    if (done.says("  reuse ") && !during("damage")) {
      note("reused copy");
      VARVE_RULE(copy_is_honest,
                 varve({"state", backups().back()}).out == varve({"state", k_life_archive}).out,
                 "the backup has other live records\n" + done.text());
    }
    VARVE_RULE(model, done.exit_code <= 1 || during("damage"),
               done.text() + varve({"verify", backups().back()}).text());
    if (done.exit_code == 0 && is_loss_visible_ && !keep_.age) {
      // It may have linked an earlier copy of the segment.
      const Printed copied = varve({"cat", backups().back() + "/feed"});
      VARVE_RULE(copy_is_honest,
                 copied.exit_code == 0 &&
                     read_archive(disk, backups().back() + "/feed").size() > now_.rows.size(),
                 done.text());
    }
    VARVE_RULE(copy_is_honest, std::ranges::includes(last_copies(), before),
               fmt::format("pruning left {} of {} in {}\n{}", last_copies(), before, backups(),
                           done.text()));
    if (!before.empty()) {
      note("spared last copy");
    }
  }

  void end_damage() {
    for (const std::string& name : disk.paths("/data")) {
      if (name.starts_with("feed.") && name.find('/') + 1 == name.size()) {
        must(disk.erase("/data/" + name));  // the replaced archive
      }
    }
    std::ignore = disk.erase(path_of("lost+found"));
    for (auto& [seq, lost] : destroyed_) {
      if (!std::exchange(lost.needs_no_gap, true)) {
        nightly_.note_loss();
      }
    }
    nightly_.end_damage();
    needs_key_ = needs_key_ || !record_note().refetch.empty();  // the note may be a backup's
    damaged_.clear();
    stranded_.clear();
    is_loss_visible_ = now_.is_current = false;
    set_situation("damage", false);
    const Printed verified = varve({"verify", k_life_archive});
    VARVE_RULE(repair_works, verified.exit_code <= 1, verified.text());
  }
  void restore() {
    const Printed done =
        varve({"restore", "/backups", "--latest", "-o", k_life_archive, "--replace"});
    tell(fmt::format("-> {}", done.exit_code));
    if (done.exit_code <= 1) {
      reread();
      after_restore();
    }
  }
  void after_restore() {
    destroyed_.clear();
    nightly_.note_loss();
    end_damage();
    needs_key_ = true;
    set_situation("a restored archive", true);
  }

  void repair() {
    if (during("damage")) {
      uses_repair ? run_the_command() : salvage();
    }
  }
  bool has_segment() {
    return std::ranges::any_of(files_below(k_life_archive),
                               [](const auto& path) { return path.ends_with(".jss"); });
  }
  void start_anew() {
    must(disk.erase(k_life_archive));
    must(jss::Writer::create(disk, k_life_archive));
    has_lost_start_ = true;
    nightly_.note_loss();
    end_damage();
  }

  void run_the_command() {
    const bool fills = !nightly_.verified().empty() && !one_in(3);
    const bool must_fill = fills && has_whole_copy() && !could_revive() && !lacks_witness();
    const auto directory = disk.open_directory(k_life_archive);
    const auto listed = directory ? jss::read_gaps(**directory).value_or(std::vector<model::Gap>())
                                  : std::vector<model::Gap>();
    const bool regains_gaps = fills && must_regain_gaps();
    RepairRun run = run_repair(*this, {k_life_archive, fills ? LifeBackups::k_directory : ""});
    if (run.printed.says("the store verifies, but")) {
      // An earlier loss went unnoticed, and the archive has been written to since.
      VARVE_RULE(loss_is_told,
                 !destroyed_.empty() || nightly_.precedes_loss(nightly_.verified().back()),
                 run.printed.text());
      run = run_repair(*this, {k_life_archive});
    }
    const Printed& done = run.printed;
    if (run.end == RepairRun::End::refused) {
      VARVE_RULE(repair_works, !has_segment(), done.text());
      return start_anew();
    }
    const ArchiveRows before = now_.rows;
    reread();
    for (const auto& [seq, row] : before) {
      VARVE_RULE(told_beforehand,
                 run.discards_newer() ||
                     (now_.rows.contains(seq) && now_.rows.at(seq).identity() == row.identity()),
                 "the repair has lost " + row.identity() + '\n' + done.text());
    }
    if (run.is_by("restore")) {
      return after_restore();
    }
    if (regains_gaps) {
      VARVE_RULE(repair_works,
                 disk.identity_of(path_of(k_gap_list)).value_or(io::FileIdentity()).size_bytes != 0,
                 "a backup has the list of gaps\n" + done.text());
      note("list of gaps regained");
    }
    for (const auto& [seq, lost] : destroyed_) {
      // The recorder may have listed it already.
      const auto covers = [seq](const model::Gap& gap) { return gap.overlaps(seq, seq); };
      VARVE_RULE(loss_is_told,
                 !run.claims_no_harm() || !needs_gap(seq, lost) ||
                     std::ranges::any_of(listed, covers) || now_.truth.unlisted_until_us != 0,
                 fmt::format("row {} is lost, although the exit code was 0\n{}", seq, done.text()));
    }
    if (run.end == RepairRun::End::repaired) {
      check_salvaged(must_fill, done);
    }
    end_damage();
  }

  void salvage() {
    const Printed verified = varve({"verify", k_life_archive});
    if (verified.exit_code <= 1) {
      return end_damage();
    }
    if (!has_segment()) {
      return start_anew();
    }
    Printed::Command salvage{"salvage", k_life_archive, "--json", "--skip-unreadable"};
    const bool fills = !backups().empty() && one_in(2);
    if (fills) {
      salvage.insert(salvage.end(), {"--fill-from", "/backups"});
    }
    Json foretold = varve(salvage).json();
    // Nothing is left of the segment, and the backup has no later row, so only the operator knows
    // that it is of this history.
    const auto is_doubted = [](const Json& offer) {
      return text_at(offer, "doubt") == model::doubt_text(model::Proof::no_witness) &&
             number_at(offer, "offset") == 0U;
    };
    const Json::Array* const unfilled = json_at(foretold, "detail.fill.unfilled").as_array();
    if (unfilled != nullptr && has_whole_copy() && std::ranges::any_of(*unfilled, is_doubted) &&
        lacks_witness()) {
      salvage.emplace_back("--fill-unproven");
      foretold = varve(salvage).json();
      note("unproven fill");
    }
    const bool must_fill = fills && has_whole_copy() && !could_revive();
    salvage.emplace_back("--replace");
    const Printed done = varve(salvage);
    tell(fmt::format("{}-> {}", fills ? "filling " : "", done.exit_code));
    note(fills ? "salvage with a backup" : "salvage");
    VARVE_RULE(repair_works, done.exit_code <= 2, done.text());
    VARVE_RULE(told_beforehand,
               json_at(foretold, "detail.consequences").text() ==
                   json_at(done.json(), "detail.consequences").text(),
               foretold.text() + '\n' + done.text());
    const ArchiveRows gone = reread();
    VARVE_RULE(repair_works, gone.empty(),
               "salvage lost " + gone.begin()->second.identity() + '\n' + done.text());
    check_salvaged(must_fill, done);
    end_damage();
  }
  // Whether the row is missing between two others, and no earlier repair has accounted for it.
  bool needs_gap(std::uint64_t seq, const LostRow& lost) const {
    return !lost.needs_no_gap && !now_.rows.empty() && !now_.rows.contains(seq) &&
           seq > now_.rows.begin()->first && seq < now_.rows.rbegin()->first;
  }
  void check_salvaged(bool must_fill, const Printed& done) {
    nightly_.note_doubt(done.out);
    for (const auto& [seq, lost] : stranded_) {
      VARVE_RULE(repair_works, now_.rows.contains(seq) || keep_.age,
                 fmt::format("salvage lost the intact row {}\n{}", seq, done.text()));
    }
    const Json gaps = json_at(varve({"info", k_life_archive, "--json"}).json(), "detail.gaps");
    for (const auto& [seq, lost] : destroyed_) {
      if (now_.rows.contains(seq)) {
        note("filled row");
      } else if (needs_gap(seq, lost)) {
        const auto covers = [seq](const Json& gap) {
          return number_at(gap, "first") <= seq &&
                 seq <= number_at(gap, "last").value_or(UINT64_MAX);
        };
        VARVE_RULE(loss_is_told,
                   gaps.as_array() != nullptr && std::ranges::any_of(*gaps.as_array(), covers),
                   fmt::format("no gap has row {}\n{}", seq, done.text()));
      }
    }
    std::erase_if(destroyed_, [&](const auto& lost) { return now_.rows.contains(lost.first); });
    if (must_fill) {
      const auto& [path, bytes] = *damaged_.begin();
      const auto filled = disk.get(path);
      const bool has_expired = !filled && keep_.age && !has_segment_before(path);
      VARVE_RULE(repair_works, has_expired || (filled && base::as_text(*filled) == bytes),
                 "the backup had " + path + '\n' + json_at(done.json(), "detail.fill").text() +
                     '\n' + done.text());
    }
  }
  bool has_segment_before(const std::string& path) {
    return std::ranges::any_of(files_below(k_life_archive), [&](const std::string& other) {
      return other.starts_with(path_of("seg_")) && other.ends_with(".jss") && other < path;
    });
  }
  // Whether one segment is damaged, and the newest backup has it unchanged.
  bool has_whole_copy() {
    if (damaged_.size() != 1 || !is_loss_visible_ || backups().back().ends_with("unverified")) {
      return false;
    }
    const auto copy = disk.get(backups().back() + damaged_.begin()->first.substr(5));
    return copy && base::as_text(*copy) == damaged_.begin()->second;
  }
  // Whether the notes allow for a compaction since that backup, and a gap may hide the deletions
  // that it applied. The copy is then not proven.
  bool could_revive() {
    const std::string backup = backups().back();
    const ArchiveRows copy = read_archive(disk, backup + damaged_.begin()->first.substr(5));
    const auto note_in = [&](const std::string& archive) {
      return disk.get(archive + "/varve-compaction.json").value_or(std::vector<std::byte>());
    };
    const auto is_later = [&](const model::Gap& gap) {
      return !copy.empty() && gap.overlaps(copy.begin()->first, UINT64_MAX);
    };
    const auto directory = must(disk.open_directory(k_life_archive));
    return note_in(k_life_archive) != note_in(backup + "/feed") &&
           std::ranges::any_of(must(jss::read_gaps(*directory)), is_later);
  }
  // Whether the archive has no row of that backup from the damaged segment on.
  bool lacks_witness() {
    const ArchiveRows copy =
        read_archive(disk, backups().back() + damaged_.begin()->first.substr(5));
    const ArchiveRows all = read_archive(disk, backups().back() + "/feed");
    return !copy.empty() &&
           now_.rows.lower_bound(copy.begin()->first) == now_.rows.upper_bound(all.rbegin()->first);
  }

  ArchiveNow now_{*this};
  LifeNetwork network_{*this, now_.truth};
  LifeBackups nightly_{*this, "jss", k_life_archive, 2};
  LifeDatabase database_;
  LifeIndex index_;
  LifeFollower follower_{now_};
  LifeDataset dataset_{now_};
  bool has_readers_;
  bool has_dataset_;  // it takes ten times as long as the other readers
  serve::Retention keep_;
  std::map<std::string, std::string> damaged_;  // what each file was, until the repair
  std::map<std::uint64_t, LostRow> destroyed_;
  std::map<std::uint64_t, LostRow> stranded_;  // intact, but readers cannot get them
  bool is_loss_visible_ = false;
  bool has_lost_start_ = false;
  bool has_lost_note_ = false;
  bool needs_key_ = false;
  unsigned backups_made_ = 0;
};

LifePlan archive_plan(const std::string& url) {
  return {
      .make = [url](std::uint64_t seed) { return std::make_unique<ArchiveLife>(seed, url); },
      .seeds = 48,
      .steps = 125,
      .situations = {"damage", "a listed gap", "a restored archive"},
      .events = {"export", "reconcile", "new column", "new table", "follow", "backup", "refetch",
                 "compact"},
      .also = {"recorder's gap", "retention", "refetched row", "guarded reconcile",
               "foretold removal", "filled column during a listed gap", "salvage", "filled row",
               "spared last copy", "spared part", "follow starts again", "true database",
               "reused copy", "harmless repair", "harmful repair", "plan read", "repair by fill",
               "damage to the list of gaps", "pruning after a repair without a loss"}};
}

TEST(ArchiveLife, KeepsTheRulesWithSqlite) {
  LifePlan plan = archive_plan("");
  plan.also.insert(plan.also.end(),
                   {"damaged index", "swapped index", "indexed get", "indexed sql"});
  if (LifeDataset::has_duckdb()) {
    plan.also.emplace_back("judged dataset");
  }
  run_lives(plan);
}

// The readers take most of a life's time, so this meets far more repairs in a second.
LifePlan plan_without_readers() {
  return {.make = [](std::uint64_t seed) { return std::make_unique<ArchiveLife>(seed, "", false); },
          .seeds = 4,
          .steps = 90};
}

TEST(UnreadArchiveLife, KeepsTheRules) { run_lives(plan_without_readers()); }

TEST(RareArchiveLife, NoBlockIsOfferedForAFooter) {
  run_life(plan_without_readers(), 1012, "unreadable sector", true);
}

TEST(RareArchiveLife, AnEndIsFetchedAgainWithoutTheNote) {
  run_life(plan_without_readers(), 1046, "refetched row", true);
}

TEST(RareArchiveLife, ABackupWithoutRowsNeedsOneRepair) {
  run_life(plan_without_readers(), 2033, "repair by restore", true);
}

TEST(RareArchiveLife, AnIllegibleGapSparesTheLastCopy) {
  run_life(plan_without_readers(), 2050, "spared last copy", true);
}

TEST(RareArchiveLife, NoDoubtfulNoteIsOffered) {
  run_life(plan_without_readers(), 2192, "repair by fill", true);
}

TEST(RareArchiveLife, MovedRowsAreNotOffered) {
  run_life(plan_without_readers(), 2236, "repair by fill", true);
}

TEST(RareArchiveLife, NoFillDisplacesIntactRows) {
  run_life(plan_without_readers(), 3089, "harmful repair", true);
}

TEST(RareArchiveLife, AnAcceptedLossIsNotReopened) {
  run_life(plan_without_readers(), 3115, "repair by fill", true);
}

TEST(RareArchiveLife, ADamagedFooterCostsNoBounds) {
  run_life(plan_without_readers(), 3153, "salvage");
}

TEST(RareArchiveLife, DamageHidesNoEarlierLossFromThePlan) {
  run_life(plan_without_readers(), 4148, "harmful repair", true);
}

TEST(RareArchiveLife, AnIllegibleGapProvesNoLoss) {
  run_life(plan_without_readers(), 4160, "damage to the list of gaps", true);
}

TEST(RareArchiveLife, AFilledListKeepsItsNewerGaps) {
  run_life(archive_plan({}), 910033, "damage to the list of gaps", true);
}

TEST(RareArchiveLife, AnUnreadableIndexIsNoLoss) {
  run_life(archive_plan({}), 920015, "damaged index", true);
}

TEST(RareArchiveLife, RetentionRepeatsNoTakedownThatEndedInLostRows) {
  run_life(archive_plan({}), 80215, "retention", true);
}

TEST(RareArchiveLife, AReconcileStandsIfAGapThenStopsTheRun) {
  run_life(archive_plan({}), 80186, "reconcile", true);
}

TEST(RareArchiveLife, ADatasetContinuesAfterAnUnreadableSector) {
  run_life(archive_plan({}), 7320056, "unreadable sector", true);
}

TEST(RareArchiveLife, ALaterGapHidesNoLostEndFromAReconcile) {
  run_life(archive_plan({}), 7320160, "reconcile", true);
}

TEST(ArchiveLife, KeepsTheRulesWithPostgres) {
  const char* const url = std::getenv("VARVE_LIFE_POSTGRES");
  if (url == nullptr) {
    GTEST_SKIP() << "tests/life/with_postgres.py runs it";
  }
  LifePlan plan = archive_plan(url);
  plan.seeds = 8;
  plan.situations.clear();
  plan.also = {"guarded reconcile", "filled column"};
  run_lives(plan);
}

}  // namespace
}  // namespace varve::test
