// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/commands/append_groups.hpp"

#include <algorithm>

#include "jss/payload/row_identity.hpp"
#include "jss/write/whole_blocks.hpp"

namespace varve::jss {

Result<std::optional<Event>> AnyLineParser::parse(std::string_view line, std::int64_t default_time,
                                                  CidChecks* deferred) {
  // The form of the previous line is tried first, so that most lines are parsed once.
  if (!reads_stream_ || !stream_parser_.recognizes(line)) {
    auto event = parser_.parse(line, default_time);
    reads_stream_ = !event && stream_parser_.recognizes(line);
    if (!reads_stream_) {
      VARVE_TRY(event);
      return *event;
    }
  }
  return stream_parser_.take(deferred);
}

const char* AnyLineParser::warning(const Event& row) const {
  if (!reads_stream_ && (parser_.breach() != nullptr || parser_.is_from_cat())) {
    // A copy keeps odd times in silence, except for these: the years 2001 to 2286 in milliseconds.
    const bool is_in_ms =
        row.witnessed_at >= 1'000'000'000'000 && row.witnessed_at < 10'000'000'000'000;
    return parser_.breach() == nullptr && is_in_ms
               ? "the time seems to be in milliseconds, but is read as microseconds since 1970; "
                 "pandas keeps the unit with read_json(..., convert_dates=False)"
               : parser_.breach();
  }
  if (is_commit(row.kind) && row.collection.empty()) {
    return R"(the commit has no "collection", so it is in no table)";
  }
  if (is_commit(row.kind) && row.rkey.empty()) {
    return R"(the commit has no "rkey", so it replaces the account's previous record without one)";
  }
  // A time since 1973, if it is read in seconds or milliseconds, or in nanoseconds.
  const auto has_other_unit = [](std::int64_t time) {
    return (time >= 100'000'000 && time < 100'000'000'000'000) || time >= 100'000'000'000'000'000;
  };
  if (has_other_unit(row.witnessed_at) || has_other_unit(row.indexed_at)) {
    return "the time seems to be in seconds, milliseconds or nanoseconds, but is read as "
           "microseconds since 1970";
  }
  return reads_stream_ && stream_parser_.unknown_key()
             ? "keys that a stream does not have are left out"
             : nullptr;
}

struct BlockGroups::Worker {
  explicit Worker(StreamLineParser::UnknownKeys keys) : parser(keys) {}

  AnyLineParser parser;
  base::ZstdEncoder encoder{k_compression_level};
  base::Bytes body;
};

class BlockGroups::Group final : public model::LineGroup {
 public:
  explicit Group(BlockGroups& owner) : owner_(owner) {}

  void begin(std::uint64_t lines_ahead) override {
    expected_seq_ = owner_.block_writer_.next_seq() + lines_ahead;
    default_time_ = owner_.clock_.now_us();
    ready_ = false;
  }

  void prepare(std::span<const std::string_view> lines, unsigned worker) override {
    std::unique_ptr<Worker>& own = owner_.workers_[worker];
    if (!own) {
      own = std::make_unique<Worker>(owner_.unknown_keys_);
    }
    rows_.clear();
    warnings_.clear();
    streamed_.clear();
    ResyncTracker resyncs;
    CidChecks cids;
    std::uint64_t next_seq = 0;
    for (std::size_t line = 0; line < lines.size(); ++line) {
      auto event = own->parser.parse(lines[line], default_time_, &cids).value_or(std::nullopt);
      if (!event) {
        return;
      }
      if (line == 0) {
        numbered_ = event->seq == 0;
        next_seq = numbered_ ? expected_seq_ : event->seq;
      }
      event->seq = event->seq != 0 ? event->seq : next_seq;
      if (own->parser.reads_stream()) {
        resyncs.mark(*event);
        streamed_.push_back(ImportKeys::of(*event));
      }
      if (next_seq == 0 || event->seq < next_seq || rows_.append(*event)) {
        return;
      }
      next_seq = event->seq + 1;
      const char* const breach = own->parser.warning(*event);
      if (breach != nullptr && std::ranges::count(warnings_, breach, &Warning::text) == 0) {
        warnings_.push_back({line, breach});
      }
    }
    if (!cids.all_match()) {
      return;  // the lines are appended one by one, which finds the wrong one
    }
    press_block(rows_, own->encoder, own->body, block_);
    ready_ = streamed_.empty() || streamed_.size() == lines.size();
  }

  Result<bool> append() override {
    if (!ready_ || (numbered_ && expected_seq_ != owner_.block_writer_.next_seq())) {
      return false;
    }
    return owner_.append_block(block_, rows_.columns(), streamed_);
  }

  std::span<const Warning> warnings() const override { return warnings_; }

 private:
  BlockGroups& owner_;
  std::uint64_t expected_seq_ = 0;  // of the first row, if no line before it leaves a gap
  std::int64_t default_time_ = 0;
  bool numbered_ = false;  // the first row got expected_seq_
  bool ready_ = false;
  BlockBuilder rows_;
  PressedBlock block_;
  std::vector<ImportKeys> streamed_;
  std::vector<Warning> warnings_;
};

BlockGroups::BlockGroups(Writer& writer, io::Environment& environment,
                         StreamLineParser::UnknownKeys keys)
    : block_writer_(writer), clock_(environment), unknown_keys_(keys) {}
BlockGroups::~BlockGroups() = default;

std::size_t BlockGroups::group_lines() const { return WholeBlocks::block_rows(block_writer_); }

std::unique_ptr<model::LineGroup> BlockGroups::make_group(unsigned workers) {
  if (workers_.empty()) {
    workers_.resize(workers);
  }
  return std::make_unique<Group>(*this);
}

}  // namespace varve::jss
