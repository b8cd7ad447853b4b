// SPDX-License-Identifier: MIT OR Apache-2.0
#include "explorer/read_findings.hpp"

#include <utility>

#include "encoders/report_json.hpp"

namespace varve::serve {

void ReadFindings::add(Finding finding) {
  if (const auto doubt = store::doubt_of(finding)) {
    doubts_.try_emplace(*doubt, finding.message);
  }
  list_.add(std::move(finding));
}

Json ReadFindings::added_to(Json answer) const {
  Json sentences = Json::array();
  for (const auto& [doubt, message] : doubts_) {
    switch (doubt) {
      case store::Doubt::damage:
        sentences.push("Some data could not be read, and is left out: " + message + '.');
        break;
      case store::Doubt::open_gap:
        sentences.push("The archive has an open gap, which `varve gaps` lists: " + message + '.');
        break;
      case store::Doubt::no_deletions:
        sentences.push("The archive is incomplete: " + message + '.');
        break;
    }
  }
  if (rows_ == Rows::live && !doubts_.empty()) {
    sentences.push(
        "The missing events may have deleted some of these records, or hidden their accounts. Do "
        "not publish them.");
  }
  answer.set("verdict", to_text(verdict()))
      .set("findings", output::findings_json(list_))
      .set("doubts", std::move(sentences));
  return answer;
}

}  // namespace varve::serve
