// SPDX-License-Identifier: MIT OR Apache-2.0
// Pairs of types are matched breadth first, each once. That ends on recursive types, needs no stack
// for a hostile table, and reports the shortest path to a difference.
#include "kladde/document/type_match.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <optional>

#include "kladde/payload/type_rules.hpp"

namespace varve::kladde::detail {

namespace {

struct NumberRange {
  std::string_view name;
  unsigned digits;  // binary, without the sign; 0 if it is not a number
  bool is_signed;
  bool is_float;
};
// In the order of Primitive. The names are part of the fingerprints of variants.
constexpr std::array<NumberRange, 12> k_number_ranges{{{"u8", 8, false, false},
                                                       {"u16", 16, false, false},
                                                       {"u32", 32, false, false},
                                                       {"u64", 64, false, false},
                                                       {"i8", 7, true, false},
                                                       {"i16", 15, true, false},
                                                       {"i32", 31, true, false},
                                                       {"i64", 63, true, false},
                                                       {"f32", 24, true, true},
                                                       {"f64", 53, true, true},
                                                       {"bool", 0, false, false},
                                                       {"char", 0, false, false}}};

const NumberRange& range_of(Primitive primitive) {
  return k_number_ranges[static_cast<std::size_t>(primitive)];
}

// Whether `to` has every value of `from`.
bool widens(Primitive from, Primitive to) {
  const NumberRange& narrow = range_of(from);
  const NumberRange& wide = range_of(to);
  return from == to ||
         (narrow.digits != 0 && narrow.digits <= wide.digits &&
          (wide.is_signed || !narrow.is_signed) && (wide.is_float || !narrow.is_float));
}

// A type as a document uses it. Descriptors that no C++ type has get no kind.
struct TypeShape {
  std::optional<TypePair::Kind> kind;
  Layout layout = Layout::slotted;
  std::uint32_t element = 0;
};

// Follows one reference of a type of this kind.
std::optional<std::uint32_t> target_of(const TypeTable& table, std::optional<std::uint32_t> index,
                                       TypeKind kind, std::size_t reference = 0) {
  if (!index || table[*index].kind != kind) {
    return std::nullopt;
  }
  return table[*index].references[reference];
}

TypeShape container_shape(const TypeTable& table, std::uint32_t index) {
  const bool small = table[index].kind == TypeKind::small;
  const auto target =
      target_of(table, small ? table[index].references[1] : index, TypeKind::pointer);
  const auto packed = target_of(table, target, TypeKind::packed);
  const auto element = target_of(table, packed ? packed : target, TypeKind::sequence);
  if (!element || (small && (!packed || target_of(table, table[index].references[0],
                                                  TypeKind::sequence) != element))) {
    return {};
  }
  const Layout layout = small ? Layout::small : packed ? Layout::packed : Layout::slotted;
  if (const Type& type = table[*element];
      type.kind == TypeKind::primitive && type.primitive == Primitive::character) {
    return packed ? TypeShape{TypePair::Kind::text, layout, *element} : TypeShape();
  }
  const bool is_map = !packed && is_map_slot(table, *element);
  return {is_map ? TypePair::Kind::map : TypePair::Kind::vector, layout, *element};
}

TypeShape shape_in(const TypeTable& table, std::uint32_t index) {
  switch (table[index].kind) {
    case TypeKind::primitive:
      return {TypePair::Kind::number};
    case TypeKind::structure:
      return {TypePair::Kind::record};
    case TypeKind::enumeration:
      return {TypePair::Kind::choice};
    default:
      return container_shape(table, index);
  }
}

bool is_optional(const Type& type) {
  return type.variants.size() == 2 && type.variants[0].name == "None" &&
         type.variants[0].fields.empty() && type.variants[1].name == "Some" &&
         type.variants[1].fields.size() == 1 && type.variants[1].fields[0].name == "0";
}

// Whether its fields are known by position: a tuple, a pair or an array.
bool is_positional(const Type& type) {
  return type.fields.empty() ? type.name == "Tuple" || type.name == "Array"
                             : type.fields.front().name == "0";
}

// Its field names the unit: see Descriptors::time_of().
bool is_time(const Type& type) {
  return type.fields.size() == 1 && (type.name == "Time" || type.name == "Duration");
}

std::string in_words(const TypeTable& table, std::uint32_t index) {
  const Type& type = table[index];
  const auto kind = shape_in(table, index).kind;
  if (!kind) {
    return "a type that no document declares";
  }
  switch (*kind) {
    case TypePair::Kind::number:
      return std::string(primitive_name(type.primitive));
    case TypePair::Kind::record:
      if (is_positional(type)) {
        return fmt::format("{} of length {}", type.name == "Array" ? "an array" : "a tuple",
                           type.fields.size());
      }
      return is_time(type) ? "a time in " + type.fields.front().name : "the struct " + type.name;
    case TypePair::Kind::choice:
      if (is_optional(type)) {
        return "an optional";
      }
      return type.name == "Variant" ? "a variant" : "the enum " + type.name;
    case TypePair::Kind::text:
      return "a string";
    default:
      return *kind == TypePair::Kind::map ? "a map or set" : "a vector";
  }
}

// For each of `stored`, the position of the one in `declared` with its name. A name that repeats is
// matched in order, and only if both have it equally often.
template <class Named>
std::vector<std::optional<std::size_t>> namesakes(const std::vector<Named>& stored,
                                                  const std::vector<Named>& declared) {
  std::map<std::string_view, std::array<std::vector<std::size_t>, 2>> positions;
  for (std::size_t i = 0; i < stored.size(); ++i) {
    positions[stored[i].name][0].push_back(i);
  }
  for (std::size_t i = 0; i < declared.size(); ++i) {
    positions[declared[i].name][1].push_back(i);
  }
  std::vector<std::optional<std::size_t>> found(stored.size());
  for (const auto& [name, both] : positions) {
    for (std::size_t i = 0; both[0].size() == both[1].size() && i < both[0].size(); ++i) {
      found[both[0][i]] = both[1][i];
    }
  }
  return found;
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
  TypeMatcher(const TypeTable& stored, const TypeTable& declared)
      : stored_(with_variant_structs(stored)), declared_(with_variant_structs(declared)) {
    match_.stored = stored;
  }

  Result<TypeMatch> run() && {
    pair_of(0, 0, "");
    for (; current_ < match_.pairs.size(); ++current_) {
      // A copy, because matching it appends to the pairs.
      TypePair pair = match_.pairs[current_];
      VARVE_TRY(match(pair));
      match_.pairs[current_] = std::move(pair);
    }
    blank_unreached();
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
                    "keep as many of that name");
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
      pair.kind = TypePair::Kind::now_optional;
      pair.parts = {{0, pair_of(pair.stored, type.variants[1].fields[0].type, "")}};
      return {};
    }
    if (!from.kind || from.kind != to.kind) {
      return refuse_type(pair);
    }
    pair.kind = *from.kind;
    switch (pair.kind) {
      case TypePair::Kind::number:
        return match_numbers(pair);
      case TypePair::Kind::record:
        return match_fields(pair);
      case TypePair::Kind::choice:
        return match_variants(pair);
      default:
        break;
    }
    pair.stored_layout = from.layout;
    pair.declared_layout = to.layout;
    if (from.layout != to.layout) {
      note_change("", "is stored as another kind of container than the program declares");
    }
    if (pair.kind != TypePair::Kind::text) {
      pair.parts = {{0, pair_of(from.element, to.element, "*")}};
    }
    return {};
  }

  Result<void> match_numbers(const TypePair& pair) {
    const Primitive from = stored_[pair.stored].primitive;
    const Primitive to = declared_[pair.declared].primitive;
    if (!widens(from, to)) {
      const bool numbers = range_of(from).digits != 0 && range_of(to).digits != 0;
      return refuse_type(pair, numbers ? ", which cannot represent every such value" : "");
    }
    if (from != to) {
      note_change("", both_types(pair));
    }
    return {};
  }

  // The step to a field. Those that only the encoding has are left out of paths.
  std::string step_to(const TypePair& pair, const std::string& field) const {
    const bool is_payload = pair.stored >= match_.stored.size();
    const bool is_slot = current_ != 0 && match_.pairs[pair.parent].kind == TypePair::Kind::map;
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
    const auto found = namesakes(from.fields, to.fields);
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
        fitting[range_of(*wide).is_float ? 1 : 0].push_back(i);
      }
    }
    const std::vector<std::size_t>& best = fitting[fitting[0].empty() ? 1 : 0];
    return best.size() == 1 ? std::optional(best.front()) : std::nullopt;
  }

  Result<void> match_variants(TypePair& pair) {
    const Type& from = stored_[pair.stored];
    const Type& to = declared_[pair.declared];
    if (is_optional(from) && !is_optional(to)) {
      return refuse_type(pair);
    }
    auto found = namesakes(from.variants, to.variants);
    for (std::size_t i = 0; i < found.size(); ++i) {
      const TypeVariant& variant = from.variants[i];
      if (!found[i]) {
        const auto wide = widened(variant, to);
        // Two alternatives must not become one.
        if (!wide || std::ranges::count(found, wide) != 0) {
          return refuse_unmatched(from.name == "Variant" ? "alternative" : "enumerator",
                                  variant.name, to.variants);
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

  // The rules for values do not cover what the root cannot reach, but a heap examines every entry.
  // Variants are kept, so that with_variant_structs() gives the same indices.
  void blank_unreached() {
    std::vector<bool> reached(stored_.size());
    for (std::vector<std::uint32_t> waiting{0}; !waiting.empty();) {
      const std::uint32_t next = waiting.back();
      waiting.pop_back();
      if (!reached[next]) {
        reached[next] = true;
        std::ranges::copy(stored_[next].references, std::back_inserter(waiting));
        std::ranges::transform(stored_[next].fields, std::back_inserter(waiting), &TypeField::type);
      }
    }
    for (std::size_t i = 0; i < match_.stored.size(); ++i) {
      if (Type& type = match_.stored[i]; !reached[i]) {
        Type blank;
        blank.variants.resize(type.variants.size());
        type = std::move(blank);
      }
    }
  }

  TypeTable stored_;
  TypeTable declared_;
  TypeMatch match_;
  std::map<std::pair<std::uint32_t, std::uint32_t>, std::size_t> known_;
  std::size_t current_ = 0;  // the pair that is being matched
};

}  // namespace

TypeTable with_variant_structs(TypeTable table) {
  for (std::size_t type = table.size(); type-- > 0;) {
    for (std::size_t variant = 0; variant < table[type].variants.size(); ++variant) {
      Type fields;
      fields.kind = TypeKind::structure;
      fields.fields = table[type].variants[variant].fields;
      table[type].references.push_back(static_cast<std::uint32_t>(table.size()));
      table.push_back(std::move(fields));
    }
  }
  return table;
}

std::string_view primitive_name(Primitive primitive) { return range_of(primitive).name; }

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
  return TypeMatcher(stored, declared).run();
}

}  // namespace varve::kladde::detail
