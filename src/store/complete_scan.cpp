// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/complete_scan.hpp"

#include <utility>

#include "base/format.hpp"
#include "base/reasons.hpp"
#include "io/join.hpp"
#include "model/lost_records.hpp"
#include "model/table_options.hpp"
#include "remote/common/address.hpp"

namespace varve::store {

namespace {

std::string place_in_store(const std::string& store, const std::string& file) {
  const std::string shown = serve::is_remote(store) ? serve::shown_address(store) : store;
  return shown.empty() || file.empty() ? shown + file : io::join(shown, file);
}

// Stands between a scan and both of its sinks, and stops the scan after the first fault.
class CompletenessGuard final : public BatchSink, public FindingSink {
 public:
  CompletenessGuard(const std::string& store, const ScanRequest& request, BatchSink& sink,
                    FindingSink& findings)
      : store_(store), request_(request), sink_(sink), findings_(findings) {}

  Result<bool> consume(Batch batch) override {
    return refusal_ ? Result<bool>(false) : sink_.consume(std::move(batch));
  }
  model::ResumableSink* resumable_sink() override { return sink_.resumable_sink(); }
  model::UnitCache* unit_cache() override { return sink_.unit_cache(); }

  void add(Finding finding) override {
    if (!refusal_) {
      refusal_ = refusal_at(finding);
    }
    findings_.add(std::move(finding));
  }
  const std::optional<Error>& refusal() const { return refusal_; }

 private:
  std::optional<Error> refusal_at(const Finding& finding) const {
    const std::optional<Doubt> doubt = doubt_of(finding);
    if (doubt == Doubt::damage) {
      return damage_refusal(finding, store_, "--partial");
    }
    if (doubt == Doubt::open_gap && !request_.options.contains(model::k_allow_gap_option)) {
      return gap_refusal(finding, store_);
    }
    if (doubt == Doubt::no_deletions) {
      return fail(ErrorCode::invalid_argument, finding.code,
                  finding.message +
                      "; read the whole log or one of its tables, such as posts_log; "
                      "--partial takes those records for live",
                  place_in_store(store_, ""))
          .error();
    }
    return std::nullopt;
  }

  const std::string& store_;
  const ScanRequest& request_;
  BatchSink& sink_;
  FindingSink& findings_;
  std::optional<Error> refusal_;
};

}  // namespace

bool is_damage(const Finding& finding) {
  return finding.severity == Severity::error &&
         (finding.verdict > Verdict::torn || model::shows_lost_records(finding));
}

std::optional<Doubt> doubt_of(const Finding& finding) {
  if (is_damage(finding)) {
    return Doubt::damage;
  }
  if (model::is_open_gap(finding)) {
    return Doubt::open_gap;
  }
  if (finding.kind == model::k_no_deletions_kind) {
    return Doubt::no_deletions;
  }
  return std::nullopt;
}

Error damage_refusal(const Finding& finding, const std::string& store, std::string_view option) {
  Error error = to_error(finding);
  error.code = finding.verdict == Verdict::torn ? ErrorCode::damaged : error.code;
  error.path = place_in_store(store, finding.file);
  error.message =
      base::format("rows may be missing: {}; {} reads the intact rows", error.message, option);
  return error;
}

Error gap_refusal(const Finding& finding, const std::string& store) {
  return fail(ErrorCode::damaged, finding.code,
              "the answer depends on an open gap, which `varve gaps` lists: " + finding.message +
                  "; --allow-gap answers without those records",
              place_in_store(store, ""))
      .error();
}

Result<ScanSummary> scan_completely(StoreView& view, const std::string& store,
                                    const ScanRequest& request, BatchSink& sink,
                                    FindingSink& findings) {
  if (request.partial) {
    return view.scan(request, sink, findings);
  }
  CompletenessGuard guard(store, request, sink, findings);
  auto summary = view.scan(request, guard, guard);
  if (summary) {
    return guard.refusal() ? std::unexpected(*guard.refusal()) : summary;
  }
  Error& error = summary.error();
  if (request.face == Face::state && error.reason != reasons::k_key_missing &&
      (error.code == ErrorCode::damaged || error.code == ErrorCode::torn) &&
      !error.message.contains("--partial")) {
    error.message += "; --partial folds what is intact";
  }
  return summary;
}

Error with_option_names(Error error, const OptionNames& names) {
  const auto rename = [&](std::string_view lead, std::string_view option, std::string_view name) {
    const std::size_t at = error.message.rfind(base::format("{}{}", lead, option));
    if (at != std::string::npos) {
      error.message.replace(at + lead.size(), option.size(), name);
    }
  };
  rename("; ", "--partial", names.partial);
  rename("; ", "--allow-gap", names.allow_gap);
  rename("; pass ", "--allow-gap", names.allow_gap);
  return error;
}

}  // namespace varve::store
