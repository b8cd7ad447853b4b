// SPDX-License-Identifier: MIT OR Apache-2.0
// The members of a line that come from a row's payload: `cid`, `record` and its other forms.
#pragma once

#include <string>

#include "base/checksum.hpp"
#include "varve/scan.hpp"

namespace varve::jss {

// Appends `,"cid":...` and the payload in the form asked for. `digest` is that of the payload if
// the row carries a record, and else null.
void append_payload_members(std::string& out, const base::Sha256* digest, base::ByteSpan payload,
                            const RenderOptions& options);

}  // namespace varve::jss
