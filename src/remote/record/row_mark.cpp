// SPDX-License-Identifier: MIT OR Apache-2.0
#include "remote/record/row_mark.hpp"

#include <utility>

#include "base/checksum.hpp"
#include "jss/codec/layout.hpp"
#include "jss/payload/log_schema.hpp"

namespace varve::serve {

namespace {

constexpr std::uint64_t k_max_clock_step_us = 10'000'000;

std::uint64_t mixed(std::uint64_t hash, std::uint64_t part) {
  return (hash ^ part) * 0x9E3779B97F4A7C15U + (hash >> 29);
}

class EventSink final : public BatchSink {
 public:
  explicit EventSink(const EventVisitor& visit) : visit_(visit) {}

  Result<bool> consume(Batch batch) override {
    const std::vector<Column>& columns = batch.columns;
    events_.clear();
    for (std::size_t row = 0; row < batch.rows; ++row) {
      events_.push_back({columns[jss::k_log_seq].value<std::uint64_t>(row),
                         columns[jss::k_log_witnessed_at].value<std::int64_t>(row),
                         columns[jss::k_log_indexed_at].value<std::int64_t>(row),
                         columns[jss::k_log_kind].value<std::uint8_t>(row),
                         columns[jss::k_log_did].bytes(row),
                         columns[jss::k_log_collection].bytes(row),
                         columns[jss::k_log_rkey].bytes(row), columns[jss::k_log_rev].bytes(row),
                         base::as_bytes(columns[jss::k_log_payload].bytes(row))});
    }
    return visit_(events_);
  }

 private:
  const EventVisitor& visit_;
  std::vector<jss::Event> events_;
};

}  // namespace

RowMark RowMark::of(const jss::Event& event) {
  // Streams show create_resync as create, and may drop the unknown keys of a marker's body.
  const bool resync = event.kind == static_cast<std::uint8_t>(jss::Kind::create_resync);
  std::uint64_t hash = resync ? static_cast<std::uint8_t>(jss::Kind::create) : event.kind;
  hash = mixed(hash, base::xxh3_64(base::as_bytes(event.did)));
  if (jss::is_commit(event.kind)) {
    for (const std::string_view part :
         {event.collection, event.rkey, event.rev, base::as_text(event.payload)}) {
      hash = mixed(hash, base::xxh3_64(base::as_bytes(part)));
    }
  }
  return {event.seq, event.witnessed_at, event.display_time(), hash};
}

bool is_much_later(std::int64_t time, std::int64_t other) {
  return time > other &&
         static_cast<std::uint64_t>(time) - static_cast<std::uint64_t>(other) > k_max_clock_step_us;
}

bool RecentEvents::insert(const RowMark& mark) {
  const std::uint64_t key = mixed(mark.content, static_cast<std::uint64_t>(mark.display_time));
  if (!keys_.insert(key).second) {
    return false;
  }
  order_.push_back(key);
  if (order_.size() > k_size) {
    keys_.erase(order_.front());
    order_.pop_front();
  }
  return true;
}

Result<void> scan_events(StoreView& view, ScanRequest request, FindingSink& findings,
                         const EventVisitor& visit) {
  request.columns.clear();
  EventSink sink(visit);
  VARVE_TRY(view.scan(request, sink, findings));
  return {};
}

Result<std::vector<RowMark>> scan_marks(StoreView& view, const Predicate& predicate,
                                        std::uint64_t limit, bool reverse) {
  ScanRequest request;
  request.predicate = predicate;
  request.limit = limit;
  request.reverse = reverse;
  request.threads = 1;
  FindingList ignored(0);
  std::vector<RowMark> marks;
  VARVE_TRY(scan_events(view, std::move(request), ignored,
                        [&](std::span<const jss::Event> events) -> Result<bool> {
                          for (const jss::Event& event : events) {
                            marks.push_back(RowMark::of(event));
                          }
                          return true;
                        }));
  return marks;
}

}  // namespace varve::serve
