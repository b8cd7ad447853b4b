// SPDX-License-Identifier: MIT OR Apache-2.0
// The format's entry for the registration table.
#include "tay/format.hpp"

#include <cerrno>

#include "base/format.hpp"
#include "engine/writable_format.hpp"
#include "model/descriptor.hpp"
#include "tay/admin/restore_impact.hpp"
#include "tay/admin/restored_policies.hpp"
#include "tay/codec/entries.hpp"
#include "tay/commands/append.hpp"
#include "tay/commands/job_list.hpp"
#include "tay/commands/view.hpp"
#include "tay/detect.hpp"

namespace varve::tay {

namespace {

class TayFormat final : public model::WritableFormat<init_store, open_store_appender, recover_store,
                                                     backup_store, salvage_store>,
                        public model::JobQueueFormat {
 public:
  std::string_view name() const override { return "tay"; }
  std::string_view summary() const override {
    return "job store: a directory with STORE and segments/, or CURRENT and epochs/";
  }
  std::span<const FilterSpec> filters() const override { return filter_specs(); }
  std::span<const OptionSpec> options() const override { return option_specs(); }
  bool has_seq() const override { return true; }
  bool has_time() const override { return true; }
  const model::FormatDescriptor& descriptor() const override {
    static constexpr std::string_view k_state_key[] = {"job_id", "schedule_id"};
    static constexpr model::NamedQuery k_queries[] = {{"schedules", ""}};
    static const model::FormatDescriptor described{
        .owns_directory = true,
        .entries = k_entries,
        .sql = {.queries = k_queries, .prefix_filters = {}, .state_key = k_state_key},
        .explain_backup_differences = explain_backup_differences,
        .job_queue = this,
        .compare_copies = compare_copies,
        .fill = &fill_rules(),
        .intent = &intent_rules(),
        .repair = {.holds_jobs = true}};
    return described;
  }
  std::string_view key_help() const override {
    return "a job's ID (32 hex digits), SEQ, @SEGMENT:OFFSET or @OFFSET";
  }
  bool recovers_torn() const override { return false; }
  std::string_view advice(Verdict verdict) const override {
    switch (verdict) {
      case Verdict::torn:
        return "The original engine refuses a store with a torn tail; do not truncate it. `varve "
               "cat` prints every intact record.";
      case Verdict::damaged:
        return "Do not truncate, rename or recreate any segment; change only what a finding says. "
               "`varve cat` prints every intact record.";
      default:
        return {};
    }
  }

  Confidence detect(io::FileSystem& files, const std::string& path) const override {
    return detect_store(files, path);
  }

  Result<std::unique_ptr<StoreView>> open(io::FileSystem& files, const std::string& path,
                                          const OpenOptions& options) const override {
    VARVE_ASSIGN(const ReadBudgets budgets, read_budgets(options.options));
    return model::open_pinning_view(
        files, path, options,
        [&anchored = files.anchored(), path, options, budgets]() -> Result<std::unique_ptr<View>> {
          VARVE_ASSIGN(Snapshot snapshot,
                       take_snapshot(anchored, path, budgets.budgets.directory_entries));
          return std::make_unique<View>(std::move(snapshot), options, budgets);
        });
  }

  Confidence detect_member(io::FileSystem& files, const std::string& path) const override {
    return tay::detect_member(files, path);
  }
  Result<ScanSummary> explain_member(io::FileSystem& files, const std::string& path,
                                     const ExplainRequest& request, const OpenOptions& options,
                                     ExplainSink& sink, FindingSink& findings) const override {
    return tay::explain_member(files, path, request, options.threads, sink, findings);
  }

  std::optional<ProbeRecord> probe_record(std::uint64_t number,
                                          std::string_view text) const override {
    const std::string shows = R"({"text":")" + std::string(text) + "\"}";
    return ProbeRecord{
        R"({"type":"inserted","schema":1,"event":{"at":1000,"definition":{"args":)" + shows +
            R"(,"definition_version":1,"max_attempts":1,"queue_key":"probe","retry_policy":)"
            R"({"base_ms":1000,"cap_ms":60000,"jitter_divisor":4,"version":1},"scheduled_at":null,)"
            R"("timeout_ms":30000,"worker_key":"probe"},"eligible_at":1000,"expected_revision":0,)"
            R"("job_id":")" +
            base::format("{:032x}", number + 1) + "\"}}",
        Face::log, shows, "recover seal"};
  }

  Result<WriteReport> seal(io::FileSystem& files, const std::string& path,
                           const WriteRequest& request) const override {
    return seal_store(files, path, request);
  }
  Result<WriteReport> compact(io::FileSystem& files, const std::string& path,
                              const WriteRequest& request) const override {
    return compact_store(files, path, request);
  }
  Result<WriteReport> convert(io::FileSystem& files, const std::string& path,
                              const std::string& target,
                              const WriteRequest& request) const override {
    return convert_store(files, path, target, request);
  }
  Result<void> serve_jobs(io::FileSystem& files, const std::string& path,
                          const model::JobService& service,
                          const WriteRequest& request) const override {
    return tay::serve_jobs(files, path, service, request);
  }
  Result<bool> ask_for_jobs(io::FileSystem& files, const std::string& path,
                            const model::JobListing& listing) const override {
    return tay::ask_for_jobs(files, path, listing);
  }
  Result<Json> browse_jobs(io::FileSystem& files, const std::string& path,
                           const model::JobBrowsing& browsing) const override {
    return tay::browse_jobs(files, path, browsing);
  }
  Result<model::FindJobFailure> job_failures(io::FileSystem& files,
                                             const std::string& path) const override {
    return tay::job_failures(files, path);
  }
  Result<std::vector<model::ListedSchedule>> schedules(io::FileSystem& files,
                                                       const std::string& path,
                                                       const WriteRequest& request) const override {
    return list_schedules(files, path, request);
  }
  Result<WriteReport> change_job(io::FileSystem& files, const std::string& path,
                                 const model::JobChange& change,
                                 const WriteRequest& request) const override {
    return tay::change_job(files, path, change, request);
  }
  std::vector<Consequence> restore_impact(io::FileSystem& files, const std::string& backup,
                                          const std::string& replaced,
                                          bool carries_over) const override {
    return tay::restore_impact(files, backup, replaced, carries_over);
  }
  Result<void> carry_over(io::FileSystem& files, const std::string& restored,
                          const std::string& replaced, const WriteRequest& request) const override {
    return tay::carry_over(files, restored, replaced, request);
  }
};

}  // namespace

const Format& format() {
  static const TayFormat entry;
  return entry;
}

}  // namespace varve::tay
