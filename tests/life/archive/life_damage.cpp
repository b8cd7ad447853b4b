// SPDX-License-Identifier: MIT OR Apache-2.0
// Damage to the archive, and the backups that must outlast it.
#include <zstd.h>

#include <algorithm>
#include <cstring>
#include <format>

#include "base/bytes.hpp"
#include "engine/get.hpp"
#include "jss/read/gap_notes.hpp"
#include "tests/life/archive/life.hpp"

namespace varve::test {

namespace {

// Whether a later row replaces or deletes this version of a record.
bool is_superseded(const ArchiveRow& row, const ArchiveRows& rows) {
  return row.subject.starts_with("at://") && !row.value.empty() &&
         std::any_of(rows.upper_bound(row.seq), rows.end(), [&row](const auto& later) {
           return later.second.subject == row.subject ||
                  row.subject.starts_with("at://" + later.second.ended_did + '/');
         });
}

}  // namespace

std::set<std::uint64_t> ArchiveLife::rows_under(const Damage& done, const std::string& bytes,
                                                const Printed& log) {
  std::set<std::uint64_t> blocks;
  for (std::size_t at = 256, block = 0; at + 8 <= bytes.size(); ++block) {
    // Earlier damage to the length may have been harmless, so the frame decides if it can.
    std::uint64_t length =
        ZSTD_findFrameCompressedSize(bytes.data() + at + 8, bytes.size() - at - 8);
    if (ZSTD_isError(length) != 0) {
      std::memcpy(&length, &bytes[at], sizeof length);
    }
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

void ArchiveLife::harm() {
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
  const std::vector<model::Gap> listed = listed_gaps();
  const auto done = nightly_.watch(path, [&] { return damage(path); });
  if (!done) {
    return;
  }
  damaged_[path] = bytes;
  if (path == path_of(k_gap_list)) {
    after_damage_to_gaps();
    // The recorder has continued after a lost end, so only the list showed that loss.
    for (auto& [seq, lost] : destroyed_) {
      const auto names_it = [&lost](const model::Gap& gap) { return lost.is_within(gap); };
      lost.has_lost_gap = lost.has_lost_gap || std::ranges::any_of(listed, names_it);
    }
  }
  has_lost_note_ = has_lost_note_ || path.ends_with("record.json");
  may_miss_start_ = may_miss_start_ || path.ends_with("retention.json") ||
                    (is_segment && done->kind == DamageKind::missing_file);
  now_.is_current = false;
  const std::set<std::uint64_t> touched =
      is_segment ? rows_under(*done, bytes, log) : std::set<std::uint64_t>();
  stranded_.clear();  // `cat` does not say whether it touched those
  const ArchiveRows gone = reread();
  for (const auto& [seq, row] : gone) {
    (touched.contains(seq) ? destroyed_ : stranded_)[seq] = {row};
  }
  if (!gone.empty() && now_.rows.upper_bound(gone.rbegin()->first) == now_.rows.end()) {
    nightly_.note_loss();  // the recorder may fetch the end again, under other seqs
  }
  const bool took_start =
      done->kind == DamageKind::missing_file && is_segment &&
      (files_below(k_life_archive).empty() || path < files_below(k_life_archive).front() ||
       now_.rows.empty() || (!gone.empty() && gone.begin()->first < now_.rows.begin()->first));
  if (took_start) {
    lost_start_us_ = now_.truth.events.back().time_us;
  }
  if (!gone.empty() && !took_start &&
      now_.rows.upper_bound(gone.begin()->first) != now_.rows.end()) {
    for (const char* const verb : {"verify", "cat"}) {
      const Printed told = varve({verb, k_life_archive});
      VARVE_RULE(loss_is_told, told.exit_code != 0, told.text());
    }
    is_loss_visible_ = true;
  }
}

void ArchiveLife::after_damage_to_gaps() {
  note("damage to the list of gaps");
  const auto bytes = disk.get(path_of(k_gap_list)).value_or(std::vector<std::byte>());
  const std::vector<std::string> before = lines_of(damaged_.at(path_of(k_gap_list)));
  // A changed line must be reported, unless only the name of its checksum has changed.
  const auto is_valid = [&before](const std::string& line) {
    return model::parse_line(line, model::JsonNumbers::verbatim).as_object() != nullptr &&
           (std::ranges::count(before, line) != 0 || !line.contains(R"("checksum")"));
  };
  const auto file = disk.open_file(path_of(k_gap_list), io::OpenMode::read);
  std::vector<std::byte> read(bytes.size());
  const bool is_garbled =
      file && (!(*file)->read_at(read, 0) ||
               !std::ranges::all_of(lines_of(std::string(base::as_text(bytes))), is_valid));
  if (is_garbled) {
    const Printed verified = varve({"verify", k_life_archive});
    // Without any segment, the directory is no archive, and `verify` must fail on that.
    const auto is_segment = [](const std::string& name) { return name.starts_with("seg_"); };
    const bool has_segment = std::ranges::any_of(disk.paths(k_life_archive), is_segment);
    VARVE_RULE(loss_is_told, has_segment ? verified.says(k_gap_list) : verified.exit_code != 0,
               verified.text());
  } else if (lines_of(std::string(base::as_text(bytes))).size() < before.size()) {
    now_.truth.unlisted_until_us = environment.now_us();
    note_unlisted_events();
  }
}

// A gap can name only events that the archive lacks. Those of a resync all have the same time.
void ArchiveLife::note_unlisted_events() {
  std::multiset<std::int64_t> stored_us;
  for (const auto& [seq, row] : now_.rows) {
    stored_us.insert(row.time_us);
  }
  for (const Repositories::Event& event : now_.truth.events) {
    if (!stored_us.extract(event.time_us)) {
      now_.truth.unlisted_us.insert(event.time_us);
    }
  }
  for (const auto& [seq, lost] : destroyed_) {
    now_.truth.unlisted_us.insert(lost.row.time_us);
  }
}

bool ArchiveLife::must_regain_gaps() {
  const std::string path = path_of(k_gap_list);
  if (damaged_.size() != 1 || !damaged_.contains(path) || keep_.age ||
      nightly_.verified().empty() || nightly_.may_precede_loss(nightly_.verified().back())) {
    return false;
  }
  const auto copy = disk.get(nightly_.store_in(nightly_.verified().back()) + '/' + k_gap_list);
  const auto own = disk.identity_of(path);
  // A recorder empties a list that has only a lost end, but never one with a gap of its server.
  return copy && base::as_text(*copy) == damaged_.at(path) &&
         (!own || (own->size_bytes == 0 && damaged_.at(path).contains("http://host")));
}

std::vector<model::Gap> ArchiveLife::gaps_listed_in(const std::string& archive) {
  const auto directory = disk.open_directory(archive);
  return directory ? jss::read_gaps(**directory).value_or(std::vector<model::Gap>())
                   : std::vector<model::Gap>();
}

void ArchiveLife::excuse_rows_compacted_in(const std::string& copy) {
  const ArchiveRows copied = read_archive(disk, copy);
  std::erase_if(destroyed_, [&](const auto& lost) {
    const auto after = copied.upper_bound(lost.first);
    const auto is_filled = [this](const auto& row) {
      return destroyed_.contains(row.first) && now_.rows.contains(row.first);
    };
    return !copied.contains(lost.first) && !now_.rows.contains(lost.first) &&
           is_superseded(lost.second.row, copied) && is_superseded(lost.second.row, now_.rows) &&
           ((after != copied.end() && is_filled(*after)) ||
            (after != copied.begin() && is_filled(*std::prev(after)))) &&
           excuse("superseded row");
  });
}

std::map<std::string, bool> ArchiveLife::last_copies() {
  const std::vector<model::Gap> gaps = listed_gaps();
  const auto is_illegible = [](const model::Gap& gap) { return !gap.first && gap.source.empty(); };
  const bool has_lost_gaps =
      now_.truth.unlisted_until_us != 0 || std::ranges::any_of(gaps, is_illegible);
  // Once damage has also taken its gap, a superseded row looks like one that a compaction has
  // dropped, which is no loss (docs/spec/backup.md).
  const auto looks_compacted = [&](const ArchiveRow& row) {
    const auto lists_it = [&row](const model::Gap& gap) {
      return gap.first && gap.source.empty() && gap.overlaps(row.seq, row.seq);
    };
    return has_lost_gaps && std::ranges::none_of(gaps, lists_it) && is_superseded(row, now_.rows);
  };
  std::map<std::string, bool> wanted;
  for (const auto& [seq, lost] : destroyed_) {
    if (!now_.rows.empty() && seq > now_.rows.begin()->first && !now_.rows.contains(seq)) {
      wanted[lost.row.identity()] = lost.may_lack_gap() && looks_compacted(lost.row);
    }
  }
  std::map<std::string, bool> found;
  for (const std::string& backup : wanted.empty() ? std::vector<std::string>() : backups()) {
    for (const auto& [seq, row] : read_archive(disk, backup + "/feed")) {
      if (const auto one = wanted.find(row.identity()); one != wanted.end()) {
        found.insert(*one);
      }
    }
  }
  return found;
}

// After a lost end or a restore, a server's own events can arrive in the place of a gap, before or
// after the archive loses its list.
std::set<std::string> ArchiveLife::outdated_gaps() {
  const auto has_its_events = [this](const model::Gap& gap) {
    return !gap.source.empty() && gap.first && gap.last && now_.rows.contains(*gap.first) &&
           now_.rows.contains(*gap.last) && now_.rows.at(*gap.first).time_us > gap.since_us &&
           now_.rows.at(*gap.last).time_us < gap.until_us;
  };
  std::set<std::string> ids;
  for (const std::string& backup : nightly_.verified()) {
    for (const model::Gap& gap : gaps_listed_in(nightly_.store_in(backup))) {
      if (has_its_events(gap)) {
        ids.insert(gap.id());
      }
    }
  }
  return ids;
}

void ArchiveLife::back_up() {
  environment.advance_ns(2'000'000'000);
  nightly_.set_outdated_gaps(outdated_gaps());
  const std::map<std::string, bool> before = last_copies();
  const Printed done = nightly_.back_up(
      !during("damage"), {"--reuse-compacted", ++backups_made_ % 4 == 0 ? "0" : "7d"});
  tell(std::format("-> {}", done.exit_code));
  note_outcome(done.exit_code <= 1 ? "good backup" : "failed backup");
  for (const std::string& line : lines_of(done.out)) {
    if (const std::size_t at = line.find("feed/seg_"); line.starts_with("  reuse ")) {
      const std::string copy = backups().back() + '/' + line.substr(at, line.find(' ', at) - at);
      reused_copies_.emplace(base::as_text(must(disk.get(copy))));
    }
  }
  if (done.says("  reuse ") && !during("damage")) {
    note("reused copy");
    VARVE_RULE(copy_is_honest,
               varve({"state", "--allow-gap", backups().back()}).out ==
                   varve({"state", "--allow-gap", k_life_archive}).out,
               "the backup has other live records\n" + done.text());
  }
  VARVE_RULE(model, done.exit_code <= 1 || during("damage"),
             done.text() + varve({"verify", backups().back()}).text());
  // Further damage can turn a loss into a lost end, which the recorder fetches again or lists.
  const auto is_recorded_again = [this] {
    const auto is_open = [this, gaps = listed_gaps()](const auto& lost) {
      const auto lists_it = [&lost](const model::Gap& gap) {
        return gap.since_us && gap.since_us <= lost.second.row.time_us &&
               lost.second.row.time_us < gap.until_us;
      };
      return needs_gap(lost.first, lost.second) && std::ranges::none_of(gaps, lists_it);
    };
    return damaged_.size() > 1 && std::ranges::none_of(destroyed_, is_open) &&
           varve({"verify", k_life_archive}).exit_code == 0;
  };
  if (done.exit_code == 0 && is_loss_visible_ && !keep_.age && !is_recorded_again()) {
    // It may have linked an earlier copy of the segment.
    const Printed copied = varve({"cat", backups().back() + "/feed"});
    VARVE_RULE(copy_is_honest,
               copied.exit_code == 0 &&
                   read_archive(disk, backups().back() + "/feed").size() > now_.rows.size(),
               done.text());
  }
  const std::map<std::string, bool> after = last_copies();
  bool has_spared = false;
  for (const auto& [row, looks_compacted] : before) {
    VARVE_RULE(copy_is_honest, after.contains(row) || (looks_compacted && excuse("superseded row")),
               std::format("the last copy of {} is not in {}\n{}", row, backups(), done.text()));
    has_spared = has_spared || !looks_compacted;
  }
  if (has_spared) {
    note("spared last copy");
  }
}

}  // namespace varve::test
