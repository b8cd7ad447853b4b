// SPDX-License-Identifier: MIT OR Apache-2.0
#pragma once

#include <memory>
#include <string>

#include "varve/arena_reader.hpp"

namespace varve::arena {

class ConsumerBatch;
struct EngineCalls;
struct StoreMap;

struct BareReader {
  // As LogReader::open(), for a caller that has checked that the log is bare. Without `engine`
  // it cannot decrypt, and so links no cipher (arena/read/engine_calls.hpp).
  static Result<std::unique_ptr<LogReader>> open(io::FileSystem& files, const std::string& path,
                                                 const ReaderOptions& options,
                                                 const EngineCalls* engine = nullptr);
  // A durable reader of the bare log that the caller has just mapped.
  static Result<std::unique_ptr<LogReader>> open_mapped(io::FileSystem& files, StoreMap map);
  // As open(), for the log's own writer. This reader never syncs, nor waits for a sync.
  static Result<std::unique_ptr<LogReader>> open_for_writer(io::FileSystem& files,
                                                            const std::string& path);

  // Of the records that the reader would return now.
  static Result<RecordNumbers> numbers(LogReader& reader);
  // As LogReader::read_batch(), but continues up to `limit`, the end of the log, damage, or the
  // bound of `batch`. The records are valid until that or the reader is used again.
  // ErrorCode::locked (changing) if the generation was replaced since the reader's last call.
  static Result<std::span<const NumberedRecord>> gather(LogReader& reader, std::uint64_t number,
                                                        std::size_t limit,
                                                        std::chrono::milliseconds wait,
                                                        ConsumerBatch& batch);
  // The next read does not check that it continues the last one (the reason "truncated").
  static void forget_last_read(LogReader& reader);
};

}  // namespace varve::arena
