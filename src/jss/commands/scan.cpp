// SPDX-License-Identifier: MIT OR Apache-2.0
// The scan of the log: blocks are read, decompressed, decoded, filtered and mapped side by side and
// delivered in order.
#include <algorithm>
#include <deque>
#include <string>
#include <tuple>
#include <utility>

#include "base/pipeline.hpp"
#include "engine/scan_delivery.hpp"
#include "io/descriptor_limit.hpp"
#include "jss/commands/view.hpp"
#include "jss/read/block_reader.hpp"
#include "jss/read/log_order.hpp"
#include "jss/read/row_batch.hpp"
#include "jss/read/scan_plan.hpp"
#include "jss/read/segment_gap.hpp"
#include "model/cursor.hpp"
#include "model/resumable_sink.hpp"
#include "model/unit_cache.hpp"

namespace varve::jss {

namespace {

// One block on its way through the pipeline, or only findings at their place in the order.
struct Task {
  std::vector<Finding> before;           // to be told before the block
  std::shared_ptr<OpenSegment> segment;  // null if there is no block
  std::size_t member = 0;
  FrameRef frame;
  std::uint32_t block = 0;
  // What the work makes of it.
  std::optional<Error> error;
  std::optional<Finding> fault;
  std::optional<BlockRows> rows;  // of the whole block
  Batch batch;
};

// The end of the last member, as an earlier scan found it (model/resumable_sink.hpp).
struct BlockBookmark {
  std::string label;
  bool sealed = false;
  model::FileMark mark;      // after the last frame, or after the header of a sealed segment
  std::uint32_t blocks = 0;  // before the mark
  // The checksum of the segment before. An empty segment alone does not identify its archive.
  std::uint64_t checksum_before = 0;
  std::optional<BlockRows> last_rows = std::nullopt;
};

std::uint64_t checksum_before(const Archive& archive, std::size_t member) {
  return member == 0 ? 0 : archive.members()[member - 1].head.header.checksum;
}

// Gives the tasks of all members, in order.
class TaskSource {
 public:
  TaskSource(Archive& archive, const RowQuery& query, const ScanRequest& request)
      : archive_(archive), query_(query), request_(request) {
    options_.strict = request.strict;
    options_.walk.policy = request.strict ? WalkPolicy::strict : WalkPolicy::report;
    options_.walk.max_memory_bytes = request.max_memory_bytes;
  }

  // Leaves out what precedes the bookmark, if that still applies. `last` may be null. From now on
  // the source also finds the next bookmark.
  bool resume(const BlockBookmark* last) {
    bookmarks_ = true;
    const std::vector<Member>& members = archive_.members();
    const auto member =
        last != nullptr ? std::ranges::find(members, last->label, &Member::label) : members.end();
    if (member == members.end()) {
      return false;
    }
    const auto index = static_cast<std::size_t>(member - members.begin());
    if (last->blocks == 0 && last->checksum_before != checksum_before(archive_, index)) {
      return false;
    }
    const auto segment = archive_.open_file(index);
    if (!segment || (*segment)->file->size() < last->mark.offset() ||
        !last->mark.matches((*segment)->file->file())) {
      return false;
    }
    first_member_ = members_done_ = last->sealed && index + 1 == members.size() ? index + 1 : index;
    if (!last->sealed && (*segment)->head.state == SegmentState::active) {
      resumed_ = *last;
    }
    return true;
  }
  // Whether the first blocks directly follow those of the earlier scan.
  bool resumes_within_segment() const { return resumed_.has_value(); }
  std::optional<BlockBookmark>& bookmark() { return bookmark_; }

  // Errors end the input; the caller looks at error() then.
  std::optional<Task> next() {
    while (!error_) {
      if (plan_ && position_ < plan_->frames.size()) {
        return block_task();
      }
      if (plan_) {
        auto last = end_of_member();
        plan_.reset();
        if (last) {
          return last;
        }
      }
      if (members_done_ == archive_.members().size()) {
        return std::nullopt;
      }
      const std::size_t step = members_done_++;
      member_ = request_.reverse ? archive_.members().size() - 1 - step : step;
      auto plan = plan_next();
      if (!plan) {
        error_ = std::move(plan).error();
        return std::nullopt;
      }
      position_ = 0;
      Task task;
      auto hole = hole_passed(step);
      if (!hole) {
        error_ = std::move(hole).error();
        return std::nullopt;
      }
      if (*hole) {
        task.before.push_back(**std::move(hole));
      }
      if (plan->segment) {
        plan_ = *std::move(plan);
        const std::vector<Finding>& findings = plan_->segment->findings;
        task.before.insert(task.before.end(), findings.begin(), findings.end());
      }
      if (!task.before.empty()) {
        return task;
      }
    }
    return std::nullopt;
  }

  const std::optional<Error>& error() const { return error_; }

 private:
  Result<MemberPlan> plan_next() {
    first_block_ = 0;
    VARVE_ASSIGN(MemberPlan plan, resumed_ && member_ == first_member_
                                      ? plan_after(*resumed_)
                                      : plan_member(archive_, member_, query_, options_));
    if (!request_.reverse && !plan.frames.empty() &&
        plan.frames.back() + 1 < plan.walk.frames.size()) {
      // A remote file then fetches nothing past this frame in advance.
      const FrameRef& last = plan.walk.frames[plan.frames.back()];
      plan.segment->file->file().read_ahead(last.offset, last.end() - last.offset);
    }
    if (bookmarks_ && member_ + 1 == archive_.members().size()) {
      VARVE_ASSIGN(const auto segment, plan.segment ? plan.segment : archive_.open_file(member_));
      const bool sealed = segment->head.state == SegmentState::sealed;
      if (sealed || segment->head.state == SegmentState::active) {
        VARVE_ASSIGN(const model::FileMark mark,
                     model::FileMark::at(segment->file->file(),
                                         sealed ? k_header_bytes : plan.walk.frames_end));
        bookmark_ = {archive_.members()[member_].label, sealed, mark,
                     first_block_ + static_cast<std::uint32_t>(plan.walk.frames.size()),
                     checksum_before(archive_, member_)};
      }
    }
    return plan;
  }

  Result<MemberPlan> plan_after(const BlockBookmark& last) {
    PlanOptions from_mark = options_;
    from_mark.walk.from = last.mark.offset();
    VARVE_ASSIGN(MemberPlan plan, plan_member(archive_, member_, query_, from_mark));
    if (plan.segment && plan.segment->head.state == SegmentState::active &&
        plan.walk.tail == TailState::whole && plan.walk.gaps.empty()) {
      first_block_ = last.blocks;
      return plan;
    }
    // Only a walk over all frames can distinguish an unfinished footer from damage.
    VARVE_ASSIGN(plan, plan_member(archive_, member_, query_, options_));
    std::erase_if(plan.frames, [&](std::uint32_t frame) { return frame < last.blocks; });
    return plan;
  }

  // Between this member and the one read before it. A sink with bookmarks has the extent instead.
  Result<std::optional<Finding>> hole_passed(std::size_t step) {
    if (bookmarks_ || step == 0) {
      return std::nullopt;
    }
    return hole_in_query(archive_, request_.reverse ? member_ + 1 : member_, query_);
  }

  std::size_t ordinal(std::size_t position) const {
    const auto& frames = plan_->frames;
    return request_.reverse ? frames[frames.size() - 1 - position] : frames[position];
  }

  Task block_task() {
    const std::size_t at = ordinal(position_++);
    Task task;
    task.segment = plan_->segment;
    task.member = member_;
    task.frame = plan_->walk.frames[at];
    task.block = first_block_ + static_cast<std::uint32_t>(at);
    const auto& gaps = plan_->walk.gaps;
    const auto gap = std::ranges::lower_bound(gaps, at, {}, &WalkGap::before_frame);
    if (gap != gaps.end() && gap->before_frame == at) {
      task.before.push_back(gap_finding(*task.segment->file, *gap));
    }
    if (task.frame.prefix_differs()) {
      task.before.push_back(prefix_finding(*task.segment->file, task.frame, task.block));
    }
    return task;
  }

  std::optional<Task> end_of_member() {
    const SegmentWalk& walk = plan_->walk;
    const SegmentFile& file = *plan_->segment->file;
    Task task;
    if (!walk.gaps.empty() && walk.gaps.back().before_frame == walk.frames.size()) {
      task.before.push_back(gap_finding(file, walk.gaps.back()));
    }
    if (walk.too_many) {
      task.before.push_back(too_many_finding(file, walk));
    }
    if (walk.tail != TailState::whole) {
      task.before.push_back(tail_finding(file, walk));
    }
    return task.before.empty() ? std::nullopt : std::optional(std::move(task));
  }

  Archive& archive_;
  const RowQuery& query_;
  const ScanRequest& request_;
  PlanOptions options_;
  std::size_t members_done_ = 0;
  std::size_t member_ = 0;
  std::optional<MemberPlan> plan_;
  std::size_t position_ = 0;
  std::optional<Error> error_;
  bool bookmarks_ = false;
  std::size_t first_member_ = 0;
  std::uint32_t first_block_ = 0;         // of plan_'s walk
  std::optional<BlockBookmark> resumed_;  // within first_member_
  std::optional<BlockBookmark> bookmark_;
};

// What the workers and the ordered end of one scan share.
class LogScan {
 public:
  LogScan(const Archive& archive, const RowQuery& query, const ScanRequest& request,
          const Projection& projection, BatchSink& sink, FindingSink& findings, bool tell_order)
      : archive_(archive),
        query_(query),
        request_(request),
        projection_(projection),
        order_(archive, request.reverse),
        tell_order_(tell_order),
        delivery_(request, sink, findings, summary_) {
    for (unsigned i = 0; i < base::thread_count(request.threads); ++i) {
      readers_.emplace_back(request.max_memory_bytes);
    }
    units_ = sink.unit_cache();
    if (units_ != nullptr) {
      decoders_.resize(readers_.size());
    }
  }

  // On a worker.
  void work(Task& task, unsigned worker) {
    if (!task.segment) {
      return;
    }
    std::shared_ptr<BatchMemory> memory = shared_block(task, worker);
    if (!memory) {
      memory = pool_.take(worker);
      auto fault = readers_[worker].read(*task.segment, task.frame, task.block, memory->block);
      if (!fault) {
        task.error = std::move(fault).error();
        return;
      }
      if (*fault) {
        task.fault = *std::move(fault);
        return;
      }
    }
    const Member& member = archive_.members()[task.member];
    const BlockColumns& columns = memory->block.columns;
    if (tell_order_ && columns.rows != 0) {
      const auto [first, last] = std::minmax_element(columns.seq, columns.seq + columns.rows);
      task.rows = BlockRows{member.label, task.block, *first, *last};
    }
    memory->segment_label = member.label_dictionary;
    BatchRequest request;
    request.projection = &projection_;
    request.block = task.block;
    request.reverse = request_.reverse;
    request.selected = select_rows(query_, *memory);
    task.batch = make_batch(std::move(memory), request);
    if (request_.mapper != nullptr && task.batch.rows != 0) {
      request_.mapper->map(task.batch);
    }
  }

  // In order. False stops the scan.
  bool consume(Task& task) {
    if (task.error) {
      error_ = std::move(task.error);
      return false;
    }
    for (Finding& finding : task.before) {
      if (!delivery_.tell(std::move(finding))) {
        return false;
      }
    }
    if (task.fault) {
      return delivery_.tell(*std::move(task.fault));
    }
    if (!tell_overlap(task)) {
      return false;
    }
    auto more = delivery_.deliver(std::move(task.batch));
    if (!more) {
      error_ = std::move(more).error();
      return false;
    }
    return *more;
  }

  const std::optional<Error>& error() const { return error_; }
  ScanSummary summary() const { return summary_; }
  const std::optional<BlockRows>& last_rows() const { return last_rows_; }
  // The rows that precede the scan's first block.
  void start_after(const BlockRows& rows) {
    last_rows_ = rows;
    std::ignore = order_.follow(rows);
  }

 private:
  // The block, decoded by this scan or by another that met the same bytes. Null if it is large or
  // fails, which the ordinary read then reports.
  std::shared_ptr<BatchMemory> shared_block(const Task& task, unsigned worker) {
    constexpr std::uint64_t k_max_shared_bytes = std::uint64_t{4} << 20;
    const std::uint64_t max_bytes = std::min(k_max_shared_bytes, request_.max_memory_bytes);
    if (units_ == nullptr || task.frame.frame_bytes > max_bytes) {
      return nullptr;
    }
    base::Buffer frame;
    const auto size = static_cast<std::size_t>(task.frame.frame_bytes);
    if (!task.segment->file->read({frame.reserve(size), size}, task.frame.zstd_offset())) {
      return nullptr;
    }
    frame.set_size(size);
    struct Borrower {
      model::UnitCache::Decoded decoded;
      BatchMemory memory;
    };
    const auto borrower = std::make_shared<Borrower>();
    borrower->decoded = units_->decoded(std::move(frame), [&](base::ByteSpan bytes) {
      std::shared_ptr<BatchMemory> own = pool_.take(worker);
      return decoders_[worker].decode(bytes, max_bytes, own->block) ? nullptr : own;
    });
    if (!borrower->decoded) {
      return nullptr;
    }
    borrower->memory.block.columns =
        static_cast<const BatchMemory*>(borrower->decoded.get())->block.columns;
    return {borrower, &borrower->memory};
  }

  // Once a segment: all blocks of an old copy come again. False stops the scan.
  bool tell_overlap(Task& task) {
    if (!task.rows) {
      return true;
    }
    const auto follows = order_.follow(*task.rows);
    if (follows) {
      last_rows_ = std::move(task.rows);
    }
    if (follows || overlapping_ == follows.error().path) {
      return true;
    }
    overlapping_ = follows.error().path;
    return delivery_.tell(to_finding(follows.error()));
  }

  const Archive& archive_;
  const RowQuery& query_;
  const ScanRequest& request_;
  const Projection& projection_;
  BatchPool pool_;
  std::deque<BlockReader> readers_;  // one a worker
  model::UnitCache* units_ = nullptr;
  std::vector<FrameDecoder> decoders_;  // one per worker, for units_
  LogOrder order_;
  std::optional<BlockRows> last_rows_;
  bool tell_order_;
  std::string overlapping_;  // the segment that was told last
  std::optional<Error> error_;
  ScanSummary summary_;
  model::ScanDelivery delivery_;
};

}  // namespace

Result<ScanSummary> View::scan(const ScanRequest& request, BatchSink& sink, FindingSink& findings) {
  return request.face == Face::log ? scan_log(request, sink, findings, true)
                                   : scan_state(request, sink, findings);
}

Result<ScanSummary> View::scan_log(const ScanRequest& request, BatchSink& sink,
                                   FindingSink& findings, bool tell_order) {
  if (archive_->log_reader()) {
    return archive_->log_reader()(request, sink, findings);
  }
  VARVE_ASSIGN(RowQuery query, RowQuery::compile(request.predicate));
  // Rows that the wanted form does not show must not count for the limit.
  if (const auto as = request.options.find("as");
      as != request.options.end() && as->second == "v1") {
    query.filter.narrow(k_v1_kinds);
  }
  VARVE_ASSIGN(const Projection projection, make_projection(request.columns));
  auto* const follower = sink.resumable_sink();
  if (follower != nullptr) {
    VARVE_ASSIGN(model::LogExtent extent, log_extent(*archive_));
    follower->set_extent(std::move(extent));
  }
  if (request.limit == 0) {
    return ScanSummary{};
  }
  // Not from a seq on: a reader that follows the log would get the same warnings with every poll.
  for (const Finding& note : archive_->notes()) {
    if (note.severity == Severity::warning && note.code != model::k_recorded_gap &&
        !query.seq_first) {
      findings.add(note);
    }
  }
  VARVE_TRY(warn_of_gaps(*archive_, request.predicate, findings));
  TaskSource source(*archive_, query, request);
  LogScan scan(*archive_, query, request, projection, sink, findings, tell_order);
  if (follower != nullptr && source.resume(follower->bookmark<BlockBookmark>())) {
    follower->resume();
    if (const auto& rows = follower->bookmark<BlockBookmark>()->last_rows;
        rows && source.resumes_within_segment()) {
      scan.start_after(*rows);
    }
  }
  // Each of a thread's two blocks may keep a segment open, in up to four scans of a join or diff.
  const unsigned threads =
      io::threads_within_descriptor_limit(base::thread_count(request.threads), 2 * 4);
  base::run_ordered_pipeline<Task>(
      threads, 2 * threads, [&] { return source.next(); },
      [&](Task& task, unsigned worker) { scan.work(task, worker); },
      [&](Task& task) { return scan.consume(task); });
  if (scan.error()) {
    return std::unexpected(*scan.error());
  }
  if (source.error()) {
    return std::unexpected(*source.error());
  }
  if (follower != nullptr && source.bookmark()) {
    source.bookmark()->last_rows = scan.last_rows();
    follower->set_bookmark(*std::move(source.bookmark()),
                           scan.last_rows() ? scan.last_rows()->max_seq + 1 : 0);
  }
  return scan.summary();
}

}  // namespace varve::jss
