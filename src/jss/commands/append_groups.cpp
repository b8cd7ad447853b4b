// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/commands/append_groups.hpp"

#include <algorithm>

#include "jss/payload/event_line.hpp"
#include "jss/payload/stream_line.hpp"
#include "jss/write/whole_blocks.hpp"

namespace varve::jss {

struct BlockGroups::Worker {
  // The row of a line in any of the accepted forms; nullopt if it is none.
  std::optional<Event> parse(std::string_view line, std::int64_t default_time) {
    if (!reads_stream || !stream_parser.recognizes(line)) {
      const auto event = parser.parse(line, default_time);
      reads_stream = !event && stream_parser.recognizes(line);
      if (!reads_stream) {
        return event ? std::optional(*event) : std::nullopt;
      }
    }
    return stream_parser.take().value_or(std::nullopt);
  }

  EventLineParser parser;
  StreamLineParser stream_parser;
  bool reads_stream = false;  // the form of the previous line is tried first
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
      own = std::make_unique<Worker>();
    }
    rows_.clear();
    warnings_.clear();
    std::uint64_t next_seq = 0;
    for (std::size_t line = 0; line < lines.size(); ++line) {
      auto event = own->parse(lines[line], default_time_);
      if (!event) {
        return;
      }
      if (line == 0) {
        numbered_ = event->seq == 0;
        next_seq = numbered_ ? expected_seq_ : event->seq;
      }
      event->seq = event->seq != 0 ? event->seq : next_seq;
      if (next_seq == 0 || event->seq < next_seq || rows_.append(*event)) {
        return;
      }
      next_seq = event->seq + 1;
      const char* const breach = own->reads_stream ? nullptr : own->parser.breach();
      if (breach != nullptr && std::ranges::count(warnings_, breach, &Warning::text) == 0) {
        warnings_.push_back({line, breach});
      }
    }
    press_block(rows_, own->encoder, own->body, block_);
    ready_ = true;
  }

  Result<bool> append() override {
    if (!ready_ || (numbered_ && expected_seq_ != owner_.block_writer_.next_seq())) {
      return false;
    }
    VARVE_ASSIGN(const bool appended, WholeBlocks::append(owner_.block_writer_, block_));
    if (appended) {
      owner_.appended_up_to(block_.entry.max_witnessed_at);
    }
    return appended;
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
  std::vector<Warning> warnings_;
};

BlockGroups::BlockGroups(Writer& writer, io::Environment& environment)
    : block_writer_(writer), clock_(environment) {}
BlockGroups::~BlockGroups() = default;

std::size_t BlockGroups::group_lines() const { return WholeBlocks::block_rows(block_writer_); }

std::unique_ptr<model::LineGroup> BlockGroups::make_group(unsigned workers) {
  if (workers_.empty()) {
    workers_.resize(workers);
  }
  return std::make_unique<Group>(*this);
}

}  // namespace varve::jss
