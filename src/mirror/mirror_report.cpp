// SPDX-License-Identifier: MIT OR Apache-2.0
// What a round of a mirror did, as text and JSON.
#include "mirror/mirror.hpp"
#include "model/finding_json.hpp"

namespace varve::serve {

std::string_view to_text(MirroredSegment::Fate fate) {
  using Fate = MirroredSegment::Fate;
  switch (fate) {
    case Fate::added:
      return "added";
    case Fate::replaced:
      return "replaced";
    case Fate::waiting:
      return "waiting";
    case Fate::kept:
      return "kept";
    case Fate::pruned:
      return "pruned";
    case Fate::foreign:
      return "foreign";
    case Fate::failed:
      return "failed";
  }
  return "failed";
}

Json MirrorReport::to_json() const {
  Json list = Json::array();
  for (const MirroredSegment& change : changes) {
    Json entry = Json::object();
    entry.set("name", change.name)
        .set("fate", to_text(change.fate))
        .set("bytes", change.bytes)
        .set("bytes_before", change.bytes_before);
    if (change.bytes_reused != 0) {
      entry.set("bytes_reused", change.bytes_reused);
    }
    if (change.error) {
      entry.set("error", change.error->text());
    }
    if (!change.findings.empty()) {
      entry.set("findings", output::findings_json(change.findings));
    }
    list.push(std::move(entry));
  }
  Json out = Json::object();
  out.set("schema", "varve.mirror/1")
      .set("url", url)
      .set("path", directory)
      .set("segments", segments)
      .set("present", present)
      .set("bytes_fetched", bytes_fetched)
      .set("interrupted", interrupted)
      .set("changes", std::move(list));
  if (!unfinished.empty()) {
    out.set("unfinished", Json::Array(unfinished.begin(), unfinished.end()));
  }
  if (!gaps.empty()) {
    out.set("gaps", model::gaps_json(gaps));
  }
  if (error) {
    out.set("error", error->text());
  }
  return out;
}

}  // namespace varve::serve
