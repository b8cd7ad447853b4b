// SPDX-License-Identifier: MIT OR Apache-2.0
// Pairs of types are matched breadth first, each once. That ends on recursive types, needs no stack
// for a hostile table, and reports the shortest path to a difference.
#include "kladde/document/types/type_match.hpp"

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <set>
#include <span>

#include "base/format.hpp"
#include "kladde/document/types/namesakes.hpp"

namespace varve::kladde::detail {

namespace {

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

// Whether a document can have declared the type, and all that it holds.
bool is_declarable(const TypeTable& table, std::uint32_t root) {
  std::set<std::uint32_t> seen;
  for (std::vector<std::uint32_t> waiting{root}; !waiting.empty();) {
    const std::uint32_t next = waiting.back();
    waiting.pop_back();
    const TypeShape shape = shape_in(table, next);
    if (!shape.kind) {
      return false;
    }
    if (!seen.insert(next).second) {
      continue;
    }
    if (shape.kind == ValueKind::vector || shape.kind == ValueKind::map ||
        shape.kind == ValueKind::box) {
      waiting.push_back(shape.element);
    } else if (shape.kind == ValueKind::choice) {
      std::ranges::copy(table[next].references, std::back_inserter(waiting));
    }
    std::ranges::transform(table[next].fields, std::back_inserter(waiting), &TypeField::type);
  }
  return true;
}

struct TypesToMatch {
  TypeTable stored;  // both are from with_variant_structs()
  TypeTable declared;
  AlternativeNames stored_names;
  AlternativeNames declared_names;
  std::span<const FieldChange> changes;

  // The change of the declared struct that lists this name of a stored field; null if it has none.
  const FieldChange* change_of(std::uint32_t record, FieldChange::Kind kind,
                               std::string_view field) const {
    const auto found = std::ranges::find_if(changes, [&](const FieldChange& change) {
      const std::uint32_t owner =
          change.variant ? declared[change.type].references[*change.variant] : change.type;
      return owner == record && change.kind == kind && lists_name(change.names, field);
    });
    return found != changes.end() ? &*found : nullptr;
  }
};

class TypeMatcher {
 public:
  // A trial only finds out which of several alternatives of one name is meant.
  enum class Purpose : std::uint8_t { conversion, trial };
  TypeMatcher(const TypesToMatch& types, Purpose purpose)
      : types_(types), stored_(types.stored), declared_(types.declared), purpose_(purpose) {}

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
      match_.first_change = base::format("{} {}", place(step), what);
    }
  }
  std::unexpected<Error> refuse(std::string_view step, std::string_view what,
                                std::string_view undo) const {
    return fail(ErrorCode::unsupported, "schema-mismatch",
                base::format("{} {}; {}, or convert the value in a step of Migrations; if a newer "
                             "program wrote the file, use that program",
                             place(step), what, undo));
  }
  std::string both_types(const TypePair& pair) const {
    return base::format("is {} in the file, but {} in the program", in_words(stored_, pair.stored),
                        in_words(declared_, pair.declared));
  }
  std::unexpected<Error> refuse_type(const TypePair& pair, std::string_view why = "") const {
    return refuse("", both_types(pair) + std::string(why), "keep its type");
  }
  template <class Named>
  std::unexpected<Error> refuse_unmatched(std::string_view noun, const std::string& name,
                                          const std::vector<Named>& declared,
                                          std::string_view undo) const {
    if (std::ranges::count(declared, name, &Named::name) != 0) {
      return refuse(name, base::format("is the name of more than one {}, so it is ambiguous", noun),
                    "keep each one that the file has, in its namespace, and rename a new one");
    }
    return refuse(name, base::format("is in the file, but the program has no such {}", noun), undo);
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
    if (from.kind && from.kind != ValueKind::box && to.kind == ValueKind::box) {
      note_change("", both_types(pair));
      pair.kind = ValueKind::now_boxed;
      pair.parts = {{0, pair_of(pair.stored, to.element, "")}};
      return {};
    }
    if (fixed_length_of(declared_, pair.declared) || fixed_length_of(stored_, pair.stored)) {
      VARVE_ASSIGN(const bool is_array, match_lengths(pair));
      if (is_array) {
        note_change("", both_types(pair));
        pair.kind = ValueKind::now_fixed_bytes;
        return {};
      }
    }
    if (from.kind == ValueKind::text && declared_[pair.declared].library == k_path_note) {
      note_change("", "is a string in the file, but a path in the program");
    } else if (!from.kind || from.kind != to.kind) {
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
    if (pair.kind == ValueKind::map &&
        becomes_path(stored_[from.element].fields[1].type, declared_[to.element].fields[1].type)) {
      return refuse("",
                    "has strings as keys in the file, but paths in the program, among which "
                    "\"a/b\" and \"a//b\" are one",
                    "keep their type");
    }
    pair.stored_layout = from.layout;
    pair.declared_layout = to.layout;
    if (from.layout != to.layout) {
      note_change("", "is stored as another kind of container than the program declares");
    }
    if (pair.kind != ValueKind::text) {
      pair.parts = {{0, pair_of(from.element, to.element, pair.kind == ValueKind::box ? "" : "*")}};
    }
    return {};
  }

  // Whether a stored key, or a part of it, is a string that the program declares as a path.
  bool becomes_path(std::uint32_t stored, std::uint32_t declared) const {
    const std::vector<TypeField>& from = stored_[stored].fields;
    const std::vector<TypeField>& to = declared_[declared].fields;
    for (std::size_t i = 0; i < std::min(from.size(), to.size()); ++i) {
      if (becomes_path(from[i].type, to[i].type)) {
        return true;
      }
    }
    return declared_[declared].library == k_path_note &&
           shape_in(stored_, stored).kind == ValueKind::text;
  }

  // For a pair with a FixedBytes. Returns whether the file has an array of as many bytes instead.
  Result<bool> match_lengths(const TypePair& pair) const {
    const auto length = fixed_length_of(declared_, pair.declared);
    if (length == fixed_length_of(stored_, pair.stored)) {
      return false;
    }
    const Type& array = stored_[pair.stored];
    const auto is_byte = [&](const TypeField& field) {
      const Type& element = stored_[field.type];
      return element.kind == TypeKind::primitive && element.primitive == Primitive::u8;
    };
    if (is_positional(array) && length == array.fields.size() &&
        std::ranges::all_of(array.fields, is_byte)) {
      return true;
    }
    return refuse_type(pair);
  }

  Result<void> match_numbers(const TypePair& pair) {
    const Primitive from = stored_[pair.stored].primitive;
    const Primitive to = declared_[pair.declared].primitive;
    if (!widens(from, to)) {
      const bool numbers = is_number(from) && is_number(to);
      return refuse_type(pair, numbers ? ", which cannot represent every such value" : "");
    }
    if (from != to && std::ranges::contains(char_marks_in(stored_), char_mark_of(pair.stored))) {
      return refuse(
          "",
          base::format(
              "is a char in the file, whose sign depends on the platform, but {} in the program",
              in_words(declared_, pair.declared)),
          "keep its type");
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

  // The stored fields under the names that they have now. A name that both sides have always stands
  // for the same field.
  std::vector<TypeField> renamed_fields(const TypePair& pair) {
    const std::vector<TypeField>& stored = stored_[pair.stored].fields;
    const auto has = [](const std::vector<TypeField>& fields, std::string_view name) {
      return std::ranges::count(fields, name, &TypeField::name) != 0;
    };
    std::vector<TypeField> fields = stored;
    for (TypeField& field : fields) {
      const FieldChange* const change =
          types_.change_of(pair.declared, FieldChange::Kind::renamed, field.name);
      if (change != nullptr && !has(declared_[pair.declared].fields, field.name) &&
          !has(stored, last_name(change->names))) {
        note_change(field.name, "has another name in the program");
        field.name = last_name(change->names);
      }
    }
    return fields;
  }

  // For a stored field that has no counterpart.
  Result<void> discard_field(const TypePair& pair, const TypeField& field) {
    const std::vector<TypeField>& declared = declared_[pair.declared].fields;
    if (types_.change_of(pair.declared, FieldChange::Kind::removed, field.name) == nullptr) {
      return refuse_unmatched(
          "field", field.name, declared,
          "declare it with VARVE_KLADDE_RENAMED or VARVE_KLADDE_REMOVED for open_evolving (with "
          "reflection, the annotation `formerly` or `removed`)");
    }
    if (!is_declarable(stored_, field.type)) {
      return refuse(field.name, "has a type that no document declares", "keep the file as it is");
    }
    note_change(field.name, "is in the file, but the program has removed it");
    match_.discards_values = true;
    return {};
  }

  Result<void> match_fields(TypePair& pair) {
    const Type& from = stored_[pair.stored];
    const Type& to = declared_[pair.declared];
    const std::vector<TypeField> fields = renamed_fields(pair);
    if (is_positional(from) != is_positional(to) ||
        (is_positional(to) && fields.size() != to.fields.size()) ||
        (is_time(to) && std::ranges::count(fields, to.fields[0].name, &TypeField::name) == 0)) {
      return refuse_type(pair);
    }
    pair.parts.assign(to.fields.size(), {TypePair::k_new, 0});
    Counterparts found(fields.size());
    for (const auto& [name, group] : group_by_name(fields, to.fields)) {
      pair_in_order(group, found);
    }
    for (std::size_t i = 0; i < found.size(); ++i) {
      const TypeField& field = fields[i];
      if (found[i]) {
        pair.parts[*found[i]] = {
            i, pair_of(field.type, to.fields[*found[i]].type, step_to(pair, field.name))};
      } else {
        VARVE_TRY(discard_field(pair, field));
      }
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
                            to.variants, "keep it under that name");
  }

  AlternativeFacts facts_about(const TypePair& pair) const {
    const Type& from = stored_[pair.stored];
    const Type& to = declared_[pair.declared];
    const auto names_of = [](const AlternativeNames& all, std::uint32_t index, const Type& type) {
      return all.contains(index) ? all.at(index) : std::vector<NameWords>(type.variants.size());
    };
    const auto fit = [this, &from, &to](std::size_t stored, std::size_t declared) {
      const auto trial =
          TypeMatcher(types_, Purpose::trial).run(from.references[stored], to.references[declared]);
      if (!trial) {
        return Fit::none;
      }
      return trial->first_change.empty() ? Fit::same : Fit::converted;
    };
    return {names_of(types_.stored_names, pair.stored, from),
            names_of(types_.declared_names, pair.declared, to), fit};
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
      } else {
        pair_alternatives(group, facts_about(pair), found);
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

  const TypesToMatch& types_;
  const TypeTable& stored_;
  const TypeTable& declared_;
  Purpose purpose_;
  TypeMatch match_;
  std::map<std::pair<std::uint32_t, std::uint32_t>, std::size_t> known_;
  std::size_t current_ = 0;  // the pair that is being matched
};

bool has_namesakes(const TypeTable& table) {
  return std::ranges::any_of(alternative_names_in(table), [&](const auto& entry) {
    const std::vector<TypeVariant>& variants = table[entry.first].variants;
    return group_by_name(variants, {}).size() < variants.size();
  });
}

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

Result<TypeMatch> match_types(const TypeTable& stored, const TypeTable& declared,
                              std::span<const FieldChange> changes) {
  const TypesToMatch types{with_variant_structs(stored), with_variant_structs(declared),
                           alternative_names_in(stored), alternative_names_in(declared), changes};
  VARVE_ASSIGN(TypeMatch match, TypeMatcher(types, TypeMatcher::Purpose::conversion).run(0, 0));
  match.stored = without_unreached(stored, types.stored);
  return match;
}

bool has_moved_namesakes(const TypeTable& stored, const TypeTable& declared) {
  const AlternativeNames recorded = alternative_names_in(stored);
  if (recorded.empty() || !has_namesakes(declared) || recorded == alternative_names_in(declared)) {
    return false;
  }
  const auto match = match_types(stored, declared);
  return !match || !match->first_change.empty();
}

}  // namespace varve::kladde::detail
