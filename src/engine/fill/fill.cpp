// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/fill/fill.hpp"

#include <algorithm>
#include <cerrno>
#include <iterator>
#include <utility>

#include "base/assert.hpp"
#include "base/checksum.hpp"
#include "engine/fill/filled_store.hpp"
#include "engine/piece.hpp"
#include "engine/replace/store_guard.hpp"
#include "io/publish.hpp"
#include "model/beyond_salvage.hpp"
#include "model/consequences.hpp"
#include "model/descriptor.hpp"
#include "model/gap_list.hpp"
#include "model/newer_data.hpp"
#include "model/option_values.hpp"

namespace varve::model {

namespace {

Result<std::uint64_t> digest_of(std::span<const Offer> offers) {
  base::Xxh3Stream hash;
  for (const Offer& offer : offers) {
    hash.update(base::as_bytes(offer.file + ':' + std::to_string(offer.patch.offset)));
    FileWindow bytes({offer.patch.offset + offer.patch.length, offer.patch.read}, k_piece_bytes);
    for (std::uint64_t at = offer.patch.offset; at < bytes.file.size; at += k_piece_bytes) {
      VARVE_ASSIGN(const base::ByteSpan piece, bytes.at(at, k_piece_bytes));
      hash.update(piece);
    }
  }
  return hash.digest();
}

// A dry run that reads the store as `request` does, but makes no choice of how to repair it.
SalvageRequest survey_request(const Format& format, const SalvageRequest& request) {
  SalvageRequest out = request;
  out.target.clear();
  out.max_loss = {};
  for (const OptionSpec& option : format.options()) {
    if (option.verbs == "salvage") {
      out.options.erase(std::string(option.name));
    }
  }
  const std::string_view thorough = fill_rules_of(format).thorough_option();
  if (request.options.contains(k_fill_from_option) && !thorough.empty()) {
    out.options.emplace(thorough, "1");
  }
  remember_intact_files(out);
  change_context(out).is_survey = true;
  return out;
}

bool selects_another_state(const Format& format, const SalvageRequest& request) {
  return std::ranges::any_of(format.descriptor().other_readings, [&](const OtherReading& way) {
    return way.value.empty() && request.options.contains(std::string(way.option));
  });
}

bool shows_newer_data(const FillSurvey& survey) {
  return (!survey.report && is_newer_data(survey.report.error())) ||
         std::ranges::any_of(survey.faults, &Finding::is_newer);
}

// False if the store lists only what its source has skipped, which no copy has either.
bool may_list_own_loss(const Format& format, io::FileSystem& files, const std::string& path,
                       const SalvageRequest& request) {
  const auto view = format.open(files, path, {request.threads, request.max_memory_bytes, {}});
  if (!view) {
    return true;
  }
  const auto gaps = list_gaps(**view);
  return !gaps || std::ranges::any_of(*gaps, [](const LogGap& gap) { return gap.source.empty(); });
}

}  // namespace

bool is_replaced_log(const Format& format, const SalvageReport& report, const std::string& file) {
  const EntryRule* const rule = rule_for(format.descriptor().entries, file);
  return rule != nullptr && rule->kind == EntryKind::log &&
         std::ranges::count(report.ranges, file, &SalvageRange::file) == 0;
}

Result<std::shared_ptr<SalvageSource>> SalvageSource::open(const Format& format,
                                                           io::FileSystem& files,
                                                           const std::string& path,
                                                           const SalvageRequest& request) {
  const bool fills = request.options.contains(k_fill_from_option);
  if (!fills && request.options.contains(k_fill_unproven_option)) {
    return fail(ErrorCode::invalid_argument, "usage", "--fill-unproven needs --fill-from");
  }
  if (fills && format.descriptor().fill == nullptr) {
    return fail(ErrorCode::unsupported, "not_offered", "this store cannot be filled", path);
  }
  auto source = std::make_shared<FilledStore>(format, files, path, request);
  if (fills || request.options.contains(k_skip_unreadable_option)) {
    VARVE_TRY(source->prepare(request));
  }
  return std::shared_ptr<SalvageSource>(std::move(source));
}

FilledStore::FilledStore(const Format& format, io::FileSystem& files, std::string path,
                         const SalvageRequest& request)
    : format_(format),
      rules_(fill_rules_of(format)),
      files_(files),
      path_(std::move(path)),
      store_(files),
      copies_(files),
      surveying_(survey_request(format, request)) {}

Result<void> FilledStore::prepare(const SalvageRequest& request) {
  VARVE_ASSERT(!is_prepared_);
  is_prepared_ = true;
  VARVE_TRY(find_requested_copies(request));
  VARVE_ASSIGN(survey_, survey_store(format_, store_, path_, surveying_));
  // A fill would take such a unit for damage, and lay a copy's older bytes over it.
  if (!outcome_.copies.empty() && shows_newer_data(survey_)) {
    return refuse_newer_data(path_);
  }
  outcome_.verdict = survey_.report ? survey_.report->verdict : Verdict::damaged;
  VARVE_TRY(fill_from_all(request.options.contains(k_fill_unproven_option) ? Accept::unproven
                                                                           : Accept::proven));
  VARVE_ASSERT(store_.patch_count() == taken_.size());
  VARVE_TRY(amend_side_files());
  // What is taken is read again when it is written, and must not change into filler meanwhile.
  copies_.admit_no_more_unreadable();
  is_exact_ = needs_no_rewrite(rules_, survey_) && !lost_end_bytes_ &&
              std::ranges::none_of(taken_, &Offer::lacks_seal) &&
              (!taken_.empty() || !store_.unreadable().empty()) &&
              !selects_another_state(format_, request) &&
              std::ranges::none_of(survey_.faults, hides_records);
  consider_restore();
  sum_up();
  if (!request.options.contains(k_skip_unreadable_option)) {
    VARVE_TRY(refuse_unreadable());
  }
  return {};
}

Result<void> FilledStore::find_requested_copies(const SalvageRequest& request) {
  const auto named = request.options.find(k_fill_from_option);
  if (named == request.options.end() || named->second.empty()) {
    return {};
  }
  VARVE_TRY(refuse_part_of_store(format_, files_, path_));
  VARVE_TRY(files_.identity_of(path_));
  for (const std::string& place : option_values(request.options, k_fill_from_option)) {
    VARVE_ASSIGN(const auto found, find_copies(format_, files_, path_, place));
    outcome_.copies.insert(outcome_.copies.end(), found.begin(), found.end());
  }
  std::ranges::transform(outcome_.copies, std::back_inserter(change_context(surveying_).copies),
                         &FillCopy::store);
  return {};
}

Result<void> FilledStore::fill_from_all(Accept accept) {
  const auto wants_unproven = [&] { return accept == Accept::unproven && !declined_.empty(); };
  const auto is_in_filled_file = [this](const Finding& one) { return takes_from_copy(one.file); };
  for (const FillCopy& copy : outcome_.copies) {
    const bool is_current = context_of(surveying_).current_copies.contains(copy.store);
    if (taken_.empty() || !survey_.damaged.empty() || !loses_nothing(survey_)) {
      VARVE_TRY(fill_from(copy.store, Accept::proven));
    } else if (is_current || std::ranges::any_of(survey_.faults, is_in_filled_file) ||
               (std::ranges::count(survey_.faults, k_recorded_gap, &Finding::code) != 0 &&
                may_list_own_loss(format_, store_, path_, surveying_))) {
      // An older copy may lack a flaw of the newer one, or have what was lost before that one.
      // What it cannot prove stays given up, except for an end that nobody has given up.
      std::vector<Offer> declined = std::exchange(declined_, {});
      VARVE_TRY(fill_from(copy.store, Accept::proven));
      for (Offer& offer : std::exchange(declined_, std::move(declined))) {
        if (is_current && offer.is_end) {
          decline(std::move(offer), copy.store);
        }
      }
    }
  }
  for (Offer& offer : declined_) {
    adopt_refutation(offer, offer.copy);
  }
  // Only now, so that no guess takes the place of what an older copy proves.
  for (const FillCopy& copy : outcome_.copies) {
    if (wants_unproven()) {
      VARVE_TRY(fill_from(copy.store, Accept::unproven));
    }
  }
  judge_end();
  for (const FillCopy& copy : outcome_.copies) {
    VARVE_TRY(fill_by_role(copy.store, Accept::proven));
  }
  for (const FillCopy& copy : outcome_.copies) {
    if (wants_unproven()) {
      VARVE_TRY(fill_by_role(copy.store, Accept::unproven));
    }
  }
  for (const FillCopy& copy : outcome_.copies) {
    VARVE_TRY(fill_by_role(copy.store, Accept::damaged_list));
  }
  return {};
}

// What is filled can bring further damage into view, so this repeats until the copy has no more.
Result<void> FilledStore::fill_from(const std::string& copy, Accept accept) {
  for (bool progress = true; progress;) {
    FillWork work{store_, path_, copies_, copy, surveying_, survey_};
    auto filled = fill_side_files(work, accept);
    if (filled && *filled) {
      continue;  // even a log that is clean now may be shorter than the copy's
    }
    if (filled) {
      filled = fill_log(work, accept);
    }
    if (!filled && !stops_the_fill(filled.error())) {
      decline({.file = "",
               .from = copy,
               .proof = Proof::copy_is_unusable,
               .error = filled.error().message,
               .is_useless = filled.error().code == ErrorCode::invalid_argument},
              copy);
      return {};
    }
    VARVE_ASSIGN(progress, std::move(filled));
    // A document whose header is back can look clean, although damage has ended its journal early.
    progress =
        progress && (accept == Accept::unproven || format_.descriptor().repair.counts_entries ||
                     !survey_.faults.empty() || !loses_nothing(survey_));
  }
  return {};
}

Result<bool> FilledStore::fill_log(FillWork& work, Accept accept) {
  VARVE_TRY(rules_.make_offers(work));
  const SalvageContext& context = context_of(surveying_);
  const bool is_given_up =
      context.abandoned_copies.contains(work.copy) ||
      (context.given_up_copies.contains(work.copy) && outcome_.verdict == Verdict::clean);
  std::vector<Offer> wanted;
  for (Offer& offer : work.offers) {
    if (is_given_up && offer.patch.read && (offer.is_end || !offer.is_proven())) {
      continue;
    }
    adopt_refutation(offer, work.copy);
    if (is_untaken(offer) && (offer.is_proven() || accept == Accept::unproven)) {
      wanted.push_back(std::move(offer));
      continue;
    }
    decline(std::move(offer), work.copy);
  }
  return try_offers(std::move(wanted), Part::log, work.copy);
}

Result<bool> FilledStore::try_offers(std::vector<Offer> offers, Part part,
                                     const std::string& copy) {
  VARVE_ASSERT(part == Part::log || offers.size() == 1);
  while (!offers.empty()) {
    // Nightly backups mostly have the same bytes, and a survey may read the whole store.
    VARVE_ASSIGN(const std::uint64_t known, refuted_.empty() ? 0 : digest_of(offers));
    if (refuted_.contains(known)) {
      return false;
    }
    const bool was_missing = !is_in_store(offers.front().file);
    for (const Offer& offer : offers) {
      VARVE_TRY(store_.add(path_in(path_, offer.file), offer.patch));
    }
    VARVE_ASSIGN(FillSurvey after, survey_store(format_, store_, path_, surveying_));
    std::set<std::string> failed;
    for (const Offer& offer : offers) {
      if (part == Part::log ? !improves_log(rules_, offer, survey_, after)
                            : !improves_side_file(offer, was_missing, survey_, after)) {
        failed.insert(offer.file);
      }
    }
    if (failed.empty()) {
      survey_ = std::move(after);
      refuted_.clear();
      for (Offer& offer : offers) {
        take(std::move(offer), copy);
      }
      return true;
    }
    store_.keep_patches(taken_.size());
    VARVE_ASSIGN(const std::uint64_t digest, digest_of(offers));
    refuted_.insert(digest);
    for (const std::string& file : failed) {
      const std::string& from = std::ranges::find(offers, file, &Offer::file)->from;
      decline({.file = file, .from = from, .proof = Proof::fails_checks}, copy);
    }
    // A whole segment is proven only together with the later ones.
    std::erase_if(offers, [&](const Offer& offer) {
      return failed.contains(offer.file) ||
             (offer.patch.replaces_file && offer.file < *failed.rbegin());
    });
  }
  return false;
}

void FilledStore::adopt_refutation(Offer& offer, const std::string& copy) {
  const auto source = std::ranges::find(outcome_.copies, copy, &FillCopy::store);
  if (offer.proof != Proof::no_witness || !offer.patch.read || source == outcome_.copies.end() ||
      !source->is_unverified) {
    return;
  }
  const auto has_same_bytes = [&](const Offer& known) {
    if (known.proof != Proof::other_records || known.file != offer.file ||
        known.patch.offset != offer.patch.offset || known.patch.length < offer.patch.length) {
      return false;
    }
    Offer theirs = offer;
    theirs.patch.read = FileBytes::open(copies_, known.from).value_or(FileBytes()).read;
    const auto digest = digest_of({&offer, 1});
    return theirs.patch.read && digest && digest_of({&theirs, 1}) == *digest;
  };
  if (std::ranges::any_of(declined_, has_same_bytes)) {
    offer.proof = Proof::other_records;
    offer.patch.read = nullptr;
  }
}

// The overlay already has its patch.
void FilledStore::take(Offer offer, const std::string& copy) {
  VARVE_ASSERT(offer.patch.read && taken_.size() < store_.patch_count());
  offer.copy = copy;
  taken_.push_back(std::move(offer));
}

void FilledStore::decline(Offer offer, const std::string& copy) {
  if (!offer.patch.read && !offer.is_useless && offer.proof != Proof::fails_checks) {
    restorable_.insert(copy);
  }
  // A directory of backups would otherwise give each reason once per night.
  const auto is_same = [&](const Offer& known) {
    return known.file == offer.file && known.patch.offset == offer.patch.offset &&
           known.proof == offer.proof && known.error == offer.error;
  };
  if (std::ranges::none_of(declined_, is_same)) {
    offer.copy = copy;
    declined_.push_back(std::move(offer));
  }
}

// An archive then records a gap. A queue says which jobs may run again, and can hold them.
void FilledStore::judge_end() {
  const auto is_doubtful = [this](const Offer& offer) {
    return format_.descriptor().job_queue != nullptr && !offer.is_proven() &&
           offer.patch.length != 0 && !offer.patch.replaces_file;
  };
  if (std::ranges::any_of(taken_, is_doubtful) || std::ranges::any_of(taken_, &Offer::is_end)) {
    lost_end_bytes_ = 0;
  }
  // A short end does not pass for a crash if a copy has records beyond it.
  const bool is_short =
      outcome_.verdict == Verdict::torn || (outcome_.verdict == Verdict::clean && taken_.empty());
  for (const Offer& offer : declined_) {
    if ((offer.is_end || (is_short && is_doubtful(offer))) &&
        !is_filled(offer.file, offer.patch.offset, offer.patch.length)) {
      lost_end_bytes_ = lost_end_bytes_.value_or(0) + offer.patch.length;
    }
  }
}

Result<void> FilledStore::amend_side_files() {
  if (taken_.empty()) {
    return {};
  }
  const FillWork work{store_, path_, copies_, taken_.back().copy, surveying_, survey_};
  VARVE_ASSIGN(amendments_, rules_.amend(work, taken_));
  for (const auto& [file, patch] : amendments_.patches) {
    VARVE_TRY(store_.add(path_in(path_, file), patch));
  }
  return {};
}

// Only the newest backup that verified is worth a restore; the others would lose more.
void FilledStore::consider_restore() {
  const auto best = std::ranges::min_element(outcome_.copies, {}, &FillCopy::is_unverified);
  if (best == outcome_.copies.end() || !restorable_.contains(best->store) ||
      loses_nothing(survey_)) {
    return;
  }
  outcome_.restore_from = best->store;
}

Result<void> FilledStore::refuse_unreadable() {
  store_.admit_no_more_unreadable();
  for (const UnreadableRange& range : store_.unreadable()) {
    if (!is_made_good(range)) {
      auto error = fail_errno(EIO, "read", range.path);
      error.error().offset = range.offset;
      error.error().length = range.length;
      error.error().message += ", and no copy provably has these bytes";
      return error;
    }
  }
  return {};
}

bool FilledStore::is_in_store(const std::string& file) const {
  return store_.identity_of(path_in(path_, file)).has_value();
}

bool FilledStore::takes_from_copy(const std::string& file) const {
  return std::ranges::find(taken_, file, &Offer::file) != taken_.end();
}

bool FilledStore::is_filled(const std::string& file, std::uint64_t offset,
                            std::uint64_t length) const {
  return std::ranges::any_of(taken_, [&](const Offer& offer) {
    const Patch& patch = offer.patch;
    return offer.file == file &&
           (patch.replaces_file ||
            (patch.offset <= offset && offset + length <= patch.offset + patch.length));
  });
}

bool FilledStore::is_untaken(const Offer& offer) const {
  return offer.patch.read && !is_filled(offer.file, offer.patch.offset, offer.patch.length);
}

bool FilledStore::is_made_good(const UnreadableRange& range) const {
  const std::string file = relative_to_store(path_, range.path);
  if (kind_of(format_.descriptor().entries, file) == EntryKind::cache) {
    return true;  // it stays behind
  }
  if (is_exact_ && is_replaced_log(format_, *survey_.report, file)) {
    return true;
  }
  // The sector with a segment's last records also has padding, which no copy is asked for.
  return is_filled(file, range.offset, is_exact_ && !file.empty() ? 1 : range.length);
}

bool FilledStore::alters(const std::string& file) const {
  return takes_from_copy(file) || amendments_.patches.contains(file) ||
         std::ranges::any_of(store_.unreadable(), [&](const UnreadableRange& range) {
           return relative_to_store(path_, range.path) == file;
         });
}

Result<std::unique_ptr<io::FileSystem>> FilledStore::filled_files() const {
  auto filled = std::make_unique<Overlay>(files_);
  for (const Offer& offer : taken_) {
    VARVE_TRY(filled->add(path_in(path_, offer.file), offer.patch));
  }
  return std::unique_ptr<io::FileSystem>(std::move(filled));
}

Result<SalvageReport> FilledStore::copy_exactly(const SalvageRequest& request,
                                                FindingSink& findings) {
  VARVE_ASSERT(survey_.report);
  std::ranges::for_each(survey_.findings, [&](const Finding& one) { findings.add(one); });
  SalvageReport planned = *survey_.report;
  planned.detail = Json::object();  // it describes a store that is rewritten
  planned.consequences.clear();
  planned.other_ways.clear();
  for (const Consequence& one : survey_.report->consequences) {
    if (rules_.outlasts_rewrite(one)) {
      add_consequence(planned, one);
    }
  }
  return salvage_by_copying(format_, store_, files_, path_, request, planned);
}

Result<SalvageReport> FilledStore::salvage(const SalvageRequest& request, FindingSink& findings) {
  SalvageRequest filled = request;
  change_context(filled).intact = context_of(surveying_).intact;
  if (!is_prepared_) {
    return format_.salvage(files_, path_, filled, findings);
  }
  change_context(filled).copies = context_of(surveying_).copies;
  std::erase_if(change_context(filled).copies, [this](const std::string& copy) {
    return context_of(surveying_).abandoned_copies.contains(copy);
  });
  if (lost_end_bytes_) {
    change_context(filled).lost_end_bytes = lost_end_bytes_;
  }
  VARVE_ASSIGN(SalvageReport report, is_exact_ ? copy_exactly(filled, findings)
                                               : format_.salvage(store_, path_, filled, findings));
  if (!report.target.empty() && !taken_.empty()) {
    VARVE_TRY(rules_.finish_fill(files_, report.target));
  }
  describe(report);
  // The receipt was written without that.
  if (!report.target.empty() && !context_of(request).defers_receipt) {
    std::string text;
    to_json(report).write_pretty(text);
    VARVE_ASSIGN(const auto place, files_.open_directory(report.lost_and_found));
    VARVE_TRY(io::publish_bytes(
        *place, "salvage.json", base::as_bytes(text += '\n'), io::Replace::yes,
        request.environment != nullptr ? *request.environment : io::system_environment()));
  }
  return report;
}

}  // namespace varve::model
