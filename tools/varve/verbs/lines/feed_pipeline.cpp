// SPDX-License-Identifier: MIT OR Apache-2.0
// Feeds an appender on several threads while input is plentiful.
//
// 1. The calling thread cuts the input into groups that end where a batch or a block would end.
// 2. Any thread prepares a group: it parses, encodes and compresses the lines.
// 3. The calling thread appends the groups in order, and syncs after each batch.
//
// The pipeline ends at anything else: a pause, a signal, an error, a long line, a declined group or
// the end of the input. The lines read by then are fed one by one, so the store and the messages
// are the same as without it.
#include <algorithm>
#include <exception>
#include <new>
#include <utility>
#include <vector>

#include "base/pipeline.hpp"
#include "cli/interrupt.hpp"
#include "verbs/lines/feed.hpp"

namespace varve::cli {

namespace {

// Smaller groups are not worth a thread. As many lines must have come without a pause.
constexpr std::uint64_t k_min_group_lines = 100;
constexpr std::uint64_t k_max_bytes_in_flight = std::uint64_t{64} << 20;
constexpr std::size_t k_max_reused_bytes = std::size_t{4} << 20;
// More threads would only wait for the one that reads and syncs.
constexpr unsigned k_max_feed_threads = 16;
// How long a finished group may wait while the next one is read.
constexpr std::chrono::milliseconds k_group_patience(5);
// Only a full reserve covers a document of this size.
constexpr std::size_t k_ample_document_bytes = std::size_t{2} << 20;

}  // namespace

class Feed::Pipeline {
 public:
  Pipeline(Feed& feed, JsonInput& input, std::optional<Result<InputEvent>>& last_event)
      : feed_(feed),
        input_(input),
        last_event_(last_event),
        // One more than the cores, because the calling thread waits for syncs.
        threads_(std::min(base::thread_count(feed.settings_.threads), k_max_feed_threads) + 1),
        group_lines_(feed.bulk_->group_lines()),
        max_bytes_(std::min(feed.settings_.max_line_bytes, k_max_bytes_in_flight)),
        lines_in_batch_(feed.pending_) {}

  Result<void> run() {
    base::run_ordered_pipeline<Item>(
        threads_, 2 * threads_ + 2, [this] { return produce(); }, prepare,
        [this](Item& group) { return consume(group); });
    VARVE_TRY(outcome_);
    return filling_ ? guarded([&] { return take_lines(*filling_); }) : Result<void>();
  }

 private:
  struct Line {
    std::size_t end = 0;  // in the group's text
    InputPlace place;
  };
  struct Group {
    std::string text;
    std::vector<Line> lines;
    Deadline due = Deadline::max();  // of the first line
    std::unique_ptr<model::LineGroup> work;

    std::string_view line(std::size_t i) const {
      const std::size_t begin = i == 0 ? 0 : lines[i - 1].end;
      return std::string_view(text).substr(begin, lines[i].end - begin);
    }
  };
  using Item = std::unique_ptr<Group>;  // null lets the pipeline turn to the groups in flight

  // No exception may leave a stage while the workers run.
  template <class Step>
  static auto guarded(Step step) -> decltype(step()) {
    try {
      return step();
    } catch (const std::bad_alloc&) {
      return out_of_memory();
    }
  }

  std::optional<Item> produce() {
    auto item = guarded([this] { return fill(); });
    if (!item) {
      last_event_ = std::unexpected(std::move(item).error());
      return std::nullopt;
    }
    return *std::move(item);
  }

  Result<std::optional<Item>> fill() {
    if (declined_ || !feed_.reserve_.covers(k_ample_document_bytes)) {
      return std::nullopt;
    }
    if (bytes_in_flight_ > max_bytes_) {
      return Item();
    }
    if (!filling_) {
      filling_ = empty_group();
    }
    Group& group = *filling_;
    const std::uint64_t wanted = std::min(group_lines_, feed_.settings_.batch - lines_in_batch_);
    const Deadline patience =
        stalled_ ? Deadline::min() : std::chrono::steady_clock::now() + k_group_patience;
    while (group.lines.size() < wanted) {
      if (SignalGuard::pending() != 0) {
        return std::nullopt;
      }
      const bool busy = lines_in_flight_ != 0;
      auto event = input_.next(busy ? patience : std::min(feed_.deadline_, group.due));
      if (busy && event && event->status == InputStatus::waiting) {
        stalled_ = true;
        return Item();
      }
      if (!event || event->status != InputStatus::data ||
          group.text.size() + event->text.size() > max_bytes_ / 4) {
        last_event_ = std::move(event);
        return std::nullopt;
      }
      if (group.lines.empty()) {
        group.due = std::chrono::steady_clock::now() + k_max_batch_age;
      }
      group.text += event->text;
      group.lines.push_back({group.text.size(), input_.place()});
    }
    group.work->begin(lines_in_flight_);
    stalled_ = false;
    lines_in_flight_ += wanted;
    bytes_in_flight_ += group.text.size();
    lines_in_batch_ = (lines_in_batch_ + wanted) % feed_.settings_.batch;
    return std::move(filling_);
  }

  Item empty_group() {
    if (spare_.empty()) {
      Item group = std::make_unique<Group>();
      group->work = feed_.bulk_->make_group(threads_);
      return group;
    }
    Item group = std::move(spare_.back());
    spare_.pop_back();
    group->text.clear();
    group->lines.clear();
    group->due = Deadline::max();
    return group;
  }

  static void prepare(Item& group, unsigned worker) {
    if (!group) {
      return;
    }
    try {
      std::vector<std::string_view> lines(group->lines.size());
      for (std::size_t i = 0; i < lines.size(); ++i) {
        lines[i] = group->line(i);
      }
      group->work->prepare(lines, worker);
    } catch (const std::exception&) {
      return;  // out of memory: the group declines to be appended
    }
  }

  bool consume(Item& group) {
    if (group) {
      lines_in_flight_ -= group->lines.size();
      bytes_in_flight_ -= group->text.size();
      outcome_ = guarded([&]() -> Result<void> {
        VARVE_TRY(take_group(*group));
        feed_.show_progress(input_);
        if (group->text.size() <= k_max_reused_bytes) {
          spare_.push_back(std::move(group));
        }
        return {};
      });
    }
    return outcome_.has_value();
  }

  Result<void> take_group(const Group& group) {
    feed_.next_.place = group.lines.front().place;
    // After a declined group, the later ones no longer end where batches do.
    if (declined_ || !feed_.reserve_.covers(k_ample_document_bytes)) {
      return take_lines(group);
    }
    feed_.within_appender_ = true;
    auto appended = group.work->append();
    feed_.within_appender_ = false;
    if (appended && !*appended) {
      return take_lines(group);
    }
    feed_.taken_ += group.lines.size();
    feed_.pending_ += group.lines.size();
    feed_.first_unsynced_ = feed_.first_unsynced_.value_or(feed_.next_);
    feed_.deadline_ = std::min(feed_.deadline_, group.due);
    VARVE_TRY(appended);
    feed_.in_parallel_ += group.lines.size();
    for (const model::LineGroup::Warning& warning : group.work->warnings()) {
      feed_.warn({feed_.next_.path, group.lines[warning.line].place}, warning.text);
    }
    return feed_.pending_ >= feed_.settings_.batch ? feed_.settle() : Result<void>();
  }

  Result<void> take_lines(const Group& group) {
    declined_ = true;
    for (std::size_t i = 0; i < group.lines.size(); ++i) {
      feed_.next_.place = group.lines[i].place;
      VARVE_TRY(feed_.take(group.line(i)));
    }
    if (feed_.has_complete_records()) {
      feed_.deadline_ = std::min(feed_.deadline_, group.due);
    }
    return {};
  }

  Feed& feed_;
  JsonInput& input_;
  std::optional<Result<InputEvent>>& last_event_;
  const unsigned threads_;
  const std::uint64_t group_lines_;
  const std::uint64_t max_bytes_;
  std::uint64_t lines_in_batch_;  // with those in flight
  std::uint64_t lines_in_flight_ = 0;
  std::uint64_t bytes_in_flight_ = 0;
  Item filling_;
  std::vector<Item> spare_;
  bool stalled_ = false;  // the input has already used up its patience
  bool declined_ = false;
  Result<void> outcome_;
};

Result<void> Feed::pipeline(JsonInput& input, std::optional<Result<InputEvent>>& last_event) {
  if (streak_ < k_min_group_lines || bulk_ == nullptr || bulk_->group_lines() < k_min_group_lines ||
      settings_.mode == SyncMode::each || settings_.batch < k_min_group_lines) {
    return {};
  }
  streak_ = 0;
  if (base::thread_count(settings_.threads) == 1 || !reserve_.covers(k_ample_document_bytes)) {
    return {};
  }
  return Pipeline(*this, input, last_event).run();
}

}  // namespace varve::cli
