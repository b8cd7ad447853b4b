// SPDX-License-Identifier: MIT OR Apache-2.0
#include <algorithm>
#include <cstring>

#include "base/text_coding.hpp"
#include "base/whole_number.hpp"
#include "tay/payload/schema2.hpp"
#include "tay/read/log_filter.hpp"

namespace varve::tay {

namespace {

template <class T>
bool is_one_of(const std::vector<T>& wanted, const T& value) {
  return wanted.empty() || std::ranges::find(wanted, value) != wanted.end();
}

std::optional<TypeChoice> parse_type(const std::string& text) {
  if (const std::uint8_t type = event_type_of(text); type != 0) {
    // Above the events of version 1, each schema gives a type another name.
    return TypeChoice{type, type > k_event_types ? k_event_schema : std::uint8_t{0}};
  }
  if (const std::uint8_t type = schema2_type_of(text); type != 0) {
    return TypeChoice{type, k_schema2};
  }
  const auto type = base::whole_number<std::uint8_t>(text);
  return type && *type != 0 ? std::optional(TypeChoice{*type, 0}) : std::nullopt;
}

}  // namespace

std::optional<Id> parse_id(std::string_view digits) {
  const auto bytes = base::from_hex(digits);
  if (!bytes || bytes->size() != k_id_bytes) {
    return std::nullopt;
  }
  return load_id(bytes->data());
}

std::optional<std::int64_t> time_us(std::uint64_t time_ms) {
  constexpr std::uint64_t k_most_ms = k_time_max / 1000;
  if (time_ms > k_most_ms) {
    return std::nullopt;
  }
  return static_cast<std::int64_t>(time_ms * 1000);
}

bool LogFilter::takes_header(const RecordHeader& header) const {
  const auto matches = [&header](const TypeChoice& choice) {
    return choice.type == header.type && (choice.schema == 0 || choice.schema == header.schema);
  };
  return header.sequence >= seq_first && header.sequence <= seq_last &&
         (types.empty() || std::ranges::any_of(types, matches));
}

bool LogFilter::takes_payload(ByteSpan payload) const {
  constexpr std::size_t k_few = 4;  // more than these are found faster by reading the event
  return jobs.empty() || jobs.size() > k_few || std::ranges::any_of(jobs, [&](const Id& id) {
           return ::memmem(payload.data(), payload.size(), id.data(), id.size()) != nullptr;
         });
}

bool LogFilter::takes_event(const Event* event) const {
  if (!needs_event()) {
    return true;
  }
  if (event == nullptr || !is_one_of(jobs, event->job_id) ||
      (!jobs.empty() && is_zero(event->job_id))) {
    return false;
  }
  if (event->at == k_nil) {
    return !since_us && !until_us;  // a snapshot of Store v2 has no time
  }
  // What lies behind the last microsecond is later than any bound.
  const std::int64_t at = time_us(event->at).value_or(INT64_MAX);
  return (!since_us || at >= *since_us) && (!until_us || at < *until_us);
}

Result<LogFilter> log_filter(const Predicate& predicate) {
  LogFilter out;
  out.seq_first = predicate.seq_first.value_or(0);
  out.seq_last = predicate.seq_last.value_or(k_u64_max);
  out.since_us = predicate.since_us;
  out.until_us = predicate.until_us;
  for (const FilterTerm& term : predicate.terms) {
    if (term.name == "type") {
      const auto type = parse_type(term.value);
      if (!type) {
        return fail(
            ErrorCode::invalid_argument, "type",
            "--type '" + term.value + "': expected an event name or a number from 1 to 254");
      }
      out.types.push_back(*type);
    } else if (term.name == "job") {
      const auto id = parse_id(term.value);
      if (!id) {
        return fail(ErrorCode::invalid_argument, "job",
                    "--job '" + term.value + "': expected 32 hex digits");
      }
      out.jobs.push_back(*id);
    } else {
      return fail(ErrorCode::invalid_argument, term.name, "the log has no such filter");
    }
  }
  return out;
}

Result<SegmentRange> segments_for(const Snapshot& snapshot, const LogFilter& filter) {
  const std::vector<Segment>& segments = snapshot.segments;
  SegmentRange out{0, segments.size()};
  if (filter.seq_first <= 1 && filter.seq_last == k_u64_max) {
    return out;
  }
  std::uint64_t previous = 0;
  std::optional<Id> store_id = snapshot.store_id;
  SegmentRange chosen = out;
  for (std::size_t i = 0; i < segments.size(); ++i) {
    VARVE_ASSIGN(const auto file, open_listed(*snapshot.segments_directory, segments[i].name));
    std::byte bytes[k_header_bytes];
    VARVE_ASSIGN(const std::size_t got, file->read_at(bytes, 0));
    SegmentHeader header;
    if (decode_header(ByteSpan(bytes, got), header) || header.segment_id != segments[i].id ||
        header.store_id != store_id.value_or(header.store_id) || header.first_sequence < previous) {
      out.in_order = false;
      return out;
    }
    store_id = header.store_id;
    previous = header.first_sequence;
    if (header.first_sequence <= filter.seq_first) {
      chosen.first = i;
    }
    if (header.first_sequence > filter.seq_last) {
      chosen.last = std::max(i, chosen.first + 1);
      break;
    }
  }
  return chosen;
}

}  // namespace varve::tay
