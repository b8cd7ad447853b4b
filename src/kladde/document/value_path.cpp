// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/document/value_path.hpp"

#include <algorithm>

#include "base/text_coding.hpp"
#include "kladde/codec/layout.hpp"
#include "kladde/document/new_stack.hpp"
#include "kladde/document/types/type_shape.hpp"

namespace varve::kladde::detail {

namespace {

// Walks a value in the order of its encoding. It stops at the first invalid one, unless it looks
// for a certain value.
class PathSearch {
 public:
  PathSearch(const Heap& heap, const RefusedValue* sought) : heap_(heap), sought_(sought) {
    for (std::uint32_t type = 0; type < heap.table().size(); ++type) {
      leads_there_.push_back(sought == nullptr ||
                             can_contain(heap.table(), type, sought->spot_type));
    }
  }

  // Looks for the outermost value of `size` bytes at an address.
  PathSearch(const Heap& heap, const std::byte* address, std::size_t size)
      : heap_(heap), address_(address), size_(size), leads_there_(heap.table().size(), true) {}

  // `bytes` begin the allocation `id`. Nullopt if the search has found nothing.
  std::optional<std::string> run(Id id, base::ByteSpan bytes, std::uint32_t type) {
    Cursor cursor{{&heap_, bytes.data(), !heap_.is_fixed(type), 0}, id, bytes};
    if (!visit(type, cursor) || is_cut_short_) {
      return std::nullopt;
    }
    std::string path;
    constexpr std::size_t k_shown_steps = 16;  // at either end
    for (std::size_t left = steps_.size(); left-- > 0;) {
      if (left < k_shown_steps || steps_.size() - left <= k_shown_steps) {
        path += steps_[left];
      } else if (left == k_shown_steps) {
        path += "/...";
      }
    }
    return path;
  }

 private:
  struct Cursor : Input {
    Id id;
    base::ByteSpan allocation;
    std::size_t offset() const { return static_cast<std::size_t>(at - allocation.data()); }
  };

  // Escapes the step as a JSON Pointer does. Returns true.
  bool found_below(std::string_view name) {
    std::string& step = steps_.emplace_back("/");
    for (const char c : name) {
      step += c == '~' ? "~0" : c == '/' ? "~1" : std::string(1, c);
    }
    return true;
  }

  // Passes one value, unless it finds something there.
  bool visit(std::uint32_t index, Cursor& in) {
    if (sought_ != nullptr && index == sought_->spot_type && in.id == sought_->spot->id &&
        in.offset() == sought_->spot->offset) {
      return true;
    }
    if (address_ != nullptr && in.at == address_ && heap_.size_of(index) == size_) {
      return true;
    }
    const Type& type = heap_.table()[index];
    if (!leads_there_[index] || type.kind == TypeKind::primitive) {
      in.at += in.packed ? heap_.packed_length(index, in.allocation.subspan(in.offset()))
                         : heap_.size_of(index);
      return false;
    }
    if (type.kind == TypeKind::structure) {
      // A struct outside a vector may have the fields of a slot.
      const bool is_slot = type.name == "Slot" && !in.packed && is_map_slot(heap_.table(), index);
      return is_slot ? visit_slot(index, in) : visit_fields(type, in);
    }
    return type.kind == TypeKind::enumeration ? visit_variant(index, in)
                                              : visit_container(index, in);
  }

  bool visit_fields(const Type& type, Cursor& in) {
    // Only the encoding has the field of an optional, or of an alternative that is no struct.
    const bool is_wrapper = type.fields.size() == 1 && type.name.empty() && is_positional(type);
    return std::ranges::any_of(type.fields, [&](const TypeField& field) {
      return visit(field.type, in) && (is_wrapper || found_below(field.name));
    });
  }

  bool visit_variant(std::uint32_t index, Cursor& in) {
    const Type& type = heap_.table()[index];
    const std::byte* const begin = in.at;
    const auto variant =
        std::ranges::find(type.variants, take_number(in, type.width), &TypeVariant::discriminant);
    if (variant == type.variants.end()) {
      return true;
    }
    if (visit(type.references[static_cast<std::size_t>(variant - type.variants.begin())], in)) {
      return is_optional(type) || found_below(variant->name);
    }
    in.at = in.packed ? in.at : begin + heap_.size_of(index);
    return false;
  }

  bool visit_slot(std::uint32_t index, Cursor& in) {
    const std::vector<TypeField>& fields = heap_.table()[index].fields;
    Cursor part = in;
    in.at += heap_.size_of(index);
    if (*part.at++ == std::byte{0}) {
      return false;
    }
    Input key = part;
    if (visit(fields[1].type, part)) {
      steps_ = {" (a key)"};
      return true;
    }
    return visit(fields[2].type, part) && found_below(key_text(fields[1].type, key));
  }

  bool visit_container(std::uint32_t index, Cursor& in) {
    if (needs_new_stack(in.depth)) {
      bool found = false;
      is_cut_short_ =
          !run_on_new_stack([&] { found = visit_container(index, in); }) || is_cut_short_;
      return found || is_cut_short_;
    }
    const TypeShape shape = shape_in(heap_.table(), index);
    Cursor inner = in;
    inner.packed = shape.layout != Layout::slotted;
    if (shape.layout != Layout::small || *in.at == k_spilled) {
      Input pointer{&heap_, in.at + (shape.layout == Layout::small ? 1 : 0), in.packed, 0};
      inner.id = static_cast<Id>(take_number(pointer, sizeof(Id)));
      inner.allocation = heap_.bytes(inner.id);
    }
    const base::ByteSpan content = take_content(in, shape.layout);
    if (shape.kind == ValueKind::text) {
      return !base::is_utf8(base::as_text(content));
    }
    inner.at = content.data();
    ++inner.depth;
    if (!leads_there_[shape.element]) {
      return false;
    }
    for (std::size_t i = 0; inner.at != content.data() + content.size(); ++i) {
      if (visit(shape.element, inner)) {
        return shape.kind != ValueKind::vector || found_below(std::to_string(i));
      }
    }
    return false;
  }

  // Of a valid key. The parts of a compound one are separated by commas.
  std::string key_text(std::uint32_t index, Input& in) const {
    const Type& type = heap_.table()[index];
    if (type.kind == TypeKind::pointer) {
      const base::ByteSpan bytes = take_content(in, Layout::slotted);
      return base::is_utf8(base::as_text(bytes)) ? std::string(base::as_text(bytes))
                                                 : base::to_hex(bytes);
    }
    std::string text;
    if (type.kind == TypeKind::structure) {
      for (const TypeField& field : type.fields) {
        text += (&field == type.fields.data() ? "" : ",") + key_text(field.type, in);
      }
      return text;
    }
    const std::size_t size = heap_.size_of(index);
    const std::uint64_t number = take_number(in, size);
    if (type.kind == TypeKind::enumeration) {
      return std::ranges::find(type.variants, number, &TypeVariant::discriminant)->name;
    }
    if (type.primitive >= Primitive::i8 && type.primitive <= Primitive::i64) {
      const std::size_t unused_bits = 64 - 8 * size;
      return std::to_string(static_cast<std::int64_t>(number << unused_bits) >> unused_bits);
    }
    return std::to_string(number);
  }

  const Heap& heap_;
  const RefusedValue* sought_ = nullptr;
  const std::byte* address_ = nullptr;
  std::size_t size_ = 0;
  bool is_cut_short_ = false;       // for lack of a stack
  std::vector<bool> leads_there_;   // by type: whether a value of it can contain what is sought
  std::vector<std::string> steps_;  // innermost first
};

std::optional<std::string> path_within(const Heap& heap, Encoder value, std::uint32_t type) {
  const HeapPointer lenient = heap.lenient_heap();
  base::Bytes encoded;
  Output out{*lenient, encoded, !heap.is_fixed(type)};
  if (!value.encode(out, value.value)) {
    return std::nullopt;
  }
  return PathSearch(*lenient, nullptr).run(0, encoded, type);
}

void prefix_path(Error& error, const std::string& path) {
  if (!path.empty()) {
    error.message.insert(0, (path.starts_with('/') ? "" : "/") + path + ": ");
  }
}

}  // namespace

bool refuse_stored(const Input& value, std::size_t size, Error error) {
  const Heap& heap = *value.heap;
  prefix_path(
      error,
      PathSearch(heap, value.at, size).run(heap.root(), heap.bytes(heap.root()), 0).value_or(""));
  error.path = heap.path();
  heap.decoding_refusal = std::move(error);
  return false;
}

bool refuse_equal_keys(const Input& in) {
  in.heap->decoding_refusal =
      fail(ErrorCode::invalid_argument, "key",
           "two stored keys of a map or set are equal in the program, so one entry would be lost; "
           "declare the keys with the type that wrote them, and convert them in a step of "
           "Migrations",
           in.heap->path())
          .error();
  return false;
}

std::unexpected<Error> decoding_error(const Heap& heap) {
  if (auto refusal = std::exchange(heap.decoding_refusal, std::nullopt)) {
    return std::unexpected(*std::move(refusal));
  }
  return fail(ErrorCode::invalid_argument, word::value, "a codec has refused the stored value",
              heap.path());
}

std::unexpected<Error> with_value_path(Error error, const Heap& heap, const RefusedValue& value) {
  if (error.reason != k_invalid_text && error.reason != k_invalid_enum) {
    return std::unexpected(std::move(error));
  }
  const auto outer = value.spot
                         ? PathSearch(heap, &value).run(heap.root(), heap.bytes(heap.root()), 0)
                         : std::string();
  const auto inner = value.encoder ? path_within(heap, *value.encoder, value.type) : std::string();
  if (outer && inner) {
    prefix_path(error, *outer + value.step + *inner);
  }
  return std::unexpected(std::move(error));
}

}  // namespace varve::kladde::detail
