// SPDX-License-Identifier: MIT OR Apache-2.0
// What the server of a remote archive may answer, and what a client may ask it for.
#include "fuzz/require.hpp"
#include "remote/remote_archive.hpp"
#include "remote/remote_objects.hpp"

namespace {

using namespace varve;
using fuzz::require;

// What a plan's request says comes back from the text that is sent.
void check_request(std::string_view body) {
  const auto request = jss::SnapshotRequest::parse(body);
  if (!request) {
    require(request.error().reason == "InvalidRequest");
    return;
  }
  const auto again = jss::SnapshotRequest::parse(serve::plan_request_json(*request));
  require(again.has_value());
  require(again->kinds == request->kinds && again->dids == request->dids &&
          again->collections == request->collections && again->after_seq == request->after_seq &&
          again->before_seq == request->before_seq);
}

void check_plan(std::string_view json) {
  const auto plan = serve::parse_plan(json);
  if (!plan) {
    return;
  }
  const auto again = serve::parse_plan(plan->to_json().text());
  require(again.has_value() && again->segments.size() == plan->segments.size() &&
          again->planned_through_seq == plan->planned_through_seq);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text = fuzz::text_of(data, size);
  check_request(text);
  check_plan(text);
  if (const auto page = serve::parse_segment_page(text)) {
    for (const serve::RemoteSegment& segment : page->segments) {
      require(!segment.name.empty() && segment.checksum != 0);
    }
  }
  if (const auto page = serve::parse_object_page(text)) {
    for (const serve::ObjectPage::Object& object : page->objects) {
      require(object.key.size() <= text.size());
    }
  }
  if (const auto range = serve::parse_content_range(text)) {
    require(range->first <= range->last && range->last < range->size);
  }
  return 0;
}
