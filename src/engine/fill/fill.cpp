// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/fill/fill.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <ranges>
#include <utility>

#include "base/checksum.hpp"
#include "base/words.hpp"
#include "engine/backup/intent.hpp"
#include "engine/fill/fill_copies.hpp"
#include "engine/other_reading.hpp"
#include "engine/piece.hpp"
#include "engine/replace/store_guard.hpp"
#include "io/join.hpp"
#include "io/publish.hpp"
#include "model/beyond_salvage.hpp"
#include "model/consequences.hpp"
#include "model/table_options.hpp"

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

std::string_view lasting_harms_of(const Format& format) {
  return format.descriptor().fill != nullptr ? format.descriptor().fill->lasting_harms : "";
}

// Whether the files can be copied as they are.
bool needs_no_rewrite(const FillSurvey& survey, std::string_view lasting_harms) {
  const auto is_harmless = [&](const Consequence& one) {
    return one.harm == Harm::none || base::lists_word(lasting_harms, one.code);
  };
  const auto is_repairable = [](const Finding& finding) {
    return finding.severity == Severity::error && !is_beyond_salvage(finding);
  };
  const Result<SalvageReport>& report = survey.report;
  return report && report->missing_bytes() == 0 && !report->absent_unknown &&
         report->absent_bytes == 0 && report->unknown_records == 0 &&
         std::ranges::all_of(report->consequences, is_harmless) &&
         (report->verdict == Verdict::clean ||
          (std::ranges::any_of(survey.findings, is_beyond_salvage) &&
           std::ranges::none_of(survey.findings, is_repairable)));
}

bool loses_nothing(const FillSurvey& survey) { return needs_no_rewrite(survey, ""); }

// Whether the store opens, and its errors and warnings outside the log's files. Less is better.
std::array<std::size_t, 3> side_faults(const FillSurvey& survey) {
  std::array<std::size_t, 3> counts = {survey.report ? 0U : 1U, 0, 0};
  for (const Finding& fault : survey.faults) {
    const auto is_log_there = [&](const SalvageRange& range) {
      return range.file == fault.file && range.records != 0;
    };
    if (!survey.report || std::ranges::none_of(survey.report->ranges, is_log_there)) {
      ++counts[fault.severity == Severity::error ? 1 : 2];
    }
  }
  return counts;
}

// Whether the store's own checks show that the offered bytes are not those that it lost.
bool is_refuted(const Offer& offer, const FillSurvey& after, std::string_view covering_checks) {
  const auto is_still_lost = [&](const SalvageRange& range) {
    return range.file == offer.file && range.fate == Fate::lost &&
           range.offset < offer.patch.offset + offer.patch.length &&
           offer.patch.offset < range.offset + range.length;
  };
  const auto covers_it = [&](const Finding& fault) {
    return fault.file == offer.file && base::lists_word(covering_checks, fault.code);
  };
  return std::ranges::any_of(after.report->ranges, is_still_lost) ||
         std::ranges::any_of(after.faults, covers_it);
}

// 0, 1, or 2 for more; a missing byte counts as two.
Result<int> differing_bytes(FileWindow& one, FileWindow& other) {
  constexpr std::uint64_t k_step_bytes = 4096;
  int count = one.file.read && one.file.size == other.file.size ? 0 : 2;
  for (std::uint64_t at = 0; at < one.file.size && count < 2; at += k_step_bytes) {
    VARVE_ASSIGN(const base::ByteSpan a, one.at(at, k_step_bytes));
    VARVE_ASSIGN(const base::ByteSpan b, other.at(at, k_step_bytes));
    for (std::size_t i = 0; i < a.size(); ++i) {
      count += a[i] != b[i] ? 1 : 0;
    }
  }
  return std::min(count, 2);
}

}  // namespace

bool stops_the_fill(const Error& error) {
  return is_inconclusive(error) && error.system_errno != ENOENT;
}

SalvageSource::SalvageSource(const Format& format, io::FileSystem& files, std::string path)
    : format_(format), files_(files), path_(std::move(path)), store_(files), copies_(files) {}

Result<std::shared_ptr<SalvageSource>> SalvageSource::open(const Format& format,
                                                           io::FileSystem& files,
                                                           const std::string& path,
                                                           const SalvageRequest& request) {
  const std::shared_ptr<SalvageSource> source(new SalvageSource(format, files, path));
  const bool fills = request.options.contains(k_fill_from_option);
  if (!fills && request.options.contains(k_fill_unproven_option)) {
    return fail(ErrorCode::invalid_argument, "usage", "--fill-unproven needs --fill-from");
  }
  if (fills && format.descriptor().fill == nullptr) {
    return fail(ErrorCode::unsupported, "not_offered", "this store cannot be filled", path);
  }
  source->is_plain_ = !fills && !request.options.contains(k_skip_unreadable_option);
  VARVE_TRY(source->is_plain_ ? Result<void>() : source->prepare(request));
  return source;
}

Result<void> SalvageSource::prepare(const SalvageRequest& request) {
  looking_ = {request.environment, request.threads, request.max_memory_bytes, {}, {},
              request.options};
  for (const OptionSpec& option : format_.options()) {
    if (option.verbs == "salvage") {  // it says how to repair, not how to read
      looking_.options.erase(std::string(option.name));
    }
  }
  std::vector<FillCopy> copies;
  if (const auto named = request.options.find(k_fill_from_option); named != request.options.end()) {
    VARVE_TRY(refuse_part_of_store(format_, files_, path_));
    for (const auto part : std::views::split(named->second, k_value_separator)) {
      VARVE_ASSIGN(const auto found,
                   find_copies(format_, files_, path_, std::string(part.begin(), part.end())));
      copies.insert(copies.end(), found.begin(), found.end());
    }
    if (const std::string_view option = format_.descriptor().fill->thorough_option;
        !option.empty()) {
      looking_.options.emplace(option, "1");
    }
  }
  VARVE_ASSIGN(survey_, survey());
  verdict_ = survey_.report ? survey_.report->verdict : Verdict::damaged;
  VARVE_TRY(fill_from_all(copies, request.options.contains(k_fill_unproven_option)));
  // What is taken is read again when it is written, and must not change into filler meanwhile.
  copies_.admit_no_more_unreadable();
  exact_ = needs_no_rewrite(survey_, lasting_harms_of(format_)) && !lost_end_bytes_ &&
           (!taken_.empty() || !store_.unreadable().empty()) &&
           std::ranges::none_of(format_.descriptor().other_readings, [&](const OtherReading& way) {
             return way.value.empty() && request.options.contains(std::string(way.option));
           });
  // Only the newest backup that verified is worth a restore; the others would lose more.
  const auto best = std::ranges::min_element(copies, {}, &FillCopy::is_unverified);
  if (best != copies.end() && restorable_.contains(best->store) && !loses_nothing(survey_)) {
    restore_.set("from", best->store);
    tell_restore(format_, files_, best->store, path_, restore_);
    tell_intent_changes(intent_changes(format_, files_, best->store, path_), restore_);
  }
  if (request.options.contains(k_skip_unreadable_option)) {
    return {};
  }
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

Result<void> SalvageSource::fill_from_all(std::span<const FillCopy> copies, bool takes_unproven) {
  for (const FillCopy& copy : copies) {
    if (taken_.empty() || !survey_.damaged.empty() || !loses_nothing(survey_)) {
      VARVE_TRY(fill_from(copy.store, false));
    }
  }
  // Only now, so that no guess takes the place of what an older copy proves.
  for (const FillCopy& copy : copies) {
    if (takes_unproven && !declined_.empty()) {
      VARVE_TRY(fill_from(copy.store, true));
    }
  }
  judge_end();
  for (const FillCopy& copy : copies) {
    VARVE_TRY(fill_by_role(copy.store, false));
  }
  for (const FillCopy& copy : copies) {
    if (takes_unproven && !declined_.empty()) {
      VARVE_TRY(fill_by_role(copy.store, true));
    }
  }
  return {};
}

// An archive then records a gap. A queue says which jobs may run again, and can hold them.
void SalvageSource::judge_end() {
  const auto is_doubtful = [this](const Offer& offer) {
    return format_.descriptor().job_queue != nullptr && !offer.doubt.empty() &&
           offer.patch.length != 0 && !offer.patch.replaces_file;
  };
  if (std::ranges::any_of(taken_, is_doubtful) || std::ranges::any_of(taken_, &Offer::is_end)) {
    lost_end_bytes_ = 0;
  }
  for (const Offer& offer : declined_) {
    // A short end does not pass for a crash if a copy has records beyond it.
    const bool is_short =
        verdict_ == Verdict::torn || (verdict_ == Verdict::clean && taken_.empty());
    if ((offer.is_end || (is_short && is_doubtful(offer))) &&
        !is_filled(offer.file, offer.patch.offset, offer.patch.length)) {
      lost_end_bytes_ = lost_end_bytes_.value_or(0) + offer.patch.length;
    }
  }
}

Result<FillSurvey> SalvageSource::survey() {
  FillSurvey out;
  FindingList found;
  out.report = format_.salvage(store_, path_, looking_, found);
  VARVE_TRY(!out.report && stops_the_fill(out.report.error()) ? out.report : SalvageReport());
  out.findings = found.findings();
  // `verify` also looks at files that a salvage only copies.
  VerifyRequest quick;
  quick.quick = true;
  quick.threads = looking_.threads;
  ReadingJudge judge(&found);
  const auto verified =
      judge_reading(format_, store_, path_,
                    {looking_.threads, looking_.max_memory_bytes, looking_.options}, quick, judge);
  VARVE_TRY(!verified && stops_the_fill(verified.error()) ? verified : VerifyReport());
  for (const Finding& finding : found.findings()) {
    if (finding.severity != Severity::note) {
      out.faults.push_back(finding);
    }
    if (finding.severity == Severity::error) {
      out.damaged.insert(finding.file);
    }
  }
  if (!out.report) {
    out.damaged.insert(relative_to_store(path_, out.report.error().path));
    return out;
  }
  for (const SalvageRange& range : out.report->ranges) {
    if (range.fate == Fate::lost) {
      out.damaged.insert(range.file);
    }
  }
  return out;
}

// What is filled can bring further damage into view, so this repeats until the copy has no more.
Result<void> SalvageSource::fill_from(const std::string& copy, bool takes_unproven) {
  for (bool progress = true; progress;) {
    FillWork work{store_, path_, copies_, copy, looking_, survey_};
    auto filled = fill_side_files(work, takes_unproven);
    if (filled && !*filled) {
      filled = fill_log(work, takes_unproven);
    }
    if (!filled && !stops_the_fill(filled.error())) {
      const bool is_foreign = filled.error().code == ErrorCode::invalid_argument;
      decline({.file = "", .from = copy, .doubt = filled.error().message, .is_useless = is_foreign},
              copy);
      return {};
    }
    VARVE_ASSIGN(progress, std::move(filled));
    progress = progress && (takes_unproven || !survey_.faults.empty() || !loses_nothing(survey_));
  }
  return {};
}

Result<bool> SalvageSource::fill_side_files(FillWork& work, bool takes_unproven) {
  const FillRules& rules = *format_.descriptor().fill;
  VARVE_ASSIGN(const auto sides,
               rules.side_files != nullptr ? rules.side_files(work) : std::vector<SideFile>());
  const bool has_fault = side_faults(survey_) != std::array<std::size_t, 3>{};
  // No survey is spent on a file that merely differs while a segment is missing.
  const bool has_side_fault =
      !survey_.report || std::ranges::any_of(sides, [this](const SideFile& side) {
        return std::ranges::count(survey_.faults, side.file, &Finding::file) != 0;
      });
  bool of_another_store = false;
  for (const SideFile& side : sides) {
    const bool is_missing = !store_.identity_of(io::join(path_, side.file));
    // A file that changes may have been removed on purpose.
    const bool is_put_back = is_missing && !side.if_missing.empty() && !of_another_store;
    const bool may_be_faulty =
        side.proof == SideFile::changing
            ? is_put_back || std::ranges::count(survey_.faults, side.file, &Finding::file) != 0
            : is_missing || (has_fault && (side.proof != SideFile::checked || has_side_fault));
    if ((!may_be_faulty && side.proof != SideFile::identity) || is_filled(side.file, 0, 1) ||
        !store_.identity_of(io::split_path(io::join(path_, side.file)).parent)) {
      continue;
    }
    const std::string& from = side.from.empty() ? side.file : side.from;
    VARVE_ASSIGN(FileWindow own, work.in_store(side.file));
    VARVE_ASSIGN(FileWindow good, work.in_copy(from));
    VARVE_ASSIGN(const int differing, good.file.read ? differing_bytes(own, good) : 0);
    if (differing == 0) {
      continue;
    }
    Offer offer{side.file, io::join(work.copy, from), {0, good.file.size, good.file.read, 0, true}};
    // A corrupt file is as good as a missing one.
    if (is_put_back || (!of_another_store && differing > 1 && !side.if_missing.empty() &&
                        survey_.damaged.contains(side.file))) {
      offer.note = side.if_missing;
    } else if (side.proof == SideFile::changing && differing > 1) {
      offer.doubt = "the file may have changed since the copy was made";
    } else if (side.proof == SideFile::constant && differing > 1) {
      const std::size_t patches = store_.patch_count();
      VARVE_TRY(store_.add(io::join(path_, side.file), offer.patch));
      const auto logs = rules.log_files(work);
      const auto related = logs ? share_a_record(rules, *logs, work) : false;
      store_.keep_patches(patches);
      VARVE_ASSIGN(const bool is_related, related);
      offer.doubt = is_related ? "" : "the copy has no record in common with the store";
    }
    if (!offer.doubt.empty() && !takes_unproven) {
      decline(std::move(offer));
      continue;
    }
    VARVE_ASSIGN(const bool helps, may_be_faulty ? try_offers({std::move(offer)}, false) : false);
    if (helps) {
      return true;
    }
    of_another_store = of_another_store || (side.proof == SideFile::identity && differing > 1 &&
                                            !is_missing && !survey_.damaged.contains(side.file));
  }
  if (of_another_store) {
    return fail(ErrorCode::invalid_argument, "fill-from", "the copy is of another store");
  }
  return false;
}

Result<bool> SalvageSource::fill_log(FillWork& work, bool takes_unproven) {
  const FillRules& rules = *format_.descriptor().fill;
  const auto is_proven = [](const Offer& offer) { return offer.doubt.empty(); };
  if (rules.log_files != nullptr && survey_.report) {
    VARVE_ASSIGN(const auto logs, rules.log_files(work));
    VARVE_TRY(compare_logs(rules, logs, work));
  }
  VARVE_TRY(rules.prove_more != nullptr ? rules.prove_more(work) : Result<void>());
  std::vector<Offer> wanted;
  for (Offer& offer : work.offers) {
    if (offer.patch.read && (is_proven(offer) || takes_unproven) &&
        !is_filled(offer.file, offer.patch.offset, offer.patch.length)) {
      wanted.push_back(std::move(offer));
    } else {
      decline(std::move(offer), work.copy);
    }
  }
  return try_offers(std::move(wanted), true);
}

// Takes the offers unless the store's checks speak against them. Returns whether it took any.
Result<bool> SalvageSource::try_offers(std::vector<Offer> offers, bool of_log) {
  while (!offers.empty()) {
    // Nightly backups mostly have the same bytes, and a survey reads the whole store.
    VARVE_ASSIGN(const std::uint64_t known, in_vain_.empty() ? 0 : digest_of(offers));
    if (in_vain_.contains(known)) {
      return false;
    }
    const std::size_t patches = store_.patch_count();
    const bool was_missing = !store_.identity_of(path_in(path_, offers.front().file));
    for (const Offer& offer : offers) {
      VARVE_TRY(store_.add(path_in(path_, offer.file), offer.patch));
    }
    VARVE_ASSIGN(FillSurvey after, survey());
    // A document's records are those of its journals, and it needs fewer the less is damaged.
    const bool has_log = format_.descriptor().fill->log_files != nullptr;
    const auto intact = [has_log](const FillSurvey& one) {
      return one.report && has_log ? one.report->kept.records + one.report->set_aside.records : 0;
    };
    // A file that is put back may have warnings of its own.
    auto tolerated = side_faults(survey_);
    tolerated.back() = SIZE_MAX;
    std::set<std::string> refuted;
    for (const Offer& offer : offers) {
      const bool holds =
          of_log ? after.report && intact(after) >= intact(survey_) &&
                       !is_refuted(offer, after, format_.descriptor().fill->covering_checks)
          : was_missing ? side_faults(after) <= tolerated && !after.damaged.contains(offer.file)
                        : side_faults(after) < side_faults(survey_);
      if (!holds) {
        refuted.insert(offer.file);
      }
    }
    if (refuted.empty()) {
      survey_ = std::move(after);
      in_vain_.clear();
      taken_.insert(taken_.end(), offers.begin(), offers.end());
      return true;
    }
    store_.keep_patches(patches);
    VARVE_ASSIGN(const std::uint64_t digest, digest_of(offers));
    in_vain_.insert(digest);
    for (const std::string& file : refuted) {
      decline({file,
               std::ranges::find(offers, file, &Offer::file)->from,
               {},
               0,
               "the copy's bytes fail the store's checks"});
    }
    // A whole segment is proven only together with the later ones.
    std::erase_if(offers, [&](const Offer& offer) {
      return refuted.contains(offer.file) ||
             (offer.patch.replaces_file && offer.file < *refuted.rbegin());
    });
  }
  return false;
}

// A directory of backups would otherwise give each reason once per night.
void SalvageSource::decline(Offer offer, const std::string& copy) {
  if (!copy.empty() && !offer.patch.read && !offer.is_useless) {
    restorable_.insert(copy);
  }
  if (std::ranges::none_of(declined_, [&](const Offer& known) {
        return known.file == offer.file && known.patch.offset == offer.patch.offset &&
               known.doubt == offer.doubt;
      })) {
    declined_.push_back(std::move(offer));
  }
}

bool SalvageSource::is_filled(const std::string& file, std::uint64_t offset,
                              std::uint64_t length) const {
  return std::ranges::any_of(taken_, [&](const Offer& offer) {
    const Patch& patch = offer.patch;
    return offer.file == file &&
           (patch.replaces_file ||
            (patch.offset <= offset && offset + length <= patch.offset + patch.length));
  });
}

bool SalvageSource::is_made_good(const UnreadableRange& range) const {
  const std::string file = relative_to_store(path_, range.path);
  // The sector with a segment's last records also has padding, which no copy is asked for.
  return is_filled(file, range.offset, exact_ && !file.empty() ? 1 : range.length);
}

bool SalvageSource::alters(const std::string& file) const {
  return takes_from_copy(file) ||
         std::ranges::any_of(store_.unreadable(), [&](const UnreadableRange& range) {
           return relative_to_store(path_, range.path) == file;
         });
}

Result<SalvageReport> SalvageSource::salvage(const SalvageRequest& request, FindingSink& findings) {
  if (is_plain_) {
    return format_.salvage(files_, path_, request, findings);
  }
  Result<SalvageReport> report;
  if (exact_) {
    std::ranges::for_each(survey_.findings, [&](const Finding& one) { findings.add(one); });
    SalvageReport planned = *survey_.report;
    planned.detail = Json::object();  // it describes a store that is written anew
    planned.consequences.clear();
    planned.other_ways.clear();
    for (const Consequence& one : survey_.report->consequences) {
      if (base::lists_word(lasting_harms_of(format_), one.code)) {
        add_consequence(planned, one);
      }
    }
    report = salvage_by_copying(format_, store_, path_, request, planned);
  } else {
    SalvageRequest filled = request;
    if (lost_end_bytes_) {
      filled.options[k_end_unproven_option] = std::to_string(*lost_end_bytes_);
    }
    report = format_.salvage(store_, path_, filled, findings);
  }
  VARVE_TRY(report);
  describe(*report);
  if (!report->target.empty()) {  // the receipt was written without that
    std::string text;
    to_json(*report).write_pretty(text);
    VARVE_ASSIGN(const auto place, files_.open_directory(report->lost_and_found));
    VARVE_TRY(io::publish_bytes(
        *place, "salvage.json", base::as_bytes(text += '\n'), io::Replace::yes,
        request.environment != nullptr ? *request.environment : io::system_environment()));
  }
  return report;
}

}  // namespace varve::model
