// SPDX-License-Identifier: MIT OR Apache-2.0
// Rows as the two public streams show them (section 19): `cat --as v1|v2`.
#pragma once

#include <string>

#include "base/checksum.hpp"
#include "varve/jss_event.hpp"

namespace varve::jss {

// Appends the row as a subscribeEvents frame, without a line end. A payload that is not strict
// DAG-CBOR appears as "payload":{"$bytes":...} in place of what it would have become. If given,
// `malformed` is set to whether clients would reject the frame: for such a payload, a create or
// update without a record, or a name that is not UTF-8. A delete needs no payload. The payload is
// then rendered by append_dag_cbor_for_clients(). `digest` is that of a commit's payload, if the
// caller has computed it.
void append_stream_v2(std::string& out, const Event& event, bool* malformed = nullptr,
                      const base::Sha256* digest = nullptr);

// Appends the row as a legacy /subscribe frame. That stream leaves out syncs and resynced creates:
// for them appends nothing and returns false.
bool append_stream_v1(std::string& out, const Event& event, bool* malformed = nullptr,
                      const base::Sha256* digest = nullptr);

}  // namespace varve::jss
