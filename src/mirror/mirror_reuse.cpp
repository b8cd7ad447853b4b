// SPDX-License-Identifier: MIT OR Apache-2.0
#include "mirror/mirror_reuse.hpp"

#include <algorithm>
#include <optional>
#include <span>
#include <utility>

#include "base/bytes.hpp"
#include "base/format.hpp"
#include "base/ordered_work.hpp"
#include "jss/codec/layout.hpp"

namespace varve::serve {

namespace {

constexpr std::size_t k_frame_checksum_bytes = 4;
// In the byte after a zstd frame's magic.
constexpr unsigned k_has_checksum_flag = 0x04;
// A smaller frame is not worth a request for its checksum.
constexpr std::uint32_t k_min_reused_frame_bytes = 128;
constexpr std::size_t k_ranges_per_request = 64;
// A part of a multipart reply has about 150 bytes of headers, so such replies only pay for large
// frames.
constexpr std::uint64_t k_min_multipart_frame_bytes = std::uint64_t{16} << 10;
constexpr std::uint64_t k_max_part_bytes = 1024;

// A block whose index entries agree.
struct Candidate {
  HeldRange frame;
  std::string checksum;  // of the local frame
  bool confirmed = false;

  std::uint64_t checksum_offset() const {
    return frame.offset + frame.length - k_frame_checksum_bytes;
  }
};

// Empty if the bytes cannot be read.
std::string read_local(const io::File& file, std::uint64_t offset, std::uint64_t length) {
  std::string bytes(length, '\0');
  const auto count = file.read_at(std::as_writable_bytes(std::span(bytes)), offset);
  return count && *count == length ? bytes : std::string();
}

// Where the block index is; nullopt if the header does not fit a file of that size.
std::optional<HeldRange> index_range(std::string_view head, std::uint64_t size_bytes) {
  if (head.size() != jss::k_header_bytes) {
    return std::nullopt;
  }
  const jss::Header header = jss::load_header(base::as_bytes(head).data());
  const std::uint64_t length = header.block_count * jss::k_index_entry_bytes;
  if (header.block_count == 0 || header.block_count > jss::k_max_blocks ||
      header.block_index_offset < jss::k_header_bytes || header.block_index_offset > size_bytes ||
      length > size_bytes - header.block_index_offset) {
    return std::nullopt;
  }
  return HeldRange{header.block_index_offset, length};
}

std::vector<Candidate> pair_blocks(const HeldRange& index, const io::File& local,
                                   const std::function<bool(std::uint64_t)>& has_byte) {
  const auto identity = local.identity();
  const auto place =
      index_range(read_local(local, 0, jss::k_header_bytes), identity ? identity->size_bytes : 0);
  const std::string local_index = place ? read_local(local, place->offset, place->length) : "";
  std::vector<Candidate> out;
  std::uint64_t end = jss::k_first_frame_offset;
  for (std::size_t at = 0; at < std::min(index.bytes.size(), local_index.size());
       at += jss::k_index_entry_bytes) {
    const jss::IndexEntry theirs = jss::load_index_entry(base::as_bytes(index.bytes).data() + at);
    jss::IndexEntry ours = jss::load_index_entry(base::as_bytes(local_index).data() + at);
    const HeldRange frame{theirs.offset, jss::k_length_prefix_bytes + theirs.compressed_size,
                          std::exchange(ours.offset, theirs.offset)};
    if (frame.offset < end || frame.offset > index.offset ||
        frame.length > index.offset - frame.offset) {
      break;
    }
    end = frame.offset + frame.length;
    if (ours != theirs || theirs.compressed_size < k_min_reused_frame_bytes || has_byte(end - 1)) {
      continue;
    }
    const std::string flags = read_local(
        local, frame.local_offset + jss::k_length_prefix_bytes + jss::k_zstd_magic_bytes, 1);
    if (!flags.empty() && (static_cast<unsigned char>(flags[0]) & k_has_checksum_flag) != 0) {
      out.push_back(
          {frame, read_local(local, frame.local_offset + frame.length - k_frame_checksum_bytes,
                             k_frame_checksum_bytes)});
    }
  }
  return out;
}

// Compares the checksums of local frames with those on the server.
class ChecksumComparison {
 public:
  ChecksumComparison(RemoteArchive& archive, const std::string& segment,
                     const Generation& generation, const DownloadOptions& options)
      : archive_(archive), segment_(segment), generation_(generation), options_(options) {}

  Result<void> run(std::span<Candidate> candidates) {
    const std::size_t size = takes_several_ranges(candidates) ? k_ranges_per_request : 1;
    const unsigned threads = std::max(options_.parts_at_once, 1U);
    const std::size_t groups = (candidates.size() + size - 1) / size;
    return base::work_on_each(groups, threads, threads, [&](std::size_t group) {
      const auto rest = candidates.subspan(group * size);
      return compare(rest.first(std::min(size, rest.size())));
    });
  }

 private:
  RemoteRequest request_for(std::span<const Candidate> group) const {
    RemoteRequest request = archive_.whole_request(segment_, group.size() * k_max_part_bytes);
    std::string ranges;
    for (const Candidate& one : group) {
      ranges += base::format("{}{}-{}", ranges.empty() ? "bytes=" : ",", one.checksum_offset(),
                             one.checksum_offset() + k_frame_checksum_bytes - 1);
    }
    request.headers.emplace("Range", ranges);
    request.headers.emplace("If-Range", generation_.etag);
    return request;
  }

  bool is_multipart(const Result<RemoteAnswer>& answer) const {
    return answer && answer->status == 206 && answer->strong_etag() == generation_.etag &&
           answer->text_of("Content-Type").starts_with("multipart/byteranges");
  }

  // Asks with HEAD, because a server that ignores the ranges would send, and meter, the segment.
  bool takes_several_ranges(std::span<const Candidate> candidates) {
    if (candidates.size() < 2 ||
        generation_.size_bytes / candidates.size() < k_min_multipart_frame_bytes) {
      return false;
    }
    RemoteRequest request = request_for(candidates.first(2));
    request.method = "HEAD";
    for (;;) {
      auto answer = archive_.http().attempt(request);
      if (answer || !answer.error().paced) {
        return answer && is_multipart(*std::move(answer));
      }
    }
  }

  // Compares with the parts of one reply, in order; returns how many it found.
  std::size_t compare_parts(std::span<Candidate> group) {
    const auto answer = archive_.http().send(request_for(group));
    std::string_view rest = is_multipart(answer) ? std::string_view(answer->body) : "";
    count(rest.size());
    std::size_t found = 0;
    for (Candidate& one : group) {
      const std::size_t part = rest.find(
          base::format("bytes {}-{}/{}\r\n", one.checksum_offset(),
                       one.checksum_offset() + k_frame_checksum_bytes - 1, generation_.size_bytes));
      const std::size_t body = rest.find("\r\n\r\n", part);
      if (body == rest.npos || rest.size() - body < 4 + k_frame_checksum_bytes) {
        break;
      }
      one.confirmed = rest.substr(body + 4, k_frame_checksum_bytes) == one.checksum;
      rest.remove_prefix(body + 4 + k_frame_checksum_bytes);
      ++found;
    }
    return found;
  }

  Result<void> compare(std::span<Candidate> group) {
    for (Candidate& one : group.subspan(group.size() > 1 ? compare_parts(group) : 0)) {
      VARVE_ASSIGN(
          const std::string checksum,
          archive_.range(segment_, generation_, one.checksum_offset(), k_frame_checksum_bytes));
      count(checksum.size());
      one.confirmed = checksum == one.checksum;
    }
    return {};
  }

  void count(std::uint64_t bytes) const {
    if (options_.arrived) {
      options_.arrived(bytes);
    }
  }

  RemoteArchive& archive_;
  const std::string& segment_;
  const Generation& generation_;
  const DownloadOptions& options_;
};

}  // namespace

Result<std::vector<HeldRange>> find_held_ranges(
    RemoteArchive& archive, const std::string& segment, const Generation& generation,
    std::string header, const DownloadOptions& options,
    const std::function<bool(std::uint64_t offset)>& has_byte) {
  if (header.empty()) {
    VARVE_ASSIGN(header, archive.range(segment, generation, 0,
                                       std::min(jss::k_header_bytes, generation.size_bytes)));
  }
  auto index = index_range(header, generation.size_bytes);
  if (index) {
    VARVE_ASSIGN(index->bytes, archive.range(segment, generation, index->offset, index->length));
  }
  if (options.arrived) {
    options.arrived(header.size() + (index ? index->length : 0));
  }
  std::vector<HeldRange> held{{0, header.size(), 0, header}};
  if (!index) {
    return held;
  }
  std::vector<Candidate> candidates = pair_blocks(*index, *options.earlier, has_byte);
  VARVE_TRY(ChecksumComparison(archive, segment, generation, options).run(candidates));
  for (Candidate& candidate : candidates) {
    if (candidate.confirmed) {
      held.push_back(std::move(candidate.frame));
    }
  }
  held.push_back(*std::move(index));
  return held;
}

}  // namespace varve::serve
