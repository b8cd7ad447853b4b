// SPDX-License-Identifier: MIT OR Apache-2.0
// What each entry of a store's directory is. A format lists its entries once, in its descriptor;
// writers, `verify`, `backup`, `restore` and `salvage` all decide from that list.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "varve/file_system.hpp"

namespace varve::model {

enum class EntryKind : std::uint8_t {
  log,        // records
  metadata,   // cannot be rebuilt from the log: manifests, keys, an engine's databases
  cache,      // derived from the log, and wrong once the log changes
  lock,       // says nothing about the data
  temporary,  // left by an interrupted operation
  saved,      // Varve's own lost+found and notes
  unknown,    // matches no rule
};

// What a side file means to the store, which decides how each command treats it.
//
//   role         a fill                       a restore in place      pruning
//   intent       takes it, and says so        names what it changes   spares its last intact copy
//   evidence     takes it within one history  reverts it              likewise
//   progress     takes it; records repeat     reverts it              likewise
//   disposable   leaves it                    reverts or renews it    ignores it
enum class SideRole : std::uint8_t {
  none,        // not a side file
  intent,      // what an operator or a program has asked for
  evidence,    // what happened to the records
  progress,    // how far a reader has come
  disposable,  // the store does without it, or makes it again
};

constexpr bool is_worth_keeping(SideRole role) {
  return role != SideRole::none && role != SideRole::disposable;
}

enum class SideLifetime : std::uint8_t {
  permanent,  // no writer removes it, so its absence is a loss if an earlier copy has it
  removable,  // only `verify` can say that it is missing
};

struct EntryRule {
  enum Scope : std::uint8_t {
    checked,    // `verify` reads it
    unchecked,  // `verify` does not read it
    folder,     // a directory whose entries have rules of their own
    store,      // a directory to which the whole list applies again
  };
  // A path relative to the store, with the wildcards of fnmatch(3). Except for a folder or a store,
  // it also covers everything below a directory that it matches.
  const char* pattern;
  EntryKind kind;
  Scope scope = checked;
  SideRole role = SideRole::none;
  SideLifetime lifetime = SideLifetime::permanent;
};

constexpr EntryRule side_file(const char* pattern, SideRole role,
                              SideLifetime lifetime = SideLifetime::permanent,
                              EntryKind kind = EntryKind::saved) {
  return {pattern, kind, EntryRule::checked, role, lifetime};
}

// The first rule that matches applies.
using EntryRules = std::span<const EntryRule>;

// The rule for `path`, which is relative to the store; null for an unknown entry.
const EntryRule* rule_for(EntryRules rules, const std::string& path);
EntryKind kind_of(EntryRules rules, const std::string& path);

struct StoreEntry {
  std::string path;  // relative to the store
  EntryKind kind = EntryKind::unknown;
  bool checked = false;  // by `verify`
  bool is_directory = false;
};

// The entries of `root` in name order, with those of its folders and nested stores in place of
// these. A folder that cannot be listed is an unchecked entry itself.
Result<std::vector<StoreEntry>> list_store_entries(const io::Directory& root, EntryRules rules);

}  // namespace varve::model
