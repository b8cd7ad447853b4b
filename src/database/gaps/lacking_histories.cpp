// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/gaps/lacking_histories.hpp"

#include <utility>

#include "base/format.hpp"
#include "database/gaps/descriptions.hpp"

namespace varve::database {

Result<void> LackingHistories::read() {
  VARVE_ASSIGN(const auto found,
               database_.run(base::format("select description from {} where description like '{}%'",
                                          layout_.own("varve_gaps"), k_lacking_history)));
  listed_ = {found.begin(), found.end()};
  return {};
}

std::optional<LackingHistories::Descriptions> LackingHistories::wanted() const {
  const auto collections = keeper_.lacking_histories();
  if (!collections) {
    return std::nullopt;
  }
  Descriptions descriptions;
  for (const std::string& collection : *collections) {
    descriptions.insert(std::string(k_lacking_history) + collection);
  }
  return descriptions;
}

Result<void> LackingHistories::write(GapLedger& ledger) {
  Descriptions now = wanted().value_or(listed_);
  for (const std::string& description : now) {
    if (listed_.erase(description) == 0) {
      ledger.list(description);
    }
  }
  for (const std::string& description : std::exchange(listed_, std::move(now))) {
    VARVE_TRY(database_.run(
        base::format("delete from {} where description = $1", layout_.own("varve_gaps")),
        {description}));
  }
  return {};
}

}  // namespace varve::database
