// SPDX-License-Identifier: MIT OR Apache-2.0
#include "io/text/text_file.hpp"

#include <array>
#include <utility>

#include "base/bytes.hpp"
#include "base/zstd/text_decoder.hpp"

namespace varve::io {

Result<std::string> read_text_file(FileSystem& files, const std::string& path,
                                   std::uint64_t max_bytes) {
  VARVE_ASSIGN(const auto file, files.open_file(path, OpenMode::read));
  base::TextDecoder decoder;
  std::array<std::byte, 16384> buffer{};
  std::string text;
  std::uint64_t offset = 0;
  for (bool ended = false; text.size() <= max_bytes;) {
    auto piece = decoder.next();
    if (!piece) {
      piece.error().path = path;
      return std::unexpected(std::move(piece).error());
    }
    text += *piece;
    if (!piece->empty()) {
      continue;
    }
    if (ended) {
      return text;
    }
    VARVE_ASSIGN(const std::size_t got, file->read_at(buffer, offset));
    offset += got;
    ended = got == 0;
    if (ended) {
      decoder.finish();
    } else {
      decoder.feed(base::as_text(std::span(buffer).first(got)));
    }
  }
  return fail(ErrorCode::invalid_argument, "too-long",
              "the file is longer than " + std::to_string(max_bytes) + " bytes", path);
}

}  // namespace varve::io
