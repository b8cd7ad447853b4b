// SPDX-License-Identifier: MIT OR Apache-2.0
// The operator's restores and repairs, and what each must bring back.
#include <algorithm>
#include <format>

#include "base/bytes.hpp"
#include "engine/fill/fill_rules.hpp"
#include "engine/get.hpp"
#include "jss/codec/encode.hpp"
#include "jss/read/gap_notes.hpp"
#include "store/backup/restore.hpp"
#include "tests/life/archive/life.hpp"
#include "tests/life/life_repair.hpp"

namespace varve::test {

void ArchiveLife::end_damage() {
  for (const std::string& name : disk.paths("/data")) {
    if (name.starts_with("feed.") && name.find('/') + 1 == name.size()) {
      must(disk.erase("/data/" + name));  // the replaced archive
    }
  }
  std::ignore = disk.erase(path_of("lost+found"));
  for (auto& [seq, lost] : destroyed_) {
    if (!lost.may_lack_gap()) {
      nightly_.note_loss();
    }
    lost.is_accounted_for = true;
  }
  nightly_.end_damage();
  needs_key_ = needs_key_ || !record_note().refetch.empty();  // the note may be a backup's
  damaged_.clear();
  stranded_.clear();
  is_loss_visible_ = now_.is_current = false;
  set_situation("damage", false);
  const Printed verified = varve({"verify", k_life_archive});
  VARVE_RULE(repair_works, verified.exit_code <= 1, verified.text());
  VARVE_RULE(trouble_ends, may_miss_start_ || !verified.says("missing-start"), verified.text());
}

void ArchiveLife::restore() {
  // Only the restore of `repair --restore`, so that a damaged backup stays so for the next steps.
  const auto done = store::restore_latest(
      formats(), disk,
      {"/backups", k_life_archive, true, {.environment = &environment, .options = {}}});
  tell(done ? "-> restored" : "-> " + done.error().reason);
  if (done) {
    note_outcome("restored");
    reread();
    after_restore();
  }
}

void ArchiveLife::after_restore() {
  ++now_.truth.restores;
  destroyed_.clear();
  nightly_.note_loss();
  end_damage();
  needs_key_ = true;
  set_situation("a restored archive", true);
}

void ArchiveLife::repair() {
  if (during("damage")) {
    uses_repair ? run_the_command() : salvage();
  }
}

bool ArchiveLife::has_segment() {
  return std::ranges::any_of(files_below(k_life_archive),
                             [](const auto& path) { return path.ends_with(".jss"); });
}

void ArchiveLife::start_anew() {
  must(disk.erase(k_life_archive));
  must(jss::Writer::create(disk, k_life_archive));
  note_outcome("given up");
  lost_start_us_ = now_.truth.events.back().time_us;
  nightly_.note_loss();
  end_damage();
}

void ArchiveLife::run_the_command() {
  const bool fills = !nightly_.verified().empty() && !one_in(3);
  const bool must_fill = fills && has_whole_copy() && !could_revive() && !lacks_witness();
  const auto read_list = [this]() -> Result<std::vector<model::Gap>> {
    VARVE_ASSIGN(const auto directory, disk.open_directory(k_life_archive));
    return jss::read_gaps(*directory);
  };
  const auto listed_before = read_list();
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
  if (run.is_by("fill")) {
    excuse_rows_compacted_in(text_at(run.report, "backups_used.0"));
  }
  if (regains_gaps) {
    const bool has_list =
        disk.identity_of(path_of(k_gap_list)).value_or(io::FileIdentity()).size_bytes != 0;
    // Without a row, nothing shows that the archive continues the backup's history.
    VARVE_RULE(repair_works,
               has_list || (now_.rows.empty() && excuse("lines lost from the list of gaps")),
               "a backup has the list of gaps\n" + done.text());
    note_outcome("list of gaps regained");
  }
  // If the disk could not read the list, the repaired one must still cover those rows.
  const auto listed =
      (listed_before ? listed_before : read_list()).value_or(std::vector<model::Gap>());
  for (const auto& [seq, lost] : destroyed_) {
    // The recorder may have listed it already.
    const auto covers = [&](const model::Gap& gap) {
      return gap.overlaps(seq, seq) || lost.is_within(gap);
    };
    VARVE_RULE(loss_is_told,
               !run.claims_no_harm() || std::ranges::any_of(listed, covers) ||
                   may_be_unlisted(seq, lost) ||
                   (now_.truth.unlisted_us.contains(lost.row.time_us) &&
                    excuse("lines lost from the list of gaps")),
               std::format("row {} is lost, although the exit code was 0\n{}", seq, done.text()));
  }
  if (run.end == RepairRun::End::repaired) {
    check_salvaged(must_fill, done);
  }
  end_damage();
}

void ArchiveLife::salvage() {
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
    note_outcome("unproven fill");
  }
  const bool must_fill = fills && has_whole_copy() && !could_revive();
  salvage.emplace_back("--replace");
  const Printed done = varve(salvage);
  tell(std::format("{}-> {}", fills ? "filling " : "", done.exit_code));
  note_outcome(fills ? "salvage with a backup" : "salvage");
  VARVE_RULE(repair_works, done.exit_code <= 2, done.text());
  VARVE_RULE(told_beforehand,
             json_at(foretold, "detail.consequences").text() ==
                 json_at(done.json(), "detail.consequences").text(),
             foretold.text() + '\n' + done.text());
  const ArchiveRows gone = reread();
  VARVE_RULE(repair_works, gone.empty(),
             "salvage lost " + gone.begin()->second.identity() + '\n' + done.text());
  const Json report = done.json();
  if (const Json::Array* const filled = json_at(report, "detail.fill.filled").as_array()) {
    for (const Json& part : *filled) {
      excuse_rows_compacted_in(io::split_path(text_at(part, "from")).parent);
    }
  }
  check_salvaged(must_fill, done);
  end_damage();
}

bool ArchiveLife::needs_gap(std::uint64_t seq, const LostRow& lost) const {
  return !lost.may_lack_gap() && !now_.rows.empty() && !now_.rows.contains(seq) &&
         seq > now_.rows.begin()->first && seq < now_.rows.rbegin()->first;
}

bool ArchiveLife::may_be_unlisted(std::uint64_t seq, const LostRow& lost) {
  if (lost.is_accounted_for || lost.has_successor || now_.rows.contains(seq)) {
    return true;
  }
  if (now_.rows.empty() || seq < now_.rows.begin()->first || seq > now_.rows.rbegin()->first) {
    return excuse("first or last segment of an archive");
  }
  return lost.has_lost_gap && excuse("lines lost from the list of gaps");
}

void ArchiveLife::check_salvaged(bool must_fill, const Printed& done) {
  nightly_.note_doubt(done.out);
  for (const auto& [seq, lost] : stranded_) {
    VARVE_RULE(repair_works, now_.rows.contains(seq) || keep_.age,
               std::format("salvage lost the intact row {}\n{}", seq, done.text()));
  }
  const Json gaps = json_at(varve({"info", k_life_archive, "--json"}).json(), "detail.gaps");
  for (const auto& [seq, lost] : destroyed_) {
    if (now_.rows.contains(seq)) {
      note("filled row");
    } else {
      const auto covers = [seq](const Json& gap) {
        return number_at(gap, "first") <= seq && seq <= number_at(gap, "last").value_or(UINT64_MAX);
      };
      VARVE_RULE(loss_is_told,
                 (gaps.as_array() != nullptr && std::ranges::any_of(*gaps.as_array(), covers)) ||
                     may_be_unlisted(seq, lost),
                 std::format("no gap has row {}\n{}", seq, done.text()));
    }
  }
  std::erase_if(destroyed_, [&](const auto& lost) { return now_.rows.contains(lost.first); });
  if (must_fill) {
    const auto& [path, bytes] = *damaged_.begin();
    const auto filled = disk.get(path);
    const bool has_expired = !filled && keep_.age && !has_segment_before(path);
    // An earlier loss of the start can make a salvage follow the fill. That builds the footer
    // anew, and so narrows the bounds of compacted blocks.
    const auto is_back = [this](const auto& row) {
      return now_.rows.contains(row.first) &&
             now_.rows.at(row.first).identity() == row.second.identity();
    };
    const bool is_rebuilt =
        filled && lost_start_us_ && done.says("\"records_lost\"") &&
        std::ranges::all_of(read_archive(disk, backups().back() + path.substr(5)), is_back);
    // An older backup may also have undone earlier damage to the zeros of an active header.
    const jss::HeaderBytes active = jss::active_header();
    const bool is_mended =
        filled && bytes.size() >= active.size() &&
        base::as_text(*filled) == std::string(base::as_text(active)) + bytes.substr(active.size());
    // An earlier salvage has shortened a later segment, so the copy looks like another history.
    const auto report = disk.get(path_of("lost+found/salvage.json"));
    const bool is_estranged =
        salvaged_after_ == backups().back() && report &&
        base::as_text(*report).contains(model::doubt_text(model::Proof::other_records));
    // The copy has earlier damage to those zeros too, so the fill does not trust it.
    const std::string_view header = std::string_view(bytes).substr(0, active.size());
    const bool has_odd_header =
        path.ends_with(".jss") && header.size() == active.size() &&
        std::ranges::count(header, '\0') + 1 == std::ranges::count(active, std::byte{0});
    VARVE_RULE(
        repair_works,
        has_expired || is_rebuilt || is_mended || (filled && base::as_text(*filled) == bytes) ||
            ((has_lost_gap_of_backup() || is_estranged || has_odd_header) && excuse("two mishaps")),
        "the backup had " + path + '\n' + json_at(done.json(), "detail.fill").text() + '\n' +
            done.text());
  }
  if (!backups().empty() && done.says("\"records_lost\"")) {
    salvaged_after_ = backups().back();
  }
}

bool ArchiveLife::has_lost_gap_of_backup() {
  const auto directory = must(disk.open_directory(backups().back() + "/feed"));
  const auto is_lost = [own = listed_gaps()](const model::Gap& gap) {
    return std::ranges::count(own, gap.id(), &model::Gap::id) == 0;
  };
  return now_.truth.unlisted_until_us != 0 &&
         std::ranges::any_of(must(jss::read_gaps(*directory)), is_lost);
}

bool ArchiveLife::has_segment_before(const std::string& path) {
  return std::ranges::any_of(files_below(k_life_archive), [&](const std::string& other) {
    return other.starts_with(path_of("seg_")) && other.ends_with(".jss") && other < path;
  });
}

bool ArchiveLife::has_whole_copy() {
  if (damaged_.size() != 1 || !is_loss_visible_ || backups().back().ends_with("unverified")) {
    return false;
  }
  const auto copy = disk.get(backups().back() + damaged_.begin()->first.substr(5));
  return copy && base::as_text(*copy) == damaged_.begin()->second;
}

bool ArchiveLife::could_revive() {
  const std::string backup = backups().back();
  const ArchiveRows copy = read_archive(disk, backup + damaged_.begin()->first.substr(5));
  const auto note_in = [&](const std::string& archive) {
    return disk.get(archive + "/varve-compaction.json").value_or(std::vector<std::byte>());
  };
  const auto is_later = [&](const model::Gap& gap) {
    return !copy.empty() && gap.overlaps(copy.begin()->first, UINT64_MAX);
  };
  const auto directory = must(disk.open_directory(k_life_archive));
  const bool may_be_older = note_in(k_life_archive) != note_in(backup + "/feed") ||
                            reused_copies_.contains(damaged_.begin()->second);
  return may_be_older && std::ranges::any_of(must(jss::read_gaps(*directory)), is_later);
}

bool ArchiveLife::lacks_witness() {
  const ArchiveRows copy = read_archive(disk, backups().back() + damaged_.begin()->first.substr(5));
  const ArchiveRows all = read_archive(disk, backups().back() + "/feed");
  if (copy.empty()) {
    return false;
  }
  return now_.rows.lower_bound(copy.begin()->first) == now_.rows.upper_bound(all.rbegin()->first) ||
         has_lost_compacted_end(backups().back() + "/feed");
}

bool ArchiveLife::has_lost_compacted_end(const std::string& archive) {
  const auto note = disk.get(archive + "/varve-compaction.json");
  if (!note) {
    return false;
  }
  const Json parsed = model::parse_line(base::as_text(*note), model::JsonNumbers::verbatim);
  const std::uint64_t watermark = number_at(parsed, "watermark").value_or(0);
  std::vector<std::string> segments = files_below(archive);
  std::erase_if(segments, [](const std::string& path) { return !path.ends_with(".jss"); });
  const std::string last = std::ranges::max(segments);  // the caller has read one of them
  const std::vector<std::byte> bytes = disk.get(last).value_or(std::vector<std::byte>());
  const ArchiveRows rows = read_archive(disk, last);
  return base::as_text(bytes).starts_with(base::as_text(jss::active_header())) && !rows.empty() &&
         rows.rbegin()->first < watermark;
}

}  // namespace varve::test
