// SPDX-License-Identifier: MIT OR Apache-2.0
// Turns the lines of `append` into rows, and groups of them into compressed blocks on several
// threads.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "jss/codec/press.hpp"
#include "jss/commands/import_ledger.hpp"
#include "jss/payload/stream_line.hpp"
#include "model/bulk_appender.hpp"
#include "varve/jss.hpp"

namespace varve::jss {

// Parses a line in any accepted form. One per thread.
class AnyLineParser {
 public:
  explicit AnyLineParser(StreamLineParser::UnknownKeys keys) : stream_parser_(keys) {}

  // The row, valid until the next call; nullopt for a stream's notice. See StreamLineParser::take()
  // for `deferred`.
  Result<std::optional<Event>> parse(std::string_view line, std::int64_t default_time,
                                     CidChecks* deferred = nullptr);
  // Whether the last line was a stream's.
  bool reads_stream() const { return reads_stream_; }
  // What is questionable about the last row, or nullptr.
  const char* warning(const Event& row) const;

 private:
  EventLineParser parser_;
  StreamLineParser stream_parser_;
  bool reads_stream_ = false;
};

class BlockGroups : public model::BulkAppender {
 public:
  // The references outlive the object.
  BlockGroups(Writer& writer, io::Environment& environment, StreamLineParser::UnknownKeys keys);
  ~BlockGroups() override;

  std::size_t group_lines() const override;
  std::unique_ptr<model::LineGroup> make_group(unsigned workers) override;

 private:
  // As LineGroup::append(). `streamed` has the keys of all rows if they came from a stream, and is
  // otherwise empty.
  virtual Result<bool> append_block(const PressedBlock& block, const BlockColumns& rows,
                                    std::span<const ImportKeys> streamed) = 0;

  class Group;
  struct Worker;

  Writer& block_writer_;
  io::Environment& clock_;
  StreamLineParser::UnknownKeys unknown_keys_;
  std::vector<std::unique_ptr<Worker>> workers_;  // each is made by its first use
};

}  // namespace varve::jss
