// SPDX-License-Identifier: MIT OR Apache-2.0
// What a fill adds to the report of a salvage.
#include <algorithm>

#include "engine/backup/side_files.hpp"
#include "engine/fill/fill.hpp"
#include "io/join.hpp"
#include "model/consequences.hpp"
#include "model/descriptor.hpp"
#include "model/make_finding.hpp"

namespace varve::model {

namespace {

Json offer_json(const Offer& offer) {
  return Json::object()
      .set("file", offer.file)
      .set("offset", offer.patch.offset)
      .set("length", offer.patch.length)
      .set("records", offer.records)
      .set("from", offer.from)
      .set("doubt", offer.doubt.empty() ? Json() : Json(offer.doubt));
}

}  // namespace

std::string relative_to_store(const std::string& store, const std::string& path) {
  const std::string prefix = io::join(store, "");
  const std::size_t begin = path.find_first_not_of('/', prefix.size());
  return path == store ? "" : path.starts_with(prefix) ? path.substr(begin) : path;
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

void SalvageSource::describe(SalvageReport& report) const {
  Json::Array unreadable;
  for (const UnreadableRange& range : store_.unreadable()) {
    unreadable.push_back(Json::object()
                             .set("file", relative_to_store(path_, range.path))
                             .set("offset", range.offset)
                             .set("length", range.length));
  }
  if (!taken_.empty() || !unreadable.empty()) {
    report.verdict = report.verdict == Verdict::unknown ? report.verdict
                     : verdict_ == Verdict::torn && unreadable.empty()
                         ? worse(report.verdict, verdict_)
                         : Verdict::damaged;
  }
  const bool is_all_good = std::ranges::all_of(
      store_.unreadable(), [this](const UnreadableRange& one) { return is_made_good(one); });
  if (!is_all_good && report.missing_bytes() == 0 && !announces_harm(report)) {
    add_consequence(
        report, {"unreadable_bytes", Harm::lost, Bound::at_least, 0,
                 "no record is known to be lost, but the unreadable sectors may have had some"});
  }
  if (!unreadable.empty()) {
    report.detail.set("unreadable", std::move(unreadable));
  }
  if (!looking_.options.contains(k_fill_from_option)) {
    return;
  }
  const bool is_whole = exact_ && !announces_harm(*survey_.report);
  Json::Array filled;
  Json::Array unfilled;
  std::set<std::string> notes;
  std::uint64_t unproven_bytes = 0;
  std::uint64_t untaken_records = 0;
  for (const Offer& offer : taken_) {
    filled.push_back(offer_json(offer));
    unproven_bytes += offer.doubt.empty() ? 0 : offer.patch.length;
    if (!offer.note.empty() && notes.insert(offer.note).second) {
      add_consequence(report, {"follow_up", Harm::none, Bound::exact, 1, offer.note});
    }
  }
  for (const Offer& offer : declined_) {
    const bool is_offered = offer.patch.read != nullptr;
    if (is_offered           ? !is_filled(offer.file, offer.patch.offset, offer.patch.length)
        : offer.file.empty() ? !is_whole
                             : survey_.damaged.contains(offer.file)) {
      unfilled.push_back(offer_json(offer).set("offered", is_offered));
      untaken_records += is_offered ? offer.records : 0;
    }
  }
  if (untaken_records != 0 && !exact_ && !announces_harm(report)) {
    add_consequence(report,
                    {"copy_has_more", Harm::lost, Bound::at_most, untaken_records,
                     "the store lacks " + count_of(untaken_records, "record") +
                         " of the copy; unless they were removed on purpose, they are lost"});
  }
  if (unproven_bytes != 0) {
    add_consequence(
        report, {"unproven_fill", Harm::wrong, Bound::at_most, unproven_bytes,
                 count_of(unproven_bytes, "unproven byte") +
                     " may be of another history, and later records may be missing after them"});
  }
  const bool is_partly_filled = std::ranges::any_of(survey_.faults, [this](const Finding& fault) {
    return takes_from_copy(fault.file) &&
           shows_damaged_side_file(format_.descriptor().entries, fault);
  });
  const bool complete = is_whole && !is_partly_filled && !taken_.empty() && unproven_bytes == 0 &&
                        survey_.damaged.empty() && is_all_good;
  report.detail.set("fill", Json::object()
                                .set("complete", complete)
                                .set("filled", std::move(filled))
                                .set("unfilled", std::move(unfilled))
                                .set("restore", restore_));
}

}  // namespace varve::model
