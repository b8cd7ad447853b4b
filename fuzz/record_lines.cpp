// SPDX-License-Identifier: MIT OR Apache-2.0
// One JSON line through the parser of each format's records (`append`, and the C interface's
// varve_writer_append), without a store behind them: what a line becomes does not depend on the
// lines before it, and values of tay come back as the bytes they were.
#include "arena/payload/payload_line.hpp"
#include "fuzz/require.hpp"
#include "jss/payload/dag_cbor.hpp"
#include "jss/payload/event_line.hpp"
#include "kladde/commands/record_line.hpp"
#include "tay/payload/event_line.hpp"
#include "tay/payload/value_json.hpp"

namespace {

using namespace varve;
using fuzz::require;

void check_jss(std::string_view line) {
  static jss::EventLineParser used;
  jss::EventLineParser fresh;
  const auto event = used.parse(line, 1);
  const auto same = fresh.parse(line, 1);
  require(event.has_value() == same.has_value());
  if (event) {
    // Which kinds there are is the writer's to say.
    require(event->kind == same->kind && event->did == same->did &&
            base::as_text(event->payload) == base::as_text(same->payload));
    (void)jss::check_dag_cbor(event->payload);
  }
}

void check_arena(std::string_view line) {
  static arena::PayloadLineParser used;
  arena::PayloadLineParser fresh;
  const auto payload = used.parse(line);
  const auto same = fresh.parse(line);
  require(payload.has_value() == same.has_value());
  require(!payload || base::as_text(*payload) == base::as_text(*same));
}

void check_kladde(std::string_view line) {
  static kladde::RecordLineParser parser;
  const auto parsed = parser.parse(line);
  if (parsed && !parsed->header) {
    kladde::Transaction transaction;
    const auto added = parser.add(transaction);
    require(added ? transaction.records() <= 1 : transaction.records() == 0);
  }
}

void check_tay(std::string_view line) {
  static tay::EventLineParser parser;
  (void)parser.parse(line);
  base::Bytes bytes;
  if (tay::encode_json(line, false, bytes)) {
    base::Bytes again;
    require(tay::encode_json(tay::value_json(bytes), false, again).has_value() && again == bytes);
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view line = fuzz::text_of(data, size);
  check_jss(line);
  check_arena(line);
  check_kladde(line);
  check_tay(line);
  return 0;
}
