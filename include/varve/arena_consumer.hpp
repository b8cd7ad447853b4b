// SPDX-License-Identifier: MIT OR Apache-2.0
// A reader of a bare log whose place the log keeps, by name.
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "varve/arena_reader.hpp"

namespace varve::arena {

// Takes each record at least once, and only once it is durable. It works in any process, with or
// without a running writer, and needs write access to the log's directory. One thread at a time.
//
// The place follows truncations, recoveries, salvages and restores. Where it cannot, calls fail
// with ErrorCode::damaged (consumer-place), and the message names the command to run. The consumer
// then releases its name, and continues once that command has run.
class Consumer {
 public:
  // A new consumer starts at the log's first record. A name has 1 to 64 letters, digits, '_' and
  // '-' (else ErrorCode::invalid_argument). ErrorCode::locked if another handle has this name.
  [[nodiscard]] static Result<std::unique_ptr<Consumer>> open(io::FileSystem& files,
                                                              const std::string& path,
                                                              const std::string& name);
  ~Consumer();
  Consumer(const Consumer&) = delete;
  Consumer& operator=(const Consumer&) = delete;

  // Up to `limit` records from the place on, as LogReader::read_batch() returns them. Without a
  // commit(), the next call returns them again. They are valid until then.
  [[nodiscard]] Result<std::span<const NumberedRecord>> read_batch(
      std::size_t limit, std::chrono::milliseconds wait = {});
  // Durably moves the place past the last batch, or past its record `last` (else
  // ErrorCode::invalid_argument). That is one write and one sync, and needs no disk space.
  [[nodiscard]] Result<void> commit(std::optional<std::uint64_t> last = {});
  // Durably moves the place past damaged records, as LogReader::skip_damage() finds them. Returns
  // the numbers that it gave up.
  [[nodiscard]] Result<RecordNumbers> skip_damage();
  // The number of the next record to take, as of the last call.
  std::uint64_t place() const;
  // Deletes the place, so that the log no longer keeps records for this name.
  [[nodiscard]] Result<void> remove();

 private:
  class Impl;
  explicit Consumer(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace varve::arena
