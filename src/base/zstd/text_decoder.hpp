// SPDX-License-Identifier: MIT OR Apache-2.0
// Text as people save it, turned into UTF-8 piece by piece in bounded memory.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "varve/result.hpp"

namespace varve::base {

// A compression or archive format.
struct Packing {
  std::string_view name;      // "gzip"
  std::string_view unpacker;  // "gunzip"
};
// The format whose signature `head`, the first 512 bytes of a file, carries.
std::optional<Packing> packing_of(std::string_view head);

// Decodes in two steps, each chosen by the first bytes that it sees:
//
// 1. gzip or zstd (concatenated members too), or nothing;
// 2. UTF-16 of either byte order, or UTF-8. A leading byte order mark is dropped.
//
// Not thread-safe.
class TextDecoder {
 public:
  TextDecoder();
  ~TextDecoder();
  TextDecoder(const TextDecoder&) = delete;
  TextDecoder& operator=(const TextDecoder&) = delete;

  // Omits step 2, so that the bytes stay as they are. Call it before the first next().
  void keep_encoding() { encoding_ = Encoding::utf8; }
  // Adds input. Call it only after next() returned an empty piece.
  void feed(std::string_view bytes);
  // Marks the end of the input.
  void finish() { finished_ = true; }

  // The next piece of text, valid until the next call. Empty when more input is needed or, after
  // finish(), at the end. Corrupt, truncated or unsupported input is ErrorCode::invalid_argument,
  // reported after the text that precedes the fault.
  Result<std::string_view> next();

  class Decompressor;

 private:
  enum class Encoding : unsigned char { unknown, utf8, utf16_le, utf16_be };

  Result<bool> unpack();
  Result<void> detect_encoding();
  Result<std::string_view> transcode();

  std::string packed_;
  std::string encoded_;
  std::string text_;
  std::unique_ptr<Decompressor> decompressor_;
  Encoding encoding_ = Encoding::unknown;
  bool packing_known_ = false;
  bool finished_ = false;
};

}  // namespace varve::base
