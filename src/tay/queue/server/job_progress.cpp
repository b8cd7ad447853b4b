// SPDX-License-Identifier: MIT OR Apache-2.0
// The progress of running jobs. It arrives with a worker's heartbeats, and is never stored.
#include <utility>

#include "tay/payload/job_options.hpp"
#include "tay/payload/value_json.hpp"
#include "tay/queue/server/job_protocol.hpp"

namespace varve::tay {

namespace {

// The 200 characters that varve.tasks sends at most.
constexpr std::size_t k_max_progress_message_bytes = 800;

// Null unless the member is a number.
Json progress_amount(MapFields& in, std::string_view key) {
  if (!in.has(key)) {
    return {};
  }
  const ByteSpan value = in.value(key);
  const std::uint8_t tag = base::u8(value.front());
  return tag == k_tag_unsigned || tag == k_tag_float ? Json::raw(value_json(value)) : Json();
}

}  // namespace

// A bad or late report is ignored, since the worker reads no reply to a heartbeat.
Result<Json> JobProtocol::heartbeat(Request& request) {
  if (!is_given(request.in, "progress")) {
    return Json::object();
  }
  MapFields in(request.in.map("progress"));
  const auto run = request.peer.runs.find(in.text("execution_id"));
  Json done = progress_amount(in, "done");
  const std::string_view message = is_given(in, "message") ? in.text("message") : "";
  if (in.good() && !done.is_null() && run != request.peer.runs.end() && running(run->second)) {
    Json report = Json::object();
    report.set("done", std::move(done))
        .set("total", progress_amount(in, "total"))
        .set("message", cut_text(message, k_max_progress_message_bytes));
    progress_.insert_or_assign(run->second.job, Progress{run->second.execution, std::move(report)});
  }
  return Json::object();
}

const Json* JobProtocol::progress_of(JobEngine::Index index) const {
  const auto found = progress_.find(engine_.job(index).id);
  const bool is_current =
      found != progress_.end() && engine_.is_current_run(index, found->second.execution);
  return is_current ? &found->second.report : nullptr;
}

}  // namespace varve::tay
