// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/tree_copy.hpp"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "base/bytes.hpp"
#include "base/checksum.hpp"
#include "base/reasons.hpp"
#include "base/text_coding.hpp"
#include "engine/patched_clone.hpp"
#include "engine/piece.hpp"
#include "io/clone_file.hpp"
#include "io/same_state.hpp"

namespace varve::model {

namespace {

std::unexpected<Error> became_shorter(const io::File& file) {
  return fail(ErrorCode::locked, reasons::k_changed,
              "the file was truncated while it was being copied", file.path());
}

// Takes the bytes of a file in order. `is_hole`: they are zeros that take no space.
using TakeBytes = std::function<Result<void>(base::ByteSpan bytes, bool is_hole)>;

std::span<std::byte> piece_of(std::span<std::byte> buffer, std::uint64_t max_bytes) {
  return buffer.first(static_cast<std::size_t>(std::min<std::uint64_t>(max_bytes, buffer.size())));
}

Result<void> pass_hole(std::uint64_t length, const TakeBytes& take, std::span<std::byte> buffer) {
  std::ranges::fill(piece_of(buffer, length), std::byte{0});
  for (; length != 0; length -= piece_of(buffer, length).size()) {
    VARVE_TRY(take(piece_of(buffer, length), true));
  }
  return {};
}

// Passes [at, length) of `from` to `take`.
Result<void> pass_range(const io::File& from, std::uint64_t at, std::uint64_t length,
                        const TakeBytes& take, std::span<std::byte> buffer) {
  while (at < length) {
    VARVE_ASSIGN(const auto next, from.next_data(at));
    const std::uint64_t data = std::clamp(next.value_or(length), at, length);
    VARVE_TRY(pass_hole(data - at, take, buffer));
    at = data;
    VARVE_ASSIGN(const std::uint64_t hole, from.next_hole(at));
    const std::uint64_t end = std::min(hole > at ? hole : length, length);
    while (at < end) {
      const auto piece = piece_of(buffer, end - at);
      VARVE_ASSIGN(const std::size_t got, from.read_at(piece, at));
      if (got < piece.size()) {
        return became_shorter(from);
      }
      VARVE_TRY(take(piece, false));
      at += piece.size();
    }
  }
  // What was cut off meanwhile looks like a hole.
  VARVE_ASSIGN(const io::FileIdentity after, from.identity());
  return after.size_bytes < length ? became_shorter(from) : Result<void>();
}

std::uint64_t length_of_copy(const CopyMember& member) {
  return member.content ? member.content->size() : std::max(member.length, member.padded_length);
}

// Passes the whole copy of `member` to `take`. `source` is null if it has its own content.
Result<void> pass_member(const io::File* source, const CopyMember& member, const TakeBytes& take,
                         std::span<std::byte> buffer) {
  const std::optional<std::string>& own = member.content ? member.content : member.head;
  const base::ByteSpan first = own ? base::as_bytes(*own) : base::ByteSpan();
  for (std::size_t at = 0; at < first.size(); at += buffer.size()) {
    VARVE_TRY(take(first.subspan(at, std::min(buffer.size(), first.size() - at)), false));
  }
  if (source == nullptr) {
    return {};
  }
  std::uint64_t at = first.size();
  if (member.blank_begin < member.blank_end) {
    VARVE_TRY(pass_range(*source, at, member.blank_begin, take, buffer));
    VARVE_TRY(pass_hole(member.blank_end - member.blank_begin, take, buffer));
    at = member.blank_end;
  }
  VARVE_TRY(pass_range(*source, at, member.length, take, buffer));
  return pass_hole(length_of_copy(member) - member.length, take, buffer);
}

// Makes the empty `file` a clone of the member's earlier version, with the length of the copy.
// False, with the file still empty, if the file system cannot.
Result<bool> start_as_clone(io::File& file, const io::File* source, const CopyMember& member) {
  if (!member.earlier || !io::clone_file(*member.earlier, file)) {
    // A clone that has failed halfway would show through the holes of the copy.
    VARVE_ASSIGN(const io::FileIdentity left, file.identity());
    if (left.size_bytes != 0) {
      VARVE_TRY(file.truncate(0));
    }
    return false;
  }
  // After a drop, a log's last segment has the name of a fuller one, which must not fill its hole.
  std::uint64_t data_end = length_of_copy(member);
  if (source != nullptr) {
    VARVE_ASSIGN(data_end, end_of_data(*source));
    data_end = std::min(data_end, member.length);
  }
  VARVE_TRY(file.truncate(data_end));
  VARVE_TRY(file.truncate(length_of_copy(member)));
  return true;
}

}  // namespace

void CopyMember::read_from(std::shared_ptr<const io::File> pinned) {
  if (pinned) {
    open = [file = std::move(pinned)](CopyMember&) { return file; };
  }
}

CopyMember member_of(const TreeSurvey::Item& item) {
  CopyMember member;
  member.path = item.entry.path;
  member.length = item.entry.identity.size_bytes;
  member.identity = item.entry.identity;
  member.foreign = item.kind != Treatment::member;
  return member;
}

void Omissions::add_to(Json& detail) const {
  if (!left_behind.empty()) {
    Json list = Json::array();
    for (const auto& [file, reason] : left_behind) {
      list.push(Json::object().set("file", file).set("reason", reason));
    }
    detail.set("left_behind", std::move(list));
  }
  if (!changed.empty()) {
    detail.set("changed_while_copied", Json::Array(changed.begin(), changed.end()));
  }
}

Result<void> TreeCopy::make_directories(const std::string& path) {
  if (directories_.contains(path)) {
    return {};
  }
  const io::SplitPath split = io::split_path(path);
  std::unique_ptr<io::Directory> parent;
  if (split.name != path) {
    VARVE_TRY(make_directories(split.parent));
    VARVE_ASSIGN(parent, open_directory_below(root_, split.parent));
  }
  auto made = (parent ? *parent : root_).make_directory(split.name, 0700);
  if (!made && made.error().system_errno != EEXIST) {
    return made;
  }
  directories_.insert(path);
  return {};
}

Result<std::unique_ptr<io::File>> TreeCopy::create(const std::string& path) {
  if (const std::size_t slash = path.rfind('/'); slash != std::string::npos) {
    VARVE_TRY(make_directories(path.substr(0, slash)));
  }
  return open_file_below(root_, path, io::OpenMode::create_exclusive);
}

Result<void> TreeCopy::write(const std::string& to, std::string_view text) {
  VARVE_ASSIGN(const auto file, create(to));
  VARVE_TRY(file->write_at(base::as_bytes(text), 0));
  return file->sync();
}

Result<CopiedFile> TreeCopy::copy_file(const io::File* source, const CopyMember& member,
                                       const std::string& to) {
  VARVE_ASSIGN(const auto file, create(to));
  const std::uint64_t length = length_of_copy(member);
  VARVE_ASSIGN(const bool is_cloned, start_as_clone(*file, source, member));
  PatchedClone clone(*file, length);
  base::Sha256Stream hash;
  std::uint64_t end = 0;
  const auto take = [&](base::ByteSpan bytes, bool is_hole) -> Result<void> {
    hash.update(bytes);
    if (member.watch) {
      member.watch(bytes);
    }
    if (is_cloned) {
      VARVE_TRY(clone.add(bytes));
    } else if (!is_hole) {
      VARVE_TRY(file->write_at(bytes, end));
    }
    end += bytes.size();
    return {};
  };
  buffer_.resize(k_piece_bytes);
  VARVE_TRY(pass_member(source, member, take, buffer_));
  VARVE_TRY(file->truncate(length));  // it may end in a hole
  VARVE_TRY(file->sync());
  return CopiedFile{to, length, base::to_hex(hash.digest()), is_cloned && !clone.has_written()};
}

Result<std::optional<CopiedFile>> TreeCopy::copy_foreign(const io::File& source, CopyMember member,
                                                         const std::string& to) {
  VARVE_ASSIGN(const io::FileIdentity before, source.identity());
  member.length = before.size_bytes;
  const auto copied = copy_file(&source, member, to);
  if (!copied && copied.error().code == ErrorCode::locked) {
    const io::SplitPath split = io::split_path(to);
    VARVE_ASSIGN(const auto parent, open_directory_below(root_, split.parent));
    VARVE_TRY(parent->remove_file(split.name));
    omissions_.left_behind.push_back({member.path, "truncated"});
    return std::nullopt;
  }
  VARVE_TRY(copied);
  VARVE_ASSIGN(const io::FileIdentity after, source.identity());
  if (!io::same_state(member.identity.value_or(before), after)) {
    omissions_.changed.push_back(member.path);
  }
  return *copied;
}

Result<std::optional<CopiedFile>> TreeCopy::copy(
    const Result<std::shared_ptr<const io::File>>& source, const CopyMember& member,
    const std::string& to) {
  if (member.content) {
    return copy_file(nullptr, member, to);
  }
  if (!source && member.foreign && source.error().system_errno == ENOENT) {
    omissions_.left_behind.push_back({member.path, "removed"});
    return std::nullopt;
  }
  VARVE_TRY(source);
  const io::File& file = **source;
  if (member.foreign) {
    return copy_foreign(file, member, to);
  }
  VARVE_ASSIGN(const io::FileIdentity now, file.identity());
  if (member.identity && !member.identity->same_object(now)) {
    return fail(ErrorCode::locked, reasons::k_changed,
                "the file was replaced while the store was being copied", file.path());
  }
  return copy_file(&file, member, to);
}

Result<void> TreeCopy::sync() {
  for (const std::string& path : directories_) {
    VARVE_ASSIGN(const auto directory, open_directory_below(root_, path));
    VARVE_TRY(directory->sync());
  }
  return {};
}

Result<void> read_in_order(const io::File& file, std::uint64_t begin, std::uint64_t end,
                           const SeeBytes& see) {
  std::vector<std::byte> buffer(
      static_cast<std::size_t>(std::min<std::uint64_t>(end - begin, k_piece_bytes)));
  const auto take = [&see](base::ByteSpan bytes, bool) {
    see(bytes);
    return Result<void>();
  };
  return pass_range(file, begin, end, take, buffer);
}

Result<std::uint64_t> end_of_data(const io::File& file) {
  for (std::uint64_t end = 0;;) {
    VARVE_ASSIGN(const auto data, file.next_data(end));
    if (!data) {
      return end;
    }
    VARVE_ASSIGN(const std::uint64_t hole, file.next_hole(*data));
    end = std::max(hole, *data + 1);
  }
}

Result<std::string> sha256_of_prefix(const io::File& file, std::uint64_t length) {
  base::Sha256Stream hash;
  VARVE_TRY(read_in_order(file, 0, length, [&hash](base::ByteSpan bytes) { hash.update(bytes); }));
  return base::to_hex(hash.digest());
}

}  // namespace varve::model
