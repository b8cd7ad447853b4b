// SPDX-License-Identifier: MIT OR Apache-2.0
#include "mirror/mirror_download.hpp"

#include <algorithm>
#include <atomic>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "base/bytes.hpp"
#include "base/ordered_work.hpp"
#include "base/reasons.hpp"
#include "jss/codec/layout.hpp"
#include "mirror/mirror_parts.hpp"
#include "mirror/mirror_reuse.hpp"

namespace varve::serve {

namespace {

constexpr unsigned k_most_new_downloads = 2;
// Written, and noted, at a time.
constexpr std::size_t k_download_piece_bytes = std::size_t{128} << 10;

Error interrupted_error() {
  return fail(ErrorCode::io, reasons::k_interrupted, "interrupted; the partial download is kept")
      .error();
}

// Collects an answer's body into pieces and appends them to a part.
class PartWriter {
 public:
  PartWriter(PartFile& file, std::size_t part, const DownloadOptions& options)
      : file_(file), part_(part), options_(options) {}

  Result<void> take(std::string_view bytes) {
    if (options_.interrupted && options_.interrupted()) {
      return std::unexpected(interrupted_error());
    }
    held_ += bytes;
    return held_.size() < k_download_piece_bytes ? Result<void>() : flush();
  }

  Result<void> flush() {
    if (held_.empty()) {
      return {};
    }
    VARVE_TRY(file_.append(part_, held_));
    if (options_.arrived) {
      options_.arrived(held_.size());
    }
    advanced_ = true;
    held_.clear();
    return {};
  }

  // Whether anything was written since it was last asked.
  bool advanced() { return std::exchange(advanced_, false); }

 private:
  PartFile& file_;
  std::size_t part_;
  const DownloadOptions& options_;
  std::string held_;
  bool advanced_ = false;
};

class Download {
 public:
  Download(io::Directory& work, RemoteArchive& archive, const std::string& segment,
           const DownloadOptions& options)
      : work_(work), archive_(archive), segment_(segment), options_(options) {}

  // All of one generation.
  Result<Downloaded> run() {
    VARVE_ASSIGN(file_, PartFile::resume(work_, segment_, options_.part_bytes));
    Downloaded out;
    out.bytes_before = file_ != nullptr ? file_->received_in_all() : 0;
    if (options_.earlier != nullptr) {
      VARVE_TRY(compare_with_earlier());
    }
    if (file_ == nullptr) {
      VARVE_TRY(probe());
    }
    if (file_ != nullptr) {
      VARVE_TRY(fetch_parts());
      VARVE_TRY(file_->sync());
      out.bytes = file_->generation().size_bytes;
      out.bytes_reused = reused_;
      return out;
    }
    VARVE_ASSIGN(out.bytes, fetch_whole());
    return out;
  }

 private:
  // An error of the disk names its own file; every other one is the segment's on the server.
  Error placed(Error error, std::uint64_t offset) const {
    return error.path.empty() ? archive_.at(std::move(error), segment_, offset) : error;
  }

  // Finds what need not be fetched. Leaves file_ null if the server has no ranges or no ETags.
  Result<void> compare_with_earlier() {
    std::string header;
    if (file_ == nullptr) {
      auto start = archive_.probe(segment_, jss::k_header_bytes, 0);
      if (!start && start.error().reason != reasons::k_remote_answer) {
        return std::unexpected(std::move(start).error());
      }
      if (!start || start->whole || start->generation.etag.empty()) {
        return {};
      }
      VARVE_TRY(check_size(start->generation.size_bytes));
      VARVE_ASSIGN(file_, PartFile::begin(work_, segment_, start->generation, options_.part_bytes));
      header = std::move(start->bytes);
    }
    const auto has_byte = [&](std::uint64_t offset) {
      return offset % options_.part_bytes < file_->received(offset / options_.part_bytes);
    };
    VARVE_ASSIGN(held_, find_held_ranges(archive_, segment_, file_->generation(), std::move(header),
                                         options_, has_byte));
    return {};
  }

  // Appends to a part what is held of its next bytes. Returns how many must be fetched after them;
  // 0 if the part is complete.
  Result<std::uint64_t> copy_what_is_held(std::size_t part) {
    const std::uint64_t end = file_->part_offset(part) + file_->part_length(part);
    for (;;) {
      const std::uint64_t offset = file_->part_offset(part) + file_->received(part);
      const auto held = std::ranges::upper_bound(
          held_, offset, {}, [](const HeldRange& one) { return one.offset + one.length; });
      if (offset == end || held == held_.end() || held->offset > offset) {
        return std::min(end, held == held_.end() ? end : std::max(held->offset, offset)) - offset;
      }
      const std::uint64_t skip = offset - held->offset;
      std::string bytes(std::min(held->length - skip, end - offset), '\0');
      if (held->bytes.empty()) {
        // Unreadable bytes stay zero, so the verification fails and the segment is fetched in full.
        static_cast<void>(options_.earlier->read_at(std::as_writable_bytes(std::span(bytes)),
                                                    held->local_offset + skip));
        reused_ += bytes.size();
      } else {
        held->bytes.copy(bytes.data(), bytes.size(), skip);
      }
      VARVE_TRY(file_->append(part, bytes));
    }
  }

  // Asks for the first part of whatever there is. Leaves file_ null where the server knows no
  // ranges or has no ETag: nothing would tell two generations apart.
  Result<void> probe() {
    RemoteRequest request = archive_.range_request(segment_, nullptr, 0, options_.part_bytes);
    std::optional<PartWriter> writer;
    bool plain = false;
    BodyReceiver receiver;
    receiver.begin = [&](const RemoteAnswer& answer) -> Result<void> {
      VARVE_TRY(begin_file(answer, plain));
      writer.emplace(*file_, 0, options_);
      return {};
    };
    receiver.take = [&](std::string_view bytes) { return writer->take(bytes); };
    RetryPauses pauses(archive_.options());
    for (;;) {
      auto answer = archive_.http().attempt(request, &receiver);
      if (writer) {
        VARVE_TRY(writer->flush());
      }
      if (plain || file_ != nullptr) {
        // What is missing of the part is fetched with the others; a refusal by the receiving end
        // would only come again.
        return answer || answer.error().may_pass || plain
                   ? Result<void>()
                   : std::unexpected(placed(answer.error().error, 0));
      }
      if (answer) {  // 416: there is not one byte
        return std::unexpected(placed(invalid_reply("the segment is empty").error(), 0));
      }
      if (!pauses.wait_after(answer.error())) {
        return std::unexpected(placed(std::move(answer).error().error, 0));
      }
    }
  }

  // From the head of the probe's answer. An error where the body is not wanted.
  Result<void> begin_file(const RemoteAnswer& answer, bool& plain) {
    const std::string etag = answer.strong_etag();
    const auto range = parse_content_range(answer.text_of("Content-Range"));
    if (answer.status == 200 || etag.empty()) {
      plain = true;
      return fail(ErrorCode::unsupported, "plain", "one plain download");
    }
    if (!range || range->first != 0 ||
        range->last + 1 != std::min(options_.part_bytes, range->size)) {
      return invalid_reply("it holds a different range than the requested one");
    }
    VARVE_TRY(check_size(range->size));
    VARVE_ASSIGN(file_, PartFile::begin(work_, segment_, {etag, range->size}, options_.part_bytes));
    return {};
  }

  Result<void> check_size(std::uint64_t bytes) const {
    if (bytes <= k_most_segment_bytes) {
      return {};
    }
    Error error = archive_.at(
        fail(ErrorCode::limit, "limit", "the segment is larger than 1 GiB").error(), segment_, 0);
    error.expected = Number::decimal(k_most_segment_bytes);
    error.actual = Number::decimal(bytes);
    return std::unexpected(std::move(error));
  }

  // The first failure cancels the other parts, whose own errors then say nothing.
  Result<void> fetch_parts() {
    const std::size_t parts = file_->parts();
    const auto threads = std::clamp<std::size_t>(parts, 1, options_.parts_at_once);
    return base::work_on_each(
        parts, static_cast<unsigned>(threads), parts, [this](std::size_t part) {
          try {
            const Result<void> fetched = failed_ ? Result<void>() : fetch_part(part);
            return !fetched && !failed_.exchange(true) ? fetched : Result<void>();
          } catch (...) {
            failed_ = true;
            throw;
          }
        });
  }

  // Each attempt begins where the last one broke off.
  Result<void> fetch_part(std::size_t part) {
    PartWriter writer(*file_, part, options_);
    RetryPauses pauses(archive_.options(), &failed_);
    for (;;) {
      VARVE_ASSIGN(const std::uint64_t length, copy_what_is_held(part));
      if (length == 0) {
        return {};
      }
      const std::uint64_t offset = file_->part_offset(part) + file_->received(part);
      const Generation& generation = file_->generation();
      BodyReceiver receiver;
      receiver.begin = [&](const RemoteAnswer& answer) {
        return archive_.check_range(answer, segment_, generation, offset, length);
      };
      receiver.take = [&](std::string_view bytes) { return writer.take(bytes); };
      RemoteRequest request = archive_.range_request(segment_, &generation, offset, length);
      request.cancelled = &failed_;
      auto answer = archive_.http().attempt(request, &receiver);
      VARVE_TRY(writer.flush());
      if (answer && answer->status == 416) {
        return archive_.check_range(*answer, segment_, generation, offset, length);
      }
      if (writer.advanced()) {
        pauses.begin_again();
      }
      if (file_->part_offset(part) + file_->received(part) == offset + length) {
        continue;
      }
      if (answer) {
        answer = std::unexpected(RemoteFailure{invalid_reply("it ended too early").error(), true});
      }
      if (failed_ || !pauses.wait_after(answer.error())) {
        return std::unexpected(placed(std::move(answer).error().error, offset));
      }
    }
  }

  // For a server without ranges or ETags.
  Result<std::uint64_t> fetch_whole() {
    VARVE_TRY(discard_parts(work_, segment_));
    VARVE_ASSIGN(const auto data,
                 work_.open_file(part_file_name(segment_), io::OpenMode::create_exclusive));
    std::uint64_t size = 0;
    std::string start;
    BodyReceiver receiver;
    receiver.begin = [&](const RemoteAnswer& answer) -> Result<void> {
      if (answer.status != 200) {
        return invalid_reply("it holds only part of the segment");
      }
      size = 0;
      start.clear();
      return data->truncate(0);
    };
    receiver.take = [&](std::string_view bytes) -> Result<void> {
      if (options_.interrupted && options_.interrupted()) {
        return std::unexpected(interrupted_error());
      }
      VARVE_TRY(data->write_at(base::as_bytes(bytes), size));
      size += bytes.size();
      start += bytes.substr(0, jss::k_header_bytes - start.size());
      if (options_.arrived) {
        options_.arrived(bytes.size());
      }
      return {};
    };
    RemoteRequest request = archive_.whole_request(segment_, k_most_segment_bytes);
    request.check = [&](const RemoteAnswer& answer) {
      return archive_.check_delivery(segment_, answer, start, size);
    };
    auto answer = archive_.http().send(request, &receiver);
    if (!answer || answer->status != 200) {
      return std::unexpected(placed(
          answer ? invalid_reply("it contains no segment").error() : std::move(answer).error(),
          size));
    }
    VARVE_TRY(data->sync());
    return size;
  }

  io::Directory& work_;
  RemoteArchive& archive_;
  const std::string& segment_;
  const DownloadOptions& options_;
  std::unique_ptr<PartFile> file_;
  std::vector<HeldRange> held_;
  std::atomic<std::uint64_t> reused_ = 0;
  std::atomic<bool> failed_ = false;
};

}  // namespace

Result<Downloaded> download_segment(io::Directory& work, RemoteArchive& archive,
                                    const std::string& segment, const DownloadOptions& options) {
  for (unsigned i = 0;; ++i) {
    auto done = Download(work, archive, segment, options).run();
    if (done || !is_changed_generation(done.error())) {
      return done;
    }
    VARVE_TRY(discard_parts(work, segment));
    if (i == k_most_new_downloads) {
      return done;
    }
  }
}

}  // namespace varve::serve
