// SPDX-License-Identifier: MIT OR Apache-2.0
// Parsed JSON to canonical values.
#pragma once

#include <simdjson.h>

#include "tay/payload/value.hpp"
#include "varve/result.hpp"

namespace varve::tay {

class JsonEncoder {
 public:
  // With `is_event`, the integer fields of an event may be strings (`--int64 string`) or numbers
  // such as 7.0, and its times may be calendar times, which are stored as milliseconds.
  explicit JsonEncoder(Bytes& out, bool is_event = false)
      : out_(out), writer_(out), in_event_(is_event) {}
  // Appends one value. In an object with ids, a member `job_id` is 32 hex digits. An error
  // names the nested field.
  Result<void> element(simdjson::dom::element element, bool with_id);
  // Whether integer fields were strings, so that a string of digits in `args` may be one too.
  bool ambiguous() const { return quoted_integers_ && digits_in_args_; }

 private:
  Result<void> encode(simdjson::dom::element element, bool with_id);
  Result<void> member(std::string_view key, simdjson::dom::element value);
  Result<void> object(simdjson::dom::object object, bool with_id);
  Result<void> id(simdjson::dom::element element);

  Bytes& out_;
  ValueWriter writer_;
  std::string fault_path_;  // grows while an error unwinds
  bool in_event_;
  bool in_args_ = false;
  bool quoted_integers_ = false;
  bool digits_in_args_ = false;
};

}  // namespace varve::tay
