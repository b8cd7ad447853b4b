// SPDX-License-Identifier: MIT OR Apache-2.0
// Turns the messages of a stream into rows: decompresses, parses and checks CIDs.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "jss/codec/block_builder.hpp"
#include "jss/payload/stream_line.hpp"
#include "record/stream/web_socket_client.hpp"

struct ZSTD_DCtx_s;
struct ZSTD_DDict_s;

namespace varve::serve {

// A zstd dictionary prepared for decompression. Threads may share it.
class FrameDictionary {
 public:
  // Null unless `bytes` is a structured dictionary.
  static std::unique_ptr<const FrameDictionary> load(std::string_view bytes);
  FrameDictionary(const FrameDictionary&) = delete;
  FrameDictionary& operator=(const FrameDictionary&) = delete;
  ~FrameDictionary();

  std::uint32_t id() const;

 private:
  friend class ChunkDecoder;
  explicit FrameDictionary(ZSTD_DDict_s* digest) : digest_(digest) {}
  ZSTD_DDict_s* digest_;
};

// The messages of one read from the socket, and what they decode to. Reused.
struct StreamChunk {
  // A message that is not a row.
  struct Other {
    enum class Kind : std::uint8_t {
      info,      // `name` and `text` are the server's
      error,     // likewise
      rejected,  // `name` is the reason and `text` the message
      broken,    // could not be decompressed; nothing after it was decoded
    };
    Kind kind = Kind::info;
    std::uint32_t rows_before = 0;
    std::string name;
    std::string text;
  };

  SocketMessages messages;
  jss::BlockBuilder rows;  // an event without a seq has seq 0
  std::vector<Other> others;
  std::optional<std::string> unknown_key;

  void clear();
};

// One per thread.
class ChunkDecoder {
 public:
  // `dictionary` may be null and outlives this object.
  explicit ChunkDecoder(const FrameDictionary* dictionary);
  ChunkDecoder(const ChunkDecoder&) = delete;
  ChunkDecoder& operator=(const ChunkDecoder&) = delete;
  ~ChunkDecoder();

  void decode(StreamChunk& chunk);

 private:
  std::optional<std::string_view> decompress(std::string_view frame);
  void parse_all(StreamChunk& chunk, jss::CidChecks* deferred);
  void parse(std::string_view text, StreamChunk& chunk, jss::CidChecks* deferred);

  const FrameDictionary* dictionary_;
  ZSTD_DCtx_s* zstd_;
  std::string text_;
  jss::StreamLineParser parser_{jss::StreamLineParser::UnknownKeys::ignore, jss::OddValues::store};
};

}  // namespace varve::serve
