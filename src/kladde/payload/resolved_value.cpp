// SPDX-License-Identifier: MIT OR Apache-2.0
// ValueReader validates each allocation before it is traversed, so the traversal trusts its bytes.
#include "kladde/payload/resolved_value.hpp"

#include <algorithm>
#include <span>
#include <vector>

#include "base/reasons.hpp"
#include "base/text_coding.hpp"
#include "base/whole_number.hpp"
#include "kladde/codec/layout.hpp"
#include "kladde/payload/value_hasher.hpp"

namespace varve::kladde {

namespace {

using ValuePath = std::span<const std::string>;

class ValueResolver {
 public:
  // With a `digest`, sequences and maps are added to it instead of being built.
  ValueResolver(const TypeTable& table, const AllocationSource& source, std::uint64_t max_bytes,
                FindingSink& findings, ValueHasher* digest = nullptr)
      : table_(table),
        reader_(table),
        source_(source),
        budget_(max_bytes),
        findings_(findings),
        digest_(digest) {}

  Result<Json> run(Id root, std::string_view path, std::optional<OutlinePlace> outline = {}) {
    const std::vector<std::string> steps = split_value_path(path);
    Json json = follow(root, 0, {steps, 0, outline});
    if (error_) {
      return std::unexpected(std::move(*error_));
    }
    if (missing_) {
      return nothing_at(path);
    }
    if (over_budget_) {
      report(root, word::limit,
             "has a value that exceeds the memory limit; select a part or raise --max-memory");
      return Json();
    }
    return json;
  }

 private:
  // Where the traversal is: the steps still to take, and the levels of the result above.
  struct Position {
    ValuePath path;
    unsigned depth = 0;
    std::optional<OutlinePlace> outline = {};  // set if the result is an outline

    bool selects(std::string_view step) const { return path.empty() || path.front() == step; }
    Position deeper() const { return {path, depth + 1, outline}; }
    Position inner() const {
      Position next = deeper();
      if (!path.empty()) {
        next.path = path.subspan(1);
      } else if (next.outline) {
        ++next.outline->level;
      }
      return next;
    }
  };
  using Shape = ContainerBuilder::Shape;

  bool stopped() const { return over_budget_ || error_.has_value(); }
  void charge(std::uint64_t bytes) {
    over_budget_ = over_budget_ || bytes > budget_;
    budget_ -= std::min(bytes, budget_);
  }
  // The end of the path: nothing lies below `json`.
  Json leaf(Json json, const Position& at) {
    missing_ = missing_ || !at.path.empty();
    return json;
  }
  Json plain_leaf(Json json, const Position& at) {
    return leaf(at.outline ? scalar_outline(json) : std::move(json), at);
  }
  Json scalar_leaf(Json json, const Position& at) {
    if (digest_ != nullptr) {
      digest_->add_scalar(json);
    }
    return plain_leaf(std::move(json), at);
  }
  void report(Id id, const char* code, const std::string& what) {
    Finding finding;
    finding.code = code;
    finding.verdict = finding.code == word::limit ? Verdict::unknown : Verdict::damaged;
    finding.unit = "allocation";
    finding.index = id;
    finding.message = "allocation " + std::to_string(id) + " " + what;
    findings_.add(std::move(finding));
  }
  Json unresolved(Id id, const char* code, const std::string& what, const Position& at) {
    report(id, code, what);
    return plain_leaf(Json::object().set("$pointer", id), at);
  }

  Json follow(Id id, std::uint32_t type, const Position& at) {
    if (std::ranges::find(ancestors_, id) != ancestors_.end()) {
      return unresolved(id, word::cycle, "is part of a cycle of pointers", at);
    }
    if (std::max<std::size_t>(at.depth, ancestors_.size()) > k_max_resolved_depth) {
      return unresolved(id, word::limit,
                        "is nested deeper than " + std::to_string(k_max_resolved_depth) + " levels",
                        at);
    }
    auto stored = source_(id);
    if (!stored) {
      error_ = std::move(stored).error();
      return {};
    }
    const std::optional<std::string>& text = *stored;
    if (!text) {
      return unresolved(id, word::dangling, "is pointed to but does not exist", at);
    }
    const base::ByteSpan bytes = base::as_bytes(*text);
    charge(bytes.size());
    const bool root = ancestors_.empty();
    const auto valid =
        root ? reader_.read_root(bytes, false) : reader_.read_target(type, bytes, false);
    if (!valid) {
      return unresolved(id, word::value,
                        "does not match its type at byte " + std::to_string(valid.error().offset) +
                            ": " + valid.error().what,
                        at);
    }
    ancestors_.push_back(id);
    const bool packed = root && !reader_.fixed_size(0);
    Json json = content(type, packed ? Encoding::packed : Encoding::slotted, bytes, at);
    ancestors_.pop_back();
    return json;
  }

  // A value that takes all of `bytes`.
  Json content(std::uint32_t index, Encoding encoding, base::ByteSpan bytes, const Position& at) {
    const Type& type = table_[index];
    if (type.kind == TypeKind::packed) {
      return content(type.references.front(), Encoding::packed, bytes, at);
    }
    base::ByteCursor cursor(bytes);
    if (type.kind != TypeKind::sequence) {
      return value(index, encoding, cursor, at);
    }
    const std::uint32_t element = type.references.front();
    if (table_[element].kind == TypeKind::primitive &&
        table_[element].primitive == Primitive::character) {
      return scalar_leaf(text_of(element, encoding, cursor), at);
    }
    if (digest_ != nullptr) {
      digest_elements(element, encoding, cursor, at);
      return {};
    }
    if (encoding == Encoding::slotted && is_map_slot(table_, element)) {
      return map(element, bytes, at);
    }
    return sequence(element, encoding, cursor, at);
  }

  Json sequence(std::uint32_t element, Encoding encoding, base::ByteCursor cursor,
                const Position& at) {
    std::uint64_t size = 0;
    for (base::ByteCursor rest = cursor; at.outline && at.path.empty() && !rest.at_end(); ++size) {
      reader_.take(element, encoding, rest, false);
    }
    const auto wanted =
        at.path.empty() ? std::nullopt : base::whole_number<std::uint64_t>(at.path.front());
    ContainerBuilder out(Shape::list, at.outline, size);
    for (std::uint64_t i = 0; !cursor.at_end() && !stopped(); ++i) {
      if (at.path.empty() && out.wants(i)) {
        out.add_item(i, value(element, encoding, cursor, at.inner()));
      } else if (at.path.empty() && !out.wants_any_from(i)) {
        break;
      } else if (wanted == i) {
        return value(element, encoding, cursor, at.inner());
      } else {
        reader_.take(element, encoding, cursor, false);
      }
    }
    return leaf(std::move(out).finish(), at);
  }

  void digest_elements(std::uint32_t element, Encoding encoding, base::ByteCursor& cursor,
                       const Position& at) {
    const Type& type = table_[element];
    if (type.kind == TypeKind::primitive && type.primitive == Primitive::u8) {
      return digest_->add_bytes(cursor.rest());
    }
    const bool is_map = encoding == Encoding::slotted && is_map_slot(table_, element);
    while (!cursor.at_end() && !stopped()) {
      if (!is_map) {
        value(element, encoding, cursor, at.inner());
      } else if (cursor.u8() == 0) {
        cursor.skip(reader_.fixed_size(element).value_or(1) - 1);
      } else {
        fields(std::span(type.fields).subspan(1), encoding, cursor, at);
      }
    }
    digest_->end_container();
  }

  Json text_of(std::uint32_t element, Encoding encoding, base::ByteCursor& cursor) {
    std::string text(encoding == Encoding::packed ? base::as_text(cursor.rest()) : "");
    while (encoding == Encoding::slotted && !cursor.at_end()) {
      text += *reader_.take(element, encoding, cursor, true).as_text();
    }
    if (!base::is_utf8(text)) {
      report(ancestors_.back(), word::value, "has a string that is not UTF-8");
    }
    return text;
  }

  // Whether values of the type resolve to a string, a number or a boolean.
  bool is_scalar(std::uint32_t index) const {
    for (unsigned step = 0; step < k_max_resolved_depth; ++step) {
      const Type& type = table_[index];
      if (type.kind == TypeKind::sequence) {
        const Type& element = table_[type.references.front()];
        return element.kind == TypeKind::primitive && element.primitive == Primitive::character;
      }
      if (type.references.empty() || type.kind == TypeKind::opaque) {
        return type.kind == TypeKind::primitive;
      }
      index = type.references.front();
    }
    return false;
  }

  // An object if the keys are scalars, else an array of {"key", "value"}.
  Json map(std::uint32_t slot_type, base::ByteSpan bytes, const Position& at) {
    const auto entry_fields = std::span(table_[slot_type].fields).subspan(1);
    const std::uint64_t slot_bytes = reader_.fixed_size(slot_type).value_or(1);
    const bool scalar = is_scalar(entry_fields[0].type);
    std::uint64_t size = 0;
    for (std::size_t offset = 0; at.outline && offset < bytes.size(); offset += slot_bytes) {
      size += bytes[offset] != std::byte{0} ? 1 : 0;
    }
    ContainerBuilder out(scalar ? Shape::object : Shape::list, at.outline, size);
    std::uint64_t live = 0;
    for (std::size_t offset = 0; offset < bytes.size() && !stopped(); offset += slot_bytes) {
      base::ByteCursor cursor(bytes.subspan(offset, slot_bytes));
      if (cursor.u8() == 0) {
        continue;
      }
      const std::uint64_t index = live++;
      if (at.path.empty() && !out.wants(index)) {
        continue;
      }
      const std::uint64_t budget = budget_;
      const Json key = scalar
                           ? value(entry_fields[0].type, Encoding::slotted, cursor, {{}, at.depth})
                           : Json(index);
      const std::string name = step_of_key(key);
      if (!at.selects(name)) {
        budget_ = budget;
        continue;
      }
      Json entry = scalar ? value(entry_fields[1].type, Encoding::slotted, cursor, at.inner())
                          : fields(entry_fields, Encoding::slotted, cursor, at.inner());
      if (!at.path.empty()) {
        return entry;
      }
      if (scalar) {
        out.add_member(name, std::move(entry));
      } else {
        out.add_item(index, std::move(entry));
      }
    }
    return leaf(std::move(out).finish(), at);
  }

  Json fields(std::span<const TypeField> list, Encoding encoding, base::ByteCursor& cursor,
              const Position& at) {
    ContainerBuilder out(Shape::object, at.outline, list.size());
    for (std::size_t i = 0; i < list.size() && !stopped(); ++i) {
      const TypeField& field = list[i];
      if (at.path.empty() && out.wants(i)) {
        charge(field.name.size());
        out.add_member(field.name, value(field.type, encoding, cursor, at.inner()));
      } else if (!at.path.empty() && at.selects(field.name)) {
        return value(field.type, encoding, cursor, at.inner());
      } else {
        reader_.take(field.type, encoding, cursor, false);
      }
    }
    return leaf(std::move(out).finish(), at);
  }

  static std::uint64_t number(base::ByteCursor& cursor, Encoding encoding, unsigned width) {
    return (encoding == Encoding::packed ? cursor.varint() : read_fixed(cursor, width)).value_or(0);
  }

  Json variant(std::uint32_t index, Encoding encoding, base::ByteCursor& cursor,
               const Position& at) {
    base::ByteCursor inside = cursor;
    reader_.take(index, encoding, cursor, false);
    const Type& type = table_[index];
    const TypeVariant& chosen = *std::ranges::find(
        type.variants, number(inside, encoding, type.width), &TypeVariant::discriminant);
    charge(chosen.name.size());
    if (digest_ != nullptr) {
      digest_->add_scalar(chosen.discriminant);
    }
    if (chosen.fields.empty() || !at.selects(chosen.name)) {
      return plain_leaf(chosen.name, at);
    }
    Json json = fields(chosen.fields, encoding, inside, at.inner());
    if (!at.path.empty()) {
      return json;
    }
    ContainerBuilder tagged(Shape::object, at.outline, 1);
    if (tagged.wants(0)) {
      tagged.add_member(chosen.name, std::move(json));
    }
    return std::move(tagged).finish();
  }

  Json pointer(const Type& type, Encoding encoding, base::ByteCursor& cursor, const Position& at) {
    const std::uint32_t target = type.references.front();
    if (const auto id = static_cast<Id>(number(cursor, encoding, sizeof(Id))); id != 0) {
      return follow(id, target, at);
    }
    // An empty container has no allocation.
    const std::uint32_t inner =
        table_[target].kind == TypeKind::packed ? table_[target].references.front() : target;
    return table_[inner].kind == TypeKind::sequence ? content(target, Encoding::slotted, {}, at)
                                                    : plain_leaf(Json(), at);
  }

  Json value(std::uint32_t index, Encoding encoding, base::ByteCursor& cursor, const Position& at) {
    charge(k_json_node_bytes);
    if (stopped()) {
      return {};
    }
    // Such a part adds nothing to a digest, and its descriptors can ask for any amount of work.
    if (digest_ != nullptr && reader_.fixed_size(index) == 0) {
      return {};
    }
    const Type& type = table_[index];
    switch (type.kind) {
      case TypeKind::structure:
        return fields(type.fields, encoding, cursor, at);
      case TypeKind::enumeration:
        return variant(index, encoding, cursor, at);
      case TypeKind::pointer:
        return pointer(type, encoding, cursor, at);
      case TypeKind::slotted:
        return value(type.references.front(), Encoding::slotted, cursor, at.deeper());
      case TypeKind::small: {
        const std::uint8_t tag = cursor.u8().value_or(0);
        const Position inside = at.deeper();
        return tag == UINT8_MAX ? value(type.references[1], Encoding::packed, cursor, inside)
                                : content(type.references[0], Encoding::packed,
                                          cursor.bytes(tag).value_or(base::ByteSpan()), inside);
      }
      default:
        charge(type.name.size() + type.library.size());
        return scalar_leaf(reader_.take(index, encoding, cursor, true), at);
    }
  }

  const TypeTable& table_;
  ValueReader reader_;
  const AllocationSource& source_;
  std::uint64_t budget_;
  FindingSink& findings_;
  ValueHasher* digest_;
  std::vector<Id> ancestors_;  // the allocations that the traversal is inside
  std::optional<Error> error_;
  bool over_budget_ = false;
  bool missing_ = false;
};

}  // namespace

std::vector<std::string> split_value_path(std::string_view path) {
  if (path.starts_with('/')) {
    path.remove_prefix(1);
  }
  std::vector<std::string> steps(path.empty() ? 0 : 1);
  for (std::size_t i = 0; i < path.size(); ++i) {
    const std::string_view pair = path.substr(i, 2);
    if (path[i] == '/') {
      steps.emplace_back();
    } else if (pair == "~0" || pair == "~1") {
      steps.back() += path[++i] == '0' ? '~' : '/';
    } else {
      steps.back() += path[i];
    }
  }
  return steps;
}

std::string step_of_key(const Json& key) {
  const std::string* text = key.as_text();
  return text != nullptr && base::is_utf8(*text) ? *text : key.text();
}

Result<Json> nothing_at(std::string_view path) {
  return fail(ErrorCode::invalid_argument, reasons::k_not_found,
              "the root value has nothing at " + std::string(path));
}

Result<Json> resolve_value(const TypeTable& table, Id root, const AllocationSource& source,
                           std::string_view path, std::uint64_t max_memory_bytes,
                           FindingSink& findings) {
  return ValueResolver(table, source, max_memory_bytes, findings).run(root, path);
}

Result<Json> outline_value(const TypeTable& table, Id root, const AllocationSource& source,
                           std::string_view path, OutlinePlace place,
                           std::uint64_t max_memory_bytes, FindingSink& findings) {
  return ValueResolver(table, source, max_memory_bytes, findings).run(root, path, place);
}

Result<base::Sha256> digest_value(const TypeTable& table, Id root, const AllocationSource& source,
                                  FindingSink& findings) {
  ValueHasher digest;
  VARVE_TRY(ValueResolver(table, source, UINT64_MAX, findings, &digest).run(root, ""));
  return digest.finish();
}

}  // namespace varve::kladde
