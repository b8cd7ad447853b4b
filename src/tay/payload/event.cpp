// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/payload/event.hpp"

#include <array>

#include "base/assert.hpp"
#include "base/text_coding.hpp"
#include "tay/payload/event_fields.hpp"

namespace varve::tay {

namespace {

constexpr std::array<std::string_view, 9> k_event_names = {"",        "inserted", "available",
                                                           "started", "finished", "cancelled",
                                                           "retried", "snapshot", "mutation"};

bool decodes_again(EventType type, ByteSpan payload) {
  Event again;
  return !decode_event(type, payload, k_no_budget, again, 2);
}

// How deep the parts with fixed keys lie.
constexpr std::uint64_t fixed_depth(const Event& event) {
  return event.type == EventType::inserted                            ? 4
         : event.type == EventType::finished && event.diagnostic != 0 ? 3
                                                                      : 2;
}

}  // namespace

std::string_view event_name(std::uint8_t type) {
  return type < k_event_names.size() ? k_event_names[type] : std::string_view();
}

std::uint8_t event_type_of(std::string_view name) {
  for (std::size_t type = 1; type < k_event_names.size(); ++type) {
    if (k_event_names[type] == name) {
      return static_cast<std::uint8_t>(type);
    }
  }
  return 0;
}

bool is_legal_finish(const Event& event) {
  const auto disposition = static_cast<Disposition>(event.disposition);
  const bool again = disposition == Disposition::retryable;
  if (again != (event.attempt != 0) || again != (event.due_at != k_nil)) {
    return false;
  }
  const std::uint8_t code = event.diagnostic;
  switch (static_cast<Outcome>(event.outcome)) {
    case Outcome::success:
      return disposition == Disposition::completed && code == 0;
    case Outcome::worker_failure:
      return disposition != Disposition::completed && ((code >= 1 && code <= 4) || code == 6);
    case Outcome::timeout:
      return disposition != Disposition::completed && code == k_code_timeout;
    case Outcome::interrupted:
      return again && code == k_code_interrupted;
    case Outcome::dependency_unavailable:
      return again && code == k_code_unavailable;
  }
  return false;
}

bool is_key(std::string_view text) {
  return !text.empty() && text.size() <= k_max_key_bytes &&
         text.find('\0') == std::string_view::npos && base::is_utf8(text);
}

void EventMatcher::definition(DefinitionView& out, std::uint64_t depth) {
  const std::size_t begin = position_;
  const std::uint64_t nodes_before = use_.nodes;
  definition_fields(FieldReader{*this}, out, depth);
  out.bytes = bytes_.subspan(begin, position_ - begin);
  out.nodes = use_.nodes - nodes_before;
}

std::optional<ValueFault> decode_event(EventType type, ByteSpan payload, const EventBudget& budget,
                                       Event& out, unsigned store_version) {
  EventMatcher in(payload, budget);
  out = Event();
  out.type = type;
  std::uint64_t no_order = 0;
  event_fields<1>(FieldReader{in}, out, no_order);
  in.require(store_version == 2 ||
             (out.definition.version == 1 && out.diagnostic != k_code_unavailable));
  if (in.good() && in.at_end() && fields_agree(out) && in.within_budget(fixed_depth(out))) {
    return std::nullopt;
  }
  return map_fault(payload, budget);
}

void encode_event(const Event& event, Bytes& out) {
  [[maybe_unused]] const std::size_t begin = out.size();
  const std::uint64_t no_order = 0;
  event_fields<1>(FieldWriter{ValueWriter(out)}, event, no_order);
  VARVE_ASSERT(decodes_again(event.type, ByteSpan(out).subspan(begin)));
}

std::optional<DefinitionView> decode_definition(ByteSpan bytes, const EventBudget& budget,
                                                std::uint64_t depth) {
  EventMatcher in(bytes, budget);
  DefinitionView out;
  in.definition(out, depth);
  if (in.good() && in.at_end() && in.within_budget(depth + 2)) {
    return out;
  }
  return std::nullopt;
}

void encode_definition(const DefinitionFields& fields, Bytes& out) {
  definition_fields(FieldWriter{ValueWriter(out)}, fields, 1);
}

}  // namespace varve::tay
