// SPDX-License-Identifier: MIT OR Apache-2.0
// A plain recursive decoder of strict DAG-CBOR: the yardstick for the fast one, in tests for what
// it prints and in bench/dag_cbor.cpp for its speed. It shares nothing with what it is to check but
// the rules of CIDs.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "jss/payload/cid.hpp"

namespace varve::jss::test {

class ReferenceDecoder {
 public:
  // The JSON of the payload; nullopt if it is not strict or its JSON would mean something else.
  static std::optional<std::string> json(std::string_view payload) {
    ReferenceDecoder decoder(payload);
    std::string out;
    if (!decoder.item(out, 0) || decoder.at_ != payload.size()) {
      return std::nullopt;
    }
    return out;
  }

 private:
  explicit ReferenceDecoder(std::string_view payload) : payload_(payload) {}

  // Digits of `bits` bits each, the last one filled up with zeros.
  static void digits(std::string& out, std::string_view bytes, std::string_view alphabet,
                     unsigned bits) {
    unsigned pending = 0, pending_bits = 0;
    for (const char c : bytes) {
      pending = (pending << 8 | static_cast<unsigned char>(c)) & 0xFFFF;
      for (pending_bits += 8; pending_bits >= bits; pending_bits -= bits) {
        out += alphabet[pending >> (pending_bits - bits) & ((1U << bits) - 1)];
      }
    }
    if (pending_bits > 0) {
      out += alphabet[pending << (bits - pending_bits) & ((1U << bits) - 1)];
    }
  }

  // In quotes; false if it is not UTF-8.
  static bool text(std::string& out, std::string_view text) {
    out += '"';
    for (std::size_t i = 0; i < text.size();) {
      const auto c = static_cast<unsigned char>(text[i]);
      if (c >= 0x80) {
        const std::size_t size = c >= 0xF0 ? 4 : c >= 0xE0 ? 3 : 2;
        std::uint32_t point = c & (0x7FU >> size);
        if (c < 0xC0 || c > 0xF7 || text.size() - i < size) return false;
        for (std::size_t k = 1; k < size; ++k) {
          const auto next = static_cast<unsigned char>(text[i + k]);
          if ((next & 0xC0) != 0x80) return false;
          point = point << 6 | (next & 0x3FU);
        }
        const std::uint32_t least = size == 4 ? 0x10000 : size == 3 ? 0x800 : 0x80;
        if (point < least || point > 0x10FFFF || (point >= 0xD800 && point < 0xE000)) return false;
        out += text.substr(i, size);
        i += size;
        continue;
      }
      ++i;
      switch (c) {
        case '"':
          out += "\\\"";
          break;
        case '\\':
          out += "\\\\";
          break;
        case '\b':
          out += "\\b";
          break;
        case '\f':
          out += "\\f";
          break;
        case '\n':
          out += "\\n";
          break;
        case '\r':
          out += "\\r";
          break;
        case '\t':
          out += "\\t";
          break;
        default:
          if (c < 0x20) {
            out += c < 0x10 ? "\\u000" : "\\u001";
            out += "0123456789abcdef"[c & 15];
          } else {
            out += static_cast<char>(c);
          }
      }
    }
    out += '"';
    return true;
  }

  bool head(unsigned& major, unsigned& info, std::uint64_t& value) {
    if (at_ >= payload_.size()) return false;
    const auto first = static_cast<unsigned char>(payload_[at_++]);
    major = first >> 5;
    info = first & 31;
    value = info;
    if (major == 7) return info >= 20 && info <= 22;
    if (info < 24) return true;
    if (info > 27) return false;
    const unsigned size = 1U << (info - 24);
    if (payload_.size() - at_ < size) return false;
    value = 0;
    for (unsigned i = 0; i < size; ++i) {
      value = value << 8 | static_cast<unsigned char>(payload_[at_++]);
    }
    return value >= (size == 1 ? 24 : std::uint64_t{1} << (4 * size));
  }

  bool string(std::uint64_t size, std::string_view& out) {
    if (size > payload_.size() - at_) return false;
    out = payload_.substr(at_, size);
    at_ += size;
    return true;
  }

  bool item(std::string& out, int depth) {
    unsigned major = 0, info = 0;
    std::uint64_t value = 0;
    std::string_view content;
    if (depth > 256 || !head(major, info, value)) return false;
    switch (major) {
      case 0:
        out += std::to_string(value);
        return true;
      case 1:
        out += value == UINT64_MAX ? "-18446744073709551616" : "-" + std::to_string(value + 1);
        return true;
      case 2:
        if (!string(value, content)) return false;
        out += "{\"$bytes\":\"";
        digits(out, content, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/", 6);
        out += "\"}";
        return true;
      case 3:
        return string(value, content) && text(out, content);
      case 4:
        out += '[';
        for (std::uint64_t i = 0; i < value; ++i) {
          if (i > 0) out += ',';
          if (!item(out, depth + 1)) return false;
        }
        out += ']';
        return true;
      case 5:
        return map(value, out, depth);
      case 6:
        return value == 42 && link(out);
      default:
        out += info == 20 ? "false" : info == 21 ? "true" : "null";
        return true;
    }
  }

  bool map(std::uint64_t count, std::string& out, int depth) {
    out += '{';
    std::optional<std::pair<std::size_t, std::string_view>> before;
    for (std::uint64_t i = 0; i < count; ++i) {
      unsigned major = 0, info = 0;
      std::uint64_t size = 0;
      std::string_view key;
      if (!head(major, info, size) || major != 3 || !string(size, key)) return false;
      const std::pair<std::size_t, std::string_view> rank{key.size(), key};
      if (before && !(*before < rank)) return false;
      before = rank;
      if (i > 0) out += ',';
      if (!text(out, key)) return false;
      out += ':';
      const std::size_t value_from = out.size();
      if (!item(out, depth + 1)) return false;
      if (count == 1 && (key == "$link" || key == "$bytes") && out[value_from] == '"') {
        return false;
      }
    }
    out += '}';
    return true;
  }

  bool link(std::string& out) {
    unsigned major = 0, info = 0;
    std::uint64_t size = 0;
    std::string_view content;
    if (!head(major, info, size) || major != 2 || !string(size, content) || content.empty() ||
        content[0] != '\0' || !is_cid(base::as_bytes(content.substr(1)))) {
      return false;
    }
    out += "{\"$link\":\"";
    out += 'b';
    digits(out, content.substr(1), "abcdefghijklmnopqrstuvwxyz234567", 5);
    out += "\"}";
    return true;
  }

  std::string_view payload_;
  std::size_t at_ = 0;
};

}  // namespace varve::jss::test
