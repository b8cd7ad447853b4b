// SPDX-License-Identifier: MIT OR Apache-2.0
#include "base/zstd/text_decoder.hpp"

#include <gtest/gtest.h>

#include "base/compression.hpp"
#include "tests/support.hpp"

namespace varve::base {
namespace {

using namespace std::string_literals;

// The decoded text, or the error's message.
std::string decoded_in_pieces(std::string_view input, std::size_t piece_bytes) {
  TextDecoder decoder;
  std::string out;
  for (bool finished = false;;) {
    const auto text = decoder.next();
    if (!text) {
      return text.error().message;
    }
    out += *text;
    if (!text->empty()) {
      continue;
    }
    if (finished) {
      return out;
    }
    finished = input.empty();
    decoder.feed(input.substr(0, piece_bytes));
    input.remove_prefix(std::min(piece_bytes, input.size()));
    if (finished) {
      decoder.finish();
    }
  }
}

TEST(TextDecoder, GivesTheSameTextWhereverTheInputIsSplit) {
  const std::string text = "{\xc3\xa9\xe2\x82\xac\xf0\x9f\x98\x80\n";
  const std::string wide = "\xff\xfe{\0\xe9\0\xac\x20\x3d\xd8\x00\xde\n\0"s;
  Bytes frame;
  ZstdEncoder().encode(as_bytes(wide), frame);
  const test::ScratchDirectory scratch;
  test::write_file(scratch / "text", text);
  const std::string named_gzip = test::run_command({"gzip", "-c", scratch / "text"}).out;
  for (const std::string& input :
       {text, "\xef\xbb\xbf" + text, wide, std::string(as_text(frame)), named_gzip}) {
    for (std::size_t piece_bytes = 1; piece_bytes <= input.size(); ++piece_bytes) {
      EXPECT_EQ(decoded_in_pieces(input, piece_bytes), text) << piece_bytes;
    }
  }
  for (std::size_t piece_bytes = 1; piece_bytes <= 2 * named_gzip.size(); ++piece_bytes) {
    EXPECT_EQ(decoded_in_pieces(named_gzip + named_gzip, piece_bytes), text + text) << piece_bytes;
  }
  for (std::size_t size = 3; size < named_gzip.size(); ++size) {
    EXPECT_EQ(decoded_in_pieces(named_gzip.substr(0, size), 7), "the gzip data is truncated");
  }
}

TEST(TextDecoder, DoesNotCallIntactDataCorrupt) {
  test::RunOptions options;
  options.input = "text\n";
  const std::string gzip = test::run_command({"gzip"}, options).out;
  // One raw block; the byte after the magic and the descriptor gives the window.
  const auto zstd = [](char window) {
    return std::string("\x28\xb5\x2f\xfd\0", 5) + window + std::string("\x29\0\0text\n", 8);
  };
  const std::string skippable("\x5e\x2a\x4d\x18\x01\0\0\0x", 9);
  for (const std::size_t piece_bytes : {1U, 7U, 4096U}) {
    EXPECT_EQ(decoded_in_pieces(gzip + std::string(500, '\0'), piece_bytes), "text\n");
    EXPECT_EQ(decoded_in_pieces(skippable + zstd(0) + skippable, piece_bytes), "text\n");
    EXPECT_TRUE(decoded_in_pieces(gzip + "junk", piece_bytes).starts_with("other data follows"));
    EXPECT_TRUE(decoded_in_pieces(zstd('\xa0'), piece_bytes).contains("--long=31"));
  }
}

TEST(TextDecoder, DecompressesMoreThanOnePiece) {
  test::RunOptions options;
  options.input = std::string(std::size_t{1} << 20, 'a');
  Bytes frame;
  ZstdEncoder().encode(as_bytes(options.input), frame);
  EXPECT_TRUE(decoded_in_pieces(as_text(frame), 4096) == options.input);
  EXPECT_TRUE(decoded_in_pieces(test::run_command({"gzip"}, options).out, 4096) == options.input);
}

}  // namespace
}  // namespace varve::base
