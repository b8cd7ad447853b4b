// SPDX-License-Identifier: MIT OR Apache-2.0
// A set of accounts times a set of collections, and the file that says for which of them a
// recording has missed nothing.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "record/archive/recorded_archive.hpp"

namespace varve::jss {
class NoteValue;
}

namespace varve::serve {

// DIDs, or collections and their prefixes ("app.bsky.*").
struct NameSet {
  bool is_all = false;
  std::set<std::string, std::less<>> names = {};

  bool empty() const { return !is_all && names.empty(); }
  bool includes(std::string_view name) const;
  void add(const NameSet& other);
  void narrow(const NameSet& other);
  // It may include more than the exact difference.
  NameSet without(const NameSet& other) const;
  friend bool operator==(const NameSet&, const NameSet&) = default;
};

// In a note, a set is an array, or null for all.
NameSet read_names(const jss::NoteValue& member);
Json names_json(const NameSet& set);
// "2 accounts", or the only name.
std::string names_text(const NameSet& set, const char* plural);

struct HistoryScope {
  NameSet accounts = {};
  NameSet collections = {};

  static HistoryScope of(const std::vector<FilterTerm>& terms);
  // The part that RecordOptions::listed_collections leaves.
  HistoryScope listed(const std::vector<std::string>& listed_collections) const;
  // Only for a scope that is not empty.
  Predicate predicate() const;
  bool empty() const { return accounts.empty() || collections.empty(); }
  bool includes(const jss::Event& row) const;
  bool covers(const HistoryScope& other) const;
  void narrow(const HistoryScope& other);
  // "2 accounts in all collections"
  std::string text() const;
  friend bool operator==(const HistoryScope&, const HistoryScope&) = default;
};

struct CoveredScope {
  HistoryScope scope;
  std::uint64_t after_seq = 0;  // the archive's last row when the scope last changed
};

// Nullopt if there is no such file. One that is unreadable, or ahead of the rows as after a
// restore, covers nothing. `last_seq` is the archive's.
Result<std::optional<CoveredScope>> read_covered_scope(RecordedArchive& archive,
                                                       std::uint64_t last_seq);
// The same for the text of that file.
std::optional<CoveredScope> parse_covered_scope(std::string_view text, std::uint64_t last_seq);
Result<void> write_covered_scope(RecordedArchive& archive, const HistoryScope& scope,
                                 std::uint64_t last_seq);

}  // namespace varve::serve
