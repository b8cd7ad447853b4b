// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/document/types/versions.hpp"

#include "base/format.hpp"
#include "base/whole_number.hpp"

namespace varve::kladde::detail {

namespace {

constexpr std::string_view k_version_mark = "varve.version.";

}  // namespace

TypeTable with_mark(TypeTable table, std::string_view name) {
  table.push_back(Descriptors::struct_of(name, "", {}));
  return table;
}

TypeTable versioned_schema(const History& history, std::size_t position) {
  return with_mark(history.types[position].table,
                   base::format("{}{}", k_version_mark, history.first + position));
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

Fingerprint fingerprint_of_declared(const DeclaredType& type) {
  return type_fingerprint(type.table);
}

}  // namespace varve::kladde::detail
