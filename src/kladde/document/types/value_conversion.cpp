// SPDX-License-Identifier: MIT OR Apache-2.0
// The source was validated when it was loaded, so its bytes are trusted. A container gets its id at
// once and its elements later, so the recursion is no deeper than the program's type, however
// deeply the values nest.
#include "kladde/document/types/value_conversion.hpp"

#include <algorithm>
#include <array>
#include <variant>

#include "base/assert.hpp"
#include "kladde/document/heap.hpp"

namespace varve::kladde::detail {

namespace {

// Between two primitives. Every stored number fits one of these exactly.
using WideNumber = std::variant<std::uint64_t, std::int64_t, double>;

template <class Number>
WideNumber take_wide(Input& in) {
  using Wide =
      std::conditional_t<std::is_floating_point_v<Number>, double,
                         std::conditional_t<std::is_signed_v<Number>, std::int64_t, std::uint64_t>>;
  Number number{};
  Codec<Number>::decode(in, number);
  return static_cast<Wide>(number);
}

template <class Number>
Result<void> put_wide(Output& out, const WideNumber& wide) {
  return Codec<Number>::encode(
      out, std::visit([](auto number) { return static_cast<Number>(number); }, wide));
}

struct NumberCoding {
  WideNumber (*take)(Input&);
  Result<void> (*put)(Output&, const WideNumber&);
};
template <class... Number>
constexpr std::array<NumberCoding, sizeof...(Number)> k_codings_of{
    NumberCoding{take_wide<Number>, put_wide<Number>}...};
// In the order of Primitive. A document has characters only in strings.
constexpr auto k_number_codings =
    k_codings_of<std::uint8_t, std::uint16_t, std::uint32_t, std::uint64_t, std::int8_t,
                 std::int16_t, std::int32_t, std::int64_t, float, double, bool>;

// Bytes that begin with a stored value, and may continue after it.
struct StoredValue {
  base::ByteSpan bytes;
  bool packed = false;
};

class ValueConverter {
 public:
  ValueConverter(const Heap& source, const TypeMatch& match, const DeclaredType& declared,
                 Heap& target)
      : source_(source),
        match_(match),
        target_(target),
        declared_(with_variant_structs(declared.table)),
        with_fields_(declared_.size()) {
    for (const StructDefaults& defaults : declared.defaults) {
      const Type& type = declared_[defaults.type];
      with_fields_[defaults.variant ? type.references[*defaults.variant] : defaults.type] =
          defaults.with_fields;
    }
    for (const TypePair& pair : match.pairs) {
      takes_defaults_.push_back(takes_defaults(pair));
    }
  }

  Result<void> run(Output& out) {
    VARVE_TRY(convert(0, {source_.bytes(source_.root()), !source_.is_fixed(0)}, out));
    base::Bytes content;
    while (!waiting_.empty()) {
      const Waiting next = waiting_.back();
      waiting_.pop_back();
      content.clear();
      if (next.pair->kind == ValueKind::box || next.pair->kind == ValueKind::now_boxed) {
        Output target{target_, content, false};
        VARVE_TRY(convert(next.pair->parts.front().pair, next.content, target));
      } else {
        VARVE_TRY(convert_elements(*next.pair, next.content.bytes, content));
      }
      VARVE_TRY(target_.fill(next.id, content));
    }
    return {};
  }

 private:
  // A container or a pointer that has its id but not yet its content.
  struct Waiting {
    const TypePair* pair;
    StoredValue content;
    Id id;
  };

  // Whether a struct has a new field, or a member that is a struct with one.
  bool takes_defaults(const TypePair& pair) const {
    return pair.kind == ValueKind::record &&
           std::ranges::any_of(pair.parts, [&](const TypePair::Part& part) {
             return part.position == TypePair::k_new || takes_defaults(match_.pairs[part.pair]);
           });
  }
  std::size_t length_of(std::uint32_t type, const StoredValue& value) const {
    return value.packed ? source_.packed_length(type, value.bytes) : source_.size_of(type);
  }
  Input input_of(const StoredValue& value) const {
    return {&source_, value.bytes.data(), value.packed, 0};
  }

  // `defaults` is the member that this value is in the defaults of the enclosing struct or tuple,
  // if any.
  Result<void> convert(std::size_t index, const StoredValue& value, Output& out,
                       const void* defaults = nullptr) {
    const TypePair& pair = match_.pairs[index];
    switch (pair.kind) {
      case ValueKind::number:
        return convert_number(pair, value, out);
      case ValueKind::record:
        if (const WithFields with = with_fields_[pair.declared]; with && takes_defaults_[index]) {
          return with(defaults, [&](std::span<const Encoder> members) {
            return convert_fields(index, value, members, out);
          });
        }
        return convert_fields(index, value, {}, out);
      case ValueKind::choice:
        return convert_choice(pair, value, out);
      case ValueKind::now_optional:
        return put_variant(pair, {1, pair.parts.front().pair}, value, out);
      case ValueKind::box:
        return convert_box(pair, value, out);
      case ValueKind::now_boxed:
        return put_waiting(pair, value, out);
      case ValueKind::now_fixed_bytes:
        return put_content(out, Layout::slotted, value.bytes.first(source_.size_of(pair.stored)));
      default:
        return convert_container(pair, value, out);
    }
  }

  Result<void> convert_number(const TypePair& pair, const StoredValue& value, Output& out) const {
    const auto from = static_cast<std::size_t>(source_.table()[pair.stored].primitive);
    const auto to = static_cast<std::size_t>(declared_[pair.declared].primitive);
    if (from == to && (value.packed == out.packed || from >= std::size_t(Primitive::f32))) {
      // Copied, because a signalling NaN would not survive the way through a double.
      const base::ByteSpan bytes = value.bytes.first(length_of(pair.stored, value));
      out.bytes.insert(out.bytes.end(), bytes.begin(), bytes.end());
      return {};
    }
    Input in = input_of(value);
    return k_number_codings[to].put(out, k_number_codings[from].take(in));
  }

  // `members` are the defaults of the fields; empty if none is needed.
  Result<void> convert_fields(std::size_t index, StoredValue value,
                              std::span<const Encoder> members, Output& out) {
    const TypePair& pair = match_.pairs[index];
    const std::size_t first = fields_.size();
    for (const TypeField& field : source_.table()[pair.stored].fields) {
      fields_.push_back(value);
      value.bytes = value.bytes.subspan(length_of(field.type, value));
    }
    for (std::size_t i = 0; i < pair.parts.size(); ++i) {
      if (const TypePair::Part& part = pair.parts[i]; part.position == TypePair::k_new) {
        VARVE_TRY(put_default(index, i, members, out));
      } else {
        const StoredValue field = fields_[first + part.position];
        VARVE_TRY(convert(part.pair, field, out, members.empty() ? nullptr : members[i].value));
      }
    }
    fields_.resize(first);
    return {};
  }

  Result<void> put_default(std::size_t index, std::size_t field, std::span<const Encoder> members,
                           Output& out) const {
    const Type& type = declared_[match_.pairs[index].declared];
    Result<void> done = members.empty() ? no_default_constructor(type.name)
                                        : members[field].encode(out, members[field].value);
    if (!done) {
      done.error().message = "the default value of " + match_.path_of(index) + "/" +
                             type.fields[field].name + " cannot be stored: " + done.error().message;
    }
    return done;
  }

  Result<void> convert_choice(const TypePair& pair, const StoredValue& value, Output& out) {
    const Type& type = source_.table()[pair.stored];
    Input in = input_of(value);
    const auto variant = std::ranges::lower_bound(type.variants, take_number(in, type.width), {},
                                                  &TypeVariant::discriminant);
    VARVE_ASSERT(variant != type.variants.end());
    const base::ByteSpan payload = value.bytes.subspan(in.at - value.bytes.data());
    return put_variant(pair, pair.parts[variant - type.variants.begin()], {payload, value.packed},
                       out);
  }

  Result<void> put_variant(const TypePair& pair, const TypePair::Part& variant,
                           const StoredValue& payload, Output& out) {
    const Type& type = declared_[pair.declared];
    const std::size_t begin = out.bytes.size();
    put_number(out, type.variants[variant.position].discriminant, type.width);
    VARVE_TRY(convert(variant.pair, payload, out));
    if (!out.packed) {
      out.bytes.resize(begin + target_.size_of(pair.declared));
    }
    return {};
  }

  // Whether the elements have the same bytes in both types: text, and byte strings.
  bool keeps_content(const TypePair& pair) const {
    if (pair.kind == ValueKind::text) {
      return true;
    }
    const TypePair& element = match_.pairs[pair.parts.front().pair];
    return element.kind == ValueKind::number && target_.size_of(element.declared) == 1;
  }

  Result<void> convert_container(const TypePair& pair, const StoredValue& value, Output& out) {
    Input in = input_of(value);
    const base::ByteSpan content = take_content(in, pair.stored_layout);
    if (content.empty() || keeps_content(pair)) {
      return put_content(out, pair.declared_layout, content);
    }
    if (pair.declared_layout == Layout::small) {
      // Its length decides where it is stored, so it cannot wait.
      base::Bytes converted;
      VARVE_TRY(convert_elements(pair, content, converted));
      return put_content(out, Layout::small, converted);
    }
    return put_waiting(pair, {content}, out);
  }

  Result<void> convert_box(const TypePair& pair, const StoredValue& value, Output& out) {
    Input in = input_of(value);
    if (const auto id = static_cast<Id>(take_number(in, sizeof(Id))); id != 0) {
      return put_waiting(pair, {source_.bytes(id)}, out);
    }
    put_number(out, 0, sizeof(Id));  // only another writer leaves a null pointer
    return {};
  }

  Result<void> put_waiting(const TypePair& pair, const StoredValue& content, Output& out) {
    VARVE_ASSIGN(const Id id, target_.create({}));
    waiting_.push_back({&pair, content, id});
    put_number(out, id, sizeof id);
    return {};
  }

  Result<void> convert_elements(const TypePair& pair, base::ByteSpan content,
                                base::Bytes& converted) {
    const std::size_t element = pair.parts.front().pair;
    Output out{target_, converted, pair.declared_layout != Layout::slotted};
    for (StoredValue rest{content, pair.stored_layout != Layout::slotted}; !rest.bytes.empty();) {
      // A dead slot keeps the bytes of its erased entry, with pointers to freed allocations.
      if (pair.kind != ValueKind::map || rest.bytes.front() != std::byte{0}) {
        VARVE_TRY(convert(element, rest, out));
        VARVE_TRY(target_.check_charge(converted.size()));
      }
      const std::size_t length = length_of(match_.pairs[element].stored, rest);
      VARVE_ASSERT(length > 0);  // a sequence of elements without bytes is valid only if empty
      rest.bytes = rest.bytes.subspan(length);
    }
    return {};
  }

  const Heap& source_;
  const TypeMatch& match_;
  Heap& target_;
  // In the target's table, a version mark may shift the indices of the variants' structs.
  TypeTable declared_;
  std::vector<WithFields> with_fields_;  // by declared type; null unless it is a struct or a tuple
  std::vector<bool> takes_defaults_;     // by pair
  std::vector<StoredValue> fields_;      // of the structs that are being converted, outermost first
  std::vector<Waiting> waiting_;
};

struct MatchedValue {
  const Heap& source;
  const TypeMatch& match;
  const DeclaredType& declared;
};

Result<void> encode_matched(Output& out, const void* erased) {
  const auto& value = *static_cast<const MatchedValue*>(erased);
  if (out.heap.is_lenient()) {
    // Only a default value can be invalid, and put_default() has named its path.
    return fail(ErrorCode::invalid_argument, "path", "the path is known");
  }
  return ValueConverter(value.source, value.match, value.declared, out.heap).run(out);
}

}  // namespace

std::unexpected<Error> no_default_constructor(std::string_view name) {
  return fail(ErrorCode::unsupported, k_schema_mismatch,
              std::string(name) +
                  " has a new field but no default constructor; add one, or convert the value in a "
                  "step of Migrations");
}

Conversion conversion_by_name(const TypeMatch& match, const DeclaredType& declared) {
  return [&match, &declared](const Location& root, const StoreValue& store) {
    const MatchedValue value{*root.heap, match, declared};
    return store({&value, encode_matched});
  };
}

}  // namespace varve::kladde::detail
