// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tests/process/c_writers.hpp"

#include "tests/store/probe_stores.hpp"
#include "varve.h"
#include "varve/log.h"
#include "varve/tay_jobs.h"

namespace varve::test {

namespace {

Result<void> result_of_c_call(int code, const char* reason, const char* text) {
  switch (code) {
    case VARVE_OK:
      return {};
    case VARVE_NO_MEMORY:
      throw std::bad_alloc();
    case VARVE_INTERNAL:
      throw HostFault();
    default:  // the enumerations have the same order
      return fail(static_cast<ErrorCode>(code - VARVE_IO), reason, text);
  }
}

// Calls a C function, whose last parameter takes the error. An exception that left it would end the
// test program.
template <class Function, class... Arguments>
Result<void> call_c(Function function, Arguments... arguments) {
  varve_error* error = nullptr;
  const varve_code code = [&]() noexcept { return function(arguments..., &error); }();
  const std::unique_ptr<varve_error, decltype(&varve_error_free)> owned(error, varve_error_free);
  return result_of_c_call(code, owned ? owned->reason : "", owned ? owned->text : "");
}

// The same for a function of varve/log.h.
template <class Function, class... Arguments>
Result<void> call_wal(Function function, Arguments... arguments) {
  varve_wal_error error{};
  const varve_wal_code code = [&]() noexcept { return function(arguments..., &error); }();
  return result_of_c_call(code, error.reason, error.text);
}

class OfCWriter final : public AnyWriter {
 public:
  ~OfCWriter() override { varve_writer_abandon(writer_); }
  Result<void> open(const std::string& path) {
    return call_c(varve_writer_open, path.c_str(), nullptr, &writer_);
  }
  Result<void> add(unsigned number) override {
    const std::string line = probe_line(*find_format("jss"), number);
    VARVE_TRY(call_c(varve_writer_append, writer_, line.data(), line.size()));
    return upkeep();
  }
  Result<void> upkeep() override { return call_c(varve_writer_sync, writer_, nullptr); }
  Result<void> close() override {
    return call_c(varve_writer_close, std::exchange(writer_, nullptr));
  }
  bool is_open() const override { return writer_ != nullptr; }

 private:
  varve_writer* writer_ = nullptr;
};

class OfCLog final : public AnyWriter {
 public:
  ~OfCLog() override { varve_wal_close(log_, nullptr); }
  Result<void> open(const std::string& path) {
    return call_wal(varve_wal_open, path.c_str(), &log_);
  }
  Result<void> add(unsigned number) override {
    const std::string text = text_of_record(number);
    return call_wal(varve_wal_append, log_, text.data(), text.size(), VARVE_WAL_ANY_NUMBER,
                    nullptr);
  }
  Result<void> upkeep() override {
    std::uint64_t first = 0;
    VARVE_TRY(call_wal(varve_wal_numbers, log_, &first, nullptr));
    return call_wal(varve_wal_drop_before, log_, first);
  }
  Result<void> close() override { return call_wal(varve_wal_close, std::exchange(log_, nullptr)); }
  bool is_open() const override { return log_ != nullptr; }

 private:
  varve_wal* log_ = nullptr;
};

class OfCJobStore final : public AnyWriter {
 public:
  ~OfCJobStore() override { varve_job_store_close(jobs_); }
  Result<void> open(const std::string& path) {
    return call_c(varve_job_store_open, path.c_str(), nullptr, &jobs_);
  }
  Result<void> add(unsigned number) override {
    const std::string worker = std::to_string(number);
    varve_job_definition definition{};
    definition.size = sizeof definition;
    definition.worker = worker.c_str();
    return call_c(varve_job_insert, jobs_, nullptr, &definition, nullptr);
  }
  Result<void> upkeep() override { return call_c(varve_job_store_compact, jobs_, nullptr); }
  Result<void> close() override {
    varve_job_store_stop(jobs_);
    varve_job_store_close(std::exchange(jobs_, nullptr));
    return {};
  }
  void call_throwing_callback() override {
    const varve_job_fn take = [](void*, const varve_job*) -> int { throw HostFault(); };
    std::ignore = call_c(varve_job_list, jobs_, take, nullptr);
  }
  bool is_open() const override { return jobs_ != nullptr; }

 private:
  varve_job_store* jobs_ = nullptr;
};

}  // namespace

Result<std::unique_ptr<AnyWriter>> open_c_writer(const std::string& path) {
  return open_writer<OfCWriter>(path);
}

Result<std::unique_ptr<AnyWriter>> open_c_log(const std::string& path) {
  return open_writer<OfCLog>(path);
}

Result<std::unique_ptr<AnyWriter>> open_c_job_store(const std::string& path) {
  return open_writer<OfCJobStore>(path);
}

}  // namespace varve::test
