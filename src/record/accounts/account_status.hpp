// SPDX-License-Identifier: MIT OR Apache-2.0
// When a status that a listing has learned replaces the recorded one.
//
// An account's server knows nothing of a relay's takedown. It may therefore hide any account, but
// replace only a deactivation, an absence, or a status that it has reported itself. The row of a
// reported status names that server.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/bytes.hpp"
#include "varve/result.hpp"

namespace varve::serve {

// Its server or its directory does not have the account. Unlike "deleted", it ends no record.
inline constexpr const char* k_gone_status = "gone";

struct ReportedStatus {
  std::string hiding;      // the status that hides the account; empty if it is active
  std::string server;      // its origin; empty if the DID has no document
  bool is_certain = true;  // false for a 404 that a misconfigured host would also give

  // The end of a listing whose account is hidden.
  std::unexpected<Error> error() const;
  // The payload of its row.
  base::Bytes payload(std::string_view did, std::int64_t time_us) const;
};

// Each is the status that hides the account, or empty. The two differ if the archive has lost rows,
// or its reader lags.
struct KnownStatuses {
  std::optional<std::string> recorded = {};  // absent if the archive has no status
  std::string reporter = {};                 // of that one; empty if it came from the stream
  std::optional<std::string> read = {};      // absent if no reader has a record or a status of it

  // Takes the payloads of the account's statuses in order.
  void add_recorded(base::ByteSpan payload);
  std::string latest() const { return recorded.value_or(read.value_or("")); }
  bool is_hidden() const { return !latest().empty(); }
  bool are_changed_by(const ReportedStatus& status) const;
};

}  // namespace varve::serve
