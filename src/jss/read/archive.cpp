// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/read/archive.hpp"

#include <algorithm>
#include <utility>

#include "base/reasons.hpp"
#include "io/ability.hpp"
#include "io/file_pins.hpp"
#include "io/same_state.hpp"
#include "jss/read/active_bounds.hpp"
#include "jss/read/archive_memory.hpp"
#include "jss/read/segment_directory.hpp"

namespace varve::jss {

namespace {

// Each further attempt needs a removal, or a seal and a compaction, within the previous one.
constexpr int k_max_pin_attempts = 10;
// A footer up to this size costs about as much to hash as its index costs to read.
constexpr std::uint64_t k_small_footer_bytes = std::uint64_t{64} << 10;

bool is_remote(const io::FileSystem& files) {
  return io::ability<UnpinnableFiles>(files) != nullptr;
}

// A compaction keeps a segment's bounds.
bool is_rewrite(const SegmentHead& old, const SegmentHead& now) {
  return old.state == SegmentState::sealed && now.state == SegmentState::sealed &&
         old.header.min_seq == now.header.min_seq && old.header.max_seq == now.header.max_seq;
}

// Whether the block index accounts for all frames and rows, and stays within the header's bounds.
Result<bool> index_confirms_header(const SegmentFile& file, const Header& header) {
  const std::uint64_t bytes = std::uint64_t{header.block_count} * k_index_entry_bytes;
  if (header.block_count > k_max_blocks || header.footer_offset + bytes > file.size()) {
    return false;
  }
  base::Bytes index(static_cast<std::size_t>(bytes));
  VARVE_TRY(file.read(index, header.footer_offset));
  std::uint64_t end = k_first_frame_offset;
  std::uint64_t rows = 0;
  for (std::size_t at = 0; at < index.size(); at += k_index_entry_bytes) {
    const IndexEntry entry = load_index_entry(index.data() + at);
    if (entry.offset != end || (entry.event_count != 0 &&
                                (entry.min_seq < header.min_seq || entry.max_seq > header.max_seq ||
                                 entry.min_witnessed_at < header.min_witnessed_at ||
                                 entry.max_witnessed_at > header.max_witnessed_at))) {
      return false;
    }
    end += k_length_prefix_bytes + entry.compressed_size;
    rows += entry.event_count;
  }
  return end == header.footer_offset && rows == header.event_count;
}

}  // namespace

struct Archive::Pins final : model::PinnedFiles, ActiveBounds {
  explicit Pins(io::FilePins opened) : files(std::move(opened)) {}
  io::FilePins files;  // by label
  std::unique_ptr<const Archive> archive;
};

std::optional<Finding> missing_between(const Member& before, const Member& after) {
  if (*after.number == *before.number + 1) {
    return std::nullopt;
  }
  Finding finding =
      make_finding("segment-gap", k_stage_verify, after.name, 0, 0, "segment",
                   "the archive has no segment between " + before.label + " and " + after.label);
  finding.severity = Severity::warning;
  finding.expected = Number::decimal(*before.number + 1);
  finding.actual = Number::decimal(*after.number);
  return finding;
}

std::unique_ptr<Archive> Archive::copy_over(io::FileSystem& files) const {
  std::unique_ptr<Archive> out(new Archive(files, path_, memory_));
  out->directory_ = directory_;
  out->prefix_ = prefix_;
  out->has_folders_ = has_folders_;
  out->members_ = members_;
  out->notes_ = notes_;
  out->gaps_ = gaps_;
  out->has_reread_ = true;  // a copy does not grow
  out->replaced_ = replaced_.load();
  out->removed_ = removed_;
  out->last_label_ = last_label_;
  out->last_state_ = last_state_;
  out->pins_ = pins_;
  out->log_reader_ = log_reader_;
  return out;
}

model::Snapshot Archive::pins() const { return pins_.lock(); }

Result<model::Snapshot> Archive::pin() {
  if (model::Snapshot held = pins()) {
    return held;
  }
  std::vector<std::string> labels;
  if (!is_remote(files_)) {
    std::ranges::transform(members_, std::back_inserter(labels), &Member::label);
  }
  const auto made =
      std::make_shared<Pins>(io::FilePins(labels, std::bind_front(&Archive::open_by_name, this)));
  pins_ = made;
  removed_ = removed_ || made->files.missed_any();  // an error only for a read that needs it
  for (std::size_t at = 0; at < labels.size(); ++at) {
    const auto file = made->files.find(labels[at]);
    if (!file) {
      continue;
    }
    VARVE_ASSIGN(const io::FileIdentity now, file->identity());
    if (!io::same_state(now, members_[at].identity)) {
      VARVE_TRY(open_file(at));  // notices a replacement
    }
  }
  made->archive = copy();
  return made;
}

Result<model::Snapshot> Archive::pin_current(std::unique_ptr<Archive>& archive) {
  if (model::Snapshot held = archive->pins()) {
    return held;
  }
  for (int attempt = 1;; ++attempt) {
    VARVE_ASSIGN(model::Snapshot held, archive->pin());
    if (!(archive->replaced_ || archive->removed_) || attempt == k_max_pin_attempts) {
      return held;
    }
    VARVE_ASSIGN(archive, archive->as_it_is_now());
  }
}

std::unique_ptr<Archive> Archive::pinned_by(const model::Snapshot& snapshot) const {
  const auto* const held = dynamic_cast<const Pins*>(snapshot.get());
  auto shared = held != nullptr ? held->archive->copy_over(files_) : nullptr;
  if (shared && is_remote(files_)) {
    shared->directory_ = directory_;  // the other one needs the connection of its own view
  }
  return shared;
}

std::unique_ptr<Archive> Archive::of_log(io::FileSystem& files, std::string path,
                                         LogReader reader) {
  std::unique_ptr<Archive> archive(new Archive(files.anchored(), std::move(path), nullptr));
  archive->log_reader_ = std::move(reader);
  return archive;
}

// A compaction drops a row only in favour of a sealed one. So until another segment is sealed,
// every generation of the members folds to the same state. True if in doubt.
bool Archive::has_sealed_more() const {
  if (directory_ == nullptr || is_remote(files_) || last_state_ == SegmentState::refused) {
    return true;
  }
  if (last_state_ == SegmentState::sealed) {
    // Retention removes the last member before its successor.
    return !has_no_next_segment() || !directory_->identity_of(last_label_);
  }
  const auto file = open_by_name(last_label_);
  std::array<std::byte, k_header_bytes> raw{};
  return !file || (*file)->read_at(raw, 0).value_or(0) != raw.size() ||
         load_header(raw.data()).checksum != 0;
}

Result<std::unique_ptr<Archive>> Archive::as_it_is_now() const {
  return open(files_, path_, memory_);
}

std::optional<Error> Archive::overlap() const {
  const Member* last = nullptr;
  for (const Member& member : members_) {
    const Header& header = member.head.header;
    if (member.head.state != SegmentState::sealed || header.event_count == 0) {
      continue;
    }
    if (last != nullptr && header.min_seq <= last->head.header.max_seq) {
      Error error;
      error.code = ErrorCode::damaged;
      error.path = member.name;
      error.reason = reasons::k_segment_overlap;
      error.message = "the segment begins at or below the last seq of " + last->label;
      error.expected = Number::decimal(last->head.header.max_seq);
      error.actual = Number::decimal(header.min_seq);
      return error;
    }
    last = &member;
  }
  return std::nullopt;
}

void Archive::take_over(const Archive& old) {
  std::size_t at = 0;  // both ascend by name
  for (Member& member : members_) {
    while (at < old.members_.size() && old.members_[at].name < member.name) {
      ++at;
    }
    if (at == old.members_.size() || old.members_[at].name != member.name) {
      continue;
    }
    const Member& before = old.members_[at];
    if (before.identity.same_object(member.identity) &&
        before.identity.size_bytes == member.identity.size_bytes &&
        before.identity.modified_ns == member.identity.modified_ns &&
        before.head.raw == member.head.raw) {
      member.hash_holds = before.hash_holds;
      member.index_confirms = before.index_confirms;
    }
  }
}

void Archive::forget_unsealed() {
  pins_.reset();
  stamp_.reset();
  outline_.reset();
  std::erase_if(members_,
                [](const Member& member) { return member.head.state != SegmentState::sealed; });
}

Result<std::unique_ptr<io::File>> Archive::open_by_name(const std::string& label) const {
  return directory_ != nullptr ? directory_->open_file(label, io::OpenMode::read)
                               : files_.open_file(path_, io::OpenMode::read);
}

Result<std::shared_ptr<const io::File>> Archive::file_of(std::size_t index) const {
  const auto held = pins_.lock();
  if (auto pinned = held ? held->files.find(members_[index].label) : nullptr) {
    return pinned;
  }
  auto file = open_by_name(members_[index].label);
  if (!file && directory_ != nullptr) {
    return listed_segment_error(std::move(file).error());
  }
  VARVE_TRY(file);
  return std::shared_ptr<const io::File>(*std::move(file));
}

Result<bool> Archive::still_same(std::size_t index) {
  Member& member = members_[index];
  VARVE_ASSIGN(const io::FileIdentity now, directory_ != nullptr
                                               ? directory_->identity_of(member.label)
                                               : files_.identity_of(path_));
  if (io::same_state(now, member.identity)) {
    return true;
  }
  VARVE_ASSIGN(auto file, file_of(index));
  VARVE_ASSIGN(const auto segment, SegmentFile::adopt(std::move(file), member.name));
  has_reread_ = true;
  member.hash_holds = member.index_confirms = false;
  VARVE_ASSIGN(member.head, read_head(*segment));
  member.identity = segment->identity();
  return false;
}

Result<std::shared_ptr<OpenSegment>> Archive::open_file(std::size_t index) {
  Member& member = members_[index];
  VARVE_ASSIGN(auto file, file_of(index));
  VARVE_ASSIGN(const io::FileIdentity now, file->identity());
  bool same = now.same_object(member.identity);
  // A rewrite frees the inode, and the next one may get it back. Then only the header differs.
  if (same && !io::same_state(now, member.identity) &&
      (member.head.state == SegmentState::sealed || now.size_bytes < member.identity.size_bytes)) {
    VARVE_ASSIGN(auto again, file_of(index));
    VARVE_ASSIGN(const auto whole, SegmentFile::adopt(std::move(again), member.name));
    VARVE_ASSIGN(const SegmentHead head, read_head(*whole));
    same = head.state != SegmentState::sealed || head.raw == member.head.raw;
  }
  auto segment = std::make_shared<OpenSegment>();
  VARVE_ASSIGN(segment->file,
               SegmentFile::adopt(std::move(file), member.name,
                                  same ? std::optional(member.identity.size_bytes) : std::nullopt));
  // Cut since the store was opened, the smaller size is the horizon from now on.
  if (!same || segment->file->size() < member.identity.size_bytes) {
    has_reread_ = true;
    member.hash_holds = member.index_confirms = false;
    VARVE_ASSIGN(SegmentHead head, read_head(*segment->file));
    if (!same && !replaced_ && (!is_rewrite(member.head, head) || has_sealed_more())) {
      replaced_ = true;
    }
    member.head = std::move(head);
    member.identity = segment->file->identity();
  }
  segment->head = member.head;
  return segment;
}

Result<std::shared_ptr<OpenSegment>> Archive::open_segment(std::size_t index,
                                                           FooterOptions options) {
  VARVE_ASSIGN(auto segment, open_file(index));
  Member& member = members_[index];
  if (segment->head.fault) {
    segment->findings.push_back(*segment->head.fault);
  }
  segment->findings.insert(segment->findings.end(), segment->head.oddities.begin(),
                           segment->head.oddities.end());
  if (segment->head.state != SegmentState::sealed) {
    return segment;
  }
  if (memory_ != nullptr) {
    if ((segment->footer = memory_->footer(member)) != nullptr) {
      member.hash_holds = true;
      return segment;
    }
    options.keep_bytes = false;  // what is remembered is to be small
  }
  options.check_hash = !member.hash_holds;
  VARVE_ASSIGN(segment->footer,
               load_footer(*segment->file, segment->head, options, segment->findings));
  if (!segment->footer->trusted) {
    VARVE_TRY(segment->file->still_whole());
  }
  member.hash_holds = segment->footer->trusted;
  if (memory_ != nullptr && member.hash_holds && !options.few_blocks) {
    memory_->keep_footer(member, segment->footer);
  }
  return segment;
}

Result<bool> Archive::hash_holds(std::size_t index) {
  if (members_[index].hash_holds) {
    return true;
  }
  if (memory_ != nullptr && memory_->footer(members_[index]) != nullptr) {
    members_[index].hash_holds = true;
    return true;
  }
  VARVE_ASSIGN(const auto segment, open_file(index));
  if (segment->head.state != SegmentState::sealed) {
    return false;
  }
  VARVE_ASSIGN(const std::uint64_t computed, metadata_checksum(*segment->file, segment->head));
  members_[index].hash_holds = computed == segment->head.header.checksum;
  return members_[index].hash_holds;
}

Result<bool> Archive::bounds_verified(std::size_t index) {
  Member& member = members_[index];
  if (member.head.state != SegmentState::sealed) {
    return false;
  }
  if (!member.bounds_verified() &&
      member.identity.size_bytes - member.head.header.footer_offset > k_small_footer_bytes) {
    VARVE_ASSIGN(const auto segment, open_file(index));
    if (segment->head.state == SegmentState::sealed) {
      VARVE_ASSIGN(member.index_confirms,
                   index_confirms_header(*segment->file, segment->head.header));
    }
  }
  return member.index_confirms ? true : hash_holds(index);
}

}  // namespace varve::jss
