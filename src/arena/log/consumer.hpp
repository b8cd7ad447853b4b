// SPDX-License-Identifier: MIT OR Apache-2.0
// A reader of a bare log whose place the log keeps, by name: the inside of varve::Consumer.
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "varve/arena_reader.hpp"

namespace varve::arena {

// Takes each record at least once, and only once it is durable. It works in any process, with or
// without a running writer, and needs write access to its files in the log's directory
// `consumers`. One thread at a time.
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
  // As open(), but a new consumer takes only the records that are appended from now on. An existing
  // one continues at its place.
  [[nodiscard]] static Result<std::unique_ptr<Consumer>> open_at_end(io::FileSystem& files,
                                                                     const std::string& path,
                                                                     const std::string& name);
  ~Consumer();
  Consumer(const Consumer&) = delete;
  Consumer& operator=(const Consumer&) = delete;

  // The next `limit` records from the place on. There are fewer only at the end of the log, before
  // damage, if they would take more than 16 MiB of memory, or while drops keep replacing the log's
  // files. If there are none, polls for up to `wait`. They are valid until the next read.
  //
  // Without a commit(), the next call with the same `limit` returns the same records, even if more
  // have been appended.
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
  // Deletes the place, so that the log no longer keeps records for this name. This also works
  // after the error consumer-place.
  [[nodiscard]] Result<void> remove();

 private:
  class Impl;
  explicit Consumer(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace varve::arena
