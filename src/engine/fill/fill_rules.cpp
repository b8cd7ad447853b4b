// SPDX-License-Identifier: MIT OR Apache-2.0
// Compares a log with its copy, unit by unit. Two histories of a log share a beginning and then
// differ, so a record that is the same in both, a witness, proves all that comes before it. A
// record that the log repeats, such as a commit marker, is no witness.
//
//   the copy's unit   the store's bytes there   what follows
//   intact            the same                  a witness proves the pending units
//   intact            damaged or missing        it is pending; its own checksum may be the witness
//   intact            another unit's checksum   nothing from here on in this file is proven
//   intact            another intact unit       another history: nothing in this file is proven
//   damaged           anything                  the walk continues at the store's next intact unit
#include "engine/fill/fill_rules.hpp"

#include <algorithm>
#include <cerrno>
#include <ranges>
#include <set>
#include <utility>

#include "engine/fill/fill_witness.hpp"
#include "engine/piece.hpp"
#include "io/join.hpp"
#include "model/descriptor.hpp"

namespace varve::model {

const FillRules& fill_rules_of(const Format& format) {
  struct NoRules final : FillRules {};
  static const NoRules none;
  const FillRules* const rules = format.descriptor().fill;
  return rules != nullptr ? *rules : static_cast<const FillRules&>(none);
}

std::string path_in(const std::string& store, const std::string& file) {
  return file.empty() ? store : io::join(store, file);
}

Result<FileBytes> FileBytes::open(io::FileSystem& files, const std::string& path) {
  auto opened = files.open_file(path, io::OpenMode::read);
  if (!opened && opened.error().system_errno == ENOENT) {
    return FileBytes();
  }
  VARVE_ASSIGN(const std::shared_ptr<const io::File> file, std::move(opened));
  VARVE_ASSIGN(const io::FileIdentity identity, file->identity());
  return FileBytes{identity.size_bytes, [file](std::span<std::byte> out, std::uint64_t offset) {
                     return reader_of(*file)(out, offset);
                   }};
}

Result<base::ByteSpan> FileWindow::at(std::uint64_t offset, std::uint64_t length) {
  const std::uint64_t left = file.size - std::min(offset, file.size);
  length = std::min(length, left);
  if (length == 0 || length > max_bytes) {
    return base::ByteSpan();
  }
  if (offset < held_offset_ || offset + length > held_offset_ + held_.size()) {
    // Pieces grow with the offset, so that a look at a file's start stays cheap.
    const auto piece = std::clamp<std::uint64_t>(offset, 4096, k_piece_bytes);
    held_.resize(std::min(std::max(length, piece), left));
    held_offset_ = offset;
    VARVE_TRY(file.read(held_, offset));
  }
  return base::ByteSpan(held_).subspan(offset - held_offset_, length);
}

Result<FileWindow> FillWork::in_store(const std::string& file) const {
  VARVE_ASSIGN(FileBytes bytes, FileBytes::open(files, path_in(store, file)));
  return FileWindow(std::move(bytes), request.max_memory_bytes);
}

Result<FileWindow> FillWork::in_copy(const std::string& file) const {
  VARVE_ASSIGN(FileBytes bytes, FileBytes::open(copy_files, path_in(copy, file)));
  return FileWindow(std::move(bytes), request.max_memory_bytes);
}

Result<std::vector<LogFile>> FillWork::pair_by_name(const std::string& folder,
                                                    const std::string& copy_folder,
                                                    bool (*is_segment)(std::string_view)) const {
  std::map<std::pair<std::size_t, std::string>, bool> copied;  // a longer number is a higher one
  for (const bool of_copy : {false, true}) {
    const auto directory = of_copy ? copy_files.open_directory(path_in(copy, copy_folder))
                                   : files.open_directory(path_in(store, folder));
    if (!directory && directory.error().system_errno == ENOENT) {
      break;
    }
    VARVE_TRY(directory);
    VARVE_ASSIGN(const auto entries, (*directory)->list());
    for (const auto& [name, identity] : entries) {
      if (is_segment(name) && identity.type == io::FileType::regular) {
        copied[{name.size(), name}] = of_copy;
      }
    }
  }
  std::vector<LogFile> out;
  for (const auto& [key, has_copy] : copied) {
    if (has_copy && !out.empty()) {
      out.back().closed = true;
    }
    out.push_back({folder + key.second, has_copy ? copy_folder + key.second : ""});
  }
  return out;
}

namespace {

Result<bool> are_equal(FileWindow& one, FileWindow& other, std::uint64_t begin, std::uint64_t end) {
  if (begin >= end) {
    return true;
  }
  VARVE_ASSIGN(const base::ByteSpan a, one.at(begin, end - begin));
  VARVE_ASSIGN(const base::ByteSpan b, other.at(begin, end - begin));
  return a.size() == end - begin && base::as_text(a) == base::as_text(b);
}

// Zeros may be what the damage left.
Result<bool> has_survived(FileWindow& store, FileWindow& good, std::uint64_t begin,
                          std::uint64_t end) {
  VARVE_ASSIGN(const base::ByteSpan bytes, good.at(begin, end - begin));
  return base::as_text(bytes).find_first_not_of('\0') == std::string_view::npos
             ? false
             : are_equal(store, good, begin, end);
}

class LogComparison {
 public:
  // How the walk of a file ended.
  enum class Outcome : std::uint8_t {
    agrees,     // at the end of the copy's closed file, where the store has no more either
    witnessed,  // at the first witness, which was all that it looked for
    parted,     // where one of the two has no more to compare
    conflict,
  };

  LogComparison(const LogFillRules& rules, FillWork& work) : rules_(rules), work_(work) {}

  // `earlier` has the log's files before this one.
  Result<Outcome> compare(const LogFile& log, bool only_to_witness,
                          std::span<const LogFile> earlier = {}) {
    earlier_ = earlier;
    VARVE_ASSIGN(FileWindow store, work_.in_store(log.file));
    VARVE_ASSIGN(FileWindow copy, open_copy(log));
    blank_ = {log.file, path_in(work_.copy, log.from), {0, 0, copy.file.read, log.full_bytes}};
    find_intact(log.file);
    seal_.reset();
    is_contradicted_ = false;
    const std::size_t proven_before = work_.offers.size();
    VARVE_ASSIGN(const Outcome outcome, walk(log, store, copy, only_to_witness));
    if (outcome == Outcome::conflict) {
      for (Offer& offer : std::span(work_.offers).subspan(proven_before)) {
        offer.proof = Proof::other_records_later;
      }
      settle(Proof::other_records, false);
      has_parted_ = !rules_.rewrites_closed_files();
    } else if (outcome == Outcome::parted || rules_.rewrites_closed_files() || is_contradicted_) {
      settle(Proof::no_witness);
    }
    return outcome;
  }

  // Whether the copy has a record just after the store's last intact one in this file. Sizes cannot
  // show that if a writer extends its files in advance.
  Result<bool> continues_in_copy(const LogFile& log) {
    if (log.from.empty() || !work_.survey.report) {
      return false;
    }
    find_intact(log.file);
    VARVE_ASSIGN(FileWindow copy, open_copy(log));
    VARVE_ASSIGN(const auto next,
                 rules_.unit_at(copy, intact_.empty() ? 0 : intact_.rbegin()->second));
    return next && next->records != 0;
  }

  bool has_pending() const { return !pending_.empty(); }

  // Turns the pending units into offers.
  void settle(Proof proof, bool can_be_taken = true) {
    witnesses_.forget_pending();
    if (has_parted_ && proof == Proof::no_witness) {
      proof = Proof::other_records;
    }
    for (Offer& offer : std::exchange(pending_, {})) {
      offer.proof = is_contradicted_ && can_be_taken ? Proof::other_checksum : proof;
      offer.patch.read = can_be_taken ? offer.patch.read : nullptr;
      append(work_.offers, std::move(offer));
    }
  }

 private:
  Result<FileWindow> open_copy(const LogFile& log) const {
    const std::string from = path_in(work_.copy, log.from);
    VARVE_ASSIGN(FileBytes bytes,
                 log.rebuild ? log.rebuild() : FileBytes::open(work_.copy_files, from));
    bytes.size = std::min(bytes.size, log.shared_bytes);
    return FileWindow(std::move(bytes), work_.request.max_memory_bytes);
  }

  Result<Outcome> walk(const LogFile& log, FileWindow& store, FileWindow& copy,
                       bool only_to_witness) {
    std::uint64_t at = 0;
    while (at < copy.file.size) {
      VARVE_ASSIGN(const auto good, rules_.unit_at(copy, at));
      VARVE_ASSIGN(bool same, good ? are_equal(store, copy, at, at + good->length) : false);
      VARVE_ASSIGN(const auto own, same ? good : rules_.unit_at(store, at));
      const bool ends = good && good->kind == FillUnit::end;
      if ((ends && !log.closed) || (!ends && own && own->kind == FillUnit::end)) {
        return Outcome::parted;
      }
      if (!good) {
        const auto next = intact_.upper_bound(at);
        if (!own && next == intact_.end()) {
          // A part of a closed file would pass for all of it.
          settle(log.closed ? Proof::copy_is_damaged : Proof::no_witness, !log.closed);
          return Outcome::parted;
        }
        at = own ? at + own->length : next->first;
        continue;
      }
      if (!same && own && own->kind != FillUnit::open_header &&
          good->kind != FillUnit::open_header) {
        // Bytes that no checksum covers may differ, and nothing shows which are right.
        VARVE_ASSIGN(same,
                     own->length == good->length ? is_same_unit(store, copy, at, *good) : false);
        if (!same) {
          return Outcome::conflict;
        }
      }
      if (seal_ && good->kind == FillUnit::witness && good->records == 0) {
        pending_.push_back(*std::exchange(seal_, std::nullopt));
      }
      if (!same) {
        VARVE_ASSIGN(const bool fits, take(store, copy, at, *good));
        if (!fits) {
          return Outcome::conflict;
        }
      } else if (good->kind == FillUnit::witness) {
        VARVE_TRY(meet_witness(store, copy, *good));
        if (only_to_witness) {
          return Outcome::witnessed;
        }
      }
      if (ends) {
        return Outcome::agrees;
      }
      at += good->length;
    }
    return log.closed && at >= store.file.size && at < log.shared_bytes ? Outcome::agrees
                                                                        : Outcome::parted;
  }

  // Offers the copy's unit for the store's damaged bytes. False if some of those are intact.
  Result<bool> take(FileWindow& store, FileWindow& copy, std::uint64_t at, const FillUnit& unit) {
    const std::uint64_t end = at + unit.length;
    if (unit.kind == FillUnit::open_header && store.file.size >= end &&
        (intact_.empty() || intact_.rbegin()->second < store.file.size)) {
      return true;  // the store's file may have been sealed since
    }
    VARVE_ASSIGN(const bool identified, is_same_unit(store, copy, at, unit));
    auto range = intact_.upper_bound(at);
    for (range = range == intact_.begin() ? range : std::prev(range);
         !identified && range != intact_.end() && range->first < end; ++range) {
      VARVE_ASSIGN(const bool equal, are_equal(store, copy, std::max(at, range->first),
                                               std::min(end, range->second)));
      if (!equal) {
        return false;
      }
    }
    const bool is_alone = pending_.empty();
    if (!identified) {
      VARVE_ASSIGN(const bool is_another, has_another_checksum(store, copy, at, unit));
      is_contradicted_ = is_contradicted_ || is_another;
    }
    if (rules_.repeats_records()) {
      VARVE_TRY(witnesses_.add_pending(copy, unit));
    }
    Offer offer = blank_;
    offer.patch.offset = at;
    offer.patch.length = unit.length;
    offer.patch.min_file_bytes = end > store.file.size ? blank_.patch.min_file_bytes : 0;
    offer.records = unit.records;
    // A header that is cut short is the only sign that the records after it are lost.
    if (identified && unit.kind != FillUnit::witness && end <= store.file.size) {
      append(work_.offers, std::move(offer));
    } else if (unit.kind == FillUnit::seal) {
      seal_ = std::move(offer);
    } else {
      append(pending_, std::move(offer));
    }
    if (identified && unit.kind == FillUnit::witness) {
      // If the damage goes on, this unit may be the only sign that later ones are lost.
      VARVE_ASSIGN(const bool last_byte, has_survived(store, copy, end - 1, end));
      VARVE_ASSIGN(const auto next, rules_.unit_at(store, end));
      const bool damage_ends = last_byte || next || end == store.file.size || unit.records == 0;
      if (damage_ends && is_alone) {
        settle(Proof::proven);
      } else if (damage_ends) {
        VARVE_TRY(meet_witness(store, copy, unit));
      }
    }
    return true;
  }

  // Both logs have `unit`, which proves the pending ones unless it is a repeated record.
  Result<void> meet_witness(FileWindow& store, FileWindow& copy, const FillUnit& unit) {
    bool proves = true;
    if (rules_.repeats_records() && !pending_.empty()) {
      VARVE_TRY(count_records(store, copy));
      VARVE_ASSIGN(proves, witnesses_.proves_pending(copy, unit));
    }
    if (proves) {
      settle(Proof::proven);
    }
    return {};
  }

  // Counts each file once. A short one cannot show what the log repeats, so the earlier ones help.
  Result<void> count_records(FileWindow& store, FileWindow& copy) {
    constexpr std::uint64_t k_max_earlier_bytes = 1 << 20;  // then no further file is begun
    if (!counted_files_.insert(blank_.file).second) {
      return {};
    }
    VARVE_TRY(witnesses_.count_records(rules_, store, copy, intact_));
    std::uint64_t earlier_bytes = 0;
    for (const LogFile& log : earlier_ | std::views::reverse) {
      if (!witnesses_.knows_too_few() || earlier_bytes > k_max_earlier_bytes ||
          !counted_files_.insert(log.file).second) {
        break;
      }
      VARVE_ASSIGN(FileWindow own, work_.in_store(log.file));
      VARVE_ASSIGN(FileWindow copied, log.from.empty() ? work_.in_store(log.file) : open_copy(log));
      VARVE_TRY(witnesses_.count_records(rules_, own, copied, {}));
      earlier_bytes += copied.file.size;
    }
    return {};
  }

  static void append(std::vector<Offer>& offers, Offer offer) {
    Offer* const last = offers.empty() ? nullptr : &offers.back();
    if (last != nullptr && last->file == offer.file && last->proof == offer.proof &&
        last->patch.offset + last->patch.length == offer.patch.offset) {
      last->patch.length += offer.patch.length;
      last->patch.min_file_bytes = offer.patch.min_file_bytes;
      last->records += offer.records;
    } else {
      offers.push_back(std::move(offer));
    }
  }

  void find_intact(const std::string& file) {
    intact_.clear();
    if (work_.survey.report) {
      for (const SalvageRange& range : work_.survey.report->ranges) {
        if (range.file == file && range.fate != Fate::lost && range.records != 0) {
          intact_[range.offset] = range.offset + range.length;
        }
      }
    }
  }

  const LogFillRules& rules_;
  FillWork& work_;
  std::vector<Offer> pending_;  // of this file and those before it, waiting for a witness
  Offer blank_;
  std::optional<Offer> seal_;
  WitnessJudge witnesses_;
  std::set<std::string> counted_files_;  // those whose records `witnesses_` knows
  std::span<const LogFile> earlier_;
  bool has_parted_ = false;       // an earlier file has shown another history
  bool is_contradicted_ = false;  // a damaged record of this file has another checksum
  std::map<std::uint64_t, std::uint64_t> intact_;  // the store's records: ends by beginnings
};

}  // namespace

Result<bool> is_same_unit(FileWindow& store, FileWindow& good, std::uint64_t offset,
                          const FillUnit& unit) {
  const std::uint64_t check_end = unit.check_offset + unit.check_bytes;
  VARVE_ASSIGN(const bool by_check, has_survived(store, good, unit.check_offset, check_end));
  if (by_check || unit.check_bytes == 0 || unit.check_offset < offset) {
    return by_check;
  }
  VARVE_ASSIGN(const bool before, are_equal(store, good, offset, unit.check_offset));
  return before ? are_equal(store, good, check_end, offset + unit.length) : false;
}

Result<void> compare_logs(const LogFillRules& rules, std::span<const LogFile> logs,
                          FillWork& work) {
  using Outcome = LogComparison::Outcome;
  const auto in_store = [&](const LogFile& log) {
    return work.files.identity_of(path_in(work.store, log.file));
  };
  const auto is_suspect = [&](const LogFile& log) {
    return work.survey.damaged.contains(log.file) || !in_store(log) ||
           work.survey.has_fault_in(log.file);
  };
  std::size_t present = logs.size();  // the later files are only in the copy
  while (present != 0 && !in_store(logs[present - 1])) {
    --present;
  }
  // A log can lose its end without a trace, so that is the suspect if there is no other.
  const auto is_longer_in_copy = [&](const LogFile& log) {
    const auto copied = work.copy_files.identity_of(path_in(work.copy, log.from));
    return copied && copied->size_bytes > in_store(log).value_or(*copied).size_bytes;
  };
  bool end_is_suspect = present != logs.size() || std::ranges::none_of(logs, is_suspect) ||
                        (!logs.back().from.empty() && is_longer_in_copy(logs.back()));
  LogComparison comparison(rules, work);
  if (!end_is_suspect && !is_suspect(logs.back())) {
    VARVE_ASSIGN(end_is_suspect, comparison.continues_in_copy(logs.back()));
  }
  Outcome outcome = Outcome::agrees;
  for (std::size_t i = 0; i < logs.size() && (i < present || outcome == Outcome::agrees); ++i) {
    const LogFile& log = logs[i];
    const bool suspect = is_suspect(log) || (i + 1 == present && end_is_suspect);
    if (!suspect && !comparison.has_pending()) {
      continue;
    }
    const std::size_t offers = work.offers.size();
    outcome = Outcome::parted;
    if (log.from.empty() && !log.file.empty()) {
      comparison.settle(Proof::no_witness);
    } else {
      // All of an intact file is compared, since two histories can have one record in common.
      VARVE_ASSIGN(outcome, comparison.compare(log, false, logs.first(i)));
    }
    if (work.survey.damaged.contains(log.file) && work.offers.size() == offers &&
        !comparison.has_pending()) {
      const bool lacks_it = outcome != Outcome::conflict;
      work.offers.push_back({.file = log.file,
                             .from = work.copy,
                             .proof = lacks_it ? Proof::copy_lacks_part : Proof::other_records,
                             .is_useless = lacks_it});
    }
  }
  comparison.settle(Proof::no_witness);
  return {};
}

Result<void> LogFillRules::make_offers(FillWork& work) const {
  if (!work.survey.report) {
    return {};
  }
  VARVE_ASSIGN(const auto logs, log_files(work));
  return compare_logs(*this, logs, work);
}

Result<bool> LogFillRules::shares_a_record(const FillWork& work) const {
  using Outcome = LogComparison::Outcome;
  const auto logs = log_files(work);
  if (!logs) {
    return false;
  }
  FillWork scratch = work;  // its offers are not wanted
  LogComparison comparison(*this, scratch);
  for (const LogFile& log : *logs) {
    VARVE_ASSIGN(const Outcome outcome,
                 log.from.empty() ? Outcome::parted : comparison.compare(log, true));
    if (outcome == Outcome::witnessed || outcome == Outcome::conflict) {
      return outcome == Outcome::witnessed;
    }
  }
  return false;
}

}  // namespace varve::model
