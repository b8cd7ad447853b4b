// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/history/history_scope.hpp"

#include "base/format.hpp"
#include "jss/read/note_file.hpp"
#include "jss/read/note_json.hpp"

namespace varve::serve {

namespace {

constexpr std::string_view k_scope_schema = "varve.record-scope/1";

}  // namespace

NameSet read_names(const jss::NoteValue& member) {
  NameSet set{member.is_null()};
  for (const jss::NoteValue& one : member.items()) {
    if (const auto name = one.as<std::string_view>()) {
      set.names.emplace(*name);
    }
  }
  return set;
}

Json names_json(const NameSet& set) {
  return set.is_all ? Json() : Json(Json::Array(set.names.begin(), set.names.end()));
}

std::string names_text(const NameSet& set, const char* plural) {
  return set.is_all              ? base::format("all {}", plural)
         : set.names.size() == 1 ? *set.names.begin()
                                 : base::format("{} {}", set.names.size(), plural);
}

bool NameSet::includes(std::string_view name) const {
  bool found = is_all || names.contains(name);
  for (auto dot = name.find('.'); !found && dot != std::string_view::npos;
       dot = name.find('.', dot + 1)) {
    found = names.contains(std::string(name.substr(0, dot)) + ".*");
  }
  return found;
}

void NameSet::add(const NameSet& other) {
  names.insert(other.names.begin(), other.names.end());
  if (is_all || other.is_all) {
    *this = {true};
  }
}

void NameSet::narrow(const NameSet& other) {
  NameSet both{is_all && other.is_all, other.names};
  both.names.insert(names.begin(), names.end());
  std::erase_if(both.names,
                [&](const std::string& name) { return !includes(name) || !other.includes(name); });
  *this = std::move(both);
}

NameSet NameSet::without(const NameSet& other) const {
  NameSet rest{is_all && !other.is_all, names};
  std::erase_if(rest.names, [&](const std::string& name) { return other.includes(name); });
  return rest;
}

HistoryScope HistoryScope::of(const std::vector<FilterTerm>& terms) {
  HistoryScope scope{{true}, {true}};
  for (const FilterTerm& term : terms) {
    if (term.name != "kind") {
      NameSet& set = term.name == "did" ? scope.accounts : scope.collections;
      set.is_all = false;
      set.names.insert(term.value);
    }
  }
  return scope;
}

HistoryScope HistoryScope::listed(const std::vector<std::string>& listed_collections) const {
  HistoryScope part = *this;
  if (!listed_collections.empty()) {
    part.collections.narrow({false, {listed_collections.begin(), listed_collections.end()}});
  }
  return part;
}

Predicate HistoryScope::predicate() const {
  Predicate rows;
  for (const std::string& name : accounts.names) {
    rows.terms.push_back({"did", name});
  }
  for (const std::string& name : collections.names) {
    rows.terms.push_back({"collection", name});
  }
  return rows;
}

bool HistoryScope::includes(const jss::Event& row) const {
  return accounts.includes(row.did) && (!jss::is_commit(row.kind) || row.collection.empty() ||
                                        collections.includes(row.collection));
}

bool HistoryScope::covers(const HistoryScope& other) const {
  return other.accounts.without(accounts).empty() && other.collections.without(collections).empty();
}

void HistoryScope::narrow(const HistoryScope& other) {
  accounts.narrow(other.accounts);
  collections.narrow(other.collections);
}

std::string HistoryScope::text() const {
  return names_text(accounts, "accounts") + " in " + names_text(collections, "collections");
}

Result<std::optional<CoveredScope>> read_covered_scope(RecordedArchive& archive,
                                                       std::uint64_t last_seq) {
  VARVE_ASSIGN(const std::string text, archive.read_file(jss::k_scope_note_name));
  return parse_covered_scope(text, last_seq);
}

std::optional<CoveredScope> parse_covered_scope(std::string_view text, std::uint64_t last_seq) {
  if (text.empty()) {
    return std::nullopt;
  }
  jss::NoteJson reader;
  const auto json = reader.parse(text, k_scope_schema);
  const auto seq = json ? (*json)["after_seq"].number() : std::nullopt;
  if (!json || !seq || *seq > last_seq) {
    return CoveredScope();
  }
  return CoveredScope{{read_names((*json)["accounts"]), read_names((*json)["collections"])}, *seq};
}

Result<void> write_covered_scope(RecordedArchive& archive, const HistoryScope& scope,
                                 std::uint64_t last_seq) {
  Json json = Json::object();
  json.set("schema", k_scope_schema)
      .set("after_seq", last_seq)
      .set("accounts", names_json(scope.accounts))
      .set("collections", names_json(scope.collections));
  return archive.write_file(jss::k_scope_note_name, json.text() + "\n");
}

}  // namespace varve::serve
