// SPDX-License-Identifier: MIT OR Apache-2.0
#include <algorithm>
#include <array>
#include <initializer_list>
#include <limits>
#include <memory>
#include <utility>

#include "encoders/arrow/arrow_layout.hpp"
#include "encoders/arrow/owned_array.hpp"
#include "encoders/column_traits.hpp"
#include "encoders/text_list.hpp"

namespace varve::output {

namespace {

// What one exported array owns: its share of the batch, and what had to be made for it. Children
// and dictionary may be moved out by the consumer, which leaves them without a release callback.
struct ArrayHolder {
  std::shared_ptr<const void> owner;
  std::array<const void*, 3> buffers{};  // no type here has more
  std::vector<ArrowArray> children;
  std::vector<ArrowArray*> pointers;
  ArrowArray dictionary{};
  std::vector<std::uint8_t> bits;
  std::vector<std::int32_t> offsets;
  std::string data;
};

void release_array(ArrowArray* array) {
  const std::unique_ptr<ArrayHolder> holder(static_cast<ArrayHolder*>(array->private_data));
  for (ArrowArray& child : holder->children) {
    if (child.release != nullptr) {
      child.release(&child);
    }
  }
  if (holder->dictionary.release != nullptr) {
    holder->dictionary.release(&holder->dictionary);
  }
  array->release = nullptr;
}

// An array without buffers yet, which `out` owns from here on.
ArrayHolder& begin(ArrowArray* out, std::size_t rows, std::shared_ptr<const void> owner,
                   std::size_t children) {
  auto holder = std::make_unique<ArrayHolder>();
  holder->owner = std::move(owner);
  holder->children.resize(children);
  for (ArrowArray& child : holder->children) {
    holder->pointers.push_back(&child);
  }
  *out = {};
  out->length = static_cast<std::int64_t>(rows);
  out->n_children = static_cast<std::int64_t>(children);
  out->children = holder->pointers.data();
  out->release = release_array;
  out->private_data = holder.get();
  return *holder.release();
}

void set_buffers(ArrowArray* out, ArrayHolder& holder, std::initializer_list<const void*> buffers) {
  std::ranges::copy(buffers, holder.buffers.begin());
  out->n_buffers = static_cast<std::int64_t>(buffers.size());
  out->buffers = holder.buffers.data();
}

std::unexpected<Error> too_long(const Field& field) {
  return fail(ErrorCode::limit, "arrow_offsets",
              "column '" + field.name +
                  "' exceeds 2 GiB in one batch, the limit of Arrow's 32-bit offsets");
}

constexpr std::size_t k_largest = std::numeric_limits<std::int32_t>::max();

bool needs_escaping(const Field& field, const Column& column, std::size_t rows) {
  if (field.type != ColumnType::text) {
    return false;
  }
  if (column.layout == Column::Layout::variable) {
    return !are_all_utf8(column.offsets, rows, column.data);
  }
  const Dictionary& values = *column.dictionary;
  return !are_all_utf8(values.offsets.data(), values.size(), values.data.data());
}

Result<void> export_bytes(const Field& field, const Column& column, std::size_t rows,
                          ArrowArray* out, ArrayHolder& holder) {
  const bool escape = needs_escaping(field, column, rows);
  if (column.layout == Column::Layout::variable && !escape) {
    if (column.offsets[rows] > k_largest) {
      return too_long(field);
    }
    const char* data = column.data != nullptr ? column.data : holder.data.data();
    set_buffers(out, holder, {column.validity, column.offsets, data});
    return {};
  }
  std::string scratch;
  holder.offsets.reserve(rows + 1);
  holder.offsets.push_back(0);
  for (std::size_t row = 0; row < rows; ++row) {
    if (!column.is_null(row)) {
      holder.data += escape ? as_valid_utf8(column.bytes(row), scratch) : column.bytes(row);
    }
    if (holder.data.size() > k_largest) {
      return too_long(field);
    }
    holder.offsets.push_back(static_cast<std::int32_t>(holder.data.size()));
  }
  set_buffers(out, holder, {column.validity, holder.offsets.data(), holder.data.data()});
  return {};
}

Result<void> export_dictionary(const Field& field, const Column& column, const Batch& batch,
                               ArrowArray* out, ArrayHolder& holder) {
  const Dictionary& values = *column.dictionary;
  set_buffers(out, holder, {column.validity, column.values});
  ArrayHolder& texts = begin(&holder.dictionary, values.size(), batch.owner, 0);
  out->dictionary = &holder.dictionary;
  Column entries;
  entries.layout = Column::Layout::variable;
  entries.offsets = values.offsets.data();
  entries.data = values.data.data();
  return export_bytes(field, entries, values.size(), &holder.dictionary, texts);
}

Result<void> export_text_list(const Field& field, const Column& column, std::size_t rows,
                              ArrowArray* out, ArrayHolder& holder) {
  ArrayHolder& items = begin(out->children[0], 0, nullptr, 0);
  items.offsets.push_back(0);
  holder.offsets.push_back(0);
  TextListReader reader;
  for (std::size_t row = 0; row < rows; ++row) {
    for (const std::string_view element : reader.elements(column.bytes(row))) {
      items.data += element;
      items.offsets.push_back(static_cast<std::int32_t>(items.data.size()));
    }
    if (items.data.size() > k_largest) {
      return too_long(field);
    }
    holder.offsets.push_back(static_cast<std::int32_t>(items.offsets.size() - 1));
  }
  out->children[0]->length = holder.offsets.back();
  set_buffers(out->children[0], items, {nullptr, items.offsets.data(), items.data.data()});
  set_buffers(out, holder, {column.validity, holder.offsets.data()});
  return {};
}

// One bit per row, set where the value is neither null nor zero.
template <class T>
const std::uint8_t* nonzero_bits(const Column& column, std::size_t rows, ArrayHolder& holder) {
  holder.bits.resize((rows + 7) / 8);
  for (std::size_t row = 0; row < rows; ++row) {
    if (column.value<T>(row) != 0 && !column.is_null(row)) {
      holder.bits[row / 8] = static_cast<std::uint8_t>(holder.bits[row / 8] | (1U << (row % 8)));
    }
  }
  return holder.bits.data();
}

Result<void> export_node(const Batch& batch, const ArrowNode& node, ArrowText text,
                         ArrowArray* out) {
  const bool is_list =
      node.field >= 0 && batch.schema->fields[static_cast<std::size_t>(node.field)].text_list;
  ArrayHolder& holder = begin(out, batch.rows, batch.owner, is_list ? 1 : node.children.size());
  if (node.field < 0) {
    set_buffers(out, holder, {nullptr});
    for (std::size_t i = 0; i < node.children.size(); ++i) {
      if (auto done = export_node(batch, node.children[i], text, out->children[i]); !done) {
        return done;
      }
    }
    return {};
  }
  const Field& field = batch.schema->fields[static_cast<std::size_t>(node.field)];
  const Column& column = batch.columns[static_cast<std::size_t>(node.field)];
  out->null_count = column.validity != nullptr ? -1 : 0;
  if (column.layout == Column::Layout::absent) {
    return fail(ErrorCode::invalid_argument, "column",
                "the scan does not fill column '" + field.name + "'");
  }
  if (is_list) {
    return export_text_list(field, column, batch.rows, out, holder);
  }
  if (field.repeated_text && text == ArrowText::dictionaries) {
    return export_dictionary(field, column, batch, out, holder);
  }
  if (field.type == ColumnType::text || field.type == ColumnType::bytes) {
    return export_bytes(field, column, batch.rows, out, holder);
  }
  if (field.type == ColumnType::boolean) {
    set_buffers(out, holder,
                {column.validity, nonzero_bits<std::uint8_t>(column, batch.rows, holder)});
  } else if (zero_is_null(field)) {
    out->null_count = -1;
    set_buffers(out, holder,
                {nonzero_bits<std::int64_t>(column, batch.rows, holder), column.values});
  } else {
    set_buffers(out, holder, {column.validity, column.values});
  }
  return {};
}

}  // namespace

Result<void> export_arrow_array(Batch batch, const ArrowNode& root, ArrowArray* out) {
  if (root.text == ArrowText::dictionaries) {
    code_repeated_texts(batch);
  }
  OwnedArrowArray built;
  VARVE_TRY(export_node(batch, root, root.text, &built.array));
  *out = std::exchange(built.array, {});
  return {};
}

void make_arrow_array(ArrowArray* out, std::size_t rows, std::shared_ptr<const void> owner,
                      std::initializer_list<const void*> buffers, std::size_t children) {
  set_buffers(out, begin(out, rows, std::move(owner), children), buffers);
  out->null_count = *buffers.begin() != nullptr ? -1 : 0;
}

}  // namespace varve::output
