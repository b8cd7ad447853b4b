// SPDX-License-Identifier: MIT OR Apache-2.0
// One pass over a value of the span revision: it validates every byte and builds the selected part.
#include <algorithm>
#include <array>
#include <span>
#include <utility>

#include "base/cursor.hpp"
#include "base/text_coding.hpp"
#include "kladde/codec/statement.hpp"
#include "kladde/payload/resolved_value.hpp"
#include "kladde/payload/span_types.hpp"
#include "kladde/payload/value_hasher.hpp"

namespace varve::kladde {

namespace {

// Values without bytes could ask for any amount of work: so many parts, and so many more per byte.
constexpr std::uint64_t k_free_span_parts = std::uint64_t{1} << 20;
constexpr std::uint64_t k_span_parts_per_byte = 64;
constexpr std::uint64_t k_no_fixed_form = UINT64_MAX;

// The size of each type's fixed form, and the rules of nesting that depend on it.
class FixedForms {
 public:
  explicit FixedForms(const std::vector<SpanType>& types)
      : types_(types), sizes_(types.size()), open_(types.size()) {}

  bool keeps_rules() {
    for (std::uint32_t index = 0; index < types_.size(); ++index) {
      const bool fixed = size(index) != k_no_fixed_form;
      valid_ = valid_ && (fixed || types_[index].tag != SpanTag::fixed);
    }
    return valid_;
  }

  // `enums` counts the enumerations that the walk is inside.
  std::uint64_t size(std::uint32_t index, unsigned depth = 0, unsigned enums = 1) {
    if (const auto known = sizes_[index]) {
      return *known;
    }
    if (open_[index] != 0 || depth > k_max_resolved_depth) {
      // A type may contain itself only through an enumeration, which lets the value end.
      valid_ = valid_ && open_[index] != 0 && open_[index] < enums;
      return k_no_fixed_form;
    }
    open_[index] = enums;
    const std::uint64_t bytes = compute(types_[index], depth + 1, enums);
    sizes_[index] = bytes;
    return bytes;
  }

 private:
  std::uint64_t compute(const SpanType& type, unsigned depth, unsigned enums) {
    static constexpr std::array<std::uint8_t, 12> k_widths{1, 2, 4, 8, 1, 2, 4, 8, 4, 8, 1, 4};
    if (type.tag <= SpanTag::last_primitive) {
      return k_widths.at(static_cast<std::size_t>(type.tag));
    }
    if (type.tag == SpanTag::opaque) {
      return type.number == 0 || type.number > k_max_u32 ? k_no_fixed_form : type.number - 1;
    }
    if (type.tag == SpanTag::map || type.tag == SpanTag::sequence || type.tag == SpanTag::text) {
      return k_no_fixed_form;
    }
    const bool choice = type.tag == SpanTag::enumeration;
    std::uint64_t total = 0;
    for (const SpanType::Member& member : type.members) {
      const std::uint64_t part =
          std::min(size(member.type, depth, enums + (choice ? 1 : 0)), k_max_u32 + 1);
      total = choice ? std::max(total, part) : std::min(total + part, k_max_u32 + 1);
    }
    if (total <= k_max_u32 && type.tag == SpanTag::array) {
      total *= std::min(type.number, k_max_u32 + 1);
    }
    total += choice ? type.number : 0;
    return total <= k_max_u32 ? total : k_no_fixed_form;
  }

  const std::vector<SpanType>& types_;
  std::vector<std::optional<std::uint64_t>> sizes_;
  std::vector<unsigned> open_;  // `enums` when the walk entered the type; 0 before
  bool valid_ = true;
};

class SpanValueReader {
 public:
  SpanValueReader(const SpanTypes& schema, base::ByteSpan bytes, std::uint64_t max_memory_bytes,
                  ValueHasher* digest = nullptr)
      : types_(schema.types),
        forms_(schema.types),
        cursor_(bytes),
        parts_(k_free_span_parts + k_span_parts_per_byte * bytes.size()),
        memory_(max_memory_bytes),
        digest_(digest) {
    require(schema.canonical && forms_.keeps_rules(), "the descriptor table breaks a rule");
  }

  Result<Json> run(std::optional<std::string_view> path) {
    const std::vector<std::string> steps = split_value_path(path.value_or(""));
    const Selection root{steps, path.has_value(), false, 0};
    Json json = value(0, root);
    require(cursor_.at_end(), "bytes follow the value");
    if (error_) {
      return std::unexpected(std::move(*error_));
    }
    if (root.builds() || !path) {
      return json;
    }
    if (!selected_) {
      return nothing_at(*path);
    }
    return std::move(*selected_);
  }

 private:
  // How a value relates to the path, and how it is encoded.
  struct Selection {
    std::span<const std::string> steps;
    bool on_path = false;
    bool fixed = false;
    unsigned depth = 0;
    bool builds() const { return on_path && steps.empty(); }
    Selection inner(std::string_view step) const {
      const bool stays = builds() || (on_path && steps.front() == step);
      return {steps.subspan(steps.empty() ? 0 : 1), stays, fixed, depth + 1};
    }
  };

  bool require(bool rule, const char* what, ErrorCode code = ErrorCode::unsupported) {
    if (!rule && !error_) {
      error_ = fail(code, code == ErrorCode::limit ? word::limit : word::value,
                    std::string(what) + ", at byte " + std::to_string(cursor_.position()) +
                        " of the root value")
                   .error();
    }
    return !error_;
  }
  void charge(const Selection& at, std::uint64_t bytes) {
    if (at.builds() &&
        require(bytes <= memory_, "the selected part exceeds --max-memory", ErrorCode::limit)) {
      memory_ -= bytes;
    }
  }
  base::ByteSpan take(std::uint64_t count) {
    const auto bytes = cursor_.bytes(count);
    require(bytes.has_value(), "the value ends early");
    return bytes.value_or(base::ByteSpan());
  }
  std::uint64_t varint() {
    const std::size_t start = cursor_.position();
    const std::uint64_t number = cursor_.varint().value_or(0);
    require(cursor_.position() - start == varint_bytes(number),
            "a varint is truncated or not minimal");
    return number;
  }

  // Reads a part of a container, and adds it to `into` if that is being built.
  void part(std::uint32_t type, const std::string& step, const Selection& at, Json& into) {
    const Selection inner = at.inner(step);
    charge(inner, step.size());
    add(value(type, inner), step, at, into);
  }
  void add(Json json, const std::string& step, const Selection& at, Json& into) {
    if (at.builds() && into.as_array() != nullptr) {
      into.push(std::move(json));
    } else if (at.builds()) {
      into.set(step, std::move(json));
    } else if (at.inner(step).builds()) {
      selected_ = std::move(json);
    }
  }
  static std::string index_step(std::uint64_t index, const Selection& at) {
    return at.on_path && !at.builds() ? std::to_string(index) : std::string();
  }

  Json elements(std::uint32_t type, std::uint64_t count, const Selection& at) {
    Json array = Json::array();
    for (std::uint64_t i = 0; i < count && !error_; ++i) {
      part(type, index_step(i, at), at, array);
    }
    return array;
  }

  Json sequence(std::uint32_t type, const Selection& at) {
    const std::uint64_t count = varint();
    if (digest_ != nullptr && types_[type].tag == static_cast<SpanTag>(Primitive::u8)) {
      digest_->add_bytes(take(count));
      return {};
    }
    return finished(elements(type, count, at));
  }

  Json finished(Json container) {
    if (digest_ != nullptr) {
      digest_->end_container();
    }
    return container;
  }

  Json map(const SpanType& type, const Selection& at) {
    const std::uint32_t key_type = type.members[0].type;
    const SpanTag key_tag = types_[key_type].tag;
    const bool scalar = key_tag <= SpanTag::last_primitive || key_tag == SpanTag::text;
    Json out = scalar ? Json::object() : Json::array();
    for (std::uint64_t i = 0, count = varint(); i < count && !error_; ++i) {
      if (scalar) {
        const std::uint64_t memory = memory_;
        const Json key = value(key_type, {{}, at.on_path, false, at.depth + 1});
        memory_ = memory;  // part() charges a key that is kept
        part(type.members[1].type, step_of_key(key), at, out);
        continue;
      }
      const std::string step = index_step(i, at);
      Json entry = Json::object();
      part(key_type, "key", at.inner(step), entry);
      part(type.members[1].type, "value", at.inner(step), entry);
      add(std::move(entry), step, at, out);
    }
    return out;
  }

  Json variant(std::uint32_t index, const Selection& at) {
    const SpanType& type = types_[index];
    const std::size_t start = cursor_.position();
    const auto stored = at.fixed ? read_fixed(cursor_, type.number) : varint();
    require(stored.has_value(), "the value ends early");
    const std::uint64_t discriminant = stored.value_or(0);
    const auto chosen =
        std::ranges::lower_bound(type.members, discriminant, {}, &SpanType::Member::discriminant);
    if (!require(chosen != type.members.end() && chosen->discriminant == discriminant,
                 "no variant has this discriminant")) {
      return {};
    }
    if (digest_ != nullptr) {
      digest_->add_scalar(discriminant);
    }
    const SpanType& payload = types_[chosen->type];
    Json json = Json::object();
    if (payload.tag == SpanTag::structure && payload.members.empty()) {
      charge(at, chosen->name.size());
      json = at.builds() ? Json(chosen->name) : Json();
    } else {
      part(chosen->type, chosen->name, at, json);
    }
    if (at.fixed && !error_) {
      const auto padding = take(forms_.size(index) - (cursor_.position() - start));
      require(std::ranges::all_of(padding, [](std::byte b) { return b == std::byte{0}; }),
              "padding is not zero");
    }
    return json;
  }

  Json text(const Selection& at) {
    const std::string_view all = base::as_text(take(base::as_text(cursor_.rest()).find('\xFF')));
    cursor_.skip(1);
    require(base::is_utf8(all), "a text is not UTF-8");
    charge(at, all.size());
    if (digest_ != nullptr) {
      digest_->add_scalar(all);
    }
    return at.builds() ? Json(all) : Json();
  }

  Json opaque(const SpanType& type, const Selection& at) {
    const base::ByteSpan bytes = take(type.number == 0 ? varint() : type.number - 1);
    charge(at, type.name.size() + 2 * bytes.size());
    return at.builds() ? opaque_json(type.name, bytes) : Json();
  }

  Json primitive(SpanTag tag, const Selection& at) {
    require(static_cast<Primitive>(tag) != Primitive::boolean || cursor_.peek_u8().value_or(0) <= 1,
            "a number or character is invalid");
    auto json = read_primitive(static_cast<Primitive>(tag),
                               at.fixed ? Encoding::slotted : Encoding::packed, cursor_);
    require(json && (json->as_text() == nullptr || base::is_utf8(*json->as_text())),
            "a number or character is invalid");
    if (digest_ != nullptr && json) {
      digest_->add_scalar(*json);
    }
    return std::move(json).value_or(Json());
  }

  Json value(std::uint32_t index, const Selection& at) {
    charge(at, k_json_node_bytes);
    require(at.depth <= k_max_resolved_depth, "it nests deeper than 256 levels", ErrorCode::limit);
    if (!require(parts_-- > 0, "it has too many parts without bytes", ErrorCode::limit)) {
      return {};
    }
    const SpanType& type = types_[index];
    switch (type.tag) {
      case SpanTag::structure: {
        Json object = Json::object();
        for (auto field = type.members.begin(); field != type.members.end() && !error_; ++field) {
          part(field->type, field->name, at, object);
        }
        return object;
      }
      case SpanTag::enumeration:
        return variant(index, at);
      case SpanTag::opaque:
        return opaque(type, at);
      case SpanTag::array:
        return elements(type.members[0].type, type.number, at);
      case SpanTag::sequence:
        return sequence(type.members[0].type, at);
      case SpanTag::map:
        return finished(map(type, at));
      case SpanTag::text:
        return text(at);
      case SpanTag::fixed:
        return value(type.members[0].type, {at.steps, at.on_path, true, at.depth + 1});
      default:
        return primitive(type.tag, at);
    }
  }

  const std::vector<SpanType>& types_;
  FixedForms forms_;
  base::ByteCursor cursor_;
  std::uint64_t parts_;
  std::uint64_t memory_;
  ValueHasher* digest_;  // may be null
  std::optional<Json> selected_;
  std::optional<Error> error_;
};

}  // namespace

Result<Json> read_span_value(const SpanTypes& schema, base::ByteSpan bytes,
                             std::optional<std::string_view> path, std::uint64_t max_memory_bytes) {
  return SpanValueReader(schema, bytes, max_memory_bytes).run(path);
}

Result<base::Sha256> digest_span_value(const SpanTypes& schema, base::ByteSpan bytes) {
  ValueHasher digest;
  VARVE_TRY(SpanValueReader(schema, bytes, UINT64_MAX, &digest).run(std::nullopt));
  return digest.finish();
}

}  // namespace varve::kladde
