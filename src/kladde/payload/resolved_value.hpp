// SPDX-License-Identifier: MIT OR Apache-2.0
// The root value as JSON, followed through its pointers: strings as strings, vectors as arrays,
// maps without their dead slots.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/checksum.hpp"
#include "kladde/payload/value.hpp"
#include "kladde/payload/value_outline.hpp"
#include "varve/finding.hpp"

namespace varve::kladde {

// Pointers nested deeper than this many levels are not followed.
inline constexpr unsigned k_max_resolved_depth = 256;

// The memory that is charged per value, in addition to its text.
inline constexpr std::uint64_t k_json_node_bytes = 96;

// The steps of a path as resolve_value() takes it.
std::vector<std::string> split_value_path(std::string_view path);
// The step that selects a map's entry with this scalar key.
std::string step_of_key(const Json& key);
// The error for a path that selects nothing.
Result<Json> nothing_at(std::string_view path);

// Returns the bytes of an allocation, or nullopt if it does not exist.
using AllocationSource = std::function<Result<std::optional<std::string>>(Id id)>;

// Resolves the part of the value that `path` selects: a JSON Pointer (RFC 6901) whose first slash
// is optional; "" and "/" select the whole. Only the allocations on the path and below it are read.
//
// A pointer that cannot be followed (dangling, cyclic, too deep, or to bytes of another type) is
// shown as {"$pointer": id} and reported as an error finding. A value that needs more than
// `max_memory_bytes` is null, with a `limit` finding. A path that selects nothing fails with the
// reason "not_found". `table` must break no rule.
Result<Json> resolve_value(const TypeTable& table, Id root, const AllocationSource& source,
                           std::string_view path, std::uint64_t max_memory_bytes,
                           FindingSink& findings);

// The outline of that part. It reads only the allocations that the outline needs.
Result<Json> outline_value(const TypeTable& table, Id root, const AllocationSource& source,
                           std::string_view path, OutlinePlace place,
                           std::uint64_t max_memory_bytes, FindingSink& findings);

// Reads the whole value as resolve_value() does, but keeps only its digest (value_hasher.hpp). That
// is meaningless after a finding.
Result<base::Sha256> digest_value(const TypeTable& table, Id root, const AllocationSource& source,
                                  FindingSink& findings);

}  // namespace varve::kladde
