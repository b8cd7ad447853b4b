// SPDX-License-Identifier: MIT OR Apache-2.0
// The inverse of dag_cbor.hpp: atproto JSON to the one DAG-CBOR form it stands for.
#pragma once

#include <simdjson.h>

#include <cstdint>
#include <optional>
#include <string_view>

#include "base/bytes.hpp"

namespace varve::jss {

// Appends the DAG-CBOR of a JSON value. Map keys are put in order; {"$link": text} and
// {"$bytes": text} become links and byte strings. Gives what is wrong with the value (floats,
// integers beyond 64 bits, a repeated key, a text that is no CID or base64, nesting deeper than
// the decoder takes, malformed JSON) or nullptr; `out` then holds rubbish behind its old size.
const char* encode_dag_cbor(simdjson::ondemand::value value, base::Bytes& out);

// The same for a text that holds one JSON value. For tests and small inputs: makes its own parser.
const char* encode_dag_cbor(std::string_view json, base::Bytes& out);

// What becomes of JSON that has a CBOR form but no place in the atproto data model.
enum class OddValues : std::uint8_t {
  refuse,
  // A fraction becomes a 64-bit float, and a "$link" or "$bytes" with invalid text a plain map.
  store,
  store_literally,  // also, every "$link" and "$bytes" is a plain map
};

// Encodes a record. `breach` becomes the rule of the atproto data model that the record breaks
// although it can be stored, or nullptr. After a failure `where`, unless null, is the path of the
// value at fault, as in `.embed.images[0]`.
const char* encode_record(simdjson::ondemand::value value, base::Bytes& out, const char*& breach,
                          OddValues odd = OddValues::refuse, std::string* where = nullptr);

}  // namespace varve::jss
