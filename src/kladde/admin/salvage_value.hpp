// SPDX-License-Identifier: MIT OR Apache-2.0
// Finds the damaged parts of a typed file's value, by their paths, and the changes that remove
// them.
//
// A value is damaged if its bytes are lost or invalid, or if it points to an allocation that is
// missing or has another owner. A string counts as one value. The nearest map entry or vector
// element around it is dropped; a field outside all containers becomes zero or empty. No allocation
// is freed, so whatever is intact stays in the file.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "kladde/read/contents.hpp"
#include "varve/kladde_store.hpp"

namespace varve::kladde {

class BackupOverlay;

struct DamagedValue {
  enum class Part : std::uint8_t {
    value,         // the field, entry or element at the path
    unknown_keys,  // up to `count` entries of the map at the path
    rest,          // the element of a packed vector at the path, and all after it
  };
  std::string path;  // a JSON Pointer into the value as it was
  Part part = Part::value;
  std::uint64_t count = 1;
  bool is_entry = false;  // exactly one entry or element, as opposed to a field or several
  // A field whose replacement passes for a value: it is no container, or lies within an entry.
  bool is_invented = false;
};

// Hashes of an intact entry, element or field, without the containers that it points to. The place
// of an element is its vector and its content, because indexes shift.
struct ValueDigest {
  std::uint64_t place = 0;
  std::uint64_t content = 0;
  friend auto operator<=>(const ValueDigest&, const ValueDigest&) = default;
};
enum class Digests : std::uint8_t { no, yes, with_parts };

// A field, element or map entry, as a range of the allocation that has it.
struct ValuePart {
  std::uint32_t from = 0;
  std::uint32_t to = 0;
  bool is_intact = false;
  bool has_known_end = true;  // a packed value loses it with its bytes
  std::vector<Id> pointers = {};
  std::string key = {};     // the path of a map's entry, unless its key is lost
  ValueDigest digest = {};  // if it is intact
  // If it is damaged: what replaces it after ValueDamage::repair, and which of the values names it.
  std::uint32_t repaired_from = 0;
  std::uint32_t repaired_to = 0;
  std::size_t value = 0;
};

struct ValueParts {
  enum class Kind : std::uint8_t { fields, elements, entries };
  Kind kind = Kind::fields;
  std::string path = {};
  std::vector<ValuePart> parts = {};
};

struct ValueDamage {
  std::vector<DamagedValue> values;
  std::uint64_t entries = 0;  // of all maps and vectors that were reached, damaged ones included
  std::vector<ValueDigest> digests;      // sorted; only on request
  std::map<Id, ValueParts> parts;        // likewise; of the allocations reached, apart from strings
  std::vector<std::string> from_backup;  // the paths of the parts that a backup has supplied
  // The paths of the backup's entries that are not in a map which loses unknown keys.
  std::vector<std::string> only_in_backup;
  std::string backup;
  Transaction repair;
  bool lost_types = false;
  bool has_types_from_backup = false;
  // A vector loses elements, whose real indexes may be among those in `from_backup`.
  bool has_doubtful_indexes = false;
  bool examined = false;               // the types are intact and understood
  const char* needs_backup = nullptr;  // the reason, if the value cannot be examined
};

// The allocations of a document, after its journal.
struct DocumentBytes {
  CheckedPages& pages;
  const World& world;
  const State& state;
};

// An allocation with zeros for its lost bytes.
struct HoledBytes {
  base::Bytes bytes;
  PageSet lost;  // offsets
  bool is_intact(std::size_t from, std::size_t to) const {
    const auto next = lost.runs().lower_bound(from);
    return from == to || (!lost.contains(from) && (next == lost.runs().end() || next->first >= to));
  }
};

Result<HoledBytes> read_with_holes(CheckedPages& pages, const World& world, const State& state,
                                   Id id);

// Finds nothing in a file whose types are intact but not understood. Errors are those of reading,
// and ErrorCode::limit for a container above `max_memory_bytes`. `saved_types` stands in for the
// schema table.
Result<ValueDamage> find_value_damage(CheckedPages& pages, const World& world, const State& state,
                                      std::uint64_t max_memory_bytes, Digests digests,
                                      const HoledBytes* saved_types = nullptr);
// The paths of the intact entries, elements and fields whose digests are `sought`. Unless it is
// null, `overlay` supplies the bytes, and a key or a container counts only if it is in its place.
Result<std::vector<std::string>> find_value_paths(const DocumentBytes& document,
                                                  const HoledBytes* saved_types,
                                                  const BackupOverlay* overlay,
                                                  std::uint64_t max_memory_bytes,
                                                  std::function<bool(const ValueDigest&)> sought);
// As find_value_damage() for a world of `file`, after its journal.
Result<ValueDamage> examine_world_value(const io::File& file, const World& world, LoadRequest load,
                                        Digests digests);

}  // namespace varve::kladde
