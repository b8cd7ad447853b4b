// SPDX-License-Identifier: MIT OR Apache-2.0
// Creating and opening a JobStore.
#include <cerrno>
#include <utility>

#include "base/reasons.hpp"
#include "detect/other_store.hpp"
#include "engine/files/inner_swap.hpp"
#include "engine/replace/salvage_in_place.hpp"
#include "model/repair_advice.hpp"
#include "tay/format.hpp"
#include "tay/queue/job_store_impl.hpp"
#include "tay/queue/open_engine.hpp"
#include "tay/queue/torn_tail.hpp"
#include "tay/read/refusal.hpp"
#include "tay/write/activation.hpp"
#include "tay/write/epoch_writer.hpp"
#include "tay/write/initialize.hpp"

namespace varve::tay {

namespace {

constexpr std::uint64_t k_default_compact_after_bytes = std::uint64_t{32} << 20;

Result<void> check_store_options(const JobStoreOptions& options) {
  if (options.rotation_bytes < k_min_rotation_bytes ||
      options.rotation_bytes > k_max_sealed_bytes) {
    return fail(ErrorCode::invalid_argument, "rotation_bytes",
                "rotation_bytes must be from 16777352 to 1073741824");
  }
  return check_retention(options.retention.value_or(k_keep_forever));
}

LogWriterOptions writer_options(const JobStoreOptions& options) {
  LogWriterOptions out;
  out.durability = options.durability;
  out.rotation_bytes = options.rotation_bytes;
  out.notes_end = true;
  out.budgets = options.budgets;
  out.threads = options.threads;
  out.environment = options.environment;
  return out;
}

RecoveryOptions recovery_options(const JobStoreOptions& options) {
  RecoveryOptions out;
  out.budgets = without_retained(options.budgets);
  out.threads = options.threads;
  out.environment = options.environment;
  return out;
}

// Returns the path of the original. `torn` is what recovery said.
Result<std::string> replace_torn_store(io::FileSystem& files, const std::string& path,
                                       const JobStoreOptions& options, const Refusal& torn) {
  SalvageRequest request;
  request.environment = options.environment;
  request.threads = options.threads;
  request.options = {{"rotation-target", std::to_string(options.rotation_bytes)},
                     {"event-depth", std::to_string(options.budgets.event.depth)},
                     {"event-nodes", std::to_string(options.budgets.event.nodes)},
                     {"event-bytes", std::to_string(options.budgets.event.bytes)},
                     {"directory-entries", std::to_string(options.budgets.directory_entries)}};
  FindingList findings(0);
  const auto only_the_tail = [&](const model::SalvageTrial& trial) -> Result<void> {
    const SalvageReport& report = trial.report;
    if (findings.errors() == 1 && report.set_aside.records == 0 && report.lost.records == 0 &&
        !report.absent_unknown) {
      return {};
    }
    if (findings.verdict() == Verdict::unknown) {
      return fail(ErrorCode::unsupported, reasons::k_newer_data,
                  "the store has records of a later release, so it was left as it is; use a newer "
                  "Varve or the engine",
                  path);
    }
    Error error = to_error(torn);
    error.code = ErrorCode::damaged;
    error.message += "; the store has other faults too, so it was left as it is; run `" +
                     model::repair_command(path) + '`';
    return std::unexpected(std::move(error));
  };
  VARVE_ASSIGN(const SalvageReport report,
               model::salvage_in_place(format(), files, path, request, findings, only_the_tail));
  const Json* const original = report.detail.find("original");
  return original != nullptr ? *original->as_text() : std::string();
}

// From a recovered candidate to an engine that may be used.
Result<JobEngine> start_engine(std::expected<Candidate, Refusal> candidate,
                               const JobStoreOptions& options, LeaseProbe probe = {}) {
  if (!candidate) {
    return std::unexpected(to_error(candidate.error()));
  }
  if (!candidate->facts.manifest && (options.retention || options.compact_after_bytes > 0U)) {
    return needs_store_v2(candidate->owner.path());
  }
  auto writer = activate(*candidate, writer_options(options));
  if (!writer) {
    return std::unexpected(to_error(writer.error()));
  }
  JobEngine engine(std::move(candidate->jobs), *std::move(writer), options.insertion,
                   std::move(candidate->epoch), std::move(candidate->value_files));
  if (probe) {
    engine.set_lease_probe(std::move(probe));
  }
  VARVE_TRY(engine.load_policies());
  if (options.enforce_timeouts) {
    engine.enforce_timeouts();
  }
  return engine;
}

}  // namespace

JobStore::Impl::Impl(JobEngine made, const std::string& path, const JobStoreOptions& options)
    : guard(path),
      engine(std::move(made)),
      unlocked_engine(engine),
      scheduler(engine),
      has_system_environment(engine.writer().options().environment == &io::system_environment()),
      crash_counts_as_attempt(options.crash_counts_as_attempt),
      retention(options.retention),
      queue([this](std::span<JobOperation* const> batch) { return commit(batch); }) {
  engine.on_full_disk({});
  if (const std::optional<Manifest>& manifest = engine.writer().manifest()) {
    const std::chrono::minutes period = retention.value_or(retention_of(*manifest));
    const bool expires = period != k_keep_forever;
    compact_after_bytes =
        options.compact_after_bytes.value_or(expires ? k_default_compact_after_bytes : 0);
    plan_compaction(engine.writer().base_bytes());
    compacted_at_ms = manifest->captured_at;
    if (expires && compact_after_bytes != 0) {
      expiry_ms = static_cast<std::uint64_t>(std::chrono::milliseconds(period).count());
      engine.on_full_disk([this] {
        mutex.assume_held();
        return free_disk_space();
      });
    }
  }
}

Result<void> JobStore::Impl::begin() {
  const base::MutexLock lock(mutex);
  if (!engine.writer().writable()) {
    return {};
  }
  settled = engine.executing();
  if (settled != 0) {
    VARVE_TRY(engine.with_space([this] {
      mutex.assume_held();
      return engine.settle(crash_counts_as_attempt);
    }));
    settled -= engine.inherited_runs().size();
  }
  engine.expect_no_lease();
  return expiry_ms || scheduler.idle_ms() ? start_timer() : Result<void>();
}

Result<OpenedEngine> open_engine(io::FileSystem& files, const std::string& path,
                                 const JobStoreOptions& options, LeaseProbe probe) {
  VARVE_TRY(check_store_options(options));
  if (options.salvage_torn_tail) {
    VARVE_TRY(model::finish_inner_swap(files, path));
  } else {
    VARVE_TRY(model::refuse_inner_swap(files, path));
  }
  auto candidate = recover(files, path, recovery_options(options));
  std::string original_path;
  if (!candidate && candidate.error().kind == RefusalKind::incomplete_tail) {
    if (!options.salvage_torn_tail) {
      Error torn = to_error(candidate.error());
      torn.message.append("; to continue after a write that a crash cut short, ")
          .append(k_torn_tail_remedy);
      return std::unexpected(std::move(torn));
    }
    VARVE_ASSIGN(original_path, replace_torn_store(files, path, options, candidate.error()));
    candidate = recover(files, path, recovery_options(options));
  }
  VARVE_ASSIGN(
      JobEngine engine,
      detect::naming_other_store(files, path, detect::Product::queue,
                                 start_engine(std::move(candidate), options, std::move(probe))));
  return OpenedEngine{std::move(engine), std::move(original_path)};
}

Result<std::unique_ptr<JobStore>> JobStore::open(io::FileSystem& files, const std::string& path,
                                                 const JobStoreOptions& options) {
  VARVE_ASSIGN(OpenedEngine opened, open_engine(files, path, options));
  auto impl = std::make_unique<Impl>(std::move(opened.engine), path, options);
  impl->original_path = std::move(opened.original_path);
  VARVE_TRY(impl->begin());
  return std::unique_ptr<JobStore>(new JobStore(std::move(impl)));
}

Result<std::unique_ptr<JobStore>> JobStore::create(io::FileSystem& files, const std::string& path,
                                                   const JobStoreOptions& options,
                                                   bool finish_existing) {
  VARVE_TRY(check_store_options(options));
  InitializeOptions initial;
  initial.existing = finish_existing;
  initial.environment = options.environment;
  initial.version = options.format_version;
  initial.retention = options.retention;
  if (options.format_version == 1 && options.compact_after_bytes > 0U) {
    return needs_store_v2(path);
  }
  auto made = initialize(files, path, initial);
  if (!made && !finish_existing && made.error().system_errno == EEXIST) {
    made.error().message +=
        "; open_or_create() opens an existing store, and finishes an interrupted creation";
  }
  VARVE_ASSIGN(Ownership owner,
               detect::naming_other_store(files, path, detect::Product::queue, std::move(made)));
  VARVE_ASSIGN(JobEngine engine,
               start_engine(recover(std::move(owner), recovery_options(options)), options));
  auto impl = std::make_unique<Impl>(std::move(engine), path, options);
  VARVE_TRY(impl->begin());
  return std::unique_ptr<JobStore>(new JobStore(std::move(impl)));
}

Result<std::unique_ptr<JobStore>> JobStore::open_or_create(io::FileSystem& files,
                                                           const std::string& path,
                                                           const JobStoreOptions& options) {
  // Creation writes one of these last, and refuses a directory that has records without it.
  const auto exists = [&] {
    return files.identity_of(path + '/' + std::string(k_current_name)) ||
           files.identity_of(path + '/' + std::string(k_store_name));
  };
  if (!exists() && model::refuse_inner_swap(files, path)) {
    auto made = create(files, path, options, true);
    if (made || made.error().system_errno != EEXIST || !exists()) {
      return made;
    }
  }
  return open(files, path, options);
}

}  // namespace varve::tay
