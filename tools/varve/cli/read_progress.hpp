// SPDX-License-Identifier: MIT OR Apache-2.0
// Progress for the verbs that work through whole local stores. A thread compares the bytes read so
// far with the size of the stores and the further reads that the command announces (io::ReadMeter).
#pragma once

#include <condition_variable>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <thread>

#include "cli/session.hpp"

namespace varve::cli {

class ReadProgress {
 public:
  // Does nothing for other verbs, for remote stores, or if no progress is wanted.
  explicit ReadProgress(Session& session);
  ReadProgress(const ReadProgress&) = delete;
  ReadProgress& operator=(const ReadProgress&) = delete;
  ~ReadProgress();

  // The verb has done its work. JSON progress ends with a line of 100 percent.
  void complete();

 private:
  void watch();
  void stop();
  std::uint64_t store_bytes() const;

  Session& session_;
  std::span<const std::string> stores_;
  std::uint64_t read_before_;
  std::uint64_t expected_before_;
  std::uint64_t passes_before_;
  terminal::OutputStream err_;  // its own, because the session's streams are not thread-safe
  std::optional<terminal::Progress> progress_;
  terminal::SharedProgress shared_;
  std::condition_variable wake_;
  bool stopping_ = false;  // under shared_.mutex
  std::jthread thread_;
};

}  // namespace varve::cli
