// SPDX-License-Identifier: MIT OR Apache-2.0
// A file's history, which is stored as marks: empty structs at the end of its descriptor table,
// which no type refers to. They do not change the fingerprint, are replaced atomically with the
// value, and survive every copy. Their names are:
//
//   varve.version.N          the version
//   varve.migrated.OLD.NEW   two fingerprints, for each step that a file without a version has
//                            passed; only releases up to 0.9 write it
//
// alternative_names.hpp describes one more kind, which belongs to a type and not to a history, and
// earlier_file.hpp one that belongs to a file.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "varve/kladde_document.hpp"

namespace varve::kladde::detail {

TypeTable with_mark(TypeTable table, std::string_view name);
TypeTable with_version(TypeTable table, std::uint64_t version);
// What a file stores at this position in the history.
TypeTable versioned_schema(const History& history, std::size_t position);
std::optional<std::uint64_t> version_in(const TypeTable& stored);
// Fails with "unknown-version" if the history does not list the version.
Result<std::size_t> position_of_version(const History& history, std::uint64_t version,
                                        const std::string& path);
// Whether the marks of a file without a version show that it has passed the step after this
// position, and has not been converted back since.
bool has_passed_step(const TypeTable& stored, const History& history, std::size_t position);

}  // namespace varve::kladde::detail
