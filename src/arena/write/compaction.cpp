// SPDX-License-Identifier: MIT OR Apache-2.0
// Replacing the log by its live state (section 13).
#include "arena/codec/generation_name.hpp"
#include "arena/log/consumer_place.hpp"
#include "arena/write/generation_change.hpp"

namespace varve::arena {

namespace {

class Compactor final : public GenerationChange, private PayloadSink {
 public:
  Compactor(Journal::Impl& journal, LiveStateSource& source)
      : GenerationChange(journal), source_(source) {}

 private:
  Result<void> check_hidden_frames() override { return look_behind_ends({}, SIZE_MAX); }

  Result<void> frozen() override VARVE_REQUIRES(journal_.tail_mutex) {
    if (journal_.count_records()) {  // a log that cannot be counted may still be compacted
      end_number_ = journal_.first_number + *journal_.records;
    }
    if (journal_.map.store_is_arena) {  // the state is no substitute for a record not yet taken
      const NumberedLog log{journal_.path,
                            journal_.generation,
                            journal_.first_number + journal_.start.ordinal,
                            {*old_, geometry(), carried_.segment, journal_.first_number},
                            {}};
      VARVE_TRY(
          fence_before_trim(*journal_.map.arena, log, end_number_.value_or(UINT64_MAX), false));
    }
    return source_.freeze(journal_.end_locked());
  }

  std::string new_name(std::uint64_t process, std::uint64_t nanos) const override {
    const std::string& old = report_.old_generation;
    // While the numbers are ahead of the clock, the time must still tell this compaction from one
    // that a restore has undone.
    constexpr std::uint64_t k_spread_ns = std::uint64_t{1} << 32;
    const std::uint64_t lowest = first_record_number(renumbered_generation_name(old, 0, 0));
    if (nanos < lowest) {
      nanos = lowest + static_cast<std::uint64_t>(journal_.environment.now_ns()) % k_spread_ns;
    }
    return end_number_ ? compacted_generation_name(old, *end_number_, process, nanos)
                       : renumbered_generation_name(old, process, nanos);
  }

  // Steps 2 and 3.
  Result<void> fill() override {
    VARVE_TRY(begin_writer(0));
    return source_.write(*this);
  }

  Result<void> add(std::span<const std::byte> payload) override {
    if (payload.empty() || payload.size() > k_max_payload_bytes) {
      return fail(ErrorCode::limit, "payload-size", "a payload must have 1 to 52428800 bytes");
    }
    frame_.clear();
    append_frame(payload, 0, frame_);
    VARVE_TRY(add_frame(frame_));
    ++report_.frames_of_state;
    return {};
  }

  Result<void> verify() override {
    VARVE_TRY(read_back([&](const StoredFrame& frame) { return source_.confirm(frame.payload); }));
    VARVE_TRY(source_.confirmed());
    return catch_up();
  }

  Result<void> carry(const StoredFrame& frame, base::Bytes& bytes) override {
    VARVE_ASSIGN(const auto changed, source_.carry(frame.payload));
    if (changed) {
      append_frame(base::as_bytes(*changed), 0, bytes);
    } else {
      append_stored_frame(frame.header, frame.data, bytes);
    }
    return {};
  }

  LiveStateSource& source_;
  std::optional<std::uint64_t> end_number_;  // of the old log when it was frozen
  base::Bytes frame_;
};

}  // namespace

Result<std::unique_lock<std::mutex>> Journal::Impl::begin_compaction() {
  VARVE_TRY(writer_guard.check());
  std::unique_lock one_at_a_time(compaction_mutex, std::try_to_lock);
  if (!one_at_a_time.owns_lock()) {
    return fail(ErrorCode::locked, "locked", "another compaction is already running", path);
  }
  return one_at_a_time;
}

Result<CompactionReport> Journal::Impl::compact(LiveStateSource& source) {
  VARVE_ASSIGN(const auto one_at_a_time, begin_compaction());
  return Compactor(*this, source).run();
}

Result<CompactionReport> Journal::compact(LiveStateSource& source) {
  return impl_->compact(source);
}

}  // namespace varve::arena
