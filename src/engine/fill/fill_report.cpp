// SPDX-License-Identifier: MIT OR Apache-2.0
// What a fill adds to the report of a salvage.
#include <algorithm>

#include "engine/backup/side_files.hpp"
#include "engine/fill/filled_store.hpp"
#include "model/consequences.hpp"
#include "model/descriptor.hpp"
#include "model/effect.hpp"
#include "model/make_finding.hpp"

namespace varve::model {

namespace {

Json offer_json(const Offer& offer) {
  const std::string doubt = offer.error + std::string(doubt_text(offer.proof));
  return Json::object()
      .set("file", offer.file)
      .set("offset", offer.patch.offset)
      .set("length", offer.patch.length)
      .set("records", offer.records)
      .set("from", offer.from)
      .set("doubt", offer.is_proven() ? Json() : Json(doubt));
}

}  // namespace

std::string_view doubt_text(Proof proof) {
  switch (proof) {
    case Proof::proven:
    case Proof::copy_is_unusable:
      break;
    case Proof::no_witness:
      return "no later record is the same in both, so the copy may be of another history";
    case Proof::other_records:
      return "the copy has other records than the store";
    case Proof::other_records_later:
      return "later in this file, the copy has other records than the store";
    case Proof::other_checksum:
      return "a damaged record has another checksum than the copy's, which may be of another "
             "history";
    case Proof::copy_is_damaged:
      return "the copy is damaged too";
    case Proof::copy_lacks_part:
      return "the copy lacks the damaged part, or is damaged there too";
    case Proof::fails_checks:
      return "the copy's bytes fail the store's checks";
    case Proof::may_have_changed:
      return "the file may have changed since the copy was made";
    case Proof::no_common_record:
      return "the copy has no record in common with the store";
    case Proof::not_continued:
      return "the store is not known to continue the copy, which may be of another history";
    case Proof::may_revive_records:
      return "later events are lost, so this older segment could revive deleted records";
    case Proof::may_have_expired:
      return "an archive's oldest segments may have been removed on purpose";
    case Proof::page_may_be_reused:
      return "a document reuses its pages, and nothing proves that the copy's are the lost ones; "
             "`varve repair --restore` returns to the copy as a whole";
  }
  return {};
}

bool announces_harm(const SalvageReport& report) {
  return std::ranges::any_of(report.consequences,
                             [](const Consequence& one) { return one.harm != Harm::none; });
}

Finding unreadable_finding(const std::string& path, const UnreadableRange& range) {
  Finding finding = error_finding(
      std::string(k_unreadable_code), relative_to_store(path, range.path),
      "the disk cannot read " + count_of(range.length, "byte") + " here; check it first");
  finding.offset = range.offset;
  finding.length = range.length;
  finding.unit = "sector";
  return finding;
}

bool FilledStore::is_all_made_good() const {
  return std::ranges::all_of(store_.unreadable(),
                             [this](const UnreadableRange& one) { return is_made_good(one); });
}

void FilledStore::sum_up() {
  outcome_.is_filled = !taken_.empty();
  outcome_.has_unreadable = !store_.unreadable().empty();
  for (const Offer& offer : taken_) {
    if (offer.proof == Proof::other_records || offer.proof == Proof::other_records_later ||
        offer.proof == Proof::other_checksum) {
      outcome_.has_contradicted_bytes = true;
    }
    outcome_.filled_bytes += offer.patch.length;
    outcome_.unproven_bytes += offer.is_proven() ? 0 : offer.patch.length;
    outcome_.unproven_records += offer.is_proven() ? 0 : offer.records;
    outcome_.unproven_pages += offer.proof == Proof::page_may_be_reused ? 1 : 0;
    if (std::ranges::count(outcome_.used_copies, offer.copy) == 0) {
      outcome_.used_copies.push_back(offer.copy);
    }
  }
  for (const Offer& offer : declined_) {
    if (is_untaken(offer)) {
      outcome_.untaken_records += offer.records;
      outcome_.untaken_bytes += offer.patch.length;
      outcome_.untaken_pages += offer.proof == Proof::page_may_be_reused ? 1 : 0;
      if (outcome_.untaken_from.empty()) {
        outcome_.untaken_from = offer.copy;
      }
    }
  }
  const bool is_partly_filled = std::ranges::any_of(survey_.faults, [this](const Finding& fault) {
    return takes_from_copy(fault.file) &&
           shows_damaged_side_file(format_.descriptor().entries, fault);
  });
  outcome_.is_complete = is_exact_ && !announces_harm(*survey_.report) && !is_partly_filled &&
                         std::ranges::none_of(taken_, &Offer::loses_gap_bounds) &&
                         !taken_.empty() && outcome_.unproven_bytes == 0 &&
                         survey_.damaged.empty() && is_all_made_good();
}

void FilledStore::describe(SalvageReport& report) const {
  Json::Array unreadable;
  for (const UnreadableRange& range : store_.unreadable()) {
    unreadable.push_back(Json::object()
                             .set("file", relative_to_store(path_, range.path))
                             .set("offset", range.offset)
                             .set("length", range.length));
  }
  if (!taken_.empty() || !unreadable.empty()) {
    report.verdict = report.verdict == Verdict::unknown ? report.verdict
                     : outcome_.verdict == Verdict::torn && unreadable.empty()
                         ? worse(report.verdict, outcome_.verdict)
                         : Verdict::damaged;
  }
  // A document sets pages aside without a loss, so they do not account for those sectors.
  const bool is_accounted_for = report.lost.bytes != 0 || (report.missing_bytes() != 0 &&
                                                           !format_.descriptor().entries.empty());
  if (!is_all_made_good() && !is_accounted_for && !announces_harm(report)) {
    add_consequence(
        report, consequence_of(
                    "unreadable_bytes", Bound::at_least, 0,
                    "no record is known to be lost, but the unreadable sectors may have had some"));
  }
  if (!unreadable.empty()) {
    report.detail.set("unreadable", std::move(unreadable));
  }
  if (!outcome_.copies.empty()) {
    describe_fill(report);
  }
}

void FilledStore::describe_fill(SalvageReport& report) const {
  Json::Array filled;
  std::set<std::string> notes;
  for (const Offer& offer : taken_) {
    filled.push_back(offer_json(offer));
    const EntryRule* const rule = rule_for(format_.descriptor().entries, offer.file);
    if (offer.may_undo_intent && rule != nullptr && rule->role == SideRole::evidence) {
      add_consequence(
          report, consequence_of(
                      "gaps_return", Bound::at_least, 0,
                      offer.file + " gets the copy's gaps, even any that you have removed since"));
    } else if (offer.may_undo_intent) {
      add_consequence(report,
                      consequence_of("policy_changes", Bound::at_least, 0,
                                     "any change to " + offer.file + " since the copy is undone"));
    }
    if (offer.loses_newer_gaps) {
      add_consequence(
          report, consequence_of(
                      "newer_gaps_lost", Bound::at_least, 0,
                      offer.file +
                          " is that of the copy, so readers pass any newer gap without a warning"));
    }
    if (offer.loses_gap_bounds) {
      add_consequence(
          report, consequence_of("gap_bounds_lost", Bound::at_least, 0,
                                 offer.file + " gets a gap without bounds for each damaged line"));
    }
    if (rule != nullptr && rule->role == SideRole::progress) {
      add_consequence(report, consequence_of("records_repeat", Bound::at_least, 0, offer.note));
    } else if (!offer.note.empty() && notes.insert(offer.note).second) {
      add_consequence(report, consequence_of("follow_up", Bound::exact, 1, offer.note));
    }
  }
  if (amendments_.consequence) {
    add_consequence(report, *amendments_.consequence);
  }
  // A reason is given only for what is still lacking.
  const bool is_harmless = is_exact_ && !announces_harm(*survey_.report);
  Json::Array unfilled;
  for (const Offer& offer : declined_) {
    const bool is_offered = offer.patch.read != nullptr;
    const bool is_lacking =
        offer.file.empty() ? !is_harmless : survey_.damaged.contains(offer.file);
    if (is_offered ? is_untaken(offer) : is_lacking) {
      unfilled.push_back(offer_json(offer).set("offered", is_offered));
    }
  }
  if (const std::uint64_t count = outcome_.untaken_records;
      count != 0 && !is_exact_ && !announces_harm(report)) {
    add_consequence(
        report,
        consequence_of("copy_has_more", Bound::at_most, count,
                       "the store lacks " + count_of(count, "record") +
                           " of the copy; unless they were removed on purpose, they are lost"));
  }
  if (const std::uint64_t pages = outcome_.unproven_pages; pages != 0) {
    add_consequence(
        report, consequence_of("unproven_pages", Bound::at_most, pages,
                               "the value reads without a fault with " + count_of(pages, "page") +
                                   " of the backup, but any that was written again since would "
                                   "bring back older values"));
  } else if (const std::uint64_t count = outcome_.unproven_bytes; count != 0) {
    add_consequence(
        report, consequence_of(
                    "unproven_fill", Bound::at_most, count,
                    count_of(count, "unproven byte") +
                        " may be of another history, and later records may be missing after them"));
  }
  report.detail.set("fill", Json::object()
                                .set("complete", outcome_.is_complete)
                                .set("filled", std::move(filled))
                                .set("unfilled", std::move(unfilled))
                                .set("restore", Json()));
}

}  // namespace varve::model
