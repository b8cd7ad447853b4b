// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/read/log_scan.hpp"

#include <algorithm>
#include <deque>
#include <utility>

#include "base/pipeline.hpp"
#include "engine/scan_delivery.hpp"
#include "jss/read/block_chooser.hpp"
#include "jss/read/row_batch.hpp"
#include "model/unit_cache.hpp"

namespace varve::jss {

namespace {

// What the workers of one scan share.
class StepDecoder {
 public:
  StepDecoder(const LogScan& scan, unsigned threads, model::UnitCache* units)
      : scan_(scan),
        request_(*scan.scan_request),
        units_(units),
        decoders_(units != nullptr ? threads : 0) {
    for (unsigned i = 0; i < threads; ++i) {
      readers_.emplace_back(request_.max_memory_bytes);
    }
    if (dynamic_cast<const BlockChooser*>(request_.mapper) != nullptr) {
      whole_blocks_ = scan.row_query;
      whole_blocks_->seq_last.reset();
      whole_blocks_->since_us.reset();
      whole_blocks_->until_us.reset();
    }
  }

  // Empty if the step has no block, or if that fails.
  Batch decode(ScanStep& step, unsigned worker) {
    if (!step.frame) {
      return {};
    }
    std::shared_ptr<BatchMemory> memory = shared_block(step, worker);
    if (memory) {
      step.take(memory->block.columns);
    } else {
      memory = pool_.take(worker);
      if (!step.read(readers_[worker], memory->block)) {
        return {};
      }
    }
    memory->segment_label = step.segment->label_dictionary;
    const RowQuery& query = whole_blocks_ ? *whole_blocks_ : scan_.row_query;
    const BatchRequest wanted{&scan_.columns, step.block(), select_rows(query, *memory),
                              request_.reverse};
    Batch batch = make_batch(std::move(memory), wanted);
    if (request_.mapper != nullptr && batch.rows != 0) {
      request_.mapper->map(batch);
    }
    return batch;
  }

 private:
  // The block, decoded by this scan or by another that met the same bytes. Null if it is large or
  // fails, which the ordinary read then reports.
  std::shared_ptr<BatchMemory> shared_block(const ScanStep& step, unsigned worker) {
    constexpr std::uint64_t k_max_shared_bytes = std::uint64_t{4} << 20;
    const std::uint64_t max_bytes = std::min(k_max_shared_bytes, request_.max_memory_bytes);
    if (units_ == nullptr || step.segment->fetch) {
      return nullptr;
    }
    const FrameRef& place = step.segment->plan.walk.frames[*step.frame];
    if (place.frame_bytes > max_bytes) {
      return nullptr;
    }
    base::Buffer frame;
    const auto size = static_cast<std::size_t>(place.frame_bytes);
    if (!step.segment->plan.segment->file->read({frame.reserve(size), size}, place.zstd_offset())) {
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

  const LogScan& scan_;
  const ScanRequest& request_;
  std::optional<RowQuery> whole_blocks_;  // selects the rows for a BlockChooser
  BatchPool pool_;
  std::deque<BlockReader> readers_;  // one per worker
  model::UnitCache* units_;
  std::vector<FrameDecoder> decoders_;  // one per worker, for units_
};

}  // namespace

Result<LogScan> LogScan::compile(const ScanRequest& request) {
  VARVE_ASSIGN(RowQuery query, RowQuery::compile(request.predicate));
  // Rows that the wanted form does not show must not count for the limit.
  if (const auto as = request.options.find("as");
      as != request.options.end() && as->second == "v1") {
    query.filter.narrow(k_v1_kinds);
  }
  VARVE_ASSIGN(const Projection projection, make_projection(request.columns));
  PlanOptions options;
  options.strict = request.strict;
  options.walk.policy = request.strict ? WalkPolicy::strict : WalkPolicy::report;
  options.walk.max_memory_bytes = request.max_memory_bytes;
  return LogScan{&request, std::move(query), projection, options};
}

Result<ScanSummary> LogScan::run(BlockScan& blocks, unsigned threads, unsigned window,
                                 GapWarnings& gaps, BatchSink& sink, FindingSink& findings) const {
  struct Item {
    ScanStep step;
    Batch batch;
  };
  ScanSummary summary;
  model::ScanDelivery delivery(*scan_request, sink, findings, summary);
  const auto deliver = [&](Item& item) -> Result<bool> {
    const bool continues = blocks.source().review(item.step);
    blocks.check_order(item.step);
    for (Finding& finding : item.step.findings) {
      if (!delivery.tell(std::move(finding))) {
        return false;
      }
    }
    if (item.step.error) {
      return std::unexpected(*std::move(item.step.error));
    }
    if (item.step.rows) {
      gaps.reach(*item.step.rows, scan_request->reverse);
    }
    return continues ? delivery.deliver(std::move(item.batch)) : false;
  };
  StepDecoder decoder(*this, threads, sink.unit_cache());
  Result<void> listed;
  Result<bool> delivered = true;
  base::run_ordered_pipeline<Item>(
      threads, window,
      [&]() -> std::optional<Item> {
        auto step = blocks.next();
        if (!step) {
          listed = std::unexpected(std::move(step).error());
          return std::nullopt;
        }
        return *step ? std::optional(Item{**std::move(step), {}}) : std::nullopt;
      },
      [&](Item& item, unsigned worker) { item.batch = decoder.decode(item.step, worker); },
      [&](Item& item) {
        delivered = deliver(item);
        return delivered.value_or(false);
      });
  VARVE_TRY(delivered);
  VARVE_TRY(listed);
  if (*delivered) {
    gaps.reach_end();
  }
  return summary;
}

}  // namespace varve::jss
