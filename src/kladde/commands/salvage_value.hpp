// SPDX-License-Identifier: MIT OR Apache-2.0
// Finds the damaged parts of a typed file's value, by their paths, and the changes that remove
// them.
//
// A value is damaged if its bytes are lost or invalid, or if it points to an allocation that is
// missing or has another owner. A string counts as one value. The nearest map entry or vector
// element around it is dropped; a field outside all containers becomes zero or empty. No allocation
// is freed, so whatever is intact stays in the file.
#pragma once

#include <string>
#include <vector>

#include "kladde/read/contents.hpp"
#include "varve/kladde_store.hpp"

namespace varve::kladde {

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
enum class Digests : std::uint8_t { no, yes };

struct ValueDamage {
  std::vector<DamagedValue> values;
  std::uint64_t entries = 0;  // of all maps and vectors that were reached, damaged ones included
  std::vector<ValueDigest> digests;  // sorted; only on request
  Transaction repair;
  bool lost_types = false;
  bool examined = false;               // the types are intact and understood
  const char* needs_backup = nullptr;  // the reason, if the value cannot be examined
};

// Finds nothing in a file whose types are intact but not understood. Errors are those of reading,
// and ErrorCode::limit for a container above `max_memory_bytes`.
Result<ValueDamage> find_value_damage(CheckedPages& pages, const World& world, const State& state,
                                      std::uint64_t max_memory_bytes, Digests digests);
// The same for a world of `file`, after its journal.
Result<ValueDamage> examine_world_value(const io::File& file, const World& world, LoadRequest load,
                                        Digests digests);

}  // namespace varve::kladde
