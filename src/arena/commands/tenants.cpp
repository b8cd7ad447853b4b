// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/commands/tenants.hpp"

#include <algorithm>
#include <utility>

#include "arena/commands/view.hpp"
#include "arena/read/log_rows.hpp"
#include "arena/state/state_rows.hpp"
#include "base/text_coding.hpp"

namespace varve::arena {

namespace {

constexpr std::string_view k_tenants_directory = "tenants";

// Makes the paths of a tenant's findings relative to the data directory.
class TenantFindings final : public FindingSink {
 public:
  TenantFindings(FindingSink& next, const std::string& tenant) : next_(next), tenant_(tenant) {}
  void add(Finding finding) override {
    finding.file = tenant_ + "/" + finding.file;
    next_.add(std::move(finding));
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
      : files_(files),
        path_(std::move(path)),
        tenants_(std::move(tenants)),
        options_(std::move(options)) {}

  Result<StoreInfo> info() override {
    StoreInfo out;
    out.format = "arena";
    out.path = path_;
    Json rows = Json::array();
    for (const std::string& tenant : tenants_) {
      const auto name = base::from_hex(io::split_path(tenant).name);
      Json row = Json::object();
      row.set("path", tenant)
          .set("name", name && base::is_utf8(base::as_text(*name))
                           ? Json(std::string(base::as_text(*name)))
                           : Json());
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
      return name_one_tenant();
    }
    VerifyReport out;
    out.format = "arena";
    out.path = path_;
    for (const std::string& tenant : tenants_) {
      TenantFindings sink(findings, tenant);
      const auto view = open(tenant);
      auto one = view ? (*view)->verify(request, sink) : std::unexpected(view.error());
      if (!one) {  // one unreadable tenant must not hide the state of the others
        Finding finding = to_finding(one.error());
        finding.file.clear();
        finding.verdict =
            one.error().code == ErrorCode::not_a_store ? Verdict::damaged : Verdict::unknown;
        one = VerifyReport();
        one->verdict = finding.verdict;
        sink.add(std::move(finding));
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

  const Schema& schema(Face face) const override {
    return face == Face::state ? state_schema() : log_schema();
  }
  Result<ScanSummary> scan(const ScanRequest&, BatchSink&, FindingSink&) override {
    return name_one_tenant();
  }
  void render(Face, const Batch&, const RenderOptions&, std::string&) const override {
  }  // no scan delivers a batch
  Result<Json> plan(const ScanRequest&) override { return name_one_tenant(); }
  Result<GetResult> get(const std::string&, const RenderOptions&, FindingSink&) override {
    return name_one_tenant();
  }
  Result<ScanSummary> explain(const ExplainRequest&, ExplainSink&, FindingSink&) override {
    return name_one_tenant();
  }
  Result<StatsReport> stats(FindingSink&) override { return name_one_tenant(); }

 private:
  Result<std::unique_ptr<ArenaView>> open(const std::string& tenant) const {
    return ArenaView::open(files_, path_ + "/" + tenant, options_);
  }

  std::unexpected<Error> name_one_tenant() const {
    return fail(ErrorCode::invalid_argument, "tenants",
                "this directory contains one store per tenant; name one, such as " + path_ + "/" +
                    tenants_.front() + " (`varve info` lists them)",
                path_);
  }

  io::FileSystem& files_;
  std::string path_;
  std::vector<std::string> tenants_;
  OpenOptions options_;
};

}  // namespace

std::vector<std::string> find_tenants(io::FileSystem& files, const std::string& path) {
  const std::string prefix = io::split_path(path).name == k_tenants_directory
                                 ? ""
                                 : std::string(k_tenants_directory) + "/";
  const auto is_store = [&](const std::string& directory) {
    return files.identity_of(directory + "/" + std::string(k_arena_directory)).has_value();
  };
  const auto directory = files.open_directory(path + "/" + prefix);
  if (!directory || is_store(path) ||
      files.identity_of(path + "/" + std::string(k_manifest_name))) {
    return {};
  }
  // A directory with a tenant's name counts even if its arena is gone, so that the loss is
  // reported.
  std::vector<std::string> tenants;
  bool any_store = false;
  const std::string root = path + "/";
  for (const io::DirectoryEntry& entry :
       (*directory)->list().value_or(std::vector<io::DirectoryEntry>())) {
    const std::string tenant = prefix + entry.name;
    const bool has_arena = is_store(root + tenant);
    any_store = any_store || has_arena;
    if (has_arena || (entry.identity.type != io::FileType::regular && base::from_hex(entry.name))) {
      tenants.push_back(tenant);
    }
  }
  std::ranges::sort(tenants);
  return any_store ? tenants : std::vector<std::string>();
}

std::unique_ptr<StoreView> open_tenants(io::FileSystem& files, std::string path,
                                        std::vector<std::string> tenants,
                                        const OpenOptions& options) {
  return std::make_unique<TenantsView>(files, std::move(path), std::move(tenants), options);
}

}  // namespace varve::arena
