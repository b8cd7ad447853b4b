// SPDX-License-Identifier: MIT OR Apache-2.0
// Columns as Arrow has them: which there are, how dotted names nest, and their export.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "varve/arrow_abi.hpp"
#include "varve/batch.hpp"
#include "varve/result.hpp"

namespace varve::output {

// How columns of repeated text are exported. Each batch has its own dictionaries, which the IPC
// file format forbids and which pyarrow cannot group, join or sort.
enum class ArrowText : std::uint8_t { dictionaries, plain };

// A column or, with children, a struct of columns. The root is a struct without a name.
struct ArrowNode {
  std::string name;
  int field = -1;  // in the schema; -1: a struct
  std::vector<ArrowNode> children;
  ArrowText text = ArrowText::dictionaries;  // set in the root only
  std::string cast = {};                     // for Parquet, in DuckDB's SQL: "::DOUBLE"
};

// The tree over the named columns, or over all but computed ones. Fails at an unknown name.
Result<ArrowNode> arrow_layout(const Schema& schema, const std::vector<std::string>& columns,
                               ArrowText text = ArrowText::dictionaries);

void export_arrow_schema(const Schema& schema, const ArrowNode& root, ArrowSchema* out);

// Gives columns of repeated texts four-byte codes and a dictionary, where they have none yet: what
// Arrow's dictionary arrays are made of.
void code_repeated_texts(Batch& batch);

// Columns whose layout is Arrow's are shared with the batch, the others copied. Fails where a
// column's bytes pass the 2 GiB of Arrow's 32-bit offsets, or the batch lacks a column.
Result<void> export_arrow_array(Batch batch, const ArrowNode& root, ArrowArray* out);

// One node, for types that a batch does not have. The caller makes its children in the same way.
// `format` is static, and `owner` has the buffers, of which the first is the validity.
void make_arrow_schema(ArrowSchema* out, std::string name, const char* format,
                       std::size_t children);
void make_arrow_array(ArrowArray* out, std::size_t rows, std::shared_ptr<const void> owner,
                      std::initializer_list<const void*> buffers, std::size_t children);

}  // namespace varve::output
