// SPDX-License-Identifier: MIT OR Apache-2.0
// The findings of one answer. Where a command would refuse an incomplete answer
// (store/complete_scan.hpp), the explorer shows the rows, and says why they are in doubt.
#pragma once

#include <map>
#include <string>

#include "store/complete_scan.hpp"
#include "varve/finding.hpp"
#include "varve/json.hpp"

namespace varve::serve {

class ReadFindings final : public FindingSink {
 public:
  enum class Rows : std::uint8_t { log, live };

  explicit ReadFindings(Rows rows) : rows_(rows) {}

  void add(Finding finding) override;
  Verdict verdict() const { return list_.verdict(); }
  // Adds `verdict`, the first `findings`, and `doubts`, which are sentences that consider them all.
  Json added_to(Json answer) const;

 private:
  static constexpr std::size_t k_max_listed = 20;

  Rows rows_;
  FindingList list_{k_max_listed};
  std::map<store::Doubt, std::string> doubts_;  // each with the message of its first finding
};

}  // namespace varve::serve
