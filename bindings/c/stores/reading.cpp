// SPDX-License-Identifier: MIT OR Apache-2.0
// The C interface's calls that read: open, info, get, scan, plan, verify, salvage.
#include <filesystem>
#include <memory>

#include "base/time_text.hpp"
#include "base/words.hpp"
#include "bindings/c/handles.hpp"
#include "encoders/report_json.hpp"
#include "engine/state_order.hpp"
#include "model/table_options.hpp"
#include "store/backup/backup_directory.hpp"
#include "store/complete_scan.hpp"
#include "store/get.hpp"
#include "store/output_place.hpp"
#include "store/repair/salvage.hpp"
#include "store/scan_settings.hpp"
#include "varve/arrow.hpp"
#include "varve/salvage.hpp"

using namespace varve;

struct varve_store {
  store::Located at;
  OpenOptions options;
  io::FileSystem* files = &io::posix_file_system().anchored();  // for opening it again
  std::unique_ptr<StoreView> view;
};

namespace {

// Gives the rows of each batch to the callback, one by one.
class CallbackRecords final : public BatchSink {
 public:
  CallbackRecords(const StoreView& view, Face face, const RenderOptions& render,
                  varve_record_fn call, void* user)
      : view_(view), face_(face), render_(render), call_(call), user_(user) {}

  Result<bool> consume(Batch batch) override {
    text_.clear();
    view_.render(face_, batch, render_, text_);
    std::string_view rest = text_;
    while (!rest.empty()) {
      const std::size_t end = std::min(rest.find('\n'), rest.size());
      ++rows_;
      if (call_(user_, rest.data(), end) != 0) {
        return false;
      }
      rest.remove_prefix(std::min(end + 1, rest.size()));
    }
    return true;
  }
  std::uint64_t rows() const { return rows_; }

 private:
  const StoreView& view_;
  Face face_;
  RenderOptions render_;
  varve_record_fn call_;
  void* user_;
  std::string text_;
  std::uint64_t rows_ = 0;
};

// Which records: by number, time and the format's own filters.
Result<void> read_bounds(const Format& format, const varve_scan_options& options,
                         Predicate& predicate) {
  if ((options.seq_from != 0 || options.seq_to != 0) && !format.has_seq()) {
    return fail(ErrorCode::invalid_argument, "seq",
                "records of this format have no sequence numbers");
  }
  if ((options.since_us != 0 || options.until_us != 0) && !format.has_time()) {
    return fail(ErrorCode::invalid_argument, "time", "records of this format have no timestamps");
  }
  c::set_if_given(predicate.seq_first, options.seq_from);
  c::set_if_given(predicate.seq_last, options.seq_to);
  c::set_if_given(predicate.since_us, options.since_us);
  c::set_if_given(predicate.until_us, options.until_us);
  VARVE_TRY(c::require(options.filters != nullptr || options.filter_count == 0,
                       "filters (filter_count is not 0)"));
  for (std::size_t i = 0; i < options.filter_count; ++i) {
    const varve_setting& filter = options.filters[i];
    const std::string name = filter.name != nullptr ? filter.name : "";
    VARVE_TRY(c::require_known(format, "filter", format.filters(), name));
    predicate.terms.push_back({name, filter.value != nullptr ? filter.value : "1"});
  }
  return {};
}

Result<ScanRequest> scan_request(const varve_store& store, const varve_scan_options& options,
                                 varve_finding_fn finding = nullptr, void* user = nullptr) {
  ScanRequest request;
  if (options.face != VARVE_FACE_LOG && options.face != VARVE_FACE_STATE) {
    return fail(ErrorCode::invalid_argument, "face", "invalid value for face");
  }
  request.face = options.face == VARVE_FACE_STATE ? Face::state : Face::log;
  request.threads = options.threads;
  c::set_if_given(request.limit, options.limit);
  request.reverse = options.reverse != 0;
  request.strict = options.strict != 0;
  request.partial = options.partial != 0;
  request.max_memory_bytes = store.options.max_memory_bytes;
  VARVE_TRY(read_bounds(*store.at.format, options, request.predicate));
  // What the store was opened with counts for its scans, unless they say otherwise.
  VARVE_ASSIGN(request.options,
               c::read_settings(*store.at.format, options.settings, options.setting_count));
  VARVE_ASSIGN(const auto warnings,
               store::settle_scan_options(*store.at.format, store.options, request));
  for (const std::string& warning : warnings) {
    c::CallbackFindings(finding, user).add(model::unused_option(warning));
  }
  return request;
}

Result<RenderOptions> render_options(int payload,
                                     const std::map<std::string, std::string>& settings) {
  if (payload < VARVE_PAYLOAD_JSON || payload > VARVE_PAYLOAD_TEXT) {
    return fail(ErrorCode::invalid_argument, "payload", "invalid value for payload");
  }
  RenderOptions options;
  options.payload = static_cast<PayloadForm>(payload);
  if (const auto as = settings.find("as"); as != settings.end()) {
    options.as = as->second;
  }
  return options;
}
static_assert(static_cast<int>(PayloadForm::text) == VARVE_PAYLOAD_TEXT);
static_assert(static_cast<int>(PayloadForm::none) == VARVE_PAYLOAD_NONE);
static_assert(static_cast<int>(PayloadForm::sha256) == VARVE_PAYLOAD_SHA256);

Result<std::unique_ptr<StoreView>> open_view(const varve_store& store) {
  return store::open_view(*store.at.format, *store.files, store.at.path, store.options);
}

// The settings of a handle are read again by its later calls, perhaps after a chdir.
void make_paths_absolute(const Format& format, std::map<std::string, std::string>& settings) {
  for (const OptionSpec& spec : format.options()) {
    const auto given = settings.find(std::string(spec.name));
    if (given != settings.end() &&
        (spec.value_name == "FILE" || spec.value_name == "DIR" || spec.value_name == "PATH...") &&
        !given->second.contains("://")) {
      std::error_code failure;
      const std::filesystem::path absolute = std::filesystem::absolute(given->second, failure);
      given->second = failure ? given->second : absolute.string();
    }
  }
}

// A handle shows the store as it was opened. Once retention or a compaction has removed files of
// that state, it moves to the current one, so that the call can be repeated.
template <class T>
Result<T> reopen_if_changed(varve_store& store, Result<T> result) {
  if (!result && result.error().code == ErrorCode::locked) {
    if (auto view = open_view(store)) {
      store.view = *std::move(view);
    }
  }
  return result;
}

}  // namespace

extern "C" {

varve_code varve_parse_time(const char* text, int64_t* microseconds, char** warning,
                            varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    if (warning != nullptr) {
      *warning = nullptr;
    }
    VARVE_TRY(c::require(text != nullptr && microseconds != nullptr, "text and microseconds"));
    const auto time = base::parse_typed_time(text, io::system_environment().now_us());
    if (!time) {
      return fail(ErrorCode::invalid_argument, "time", base::time_refusal(text));
    }
    if (warning != nullptr && !time->warning.empty()) {
      *warning = c::copy_text(time->warning);
    }
    *microseconds = time->microseconds;
    return {};
  });
}

// The library's version text is a literal, and so ended by a zero byte.
varve_code varve_open(const char* path, const varve_open_options* given, varve_store** store,
                      varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    VARVE_TRY(c::require(path != nullptr && store != nullptr, "path and store"));
    *store = nullptr;
    VARVE_ASSIGN(const varve_open_options options, c::read_options(given));
    auto opened = std::make_unique<varve_store>();
    VARVE_ASSIGN(opened->at, c::locate(options.format, path));
    opened->options.threads = options.threads;
    c::set_if_given(opened->options.max_memory_bytes, options.max_memory_bytes);
    VARVE_ASSIGN(opened->options.options,
                 c::read_settings(*opened->at.format, options.settings, options.setting_count));
    make_paths_absolute(*opened->at.format, opened->options.options);
    VARVE_ASSIGN(opened->view, open_view(*opened));
    *store = opened.release();
    return {};
  });
}

void varve_close(varve_store* store) { delete store; }

const char* varve_format(const varve_store* store) {
  return store != nullptr ? store->at.format->name().data() : "";
}

varve_code varve_info(varve_store* store, char** json, varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    VARVE_TRY(c::require(store != nullptr && json != nullptr, "store and json"));
    *json = nullptr;
    VARVE_ASSIGN(const StoreInfo info, reopen_if_changed(*store, store->view->info()));
    *json = c::copy_text(output::info_json(info).text());
    return {};
  });
}

varve_code varve_get(varve_store* store, const char* key, const varve_get_options* given,
                     varve_finding_fn finding, void* user, char** json, char** bytes,
                     size_t* length, varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    VARVE_TRY(
        c::require(store != nullptr && key != nullptr && json != nullptr, "store, key and json"));
    VARVE_TRY(c::require((bytes == nullptr) == (length == nullptr), "one of bytes and length"));
    *json = nullptr;
    if (bytes != nullptr) {
      *bytes = nullptr;
      *length = 0;
    }
    VARVE_ASSIGN(const varve_get_options options, c::read_options(given));
    VARVE_ASSIGN(const RenderOptions render,
                 render_options(options.payload, store->options.options));
    c::CallbackFindings findings(finding, user);
    auto found =
        store::get_completely(*store->view, store->at.path, key, render,
                              store->options.options.contains(model::k_allow_gap_option), findings);
    VARVE_ASSIGN(const GetResult result,
                 reopen_if_changed(*store, store::with_option_names(
                                               std::move(found), store::k_library_option_names)));
    std::unique_ptr<char, decltype(&varve_text_free)> raw(nullptr, varve_text_free);
    if (bytes != nullptr && result.raw) {
      raw.reset(c::copy_text(*result.raw));
    }
    *json = c::copy_text(result.document.text());
    if (raw) {
      *bytes = raw.release();
      *length = result.raw->size();
    }
    return {};
  });
}

varve_code varve_export_arrow(varve_store* store, const varve_scan_options* given,
                              varve_finding_fn finding, void* user, struct ArrowArrayStream* stream,
                              varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    VARVE_TRY(c::require(store != nullptr && stream != nullptr, "store and stream"));
    VARVE_ASSIGN(const varve_scan_options options, c::read_options(given));
    VARVE_ASSIGN(ScanRequest request, scan_request(*store, options, finding, user));
    VARVE_TRY(c::require(options.columns != nullptr || options.column_count == 0,
                         "columns (column_count is not 0)"));
    for (std::size_t i = 0; i < options.column_count; ++i) {
      VARVE_TRY(c::require(options.columns[i] != nullptr, "a column name"));
      request.columns.emplace_back(options.columns[i]);
    }
    VARVE_ASSIGN(std::shared_ptr<StoreView> view, open_view(*store));
    return export_arrow_stream(std::move(view), std::move(request),
                               std::make_shared<c::CallbackFindings>(finding, user), stream);
  });
}

varve_code varve_scan(varve_store* store, const varve_scan_options* given, varve_record_fn record,
                      varve_finding_fn finding, void* user, varve_scan_summary* summary,
                      varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    VARVE_TRY(c::require(store != nullptr && record != nullptr, "store and record"));
    VARVE_ASSIGN(const varve_scan_options options, c::read_options(given));
    if (options.column_count != 0) {
      return fail(ErrorCode::invalid_argument, "columns",
                  "columns cannot be selected when rows are returned as JSON");
    }
    VARVE_ASSIGN(const ScanRequest request, scan_request(*store, options, finding, user));
    VARVE_ASSIGN(const RenderOptions render, render_options(options.payload, request.options));
    CallbackRecords records(*store->view, request.face, render, record, user);
    c::CallbackFindings findings(finding, user);
    VARVE_ASSIGN(const ScanSummary done,
                 reopen_if_changed(*store, store::with_option_names(
                                               store::scan_completely(*store->view, store->at.path,
                                                                      request, records, findings),
                                               store::k_library_option_names)));
    if (summary != nullptr) {
      *summary = {records.rows(), static_cast<varve_verdict>(done.verdict)};
    }
    return {};
  });
}

varve_code varve_plan(varve_store* store, const varve_scan_options* given, char** json,
                      varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    VARVE_TRY(c::require(store != nullptr && json != nullptr, "store and json"));
    *json = nullptr;
    VARVE_ASSIGN(const varve_scan_options options, c::read_options(given));
    VARVE_ASSIGN(const ScanRequest request, scan_request(*store, options));
    VARVE_ASSIGN(const Json plan, store->view->plan(request));
    *json = c::copy_text(plan.text());
    return {};
  });
}

varve_code varve_verify(varve_store* store, const varve_verify_options* given,
                        varve_finding_fn finding, void* user, varve_verify_summary* summary,
                        varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    VARVE_TRY(c::require(store != nullptr && summary != nullptr, "store and summary"));
    VARVE_ASSIGN(const varve_verify_options options, c::read_options(given));
    VerifyRequest request;
    request.quick = options.quick != 0;
    request.threads = options.threads;
    c::CallbackFindings findings(finding, user);
    VARVE_ASSIGN(const VerifyReport report,
                 reopen_if_changed(*store, store->view->verify(request, findings)));
    *summary = {static_cast<varve_verdict>(report.verdict),
                report.counts.bytes,
                report.counts.records,
                report.intact_records,
                report.lost_records,
                report.unknown_records};
    return {};
  });
}

varve_code varve_salvage(const char* path, const varve_salvage_options* given,
                         varve_finding_fn finding, void* user, char** json, varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    VARVE_TRY(c::require(path != nullptr && json != nullptr, "path and json"));
    *json = nullptr;
    VARVE_ASSIGN(const varve_salvage_options options, c::read_options(given));
    VARVE_ASSIGN(const store::Located at, c::locate(options.format, path));
    SalvageRequest request;
    request.threads = options.threads;
    c::set_if_given(request.target, options.target);
    if (!request.target.empty()) {
      VARVE_TRY(
          store::keep_output_outside(formats(), io::posix_file_system(), at.path, request.target));
    }
    c::set_if_given(request.max_memory_bytes, options.max_memory_bytes);
    VARVE_TRY(c::require(options.settings != nullptr || options.setting_count == 0,
                         "settings (setting_count is not 0)"));
    for (const varve_setting& one : std::span(options.settings, options.setting_count)) {
      const std::string name = one.name != nullptr ? one.name : "";
      if (!base::lists_word("fill-from fill-unproven skip-unreadable", name)) {
        VARVE_TRY(c::require_known(*at.format, "option", at.format->options(), name));
      }
      // Each fill-from names a further copy.
      std::string& value = request.options[name];
      value = name == "fill-from" && !value.empty() ? value + model::k_value_separator : "";
      value += one.value != nullptr ? one.value : "1";
    }
    c::CallbackFindings findings(finding, user);
    VARVE_ASSIGN(const store::Salvaged done, store::salvage(*at.format, io::posix_file_system(),
                                                            at.path, request, false, findings));
    *json = c::copy_text(to_json(done.report).text());
    return {};
  });
}

}  // extern "C"
