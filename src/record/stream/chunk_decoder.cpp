// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/stream/chunk_decoder.hpp"

#include <zstd.h>
#include <zstd_errors.h>

#include <utility>

#include "base/allocated.hpp"
#include "base/assert.hpp"
#include "engine/line_fields.hpp"
#include "record/record.hpp"

namespace varve::serve {

namespace {

void add_other(StreamChunk& chunk, StreamChunk::Other::Kind kind, std::string_view name,
               std::string_view text) {
  chunk.others.push_back({kind, chunk.rows.rows(), std::string(name), std::string(text)});
}

void forget_decoded(StreamChunk& chunk) {
  chunk.rows.clear();
  chunk.others.clear();
  chunk.unknown_key.reset();
}

}  // namespace

std::unique_ptr<const FrameDictionary> FrameDictionary::load(std::string_view bytes) {
  if (ZSTD_getDictID_fromDict(bytes.data(), bytes.size()) == 0) {
    return nullptr;
  }
  ZSTD_DDict* const digest =
      base::allocated_or_refused([&] { return ZSTD_createDDict(bytes.data(), bytes.size()); });
  return std::unique_ptr<const FrameDictionary>(digest == nullptr ? nullptr
                                                                  : new FrameDictionary(digest));
}

FrameDictionary::~FrameDictionary() { ZSTD_freeDDict(digest_); }

std::uint32_t FrameDictionary::id() const { return ZSTD_getDictID_fromDDict(digest_); }

void StreamChunk::clear() {
  messages.bytes.clear();
  messages.entries.clear();
  forget_decoded(*this);
}

ChunkDecoder::ChunkDecoder(const FrameDictionary* dictionary)
    : dictionary_(dictionary),
      zstd_(dictionary != nullptr ? base::allocated(ZSTD_createDCtx()) : nullptr) {}

ChunkDecoder::~ChunkDecoder() { ZSTD_freeDCtx(zstd_); }

void ChunkDecoder::decode(StreamChunk& chunk) {
  VARVE_ASSERT(chunk.rows.empty() && chunk.others.empty());
  jss::CidChecks cids;
  parse_all(chunk, &cids);
  if (!cids.all_match()) {
    // Only a check of each message finds the wrong one.
    forget_decoded(chunk);
    parse_all(chunk, nullptr);
  }
}

void ChunkDecoder::parse_all(StreamChunk& chunk, jss::CidChecks* deferred) {
  std::size_t decoded_bytes = 0;
  for (const SocketMessages::Entry& entry : chunk.messages.entries) {
    std::optional text = std::string_view(chunk.messages.bytes).substr(entry.offset, entry.size);
    if (entry.cut && !entry.binary) {
      add_other(chunk, StreamChunk::Other::Kind::rejected,
                "the message exceeds 32 MiB, so only its start is kept", *text);
      continue;
    }
    if (entry.binary && dictionary_ != nullptr) {
      // Bounds the memory of a chunk of highly compressed messages. The next connection resumes.
      text = decoded_bytes <= k_max_stream_message_bytes ? decompress(*text) : std::nullopt;
    }
    if (!text) {
      add_other(chunk, StreamChunk::Other::Kind::broken, "", "");
      return;
    }
    decoded_bytes += text->size();
    parse(*text, chunk, deferred);
  }
}

// Frames need not state their size, so the buffer grows until the content fits.
std::optional<std::string_view> ChunkDecoder::decompress(std::string_view frame) {
  constexpr std::size_t k_first_size = std::size_t{64} << 10;
  for (text_.resize(std::max(text_.size(), k_first_size));; text_.resize(2 * text_.size())) {
    const std::size_t size = ZSTD_decompress_usingDDict(
        zstd_, text_.data(), text_.size(), frame.data(), frame.size(), dictionary_->digest_);
    if (ZSTD_isError(size) == 0) {
      return std::string_view(text_).substr(0, size);
    }
    if (ZSTD_getErrorCode(size) != ZSTD_error_dstSize_tooSmall ||
        text_.size() >= k_max_stream_message_bytes) {
      return std::nullopt;
    }
  }
}

void ChunkDecoder::parse(std::string_view text, StreamChunk& chunk, jss::CidChecks* deferred) {
  using Kind = StreamChunk::Other::Kind;
  if (!parser_.recognizes(text)) {
    add_other(chunk, Kind::rejected, "not a Jetstream event", text);
    return;
  }
  const auto event = parser_.take(deferred);
  if (!event) {
    add_other(chunk, Kind::rejected, event.error().message, text);
  } else if (!*event) {
    const jss::StreamLineParser::Notice& notice = parser_.notice();
    add_other(chunk, notice.is_error ? Kind::error : Kind::info, notice.name, notice.message);
  } else if ((*event)->seq >= k_min_time_cursor) {
    add_other(chunk, Kind::rejected, "the seq is too large to be a cursor", text);
  } else if (chunk.rows.append(**event)) {
    add_other(chunk, Kind::rejected, "a field is too long for the jss format", text);
  } else if (parser_.unknown_key() && !chunk.unknown_key) {
    chunk.unknown_key = model::quoted_key(*parser_.unknown_key());
  }
}

}  // namespace varve::serve
