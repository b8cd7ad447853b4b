// SPDX-License-Identifier: MIT OR Apache-2.0
// The keys of an encrypted store.
#include <algorithm>
#include <cerrno>
#include <utility>

#include "arena/read/findings.hpp"
#include "arena/read/side_files.hpp"
#include "arena/warm/key_trial.hpp"
#include "base/reasons.hpp"
#include "io/secret.hpp"

namespace varve::arena {

namespace {

// nullopt if the file is missing. One that is too long is cut, which every caller rejects.
Result<std::optional<std::string>> read_key_material(io::FileSystem& files,
                                                     const std::string& path) {
  constexpr std::size_t k_max_key_material_bytes = 256;
  auto bytes = io::read_secret(files, path, k_max_key_material_bytes);
  if (!bytes && is_missing(bytes.error())) {
    return std::optional<std::string>();
  }
  VARVE_TRY(bytes);
  return *std::move(bytes);
}

std::string path_in_store(const StoreMap& map, std::string_view name) {
  return map.store->path() + "/" + std::string(name);
}

Result<void> check_salt(io::FileSystem& files, StoreMap& map) {
  auto salt = files.identity_of(path_in_store(map, k_salt_name));
  if (!salt && !is_missing(salt.error())) {
    return std::unexpected(std::move(salt).error());
  }
  if (!salt || salt->size_bytes != k_salt_bytes) {
    map.add(error_finding(reasons::k_key_missing, map.store_file(k_salt_name),
                          "the salt is missing or not 16 bytes long, so no passphrase can open the "
                          "store; run `varve repair` with its backups"));
  }
  return {};
}

Result<void> read_master_key(io::FileSystem& files, const std::string& key_file, StoreMap& map) {
  const std::string key_path = key_file.empty() ? path_in_store(map, k_master_key_name) : key_file;
  VARVE_ASSIGN(const auto check, read_key_material(files, path_in_store(map, k_key_check_name)));
  VARVE_ASSIGN(const auto bytes, read_key_material(files, key_path));
  if (!bytes && !key_file.empty()) {
    return fail_errno(ENOENT, "open", key_file);
  }
  if (bytes && bytes->size() == k_key_bytes) {
    Key key{};
    std::ranges::copy(base::as_bytes(*bytes), key.begin());
    if (!check || !opens_key_check(key, base::as_bytes(*check))) {
      VARVE_ASSIGN(const KeyTrial trial, try_key(map, key));
      map.key_check_damaged = trial == KeyTrial::opens;
      map.key = map.key_check_damaged ? std::optional(key) : std::nullopt;
    } else {
      map.key = key;
    }
  }
  if (map.key_check_damaged) {
    map.add(
        error_finding(check ? "key-mismatch" : "key-missing", map.store_file(k_key_check_name),
                      std::string(check ? "this file is corrupt" : "this file is missing") +
                          ", but the key decrypts the records; `varve repair` writes a new one"));
  } else if (!check) {
    map.add(error_finding(reasons::k_key_missing, map.store_file(k_key_check_name),
                          "the engine does not open the store without this file; run `varve "
                          "repair` with its backups"));
  }
  if (!bytes) {
    // Warm can keep the key outside the store, and nothing in the store says so.
    map.add(error_finding(reasons::k_key_missing, map.store_file(k_master_key_name),
                          "the payloads cannot be decrypted without this key; restore it, or pass "
                          "--key-file if it is kept elsewhere",
                          Verdict::unknown));
  }
  if (map.key || !bytes || !check) {
    return {};
  }
  if (key_file.empty()) {
    map.add(error_finding("key-mismatch", map.store_file(k_master_key_name),
                          "the key does not open key.check: one of them is corrupt or belongs to "
                          "another store; restore both from a backup, or pass --key-file"));
  } else {
    return fail(ErrorCode::invalid_argument, "key-mismatch",
                "this is not the store's 32-byte key: it does not open key.check", key_file);
  }
  return {};
}

}  // namespace

Result<void> read_keys(io::FileSystem& files, const std::string& key_file, StoreMap& map) {
  map.keys_without_schema =
      !map.schema_present && !map.store_is_arena &&
      (map.store->identity_of(k_key_check_name) || map.store->identity_of(k_salt_name));
  const bool encrypted = map.schema && map.schema->encrypted;
  if (encrypted && map.schema->key_scheme == "master-key") {
    auto outcome = read_master_key(files, key_file, map);
    // A user who may not read the key can still check and copy the frames.
    if (!outcome && key_file.empty() && outcome.error().system_errno == EACCES) {
      return {};
    }
    return outcome;
  }
  if (!key_file.empty() && map.schema) {
    return fail(ErrorCode::invalid_argument, "key-file",
                "the store is not encrypted with a master key; omit --key-file", map.path);
  }
  if (encrypted && map.schema->key_scheme.empty()) {
    return check_salt(files, map);
  }
  return {};
}

}  // namespace varve::arena
