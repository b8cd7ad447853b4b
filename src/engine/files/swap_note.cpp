// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/files/swap_note.hpp"

#include <array>
#include <cerrno>

#include "base/bytes.hpp"
#include "base/format.hpp"
#include "base/whole_number.hpp"
#include "engine/files/tree_walk.hpp"
#include "io/join.hpp"

namespace varve::model {

namespace {

constexpr std::string_view k_swap_note_name = "swap";
constexpr std::size_t k_max_swap_note_bytes = 512;

std::string waiting_name(const std::string& aside) { return aside + ".new"; }

Result<bool> has_inode(const io::Directory& parent, const std::string& name, std::uint64_t inode) {
  const auto found = parent.identity_of(name);
  if (!found && found.error().system_errno != ENOENT) {
    return std::unexpected(found.error());
  }
  return found && found->inode == inode;
}

Result<void> remove_completely(io::Directory& parent, const std::string& name) {
  if (!parent.remove_file(name)) {
    remove_tree(parent, name);
  }
  return parent.identity_of(name) ? fail_errno(ENOTEMPTY, "remove", io::join(parent.path(), name))
                                  : Result<void>();
}

}  // namespace

// Four fields, each followed by '/', which no name contains.
Result<void> SwapNote::write(io::Directory& staging, io::Directory& parent) const {
  const std::string text = base::format("{}/{}/{:d}/{}/", old_inode, new_inode, keep_old, aside);
  VARVE_ASSIGN(const auto file,
               staging.open_file(k_swap_note_name, io::OpenMode::create_exclusive));
  VARVE_TRY(file->write_at(base::as_bytes(text), 0));
  VARVE_TRY(file->sync());
  VARVE_TRY(staging.sync());
  return parent.sync();
}

std::optional<SwapNote> SwapNote::read(const io::Directory& staging) {
  const auto file = staging.open_file(k_swap_note_name, io::OpenMode::read);
  std::array<std::byte, k_max_swap_note_bytes> bytes{};
  const std::size_t size = file ? (*file)->read_at(bytes, 0).value_or(0) : 0;
  std::string_view rest = base::as_text(std::span(bytes).first(size));
  std::array<std::string_view, 4> fields;
  for (std::string_view& field : fields) {
    const std::size_t end = rest.find('/');
    if (end == std::string_view::npos) {
      return std::nullopt;
    }
    field = rest.substr(0, end);
    rest.remove_prefix(end + 1);
  }
  const auto old_inode = base::whole_number<std::uint64_t>(fields[0]);
  const auto new_inode = base::whole_number<std::uint64_t>(fields[1]);
  if (!old_inode || !new_inode) {
    return std::nullopt;
  }
  return SwapNote{*old_inode, *new_inode, fields[2] != "0", std::string(fields[3])};
}

Result<void> SwapNote::swap(io::Directory& staging, const std::string& staged,
                            io::Directory& parent, const std::string& target) const {
  const std::string suffix(k_lost_and_found_suffix);
  if (const auto moved = staging.rename_no_replace(staged + suffix, parent, aside + suffix);
      !moved && moved.error().system_errno != ENOENT) {
    return moved;
  }
  VARVE_TRY(staging.rename_no_replace(staged, parent, aside));
  VARVE_TRY(parent.sync());
  VARVE_TRY(staging.sync());  // else a crash could leave the new content in both places
  auto exchanged = parent.exchange(target, aside);
  if (exchanged || exchanged.error().system_errno != ENOTSUP) {
    return exchanged;
  }
  VARVE_TRY(parent.rename_under_lock(aside, waiting_name(aside)));
  VARVE_TRY(parent.sync());
  VARVE_TRY(parent.rename_under_lock(target, aside));
  VARVE_TRY(parent.sync());
  return parent.rename_under_lock(waiting_name(aside), target);
}

Result<void> SwapNote::settle(io::Directory& parent, const std::string& target) const {
  VARVE_TRY(parent.sync());  // a killed run's last rename may not be durable yet
  VARVE_ASSIGN(const bool old_is_aside, has_inode(parent, aside, old_inode));
  VARVE_ASSIGN(const bool new_is_waiting, has_inode(parent, waiting_name(aside), new_inode));
  if (old_is_aside && new_is_waiting) {
    VARVE_TRY(parent.rename_under_lock(aside, target));
    VARVE_TRY(parent.sync());
  }
  VARVE_ASSIGN(const bool swapped, has_inode(parent, target, new_inode));
  VARVE_ASSIGN(const bool not_swapped, has_inode(parent, target, old_inode));
  if (swapped && old_is_aside && !keep_old) {
    VARVE_TRY(remove_completely(parent, aside));
  }
  if (not_swapped) {
    VARVE_TRY(remove_completely(parent, aside + std::string(k_lost_and_found_suffix)));
    for (const std::string& name : {aside, waiting_name(aside)}) {
      VARVE_ASSIGN(const bool is_new, has_inode(parent, name, new_inode));
      if (is_new) {
        VARVE_TRY(remove_completely(parent, name));
      }
    }
  }
  return parent.sync();
}

}  // namespace varve::model
