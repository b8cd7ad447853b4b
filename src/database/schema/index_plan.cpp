// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/schema/index_plan.hpp"

#include <algorithm>
#include <set>

#include "base/format.hpp"
#include "database/schema/table_entry.hpp"

namespace varve::database {

namespace {

constexpr std::string_view k_page_prefix = "varve_page_";
constexpr std::string_view k_next_prefix = "varve_next_";
static_assert(k_page_prefix.size() == k_next_prefix.size(), "a name must fit with either");

std::string with_prefix(std::string_view prefix, std::string name) {
  return name.replace(0, prefix.size(), prefix);
}

IndexStep finish_build(std::span<const PageIndex> stored, const PageIndex& next) {
  using enum IndexStep::Kind;
  const std::string name = with_prefix(k_page_prefix, next.name);
  const auto holder = std::ranges::find(stored, name, &PageIndex::name);
  if (next.is_valid && holder == stored.end()) {
    return {rename, next.name, next.target, name};
  }
  const bool replaces = next.is_valid && holder->is_hash && holder->target == next.target;
  return {drop, replaces ? name : next.name, next.target};
}

}  // namespace

std::optional<IndexStep> next_index_step(std::span<const PageIndex> stored,
                                         std::span<const IndexedColumn> missing) {
  std::set<std::string> taken;
  for (const PageIndex& index : stored) {
    if (index.name.starts_with(k_next_prefix) && !index.target.table.empty()) {
      return finish_build(stored, index);
    }
    taken.insert(with_prefix(k_page_prefix, index.name));
  }
  if (!missing.empty()) {
    const IndexedColumn& target = missing.front();
    const std::string name = free_name(page_index_name(target.table, target.column), taken);
    return IndexStep{IndexStep::Kind::build, with_prefix(k_next_prefix, name), target};
  }
  // An invalid one is the user's business, such as a drop or a reindex that has not finished.
  for (const PageIndex& index : stored) {
    if (index.is_hash && index.is_valid && !index.target.table.empty()) {
      return IndexStep{IndexStep::Kind::build, with_prefix(k_next_prefix, index.name),
                       index.target};
    }
  }
  return std::nullopt;
}

std::string page_index_name(const std::string& table, const std::string& column) {
  return base::format("{}{}_{}", k_page_prefix, table, column);
}

}  // namespace varve::database
