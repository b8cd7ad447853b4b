// SPDX-License-Identifier: MIT OR Apache-2.0
// Rows pulled from a scan, which pushes them: the two are on threads of their own, the scan a few
// batches ahead.
#pragma once

#include <atomic>
#include <condition_variable>
#include <deque>
#include <exception>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <variant>

#include "io/fork.hpp"
#include "varve/store.hpp"

namespace varve::store {

// Bytes of text and bytes in a batch, about: a dictionary counts once.
std::size_t value_bytes(const Batch& batch);

// What is on its way from one thread to another: batches and findings in their order, then how it
// ended.
class RowQueue final : public BatchSink, public FindingSink {
 public:
  // The scan's side waits while enough is on its way. False if nobody wants more.
  Result<bool> consume(Batch batch) override;
  void add(Finding finding) override;
  // The last call of that side; it neither waits nor allocates. For an exception, next() returns an
  // error if it is a std::exception, and rethrows any other.
  void end(Result<ScanSummary> outcome);
  void end(std::exception_ptr thrown);

  // The next batch, or nullopt at the end. Findings that stand before it go to the sink on the
  // calling thread. After an error or the end there is nothing more. The wait is an interruption
  // point, after which next() may be called again.
  Result<std::optional<Batch>> next(FindingSink& findings);
  // Of all rows, once next() has given nullopt; clean before.
  Verdict verdict() const { return verdict_; }
  // Nobody wants more; the scan hears of it with its next batch. From any thread.
  void stop();
  bool stopped() const { return stopped_; }
  // Before the scan begins: after each batch it waits until the next one is asked for.
  void deliver_on_demand() { on_demand_ = true; }

 private:
  using Item = std::variant<Batch, Finding, ScanSummary, Error, std::exception_ptr>;
  bool push(Item item, std::size_t room);
  void end_with(Item last);
  Item take();

  std::mutex mutex_;  // guards what follows, up to last_
  std::condition_variable changed_;
  std::deque<Item> items_;
  std::size_t next_wanted_ = 1;
  std::size_t wanted_ = 1;     // the number of items at which the consumer wakes up
  std::size_t resume_at_ = 0;  // and the one at which the scan's side does
  bool on_demand_ = false;
  bool demanded_ = false;  // the consumer waits for an item
  std::atomic<bool> stopped_ = false;
  std::optional<Item> last_;  // set once the scan's side has ended
  bool ended_ = false;        // of the consumer's side alone
  Verdict verdict_ = Verdict::clean;
};

// A scan cannot continue in a forked child, which lacks its thread: next() fails there.
class RowStream {
 public:
  // Pushes rows and findings; both sinks belong to the stream.
  using Work = std::function<Result<ScanSummary>(BatchSink&, FindingSink&)>;

  // Begins at once. What `work` refers to outlives the stream. With `on_demand` the scan does not
  // run ahead, which suits a consumer that may stop early.
  explicit RowStream(Work work, bool on_demand = false);
  RowStream(std::shared_ptr<StoreView> view, ScanRequest request);
  RowStream(const RowStream&) = delete;
  RowStream& operator=(const RowStream&) = delete;
  // Stops the scan and waits for it.
  ~RowStream();

  // As those of RowQueue.
  Result<std::optional<Batch>> next(FindingSink& findings);
  Verdict verdict() const { return running_->queue.verdict(); }
  void stop();

 private:
  struct Running {
    RowQueue queue;
    std::jthread thread;  // last: it uses the queue
  };
  io::ProcessTag process_;
  std::unique_ptr<Running> running_ = std::make_unique<Running>();  // never destroyed in a child
};

}  // namespace varve::store
