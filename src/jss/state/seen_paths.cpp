// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/state/seen_paths.hpp"

#include <algorithm>
#include <bit>
#include <string>
#include <utility>

namespace varve::jss {

namespace {

// About 25,000 paths, which the processor's cache holds.
constexpr std::uint64_t k_path_window_bytes = std::uint64_t{2} << 20;
// About 70 minutes. The ring takes at most 1/32 of the memory.
constexpr std::uint64_t k_max_time_bits = std::uint64_t{1} << 22;
constexpr int k_time_bit_shift = 10;  // from microseconds

// | rkey size (1) | rkey | DID |, valid until the thread's next call.
std::string_view seen_key(const FoldFields& row) {
  thread_local std::string buffer;
  const std::size_t size = 1 + row.rkey.size() + row.did.size();
  if (buffer.size() < size) {
    buffer.resize(size);
  }
  char* const to = buffer.data();
  to[0] = static_cast<char>(row.rkey.size());
  base::copy_bytes(to + 1, row.rkey.data(), row.rkey.size());
  base::copy_bytes(to + 1 + row.rkey.size(), row.did.data(), row.did.size());
  return {to, size};
}

std::string_view rkey_of_seen_key(std::string_view key) {
  return key.substr(1, static_cast<unsigned char>(key[0]));
}

void widen_to(WitnessedRange& range, std::int64_t time_us) {
  range = {std::min(range.first_us, time_us), std::max(range.last_us, time_us)};
}

}  // namespace

bool SeenPaths::Forgotten::may_have(std::string_view rkey) const {
  const auto range = punctual_range(rkey);
  return range && starts.contains(range->first_us);
}

SeenPaths::SeenPaths(bool reverse, std::uint64_t memory_bytes)
    : reverse_(reverse),
      min_window_bytes_(memory_bytes == UINT64_MAX
                            ? memory_bytes
                            : std::min(memory_bytes / 4, k_path_window_bytes)),
      max_window_bytes_(min_window_bytes_),
      remembered_times_(
          std::bit_floor(std::clamp<std::uint64_t>(memory_bytes / 4, 1, k_max_time_bits))) {}

std::size_t SeenPaths::time_bit(const WitnessedRange& range) const {
  return (static_cast<std::uint64_t>(range.first_us) >> k_time_bit_shift) &
         (remembered_times_.size() - 1);
}

bool SeenPaths::may_remember(const std::optional<WitnessedRange>& range) const {
  return !range || remembered_times_[time_bit(*range)];
}

SeenPaths::Seen SeenPaths::add(const FoldFields& row, std::int64_t witnessed_at) {
  const std::uint64_t seq = std::max<std::uint64_t>(row.seq, 1);  // 0 stands for an absent key
  if (reverse_ && accounts_.find(row.did) != 0) {
    return Seen::yes;
  }
  if (row.role == FoldRole::account_end) {
    accounts_.raise(row.did, seq);
    return Seen::no;
  }
  const std::string_view key = seen_key(row);
  const auto range = punctual_range(row.rkey);
  Seen seen = Seen::no;
  if ((may_remember(range) && paths_.find(key) != 0) || (range && window_.find(key) != 0)) {
    seen = Seen::yes;
  } else if (range && forgotten_starts_.contains(range->first_us)) {
    seen = Seen::perhaps;
  }
  const bool is_record = row.role == FoldRole::record;
  if (seen == Seen::no && is_record && range && range->contains(witnessed_at)) {
    window_.raise(key, seq);
    if (window_.memory_bytes() > max_window_bytes_) {
      forget(witnessed_at);
    }
  } else if (reverse_ ? seen != Seen::yes : seen != Seen::no || is_record) {
    // Backwards, only the newest row of a path counts. Forwards, the deletion of a record that the
    // pass has not met ends nothing.
    paths_.raise(key, seq);
    if (range) {
      remembered_times_[time_bit(*range)] = true;
    }
  }
  return seen;
}

bool SeenPaths::is_ended(const FoldFields& record) const {
  return accounts_.find(record.did) > record.seq ||
         (may_remember(punctual_range(record.rkey)) && paths_.find(seen_key(record)) > record.seq);
}

void SeenPaths::forget(std::int64_t now_us) {
  Forgotten dropped;
  const base::HighestByKey before = std::exchange(window_, base::HighestByKey());
  before.for_each([&](std::string_view key, std::uint64_t seq) {
    const WitnessedRange range = *punctual_range(rkey_of_seen_key(key));
    if (reverse_ ? range.first_us <= now_us : range.last_us >= now_us) {
      window_.raise(key, seq);
      return;
    }
    widen_to(dropped.starts, range.first_us);
    widen_to(forgotten_starts_, range.first_us);
    dropped.first_seq = std::min(dropped.first_seq, seq);
    dropped.last_seq = std::max(dropped.last_seq, seq);
  });
  if (window_.size() != before.size()) {
    forgotten_.push_back(dropped);
  }
  // Each path is then copied only a few times, however many lie within 12 seconds.
  max_window_bytes_ = std::max<std::uint64_t>(min_window_bytes_, 2 * window_.memory_bytes());
}

}  // namespace varve::jss
