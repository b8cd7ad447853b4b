// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/read/scan_events.hpp"

#include <vector>

#include "jss/payload/log_schema.hpp"
#include "jss/state/fold_scan.hpp"

namespace varve::jss {

Result<void> scan_events(StoreView& view, ScanRequest request, FindingSink& findings,
                         const EventVisitor& visit) {
  request.columns.clear();
  std::vector<Event> events;
  VARVE_TRY(scan_batches(view, request, findings, [&](const Batch& batch) {
    events.clear();
    for (std::size_t row = 0; row < batch.rows; ++row) {
      events.push_back(event_at(batch, row));
    }
    return visit(events);
  }));
  return {};
}

}  // namespace varve::jss
