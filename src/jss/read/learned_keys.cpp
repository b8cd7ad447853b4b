// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/read/learned_keys.hpp"

#include <algorithm>
#include <utility>

#include "io/same_state.hpp"
#include "jss/index/index_keys.hpp"

namespace varve::jss {

namespace {

constexpr std::uint64_t k_max_learned_bytes = std::uint64_t{64} << 20;
// The keys of accounts are few, and every page of the explorer needs all of them.
constexpr std::uint64_t k_max_bytes_with_commits = k_max_learned_bytes / 4 * 3;

BlockKeys keys_of_block(const BlockColumns& block, std::uint64_t stamp, bool with_commits) {
  BlockKeys out{.stamp = stamp, .rows = block.rows, .has_commits = with_commits};
  std::vector<IndexKey> keys;
  for (std::uint32_t row = 0; row < block.rows; ++row) {
    out.min_witnessed_at = std::min(out.min_witnessed_at, block.witnessed_at[row]);
    out.max_witnessed_at = std::max(out.max_witnessed_at, block.witnessed_at[row]);
    if (with_commits || !is_commit(block.kind[row])) {
      append_index_keys(block, row, {INT64_MIN, INT64_MAX}, keys);
    }
  }
  out.hashes.resize(keys.size());
  std::ranges::transform(keys, out.hashes.begin(),
                         [](IndexKey key) { return static_cast<std::uint32_t>(key.hash); });
  std::ranges::sort(out.hashes);
  return out;
}

std::uint64_t learned_bytes(const BlockKeys* keys) {
  return keys == nullptr ? 0 : 2 * sizeof *keys + keys->hashes.size() * sizeof(std::uint32_t);
}

}  // namespace

bool LearnedKeys::Segment::is(const Member& member) const {
  return state == member.head.state &&
         (state == SegmentState::active ? identity.same_object(member.identity)
                                        : io::same_state(identity, member.identity));
}

KnownBlocks LearnedKeys::of(const Member& member) const {
  Segments& known = segments_.get();
  const base::MutexLock lock(known.mutex);
  const auto found = known.by_label.find(member.label);
  return found != known.by_label.end() && found->second.is(member) ? found->second.blocks
                                                                   : KnownBlocks();
}

void LearnedKeys::prepare(const Member& member, const Member& oldest) {
  Segments& known = segments_.get();
  const base::MutexLock lock(known.mutex);
  while (!known.by_label.empty() && known.by_label.begin()->first < oldest.label) {
    known.bytes -= known.by_label.begin()->second.bytes;
    known.by_label.erase(known.by_label.begin());
  }
  if (Segment& segment = known.by_label[member.label]; !segment.is(member)) {
    known.bytes -= segment.bytes;
    segment = {member.identity, member.head.state, {}, 0};
  }
}

void LearnedKeys::learn(const Member& member, std::uint32_t number, const BlockColumns& block,
                        std::uint64_t stamp, bool with_commits) {
  Segments& known = segments_.get();
  {
    const base::MutexLock lock(known.mutex);
    with_commits = with_commits && known.bytes < k_max_bytes_with_commits;
  }
  auto keys = std::make_shared<const BlockKeys>(keys_of_block(block, stamp, with_commits));
  const base::MutexLock lock(known.mutex);
  const auto found = known.by_label.find(member.label);
  if (found == known.by_label.end() || !found->second.is(member) ||
      known.bytes + learned_bytes(keys.get()) > k_max_learned_bytes) {
    return;
  }
  Segment& segment = found->second;
  segment.blocks.resize(std::max<std::size_t>(segment.blocks.size(), number + 1));
  std::shared_ptr<const BlockKeys>& kept = segment.blocks[number];
  if (kept && kept->stamp == stamp && !with_commits) {
    return;  // another scan has learned as much meanwhile, or more
  }
  known.bytes = known.bytes + learned_bytes(keys.get()) - learned_bytes(kept.get());
  segment.bytes = segment.bytes + learned_bytes(keys.get()) - learned_bytes(kept.get());
  kept = std::move(keys);
}

}  // namespace varve::jss
