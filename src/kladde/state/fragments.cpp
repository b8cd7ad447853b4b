// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/state/fragments.hpp"

#include <algorithm>

#include "base/assert.hpp"

namespace varve::kladde {

namespace {
constexpr std::size_t k_chunk_fragments = 128;

[[gnu::always_inline]] inline void prefetch_fragments(std::span<const Fragment> fragments) {
  constexpr std::size_t k_cache_line_bytes = 64;
  const auto bytes = std::as_bytes(fragments);
  for (std::size_t at = 0; at < bytes.size(); at += k_cache_line_bytes) {
    __builtin_prefetch(&bytes[at]);
  }
}

// Merges fresh fragments with old ones, both in ascending order.
class FragmentMerge {
 public:
  FragmentMerge(std::span<const Fragment> fresh, FragmentChanges& changes)
      : fresh_(fresh), changes_(changes) {}

  bool has_fresh() const { return !fresh_.empty(); }
  std::uint64_t next_start() const { return has_fresh() ? fresh_.front().start : UINT64_MAX; }
  bool covers(const Fragment& old) const { return old.start < done_; }
  // What replaces the old fragments that were taken since restart().
  std::span<const Fragment> merged() const { return merged_; }
  void restart() { merged_.clear(); }

  // Takes old fragments until no fresh one begins in or before the rest. Returns their number.
  std::size_t take_old(std::span<const Fragment> olds) {
    auto old = olds.begin();
    while (old != olds.end() && (covers(*old) || next_start() < olds.back().end())) {
      if (!covers(*old)) {
        const std::uint64_t start = next_start();
        const auto touched = std::find_if(
            old, olds.end(), [start](const Fragment& one) { return one.end() > start; });
        merged_.insert(merged_.end(), old, touched);
        old = touched;
      }
      cut(*old++);
    }
    return static_cast<std::size_t>(old - olds.begin());
  }
  void take_fresh() {
    add(fresh_.front());
    fresh_ = fresh_.subspan(1);
  }

 private:
  void add(const Fragment& fragment) {
    VARVE_ASSERT(fragment.start >= done_);
    merged_.push_back(fragment);
    changes_.added.push_back(fragment);
    done_ = fragment.end();
  }
  void keep(const Fragment& old, std::uint64_t to) {
    if (std::max<std::uint64_t>(done_, old.start) < to) {
      add(old.clipped(done_, to));
    }
  }
  void cut(const Fragment& old) {
    changes_.removed.push_back(old);
    while (next_start() < old.end()) {
      keep(old, next_start());
      take_fresh();
    }
    keep(old, old.end());
  }

  std::span<const Fragment> fresh_;
  FragmentChanges& changes_;
  std::vector<Fragment> merged_;
  std::uint64_t done_ = 0;  // the end of the last fragment that was added
};

}  // namespace

Fragment Fragment::clipped(std::uint64_t from, std::uint64_t to) const {
  Fragment out = *this;
  const std::uint64_t first = std::max<std::uint64_t>(from, start);
  const std::uint64_t last = std::min(to, end());
  VARVE_ASSERT(first < last);
  out.start = static_cast<std::uint32_t>(first);
  out.size = static_cast<std::uint32_t>(last - first);
  if (has_bytes()) {
    out.address += first - start;
  }
  return out;
}

std::span<const Fragment> FragmentList::chunk(std::size_t i) const {
  if (many_) {
    return many_->chunks[i];
  }
  return {&one_, 1};
}

void FragmentList::assign(std::span<const Fragment> fragments) {
  one_ = {};
  many_.reset();
  if (fragments.size() == 1) {
    one_ = fragments.front();
  } else {
    splice({}, 0, fragments);
  }
}

FragmentList::Position FragmentList::first_ending_behind(std::uint64_t byte) const {
  if (!many_) {
    return {!empty() && one_.end() <= byte ? std::size_t{1} : std::size_t{0}, 0};
  }
  const std::vector<Chunk>& chunks = many_->chunks;
  const auto chunk_at =
      std::partition_point(chunks.begin(), chunks.end(),
                           [&](const Chunk& fragments) { return fragments.back().end() <= byte; });
  if (chunk_at == chunks.end()) {
    return {chunks.size(), 0};
  }
  const auto at =
      std::partition_point(chunk_at->begin(), chunk_at->end(),
                           [&](const Fragment& fragment) { return fragment.end() <= byte; });
  return {static_cast<std::size_t>(chunk_at - chunks.begin()),
          static_cast<std::size_t>(at - chunk_at->begin())};
}

std::size_t FragmentList::count_ending_in(std::uint64_t from, std::uint64_t to) const {
  VARVE_ASSERT(from <= to);
  const Position first = first_ending_behind(from);
  const Position end = first_ending_behind(to);
  std::size_t sum = end.index;
  for (std::size_t i = first.chunk; i < end.chunk; ++i) {
    sum += chunk(i).size();
  }
  return sum - first.index;
}

const Fragment* FragmentList::at(std::uint64_t byte) const {
  if (!many_) {
    return one_.start <= byte && byte < one_.end() ? &one_ : nullptr;
  }
  const Position position = first_ending_behind(byte);
  if (position.chunk >= chunk_count()) {
    return nullptr;
  }
  const Fragment& fragment = chunk(position.chunk)[position.index];
  return fragment.start <= byte ? &fragment : nullptr;
}

void FragmentList::erase(std::uint64_t from, std::uint64_t to, FragmentChanges& changes) {
  changes.removed.clear();
  changes.added.clear();
  for_range(from, to, [&](const Fragment& old) {
    changes.removed.push_back(old);
    if (old.start < from) {
      changes.added.push_back(old.clipped(old.start, from));
    }
    if (old.end() > to) {
      changes.added.push_back(old.clipped(to, old.end()));
    }
  });
  splice(first_ending_behind(from), changes.removed.size(), changes.added);
}

void FragmentList::overlay(std::span<const Fragment> fresh, FragmentChanges& changes) {
  changes.removed.clear();
  changes.added.clear();
  for (FragmentMerge merge(fresh, changes); merge.has_fresh(); merge.restart()) {
    const Position first = first_ending_behind(merge.next_start());
    std::size_t taken = 0;
    if (first.chunk == chunk_count()) {
      while (merge.has_fresh()) {
        merge.take_fresh();
      }
    } else {
      if (first.chunk + 1 < chunk_count()) {
        prefetch_fragments(chunk(first.chunk + 1));
      }
      taken = merge.take_old(chunk(first.chunk).subspan(first.index));
      // The last fresh fragment may reach into the following chunks.
      for (std::size_t i = first.chunk + 1; i < chunk_count() && merge.covers(chunk(i).front());
           ++i) {
        taken += merge.take_old(chunk(i));
      }
    }
    splice(first, taken, merge.merged());
  }
}

// Puts `instead` where `removed_count` fragments from `first` on stood.
void FragmentList::splice(Position first, std::size_t removed_count,
                          std::span<const Fragment> instead) {
  if (!many_) {
    splice_one(first, removed_count, instead);
    return;
  }
  std::vector<Chunk>& chunks = many_->chunks;
  const auto count_out = [&](std::span<const Fragment> gone) {
    many_->count -= gone.size();
    for (const Fragment& fragment : gone) {
      many_->covered -= fragment.size;
    }
  };
  many_->count += instead.size();
  for (const Fragment& fragment : instead) {
    many_->covered += fragment.size;
  }
  if (first.chunk == chunks.size()) {
    first = {chunks.size() - 1, chunks.back().size()};
  }
  // Remove: first what lies in the first chunk, then from the front of those behind it.
  std::size_t left = removed_count;
  Chunk& target = chunks[first.chunk];
  const std::size_t here = std::min(left, target.size() - first.index);
  count_out(std::span(target).subspan(first.index, here));
  // The end of the chunk moves only once.
  const auto place = target.begin() + static_cast<std::ptrdiff_t>(first.index);
  const auto [more, end] = std::ranges::copy(instead.first(std::min(here, instead.size())), place);
  target.insert(target.erase(end, place + static_cast<std::ptrdiff_t>(here)), more, instead.end());
  left -= here;
  std::size_t emptied = 0;
  while (left > 0) {
    Chunk& next = chunks[first.chunk + 1 + emptied];
    const std::size_t gone = std::min(left, next.size());
    count_out(std::span(next).first(gone));
    left -= gone;
    if (gone < next.size()) {
      next.erase(next.begin(), next.begin() + static_cast<std::ptrdiff_t>(gone));
      break;
    }
    ++emptied;
  }
  const auto behind = chunks.begin() + static_cast<std::ptrdiff_t>(first.chunk) + 1;
  chunks.erase(behind, behind + static_cast<std::ptrdiff_t>(emptied));
  tidy(first.chunk);
  if (many_->count <= 1) {
    one_ = many_->count == 1 ? chunks.front().front() : Fragment{};
    many_.reset();
  }
}

// The same while there is at most one fragment.
void FragmentList::splice_one(Position first, std::size_t removed_count,
                              std::span<const Fragment> instead) {
  Chunk all;
  if (!empty()) {
    all.push_back(one_);
  }
  const auto at = all.begin() + static_cast<std::ptrdiff_t>(first.chunk);
  const auto behind = all.erase(at, at + static_cast<std::ptrdiff_t>(removed_count));
  all.insert(behind, instead.begin(), instead.end());
  one_ = all.size() == 1 ? all.front() : Fragment{};
  if (all.size() <= 1) {
    return;
  }
  many_ = std::make_shared<Many>();
  many_->count = all.size();
  for (const Fragment& fragment : all) {
    many_->covered += fragment.size;
  }
  many_->chunks.push_back(std::move(all));
  tidy(0);
}

// Keeps chunks neither empty nor large: splits the chunk, drops it, or joins it with a neighbour.
void FragmentList::tidy(std::size_t index) {
  std::vector<Chunk>& chunks = many_->chunks;
  const auto at = [&](std::size_t i) { return chunks.begin() + static_cast<std::ptrdiff_t>(i); };
  if (chunks[index].size() > 2 * k_chunk_fragments) {
    const Chunk whole = std::move(chunks[index]);
    std::vector<Chunk> parts;
    const std::size_t part_count = whole.size() / k_chunk_fragments;
    for (std::size_t part = 0; part < part_count; ++part) {
      const std::size_t from = whole.size() * part / part_count;
      const std::size_t to = whole.size() * (part + 1) / part_count;
      parts.emplace_back(whole.begin() + static_cast<std::ptrdiff_t>(from),
                         whole.begin() + static_cast<std::ptrdiff_t>(to));
    }
    chunks[index] = std::move(parts.front());
    chunks.insert(at(index + 1), std::make_move_iterator(parts.begin() + 1),
                  std::make_move_iterator(parts.end()));
    return;
  }
  if (chunks[index].empty()) {
    chunks.erase(at(index));
    return;
  }
  if (index + 1 < chunks.size() &&
      chunks[index].size() + chunks[index + 1].size() <= k_chunk_fragments) {
    chunks[index].insert(chunks[index].end(), chunks[index + 1].begin(), chunks[index + 1].end());
    chunks.erase(at(index + 1));
  }
}

}  // namespace varve::kladde
