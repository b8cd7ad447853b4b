// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/state/scratch_file.hpp"

#include <cerrno>
#include <system_error>
#include <tuple>
#include <utility>
#include <vector>

#include "io/read_meter.hpp"
#include "io/unnamed_file.hpp"

namespace varve::jss {

namespace {

constexpr std::size_t k_chunk_head_bytes = 8;
constexpr std::size_t k_max_fold_key_bytes = k_fold_header_bytes + 65'535 + 2 * 255;

std::unexpected<Error> scratch_error(int system_errno, const std::string& directory) {
  Error error = fail(ErrorCode::io, "scratch",
                     "cannot use this directory for scratch data (" +
                         std::generic_category().message(system_errno) +
                         "); choose another with --scratch-dir, or reduce the need with "
                         "--partition",
                     directory)
                    .error();
  error.system_errno = system_errno;
  return std::unexpected(std::move(error));
}

}  // namespace

void encode_chunks(std::span<const FoldRow> rows, std::optional<FoldRow> account_end,
                   std::size_t chunk_bytes, base::ZstdEncoder& encoder, base::Bytes& out) {
  std::string body;
  body.reserve(2 * chunk_bytes);
  for (std::size_t next = 0; next < rows.size();) {
    const FoldKey first(rows[next]);
    body.clear();
    if (account_end && same_account(*account_end, rows[next]) && !rows[next].ends_account()) {
      body.append(account_end->data, account_end->bytes);
    }
    do {
      const FoldRow& row = rows[next++];
      if (row.ends_account()) {
        account_end = row;
      }
      body.append(row.data, row.bytes);
    } while (next < rows.size() && body.size() < chunk_bytes);
    const std::size_t head = out.size();
    base::ByteWriter writer(out);
    writer.u32le(static_cast<std::uint32_t>(first.bytes().size()));
    writer.u32le(0);
    writer.text(first.bytes());
    const std::size_t frame = out.size();
    encoder.encode(base::as_bytes(body), out);
    base::store_le(out.data() + head + 4, static_cast<std::uint32_t>(out.size() - frame));
  }
}

Result<std::unique_ptr<ScratchFile>> ScratchFile::create(io::FileSystem& files,
                                                         const std::string& directory) {
  std::vector<std::string> candidates{directory};
  if (directory.empty()) {
    candidates = {io::default_scratch_directory(), "/var/tmp", "/tmp"};
  }
  int first_errno = 0;
  for (const std::string& candidate : candidates) {
    auto file = io::create_unnamed(files, candidate);
    if (file) {
      return std::unique_ptr<ScratchFile>(new ScratchFile(*std::move(file), candidate));
    }
    first_errno = first_errno != 0 ? first_errno : file.error().system_errno;
  }
  return scratch_error(first_errno != 0 ? first_errno : ENOTDIR, candidates.front());
}

Result<void> ScratchFile::append(base::ByteSpan bytes) {
  if (const auto written = file_->write_at(bytes, size_); !written) {
    return scratch_error(written.error().system_errno, directory_);
  }
  size_ += bytes.size();
  io::read_meter().expect(bytes.size());
  return {};
}

Result<void> ScratchFile::read(std::span<std::byte> buffer, std::uint64_t offset) const {
  const auto count = file_->read_at(buffer, offset);
  if (!count) {
    return scratch_error(count.error().system_errno, directory_);
  }
  return *count == buffer.size() ? Result<void>() : corrupt();
}

Result<ChunkHead> ScratchFile::read_head(std::uint64_t offset) const {
  std::array<std::byte, k_chunk_head_bytes> sizes{};
  VARVE_TRY(read(sizes, offset));
  const std::size_t key_bytes = base::u32le(sizes.data());
  const std::uint32_t frame_bytes = base::u32le(sizes.data() + 4);
  const std::uint64_t frame_offset = offset + sizes.size() + key_bytes;
  if (key_bytes < k_fold_header_bytes || key_bytes > k_max_fold_key_bytes ||
      frame_offset + frame_bytes > size_) {
    return corrupt();
  }
  std::string key(key_bytes, '\0');
  VARVE_TRY(read(std::as_writable_bytes(std::span(key)), offset + sizes.size()));
  const FoldRow row{0, key.data(), static_cast<std::uint32_t>(key_bytes), 0};
  if (k_fold_header_bytes + row.did().size() + row.collection_bytes() + row.rkey_bytes() !=
          key_bytes ||
      key[16] != 0) {
    return corrupt();
  }
  return ChunkHead{FoldKey(row), frame_offset, frame_bytes};
}

Result<base::Bytes> ScratchFile::read_frame(const ChunkHead& head) const {
  base::Bytes frame(head.frame_bytes);
  VARVE_TRY(read(frame, head.frame_offset));
  return frame;
}

void ScratchFile::discard(std::uint64_t begin, std::uint64_t end) {
  std::ignore = file_->punch_hole(begin, end - begin);
}

std::unexpected<Error> ScratchFile::corrupt() const { return scratch_error(EIO, directory_); }

}  // namespace varve::jss
