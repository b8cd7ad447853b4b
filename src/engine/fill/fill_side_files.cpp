// SPDX-License-Identifier: MIT OR Apache-2.0
// The side files of a fill. Those that the log depends on are taken before it, by the format's
// rules. The others are taken after it, by their roles, because an outdated note must not decide
// which records are proven.
#include <algorithm>
#include <map>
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

// What the copy is to the store, which is the same for each side file.
Result<SideFillFacts> relation_of(const Format& format, StoreView& copy, const FillWork& work) {
  const OpenOptions options{work.request.threads, work.request.max_memory_bytes,
                            work.request.options};
  VARVE_ASSIGN(const auto store, format.open(work.files, work.store, options));
  VARVE_ASSIGN(const Kinship kinship, kinship_of(format, copy, *store, options));
  const std::uint64_t id = read_extent(copy).value_or(LogExtent()).store;
  return SideFillFacts{
      .kinship = kinship,
      .has_same_id = id != 0 && read_extent(*store).value_or(LogExtent()).store == id};
}

}  // namespace

SideFileFacts FilledStore::facts_about(const SideFile& side, std::span<const SideFile> all) const {
  const auto has_fault = [this](const SideFile& one) { return survey_.has_fault_in(one.file); };
  return {.kind = side.kind,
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
    if (action == SideFileAction::doubt) {
      offer.proof = Proof::may_have_changed;
      offer.note = side.file + " is that of the copy, so the records dropped since then come back";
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

SideCondition FilledStore::condition_of(const std::string& file) const {
  const bool is_reported = std::ranges::any_of(survey_.faults, [&](const Finding& fault) {
    return fault.file == file && shows_damaged_side_file(format_.descriptor().entries, fault);
  });
  if (is_reported) {
    return SideCondition::reported;
  }
  const auto own = store_.identity_of(io::join(path_, file));
  // The format decides whether an empty list has lost anything (FillRules::fit_side_file).
  const bool is_absent =
      !own || FoundSideFile{rule_for(format_.descriptor().entries, file), own->size_bytes}
                  .is_empty_evidence();
  return is_absent ? SideCondition::absent : SideCondition::intact;
}

// The side files of the copy that the store may need, and that the log does not depend on.
Result<std::map<std::string, FoundSideFile>> FilledStore::wanted_side_files(const FillWork& work) {
  VARVE_ASSIGN(const std::vector<SideFile> of_format, rules_.side_files(work));
  VARVE_ASSIGN(auto copied, list_side_files(format_, copies_, work.copy));
  std::erase_if(copied, [&](const auto& entry) {
    const std::string& file = entry.first;
    const SideFillFacts at_best{condition_of(file), Kinship::continued, true};
    return fill_of_side_file(entry.second, at_best) == SideFill::leave || takes_from_copy(file) ||
           !store_.identity_of(io::split_path(io::join(path_, file)).parent) ||
           std::ranges::count(of_format, file, &SideFile::file) != 0;
  });
  return copied;
}

Result<std::vector<Offer>> FilledStore::offer_side_files(const FillWork& work, Accept accept) {
  VARVE_ASSIGN(auto wanted, wanted_side_files(work));
  if (accept == Accept::damaged_list) {
    std::erase_if(wanted, [this](const auto& entry) {
      return !entry.first.ends_with(".jsonl") || condition_of(entry.first) != SideCondition::absent;
    });
  }
  std::vector<Offer> offers;
  if (wanted.empty()) {
    return offers;
  }
  VARVE_ASSIGN(const auto copy,
               format_.open(copies_, work.copy,
                            {surveying_.threads, surveying_.max_memory_bytes, surveying_.options}));
  VARVE_ASSIGN(const auto damaged, damaged_side_files(format_, *copy));
  std::erase_if(wanted, [&](const auto& entry) {
    return damaged.contains(entry.first) != (accept == Accept::damaged_list);
  });
  if (wanted.empty()) {
    return offers;
  }
  VARVE_ASSIGN(SideFillFacts facts, relation_of(format_, *copy, work));
  for (const auto& [file, found] : wanted) {
    VARVE_ASSIGN(FileWindow own, work.in_store(file));
    VARVE_ASSIGN(FileWindow good, work.in_copy(file));
    VARVE_ASSIGN(const SideFileFacts::Difference difference, difference_between(own, good));
    facts.in_store = difference == SideFileFacts::Difference::one_byte
                         ? SideCondition::one_wrong_byte
                         : condition_of(file);
    const SideFill fill = fill_of_side_file(found, facts);
    if (fill == SideFill::leave || difference == SideFileFacts::Difference::none) {
      continue;
    }
    Offer offer = offer_whole_file(file, io::join(work.copy, file), good.file);
    offer.note = effect_of_older_copy(*found.rule, file);
    offer.may_undo_intent = found.rule->role == SideRole::intent && good.file.size != 0 &&
                            facts.in_store != SideCondition::one_wrong_byte;
    VARVE_TRY(rules_.fit_side_file(work, offer));
    if (fill == SideFill::unproven) {
      offer.proof = found.must_remain() ? Proof::not_continued : Proof::may_have_changed;
    }
    if (offer.patch.read) {
      offers.push_back(std::move(offer));
    }
  }
  return offers;
}

Result<void> FilledStore::fill_by_role(const std::string& copy, Accept accept) {
  auto offers = offer_side_files({store_, path_, copies_, copy, surveying_, survey_}, accept);
  if (!offers) {
    // The fill of the log has already said why such a copy is of no use.
    return stops_the_fill(offers.error()) ? std::unexpected(offers.error()) : Result<void>();
  }
  const std::size_t known = taken_.size();
  for (Offer& offer : *offers) {
    if (offer.is_proven() || accept == Accept::unproven) {
      VARVE_TRY(store_.add(io::join(path_, offer.file), offer.patch));
      take(std::move(offer), copy);
    } else if (accept == Accept::proven) {
      decline(std::move(offer), copy);
    }
  }
  if (taken_.size() != known) {
    VARVE_ASSIGN(survey_, survey_store(format_, store_, path_, surveying_));
  }
  return {};
}

}  // namespace varve::model
