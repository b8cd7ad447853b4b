// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/codec/span_codec.hpp"

#include <array>

#include "base/cursor.hpp"

namespace varve::kladde {

namespace {

constexpr std::uint64_t k_span_number_bound = std::uint64_t{1} << 48;

std::int64_t from_zigzag(std::uint64_t zigzag) {
  return static_cast<std::int64_t>((zigzag >> 1) ^ (~(zigzag & 1) + 1));
}

// Reads an entry after its id. `end` is where the page's previous Ref ended.
bool read_span_entry(base::ByteCursor& cursor, std::uint64_t address, std::uint64_t& end,
                     SpanEntry& entry) {
  const auto tag = cursor.u8();
  if (!tag) {
    return false;
  }
  const unsigned form = *tag >> 1U;
  const std::uint64_t length = form >= 2 ? form - 1 : cursor.varint().value_or(0);
  if (length == 0 || length > (form == 0 ? k_max_page_content : k_max_u32)) {
    return false;
  }
  entry.length = static_cast<std::uint32_t>(length);
  entry.form = static_cast<SpanEntry::Form>(form >= 2 ? 2 : form);
  if (entry.form == SpanEntry::Form::ref) {
    const auto delta = cursor.varint();
    if (!delta) {
      return false;
    }
    entry.address = end + static_cast<std::uint64_t>(from_zigzag(*delta));
    end = entry.address + length;
  } else if (entry.form == SpanEntry::Form::in_line) {
    entry.address = address + cursor.position();
    if (!cursor.skip(length)) {
      return false;
    }
  }
  const auto next = (*tag & 1U) != 0 ? std::optional<std::uint64_t>(2) : cursor.varint();
  if (next.value_or(0) == 0) {
    return next.has_value();
  }
  entry.next = entry.id + static_cast<std::uint64_t>(from_zigzag(next.value_or(0)));
  return entry.next != 0 && entry.next < k_max_u32;
}

class SpanRecordDecoder {
 public:
  explicit SpanRecordDecoder(base::ByteSpan bytes) : cursor_(bytes) {}

  std::optional<std::vector<SpanRecord>> run() {
    std::vector<SpanRecord> records;
    while (valid_ && !cursor_.at_end()) {
      SpanRecord& record = records.emplace_back();
      record.start = static_cast<std::uint32_t>(cursor_.position());
      if (base::as_text(cursor_.rest()).starts_with(std::string_view("\0\0", 2))) {
        escape(record);
      } else {
        plain(record, false);
      }
      record.encoded_bytes = static_cast<std::uint32_t>(cursor_.position()) - record.start;
      require(record.kind != SpanRecord::Kind::seal || (record.start == 0 && cursor_.at_end()));
    }
    return valid_ ? std::optional(std::move(records)) : std::nullopt;
  }

 private:
  void require(bool condition) { valid_ = valid_ && condition; }
  std::uint64_t number(std::uint64_t bound = k_span_number_bound) {
    const std::uint64_t value = cursor_.varint().value_or(bound);
    require(value < bound);
    return valid_ ? value : 0;
  }
  std::int64_t signed_number() { return from_zigzag(number(8 * k_span_number_bound)); }

  void escape(SpanRecord& record) {
    cursor_.skip(2);
    const std::uint64_t code = number(2);
    if (code == 1) {
      return plain(record, true);
    }
    record.kind = SpanRecord::Kind::seal;
    record.number = number(k_max_u32 + 1);
  }

  void plain(SpanRecord& record, bool external) {
    using Kind = SpanRecord::Kind;
    const std::int64_t head = signed_number();
    record.kind = static_cast<Kind>(head & 3);
    record.delta = head >> 2;
    if (record.kind == Kind::splice || record.kind == Kind::paste) {
      record.removed = number();
    }
    (record.kind == Kind::paste ? record.number : record.length) = number();
    if (record.kind == Kind::move || record.kind == Kind::paste) {
      record.distance = record.kind == Kind::move ? signed_number() : 0;
      return require(!external);
    }
    if (record.kind == Kind::write) {
      record.removed = record.length;
      require(record.length > 0);
    }
    if (external) {
      record.external_address = number();
      const auto crc = cursor_.u32le();
      record.external_crc = crc.value_or(0);
      return require(crc && record.length > 0 && record.length <= k_max_page_content);
    }
    const auto bytes = cursor_.bytes(record.length);
    record.bytes = bytes.value_or(base::ByteSpan());
    require(bytes.has_value());
  }

  base::ByteCursor cursor_;
  bool valid_ = true;
};

}  // namespace

std::string to_text(const SpanEntry& entry) {
  const char* form = entry.form == SpanEntry::Form::ref    ? "Ref("
                     : entry.form == SpanEntry::Form::zero ? "Zero("
                                                           : "Inline(";
  std::string text =
      form + std::to_string(entry.id) + ", " + std::to_string(entry.length) + " bytes";
  if (entry.form == SpanEntry::Form::ref) {
    text += " at " + std::to_string(entry.address);
  }
  return text + (entry.next != 0 ? ", then " + std::to_string(entry.next) + ")" : ", last)");
}

const char* to_text(SpanRecord::Kind kind) {
  static constexpr std::array k_names{"write", "splice", "move", "paste", "seal"};
  return k_names.at(static_cast<std::size_t>(kind));
}

std::optional<SpanTable> decode_span_table(base::ByteSpan content, std::uint64_t address) {
  base::ByteCursor cursor(content);
  SpanTable table;
  for (std::uint64_t child = 0;;) {
    const std::uint64_t delta = cursor.varint().value_or(UINT64_MAX);
    if (delta > k_max_u32) {
      return std::nullopt;
    }
    if (delta == 0) {
      break;
    }
    child += delta;
    table.children.push_back(child);
  }
  table.child_list_bytes = cursor.position();
  std::uint64_t id = 0;
  std::uint64_t end = 0;
  while (!cursor.at_end()) {
    const std::size_t start = cursor.position();
    const std::uint64_t delta = cursor.varint().value_or(0);
    if (delta == 0 || delta >= k_max_u32 - id) {
      return std::nullopt;
    }
    id += delta;
    SpanEntry& entry = table.entries.emplace_back();
    entry.id = static_cast<std::uint32_t>(id);
    if (!read_span_entry(cursor, address, end, entry)) {
      return std::nullopt;
    }
    entry.encoded_bytes = static_cast<std::uint32_t>(cursor.position() - start);
  }
  return table;
}

std::optional<std::vector<SpanRecord>> decode_span_records(base::ByteSpan bytes) {
  return SpanRecordDecoder(bytes).run();
}

}  // namespace varve::kladde
