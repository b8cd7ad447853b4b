// SPDX-License-Identifier: MIT OR Apache-2.0
// The side files of a fill. Those that the log depends on are taken before it, by the format's
// rules. The others are taken after it, by their roles, because an outdated note must not decide
// which records are proven.
#include <algorithm>
#include <utility>

#include "base/assert.hpp"
#include "engine/backup/shared_history.hpp"
#include "engine/backup/side_files.hpp"
#include "engine/fill/filled_store.hpp"
#include "io/join.hpp"
#include "model/cursor.hpp"
#include "model/descriptor.hpp"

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

Result<SideFileFacts::Difference> difference_between(FileWindow& own, FileWindow& good) {
  using Difference = SideFileFacts::Difference;
  constexpr std::uint64_t k_step_bytes = 4096;
  if (!good.file.read) {
    return Difference::none;  // the copy has nothing to offer
  }
  if (!own.file.read || own.file.size != good.file.size) {
    return Difference::more;
  }
  std::size_t count = 0;
  for (std::uint64_t at = 0; at < own.file.size && count < 2; at += k_step_bytes) {
    VARVE_ASSIGN(const base::ByteSpan a, own.at(at, k_step_bytes));
    VARVE_ASSIGN(const base::ByteSpan b, good.at(at, k_step_bytes));
    for (std::size_t i = 0; i < a.size(); ++i) {
      count += a[i] != b[i] ? 1 : 0;
    }
  }
  return count == 0 ? Difference::none : count == 1 ? Difference::one_byte : Difference::more;
}

Offer offer_whole_file(const std::string& file, std::string from, const FileBytes& good) {
  return {file, std::move(from), {0, good.size, good.read, 0, true}};
}

}  // namespace

SideFileFacts FilledStore::facts_about(const SideFile& side, std::span<const SideFile> all) const {
  const auto has_fault = [this](const SideFile& one) { return survey_.has_fault_in(one.file); };
  return {.kind = side.kind,
          .is_better_than_none = !side.if_missing.empty(),
          .is_missing = !is_in_store(side.file),
          .has_fault = has_fault(side),
          .is_damaged = survey_.damaged.contains(side.file),
          .any_fault_outside_log = side_faults(survey_) != SideFaults(),
          .any_side_file_has_fault = !survey_.report || std::ranges::any_of(all, has_fault)};
}

// The logs may be comparable only with the copy's file in place.
Result<Proof> FilledStore::prove_by_shared_record(const FillWork& work, const Offer& offer) {
  VARVE_ASSERT(store_.patch_count() == taken_.size());
  VARVE_TRY(store_.add(io::join(path_, offer.file), offer.patch));
  const Result<bool> is_related = rules_.shares_a_record(work);
  store_.keep_patches(taken_.size());
  VARVE_TRY(is_related);
  return *is_related ? Proof::proven : Proof::no_common_record;
}

Result<bool> FilledStore::fill_side_files(FillWork& work, Accept accept) {
  VARVE_ASSIGN(const std::vector<SideFile> sides, rules_.side_files(work));
  bool is_of_another_store = false;
  for (const SideFile& side : sides) {
    SideFileFacts facts = facts_about(side, sides);
    facts.is_of_another_store = is_of_another_store;
    if ((!may_be_faulty(facts) && side.kind != SideFile::identity) || takes_from_copy(side.file) ||
        !store_.identity_of(io::split_path(io::join(path_, side.file)).parent)) {
      continue;
    }
    const std::string& from = side.from.empty() ? side.file : side.from;
    VARVE_ASSIGN(FileWindow own, work.in_store(side.file));
    VARVE_ASSIGN(FileWindow good, work.in_copy(from));
    VARVE_ASSIGN(facts.difference, difference_between(own, good));
    is_of_another_store = is_of_another_store || shows_another_store(facts);
    Offer offer = offer_whole_file(side.file, io::join(work.copy, from), good.file);
    const SideFileAction action = decide_side_file(facts);
    if (action == SideFileAction::leave) {
      continue;
    }
    if (action == SideFileAction::put_back) {
      offer.note = side.if_missing;
    } else if (action == SideFileAction::doubt) {
      offer.proof = Proof::may_have_changed;
    } else if (action == SideFileAction::take_if_related) {
      VARVE_ASSIGN(offer.proof, prove_by_shared_record(work, offer));
    }
    if (!offer.is_proven() && accept == Accept::proven) {
      decline(std::move(offer), work.copy);
    } else if (auto helps = try_offers({std::move(offer)}, Part::side_file, work.copy);
               !helps || *helps) {
      return helps;
    }
  }
  if (is_of_another_store) {
    return fail(ErrorCode::invalid_argument, "fill-from", "the copy is of another store");
  }
  return false;
}

// The side files of the copy that the store needs, and that the format has no rule of its own for.
Result<std::vector<std::string>> FilledStore::wanted_side_files(const FillWork& work) {
  VARVE_ASSIGN(const std::vector<SideFile> of_format, rules_.side_files(work));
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

Result<std::vector<Offer>> FilledStore::offer_side_files(const FillWork& work) {
  VARVE_ASSIGN(std::vector<std::string> wanted, wanted_side_files(work));
  std::vector<Offer> offers;
  if (wanted.empty()) {
    return offers;
  }
  VARVE_ASSIGN(const auto copy,
               format_.open(copies_, work.copy,
                            {surveying_.threads, surveying_.max_memory_bytes, surveying_.options}));
  VARVE_ASSIGN(const auto damaged, damaged_side_files(format_, *copy));
  std::erase_if(wanted, [&](const std::string& file) { return damaged.contains(file); });
  if (wanted.empty()) {
    return offers;
  }
  VARVE_ASSIGN(const CopyKinship kinship, kinship_of_copy(format_, *copy, work));
  if (kinship == CopyKinship::refuted) {
    return offers;
  }
  for (const std::string& file : wanted) {
    VARVE_ASSIGN(const FileWindow good, work.in_copy(file));
    Offer offer = offer_whole_file(file, io::join(work.copy, file), good.file);
    offer.note = file + " is that of the copy, so any later change to it is lost";
    VARVE_TRY(rules_.fit_side_file(work, offer));
    if (kinship != CopyKinship::continued) {
      offer.proof = Proof::not_continued;
    }
    if (offer.patch.read) {
      offers.push_back(std::move(offer));
    }
  }
  return offers;
}

Result<void> FilledStore::fill_by_role(const std::string& copy, Accept accept) {
  auto offers = offer_side_files({store_, path_, copies_, copy, surveying_, survey_});
  if (!offers) {
    // The fill of the log has already said why such a copy is of no use.
    return stops_the_fill(offers.error()) ? std::unexpected(offers.error()) : Result<void>();
  }
  const std::size_t known = taken_.size();
  for (Offer& offer : *offers) {
    if (offer.is_proven() || accept == Accept::unproven) {
      VARVE_TRY(store_.add(io::join(path_, offer.file), offer.patch));
      take(std::move(offer), copy);
    } else {
      decline(std::move(offer), copy);
    }
  }
  if (taken_.size() != known) {
    VARVE_ASSIGN(survey_, survey_store(format_, store_, path_, surveying_));
  }
  return {};
}

}  // namespace varve::model
