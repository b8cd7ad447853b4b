// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/document/types/namesakes.hpp"

#include <algorithm>
#include <map>

namespace varve::kladde::detail {

namespace {

// The declared namesakes by their C++ names, with the stored ones that have each.
using NamesakesByName = std::map<NameWords, Namesakes>;

// The words of `name` that some of the declared names have, but not all.
NameWords distinctive_words(NameWords name, const NamesakesByName& declared) {
  std::erase_if(name, [&](const std::string& word) {
    const auto users = std::ranges::count_if(
        declared, [&](const auto& entry) { return std::ranges::count(entry.first, word) != 0; });
    return users == 0 || users == std::ssize(declared);
  });
  return name;
}

// Null if it has none. A namespace around all the namesakes may have been renamed.
Namesakes* owner_of_name(const NameWords& stored, NamesakesByName& declared) {
  if (const auto equal = declared.find(stored); equal != declared.end() && !stored.empty()) {
    return &equal->second;
  }
  const NameWords wanted = distinctive_words(stored, declared);
  std::vector<Namesakes*> owners;
  for (auto& [name, group] : declared) {
    if (!wanted.empty() && distinctive_words(name, declared) == wanted) {
      owners.push_back(&group);
    }
  }
  return owners.size() == 1 ? owners.front() : nullptr;
}

// Step 2. Each takes the only one of its very type, or else the only one that it fits. If a type
// has changed, they rather keep their order, provided that this fits.
void pair_by_layout(const Namesakes& group, const AlternativeFacts& facts, Counterparts& found) {
  if (group.stored.size() > group.declared.size()) {
    return;
  }
  bool fit_in_order = group.stored.size() == group.declared.size();
  bool unchanged = true;
  std::vector<std::size_t> chosen;
  for (std::size_t i = 0; i < group.stored.size(); ++i) {
    std::vector<std::size_t> same;
    std::vector<std::size_t> fitting;
    for (const std::size_t candidate : group.declared) {
      if (const Fit fit = facts.fit(group.stored[i], candidate); fit != Fit::none) {
        (fit == Fit::same ? same : fitting).push_back(candidate);
      } else if (candidate == group.declared[i]) {
        fit_in_order = false;
      }
    }
    unchanged = unchanged && !same.empty();
    const std::vector<std::size_t>& best = same.empty() ? fitting : same;
    if (best.size() == 1 && std::ranges::count(chosen, best.front()) == 0) {
      chosen.push_back(best.front());
    }
  }
  if ((fit_in_order && !unchanged) || chosen.size() != group.stored.size()) {
    return pair_in_order(group, found);  // if they do not fit, matching them says why
  }
  for (std::size_t i = 0; i < chosen.size(); ++i) {
    found[group.stored[i]] = chosen[i];
  }
}

// Step 3.
void pair_by_elimination(const Namesakes& group, const AlternativeFacts& facts,
                         Counterparts& found) {
  const auto is_same = [&](std::size_t stored, std::size_t declared) {
    return facts.fit(stored, declared) == Fit::same;
  };
  if (std::ranges::equal(group.stored, group.declared, is_same)) {
    return pair_in_order(group, found);
  }
  std::map<std::size_t, std::vector<std::size_t>> open;  // the candidates of each stored one
  for (const std::size_t stored : group.stored) {
    open[stored] = group.declared;
    std::erase_if(open[stored],
                  [&](std::size_t declared) { return facts.fit(stored, declared) == Fit::none; });
  }
  const auto is_decided = [](const auto& entry) { return entry.second.size() == 1; };
  for (auto next = std::ranges::find_if(open, is_decided); next != open.end();
       next = std::ranges::find_if(open, is_decided)) {
    const std::size_t taken = next->second.front();
    found[next->first] = taken;
    open.erase(next);
    for (auto& [stored, candidates] : open) {
      std::erase(candidates, taken);
    }
  }
}

}  // namespace

void pair_in_order(const Namesakes& group, Counterparts& found) {
  for (std::size_t i = 0; group.stored.size() == group.declared.size() && i < group.stored.size();
       ++i) {
    found[group.stored[i]] = group.declared[i];
  }
}

void pair_alternatives(const Namesakes& group, const AlternativeFacts& facts, Counterparts& found) {
  if (group.stored.size() > group.declared.size()) {
    return;
  }
  NamesakesByName by_name;
  for (const std::size_t declared : group.declared) {
    by_name[facts.declared_names[declared]].declared.push_back(declared);
  }
  if (by_name.size() == 1) {
    return pair_by_layout(group, facts, found);
  }
  bool all_named = true;
  for (const std::size_t stored : group.stored) {
    if (Namesakes* const owner = owner_of_name(facts.stored_names[stored], by_name)) {
      owner->stored.push_back(stored);
    } else {
      all_named = false;
    }
  }
  if (all_named) {
    for (const auto& [name, named] : by_name) {
      pair_by_layout(named, facts, found);
    }
    return;
  }
  // While others have kept their names, one that has lost its own was replaced or removed.
  const auto is_gone = [&](std::size_t stored) {
    const NameWords& name = facts.stored_names[stored];
    return !name.empty() && owner_of_name(name, by_name) == nullptr;
  };
  if (std::ranges::any_of(group.stored, is_gone) && !std::ranges::all_of(group.stored, is_gone)) {
    return;
  }
  pair_by_elimination(group, facts, found);
  // The layouts must not contradict the names that are known.
  for (const auto& [name, named] : by_name) {
    for (const std::size_t stored : named.stored) {
      if (std::ranges::count(named.declared, found[stored]) == 0) {
        found[stored].reset();
      }
    }
  }
}

}  // namespace varve::kladde::detail
