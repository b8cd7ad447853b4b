// SPDX-License-Identifier: MIT OR Apache-2.0
// The fixed objects of a v2 root, and MANIFEST (section 19).
#include <algorithm>
#include <cstring>

#include "tay/codec/object_frame.hpp"
#include "tay/payload/event_matcher.hpp"
#include "tay/payload/newer_content.hpp"
#include "tay/read/v2_root.hpp"

namespace varve::tay {

namespace {

constexpr std::size_t k_manifest_head_bytes = 12;
constexpr std::uint32_t k_required_manifest_keys = 10;
constexpr std::uint64_t k_most_hours = 2'562'047'788'015;
constexpr std::uint64_t k_most_minutes = k_time_max / 60'000;

base::Sha256 digest(EventMatcher& in) {
  base::Sha256 out{};
  in.opaque(out);
  return out;
}

BaseSegment base_segment(EventMatcher& in) {
  BaseSegment out;
  in.map(5);
  in.key("bytes");
  out.bytes = in.integer(64, k_max_sealed_bytes);
  in.key("digest");
  out.digest = digest(in);
  in.key("first_sequence");
  out.first_sequence = in.sequence();
  in.key("id");
  out.id = in.sequence();
  in.key("last_sequence");
  out.last_sequence = in.sequence();
  return out;
}

void retention(EventMatcher& in, Manifest& out) {
  in.key("terminal_retention");
  if (in.peek_tag() == k_tag_text) {
    in.require(in.key_text() == "infinity");
    return;
  }
  in.map(1);
  if (in.next_is_key("hours")) {
    in.key("hours");
    out.retention_hours = in.integer(0, k_most_hours);
  } else {
    in.key("minutes");
    out.retention_minutes = in.integer(0, k_most_minutes);
  }
}

// The map with the keys of section 19, and optionally the frontier and the index.
bool known_map(ByteSpan map, const EventBudget& budget, Manifest& out) {
  EventMatcher in(map, budget);
  std::uint32_t pairs = in.any_map();
  if (in.next_is_key("availability_frontier")) {
    in.key("availability_frontier");
    --pairs;
    if (!in.nil()) {
      out.availability_frontier = in.integer(0, k_u64_max);
    }
  }
  in.key("base_segments");
  const std::uint32_t bases = in.list();
  for (std::uint32_t i = 0; i < bases && in.good(); ++i) {
    out.base_segments.push_back(base_segment(in));
  }
  in.key("captured_at");
  out.captured_at = in.time();
  in.key("epoch_id");
  out.epoch_id = in.id();
  if (in.next_is_key("recovery_index")) {
    in.key("recovery_index");
    --pairs;
    const ByteSpan descriptor = in.plain_map(2, true);
    out.recovery_index.assign(descriptor.begin(), descriptor.end());
  }
  in.key("source_epoch_id");
  if (!in.nil()) {
    out.source_epoch_id = in.id();
  }
  in.key("source_frontier");
  out.source_frontier = in.integer(0, k_u64_max);
  in.key("source_segments");
  out.source_segments = in.list();
  for (std::size_t i = 0; i < out.source_segments && in.good(); ++i) {
    in.map(2);
    in.key("digest");
    digest(in);
    in.key("id");
    in.require(in.sequence() == i + 1);
  }
  in.key("store_id");
  out.store_id = in.id();
  in.key("tail_first_sequence");
  out.tail_first_sequence = in.sequence();
  in.key("tail_segment_id");
  out.tail_segment_id = in.sequence();
  retention(in, out);
  return in.good() && in.at_end() && pairs == k_required_manifest_keys;
}

bool coordinates_fit(const Manifest& manifest) {
  std::uint64_t next = 1;
  for (std::size_t i = 0; i < manifest.base_segments.size(); ++i) {
    const BaseSegment& base = manifest.base_segments[i];
    if (base.id != i + 1 || base.first_sequence != next ||
        base.last_sequence < base.first_sequence) {
      return false;
    }
    next = base.last_sequence + 1;
  }
  return manifest.tail_segment_id == manifest.base_segments.size() + 1 &&
         manifest.tail_first_sequence == next;
}

}  // namespace

std::optional<ObjectFault> decode_marker(ByteSpan bytes, std::string_view magic, Id& out) {
  if (auto fault = check_fixed_object(bytes, magic, k_store_bytes, "incomplete_marker")) {
    return fault;
  }
  if (bytes.size() > k_store_bytes) {
    return corrupt_object("trailing_marker_bytes", k_store_bytes);
  }
  out = load_id(bytes.data() + k_store_id_at);
  if (is_zero(out)) {
    return corrupt_object("invalid_id", k_store_id_at);
  }
  return std::nullopt;
}

void encode_marker(std::string_view magic, const Id& id, Bytes& out) {
  const std::size_t from = out.size();
  base::ByteWriter writer(out);
  begin_object(writer, magic);
  writer.bytes(id);
  end_object(writer, out, from);
}

std::optional<ObjectFault> decode_current(ByteSpan bytes, Current& out) {
  if (auto fault =
          check_fixed_object(bytes, k_current_magic, k_current_bytes, "incomplete_current")) {
    return fault;
  }
  if (bytes.size() > k_current_bytes) {
    return corrupt_object("trailing_current_bytes", k_current_bytes);
  }
  out.store_id = load_id(bytes.data() + 8);
  out.epoch_id = load_id(bytes.data() + 24);
  std::memcpy(out.manifest_digest.data(), bytes.data() + 40, out.manifest_digest.size());
  if (is_zero(out.store_id) || is_zero(out.epoch_id)) {
    return corrupt_object("invalid_id", 8);
  }
  return std::nullopt;
}

void encode_current(const Current& current, Bytes& out) {
  const std::size_t from = out.size();
  base::ByteWriter writer(out);
  begin_object(writer, k_current_magic);
  writer.bytes(current.store_id);
  writer.bytes(current.epoch_id);
  writer.bytes(current.manifest_digest);
  end_object(writer, out, from);
}

std::optional<ManifestFault> decode_manifest(ByteSpan bytes, Manifest& out) {
  out = Manifest();
  if (bytes.size() < k_manifest_head_bytes + 4) {
    return ManifestFault{"incomplete_manifest"};
  }
  if (base::as_text(bytes.first(4)) != k_manifest_magic) {
    return ManifestFault{"invalid_magic"};
  }
  const ByteSpan covered = bytes.first(bytes.size() - 4);
  const bool crc_matches = base::crc32c(covered) == base::u32be(bytes.data() + covered.size());
  const std::uint8_t version = base::u8(bytes[k_version_at]);
  if (version != k_version) {
    return version == 0 ? ManifestFault{"invalid_version"}
                        : ManifestFault{"unsupported_version", false, crc_matches};
  }
  if (base::u32be(bytes.data() + 8) != bytes.size() - k_manifest_head_bytes - 4) {
    return ManifestFault{"manifest_length"};
  }
  if (!crc_matches) {
    return ManifestFault{"checksum"};
  }
  if (base::u8(bytes[5]) != 0 || base::u16be(bytes.data() + 6) != 0) {
    return ManifestFault{"reserved_bytes"};
  }
  const ByteSpan map = covered.subspan(k_manifest_head_bytes);
  // A segment of the lists takes 25 nodes at most; the size bounds what there can be.
  const EventBudget budget{64, k_max_manifest_bytes, k_max_manifest_bytes};
  if (known_map(map, budget, out)) {
    if (!coordinates_fit(out)) {
      return ManifestFault{"manifest_coordinates"};
    }
    return std::nullopt;
  }
  if (is_newer_manifest(map)) {
    return ManifestFault{"manifest_not_understood", false, true};
  }
  if (const auto fault = check_value(map, budget)) {
    return ManifestFault{fault->word};
  }
  return ManifestFault{"invalid_manifest"};
}

void encode_manifest(const Manifest& manifest, Bytes& bytes) {
  const std::size_t from = bytes.size();
  base::ByteWriter writer(bytes);
  begin_object(writer, k_manifest_magic);
  writer.u32be(0);
  ValueWriter out(bytes);
  out.map(k_required_manifest_keys + (manifest.availability_frontier ? 1U : 0U) +
          (manifest.recovery_index.empty() ? 0U : 1U));
  if (manifest.availability_frontier) {
    out.text("availability_frontier"), out.integer(*manifest.availability_frontier);
  }
  out.text("base_segments");
  out.list(static_cast<std::uint32_t>(manifest.base_segments.size()));
  for (const BaseSegment& base : manifest.base_segments) {
    out.map(5);
    out.text("bytes"), out.integer(base.bytes);
    out.text("digest"), out.opaque(base.digest);
    out.text("first_sequence"), out.integer(base.first_sequence);
    out.text("id"), out.integer(base.id);
    out.text("last_sequence"), out.integer(base.last_sequence);
  }
  out.text("captured_at"), out.integer(manifest.captured_at);
  out.text("epoch_id"), out.opaque(manifest.epoch_id);
  if (!manifest.recovery_index.empty()) {
    out.text("recovery_index");
    writer.bytes(manifest.recovery_index);
  }
  out.text("source_epoch_id");
  manifest.source_epoch_id ? out.opaque(*manifest.source_epoch_id) : out.nil();
  out.text("source_frontier"), out.integer(manifest.source_frontier);
  out.text("source_segments"), out.list(0);
  out.text("store_id"), out.opaque(manifest.store_id);
  out.text("tail_first_sequence"), out.integer(manifest.tail_first_sequence);
  out.text("tail_segment_id"), out.integer(manifest.tail_segment_id);
  out.text("terminal_retention");
  if (manifest.retention_hours || manifest.retention_minutes) {
    out.map(1);
    out.text(manifest.retention_hours ? "hours" : "minutes");
    out.integer(manifest.retention_hours.value_or(manifest.retention_minutes.value_or(0)));
  } else {
    out.text("infinity");
  }
  base::store_be(bytes.data() + from + 8,
                 static_cast<std::uint32_t>(bytes.size() - from - k_manifest_head_bytes));
  end_object(writer, bytes, from);
}

}  // namespace varve::tay
