// SPDX-License-Identifier: MIT OR Apache-2.0
// Converts the batches of a scan of the log on its decoding threads, and delivers the results.
#pragma once

#include <functional>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "engine/scan_delivery.hpp"

namespace varve::jss {

// Both the mapper and the sink of the scan. The scan still needs a mapped batch of its own, so the
// converted one travels in its owner.
class BatchConversion final : public BatchMapper, public BatchSink {
 public:
  using Takes = std::function<bool(const Batch& log, std::size_t row)>;
  using Make = std::function<Batch(const Batch& log, std::span<const std::uint32_t> rows)>;

  // The pointers may be null. They and `delivery` outlive the object.
  BatchConversion(Takes takes, Make make, const BatchMapper* mapper, model::ScanDelivery& delivery,
                  model::ResumableSink* follower)
      : takes_(std::move(takes)),
        make_(std::move(make)),
        mapper_(mapper),
        delivery_(delivery),
        follower_(follower) {}

  void map(Batch& log) const override {
    std::vector<std::uint32_t> rows;
    rows.reserve(log.rows);
    for (std::uint32_t row = 0; row < log.rows; ++row) {
      if (takes_(log, row)) {
        rows.push_back(row);
      }
    }
    Batch made = make_(log, rows);
    if (mapper_ != nullptr && made.rows != 0) {
      mapper_->map(made);
    }
    log.owner = std::make_shared<Converted>(Converted{std::move(log.owner), std::move(made)});
    log.mapped = "converted";
  }

  Result<bool> consume(Batch log) override {
    if (log.mapped.empty()) {
      map(log);
    }
    VARVE_ASSIGN(wants_more_, delivery_.deliver(
                                  std::move(static_cast<const Converted*>(log.owner.get())->made)));
    return wants_more_;
  }
  model::ResumableSink* resumable_sink() override { return follower_; }
  bool wants_more() const { return wants_more_; }

 private:
  struct Converted {
    std::shared_ptr<const void> log;
    mutable Batch made;
  };

  Takes takes_;
  Make make_;
  const BatchMapper* mapper_;
  model::ScanDelivery& delivery_;
  model::ResumableSink* follower_;
  bool wants_more_ = true;
};

}  // namespace varve::jss
