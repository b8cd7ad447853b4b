// SPDX-License-Identifier: MIT OR Apache-2.0
// Distinguishes what a later release may have written into a Store v2 from what breaks a rule. The
// engine adds keys, versions and enumerated values under the old types and schemas.
//
// Both functions are for bytes whose checksums match, and that their decoder has refused.
#pragma once

#include "tay/codec/record.hpp"

namespace varve::tay {

// Whether the record has a type, schema, tag, kind, key, flag, word or version that this build does
// not know. The types 1 to 6 of a Store v1 are frozen, so their payloads never have.
bool is_newer_record(const RecordHeader& header, ByteSpan payload, int store_version);

// The same for the map of a manifest.
bool is_newer_manifest(ByteSpan map);

}  // namespace varve::tay
