// SPDX-License-Identifier: MIT OR Apache-2.0
#include "model/finding_json.hpp"

namespace varve::output {

Json text_or_null(const std::string& value) { return value.empty() ? Json() : Json(value); }

Json finding_json(const Finding& finding) {
  Json json = Json::object();
  json.set("severity", varve::to_text(finding.severity))
      .set("verdict",
           finding.severity == Severity::error ? Json(varve::to_text(finding.verdict)) : Json())
      .set("code", finding.code);
  if (!finding.kind.empty()) {
    json.set("kind", finding.kind);
  }
  if (!finding.stage.empty()) {
    json.set("stage", finding.stage);
  }
  if (finding.is_newer) {
    json.set("is_newer", true);
  }
  json.set("file", finding.file)
      .set("offset", finding.offset)
      .set("length", finding.length)
      .set("unit", text_or_null(finding.unit))
      .set("index", finding.index ? Json(*finding.index) : Json())
      .set("expected", Json(finding.expected))
      .set("actual", Json(finding.actual))
      .set("message", finding.message);
  return json;
}

Json findings_json(std::span<const Finding> findings) {
  Json list = Json::array();
  for (const Finding& finding : findings) {
    list.push(finding_json(finding));
  }
  return list;
}

}  // namespace varve::output
