// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/index/side_index.hpp"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "base/checksum.hpp"
#include "base/cursor.hpp"
#include "io/ability.hpp"
#include "jss/read/segment_directory.hpp"

namespace varve::jss {

namespace {

bool begins_annex(base::ByteSpan page) {
  return page.size() >= 2 && page[0] == std::byte{0} && page[1] == k_annex_version;
}

}  // namespace

std::unique_ptr<io::Directory> open_index_folder(const Archive& archive) {
  if (!archive.is_directory() || io::ability<UnpinnableFiles>(archive.files()) != nullptr) {
    return nullptr;
  }
  return archive.directory()->open_directory(k_index_folder).value_or(nullptr);
}

Result<SideIndex> SideIndex::open_header(const io::Directory& folder, const Member& member) {
  auto file = folder.open_file(index_name(member.label).value_or(""), io::OpenMode::read);
  if (!file) {
    return fail(ErrorCode::io,
                file.error().system_errno == ENOENT ? k_index_missing : k_index_damaged,
                file.error().message, file.error().path);
  }
  SideIndex index;
  index.file_ = *std::move(file);
  VARVE_TRY(index.read(index.raw_header_, 0));
  index.header_ = IndexHeader::load(index.raw_header_.data());
  return index;
}

Result<SideIndex> SideIndex::open(const io::Directory& folder, Archive& archive,
                                  std::size_t member) {
  const Member& known = archive.members()[member];
  VARVE_ASSIGN(SideIndex index, open_header(folder, known));
  VARVE_TRY(index.read_directory());
  if (!index.is_for(known)) {
    return index.stale();
  }
  index.coding_ = IndexCoding::of(known.head.header);
  index.block_count_ = known.head.header.block_count;
  if (index.header_.segment_modified_ns != known.identity.modified_ns) {
    const auto segment = archive.open_segment(member, {});
    if (!segment) {
      return index.stale();
    }
    VARVE_TRY(index.compare_frames(**segment));
  }
  return index;
}

bool SideIndex::probably_has_annex(const io::Directory& folder, const Member& member) {
  const auto index = open_header(folder, member);
  std::array<std::byte, 2> start{};
  return index && index->is_for(member) && index->read(start, k_index_header_bytes) &&
         begins_annex(start);
}

bool SideIndex::is_for(const Member& member) const {
  return describes(member.head) && header_.segment_bytes == member.identity.size_bytes;
}

bool SideIndex::describes(const SegmentHead& head) const {
  return head.state == SegmentState::sealed && base::xxh3_64(head.raw) == header_.segment_hash;
}

Result<void> SideIndex::read_directory() {
  const std::uint64_t count = header_.page_count;
  const std::uint64_t size = file_->identity().value_or(io::FileIdentity()).size_bytes;
  const std::uint64_t most =
      k_index_header_bytes + count * (k_index_page_bytes + k_index_directory_entry_bytes);
  // Only the last page may be short.
  if (count > k_max_index_pages || size > most || size + k_index_page_bytes < most ||
      size < k_index_header_bytes) {
    return damaged(0, "the index's size does not match its header");
  }
  base::Bytes directory(count * k_index_directory_entry_bytes);
  directory_offset_ = size - directory.size();
  VARVE_TRY(read(directory, directory_offset_));
  if (header_.encode(directory) != raw_header_) {
    return damaged(0, "checksum mismatch in the index's header or directory");
  }
  pages_.reserve(count);
  for (std::size_t at = 0; at < directory.size(); at += k_index_directory_entry_bytes) {
    const IndexPage page{base::u64le(&directory[at]), base::u32le(&directory[at + 8])};
    if (!pages_.empty() && page.first_value <= pages_.back().first_value) {
      return damaged(directory_offset_ + at, "the index's pages do not ascend");
    }
    pages_.push_back(page);
  }
  return {};
}

Result<base::ByteSpan> SideIndex::read_checked(std::size_t page, PageBuffer& buffer) const {
  const std::uint64_t offset = k_index_header_bytes + page * k_index_page_bytes;
  const auto bytes =
      std::span(buffer).first(std::min<std::uint64_t>(buffer.size(), directory_offset_ - offset));
  VARVE_TRY(read(bytes, offset));
  if (base::crc32c(bytes) != pages_[page].crc) {
    return damaged(offset, "checksum mismatch in a page of the index");
  }
  return base::ByteSpan(bytes);
}

Result<void> SideIndex::read_page(std::size_t page, std::vector<std::uint64_t>& values) const {
  const std::uint64_t offset = k_index_header_bytes + page * k_index_page_bytes;
  PageBuffer buffer{};
  VARVE_ASSIGN(const base::ByteSpan bytes, read_checked(page, buffer));
  const std::uint64_t end = page + 1 < pages_.size() ? pages_[page + 1].first_value : UINT64_MAX;
  const std::uint32_t block_mask = coding_.last_block();
  values.clear();
  base::ByteCursor cursor(bytes);
  for (std::uint64_t value = pages_[page].first_value;;) {
    values.push_back(value);
    const auto step = cursor.at_end() ? 0 : cursor.varint();
    if (!step || *step >= end - value || (value & block_mask) >= block_count_) {
      return damaged(offset, "a page of the index has an invalid value");
    }
    if (*step == 0) {
      return {};
    }
    value += *step;
  }
}

Result<std::vector<std::uint32_t>> SideIndex::blocks(std::span<const IndexKey> keys) const {
  std::vector<std::uint64_t> wanted;
  wanted.reserve(keys.size());
  for (const IndexKey key : keys) {
    wanted.push_back(coding_.value(key, 0));
  }
  std::ranges::sort(wanted);
  wanted.erase(std::unique(wanted.begin(), wanted.end()), wanted.end());
  std::vector<std::uint32_t> found;
  std::vector<std::uint64_t> values;
  std::optional<std::size_t> loaded;
  for (const std::uint64_t first : wanted) {
    const std::uint64_t last = first | coding_.last_block();
    // A key's values begin in the last page that begins at or below them, and can fill later ones.
    const auto after = std::ranges::upper_bound(pages_, first, {}, &IndexPage::first_value);
    auto page = static_cast<std::size_t>(std::max<std::ptrdiff_t>(after - pages_.begin() - 1, 0));
    for (; page < pages_.size() && pages_[page].first_value <= last; ++page) {
      if (std::exchange(loaded, page) != page) {
        VARVE_TRY(read_page(page, values));
      }
      for (auto at = std::ranges::lower_bound(values, first); at != values.end() && *at <= last;
           ++at) {
        found.push_back(static_cast<std::uint32_t>(*at - first));
      }
    }
  }
  std::ranges::sort(found);
  found.erase(std::unique(found.begin(), found.end()), found.end());
  return found;
}

bool SideIndex::lists_profiles() const {
  if (pages_.empty()) {
    return block_count_ == 0;
  }
  std::vector<std::uint64_t> values;
  return read_page(pages_.size() - 1, values) && values.back() == coding_.profiles_mark();
}

bool SideIndex::has_annex() const {
  if (pages_.empty()) {
    return block_count_ == 0;
  }
  PageBuffer buffer{};
  const auto first = read_checked(0, buffer);
  return first && begins_annex(*first);
}

Result<base::Bytes> SideIndex::read_annex(std::size_t offset, std::size_t bytes) const {
  base::Bytes annex;
  PageBuffer buffer{};
  std::size_t skipped = offset % k_annex_bytes_per_page;
  for (std::size_t page = offset / k_annex_bytes_per_page;
       page < pages_.size() && annex.size() < bytes; ++page) {
    VARVE_ASSIGN(const base::ByteSpan read, read_checked(page, buffer));
    if (read.size() != k_index_page_bytes || read.front() != std::byte{0}) {
      break;
    }
    base::ByteWriter(annex).bytes(read.subspan(1 + std::exchange(skipped, 0)));
  }
  annex.resize(std::min(annex.size(), bytes));
  return annex;
}

StatusListForm SideIndex::status_list_form() const {
  if (block_count_ == 0) {
    return StatusListForm::listed;
  }
  const auto form = read_annex(status_list_offset(block_count_), 1);
  return form && !form->empty() ? static_cast<StatusListForm>(form->front())
                                : StatusListForm::absent;
}

Result<void> SideIndex::read_statuses(const StatusVisitor& visit) const {
  if (block_count_ == 0) {
    return {};
  }
  const std::size_t offset = status_list_offset(block_count_);
  VARVE_ASSIGN(const base::Bytes head, read_annex(offset, k_status_list_head_bytes));
  if (head.size() == k_status_list_head_bytes &&
      static_cast<StatusListForm>(head[0]) == StatusListForm::listed) {
    const std::size_t size = base::u32le(&head[1]);
    VARVE_ASSIGN(const base::Bytes entries,
                 read_annex(offset + head.size(), std::min(size, k_max_status_list_bytes)));
    if (entries.size() == size && decode_statuses(entries, visit)) {
      return {};
    }
  }
  return damaged(k_index_header_bytes, "the index's list of statuses is invalid");
}

Result<std::vector<BlockChecksums>> SideIndex::block_checksums(const OpenSegment& segment) const {
  if (!describes(segment.head)) {
    return stale();
  }
  const std::vector<IndexEntry>& entries = *segment.footer->index;
  const std::size_t wanted_bytes = annex_bytes(entries);
  VARVE_ASSIGN(const base::Bytes annex, read_annex(0, wanted_bytes));
  auto blocks = annex.size() >= wanted_bytes ? decode_annex(entries, annex) : std::nullopt;
  if (!blocks) {
    return damaged(k_index_header_bytes, "the index's checksums of blocks do not fit the segment");
  }
  return *std::move(blocks);
}

Result<void> SideIndex::verify(const OpenSegment& segment) const {
  VARVE_TRY(compare_frames(segment));
  std::vector<std::uint64_t> values;
  for (std::size_t page = 0; page < pages_.size(); ++page) {
    VARVE_TRY(read_page(page, values));
  }
  if (block_count_ != 0 && has_annex()) {
    VARVE_TRY(block_checksums(segment));
  }
  if (status_list_form() == StatusListForm::listed) {
    VARVE_TRY(read_statuses([](std::string_view, bool) {}));
  }
  return {};
}

Result<void> SideIndex::compare_frames(const OpenSegment& segment) const {
  if (!segment.trusted() || !describes(segment.head) ||
      hash_frame_ends(segment) != header_.frames_hash) {
    return stale();
  }
  return {};
}

Result<void> SideIndex::read(std::span<std::byte> buffer, std::uint64_t offset) const {
  const auto got = file_->read_at(buffer, offset);
  if (got != buffer.size()) {
    return damaged(offset, got ? "the index is truncated" : got.error().message);
  }
  return {};
}

std::unexpected<Error> SideIndex::damaged(std::uint64_t offset, std::string message) const {
  auto failure = fail(ErrorCode::damaged, k_index_damaged, std::move(message), file_->path());
  failure.error().offset = offset;
  return failure;
}

std::unexpected<Error> SideIndex::stale() const {
  return fail(ErrorCode::damaged, k_index_stale,
              "the index was built for another version of its segment", file_->path());
}

bool mostly_lists_references(const Archive& archive) {
  constexpr std::uint64_t k_min_indexed_per_unindexed_byte = 4;
  const auto folder = open_index_folder(archive);
  std::uint64_t indexed_bytes = 0;
  std::uint64_t other_bytes = 0;
  for (const Member& member : archive.members()) {
    if (folder && member.head.state != SegmentState::active) {
      (SideIndex::probably_has_annex(*folder, member) ? indexed_bytes : other_bytes) +=
          member.identity.size_bytes;
    }
  }
  return indexed_bytes > k_min_indexed_per_unindexed_byte * other_bytes;
}

std::optional<Finding> check_index(Archive& archive, std::size_t member, const OpenSegment& segment,
                                   bool quick) {
  const auto folder = open_index_folder(archive);
  if (!folder) {
    return std::nullopt;
  }
  const auto index = SideIndex::open(*folder, archive, member);
  const Result<void> checked = !index  ? std::unexpected(index.error())
                               : quick ? Result<void>()
                                       : index->verify(segment);
  if (checked || checked.error().reason == k_index_missing) {
    return std::nullopt;
  }
  // The index of a segment that was sealed or rewritten since the snapshot is not for it to judge.
  const std::string& label = archive.members()[member].label;
  if (!is_named(*archive.directory(), label, segment.file->file()).value_or(false) ||
      segment.file->touched().value_or(true)) {
    return std::nullopt;
  }
  const Error& error = checked.error();
  Finding finding = make_finding(
      error.reason.c_str(), k_stage_verify,
      archive.prefix() + std::string(k_index_folder) + '/' + index_name(label).value_or(""),
      error.offset, 0, "index",
      error.message + "; no record is affected, and `varve index` rebuilds it");
  finding.severity = error.reason == k_index_stale ? Severity::note : Severity::warning;
  return finding;
}

}  // namespace varve::jss
