// SPDX-License-Identifier: MIT OR Apache-2.0
// An archive's events over time, by collection. A small archive is counted row by row. Of a large
// one, only the segments without a valid footer are: a footer has the times of each block and the
// total of each collection, which give exact totals and an estimate of their distribution.
#include <algorithm>
#include <map>

#include "explorer/explorer_documents.hpp"
#include "http/parameters.hpp"
#include "jss/read/block_reader.hpp"
#include "jss/read/scan_plan.hpp"
#include "model/timeline.hpp"

namespace varve::serve {

namespace {

// These take about a tenth of a second to decode.
constexpr std::uint64_t k_max_counted_events = 250'000;
// Anybody can invent a collection. Further ones count as the nameless series, as markers do.
constexpr std::size_t k_max_series = 1000;

std::uint64_t chart_second(std::int64_t time_us) {
  return std::min(static_cast<std::uint64_t>(std::max<std::int64_t>(time_us, 0)) / 1'000'000,
                  model::Timeline::k_max_time_s);
}

class Activity {
 public:
  Activity(jss::Archive& archive, std::uint64_t max_memory_bytes)
      : archive_(archive), max_memory_bytes_(max_memory_bytes) {}

  Result<void> count_rows(std::size_t member) {
    jss::PlanOptions options;
    options.walk.max_memory_bytes = max_memory_bytes_;
    VARVE_ASSIGN(const jss::MemberPlan plan, jss::plan_member(archive_, member, {}, options));
    jss::BlockReader reader(max_memory_bytes_);
    jss::Block block;
    for (const std::uint32_t frame : plan.frames) {
      VARVE_ASSIGN(const auto fault,
                   reader.read(*plan.segment, plan.walk.frames[frame], frame, block));
      unreadable_blocks_ += fault ? 1 : 0;
      for (std::uint32_t row = 0; !fault && row < block.columns.rows; ++row) {
        timeline_.add(chart_second(block.columns.witnessed_at[row]),
                      add_to_series(block.columns.collection.at(row), 1), 1);
      }
    }
    return {};
  }

  Result<void> estimate(std::size_t member) {
    VARVE_ASSIGN(const auto segment, archive_.open_file(member));
    if (segment->head.state != jss::SegmentState::sealed) {
      return count_rows(member);
    }
    // The footer's checksum would need the blooms of all blocks, which are most of its bytes.
    VARVE_ASSIGN(const bool verified, archive_.bounds_verified(member));
    VARVE_ASSIGN(const auto footer,
                 jss::load_footer(*segment->file, segment->head,
                                  {.check_hash = false, .max_memory_bytes = max_memory_bytes_},
                                  segment->findings));
    const jss::Header& header = segment->head.header;
    if (!verified || !footer->trusted || header.event_count == 0) {
      return count_rows(member);
    }
    const auto events = events_by_bucket(*footer->index);
    std::uint32_t rest = header.event_count;
    const auto add = [&](std::string_view name, std::uint32_t count) {
      const std::size_t series = add_to_series(name, count);
      for (const auto& [start_s, all] : events) {
        timeline_.add(start_s, series, all * count / header.event_count);
      }
      rest -= std::min(rest, count);
    };
    for (const auto& [name, count] : footer->collections->entries()) {
      if (count != 0) {
        add(name, count);
      }
    }
    add("", rest);
    return {};
  }

  Json json() const {
    Json::Array series(totals_.size());
    for (const auto& [name, index] : series_) {
      series[index].set("name", name).set("total", totals_[index]);
    }
    return timeline_.json()
        .set("series", std::move(series))
        .set("unreadable_blocks", unreadable_blocks_);
  }

 private:
  std::size_t add_to_series(std::string_view name, std::uint64_t count) {
    auto found = series_.find(name);
    if (found == series_.end()) {
      found = series_.emplace(series_.size() < k_max_series ? name : "", series_.size()).first;
      totals_.resize(series_.size());
    }
    totals_[found->second] += count;
    return found->second;
  }

  // Spreads each block evenly over its range of times.
  std::map<std::uint64_t, double> events_by_bucket(const std::vector<jss::IndexEntry>& blocks) {
    std::map<std::uint64_t, double> events;
    for (const jss::IndexEntry& block : blocks) {
      if (block.event_count == 0) {
        continue;
      }
      const std::uint64_t first = chart_second(block.min_witnessed_at);
      const std::uint64_t end = std::max(first, chart_second(block.max_witnessed_at)) + 1;
      timeline_.add(first, 0, 0);
      timeline_.add(end - 1, 0, 0);
      const std::uint64_t step = timeline_.step_s();
      const double rate = block.event_count / static_cast<double>(end - first);
      for (std::uint64_t at = first - first % step; at < end; at += step) {
        events[at] += rate * static_cast<double>(std::min(at + step, end) - std::max(at, first));
      }
    }
    return events;
  }

  jss::Archive& archive_;
  std::uint64_t max_memory_bytes_;
  std::uint64_t unreadable_blocks_ = 0;
  model::Timeline timeline_;
  std::map<std::string, std::size_t, std::less<>> series_;
  std::vector<std::uint64_t> totals_;
};

}  // namespace

Result<Json> activity_document(const ExploredStore& store, io::FileSystem& files,
                               const HttpRequest& request) {
  VARVE_TRY(require_archive(store));
  VARVE_ASSIGN(const bool wants_estimate, flag_parameter(request, "estimate"));
  VARVE_ASSIGN(auto archive, jss::Archive::open(files, store.path()));
  VARVE_ASSIGN(const auto pins, jss::Archive::pin_current(archive));
  std::uint64_t sealed_events = 0;
  for (const jss::Member& member : archive->members()) {
    sealed_events += member.head.header.event_count;
  }
  const bool estimated = wants_estimate || sealed_events > k_max_counted_events;
  Activity activity(*archive, store.open_options().max_memory_bytes);
  for (std::size_t member = 0; member < archive->members().size(); ++member) {
    VARVE_TRY(estimated ? activity.estimate(member) : activity.count_rows(member));
  }
  return activity.json().set("estimated", estimated);
}

}  // namespace varve::serve
