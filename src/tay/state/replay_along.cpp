// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/state/replay_along.hpp"

#include <algorithm>

#include "base/pipeline.hpp"

namespace varve::tay {

namespace {

constexpr std::size_t k_replay_chunk_bytes = std::size_t{64} << 10;

}  // namespace

// Alone, events are judged as they come. Otherwise a worker reads them, and they are judged when
// the pass has put the pieces in order; what an insertion says of its job must last until then.
class ReplayAlong::Collector final : public RecordCollector {
 public:
  Collector(ReplayAlong& owner, std::size_t segment) : owner_(owner), segment_(segment) {}

  bool record(const RecordHeader& header, std::uint64_t offset, ByteSpan payload) override {
    if (!owner_.complete()) {
      return true;
    }
    if (!owner_.alone_ && header.type == static_cast<std::uint8_t>(EventType::inserted)) {
      payload = kept(payload);
    }
    read_event(header, offset, payload, owner_.budget_, events_.emplace_back());
    if (owner_.alone_ && events_.size() == k_event_block) {
      let_go();
    }
    return true;
  }
  void let_go() override {
    if (owner_.alone_) {
      judge();
    }
  }
  void judge() {
    owner_.judge(events_, segment_);
    events_.clear();
  }

 private:
  ByteSpan kept(ByteSpan payload) {
    if (chunks_.empty() || chunks_.back().capacity() - chunks_.back().size() < payload.size()) {
      chunks_.emplace_back().reserve(std::max(payload.size(), k_replay_chunk_bytes));
    }
    Bytes& chunk = chunks_.back();
    chunk.insert(chunk.end(), payload.begin(), payload.end());
    return ByteSpan(chunk).last(payload.size());
  }

  ReplayAlong& owner_;
  std::size_t segment_;
  std::vector<ReplayEvent> events_;
  std::vector<Bytes> chunks_;  // never grow beyond what they reserved
};

ReplayAlong::ReplayAlong(JobTable& jobs, const Budgets& budgets, LogPassOptions& options)
    : judge_(jobs, budgets, false),
      budget_(budgets.event),
      alone_(base::thread_count(options.threads) == 1) {
  options.make_collector = [this](std::size_t segment) {
    return std::make_unique<Collector>(*this, segment);
  };
  options.deliver = [](std::size_t, const LogRun&, RecordCollector* collector) -> Result<bool> {
    static_cast<Collector*>(collector)->judge();
    return true;
  };
}

void ReplayAlong::judge(std::span<const ReplayEvent> events, std::size_t segment) {
  const bool all =
      judge_.judge_all(events, static_cast<std::uint32_t>(segment),
                       [](const ReplayEvent&, std::optional<Refusal> refusal) { return !refusal; });
  if (!all) {
    complete_ = false;
  }
}

}  // namespace varve::tay
