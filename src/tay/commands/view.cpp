// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/commands/view.hpp"

#include <algorithm>
#include <utility>

#include "engine/state_order.hpp"
#include "tay/commands/scan.hpp"
#include "tay/commands/scan_state.hpp"
#include "tay/read/examine.hpp"
#include "tay/read/rows.hpp"

namespace varve::tay {

View::View(Snapshot snapshot, OpenOptions options, ReadBudgets budgets)
    : snapshot_(std::move(snapshot)), options_(std::move(options)), budgets_(budgets) {
  budgets_.budgets.payload_bytes = static_cast<std::uint32_t>(
      std::min<std::uint64_t>(budgets_.budgets.payload_bytes, options_.max_memory_bytes));
}

ExamineRequest View::examine_request(unsigned threads) const {
  return {.threads = threads, .budgets = budgets_.budgets};
}

const Schema& View::schema(Face face) const {
  return face == Face::log ? log_schema() : shows_schedules() ? schedule_schema() : state_schema();
}

Result<ScanSummary> View::scan(const ScanRequest& request, BatchSink& sink, FindingSink& findings) {
  if (request.face == Face::state && shows_schedules()) {
    return scan_schedules(snapshot_, request, examine_request(request.threads), sink, findings);
  }
  model::warn_of_state_option(request, "schedules", findings);
  if (request.face == Face::state && request.options.contains("schedules")) {
    return fail(ErrorCode::invalid_argument, "schedules",
                "the option `schedules` changes the columns; give it when opening the store");
  }
  if (request.face == Face::state) {
    return scan_state(snapshot_, request, examine_request(request.threads), sink, findings);
  }
  Budgets budgets = budgets_.budgets;
  budgets.payload_bytes = static_cast<std::uint32_t>(
      std::min<std::uint64_t>(budgets.payload_bytes, request.max_memory_bytes));
  return scan_log(snapshot_, request, budgets, sink, findings);
}

void View::render(Face face, const Batch& batch, const RenderOptions& options,
                  std::string& out) const {
  if (face == Face::log) {
    render_log(batch, options, out);
  } else if (shows_schedules()) {
    render_schedules(batch, options, out);
  } else {
    render_state(batch, options, out);
  }
}

Result<Json> View::plan(const ScanRequest& request) {
  LogFilter filter;  // the state is made of the whole log
  if (request.face == Face::state) {
    VARVE_TRY(check_state_filters(request.predicate));
  } else {
    VARVE_ASSIGN(filter, log_filter(request.predicate));
  }
  Json members = Json::array();
  std::uint64_t bytes = 0;
  SegmentRange range;
  if (snapshot_.segments_directory) {
    VARVE_ASSIGN(range, segments_for(snapshot_, filter));
  }
  for (std::size_t i = 0; i < snapshot_.segments.size(); ++i) {
    const Segment& segment = snapshot_.segments[i];
    const bool read = i >= range.first && i < range.last;
    bytes += read ? segment.bytes() : 0;
    Json member = Json::object();
    member.set("file", snapshot_.segments_prefix + segment.name);
    member.set("bytes", segment.bytes());
    member.set("read", read);
    member.set("why", read ? "it may contain the requested sequences"
                           : "its header shows that it has none of the requested sequences");
    members.push(std::move(member));
  }
  Json out = Json::object();
  out.set("schema", "varve.plan/1");
  out.set("path", snapshot_.path);
  out.set("format", format().name());
  if (snapshot_.v2) {
    // Sequences start again in each epoch; whoever follows the log must notice a new one.
    const Id& epoch = snapshot_.v2->current.epoch_id;
    out.set("epoch", base::u64be(epoch.data()) ^ base::u64be(epoch.data() + 8));
  }
  out.set("bytes", bytes);
  out.set("members", std::move(members));
  return out;
}

}  // namespace varve::tay
