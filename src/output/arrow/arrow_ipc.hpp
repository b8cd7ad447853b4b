// SPDX-License-Identifier: MIT OR Apache-2.0
// Arrow's IPC stream: a schema message, then for each batch its dictionaries and its columns, then
// the end mark. Metadata version 5, little-endian, no compression, buffers on 8-byte borders.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "output/arrow/arrow_layout.hpp"
#include "output/byte_sink.hpp"

namespace varve::output {

// Writes arrays that export_arrow_array made, under the schema that export_arrow_schema made. Each
// batch comes with its dictionaries, which replace those of the batch before: what is written of it
// depends on it alone, so that a stream can be carried on behind any batch. Calls give false when
// nobody reads any more.
class ArrowIpcWriter {
 public:
  ArrowIpcWriter(const ArrowSchema& schema, ByteSink& out) : schema_(schema), out_(out) {}

  // `metadata` becomes the custom metadata of the schema.
  Result<bool> begin(const std::map<std::string, std::string>& metadata);
  Result<bool> write(const ArrowArray& array);
  Result<bool> end();

 private:
  struct Body;
  Result<bool> write_dictionaries(const ArrowSchema& schema, const ArrowArray& array,
                                  std::int64_t& id);
  Result<bool> write_message(std::string_view metadata, const Body* body);

  const ArrowSchema& schema_;
  ByteSink& out_;
};

}  // namespace varve::output
