// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/tree_copy.hpp"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "base/bytes.hpp"
#include "base/checksum.hpp"
#include "base/reasons.hpp"
#include "base/text_coding.hpp"
#include "engine/piece.hpp"
#include "io/same_state.hpp"

namespace varve::model {

namespace {

std::unexpected<Error> became_shorter(const io::File& file) {
  return fail(ErrorCode::locked, reasons::k_changed,
              "the file was truncated while it was being copied", file.path());
}

// Shows `see` [at, length) of `from`, and writes its data to `to` unless that is null.
Result<void> show_and_copy(const io::File& from, io::File* to, std::uint64_t at,
                           std::uint64_t length, const SeeBytes& see, std::span<std::byte> buffer) {
  const auto piece_until = [&](std::uint64_t end) {
    return buffer.first(static_cast<std::size_t>(std::min<std::uint64_t>(end - at, buffer.size())));
  };
  while (at < length) {
    VARVE_ASSIGN(const auto next, from.next_data(at));
    const std::uint64_t data = std::min(next.value_or(length), length);
    std::ranges::fill(piece_until(data), std::byte{0});
    for (; at < data; at += piece_until(data).size()) {
      see(piece_until(data));
    }
    VARVE_ASSIGN(const std::uint64_t hole, from.next_hole(at));
    const std::uint64_t end = std::min(hole > at ? hole : length, length);
    while (at < end) {
      const auto piece = piece_until(end);
      VARVE_ASSIGN(const std::size_t got, from.read_at(piece, at));
      if (got < piece.size()) {
        return became_shorter(from);
      }
      see(piece);
      if (to != nullptr) {
        VARVE_TRY(to->write_at(piece, at));
      }
      at += piece.size();
    }
  }
  // What was cut off meanwhile looks like a hole.
  VARVE_ASSIGN(const io::FileIdentity after, from.identity());
  return after.size_bytes < length ? became_shorter(from) : Result<void>();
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

Result<CopiedFile> TreeCopy::copy_file(const io::File& source, const CopyMember& member,
                                       const std::string& to) {
  VARVE_ASSIGN(const auto file, create(to));
  base::Sha256Stream hash;
  const SeeBytes see = [&](base::ByteSpan bytes) {
    hash.update(bytes);
    if (member.watch) {
      member.watch(bytes);
    }
  };
  const std::string_view head = member.head ? std::string_view(*member.head) : "";
  if (!head.empty()) {
    see(base::as_bytes(head));
    VARVE_TRY(file->write_at(base::as_bytes(head), 0));
  }
  buffer_.resize(k_piece_bytes);
  std::uint64_t at = head.size();
  if (member.blank_begin < member.blank_end) {
    VARVE_TRY(show_and_copy(source, file.get(), at, member.blank_begin, see, buffer_));
    at = member.blank_end;
    VARVE_TRY(file->truncate(at));
    VARVE_TRY(show_and_copy(*file, nullptr, member.blank_begin, at, see, buffer_));
  }
  VARVE_TRY(show_and_copy(source, file.get(), at, member.length, see, buffer_));
  const std::uint64_t length = std::max(member.length, member.padded_length);
  VARVE_TRY(file->truncate(length));
  VARVE_TRY(show_and_copy(*file, nullptr, member.length, length, see, buffer_));
  VARVE_TRY(file->sync());
  return CopiedFile{to, length, base::to_hex(hash.digest())};
}

Result<std::optional<CopiedFile>> TreeCopy::copy_foreign(const io::File& source, CopyMember member,
                                                         const std::string& to) {
  VARVE_ASSIGN(const io::FileIdentity before, source.identity());
  member.length = before.size_bytes;
  const auto copied = copy_file(source, member, to);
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
    VARVE_TRY(write(to, *member.content));
    if (member.watch) {
      member.watch(base::as_bytes(*member.content));
    }
    return CopiedFile{to, member.content->size(),
                      base::to_hex(base::sha256(base::as_bytes(*member.content)))};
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
  return copy_file(file, member, to);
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
  return show_and_copy(file, nullptr, begin, end, see, buffer);
}

Result<std::string> sha256_of_prefix(const io::File& file, std::uint64_t length) {
  base::Sha256Stream hash;
  VARVE_TRY(read_in_order(file, 0, length, [&hash](base::ByteSpan bytes) { hash.update(bytes); }));
  return base::to_hex(hash.digest());
}

}  // namespace varve::model
