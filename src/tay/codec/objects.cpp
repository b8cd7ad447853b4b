// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/codec/objects.hpp"

#include <algorithm>
#include <cstring>

#include "base/checksum.hpp"
#include "tay/codec/object_frame.hpp"

namespace varve::tay {

namespace {

using FaultClass = ObjectFault::Class;

// A finding's number holds half an id: the first half in which the two differ.
void set_ids(Fault& fault, const Id& expected, const Id& actual) {
  const bool same = base::u64be(expected.data()) == base::u64be(actual.data());
  const std::size_t half = same ? k_id_bytes / 2 : 0;
  fault.expected = Number::hex64(base::u64be(expected.data() + half));
  fault.actual = Number::hex64(base::u64be(actual.data() + half));
}

}  // namespace

Id load_id(const std::byte* from) {
  Id id;
  std::memcpy(id.data(), from, id.size());
  return id;
}

std::optional<ObjectFault> check_fixed_object(ByteSpan bytes, std::string_view magic,
                                              std::size_t size, const char* incomplete_word) {
  const std::size_t present = std::min(bytes.size(), k_magic_bytes);
  for (std::size_t i = 0; i < present; ++i) {
    if (base::u8(bytes[i]) != static_cast<std::uint8_t>(magic[i])) {
      return corrupt_object("invalid_magic", 0);
    }
  }
  const ObjectFault incomplete{
      FaultClass::incomplete,
      {incomplete_word, 0, Number::decimal(size), Number::decimal(bytes.size())},
      bytes.size()};
  if (bytes.size() <= k_version_at) {
    return incomplete;
  }
  const std::uint8_t version = base::u8(bytes[k_version_at]);
  const std::size_t crc_at = size - 4;
  if (version != k_version) {
    ObjectFault fault =
        corrupt_object(version == 0 ? "invalid_version" : "unsupported_version", k_version_at,
                       Number::decimal(k_version), Number::decimal(version));
    fault.type = version == 0 ? FaultClass::corrupt : FaultClass::unsupported;
    fault.is_newer = version != 0 && bytes.size() >= size &&
                     base::crc32c(bytes.first(crc_at)) == base::u32be(bytes.data() + crc_at);
    return fault;
  }
  if (bytes.size() < size) {
    return incomplete;
  }
  const std::uint32_t stored = base::u32be(bytes.data() + crc_at);
  const std::uint32_t computed = base::crc32c(bytes.first(crc_at));
  if (stored != computed) {
    return corrupt_object("checksum", crc_at, Number::hex32(stored), Number::hex32(computed));
  }
  const std::uint8_t flags = base::u8(bytes[k_flags_at]);
  if (flags != 0) {
    ObjectFault fault =
        corrupt_object("unsupported_flags", k_flags_at, Number::decimal(0), Number::decimal(flags));
    fault.type = FaultClass::unsupported;
    fault.is_newer = true;
    return fault;
  }
  const std::uint16_t reserved = base::u16be(bytes.data() + k_reserved_at);
  if (reserved != 0) {
    return corrupt_object("reserved_bytes", k_reserved_at, Number::decimal(0),
                          Number::decimal(reserved));
  }
  return std::nullopt;
}

std::optional<ObjectFault> decode_store(ByteSpan bytes, Id& out) {
  if (auto fault = check_fixed_object(bytes, k_store_magic, k_store_bytes, "incomplete_store")) {
    return fault;
  }
  if (bytes.size() > k_store_bytes) {
    return corrupt_object("trailing_store_bytes", k_store_bytes, Number::decimal(k_store_bytes),
                          Number::decimal(bytes.size()));
  }
  out = load_id(bytes.data() + k_store_id_at);
  if (is_zero(out)) {
    return corrupt_object("invalid_store_id", k_store_id_at);
  }
  return std::nullopt;
}

void encode_store(const Id& store_id, Bytes& out) {
  const std::size_t from = out.size();
  base::ByteWriter writer(out);
  begin_object(writer, k_store_magic);
  writer.bytes(store_id);
  end_object(writer, out, from);
}

std::optional<ObjectFault> decode_header(ByteSpan bytes, SegmentHeader& out) {
  if (auto fault =
          check_fixed_object(bytes, k_header_magic, k_header_bytes, "incomplete_segment_header")) {
    return fault;
  }
  out.segment_id = base::u64be(bytes.data() + k_header_id_at);
  out.first_sequence = base::u64be(bytes.data() + k_header_first_at);
  out.store_id = load_id(bytes.data() + k_header_store_id_at);
  if (out.segment_id == 0) {
    return corrupt_object("invalid_segment_id", k_header_id_at, {}, Number::decimal(0));
  }
  if (out.first_sequence == 0) {
    return corrupt_object("invalid_first_sequence", k_header_first_at, {}, Number::decimal(0));
  }
  if (is_zero(out.store_id)) {
    return corrupt_object("invalid_store_id", k_header_store_id_at);
  }
  return std::nullopt;
}

std::optional<ObjectFault> check_header_place(const SegmentHeader& header, std::uint64_t name_id,
                                              const Id& store_id, std::uint64_t file_bytes) {
  ObjectFault fault;
  fault.type = FaultClass::mismatch;
  if (header.segment_id != name_id) {
    fault.fault = {"id", k_header_id_at, Number::decimal(name_id),
                   Number::decimal(header.segment_id)};
    return fault;
  }
  if (header.store_id != store_id) {
    fault.fault = {"store_id", k_header_store_id_at, {}, {}};
    set_ids(fault.fault, store_id, header.store_id);
    return fault;
  }
  if (file_bytes > k_max_sealed_bytes) {
    return corrupt_object("segment_size_exceeds_format", 0, Number::decimal(k_max_sealed_bytes),
                          Number::decimal(file_bytes));
  }
  return std::nullopt;
}

void encode_header(const SegmentHeader& header, Bytes& out) {
  const std::size_t from = out.size();
  base::ByteWriter writer(out);
  begin_object(writer, k_header_magic);
  writer.u64be(header.segment_id);
  writer.u64be(header.first_sequence);
  writer.bytes(header.store_id);
  end_object(writer, out, from);
}

std::optional<ObjectFault> decode_footer(ByteSpan bytes, SegmentFooter& out) {
  if (auto fault = check_fixed_object(bytes, k_footer_magic, k_footer_bytes, "incomplete_footer")) {
    return fault;
  }
  out.segment_id = base::u64be(bytes.data() + k_footer_id_at);
  out.first_sequence = base::u64be(bytes.data() + k_footer_first_at);
  out.last_sequence = base::u64be(bytes.data() + k_footer_last_at);
  out.record_count = base::u64be(bytes.data() + k_footer_count_at);
  out.store_id = load_id(bytes.data() + k_footer_store_id_at);
  out.segment_crc = base::u32be(bytes.data() + k_footer_segment_crc_at);
  if (out.segment_id == 0) {
    return corrupt_object("invalid_segment_id", k_footer_id_at, {}, Number::decimal(0));
  }
  if (out.first_sequence == 0) {
    return corrupt_object("invalid_first_sequence", k_footer_first_at, {}, Number::decimal(0));
  }
  if (out.last_sequence == 0) {
    return corrupt_object("invalid_last_sequence", k_footer_last_at, {}, Number::decimal(0));
  }
  if (out.record_count == 0 || out.record_count > k_max_segment_records) {
    return corrupt_object("invalid_record_count", k_footer_count_at,
                          Number::decimal(k_max_segment_records),
                          Number::decimal(out.record_count));
  }
  return std::nullopt;
}

std::optional<ObjectFault> check_footer_header(const SegmentFooter& footer,
                                               const SegmentHeader& header) {
  if (footer.segment_id != header.segment_id) {
    return corrupt_object("mismatch_id", k_footer_id_at, Number::decimal(header.segment_id),
                          Number::decimal(footer.segment_id));
  }
  if (footer.first_sequence != header.first_sequence) {
    return corrupt_object("mismatch_first_sequence", k_footer_first_at,
                          Number::decimal(header.first_sequence),
                          Number::decimal(footer.first_sequence));
  }
  if (is_zero(footer.store_id)) {
    return corrupt_object("invalid_store_id", k_footer_store_id_at);
  }
  if (footer.store_id != header.store_id) {
    ObjectFault fault = corrupt_object("mismatch_store_id", k_footer_store_id_at);
    set_ids(fault.fault, header.store_id, footer.store_id);
    return fault;
  }
  if (footer.record_count - 1 > k_u64_max - footer.first_sequence ||
      (footer.last_sequence != footer.first_sequence + (footer.record_count - 1))) {
    return corrupt_object("count_sequence_relation", k_footer_last_at,
                          Number::decimal(footer.first_sequence + (footer.record_count - 1)),
                          Number::decimal(footer.last_sequence));
  }
  return std::nullopt;
}

std::optional<ObjectFault> check_footer_records(const SegmentFooter& footer,
                                                std::uint64_t record_count,
                                                std::uint64_t last_sequence,
                                                std::uint32_t segment_crc) {
  if (footer.record_count != record_count) {
    return corrupt_object("mismatch_count", k_footer_count_at, Number::decimal(footer.record_count),
                          Number::decimal(record_count));
  }
  if (footer.last_sequence != last_sequence) {
    return corrupt_object("mismatch_last_sequence", k_footer_last_at,
                          Number::decimal(footer.last_sequence), Number::decimal(last_sequence));
  }
  if (footer.segment_crc != segment_crc) {
    return ObjectFault{FaultClass::segment_crc,
                       {"mismatch_segment_crc", k_footer_segment_crc_at,
                        Number::hex32(footer.segment_crc), Number::hex32(segment_crc)},
                       0};
  }
  return std::nullopt;
}

void encode_footer(const SegmentFooter& footer, Bytes& out) {
  const std::size_t from = out.size();
  base::ByteWriter writer(out);
  begin_object(writer, k_footer_magic);
  writer.u64be(footer.segment_id);
  writer.u64be(footer.first_sequence);
  writer.u64be(footer.last_sequence);
  writer.u64be(footer.record_count);
  writer.bytes(footer.store_id);
  writer.u32be(footer.segment_crc);
  end_object(writer, out, from);
}

}  // namespace varve::tay
