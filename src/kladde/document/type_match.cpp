// SPDX-License-Identifier: MIT OR Apache-2.0
// Pairs of types are matched breadth first, each once. That ends on recursive types, needs no stack
// for a hostile table, and reports the shortest path to a difference.
#include "kladde/document/type_match.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <optional>

namespace varve::kladde::detail {

namespace {

// The positions of one name among the stored and the declared fields or variants.
struct Namesakes {
  std::vector<std::size_t> stored;
  std::vector<std::size_t> declared;
};
// For each stored field or variant, the position of the declared one.
using Counterparts = std::vector<std::optional<std::size_t>>;

template <class Named>
std::map<std::string_view, Namesakes> group_by_name(const std::vector<Named>& stored,
                                                    const std::vector<Named>& declared) {
  std::map<std::string_view, Namesakes> groups;
  for (std::size_t i = 0; i < stored.size(); ++i) {
    groups[stored[i].name].stored.push_back(i);
  }
  for (std::size_t i = 0; i < declared.size(); ++i) {
    groups[declared[i].name].declared.push_back(i);
  }
  return groups;
}

// Does nothing unless both sides have the name equally often.
void pair_in_order(const Namesakes& group, Counterparts& found) {
  for (std::size_t i = 0; group.stored.size() == group.declared.size() && i < group.stored.size();
       ++i) {
    found[group.stored[i]] = group.declared[i];
  }
}

// The rules for values do not cover what the root cannot reach, but a heap examines every entry.
// Variants are kept, so that with_variant_structs() gives the same indices.
TypeTable without_unreached(TypeTable table, const TypeTable& extended) {
  std::vector<bool> reached(extended.size());
  for (std::vector<std::uint32_t> waiting{0}; !waiting.empty();) {
    const std::uint32_t next = waiting.back();
    waiting.pop_back();
    if (!reached[next]) {
      reached[next] = true;
      std::ranges::copy(extended[next].references, std::back_inserter(waiting));
      std::ranges::transform(extended[next].fields, std::back_inserter(waiting), &TypeField::type);
    }
  }
  for (std::size_t i = 0; i < table.size(); ++i) {
    if (!reached[i]) {
      Type blank;
      blank.variants.resize(table[i].variants.size());
      table[i] = std::move(blank);
    }
  }
  return table;
}

// The type of an alternative that is a number, and so is named after it.
std::optional<Primitive> number_of_alternative(const TypeTable& table, const TypeVariant& variant) {
  if (variant.fields.size() != 1) {
    return std::nullopt;
  }
  const Type& type = table[variant.fields.front().type];
  if (type.kind != TypeKind::primitive || variant.name != primitive_name(type.primitive)) {
    return std::nullopt;
  }
  return type.primitive;
}

class TypeMatcher {
 public:
  // The tables are from with_variant_structs(). A trial only finds out which of several
  // alternatives of one name is meant.
  enum class Purpose : std::uint8_t { conversion, trial };
  TypeMatcher(const TypeTable& stored, const TypeTable& declared, Purpose purpose)
      : stored_(stored), declared_(declared), purpose_(purpose) {}

  Result<TypeMatch> run(std::uint32_t stored_root, std::uint32_t declared_root) && {
    pair_of(stored_root, declared_root, "");
    for (; current_ < match_.pairs.size(); ++current_) {
      // A copy, because matching it appends to the pairs.
      TypePair pair = match_.pairs[current_];
      VARVE_TRY(match(pair));
      match_.pairs[current_] = std::move(pair);
    }
    return std::move(match_);
  }

 private:
  std::size_t pair_of(std::uint32_t stored, std::uint32_t declared, std::string step) {
    const auto [entry, fresh] = known_.try_emplace({stored, declared}, match_.pairs.size());
    if (fresh) {
      match_.pairs.push_back(
          {.stored = stored, .declared = declared, .parent = current_, .step = std::move(step)});
    }
    return entry->second;
  }

  std::string place(std::string_view step = "") const {
    const std::string path = match_.path_of(current_) + (step.empty() ? "" : "/");
    return path.empty() ? "the root" : path + std::string(step);
  }
  void note_change(std::string_view step, std::string_view what) {
    if (match_.first_change.empty()) {
      match_.first_change = fmt::format("{} {}", place(step), what);
    }
  }
  std::unexpected<Error> refuse(std::string_view step, std::string_view what,
                                std::string_view undo) const {
    return fail(ErrorCode::unsupported, "schema-mismatch",
                fmt::format("{} {}; {}, or convert the value in a step of Migrations; if a newer "
                            "program wrote the file, use that program",
                            place(step), what, undo));
  }
  std::string both_types(const TypePair& pair) const {
    return fmt::format("is {} in the file, but {} in the program", in_words(stored_, pair.stored),
                       in_words(declared_, pair.declared));
  }
  std::unexpected<Error> refuse_type(const TypePair& pair, std::string_view why = "") const {
    return refuse("", both_types(pair) + std::string(why), "keep its type");
  }
  template <class Named>
  std::unexpected<Error> refuse_unmatched(std::string_view noun, const std::string& name,
                                          const std::vector<Named>& declared) const {
    if (std::ranges::count(declared, name, &Named::name) != 0) {
      return refuse(name, fmt::format("is the name of more than one {}, so it is ambiguous", noun),
                    "wrap the new one in a struct");
    }
    return refuse(name, fmt::format("is in the file, but the program has no such {}", noun),
                  "keep it under that name");
  }

  Result<void> match(TypePair& pair) {
    const TypeShape from = shape_in(stored_, pair.stored);
    const TypeShape to = shape_in(declared_, pair.declared);
    if (const Type& type = declared_[pair.declared];
        from.kind && is_optional(type) && !is_optional(stored_[pair.stored])) {
      note_change("", both_types(pair));
      pair.kind = ValueKind::now_optional;
      pair.parts = {{0, pair_of(pair.stored, type.variants[1].fields[0].type, "")}};
      return {};
    }
    if (!from.kind || from.kind != to.kind) {
      return refuse_type(pair);
    }
    pair.kind = *from.kind;
    switch (pair.kind) {
      case ValueKind::number:
        return match_numbers(pair);
      case ValueKind::record:
        return match_fields(pair);
      case ValueKind::choice:
        return match_variants(pair);
      default:
        break;
    }
    pair.stored_layout = from.layout;
    pair.declared_layout = to.layout;
    if (from.layout != to.layout) {
      note_change("", "is stored as another kind of container than the program declares");
    }
    if (pair.kind != ValueKind::text) {
      pair.parts = {{0, pair_of(from.element, to.element, "*")}};
    }
    return {};
  }

  Result<void> match_numbers(const TypePair& pair) {
    const Primitive from = stored_[pair.stored].primitive;
    const Primitive to = declared_[pair.declared].primitive;
    if (!widens(from, to)) {
      const bool numbers = is_number(from) && is_number(to);
      return refuse_type(pair, numbers ? ", which cannot represent every such value" : "");
    }
    if (from != to) {
      note_change("", both_types(pair));
    }
    return {};
  }

  // The step to a field. Those that only the encoding has are left out of paths.
  std::string step_to(const TypePair& pair, const std::string& field) const {
    const ValueKind outer = match_.pairs[pair.parent].kind;
    const bool is_payload = outer == ValueKind::choice;
    const bool is_slot = outer == ValueKind::map;
    return (is_payload && field == "0") || (is_slot && field == "value") ? "" : field;
  }

  Result<void> match_fields(TypePair& pair) {
    const Type& from = stored_[pair.stored];
    const Type& to = declared_[pair.declared];
    if (is_positional(from) != is_positional(to) ||
        (is_positional(to) && from.fields.size() != to.fields.size()) ||
        (is_time(to) && (from.fields.empty() || from.fields[0].name != to.fields[0].name))) {
      return refuse_type(pair);
    }
    pair.parts.assign(to.fields.size(), {TypePair::k_new, 0});
    Counterparts found(from.fields.size());
    for (const auto& [name, group] : group_by_name(from.fields, to.fields)) {
      pair_in_order(group, found);
    }
    for (std::size_t i = 0; i < found.size(); ++i) {
      const TypeField& field = from.fields[i];
      if (!found[i]) {
        return refuse_unmatched("field", field.name, to.fields);
      }
      pair.parts[*found[i]] = {
          i, pair_of(field.type, to.fields[*found[i]].type, step_to(pair, field.name))};
    }
    for (std::size_t i = 0; i < to.fields.size(); ++i) {
      if (pair.parts[i].position == TypePair::k_new) {
        note_change(to.fields[i].name, "is in the program, but not in the file");
      }
    }
    if (!std::ranges::is_sorted(found)) {
      note_change("", "has its fields in another order in the file");
    }
    return {};
  }

  // The one alternative that a stored number can have been widened to. An integer becomes a float
  // only if no integer fits it.
  std::optional<std::size_t> widened(const TypeVariant& variant, const Type& to) const {
    const auto from = number_of_alternative(stored_, variant);
    std::array<std::vector<std::size_t>, 2> fitting;  // integers, floats
    for (std::size_t i = 0; from && i < to.variants.size(); ++i) {
      if (const auto wide = number_of_alternative(declared_, to.variants[i]);
          wide && widens(*from, *wide)) {
        fitting[is_float(*wide) ? 1 : 0].push_back(i);
      }
    }
    const std::vector<std::size_t>& best = fitting[fitting[0].empty() ? 1 : 0];
    return best.size() == 1 ? std::optional(best.front()) : std::nullopt;
  }

  std::unexpected<Error> refuse_variant(const Type& from, const TypeVariant& variant,
                                        const Type& to) const {
    if (number_of_alternative(stored_, variant)) {
      return refuse(variant.name,
                    "is in the file, but the program has no such alternative, nor a single wider "
                    "one that is new",
                    "keep it");
    }
    return refuse_unmatched(from.name == "Variant" ? "alternative" : "enumerator", variant.name,
                            to.variants);
  }

  // For alternatives that share a name, such as two vectors of numbers. Each takes the only one of
  // its very type, or else the only one that it fits. If a type has changed, they rather keep their
  // order, provided that this fits.
  void pair_by_type(const Type& from, const Type& to, const Namesakes& group,
                    Counterparts& found) const {
    bool fit_in_order = group.stored.size() == group.declared.size();
    bool unchanged = true;
    std::vector<std::size_t> chosen;
    for (std::size_t i = 0; i < group.stored.size(); ++i) {
      std::vector<std::size_t> same;
      std::vector<std::size_t> fitting;
      for (const std::size_t candidate : group.declared) {
        const auto trial = TypeMatcher(stored_, declared_, Purpose::trial)
                               .run(from.references[group.stored[i]], to.references[candidate]);
        if (trial) {
          (trial->first_change.empty() ? same : fitting).push_back(candidate);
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

  Result<void> match_variants(TypePair& pair) {
    const Type& from = stored_[pair.stored];
    const Type& to = declared_[pair.declared];
    if (is_optional(from) && !is_optional(to)) {
      return refuse_type(pair);
    }
    Counterparts found(from.variants.size());
    for (const auto& [name, group] : group_by_name(from.variants, to.variants)) {
      if (group.stored.empty() || group.declared.size() < 2) {
        pair_in_order(group, found);
      } else if (purpose_ == Purpose::trial) {
        return {};  // a trial within a trial would not end on a recursive type
      } else if (group.stored.size() <= group.declared.size()) {
        pair_by_type(from, to, group, found);
      }
    }
    for (std::size_t i = 0; i < found.size(); ++i) {
      const TypeVariant& variant = from.variants[i];
      if (!found[i]) {
        const auto wide = widened(variant, to);
        // Two alternatives must not become one.
        if (!wide || std::ranges::count(found, wide) != 0) {
          return refuse_variant(from, variant, to);
        }
        found[i] = wide;
      }
      pair.parts.push_back({*found[i], pair_of(from.references[i], to.references[*found[i]],
                                               is_optional(from) ? "" : variant.name)});
    }
    note_variant_changes(pair);
    return {};
  }

  void note_variant_changes(const TypePair& pair) {
    const Type& from = stored_[pair.stored];
    const Type& to = declared_[pair.declared];
    for (std::size_t i = 0; i < to.variants.size(); ++i) {
      if (std::ranges::count(pair.parts, i, &TypePair::Part::position) == 0) {
        note_change(to.variants[i].name, "is in the program, but not in the file");
      }
    }
    for (std::size_t i = 0; i < from.variants.size(); ++i) {
      if (from.variants[i].discriminant != to.variants[pair.parts[i].position].discriminant) {
        note_change(from.variants[i].name, "has another number in the file");
      }
    }
    if (from.width != to.width) {
      note_change("", "has another size in the file");
    }
  }

  const TypeTable& stored_;
  const TypeTable& declared_;
  Purpose purpose_;
  TypeMatch match_;
  std::map<std::pair<std::uint32_t, std::uint32_t>, std::size_t> known_;
  std::size_t current_ = 0;  // the pair that is being matched
};

}  // namespace

std::string TypeMatch::path_of(std::size_t pair) const {
  std::vector<std::string_view> steps;
  for (; pair != 0; pair = pairs[pair].parent) {
    if (!pairs[pair].step.empty()) {
      steps.push_back(pairs[pair].step);
    }
  }
  std::string path;
  for (auto step = steps.rbegin(); step != steps.rend(); ++step) {
    path.append("/").append(*step);
  }
  return path;
}

Result<TypeMatch> match_types(const TypeTable& stored, const TypeTable& declared) {
  const TypeTable from = with_variant_structs(stored);
  const TypeTable to = with_variant_structs(declared);
  VARVE_ASSIGN(TypeMatch match, TypeMatcher(from, to, TypeMatcher::Purpose::conversion).run(0, 0));
  match.stored = without_unreached(stored, from);
  return match;
}

}  // namespace varve::kladde::detail
