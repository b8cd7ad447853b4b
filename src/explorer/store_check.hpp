// SPDX-License-Identifier: MIT OR Apache-2.0
// The check of a whole store, and the index of its units, made in the background and kept.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>

#include "explorer/reading_files.hpp"
#include "store/explain_store.hpp"
#include "store/unit_index.hpp"
#include "varve/report.hpp"
#include "varve/store.hpp"

namespace varve::serve {

struct CheckResult {
  std::string generation;  // of the store when the check began
  std::string outcome;     // differs between two checks if their verdicts or findings do
  VerifyReport report;
  FindingList findings;
  output::UnitIndex units;
  std::optional<Error> error;  // why there is no report; its verdict is the report's then
  std::chrono::steady_clock::time_point begun;
  double elapsed_s = 0;
};

// One check of one store. Thread-safe.
class StoreCheck {
 public:
  struct Progress {
    bool running = false;
    const char* phase = "";  // "verify", then "units"
    std::uint64_t done_bytes = 0;
    std::uint64_t total_bytes = 0;
  };

  // Begins at once, on a thread of its own. `files` outlives the check.
  StoreCheck(io::FileSystem& files, const Format& format, std::string path, std::string generation,
             OpenOptions open);
  StoreCheck(const StoreCheck&) = delete;
  StoreCheck& operator=(const StoreCheck&) = delete;
  // Calls the check off, and waits for that.
  ~StoreCheck();

  Progress progress() const;
  // Null until it is done.
  std::shared_ptr<const CheckResult> result() const;

 private:
  void run(std::string generation);
  void verify(CheckResult& result);
  void index_units(CheckResult& result);
  void tell(const char* phase, std::uint64_t done, std::uint64_t total);

  std::shared_ptr<StopSign> sign_ = std::make_shared<StopSign>();
  ReadingFiles files_;
  output::ExplainTarget target_;
  mutable std::mutex mutex_;
  Progress progress_;
  std::shared_ptr<const CheckResult> result_;
  std::jthread thread_;  // last: it uses the others
};

}  // namespace varve::serve
