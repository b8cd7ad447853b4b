// SPDX-License-Identifier: MIT OR Apache-2.0
// The default member values of a document's structs, for fields that a file does not have yet, and
// the fields that they had before. The namespace `detail` is not a stable interface.
#pragma once

#include <functional>

#include "varve/kladde_ref.hpp"

namespace varve::kladde::detail {

using UseFields = std::function<Result<void>(std::span<const Encoder> fields)>;
// Passes the stored members of a struct to `use`. Without a value, it constructs one.
using WithFields = Result<void> (*)(const void* value, const UseFields& use);

// Of the struct or tuple at `type` in the descriptor table, or of one variant of the enum there.
struct StructDefaults {
  std::uint32_t type = 0;
  std::optional<std::size_t> variant;
  WithFields with_fields = nullptr;
};

// One VARVE_KLADDE_RENAMED or VARVE_KLADDE_REMOVED, of a struct that is identified in the same way.
struct FieldChange {
  enum class Kind : std::uint8_t { renamed, removed };
  std::uint32_t type = 0;
  std::optional<std::size_t> variant;
  Kind kind = Kind::renamed;
  std::string_view names;  // the macro's arguments
};

// A program's type: its descriptors, and the defaults and changes of all its structs.
struct DeclaredType {
  TypeTable table;
  std::vector<StructDefaults> defaults;
  std::vector<FieldChange> changes;
};

template <class T>
inline constexpr bool is_array = std::is_bounded_array_v<T>;
template <class T, std::size_t N>
inline constexpr bool is_array<std::array<T, N>> = true;

std::unexpected<Error> no_default_constructor(std::string_view name);

template <Struct T>
Result<void> with_fields_of(const void* value, const UseFields& use) {
  if (value != nullptr) {
    return std::apply(
        [&](const auto&... fields) {
          return use(std::array<Encoder, sizeof...(fields)>{detail::encoder_of(fields)...});
        },
        detail::fields_of(*static_cast<const T*>(value)));
  }
  if constexpr (requires { T(); }) {
    return with_fields_of<T>(std::addressof(hold<T>()->value), use);
  } else {
    return no_default_constructor(struct_name_of<T>());
  }
}

// The same for a tuple, a pair or an array. These get no new fields, and only pass on the defaults
// that an enclosing struct gives their elements.
template <class T>
Result<void> with_elements_of(const void* value, const UseFields& use) {
  std::vector<Encoder> elements;
  if (const T* const all = static_cast<const T*>(value)) {
    if constexpr (is_array<T>) {
      for (const auto& element : *all) {
        elements.push_back(encoder_of(element));
      }
    } else {
      std::apply([&](const auto&... each) { (elements.push_back(encoder_of(each)), ...); }, *all);
    }
  }
  return use(elements);
}

// The same for a type that is stored as a struct, a tuple or an array. Its defaults are what a
// default-constructed T is stored as.
template <Converted T, WithFields WithStored>
Result<void> with_stored_form_of(const void* value, const UseFields& use) {
  const auto with = [&](const T& original) {
    auto held = detail::stored_form_of(original);
    const StoredType<T>& stored = held->value;
    return WithStored(std::addressof(stored), use);
  };
  return value != nullptr ? with(*static_cast<const T*>(value)) : with(hold<T>()->value);
}

template <class T>
constexpr bool has_parts() {
  using Stored = typename Unconverted<T>::type;
  return Struct<Stored> || Tuple<Stored> || is_array<Stored>;
}

// T must have parts.
template <class T>
constexpr WithFields with_parts_of() {
  if constexpr (Converted<T>) {
    return with_stored_form_of<T, with_parts_of<StoredType<T>>()>;
  } else if constexpr (Struct<T>) {
    return with_fields_of<T>;
  } else {
    return with_elements_of<T>;
  }
}

template <Struct T>
inline constexpr auto field_hashes = [] {
  std::array<std::uint64_t, listed_count<T>> hashes{};
  std::string_view names = field_names_of<T>();
  for (std::uint64_t& hash : hashes) {
    hash = hash_of_name(take_name(names));
  }
  return hashes;
}();

// Finds the structs in a type, which may contain itself.
class DefaultsCollector {
 public:
  template <class T>
  static DeclaredType run() {
    DefaultsCollector collector;
    collector.all_.index_of<T>();
    collector.seen_.resize(collector.all_.table.size());
    collector.visit<T>();
    return {std::move(collector.all_).finish(), std::move(collector.found_),
            std::move(collector.changes_)};
  }

 private:
  template <class T>
  void visit() {
    // A codec that a program has specialised may describe other types than its parts.
    const auto known = all_.known.find(Descriptors::tag_of<T>());
    if (known == all_.known.end() || seen_[known->second]) {
      return;
    }
    seen_[known->second] = true;
    visit_at<T>(known->second, std::nullopt);
  }
  template <class Declared>
  void visit_at(std::uint32_t index, std::optional<std::size_t> variant) {
    using T = typename Unconverted<Declared>::type;
    if constexpr (std::is_array_v<T> && !Merges<T>) {
      return;
    } else if constexpr (has_parts<Declared>()) {
      found_.push_back({index, variant, with_parts_of<Declared>()});
    }
    if constexpr (Struct<T>) {
      visit_struct<T>(index, variant);
    } else if constexpr (is_instance<T, std::variant>) {
      visit_alternatives(index, std::type_identity<T>());
    } else if constexpr (Tuple<T>) {
      visit_each(std::type_identity<T>());
    } else if constexpr (std::is_array_v<T>) {
      visit<std::remove_extent_t<T>>();
    } else if constexpr (Box<T>) {
      visit<std::remove_const_t<typename T::element_type>>();
    } else if constexpr (Map<T>) {
      visit<typename T::mapped_type>();
    } else if constexpr (!Text<T> && requires { typename T::value_type; }) {
      visit<typename T::value_type>();
    }
  }
  template <template <class...> class List, class... Part>
  void visit_each(std::type_identity<List<Part...>>) {
    (visit<std::remove_reference_t<Part>>(), ...);
  }
  template <class T>
  void visit_struct(std::uint32_t index, std::optional<std::size_t> variant) {
    if constexpr (requires { kladde_declared_removal(About<T>()); }) {
      changes_.push_back(
          {index, variant, FieldChange::Kind::removed, kladde_declared_removal(About<T>())});
    } else if constexpr (requires { T::kladde_removed(); }) {
      changes_.push_back({index, variant, FieldChange::Kind::removed, T::kladde_removed()});
    }
    [&]<std::size_t... Field>(std::index_sequence<Field...>) {
      (visit_renaming<T, FieldTag<field_hashes<T>[Field]>>(index, variant), ...);
    }(std::make_index_sequence<listed_count<T>>());
    visit_each(std::type_identity<FieldsOf<T>>());
  }
  template <class T, class Tag>
  void visit_renaming(std::uint32_t index, std::optional<std::size_t> variant) {
    if constexpr (requires { kladde_declared_renaming(About<T>(), Tag()); }) {
      changes_.push_back({index, variant, FieldChange::Kind::renamed,
                          kladde_declared_renaming(About<T>(), Tag())});
    } else if constexpr (requires { T::kladde_renamed(Tag()); }) {
      changes_.push_back({index, variant, FieldChange::Kind::renamed, T::kladde_renamed(Tag())});
    }
  }
  template <class A>
  void visit_alternative(std::uint32_t index, std::size_t variant) {
    if constexpr (OwnVariant<A>) {
      visit_at<A>(index, variant);
    } else {
      visit<A>();
    }
  }
  template <class... A>
  void visit_alternatives(std::uint32_t index, std::type_identity<std::variant<A...>>) {
    std::size_t variant = 0;
    (visit_alternative<A>(index, variant++), ...);
  }

  Descriptors all_;
  std::vector<bool> seen_;  // by type
  std::vector<StructDefaults> found_;
  std::vector<FieldChange> changes_;
};

}  // namespace varve::kladde::detail
