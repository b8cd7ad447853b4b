// SPDX-License-Identifier: MIT OR Apache-2.0
// `stats`: distributions over the rows, the blocks and the segments of a store.
#include <algorithm>
#include <array>
#include <map>
#include <string>
#include <utility>

#include "base/json_writer.hpp"
#include "engine/tally.hpp"
#include "jss/commands/view.hpp"
#include "jss/payload/log_schema.hpp"
#include "jss/read/walker.hpp"

namespace varve::jss {

namespace {

constexpr std::int64_t k_hour_us = std::int64_t{3'600'000'000};
// Times before 1970 and after the year 9999 fall into one hour each.
constexpr std::int64_t k_year_10000_us = 253'402'300'800'000'000;
// More hours than this (about five years) fall together under the last one.
constexpr std::size_t k_max_hours = 50'000;
// More collections than this are counted as one.
constexpr std::size_t k_max_collections_counted = 65'536;

constexpr auto k_quantiles = model::Tally::Quantiles::fine;

struct Tally {
  std::uint64_t count = 0;
  std::uint64_t bytes = 0;
};

// Counts the rows of a scan.
class RowCounter final : public BatchSink {
 public:
  Result<bool> consume(Batch batch) override {
    const Column& collection = batch.columns[k_log_collection];
    const Column& payload = batch.columns[k_log_payload];
    for (std::size_t row = 0; row < batch.rows; ++row) {
      const std::size_t bytes = payload.bytes(row).size();
      payload_bytes.add(bytes);
      const auto kind = batch.columns[k_log_kind].value<std::uint8_t>(row);
      add(kinds[kind], bytes);
      if (is_commit(kind)) {
        collections.add(collection.bytes(row), 1, bytes);
      }
      add_time(batch.columns[k_log_witnessed_at].value<std::int64_t>(row), bytes);
    }
    rows_per_block.add(batch.rows);
    return true;
  }

  model::Tally payload_bytes{k_quantiles};
  model::Tally rows_per_block{k_quantiles};
  std::array<Tally, 8> kinds{};
  model::CategoryTally collections{k_max_collections_counted};
  std::map<std::int64_t, Tally> hours;

 private:
  static void add(Tally& tally, std::uint64_t bytes) {
    ++tally.count;
    tally.bytes += bytes;
  }
  void add_time(std::int64_t time, std::uint64_t bytes) {
    const std::int64_t hour =
        std::clamp<std::int64_t>(time, -1, k_year_10000_us) / k_hour_us - (time < 0 ? 1 : 0);
    if (hour != last_hour_ || last_tally_ == nullptr) {
      const bool room = hours.size() < k_max_hours || hours.contains(hour);
      last_tally_ = room ? &hours[hour] : &hours.rbegin()->second;
      last_hour_ = hour;
    }
    add(*last_tally_, bytes);
  }

  std::int64_t last_hour_ = 0;
  Tally* last_tally_ = nullptr;
};

// Adds the totals over all categories.
Distribution with_totals(Distribution out) {
  for (const Distribution::Category& category : out.categories) {
    out.count += category.count;
    out.sum += category.bytes;
  }
  return out;
}

}  // namespace

Result<StatsReport> View::stats(FindingSink& findings) {
  VARVE_ASSIGN(const model::Snapshot held, pin());
  RowCounter rows;
  ScanRequest request;
  request.threads = options_.threads;
  request.max_memory_bytes = options_.max_memory_bytes;
  request.columns = {"witnessed_at", "kind", "collection", "payload"};
  VARVE_TRY(scan(request, rows, findings));

  model::Tally frame_bytes{k_quantiles};
  model::Tally body_bytes{k_quantiles};
  model::Tally ratio{k_quantiles};
  model::Tally segment_dids{k_quantiles};
  model::Tally segment_rows{k_quantiles};
  for (std::size_t i = 0; i < archive_->members().size(); ++i) {
    VARVE_ASSIGN(const auto segment,
                 archive_->open_segment(i, {.max_memory_bytes = options_.max_memory_bytes}));
    if (!segment->trusted()) {
      continue;
    }
    segment_dids.add(segment->head.header.unique_did_count);
    segment_rows.add(segment->head.header.event_count);
    for (const IndexEntry& e : *segment->footer->index) {
      frame_bytes.add(e.compressed_size);
      body_bytes.add(e.uncompressed_size);
      ratio.add(std::uint64_t{e.uncompressed_size} * 100 /
                std::max<std::uint64_t>(e.compressed_size, 1));
    }
  }

  model::CategoryTally kinds;
  for (std::uint8_t kind = k_min_kind; kind <= k_max_kind; ++kind) {
    if (rows.kinds[kind].count != 0) {
      kinds.add(k_kind_names[kind], rows.kinds[kind].count, rows.kinds[kind].bytes);
    }
  }
  Distribution hours;  // in order of time
  hours.name = "rate by hour";
  hours.unit = "events";
  for (const auto& [hour, tally] : rows.hours) {
    std::string name;
    base::append_rfc3339(name, hour * k_hour_us);
    hours.categories.push_back({name.substr(0, name.find('.')) + "Z", tally.count, tally.bytes});
  }

  StatsReport report;
  auto& out = report.distributions;
  out.push_back(rows.payload_bytes.finish("payload size", "bytes"));
  out.push_back(with_totals(kinds.finish("kinds", "events")));
  out.push_back(with_totals(rows.collections.finish("collections", "events")));
  out.push_back(rows.rows_per_block.finish("rows a block", "events"));
  out.push_back(frame_bytes.finish("frame size", "bytes"));
  out.push_back(body_bytes.finish("body size", "bytes"));
  out.push_back(ratio.finish("compression by block", "percent"));
  out.push_back(segment_rows.finish("rows a segment", "events"));
  out.push_back(segment_dids.finish("accounts a segment", "DIDs"));
  out.push_back(with_totals(std::move(hours)));
  return report;
}

}  // namespace varve::jss
