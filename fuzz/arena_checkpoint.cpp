// SPDX-License-Identifier: MIT OR Apache-2.0
// documents.ckpt: any bytes give a located fault, or documents that the state accepts.
#include "arena/state/checkpoint.hpp"
#include "arena/state/state.hpp"
#include "base/checksum.hpp"
#include "fuzz/require.hpp"

namespace {

using namespace varve;

// A file with a valid envelope. The input has one byte each for the version, a spare, six counts
// and ten section lengths, then the sections.
base::Bytes checkpoint_of(base::ByteSpan input) {
  base::Bytes file;
  base::ByteWriter out(file);
  out.text({"HMSCKP\0", 7});
  out.u8(static_cast<std::uint8_t>(1 + base::u8(input[0]) % 4));
  out.u64le(0);
  out.u64le(base::crc32(base::as_bytes("gen-1")));
  out.zeros(48);
  for (const std::byte count : input.subspan(2, 6)) {
    out.u64le(base::u8(count));
  }
  const base::ByteSpan sections = input.subspan(18);
  std::size_t at = 0;
  for (std::size_t i = 0; i < 10; ++i) {
    const std::size_t left = sections.size() - at;
    const std::size_t length = i == 9 ? left : std::min<std::size_t>(base::u8(input[8 + i]), left);
    out.u64le(arena::k_checkpoint_header_bytes + at);
    out.u64le(length);
    at += length;
  }
  file.resize(arena::k_checkpoint_header_bytes);
  out.bytes(sections);
  return file;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const base::ByteSpan input{reinterpret_cast<const std::byte*>(data), size};
  base::Bytes file =
      size >= 18 && data[0] != 'H' ? checkpoint_of(input) : base::Bytes(input.begin(), input.end());
  if (file.size() >= 16) {
    base::store_le(file.data() + 8, std::uint64_t{base::crc32(base::ByteSpan(file).subspan(16))});
  }
  const auto checkpoint = arena::decode_checkpoint(file, "gen-1", {});
  if (!checkpoint) {
    return 0;
  }
  arena::LiveState state;
  const auto summary = arena::read_checkpoint_documents(
      *checkpoint, {}, 1 << 24,
      [&](const arena::Mutation& document) { fuzz::require(state.apply(document) == nullptr); });
  fuzz::require(summary ? summary->documents == state.documents.size()
                        : summary.error().offset <= file.size());
  return 0;
}
