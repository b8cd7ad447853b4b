// SPDX-License-Identifier: MIT OR Apache-2.0
#include "base/zstd/text_decoder.hpp"

#include <isa-l/igzip_lib.h>
#include <zstd.h>
#include <zstd_errors.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <new>

namespace varve::base {

class TextDecoder::Decompressor {
 public:
  struct Step {
    std::size_t consumed = 0;
    std::size_t produced = 0;
    bool corrupt = false;
    bool member_ended = false;
    const char* refusal = nullptr;  // why intact data cannot be decoded further
  };

  explicit Decompressor(std::string_view format) : name(format) {}
  virtual ~Decompressor() = default;
  virtual Step run(std::string& in, char* out, std::size_t capacity) = 0;

  std::string_view name;
  bool within_member = false;
  bool corrupt = false;
  const char* refusal = nullptr;
};

namespace {

using namespace std::string_view_literals;

constexpr std::size_t k_unpacked_piece_bytes = std::size_t{256} << 10;

struct Signature {
  std::string_view bytes;
  Packing packing;
};
constexpr std::array k_signatures{
    Signature{"\x1f\x8b\x08"sv, {"gzip", "gunzip"}},
    Signature{"\x28\xb5\x2f\xfd"sv, {"zstd", "unzstd"}},
    Signature{"\xfd\x37zXZ"sv, {"xz", "unxz"}},
    Signature{"BZh"sv, {"bzip2", "bunzip2"}},
    Signature{"\x04\x22\x4d\x18"sv, {"LZ4", "unlz4"}},
    Signature{"PK\x03\x04"sv, {"zip", "unzip"}},
    Signature{"7z\xbc\xaf"sv, {"7z", "7z x"}},
};

// Whether `head` is too short to rule out `signature`.
bool may_become(std::string_view head, std::string_view signature) {
  return head.size() < signature.size() && signature.starts_with(head);
}

// Whether `head` agrees, as far as it goes, with one of zstd's 16 magics of skippable frames, which
// pzstd and others write first.
bool may_be_skippable_frame(std::string_view head) {
  return !head.empty() && (static_cast<unsigned char>(head[0]) & 0xF0U) == 0x50 &&
         "\x2a\x4d\x18"sv.starts_with(head.substr(1, 3));
}

std::unexpected<Error> undecodable(std::string message) {
  return fail(ErrorCode::invalid_argument, "encoding", std::move(message));
}

// The length of the gzip header (RFC 1952) that `bytes` starts with, once all of it is there.
std::optional<std::size_t> gzip_header_bytes(std::string_view bytes) {
  const auto byte_at = [&](std::size_t at) -> std::size_t {
    return at < bytes.size() ? static_cast<unsigned char>(bytes[at]) : 0U;
  };
  const std::size_t flags = byte_at(3);
  std::size_t end = 10;
  end += (flags & 4U) != 0 ? 2 + byte_at(end) + 256 * byte_at(end + 1) : 0;  // extra field
  for (const std::size_t text_flag : {8U, 16U}) {                            // name, comment
    if ((flags & text_flag) != 0) {
      end = std::min(bytes.find('\0', end), bytes.size()) + 1;
    }
  }
  end += (flags & 2U) != 0 ? 2U : 0U;  // header checksum
  return end <= bytes.size() ? std::optional(end) : std::nullopt;
}

// Skips headers itself: ISA-L misreads one that arrives in several pieces.
class GzipStream final : public TextDecoder::Decompressor {
 public:
  GzipStream() : Decompressor("gzip") { restart(); }
  Step run(std::string& in, char* out, std::size_t capacity) override {
    if (!past_header_) {
      const std::string_view magic = k_signatures.front().bytes;
      if (in.starts_with('\0')) {  // dd, tar and tapes pad the last member to a block
        return {std::min(in.find_first_not_of('\0'), in.size()), 0, false, true};
      }
      if (!in.starts_with(magic) && !may_become(in, magic)) {
        return {0, 0, false, false,
                "other data follows the gzip data; the text before it matches its checksum"};
      }
      const auto header = gzip_header_bytes(in);
      const bool invalid = !header && in.size() > k_unpacked_piece_bytes;
      past_header_ = header.has_value();
      return {header.value_or(0), 0, invalid, false};
    }
    state_.next_in = reinterpret_cast<std::uint8_t*>(in.data());
    state_.avail_in = static_cast<std::uint32_t>(in.size());
    state_.next_out = reinterpret_cast<std::uint8_t*>(out);
    state_.avail_out = static_cast<std::uint32_t>(capacity);
    const int status = isal_inflate(&state_);
    const Step step{in.size() - state_.avail_in, capacity - state_.avail_out,
                    status != ISAL_DECOMP_OK, state_.block_state == ISAL_BLOCK_FINISH};
    if (step.member_ended) {
      restart();
    }
    return step;
  }

 private:
  void restart() {
    isal_inflate_init(&state_);
    state_.crc_flag = ISAL_GZIP_NO_HDR_VER;
    past_header_ = false;
  }
  inflate_state state_{};
  bool past_header_ = false;
};

class ZstdStream final : public TextDecoder::Decompressor {
 public:
  ZstdStream() : Decompressor("zstd") {}
  Step run(std::string& in, char* out, std::size_t capacity) override {
    if (!stream_) {
      throw std::bad_alloc();
    }
    ZSTD_inBuffer from{in.data(), in.size(), 0};
    ZSTD_outBuffer to{out, capacity, 0};
    const std::size_t status = ZSTD_decompressStream(stream_.get(), &to, &from);
    switch (ZSTD_getErrorCode(status)) {
      case ZSTD_error_memory_allocation:
        throw std::bad_alloc();
      case ZSTD_error_frameParameter_windowTooLarge:
        return {
            0, 0, false, false,
            "the zstd data has a window above 128 MiB; unpack it with `zstd -d --long=31` first"};
      case ZSTD_error_dictionary_wrong:
        return {0, 0, false, false,
                "the zstd data needs a dictionary; unpack it with `zstd -d -D DICTIONARY` first"};
      case ZSTD_error_prefix_unknown:
        return {0, 0, false, false,
                "other data follows the zstd data; the frames before it are complete"};
      default:
        break;
    }
    return {from.pos, to.pos, ZSTD_isError(status) != 0, status == 0};
  }

 private:
  std::unique_ptr<ZSTD_DStream, std::size_t (*)(ZSTD_DStream*)> stream_{ZSTD_createDStream(),
                                                                        &ZSTD_freeDStream};
};

void append_code_point(std::string& out, std::uint32_t point) {
  const unsigned trailing = point < 0x80 ? 0 : point < 0x800 ? 1 : point < 0x10000 ? 2 : 3;
  constexpr std::array<std::uint32_t, 4> k_leads{0, 0xC0, 0xE0, 0xF0};
  out += static_cast<char>(k_leads[trailing] | (point >> (6 * trailing)));
  for (unsigned i = trailing; i-- > 0;) {
    out += static_cast<char>(0x80U | ((point >> (6 * i)) & 0x3FU));
  }
}

}  // namespace

std::optional<Packing> packing_of(std::string_view head) {
  for (const Signature& signature : k_signatures) {
    if (head.starts_with(signature.bytes)) {
      return signature.packing;
    }
  }
  if (head.size() >= 4 && may_be_skippable_frame(head)) {
    return Packing{"zstd", "unzstd"};
  }
  constexpr std::size_t k_tar_magic_offset = 257;
  if (head.size() > k_tar_magic_offset && head.substr(k_tar_magic_offset).starts_with("ustar") &&
      head.substr(0, k_tar_magic_offset).contains('\0')) {
    return Packing{"tar", "tar -xf"};
  }
  return std::nullopt;
}

TextDecoder::TextDecoder() = default;
TextDecoder::~TextDecoder() = default;

void TextDecoder::feed(std::string_view bytes) {
  (packing_known_ && !decompressor_ ? encoded_ : packed_).append(bytes);
}

// Moves bytes from packed_ to encoded_. False if that needs more input.
Result<bool> TextDecoder::unpack() {
  if (!packing_known_) {
    if (!finished_ && std::ranges::any_of(k_signatures, [&](const Signature& signature) {
          return may_become(packed_, signature.bytes);
        })) {
      return false;
    }
    if (!finished_ && packed_.size() < 4 && may_be_skippable_frame(packed_)) {
      return false;
    }
    const auto packing = packing_of(packed_);
    if (!packing) {
      encoded_.swap(packed_);
    } else if (packing->name == "gzip") {
      decompressor_ = std::make_unique<GzipStream>();
    } else if (packing->name == "zstd") {
      decompressor_ = std::make_unique<ZstdStream>();
    } else {
      return undecodable("the input is packed with " + std::string(packing->name) +
                         "; unpack it with `" + std::string(packing->unpacker) + "` first");
    }
    packing_known_ = true;
  }
  if (!decompressor_) {
    return false;
  }
  Decompressor& stream = *decompressor_;
  if (stream.refusal != nullptr) {
    return undecodable(stream.refusal);
  }
  if (stream.corrupt) {
    return undecodable("the " + std::string(stream.name) +
                       " data is corrupt; text decoded before this point may be wrong too");
  }
  if (packed_.empty() && !stream.within_member) {
    return false;
  }
  const std::size_t kept = encoded_.size();
  encoded_.resize(kept + k_unpacked_piece_bytes);
  const auto step = stream.run(packed_, encoded_.data() + kept, k_unpacked_piece_bytes);
  encoded_.resize(kept + (step.corrupt ? 0 : step.produced));
  packed_.erase(0, step.consumed);
  stream.corrupt = step.corrupt;
  stream.refusal = step.refusal;
  stream.within_member = !step.member_ended;
  const bool progressed = step.corrupt || step.refusal != nullptr || step.member_ended ||
                          step.consumed + step.produced > 0;
  if (!progressed && finished_) {
    return undecodable("the " + std::string(stream.name) + " data is truncated");
  }
  return progressed;
}

// Without a byte order mark, UTF-16 shows by the zero byte of its first, ASCII, character.
Result<void> TextDecoder::detect_encoding() {
  const std::string_view head = std::string_view(encoded_).substr(0, 4);
  if (head == "\xff\xfe\0\0"sv || head == "\0\0\xfe\xff"sv || head == "{\0\0\0"sv) {
    return undecodable("the input is UTF-32; convert it with `iconv -f UTF-32 -t UTF-8`");
  }
  const bool one_zero = head.size() >= 2 && (head[0] == '\0') != (head[1] == '\0');
  if (head.starts_with("\xff\xfe") || head.starts_with("\xfe\xff")) {
    encoding_ = head[0] == '\xff' ? Encoding::utf16_le : Encoding::utf16_be;
    encoded_.erase(0, 2);
  } else if (one_zero) {
    encoding_ = head[1] == '\0' ? Encoding::utf16_le : Encoding::utf16_be;
  } else {
    encoding_ = Encoding::utf8;
    encoded_.erase(0, head.starts_with("\xef\xbb\xbf") ? 3 : 0);
  }
  return {};
}

// Converts the complete characters of encoded_.
Result<std::string_view> TextDecoder::transcode() {
  text_.clear();
  if (encoding_ == Encoding::utf8) {
    text_.swap(encoded_);
    return text_;
  }
  const auto unit = [&](std::size_t at) {
    const std::uint32_t first = static_cast<unsigned char>(encoded_[at]);
    const std::uint32_t second = static_cast<unsigned char>(encoded_[at + 1]);
    return encoding_ == Encoding::utf16_le ? (second << 8) | first : (first << 8) | second;
  };
  std::size_t at = 0;
  while (at + 2 <= encoded_.size()) {
    const std::uint32_t high = unit(at);
    if (high < 0xD800 || high > 0xDFFF) {
      append_code_point(text_, high);
      at += 2;
      continue;
    }
    if (at + 4 > encoded_.size()) {
      break;
    }
    if (const std::uint32_t low = unit(at + 2); high < 0xDC00 && low >> 10 == 0xDC00 >> 10) {
      append_code_point(text_, 0x10000 + ((high & 0x3FFU) << 10) + (low & 0x3FFU));
      at += 4;
    } else if (at == 0) {
      return undecodable("the UTF-16 input has an unpaired surrogate");
    } else {
      break;
    }
  }
  encoded_.erase(0, at);
  return text_;
}

Result<std::string_view> TextDecoder::next() {
  for (;;) {
    VARVE_ASSIGN(const bool progressed, unpack());
    const bool drained = finished_ && !progressed;
    if (encoding_ == Encoding::unknown &&
        (encoded_.size() >= 4 || drained || encoded_.ends_with('\n'))) {
      VARVE_TRY(detect_encoding());
    }
    if (encoding_ != Encoding::unknown) {
      VARVE_ASSIGN(const std::string_view text, transcode());
      if (!text.empty()) {
        return text;
      }
    }
    if (drained && !encoded_.empty()) {
      return undecodable("the UTF-16 input ends in the middle of a character");
    }
    if (!progressed) {
      return std::string_view();
    }
  }
}

}  // namespace varve::base
