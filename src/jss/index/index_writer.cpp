// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/index/index_writer.hpp"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "base/checksum.hpp"
#include "base/ensure.hpp"
#include "io/publish.hpp"
#include "io/small_file.hpp"
#include "io/take_after.hpp"
#include "jss/codec/names.hpp"
#include "jss/index/references.hpp"
#include "jss/payload/marker_body.hpp"
#include "jss/read/segment_directory.hpp"
#include "jss/state/tombstones.hpp"
#include "jss/write/rewrite.hpp"

namespace varve::jss {

namespace {

// Turns ascending values into the pages and the directory of an index.
class IndexPages {
 public:
  IndexPages(io::File& file, const IndexCoding& coding, base::ByteSpan annex)
      : file_(file),
        annex_(annex),
        filler_step_(std::uint64_t{1} << coding.block_bits),
        fillers_end_((annex.size() + k_annex_bytes_per_page - 1) / k_annex_bytes_per_page *
                     filler_step_) {}

  // Each page of the annex needs a value, so as many fillers are merged in.
  Result<void> add(std::uint64_t value) {
    for (; filler_ < fillers_end_ && filler_ <= value; filler_ += filler_step_) {
      if (filler_ != value) {
        VARVE_TRY(append(filler_));
      }
    }
    return append(value);
  }

  // Returns the file's size.
  Result<std::uint64_t> finish(IndexHeader header) {
    VARVE_ENSURE(annex_.empty());
    if (directory_.size() / k_index_directory_entry_bytes > k_max_index_pages) {
      return fail(ErrorCode::limit, "limit", "the segment has too many rows to index",
                  file_.path());
    }
    if (!directory_.empty()) {
      end_page();
    }
    pending_.insert(pending_.end(), directory_.begin(), directory_.end());
    VARVE_TRY(write());
    header.page_count =
        static_cast<std::uint32_t>(directory_.size() / k_index_directory_entry_bytes);
    VARVE_TRY(file_.write_at(header.encode(directory_), 0));
    return written_;
  }

 private:
  static constexpr std::size_t k_write_bytes = std::size_t{256} << 10;

  Result<void> append(std::uint64_t value) {
    VARVE_ENSURE(directory_.empty() || value > last_);
    const std::size_t before = pending_.size();
    base::ByteWriter page(pending_);
    page.varint(value - std::exchange(last_, value));
    if (!directory_.empty() && pending_.size() <= page_begin_ + k_index_page_bytes) {
      return {};
    }
    pending_.resize(before);  // the value begins a page instead
    if (!directory_.empty()) {
      pending_.resize(page_begin_ + k_index_page_bytes);
      end_page();
    }
    directory_.resize(directory_.size() + k_index_directory_entry_bytes);
    base::store_le(&directory_[directory_.size() - k_index_directory_entry_bytes], value);
    if (pending_.size() >= k_write_bytes) {
      VARVE_TRY(write());
    }
    if (!annex_.empty()) {
      const std::size_t bytes = std::min(annex_.size(), k_annex_bytes_per_page);
      page.u8(0);
      page.bytes(annex_.first(bytes));
      page.zeros(k_annex_bytes_per_page - bytes);
      annex_ = annex_.subspan(bytes);
    }
    return {};
  }
  void end_page() {
    base::store_le(&directory_[directory_.size() - sizeof(std::uint32_t)],
                   base::crc32c(base::ByteSpan(pending_).subspan(page_begin_)));
    page_begin_ = pending_.size();
  }
  Result<void> write() {
    VARVE_TRY(file_.write_at(pending_, written_));
    written_ += pending_.size();
    pending_.clear();
    page_begin_ = 0;
    return {};
  }

  io::File& file_;
  base::ByteSpan annex_;  // the part that is in no page yet
  std::uint64_t filler_step_;
  std::uint64_t fillers_end_;
  std::uint64_t filler_ = 0;  // the next one
  std::uint64_t written_ = k_index_header_bytes;
  base::Bytes pending_;
  std::size_t page_begin_ = 0;  // in pending_
  base::Bytes directory_;
  std::uint64_t last_ = 0;
};

}  // namespace

IndexWriter::IndexWriter(const Header& segment, std::size_t max_values)
    : coding_(IndexCoding::of(segment)),
      times_{segment.min_witnessed_at, segment.max_witnessed_at},
      max_values_(std::max<std::size_t>(max_values, 8)) {}

void IndexWriter::add(const BlockColumns& block, const IndexEntry& entry,
                      const std::vector<bool>& dropped, base::ByteSpan stored) {
  const auto number = static_cast<std::uint32_t>(blocks_.size());
  BlockChecksums& checksums = blocks_.emplace_back();
  checksums.prefixes = find_prefixes(stored.subspan(k_length_prefix_bytes), block, dropped);
  const WitnessedRange findable{std::max(times_.first_us, entry.min_witnessed_at),
                                std::min(times_.last_us, entry.max_witnessed_at)};
  std::vector<IndexKey> keys;
  for (std::size_t row = 0; row < block.rows; ++row) {
    if (!dropped.empty() && dropped[row]) {
      continue;
    }
    if (block.kind[row] == static_cast<std::uint8_t>(Kind::account)) {
      const base::ByteSpan payload = base::as_bytes(block.payload.at(row));
      checksums.deletes_account |= ends_account(block.kind[row], payload);
      if (const auto body = MarkerBody::read(payload); body.active && !statuses_.is_too_long()) {
        statuses_.add(block.did.at(row), block.seq[row], body.is_hidden());
      }
    }
    keys.clear();
    append_index_keys(block, row, findable, keys);
    append_reference_keys(block, row, keys);
    for (const IndexKey key : keys) {
      if (const std::uint64_t value = coding_.value(key, number); begin_ <= value && value < end_) {
        values_.push_back(value);
      }
      if (values_.size() == max_values_) {
        sort_values();
        if (const std::size_t kept = max_values_ / 4 * 3 + 1; values_.size() > kept) {
          end_ = values_[kept];
          values_.resize(kept);
        }
      }
    }
  }
}

void IndexWriter::sort_values() {
  std::ranges::sort(values_);
  values_.erase(std::unique(values_.begin(), values_.end()), values_.end());
}

Result<void> IndexWriter::collect(const OpenSegment& segment, unsigned threads) {
  values_.clear();
  blocks_.clear();
  statuses_ = LastStatuses();
  end_ = UINT64_MAX;
  return each_block(
      segment, all_blocks(segment), threads, [](BlockWork&, base::ZstdEncoder&) {},
      [&](BlockWork& work) -> Result<bool> {
        add(work.block.columns, work.entry, {}, work.frame);
        return true;
      });
}

Result<base::Bytes> IndexWriter::make_annex(const OpenSegment& segment) {
  if (blocks_.empty()) {
    return base::Bytes();  // a page needs a value, and a value needs a block
  }
  base::Bytes bloom(segment.footer->bloom_size_bytes);
  for (std::uint32_t block = 0; block < blocks_.size(); ++block) {
    VARVE_TRY(
        segment.file->read(bloom, block_bloom_offset(segment.head.header, *segment.footer, block)));
    blocks_[block].bloom_crc = base::crc32c(bloom);
  }
  base::Bytes annex = encode_annex(*segment.footer->index, blocks_);
  annex.resize(status_list_offset(segment.head.header.block_count));
  base::ByteWriter(annex).bytes(statuses_.encode());
  return annex;
}

Result<std::uint64_t> IndexWriter::publish(const OpenSegment& segment, const io::Directory& home,
                                           const std::string& name, io::Directory& folder,
                                           unsigned threads) && {
  const Header& header = segment.head.header;
  const auto target = index_name(name);
  VARVE_ENSURE(segment.trusted() && target.has_value());
  // The coding changes when a compaction takes the number of rows below a power of two.
  if (blocks_.size() != header.block_count || coding_ != IndexCoding::of(header)) {
    *this = IndexWriter(header, max_values_);
    VARVE_TRY(collect(segment, threads));
  }
  VARVE_ASSIGN(const std::uint64_t frames_hash, hash_frame_ends(segment));
  VARVE_ASSIGN(const base::Bytes annex, make_annex(segment));
  VARVE_ASSIGN(auto staged,
               io::StagedFile::take_up(folder, *target + std::string(k_temporary_suffix)));
  VARVE_TRY(staged.file().truncate(0));
  VARVE_TRY(io::take_after(staged.file(), home, name, io::MadeFor::reading));
  IndexPages pages(staged.file(), coding_, annex);
  for (;;) {
    sort_values();
    for (const std::uint64_t value : values_) {
      VARVE_TRY(pages.add(value));
    }
    if (end_ == UINT64_MAX) {
      break;
    }
    begin_ = end_;
    VARVE_TRY(collect(segment, threads));
  }
  if (header.block_count != 0) {  // the mark names block 0
    VARVE_TRY(pages.add(coding_.profiles_mark()));
  }
  VARVE_ASSIGN(const std::uint64_t bytes,
               pages.finish({base::xxh3_64(segment.head.raw), segment.file->size(), frames_hash,
                             segment.file->identity().modified_ns}));
  const auto is_current = [&] {
    return is_named(home, name, segment.file->file()).value_or(false);
  };
  if (is_current()) {
    VARVE_TRY(staged.file().sync());
    VARVE_TRY(folder.rename(staged.name(), folder, *target));
    staged.keep();
    if (is_current()) {
      return bytes;
    }
    VARVE_TRY(remove_index(home, name));
  }
  return fail(ErrorCode::locked, reasons::k_changed,
              "the segment was replaced or removed while it was indexed", segment.file->path());
}

Result<void> remove_index(const io::Directory& home, std::string_view name) {
  const auto target = index_name(name);
  const auto folder = home.open_directory(k_index_folder);
  if (!target || !folder) {
    return {};
  }
  // The temporary file of a writer that was killed has the same hashes.
  (void)remove_leftover(**folder, *target + std::string(k_temporary_suffix), false);
  VARVE_TRY(io::remove_if_present(**folder, *target));
  return (*folder)->sync();
}

Result<void> unlink_with_index(const io::Directory& home, std::string_view name,
                               const std::function<Result<void>()>& unlink) {
  (void)remove_index(home, name);  // first, so that a crash leaves no index without its segment
  VARVE_TRY(unlink());
  (void)remove_index(home, name);  // `varve index` may have just published another
  return {};
}

}  // namespace varve::jss
