// SPDX-License-Identifier: MIT OR Apache-2.0
// Sorted runs on disk. A run is a series of chunks, each of them:
//
//   | key size (4) | frame size (4) | key of the first row | zstd frame of the rows |
//
// A chunk that continues an account repeats the account's end before its first row, so that a merge
// can start at any chunk.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "base/compression.hpp"
#include "jss/state/fold_row.hpp"
#include "varve/file_system.hpp"

namespace varve::jss {

// Appends sorted rows to `out` as chunks of about `chunk_bytes` before compression. `account_end`
// is the end of the first row's account, if that is not among `rows`.
void encode_chunks(std::span<const FoldRow> rows, std::optional<FoldRow> account_end,
                   std::size_t chunk_bytes, base::ZstdEncoder& encoder, base::Bytes& out);

struct ChunkHead {
  FoldKey first;
  std::uint64_t frame_offset = 0;
  std::uint32_t frame_bytes = 0;
};

// A file without a name: the system frees it when it is closed, however the process ends. Every
// error has the reason "scratch" and names the directory.
class ScratchFile {
 public:
  // With an empty `directory`, takes the first of $TMPDIR, /var/tmp and /tmp that works.
  static Result<std::unique_ptr<ScratchFile>> create(io::FileSystem& files,
                                                     const std::string& directory);

  std::uint64_t size() const { return size_; }
  Result<void> append(base::ByteSpan bytes);
  Result<ChunkHead> read_head(std::uint64_t offset) const;
  Result<base::Bytes> read_frame(const ChunkHead& head) const;
  // Frees the disk space of a range where the file system can. Nothing may be appended afterwards.
  void discard(std::uint64_t begin, std::uint64_t end);
  // The error for bytes that are not what was written.
  std::unexpected<Error> corrupt() const;

 private:
  ScratchFile(std::unique_ptr<io::File> file, std::string directory)
      : file_(std::move(file)), directory_(std::move(directory)) {}
  Result<void> read(std::span<std::byte> buffer, std::uint64_t offset) const;

  std::unique_ptr<io::File> file_;
  std::string directory_;
  std::uint64_t size_ = 0;
};

}  // namespace varve::jss
