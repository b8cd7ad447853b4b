// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/read/scan_events.hpp"

#include <vector>

#include "base/bytes.hpp"
#include "jss/payload/log_schema.hpp"

namespace varve::jss {

namespace {

class EventScanSink final : public BatchSink {
 public:
  explicit EventScanSink(const EventVisitor& visit) : visit_(visit) {}

  Result<bool> consume(Batch batch) override {
    const std::vector<Column>& columns = batch.columns;
    events_.clear();
    for (std::size_t row = 0; row < batch.rows; ++row) {
      events_.push_back({columns[k_log_seq].value<std::uint64_t>(row),
                         columns[k_log_witnessed_at].value<std::int64_t>(row),
                         columns[k_log_indexed_at].value<std::int64_t>(row),
                         columns[k_log_kind].value<std::uint8_t>(row),
                         columns[k_log_did].bytes(row), columns[k_log_collection].bytes(row),
                         columns[k_log_rkey].bytes(row), columns[k_log_rev].bytes(row),
                         base::as_bytes(columns[k_log_payload].bytes(row))});
    }
    return events_.empty() ? Result<bool>(true) : visit_(events_);
  }

 private:
  const EventVisitor& visit_;
  std::vector<Event> events_;
};

}  // namespace

Result<void> scan_events(StoreView& view, ScanRequest request, FindingSink& findings,
                         const EventVisitor& visit) {
  request.columns.clear();
  EventScanSink sink(visit);
  VARVE_TRY(view.scan(request, sink, findings));
  return {};
}

}  // namespace varve::jss
