// SPDX-License-Identifier: MIT OR Apache-2.0
// What a file's mode and POSIX access control list permit, in one form: a mode alone is a list of
// three entries. A mode must never be copied without its list, because its group bits are then the
// list's mask, and not the rights of the group.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace varve::io {

// Each number has the three bits of one class in a mode.
struct Permissions {
  static constexpr std::uint32_t k_read = 4;
  static constexpr std::uint32_t k_write = 2;
  static constexpr std::uint32_t k_all = 7;

  std::uint32_t owner = 0;
  std::uint32_t group = 0;
  std::uint32_t others = 0;
  // Only a list has these. The mask limits `group` and the named users and groups.
  std::optional<std::uint32_t> mask = {};
  std::map<std::uint32_t, std::uint32_t> users = {};
  std::map<std::uint32_t, std::uint32_t> groups = {};

  static Permissions of_mode(std::uint32_t mode);
  // From the value of system.posix_acl_access or system.posix_acl_default.
  static std::optional<Permissions> of_attribute(std::string_view attribute);
  std::string attribute() const;

  // As stat() shows it.
  std::uint32_t mode() const;
  std::uint32_t masked(std::uint32_t rights) const { return rights & mask.value_or(k_all); }
  // The most that a mode alone can grant without giving anybody more.
  Permissions without_list() const;

  // Lets these rights through the mask, without passing them to an entry that it had hidden.
  void unmask(std::uint32_t rights);
  // For a file that belongs to another group than `former`. Nobody gains a right, and a list keeps
  // those of `former`.
  void change_group(std::uint32_t former);

  friend bool operator==(const Permissions&, const Permissions&) = default;
};

}  // namespace varve::io
