// SPDX-License-Identifier: MIT OR Apache-2.0
// The fourth step of archive.hpp: following the active segment without listing the others.
//
// Creating, removing and replacing a segment or a note all change the directory's times. Only
// appending and sealing happen in place, and both concern the last segment. If the directory has
// changed, a listing shows whether that was only a note, which does not outdate the snapshot.
#include <cerrno>
#include <utility>

#include "io/ability.hpp"
#include "io/same_state.hpp"
#include "io/settled.hpp"
#include "jss/codec/names.hpp"
#include "jss/read/archive.hpp"
#include "jss/read/gap_notes.hpp"
#include "jss/read/segment_directory.hpp"

namespace varve::jss {

namespace {

// Whether the file still is what was seen, or still is absent. False if that cannot be determined.
bool is_as_seen(const Result<io::FileIdentity>& now, const std::optional<io::FileIdentity>& seen) {
  return seen ? now && io::same_state(*now, *seen) : !now && now.error().system_errno == ENOENT;
}

// Whether the directory has just these members and Varve's own notes, and only the last member has
// been written to. False if that cannot be determined.
bool lists_only(const io::Directory& directory, const std::vector<Member>& members) {
  constexpr std::string_view k_note_prefix = "varve-";
  const auto entries = list_entries(directory);
  if (!entries) {
    return false;
  }
  std::size_t at = 0;
  for (const io::DirectoryEntry& entry : *entries) {
    if (entry.name.starts_with(k_note_prefix)) {
      continue;
    }
    if (at == members.size() || entry.name != members[at].label) {
      return false;
    }
    const io::FileIdentity& seen = members[at].identity;
    const bool is_last = ++at == members.size();
    if (!(is_last ? entry.identity.same_object(seen) : io::same_state(entry.identity, seen))) {
      return false;
    }
  }
  return at == members.size();
}

}  // namespace

bool Archive::can_grow() const {
  return directory_ != nullptr && io::ability<UnpinnableFiles>(files_) == nullptr;
}

void Archive::stamp_directory(std::optional<io::FileIdentity> root, std::int64_t began_ns) {
  stamp_.reset();
  if (!can_grow()) {
    return;
  }
  const auto directory = directory_->identity();
  if (directory && io::is_settled(*directory, began_ns) &&
      (!root || io::is_settled(*root, began_ns))) {
    stamp_ = Stamp{.directory = *directory, .root = root};
  }
}

bool Archive::has_no_next_segment() const {
  const auto number = segment_number(last_label_);
  const auto next = number ? segment_name(*number + 1) : std::nullopt;
  return next && is_as_seen(directory_->identity_of(*next), std::nullopt);
}

bool Archive::has_same_members() const {
  if (!stamp_ || members_.empty() || has_reread_ ||
      !is_as_seen(directory_->identity(), stamp_->directory) ||
      (stamp_->root && !is_as_seen(files_.identity_of(path_), stamp_->root))) {
    return false;
  }
  // Some file systems keep no times for directories, and a copy onto the archive or an editor
  // writes in place. So the files that bound the log are checked as well.
  const auto is_unchanged = [this](const Member& member) {
    return is_as_seen(directory_->identity_of(member.label), member.identity);
  };
  return has_no_next_segment() &&
         is_as_seen(directory_->identity_of(k_gaps_note_name), gaps_file_) &&
         (members_.size() == 1 ||
          (is_unchanged(members_.front()) && is_unchanged(members_[members_.size() - 2])));
}

model::ViewGrowth Archive::grow() {
  if (!can_grow() || members_.empty() || has_reread_ || replaced_ || removed_ || pins()) {
    return model::ViewGrowth::outdated;
  }
  Member& last = members_.back();
  const std::int64_t began_ns = io::system_environment().now_ns();
  const auto segment = SegmentFile::open(*directory_, last.label);
  const auto head = segment ? read_head(**segment) : std::unexpected(segment.error());
  if (!head || head->raw != last.head.raw) {
    return model::ViewGrowth::outdated;
  }
  // The end is fixed first, because a gap is listed before the rows after it are written.
  if (!has_same_members()) {
    const auto root = files_.identity_of(path_);
    const auto directory = directory_->identity();
    if (!root || !directory || !root->same_object(*directory)) {
      return model::ViewGrowth::outdated;
    }
    stamp_directory(*root, began_ns);
    if (!lists_only(*directory_, members_) || !has_no_next_segment() ||
        !is_as_seen(directory_->identity_of(k_gaps_note_name), gaps_file_)) {
      stamp_.reset();
      return model::ViewGrowth::outdated;
    }
    is_end_settled_ = false;  // a reader may care about the note
  }
  const io::FileIdentity& now = (*segment)->identity();
  const bool is_same = io::same_state(now, last.identity);
  const bool is_appended = last.head.state == SegmentState::active &&
                           now.same_object(last.identity) &&
                           now.size_bytes >= last.identity.size_bytes;
  if (!is_same && !is_appended) {
    return model::ViewGrowth::outdated;
  }
  last.identity = now;
  outline_ = outline();
  const bool was_settled = std::exchange(is_end_settled_, io::is_settled(now, began_ns));
  return is_same && was_settled ? model::ViewGrowth::none : model::ViewGrowth::appended;
}

std::shared_ptr<const ArchiveOutline> Archive::outline() const {
  if (outline_ && !has_reread_) {
    return outline_;
  }
  auto outline = std::make_shared<ArchiveOutline>();
  for (std::size_t at = 0; at < members_.size(); ++at) {
    const Member& member = members_[at];
    const Header& header = member.head.header;
    const bool is_sealed = member.head.state == SegmentState::sealed;
    if (is_sealed && header.max_seq != 0) {
      outline->sealed.push_back({member.number.value_or(0), header.min_seq, header.max_seq,
                                 header.min_witnessed_at, header.max_witnessed_at});
    }
    if (at + 1 < members_.size() && (!is_sealed || missing_between(member, members_[at + 1]))) {
      outline->after_breaks.push_back(at + 1);
    }
  }
  return outline;
}

}  // namespace varve::jss
