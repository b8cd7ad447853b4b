// SPDX-License-Identifier: MIT OR Apache-2.0
#define XXH_INLINE_ALL  // one call a row, of short texts
#include <xxhash.h>

#include <algorithm>
#include <bit>
#include <memory>
#include <utility>

#include "encoders/arrow/arrow_layout.hpp"

namespace varve::output {

namespace {

// Finds the code of a text that a dictionary has already. A slot holds the half of the hash that
// did not choose it, and the code plus one.
class CodeTable {
 public:
  // At most half of the slots are ever used.
  explicit CodeTable(std::size_t most_texts) : slots_(std::bit_ceil(2 * most_texts)) {}

  // The text is added to the dictionary if it is new there.
  std::int32_t code(std::string_view text, Dictionary& dictionary) {
    const std::uint64_t hash = XXH3_64bits(text.data(), text.size());
    const auto tag = static_cast<std::uint32_t>(hash >> 32);
    for (std::size_t at = hash;; ++at) {
      Slot& slot = slots_[at & (slots_.size() - 1)];
      if (slot.next_code == 0) {
        dictionary.add(text);
        slot = {tag, static_cast<std::uint32_t>(dictionary.size())};
      } else if (slot.tag != tag || dictionary.at(slot.next_code - 1) != text) {
        continue;
      }
      return static_cast<std::int32_t>(slot.next_code - 1);
    }
  }

 private:
  struct Slot {
    std::uint32_t tag = 0;
    std::uint32_t next_code = 0;  // 0: nothing here
  };
  std::vector<Slot> slots_;
};

struct CodedColumn {
  std::vector<std::int32_t> codes;
  Dictionary dictionary;  // of a column that had none
};

struct CodedBatch {
  std::shared_ptr<const void> owner;  // of all the other columns
  std::vector<CodedColumn> columns;
};

void code_column(std::size_t rows, Column& column, CodedColumn& coded) {
  coded.codes.resize(rows);
  if (column.layout == Column::Layout::dictionary8) {
    const auto* const small = static_cast<const std::uint8_t*>(column.values);
    std::copy_n(small, rows, coded.codes.begin());
    for (std::size_t row = 0; column.validity != nullptr && row < rows; ++row) {
      coded.codes[row] = column.is_null(row) ? 0 : coded.codes[row];
    }
  } else {
    CodeTable table(rows);
    for (std::size_t row = 0; row < rows; ++row) {
      if (!column.is_null(row)) {
        coded.codes[row] = table.code(column.bytes(row), coded.dictionary);
      }
    }
    column.dictionary = &coded.dictionary;
  }
  column.layout = Column::Layout::dictionary32;
  column.values = coded.codes.data();
}

}  // namespace

void code_repeated_texts(Batch& batch) {
  std::shared_ptr<CodedBatch> coded;
  for (std::size_t i = 0; i < batch.columns.size(); ++i) {
    Column& column = batch.columns[i];
    if (!batch.schema->fields[i].repeated_text || column.layout == Column::Layout::absent ||
        column.layout == Column::Layout::dictionary32) {
      continue;
    }
    if (coded == nullptr) {
      coded = std::make_shared<CodedBatch>();
      coded->columns.reserve(batch.columns.size());  // they stay where they are
    }
    code_column(batch.rows, column, coded->columns.emplace_back());
  }
  if (coded != nullptr) {
    coded->owner = std::exchange(batch.owner, coded);
  }
}

}  // namespace varve::output
