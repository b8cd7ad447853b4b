// SPDX-License-Identifier: MIT OR Apache-2.0
// The accounts whose records must not be shown, folded from the changes of a log in order.
#pragma once

#include <set>
#include <string>

#include "model/changes.hpp"

namespace varve::model {

class HiddenSet {
 public:
  using Dids = std::set<std::string, std::less<>>;

  // Takes any change, and returns whether it hides an account or lets it return.
  bool apply(const Change& change) {
    return change.active.has_value() && (change.hidden ? dids_.emplace(change.did).second
                                                       : dids_.erase(std::string(change.did)) != 0);
  }
  bool contains(std::string_view did) const { return !dids_.empty() && dids_.contains(did); }
  const Dids& dids() const { return dids_; }

 private:
  Dids dids_;
};

}  // namespace varve::model
