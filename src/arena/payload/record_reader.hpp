// SPDX-License-Identifier: MIT OR Apache-2.0
// Reads the binary records of HMS-TXN-3 and documents.ckpt. The first fault is kept, and from then
// on every read returns zero or empty, so a caller checks good() only where it loops or indexes.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "arena/codec/json_text.hpp"
#include "base/cursor.hpp"
#include "base/text_coding.hpp"

namespace varve::arena {

class RecordReader {
 public:
  explicit RecordReader(base::ByteSpan input) : cursor_(input) {}

  bool good() const { return fault_text_ == nullptr; }
  const char* fault_text() const { return fault_text_; }
  // Whether the fault is a tag, flag or version that a newer engine may have defined.
  bool is_newer() const { return is_newer_; }
  std::uint64_t fault_offset() const { return fault_offset_; }
  std::size_t position() const { return cursor_.position(); }
  bool at_end() const { return cursor_.at_end(); }

  // `what` is a string literal.
  void fail_at(std::uint64_t offset, const char* what) {
    if (good()) {
      fault_offset_ = offset;
      fault_text_ = what;
    }
  }

  // Records a fault at the start of the last value unless `condition` is true. Returns good().
  bool check(bool condition, const char* what) {
    if (!condition) {
      fail_at(value_offset_, what);
    }
    return good();
  }

  // As check(), for a fault that is_newer().
  bool check_known(bool is_known, const char* what) {
    is_newer_ = is_newer_ || (good() && !is_known);
    return check(is_known, what);
  }

  std::uint8_t byte() {
    return take([&] { return cursor_.u8(); });
  }
  std::uint32_t word() {
    return take([&] { return cursor_.u32le(); });
  }
  std::uint64_t number() {
    return take([&] { return cursor_.varint(); });
  }
  base::ByteSpan bytes(std::uint64_t size) {
    return take([&] { return cursor_.bytes(size); });
  }

  // The number of elements that follow, each at least one byte long.
  std::uint64_t count() {
    const std::uint64_t value = number();
    return check(value <= cursor_.remaining(), "a count larger than the remaining bytes") ? value
                                                                                          : 0;
  }

  // A length and that many bytes.
  std::string_view text() { return base::as_text(bytes(number())); }

  std::string_view utf8() {
    const std::string_view value = text();
    return check(base::is_utf8(value), "text that is not UTF-8") ? value : std::string_view();
  }

  // Text that is one JSON value.
  std::string_view json_value() {
    JsonReader reader(utf8());
    std::string_view token;
    return check(reader.value(token) && reader.at_end(), "metadata that is not JSON") ? token
                                                                                      : "null";
  }

  // Replaces `term` by its successor in a front-coded dictionary.
  void next_term(std::string& term, bool is_first) {
    const std::uint64_t shared = number();
    check(shared <= term.size(), "a term that shares more bytes than its predecessor has");
    const std::string_view rest = text();
    if (good() && check(is_first || rest > std::string_view(term).substr(shared),
                        "terms that do not ascend")) {
      term.resize(shared);
      term += rest;
      check(base::is_utf8(term), "a term that is not UTF-8");
    }
  }

 private:
  template <class Read>
  auto take(Read read) -> typename decltype(read())::value_type {
    if (good()) {
      value_offset_ = cursor_.position();
      if (const auto value = read()) {
        return *value;
      }
      fail_at(value_offset_, "a value that is truncated or too large");
    }
    return {};
  }

  base::ByteCursor cursor_;
  std::uint64_t value_offset_ = 0;
  std::uint64_t fault_offset_ = 0;
  const char* fault_text_ = nullptr;
  bool is_newer_ = false;
};

}  // namespace varve::arena
