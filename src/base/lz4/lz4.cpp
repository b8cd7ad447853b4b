// SPDX-License-Identifier: MIT OR Apache-2.0
#include <lz4.h>

#include <algorithm>

#include "base/allocated.hpp"
#include "base/compression.hpp"
#include "base/library_versions.hpp"

namespace varve::base {

bool lz4_decode(ByteSpan block, std::span<std::byte> out) {
  if (block.size() > LZ4_MAX_INPUT_SIZE || out.size() > LZ4_MAX_INPUT_SIZE) {
    return false;
  }
  const int n = LZ4_decompress_safe(reinterpret_cast<const char*>(block.data()),
                                    reinterpret_cast<char*>(out.data()),
                                    static_cast<int>(block.size()), static_cast<int>(out.size()));
  return n >= 0 && static_cast<std::size_t>(n) == out.size();
}

namespace {

// Compresses short inputs with one table a thread: clearing 16 KiB for each takes as long as the
// work itself. Blocks do not refer to each other, and come out as from a new table.
int lz4_encode_short(const char* input, char* out, int size, int room) {
  struct Free {
    void operator()(LZ4_stream_t* stream) const { LZ4_freeStream(stream); }
  };
  thread_local const std::unique_ptr<LZ4_stream_t, Free> stream(allocated(LZ4_createStream()));
  LZ4_resetStream_fast(stream.get());
  return LZ4_compress_fast_continue(stream.get(), input, out, size, room, 1);
}

}  // namespace

std::size_t lz4_encode_to(ByteSpan input, std::span<std::byte> out) {
  constexpr std::size_t k_short_bytes = 1024;
  if (input.size() > LZ4_MAX_INPUT_SIZE || out.empty()) {
    return 0;
  }
  const auto* from = reinterpret_cast<const char*>(input.data());
  auto* to = reinterpret_cast<char*>(out.data());
  const int size = static_cast<int>(input.size());
  const int room = static_cast<int>(std::min<std::size_t>(out.size(), LZ4_MAX_INPUT_SIZE));
  const int n = input.size() <= k_short_bytes ? lz4_encode_short(from, to, size, room)
                                              : LZ4_compress_default(from, to, size, room);
  return n > 0 ? static_cast<std::size_t>(n) : 0;
}

std::string_view lz4_version() { return LZ4_versionString(); }

}  // namespace varve::base
