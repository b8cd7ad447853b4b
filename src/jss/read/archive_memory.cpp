// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/read/archive_memory.hpp"

#include <algorithm>
#include <utility>

#include "io/same_state.hpp"
#include "jss/codec/segment_summary.hpp"
#include "jss/read/block_reader.hpp"

namespace varve::jss {

namespace {

constexpr std::size_t k_most_names = 256;  // of one frame
// Blooms are sized for a multiple of this many DIDs, so that few sizes have to be worked out.
constexpr std::uint64_t k_bloom_step = 256;

bool facts_admit(const FrameFacts& facts, const RowFilter& filter) {
  const auto kinds = static_cast<KindMask>(facts.kinds & filter.kinds());
  if (kinds == 0) {
    return false;
  }
  // Markers pass each filter of collections, and so do commits without one.
  return filter.collections().empty() || (kinds & ~k_commit_kinds) != 0 || !facts.names_known ||
         facts.nameless_commits || std::ranges::any_of(facts.names, [&](const std::string& name) {
           return filter.collections().matches(name);
         });
}

std::uint64_t bytes_of(const FrameFacts& facts) {
  std::uint64_t bytes = sizeof facts + facts.did_bloom.size();
  for (const std::string& name : facts.names) {
    bytes += sizeof(std::string) + name.size();
  }
  return bytes;
}

void learn(const BlockColumns& columns, BlockSummary& summary, FrameFacts& facts) {
  summary.summarize(columns);
  facts.decodes = true;
  facts.entry = summary.entry();
  for (std::uint32_t row = 0; row < columns.rows; ++row) {
    const auto kind = static_cast<KindMask>(1U << columns.kind[row]);
    facts.kinds |= kind;
    facts.nameless_commits = facts.nameless_commits ||
                             ((kind & k_commit_kinds) != 0 && columns.collection.at(row).empty());
  }
  facts.names_known = summary.names().size() <= k_most_names;
  for (const BlockSummary::Name& name : summary.names()) {
    if (facts.names_known && name.rows != 0) {
      facts.names.emplace_back(name.text);
    }
  }
  const DidTable& dids = summary.dids();
  BloomBuilder bloom(
      bloom_parameters((dids.size() + k_bloom_step - 1) / k_bloom_step * k_bloom_step));
  for (std::uint32_t i = 0; i < dids.size(); ++i) {
    bloom.insert(dids.key(i));
  }
  bloom.marshal(facts.did_bloom);
}

}  // namespace

std::vector<std::uint32_t> select_frames(const FrameList& frames, const RowQuery& query) {
  std::vector<std::uint32_t> out;
  for (std::uint32_t i = 0; i < frames.size(); ++i) {
    const FrameFacts& facts = *frames[i];
    if (!facts.decodes ||
        (skip_by_entry(facts.entry, query) == SkipReason::none &&
         facts_admit(facts, query.filter) &&
         (!query.filter.has_dids() || bloom_admits(facts.did_bloom, query.filter)))) {
      out.push_back(i);
    }
  }
  return out;
}

std::shared_ptr<const Footer> ArchiveMemory::footer(const Member& member) const {
  Footers& known = footers_.get();
  const base::MutexLock lock(known.mutex);
  const auto found = known.by_name.find(member.label);
  return found != known.by_name.end() && io::same_state(found->second.identity, member.identity)
             ? found->second.footer
             : nullptr;
}

void ArchiveMemory::keep_footer(const Member& member, std::shared_ptr<const Footer> footer) {
  Footers& known = footers_.get();
  const base::MutexLock lock(known.mutex);
  if (const auto old = known.by_name.find(member.label); old != known.by_name.end()) {
    known.bytes -= held_bytes(*old->second.footer);
    known.by_name.erase(old);
  }
  const std::uint64_t bytes = held_bytes(*footer);
  if (bytes <= max_bytes_ - known.bytes) {
    known.bytes += bytes;
    known.by_name.emplace(member.label, KeptFooter{member.identity, std::move(footer)});
  }
}

void ArchiveMemory::forget_footers_before(const Member& oldest) {
  Footers& known = footers_.get();
  const base::MutexLock lock(known.mutex);
  while (!known.by_name.empty() && known.by_name.begin()->first < oldest.label) {
    known.bytes -= held_bytes(*known.by_name.begin()->second.footer);
    known.by_name.erase(known.by_name.begin());
  }
}

Result<FrameList> ArchiveMemory::frames(const OpenSegment& segment, const SegmentWalk& walk,
                                        std::uint64_t max_memory_bytes) {
  Frames& known = frames_.get();
  const base::MutexLock lock(known.mutex);
  const SegmentFile& file = *segment.file;
  if (known.name != file.name() || !known.identity.same_object(file.identity())) {
    known.forget(0);
    known.name = file.name();
  }
  const bool untouched = io::same_state(known.identity, file.identity());
  BlockReader reader(max_memory_bytes);
  Block block;
  BlockSummary summary;
  for (std::size_t i = 0; i < walk.frames.size(); ++i) {
    const FrameRef& frame = walk.frames[i];
    const bool same_place = i < known.list.size() && known.list[i]->frame.offset == frame.offset &&
                            known.list[i]->frame.frame_bytes == frame.frame_bytes;
    if (same_place && untouched) {
      continue;
    }
    VARVE_ASSIGN(const std::uint64_t stamp, read_frame_stamp(file, frame));
    if (same_place && known.list[i]->stamp == stamp) {
      continue;
    }
    known.forget(i);  // the segment was cut there, and written anew
    auto facts = std::make_shared<FrameFacts>();
    facts->frame = frame;
    facts->stamp = stamp;
    VARVE_ASSIGN(const auto fault, reader.read(segment, frame, i, block));
    if (!fault) {
      learn(block.columns, summary, *facts);
      facts->body_bytes = block.body.size();
    }
    known.keep(std::move(facts), max_bytes_);
  }
  known.identity = file.identity();
  // A look that began earlier sees fewer of them.
  return FrameList(known.list.begin(),
                   known.list.begin() + static_cast<std::ptrdiff_t>(walk.frames.size()));
}

void ArchiveMemory::Frames::forget(std::size_t from) {
  while (list.size() > from) {
    bytes -= bytes_of(*list.back());
    list.pop_back();
  }
}

void ArchiveMemory::Frames::keep(std::shared_ptr<FrameFacts> facts, std::uint64_t max_bytes) {
  if (bytes + bytes_of(*facts) > max_bytes) {
    // Its bounds are worth their few bytes still.
    facts->did_bloom = {};
    facts->names = {};
    facts->names_known = false;
  }
  bytes += bytes_of(*facts);
  list.push_back(std::move(facts));
}

}  // namespace varve::jss
