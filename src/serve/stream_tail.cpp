// SPDX-License-Identifier: MIT OR Apache-2.0
#include "serve/stream_tail.hpp"

#include <algorithm>
#include <utility>

#include "base/start_thread.hpp"
#include "jss/read/tail.hpp"

namespace varve::serve {

namespace {

// The time of a directory or file is coarse: a change right after a look may leave it as it was, so
// that some more looks follow each change.
constexpr int k_looks_after_change = 2;

jss::WalkOptions live_walk(std::uint64_t from) {
  jss::WalkOptions options;
  options.policy = jss::WalkPolicy::strict;
  options.from = from;
  options.live = true;
  return options;
}

}  // namespace

StreamTail::~StreamTail() {
  thread_.request_stop();
  news_.notify_all();
}

Result<void> StreamTail::start() {
  {
    const std::lock_guard lock(look_mutex_);
    VARVE_TRY(look(Listing::always));
  }
  auto started = base::start_thread([this](const std::stop_token& stop) {
    std::mutex idle;
    std::condition_variable_any wake;
    for (;;) {
      {
        std::unique_lock lock(idle);
        wake.wait_for(lock, stop, options_.poll, [] { return false; });
      }
      if (stop.stop_requested()) {
        return;
      }
      const std::lock_guard lock(look_mutex_);
      note(look(Listing::unless_only_appended));
    }
  });
  VARVE_ASSIGN(thread_, std::move(started));
  return {};
}

Result<StreamTail::View> StreamTail::look_now() {
  for (;;) {
    const std::uint64_t before = looks_asked_for_;
    {
      const std::lock_guard lock(look_mutex_);
      // One that began while this caller waited for the mutex will do: each may have to sync.
      if (looks_asked_for_ == before) {
        ++looks_asked_for_;
        looks_due_ = std::max(looks_due_, 1);
        note(look(Listing::always));
      }
      if (!failing_since_) {
        return view();
      }
      const std::lock_guard held(mutex_);
      if (error_) {
        return std::unexpected(*error_);
      }
    }
    // A look may meet a header that is being written; it fails only if that lasts.
    std::this_thread::sleep_for(options_.poll);
  }
}

StreamTail::View StreamTail::view() const {
  const std::lock_guard lock(mutex_);
  return {segments_, next_seq_, lineage_};
}

StreamTail::News StreamTail::next(std::uint64_t lineage, std::uint64_t seq,
                                  std::chrono::milliseconds wait) {
  std::unique_lock lock(mutex_);
  news_.wait_for(lock, wait, [&] { return seq < next_seq_ || error_ || lineage != lineage_; });
  News out;
  if (lineage != lineage_) {
    out.kind = News::Kind::replaced;
    return out;
  }
  if (seq < kept_from_) {
    out.kind = News::Kind::behind;
    return out;
  }
  const auto found =
      std::ranges::partition_point(kept_, [&](const auto& block) { return block->last_seq < seq; });
  if (found != kept_.end()) {
    out.kind = News::Kind::block;
    out.block = *found;
  } else if (error_) {
    out.kind = News::Kind::failed;
    out.error = error_;
  }
  return out;
}

void StreamTail::note(const Result<void>& looked) {
  const auto now = std::chrono::steady_clock::now();
  if (looked) {
    failing_since_.reset();
  } else if (!failing_since_) {
    failing_since_ = now;
  }
  const bool failed = failing_since_ && now - *failing_since_ >= options_.patience;
  {
    const std::lock_guard lock(mutex_);
    error_ = failed ? std::optional(looked.error()) : std::nullopt;
  }
  if (failed) {
    news_.notify_all();
  }
}

Result<bool> StreamTail::changed() {
  VARVE_ASSIGN(const io::FileIdentity directory, archive_.directory_now());
  bool news = !directory.same_object(directory_) ||
              directory.modified_ns != directory_.modified_ns || failing_since_;
  directory_ = directory;
  if (current_) {
    VARVE_ASSIGN(const io::FileIdentity now, current_->file->file().identity());
    news =
        news || now.size_bytes != current_->file->size() || now.modified_ns != current_changed_ns_;
    current_changed_ns_ = now.modified_ns;
  }
  if (news) {
    looks_due_ = 1 + k_looks_after_change;
  }
  looks_due_ = std::max(looks_due_ - 1, -1);
  return looks_due_ >= 0;
}

// Whether the listing still holds, except for the end of the active segment that is being read.
Result<bool> StreamTail::is_only_appended(const jss::Archive& listed) const {
  if (failing_since_ || !current_ || current_->head.state != jss::SegmentState::active ||
      !archive_.has_same_members(listed) || listed.members().back().name != last_->name) {
    return false;
  }
  VARVE_ASSIGN(const auto named, archive_.identity_of(last_->name));
  return named && named->same_object(current_->file->identity()) && named->size_bytes >= offset_;
}

Result<void> StreamTail::look(Listing listing) {
  VARVE_ASSIGN(const bool worth_it, changed());
  if (!worth_it) {
    return {};
  }
  StreamSegments before;
  {
    const std::lock_guard lock(mutex_);
    before = segments_;
  }
  if (before && listing == Listing::unless_only_appended) {
    VARVE_ASSIGN(const bool is_appended, is_only_appended(*before));
    if (is_appended) {
      return read_on(born_members(*before));
    }
  }
  // The listing comes first: what it shows behind a segment was made after that one was sealed.
  VARVE_ASSIGN(const StreamSegments segments, archive_.look(before));
  VARVE_ASSIGN(const bool same, goes_on(born_members(*segments)));
  if (!same) {
    VARVE_TRY(find_end(segments));
  }
  {
    const std::lock_guard lock(mutex_);
    segments_ = segments;
  }
  auto read = read_on(born_members(*segments));
  // Last, because a replaced file is first read to its end through the old handle.
  if (before) {
    drop_rewritten(born_members(*before), born_members(*segments));
  }
  return read;
}

// Forgets the kept blocks of segments that were replaced or removed, and all earlier ones. Their
// rows may have been deleted, so clients must read what the files contain now.
void StreamTail::drop_rewritten(std::span<const jss::Member> before,
                                std::span<const jss::Member> now) {
  std::uint64_t stale_below = 0;
  for (const jss::Member& old : before) {
    const auto found = std::ranges::lower_bound(now, old.number, {}, &jss::Member::number);
    const bool same = found != now.end() && found->number == old.number &&
                      (old.bounds_verified() ? unchanged(old.identity, found->identity)
                                             : old.identity.same_object(found->identity));
    if (!same) {
      stale_below = std::max(
          stale_below, old.bounds_verified() ? old.head.header.max_seq + 1 : next_seq_.load());
    }
  }
  const std::lock_guard lock(mutex_);
  kept_from_ = std::max(kept_from_, std::min(stale_below, next_seq_.load()));
  while (!kept_.empty() && kept_.front()->last_seq < kept_from_) {
    kept_.pop_front();
  }
}

// Whether the archive still has what was read. If not, it is another one, or an older copy.
Result<bool> StreamTail::goes_on(std::span<const jss::Member> segments) {
  if (!end_known_ || !last_) {
    return end_known_;
  }
  VARVE_ASSIGN(const auto named, archive_.identity_of(last_->name));
  if (!named) {
    return false;
  }
  if (!current_) {
    return unchanged(*named, last_->identity) ? true : find_again(segments);
  }
  if (named->same_object(current_->file->identity())) {
    return named->size_bytes >= offset_;
  }
  // A compaction puts another file in the place of a sealed one, which is first read to its end.
  VARVE_ASSIGN(const jss::SegmentHead head, jss::read_head(*current_->file));
  return head.state == jss::SegmentState::sealed ? true : find_again(segments);
}

// Goes on behind the last block that was read, in the file that has its segment now; false if the
// block is not there.
Result<bool> StreamTail::find_again(std::span<const jss::Member> segments) {
  if (!last_block_) {  // all rows are new
    last_.reset();
    current_.reset();
    return true;
  }
  const auto found = std::ranges::find(segments, last_block_->segment, &jss::Member::number);
  if (found == segments.end()) {
    return false;
  }
  VARVE_ASSIGN(const auto opened, archive_.open(*found));
  VARVE_ASSIGN(const bool there, has_last_block(*opened));
  if (there) {
    const jss::IndexEntry& entry = last_block_->entry;
    take_up(*found, opened);
    passed_gap_ = true;  // a salvage may have left out the next block
    if (!opened->trusted()) {
      offset_ = entry.offset + jss::k_length_prefix_bytes + entry.compressed_size;
    }
  }
  return there;
}

Result<bool> StreamTail::has_last_block(const jss::OpenSegment& segment) {
  const jss::IndexEntry& last = last_block_->entry;
  if (segment.trusted()) {
    // A compaction may have moved the block and dropped rows, but keeps its bounds. A merged block
    // has the bounds of all its parts.
    return std::ranges::any_of(*segment.footer->index, [&](const jss::IndexEntry& entry) {
      return entry.min_seq <= last.min_seq && entry.max_seq >= last.max_seq &&
             entry.min_witnessed_at <= last.min_witnessed_at &&
             entry.max_witnessed_at >= last.max_witnessed_at;
    });
  }
  VARVE_ASSIGN(const jss::SegmentWalk walk,
               jss::walk_segment(*segment.file, segment.head, nullptr, live_walk(last.offset)));
  if (walk.frames.empty()) {
    return false;
  }
  jss::Block block;
  VARVE_ASSIGN(const auto fault, reader_.read(segment, walk.frames.front(), 0, block));
  return !fault && jss::implied_entry(walk.frames.front(), block) == last;
}

Result<void> StreamTail::find_end(const StreamSegments& segments) {
  end_known_ = false;  // so that the next look begins anew if this one fails
  VARVE_ASSIGN(const std::uint64_t last, go_to_end(born_members(*segments)));
  end_known_ = true;
  {
    const std::lock_guard lock(mutex_);
    segments_ = segments;
    ++lineage_;
    kept_.clear();
    next_seq_ = last + 1;
    kept_from_ = next_seq_;
  }
  news_.notify_all();
  return {};
}

// Behind the last block with rows. Gives the highest number that is taken.
Result<std::uint64_t> StreamTail::go_to_end(std::span<const jss::Member> segments) {
  for (; !segments.empty(); segments = segments.first(segments.size() - 1)) {
    VARVE_TRY(open_segment(segments.back()));
    VARVE_ASSIGN(const jss::SegmentWalk walk, walk_on());
    offset_ = walk.frames_end;
    for (std::size_t at = walk.frames.size(); at-- > 0;) {
      VARVE_ASSIGN(const jss::IndexEntry entry, entry_of(walk, at));
      if (entry.max_seq != 0) {
        last_block_ = {last_->number, entry};
        if (current_->trusted()) {
          return archive_.last_seq(segments);
        }
        VARVE_ASSIGN(const jss::IndexEntry first, entry_of(walk, 0));
        if (first.event_count != 0) {
          VARVE_TRY(archive_.check_ascent(segments.first(segments.size() - 1), last_->name,
                                          first.min_seq));
        }
        if (const auto before = at != 0 ? entry_of(walk, at - 1) : jss::IndexEntry();
            before && before->max_seq >= entry.min_seq && before->event_count != 0) {
          return fail(ErrorCode::damaged, "block-overlap",
                      "the last block begins at or below the last seq of the preceding one",
                      last_->name);
        }
        return entry.max_seq;
      }
    }
  }
  last_block_.reset();
  last_.reset();
  current_.reset();
  return 0;
}

// Of a block of the current segment, as the index has it or will have it.
Result<jss::IndexEntry> StreamTail::entry_of(const jss::SegmentWalk& walk, std::size_t at) {
  if (current_->trusted()) {
    return current_->entry(at);
  }
  jss::Block block;
  VARVE_ASSIGN(const auto fault, reader_.read(*current_, walk.frames[at], at, block));
  if (fault) {
    return std::unexpected(to_error(*fault));
  }
  return jss::implied_entry(walk.frames[at], block);
}

Result<void> StreamTail::open_segment(const jss::Member& segment) {
  VARVE_ASSIGN(auto opened, archive_.open(segment));
  take_up(segment, std::move(opened));
  return {};
}

void StreamTail::take_up(const jss::Member& segment, std::shared_ptr<jss::OpenSegment> opened) {
  last_ = segment;
  current_ = std::move(opened);
  current_changed_ns_ = current_->file->identity().modified_ns;
  offset_ = jss::k_first_frame_offset;
}

Result<void> StreamTail::read_on(std::span<const jss::Member> segments) {
  for (;;) {
    if (!current_) {
      const auto following = std::ranges::find_if(segments, [&](const jss::Member& segment) {
        return !last_ || segment.number > last_->number;
      });
      if (following == segments.end()) {
        return {};
      }
      passed_gap_ = passed_gap_ || (last_ && following->number != last_->number.value_or(0) + 1);
      VARVE_TRY(open_segment(*following));
    }
    VARVE_ASSIGN(const bool done, read_segment(segments));
    if (!done) {
      return {};
    }
    passed_gap_ = passed_gap_ || current_->head.state == jss::SegmentState::active;
    last_->identity = current_->file->identity();
    current_.reset();
  }
}

Result<bool> StreamTail::read_segment(std::span<const jss::Member> segments) {
  VARVE_TRY(current_->file->observe_end());
  if (!current_->footer) {
    VARVE_ASSIGN(current_->head, jss::read_head(*current_->file));
  }
  if (current_->head.fault) {
    return std::unexpected(to_error(*current_->head.fault));
  }
  const bool sealed = current_->head.state == jss::SegmentState::sealed;
  if (sealed && !current_->footer) {
    VARVE_TRY(read_footer());
  }
  VARVE_ASSIGN(const jss::SegmentWalk walk, walk_on());
  VARVE_TRY(read_frames(walk));
  if (!sealed && offset_ < current_->file->size()) {
    // A valid frame past these bytes shows that they are damage, not a write in progress.
    VARVE_ASSIGN(const jss::SegmentWalk rest,
                 jss::walk_segment(*current_->file, current_->head, nullptr,
                                   {.policy = jss::WalkPolicy::strict, .from = offset_}));
    if (!rest.gaps.empty()) {
      return std::unexpected(to_error(jss::gap_finding(*current_->file, rest.gaps.front())));
    }
  }
  // An active segment that another follows was left by a writer that died; nothing comes any more.
  return current_->trusted() || (!segments.empty() && segments.back().number > last_->number);
}

// The frames from the next one on. Those of an active segment may not have been synced: one sync a
// look is enough for all of them.
Result<jss::SegmentWalk> StreamTail::walk_on() {
  if (current_->head.state == jss::SegmentState::active && current_->file->size() > offset_) {
    VARVE_TRY(archive_.make_durable(last_->name));
  }
  return jss::walk_segment(*current_->file, current_->head, current_->footer.get(),
                           live_walk(offset_));
}

// Through the handle at hand, so that the frames are those of before, whatever a compaction has put
// in the file's place meanwhile.
Result<void> StreamTail::read_footer() {
  std::vector<Finding> findings;
  VARVE_ASSIGN(auto footer,
               jss::load_footer(*current_->file, current_->head, {.first_only = true}, findings));
  if (!footer->trusted) {
    return findings.empty() ? fail(ErrorCode::damaged, jss::k_invalid_footer,
                                   "the footer cannot be used", current_->file->name())
                            : std::unexpected(to_error(findings.front()));
  }
  current_->footer = std::move(footer);
  return {};
}

Result<void> StreamTail::read_frames(const jss::SegmentWalk& walk) {
  for (std::size_t at = 0; at < walk.frames.size(); ++at) {
    if (walk.by_index && current_->entry(at).max_seq < next_seq_) {
      continue;  // read before, perhaps from another file
    }
    auto block = std::make_shared<LiveBlock>();
    VARVE_ASSIGN(const auto fault, reader_.read(*current_, walk.frames[at], at, block->block));
    if (fault) {
      return std::unexpected(to_error(*fault));
    }
    offset_ = walk.frames[at].end();
    const jss::IndexEntry rows = jss::implied_entry(walk.frames[at], block->block);
    block->last_seq = rows.max_seq;
    if (rows.max_seq != 0) {
      last_block_ = {last_->number, walk.by_index ? current_->entry(at) : rows};
    }
    if (block->last_seq >= next_seq_) {
      publish(std::move(block), rows.min_seq);
    }
  }
  return {};
}

void StreamTail::publish(std::shared_ptr<LiveBlock> block, std::uint64_t first_seq) {
  {
    const std::lock_guard lock(mutex_);
    if (std::exchange(passed_gap_, false) && first_seq > next_seq_) {
      // Sends the clients that are before the gap to the archive's reader, which stops there.
      kept_.clear();
      kept_from_ = first_seq;
    }
    next_seq_ = block->last_seq + 1;
    kept_.push_back(std::move(block));
    std::uint64_t bytes = 0;
    for (const auto& kept : kept_) {
      bytes += kept->memory_bytes();
    }
    while (!kept_.empty() &&
           (bytes > options_.max_kept_bytes || kept_.size() > options_.max_kept_blocks)) {
      bytes -= std::min(bytes, kept_.front()->memory_bytes());
      kept_from_ = kept_.front()->last_seq + 1;
      kept_.pop_front();
    }
  }
  news_.notify_all();
}

}  // namespace varve::serve
