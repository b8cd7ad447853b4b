// SPDX-License-Identifier: MIT OR Apache-2.0
// The last step of a fill: the side files that their role lets it take from a copy. It follows the
// log's, because an outdated note must not decide which records are proven.
#include <algorithm>

#include "engine/backup/shared_history.hpp"
#include "engine/backup/side_files.hpp"
#include "engine/fill/fill.hpp"
#include "engine/other_reading.hpp"
#include "io/join.hpp"
#include "model/cursor.hpp"

namespace varve::model {

namespace {

// How many of the copy's last numbers are compared with the store's.
constexpr std::uint64_t k_compared_numbers = 4096;

enum class CopyKinship : std::uint8_t {
  continued,  // the store has the history up to the copy's end, so it once had the copy's notes
  unknown,
  refuted,  // the copy is of another store or history
};

Result<CopyKinship> kinship_of_copy(const Format& format, StoreView& copy, const FillWork& work) {
  const OpenOptions options{work.request.threads, work.request.max_memory_bytes,
                            work.request.options};
  VARVE_ASSIGN(const auto store, format.open(work.files, work.store, options));
  VARVE_ASSIGN(const LogExtent then, read_extent(copy));
  VARVE_ASSIGN(const LogExtent now, read_extent(*store));
  VARVE_ASSIGN(const auto copy_end, cursor_up_to(UINT64_MAX, then, format, copy));
  VARVE_ASSIGN(const auto store_end, cursor_up_to(UINT64_MAX, now, format, *store));
  if (then.store != 0 && now.store != 0 && then.store != now.store) {
    return CopyKinship::refuted;
  }
  if (!copy_end || !store_end) {
    return CopyKinship::unknown;
  }
  const std::uint64_t last = std::min(copy_end->last, store_end->last).value_or(0);
  VARVE_ASSIGN(const auto shared,
               shared_history(format, copy, *store,
                              {.first = last - std::min(last, k_compared_numbers),
                               .last = last,
                               .threads = options.threads,
                               .max_memory_bytes = options.max_memory_bytes}));
  if (shared && shared->parted_at) {
    return CopyKinship::refuted;
  }
  const bool is_continued = shared && shared->proven_to && store_end->last >= copy_end->last;
  return is_continued ? CopyKinship::continued : CopyKinship::unknown;
}

}  // namespace

// The side files of the copy that the store needs, and that the format has no rule of its own for.
Result<std::vector<std::string>> SalvageSource::wanted_side_files(const FillWork& work) {
  const FillRules& rules = *format_.descriptor().fill;
  std::vector<SideFile> of_format;
  if (rules.side_files != nullptr) {
    VARVE_ASSIGN(of_format, rules.side_files(work));
  }
  VARVE_ASSIGN(const auto copied, list_side_files(format_, copies_, work.copy));
  std::vector<std::string> wanted;
  for (const auto& entry : copied) {
    const std::string& file = entry.first;
    const std::string path = io::join(path_, file);
    const bool is_damaged = std::ranges::any_of(survey_.faults, [&](const Finding& fault) {
      return fault.file == file && shows_damaged_side_file(format_.descriptor().entries, fault);
    });
    // One that a writer may remove could bring back what was removed on purpose.
    if (entry.second.must_remain() && (is_damaged || !store_.identity_of(path)) &&
        store_.identity_of(io::split_path(path).parent) && !takes_from_copy(file) &&
        std::ranges::count(of_format, file, &SideFile::file) == 0) {
      wanted.push_back(file);
    }
  }
  return wanted;
}

bool SalvageSource::takes_from_copy(const std::string& file) const {
  return std::ranges::count(taken_, file, &Offer::file) != 0;
}

Result<std::vector<Offer>> SalvageSource::offer_side_files(const FillWork& work) {
  VARVE_ASSIGN(std::vector<std::string> wanted, wanted_side_files(work));
  std::vector<Offer> offers;
  if (wanted.empty()) {
    return offers;
  }
  VARVE_ASSIGN(const auto copy,
               format_.open(copies_, work.copy,
                            {looking_.threads, looking_.max_memory_bytes, looking_.options}));
  VARVE_ASSIGN(const auto damaged, damaged_side_files(format_, *copy));
  std::erase_if(wanted, [&](const std::string& file) { return damaged.contains(file); });
  if (wanted.empty()) {
    return offers;
  }
  VARVE_ASSIGN(const CopyKinship kinship, kinship_of_copy(format_, *copy, work));
  if (kinship == CopyKinship::refuted) {
    return offers;
  }
  const FillRules& rules = *format_.descriptor().fill;
  for (const std::string& file : wanted) {
    VARVE_ASSIGN(const FileWindow good, work.in_copy(file));
    Offer offer{file, io::join(work.copy, file), {0, good.file.size, good.file.read, 0, true}};
    offer.note = file + " is that of the copy, so any later change to it is lost";
    if (rules.fit_side_file != nullptr) {
      VARVE_TRY(rules.fit_side_file(work, offer));
    }
    if (kinship != CopyKinship::continued) {
      offer.doubt = "the store is not known to continue the copy, which may be of another history";
    }
    if (offer.patch.read) {
      offers.push_back(std::move(offer));
    }
  }
  return offers;
}

Result<void> SalvageSource::fill_by_role(const std::string& copy, bool takes_unproven) {
  auto offers = offer_side_files({store_, path_, copies_, copy, looking_, survey_});
  if (!offers) {
    // The fill of the log has already said why such a copy is of no use.
    return stops_the_fill(offers.error()) ? std::unexpected(offers.error()) : Result<void>();
  }
  const std::size_t known = taken_.size();
  for (Offer& offer : *offers) {
    if (offer.doubt.empty() || takes_unproven) {
      VARVE_TRY(store_.add(io::join(path_, offer.file), offer.patch));
      taken_.push_back(std::move(offer));
    } else {
      decline(std::move(offer));
    }
  }
  if (taken_.size() != known) {
    VARVE_ASSIGN(survey_, survey());
  }
  return {};
}

}  // namespace varve::model
