// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/admin/tenants.hpp"

#include <algorithm>
#include <map>
#include <mutex>
#include <utility>

#include "arena/commands/log_rows.hpp"
#include "arena/commands/view.hpp"
#include "arena/detect.hpp"
#include "arena/state/state_rows.hpp"
#include "base/json_writer.hpp"
#include "base/text_coding.hpp"
#include "engine/row_batcher.hpp"
#include "io/join.hpp"
#include "model/extra_columns.hpp"

namespace varve::arena {

namespace {

constexpr std::string_view k_tenant_column = "tenant";

std::unexpected<Error> name_one_tenant(const std::string& path, const std::string& example) {
  return fail(ErrorCode::invalid_argument, "tenants",
              "this directory contains one store per tenant; name one, such as " + path + "/" +
                  example + " (`varve info --json` lists them)",
              path);
}

// The name that a tenant's directory encodes.
std::optional<std::string> decoded_name(const std::string& tenant) {
  const auto name = base::from_hex(io::split_path(tenant).name);
  return name && base::is_utf8(base::as_text(*name))
             ? std::optional(std::string(base::as_text(*name)))
             : std::nullopt;
}

std::string label_of(const std::string& tenant) {
  return decoded_name(tenant).value_or(io::split_path(tenant).name);
}

const Schema& tenant_schema(Face face) {
  const auto widen = [](Schema schema) {
    schema.fields.push_back({std::string(k_tenant_column), ColumnType::text, false, true});
    return schema;
  };
  // Each tenant has numbers of its own, so the column `number` makes way.
  static const Schema log = widen({{log_schema().fields.begin(), log_schema().fields.end() - 1}});
  static const Schema state = widen(state_schema());
  return face == Face::state ? state : log;
}

// Adds the column `tenant` to the batches of one tenant, and then applies the request's mapper.
class TenantRows final : public BatchSink {
 public:
  TenantRows(BatchSink& next, const ScanRequest& request, std::string label)
      : next_(next), request_(request), label_(std::move(label)) {}

  Result<bool> consume(Batch batch) override {
    const auto memory = std::make_shared<Memory>();
    memory->rows = std::exchange(batch.owner, memory);
    memory->dictionary.add(label_);
    memory->codes.resize(batch.rows);
    batch.schema = &tenant_schema(request_.face);
    batch.columns.resize(batch.schema->fields.size() - 1);
    Column& column = batch.columns.emplace_back();
    column.layout = Column::Layout::dictionary8;
    column.values = memory->codes.data();
    column.dictionary = &memory->dictionary;
    if (request_.mapper != nullptr) {
      request_.mapper->map(batch);
    }
    rows += batch.rows;
    auto more = next_.consume(std::move(batch));
    stopped = !more.value_or(false);
    return more;
  }

  std::uint64_t rows = 0;
  bool stopped = false;  // by the sink, also with an error

 private:
  struct Memory {
    std::shared_ptr<const void> rows;
    Dictionary dictionary;
    std::vector<std::uint8_t> codes;
  };
  BatchSink& next_;
  const ScanRequest& request_;
  std::string label_;
};

class TenantExplanation final : public ExplainSink {
 public:
  TenantExplanation(ExplainSink& next, const std::string& tenant) : next_(next), tenant_(tenant) {}
  bool add(ExplainRow row) override {
    row.file = tenant_ + "/" + row.file;
    stopped = !next_.add(std::move(row));
    return !stopped;
  }

  bool stopped = false;

 private:
  ExplainSink& next_;
  const std::string& tenant_;
};

// Makes the paths of a tenant's findings relative to the data directory.
class TenantFindings final : public FindingSink {
 public:
  TenantFindings(FindingSink& next, const std::string& tenant) : next_(next), tenant_(tenant) {}
  void add(Finding finding) override {
    finding.file = tenant_ + "/" + finding.file;
    next_.add(std::move(finding));
  }
  // Reports that the tenant cannot be read, which must not hide the others. Returns its verdict.
  Verdict add_failure(const Error& error) {
    Finding finding = to_finding(error);
    finding.file.clear();
    const bool damaged = error.code == ErrorCode::not_a_store || error.code == ErrorCode::damaged;
    finding.verdict = damaged ? Verdict::damaged : Verdict::unknown;
    add(finding);
    return finding.verdict;
  }

 private:
  FindingSink& next_;
  const std::string& tenant_;
};

// Opens one tenant at a time, so that their number does not count against open files.
class TenantsView final : public StoreView {
 public:
  TenantsView(io::FileSystem& files, std::string path, std::vector<std::string> tenants,
              OpenOptions options)
      : files_(files.anchored()),
        path_(std::move(path)),
        tenants_(std::move(tenants)),
        options_(std::move(options)) {}

  Result<StoreInfo> info() override {
    StoreInfo out;
    out.format = "arena";
    out.path = path_;
    out.tenants = tenants_;
    Json rows = Json::array();
    for (const std::string& tenant : tenants_) {
      const auto name = decoded_name(tenant);
      Json row = Json::object();
      row.set("path", tenant).set("name", name ? Json(*name) : Json());
      const auto view = open(tenant);
      const auto one = view ? (*view)->info() : std::unexpected(view.error());
      if (one) {
        out.version = std::max(out.version, one->version);
        out.bytes += one->bytes;
        out.bytes_allocated += one->bytes_allocated;
        out.segments += one->segments;
        row.set("records", one->records ? Json(*one->records) : Json()).set("tail", one->tail);
      } else {
        row.set("refused", one.error().reason);
      }
      rows.push(std::move(row));
    }
    out.detail.set("tenants", std::move(rows));
    return out;
  }

  Result<VerifyReport> verify(const VerifyRequest& request, FindingSink& findings) override {
    if (request.since != nullptr || request.make_receipt) {
      return refusal();
    }
    VerifyReport out;
    out.format = "arena";
    out.path = path_;
    for (const std::string& tenant : tenants_) {
      TenantFindings sink(findings, tenant);
      const auto view = open(tenant);
      auto one = view ? (*view)->verify(request, sink) : std::unexpected(view.error());
      if (!one) {
        const Verdict verdict = sink.add_failure(one.error());
        one = VerifyReport();
        one->verdict = verdict;
      }
      out.segments.push_back({tenant, one->verdict});
      out.version = std::max(out.version, one->version);
      out.verdict = worse(out.verdict, one->verdict);
      for (const auto count :
           {&Counts::files, &Counts::segments, &Counts::units, &Counts::records, &Counts::bytes}) {
        out.counts.*count += one->counts.*count;
      }
      out.intact_records += one->intact_records;
      out.lost_records += one->lost_records;
      out.unknown_records += one->unknown_records;
    }
    return out;
  }

  const Schema& schema(Face face) const override { return tenant_schema(face); }

  Result<ScanSummary> scan(const ScanRequest& request, BatchSink& sink,
                           FindingSink& findings) override {
    if (request.options.contains("from") || options_.options.contains("from") ||
        options_.options.contains("numbers") ||
        !model::filter_values(request.predicate, model::k_number_column).empty()) {
      return refusal();
    }
    ScanRequest inner = request;
    inner.mapper = nullptr;
    std::ranges::replace(inner.columns, k_tenant_column, schema(request.face).fields.front().name);
    if (request.mapper != nullptr && request.face == Face::log && !inner.columns.empty()) {
      inner.columns.emplace_back("payload");  // mappers render it
    }
    ScanSummary out;
    for (std::size_t i = 0; i < tenants_.size() && out.rows < request.limit; ++i) {
      const std::string& tenant = tenants_[request.reverse ? tenants_.size() - 1 - i : i];
      TenantFindings reported(findings, tenant);
      TenantRows rows(sink, request, label_of(tenant));
      inner.limit = request.limit - out.rows;
      const auto view = open(tenant);
      if (view) {
        const std::scoped_lock lock(mutex_);
        payloads_.try_emplace(label_of(tenant), (*view)->payloads());
      }
      const auto one = view ? (*view)->scan(inner, rows, reported) : std::unexpected(view.error());
      if (!one && rows.stopped) {
        return one;
      }
      out.rows += rows.rows;
      out.verdict = worse(out.verdict, one ? one->verdict : reported.add_failure(one.error()));
      if (rows.stopped || (request.strict && out.verdict != Verdict::clean)) {
        break;
      }
    }
    return out;
  }

  // A batch has the rows of one tenant.
  void render(Face face, const Batch& batch, const RenderOptions& options,
              std::string& out) const override {
    if (batch.rows == 0) {
      return;
    }
    const std::string label(batch.columns.back().bytes(0));
    std::string opening = "{\"tenant\":";
    base::append_json_text_or_bytes(opening, label);
    opening += ',';
    const PayloadContext payloads = payloads_of(label);
    PayloadScratch scratch;
    for (std::size_t row = 0; row < batch.rows; ++row) {
      const std::size_t begin = out.size();
      if (face == Face::state) {
        append_state_line(out, batch, row);
      } else {
        append_log_line(out, payloads, batch, row, options, scratch);
      }
      out.replace(begin, 1, opening);
    }
  }

  Result<ScanSummary> explain(const ExplainRequest& request, ExplainSink& sink,
                              FindingSink& findings) override {
    ScanSummary out;
    for (const std::string& tenant : tenants_) {
      TenantFindings reported(findings, tenant);
      TenantExplanation rows(sink, tenant);
      if (request.file.starts_with(tenant + "/")) {
        VARVE_ASSIGN(const auto named, open(tenant));
        return named->explain({request.file.substr(tenant.size() + 1), request.offset}, rows,
                              reported);
      }
      if (!request.file.empty() || request.offset) {
        continue;
      }
      const auto view = open(tenant);
      const auto one = view ? (*view)->explain({}, rows, reported) : std::unexpected(view.error());
      out.rows += one ? one->rows : 0;
      out.verdict = worse(out.verdict, one ? one->verdict : reported.add_failure(one.error()));
      if (rows.stopped) {
        break;
      }
    }
    return request.file.empty() && !request.offset ? Result<ScanSummary>(out) : refusal();
  }

  Result<StatsReport> stats(FindingSink& findings) override {
    StatsReport out;
    for (const std::string& tenant : tenants_) {
      TenantFindings reported(findings, tenant);
      const auto view = open(tenant);
      auto one = view ? (*view)->stats(reported) : std::unexpected(view.error());
      if (!one) {
        reported.add_failure(one.error());
        continue;
      }
      for (Distribution& distribution : one->distributions) {
        distribution.name.insert(0, label_of(tenant) + ": ");
        out.distributions.push_back(std::move(distribution));
      }
    }
    return out;
  }

  Result<Json> plan(const ScanRequest&) override { return refusal(); }
  Result<GetResult> get(const std::string&, const RenderOptions&, FindingSink&) override {
    return refusal();
  }

 private:
  Result<std::unique_ptr<ArenaView>> open(const std::string& tenant) const {
    const auto current = [&] { return ArenaView::open(files_, path_ + "/" + tenant, options_); };
    VARVE_ASSIGN(auto view, current());
    VARVE_ASSIGN(io::Pins pins, model::pin_current(view, current, &ArenaView::pin));
    view->keep(std::move(pins));
    return view;
  }
  std::unexpected<Error> refusal() const { return name_one_tenant(path_, tenants_.front()); }
  PayloadContext payloads_of(const std::string& label) const {
    const std::scoped_lock lock(mutex_);
    const auto found = payloads_.find(label);
    return found != payloads_.end() ? found->second : PayloadContext();
  }

  io::FileSystem& files_;
  std::string path_;
  std::vector<std::string> tenants_;
  OpenOptions options_;
  mutable std::mutex mutex_;
  std::map<std::string, PayloadContext> payloads_;  // of the scanned tenants, by label
};

}  // namespace

std::unique_ptr<StoreView> open_tenants(io::FileSystem& files, std::string path,
                                        std::vector<std::string> tenants,
                                        const OpenOptions& options) {
  return std::make_unique<TenantsView>(files, std::move(path), std::move(tenants), options);
}

Result<void> refuse_tenants(io::FileSystem& files, const std::string& path) {
  const std::vector<std::string> tenants = find_tenants(files, path);
  return tenants.empty() ? Result<void>() : name_one_tenant(path, tenants.front());
}

Result<WriteReport> write_each_tenant(io::FileSystem& files, const std::string& path,
                                      const WriteRequest& request, WriteVerb verb) {
  const std::vector<std::string> tenants = find_tenants(files, path);
  if (tenants.empty()) {
    return verb(files, path, request);
  }
  if (!request.dry_run) {
    WriteRequest dry_run = request;
    dry_run.dry_run = true;
    VARVE_TRY(write_each_tenant(files, path, dry_run, verb));
  }
  WriteReport report;
  report.dry_run = request.dry_run;
  const auto is_hex = [](const std::string& tenant) {
    return base::from_hex(io::split_path(tenant).name).has_value();
  };
  const bool is_servers = std::ranges::any_of(tenants, is_hex);  // then any other name is a copy
  Json details = Json::array();
  for (const std::string& tenant : tenants) {
    if (is_servers && !is_hex(tenant)) {
      details.push(Json::object().set("path", tenant).set("skipped", "not a tenant's name"));
      continue;
    }
    VARVE_ASSIGN(WriteReport one, verb(files, io::join(path, tenant), request));
    for (WriteReport::Action& action : one.actions) {
      action.file = io::join(tenant, action.file);
      report.actions.push_back(std::move(action));
    }
    details.push(std::move(one.detail.set("path", tenant)));
  }
  report.detail.set("tenants", std::move(details));
  return report;
}

}  // namespace varve::arena
