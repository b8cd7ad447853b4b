// SPDX-License-Identifier: MIT OR Apache-2.0
// The attribute is little-endian: a version of 4 bytes, and then one entry after another, ordered
// by tag and id. An entry has a tag of 2 bytes, rights of 2, and an id of 4.
#include "io/permissions.hpp"

#include "base/bytes.hpp"
#include "base/endian.hpp"

namespace varve::io {

namespace {

constexpr std::uint32_t k_list_version = 2;
constexpr std::size_t k_list_header_bytes = 4;
constexpr std::size_t k_list_entry_bytes = 8;
constexpr std::uint32_t k_no_id = UINT32_MAX;

enum class EntryTag : std::uint16_t {
  owner = 1,
  named_user = 2,
  group = 4,
  named_group = 8,
  mask = 16,
  others = 32,
};

void append_word(std::string& out, std::uint32_t word) {
  for (unsigned shift = 0; shift < 32; shift += 8) {
    out.push_back(static_cast<char>(word >> shift));
  }
}

// The rights that all of these entries grant.
std::uint32_t shared_rights(const Permissions& all,
                            const std::map<std::uint32_t, std::uint32_t>& named) {
  std::uint32_t shared = Permissions::k_all;
  for (const auto& [id, rights] : named) {
    shared &= all.masked(rights);
  }
  return shared;
}

}  // namespace

Permissions Permissions::of_mode(std::uint32_t mode) {
  return {mode >> 6 & k_all, mode >> 3 & k_all, mode & k_all};
}

std::optional<Permissions> Permissions::of_attribute(std::string_view attribute) {
  const base::ByteSpan bytes = base::as_bytes(attribute);
  if (bytes.size() % k_list_entry_bytes != k_list_header_bytes ||
      base::u32le(bytes.data()) != k_list_version) {
    return std::nullopt;
  }
  Permissions out;
  for (std::size_t at = k_list_header_bytes; at < bytes.size(); at += k_list_entry_bytes) {
    const std::uint32_t rights = base::u16le(&bytes[at + 2]) & k_all;
    const std::uint32_t id = base::u32le(&bytes[at + 4]);
    switch (static_cast<EntryTag>(base::u16le(&bytes[at]))) {
      case EntryTag::owner:
        out.owner = rights;
        break;
      case EntryTag::named_user:
        out.users[id] = rights;
        break;
      case EntryTag::group:
        out.group = rights;
        break;
      case EntryTag::named_group:
        out.groups[id] = rights;
        break;
      case EntryTag::mask:
        out.mask = rights;
        break;
      case EntryTag::others:
        out.others = rights;
        break;
      default:
        return std::nullopt;
    }
  }
  const bool has_names = !out.users.empty() || !out.groups.empty();
  return has_names && !out.mask ? std::nullopt : std::optional(out);
}

std::string Permissions::attribute() const {
  std::string out;
  append_word(out, k_list_version);
  const auto add = [&out](EntryTag tag, std::uint32_t rights, std::uint32_t id = k_no_id) {
    append_word(out, static_cast<std::uint32_t>(tag) | rights << 16);
    append_word(out, id);
  };
  add(EntryTag::owner, owner);
  for (const auto& [id, rights] : users) {
    add(EntryTag::named_user, rights, id);
  }
  add(EntryTag::group, group);
  for (const auto& [id, rights] : groups) {
    add(EntryTag::named_group, rights, id);
  }
  if (mask) {
    add(EntryTag::mask, *mask);
  }
  add(EntryTag::others, others);
  return out;
}

std::uint32_t Permissions::mode() const { return owner << 6 | mask.value_or(group) << 3 | others; }

// An entry may exist to deny. Without it, its users would count as the group or as others.
Permissions Permissions::without_list() const {
  const std::uint32_t of_users = shared_rights(*this, users);
  return {owner, masked(group) & of_users, others & of_users & shared_rights(*this, groups)};
}

void Permissions::unmask(std::uint32_t rights) {
  if (!mask) {
    return;
  }
  const std::uint32_t hidden = rights & ~*mask;
  group &= ~hidden;
  for (auto* const named : {&users, &groups}) {
    for (auto& [id, entry] : *named) {
      entry &= ~hidden;
    }
  }
  *mask |= rights;
}

void Permissions::change_group(std::uint32_t former) {
  if (mask.value_or(0) != 0) {  // Linux ignores the entries of a list whose mask is empty
    groups[former] |= group;
  } else {
    others &= masked(group);
  }
  group &= others & shared_rights(*this, groups);
}

}  // namespace varve::io
