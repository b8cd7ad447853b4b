// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/document/types/versions.hpp"

#include <algorithm>

#include "base/format.hpp"
#include "base/text_coding.hpp"
#include "base/whole_number.hpp"
#include "kladde/document/types/alternative_names.hpp"
#include "kladde/document/types/type_shape.hpp"

namespace varve::kladde::detail {

namespace {

constexpr std::string_view k_version_mark = "varve.version.";

bool has_names_of(const TypeTable& stored, TypeTable table) {
  // Earlier releases wrote none of these.
  std::erase_if(table, is_names_mark);
  std::erase_if(table, is_char_mark);
  return std::ranges::mismatch(stored, table, {}, &Type::name, &Type::name).in2 == table.end();
}

}  // namespace

TypeTable with_mark(TypeTable table, std::string_view name) {
  table.push_back(Descriptors::struct_of(name, "", {}));
  return table;
}

TypeTable with_version(TypeTable table, std::uint64_t version) {
  return with_mark(std::move(table), base::format("{}{}", k_version_mark, version));
}

TypeTable versioned_schema(const History& history, std::size_t position) {
  return with_version(history.types[position].table, history.first + position);
}

std::optional<std::uint64_t> version_in(const TypeTable& stored) {
  for (const Type& type : stored) {
    if (const std::string_view name = type.name; name.starts_with(k_version_mark)) {
      return base::whole_number<std::uint64_t>(name.substr(k_version_mark.size()))
          .value_or(UINT64_MAX);
    }
  }
  return std::nullopt;
}

Result<std::size_t> position_of_version(const History& history, std::uint64_t version,
                                        const std::string& path) {
  if (version < history.first || version - history.first >= history.types.size()) {
    const std::string known = history.steps.empty()
                                  ? base::format("only version {}", history.first)
                                  : base::format("versions {} to {}", history.first,
                                                 history.first + history.steps.size());
    return fail(ErrorCode::unsupported, "unknown-version",
                base::format("the file has version {}, but this program knows {}; use a release "
                             "that knows it",
                             version, known),
                path);
  }
  return version - history.first;
}

bool has_passed_step(const TypeTable& stored, const History& history, std::size_t position) {
  if (position == history.steps.size()) {
    return false;
  }
  const TypeTable& before = history.types[position].table;
  const TypeTable& after = history.types[position + 1].table;
  const std::string mark =
      base::format("varve.migrated.{}.{}", base::to_hex(type_fingerprint(before)),
                   base::to_hex(type_fingerprint(after)));
  // A file that has the old names again was converted back, unless all versions share a name.
  const bool is_undone = has_names_of(stored, before) && before.front().name != after.front().name;
  return std::ranges::count(stored, mark, &Type::name) != 0 && !is_undone;
}

}  // namespace varve::kladde::detail
