// SPDX-License-Identifier: MIT OR Apache-2.0
// Tests a key against the store's own data. Every envelope has an authentication tag, so one that
// opens identifies the key, whatever has happened to key.check.
#pragma once

#include <cstdint>
#include <string>

#include "arena/read/store_map.hpp"

namespace varve::arena {

enum class KeyTrial : std::uint8_t {
  opens,     // at least one envelope
  fails,     // none of the first few
  untested,  // the live generation has no envelope
};
Result<KeyTrial> try_key(const StoreMap& map, const Key& key);

// Records under a wrong key would lock the engine out, so the key must open the store's data. The
// format has no other check of a passphrase: in a store without data, the first record sets it.
Result<KeyTrial> refuse_wrong_passphrase(const StoreMap& map, const Key& key);

// Derives the key from the store's salt and the passphrase in `passphrase_file`, which may be
// anything that io::read_secret() accepts. One final line feed is not part of the passphrase.
// Nor are CRLF, a byte order mark or UTF-16, if the store's data opens without them.
Result<Key> passphrase_key(io::FileSystem& files, const StoreMap& map,
                           const std::string& passphrase_file);

}  // namespace varve::arena
