// SPDX-License-Identifier: MIT OR Apache-2.0
// A scan of a jss log that delivers events instead of columns.
#pragma once

#include <functional>
#include <span>

#include "varve/jss_event.hpp"
#include "varve/store.hpp"

namespace varve::jss {

// Takes the rows of one batch, whose views are valid during the call. False stops the scan.
using EventVisitor = std::function<Result<bool>(std::span<const Event>)>;

// The columns of `request` are ignored.
Result<void> scan_events(StoreView& view, ScanRequest request, FindingSink& findings,
                         const EventVisitor& visit);

}  // namespace varve::jss
