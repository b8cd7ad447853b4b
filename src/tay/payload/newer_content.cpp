// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/payload/newer_content.hpp"

#include <algorithm>
#include <array>
#include <optional>
#include <ranges>
#include <string_view>

#include "base/words.hpp"
#include "tay/payload/event_fields.hpp"
#include "tay/payload/map_fields.hpp"
#include "tay/payload/schema2.hpp"
#include "tay/payload/v2_records.hpp"

namespace varve::tay {

namespace {

// What this build knows of the maps, each of which is named by its record, its kind or its key.
struct KnownKey {
  std::string_view maps;
  std::string_view keys;
  std::string_view inner_map = {};  // the name of its value, or of the items of that list
  std::string_view words = {};      // all that it may be, if it is text
  std::uint64_t highest = k_u64_max;
};

constexpr std::string_view k_schedule_records =
    "schedule_registered schedule_advanced schedule_cancelled schedule_delivered schedule_state "
    "schedule_membership";

constexpr std::array k_known_keys{
    KnownKey{"snapshot", "attempt attempted_at completed_at inserted_at terminal_at"},
    KnownKey{"snapshot",
             "state",
             {},
             "scheduled available executing retryable completed discarded cancelled"},
    KnownKey{"snapshot inserted available retried", "availability_order"},
    KnownKey{"snapshot inserted", "definition", "definition"},
    KnownKey{"snapshot inserted", "eligible_at"},
    KnownKey{"snapshot finished", "diagnostic", "diagnostic"},
    KnownKey{"snapshot finished", "next_attempt"},
    KnownKey{"available schedule_advanced schedule_delivered", "due_at"},
    KnownKey{"started", "attempt cycle_token"},
    KnownKey{"finished", "next_due_at"},
    KnownKey{"finished", "disposition", {}, {}, 2},
    KnownKey{"finished", "outcome", {}, {}, k_max_outcome},
    KnownKey{"finished cancelled succeeded", "execution_token"},
    KnownKey{"retried", "new_due_at"},
    KnownKey{"retried", "mode", {}, {}, 1},
    KnownKey{"definition", "args availability_key queue_key scheduled_at timeout_ms worker_key"},
    KnownKey{"definition", "definition_version", {}, {}, 2},
    KnownKey{"definition", "max_attempts", {}, k_infinity},
    KnownKey{"definition", "retry_policy", "retry_policy"},
    KnownKey{"retry_policy", "base_ms cap_ms jitter_divisor"},
    KnownKey{"retry_policy diagnostic", "version", {}, {}, 1},
    KnownKey{"diagnostic", "code", {}, {}, k_code_unavailable},

    KnownKey{k_schedule_records, "at expected_revision schedule_id"},
    KnownKey{"schedule_registered schedule_state schedule_membership", "definition", "schedule"},
    KnownKey{"schedule_registered schedule_advanced schedule_delivered", "next_at"},
    KnownKey{"schedule_delivered", "active_job_id"},
    KnownKey{"schedule_state schedule_membership",
             "active_job_id cancelled_at last_at next_at registered_at revision"},
    KnownKey{"schedule_membership", "active_job_ids membership_complete"},
    KnownKey{"schedule", "args expression options task timezone"},
    KnownKey{"schedule", "catch_up", {}, "latest all"},
    KnownKey{"schedule", "kind", {}, "cron every"},
    KnownKey{"schedule", "overlap", {}, "allow skip queue"},
    KnownKey{"result succeeded", "at expected_revision job_id result"},
    KnownKey{"gate", "at availability_key expected_revision retry_at"},
    KnownKey{"gate", "status", {}, "available unavailable"},

    KnownKey{"manifest",
             "availability_frontier captured_at epoch_id recovery_index source_epoch_id "
             "source_frontier store_id tail_first_sequence tail_segment_id"},
    KnownKey{"manifest", "base_segments", "base_segment"},
    KnownKey{"manifest", "source_segments", "source_segment"},
    KnownKey{"manifest", "terminal_retention", "retention", k_infinity},
    KnownKey{"base_segment", "bytes first_sequence last_sequence"},
    KnownKey{"base_segment source_segment", "digest id"},
    KnownKey{"retention", "hours minutes"},
};

bool has_newer_member(ByteSpan map, std::string_view name);

bool is_newer_member(ByteSpan value, const KnownKey& known) {
  const std::uint8_t tag = base::u8(value.front());
  if (tag == k_tag_unsigned) {
    return base::u64be(value.data() + 1) > known.highest;
  }
  if (tag == k_tag_text) {
    const std::string_view word = base::as_text(value.subspan(k_counted_head_bytes));
    return !known.words.empty() && !base::lists_word(known.words, word);
  }
  if (known.inner_map.empty()) {
    return false;
  }
  const auto is_newer = [&](ByteSpan map) { return has_newer_member(map, known.inner_map); };
  return tag == k_tag_list ? std::ranges::any_of(MapFields({}).items_of(value), is_newer)
                           : is_newer(value);
}

// `map` is a checked value of any type.
bool has_newer_member(ByteSpan map, std::string_view name) {
  MapFields in(map);
  for (const KnownKey& known : k_known_keys) {
    if (!base::lists_word(known.maps, name)) {
      continue;
    }
    for (const auto word : std::views::split(known.keys, ' ')) {
      const std::string_view key(word.begin(), word.end());
      if (in.has(key) && is_newer_member(in.value(key), known)) {
        return true;
      }
    }
  }
  return in.has_unread();
}

bool is_newer_map(ByteSpan map, std::string_view name) {
  if (const auto fault = check_value(map, k_no_budget)) {
    return fault->is_unknown_tag();
  }
  return has_newer_member(map, name);
}

}  // namespace

bool is_newer_record(const RecordHeader& header, ByteSpan payload, int store_version) {
  if (store_version == 1) {
    return header.type > k_event_types || header.schema != k_event_schema;
  }
  if (const std::string_view name = schema2_name(header.type); header.schema == k_schema2) {
    return name.empty() || is_newer_map(payload, name);
  }
  const bool is_snapshot = header.type == k_type_snapshot;
  if (header.schema != k_event_schema || (!is_snapshot && header.type != k_type_mutation)) {
    return true;
  }
  const std::size_t kind_at = is_snapshot ? k_snapshot_flag_at : k_id_bytes;
  const std::uint8_t kind = kind_at < payload.size() ? base::u8(payload[kind_at]) : 0;
  if (kind > (is_snapshot ? 1 : k_event_types)) {
    return true;
  }
  const std::size_t prefix = v2_prefix_bytes(header.type, payload);
  return prefix != 0 && (is_snapshot || kind != 0) &&
         is_newer_map(payload.subspan(prefix), event_name(is_snapshot ? header.type : kind));
}

bool is_newer_manifest(ByteSpan map) { return is_newer_map(map, "manifest"); }

}  // namespace varve::tay
