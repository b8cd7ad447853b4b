// SPDX-License-Identifier: MIT OR Apache-2.0
// An option of ScanRequest for those who read a typed table, but must see the log behind it.
#pragma once

namespace varve::model {

// A typed table passes the request to its store as it is, and delivers the store's rows. Other
// views ignore it.
inline constexpr const char* k_whole_log_option = "whole-log";

}  // namespace varve::model
