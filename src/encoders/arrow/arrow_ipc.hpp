// SPDX-License-Identifier: MIT OR Apache-2.0
// Arrow's IPC stream: a schema message, then for each batch its dictionaries and its columns, then
// the end mark. Metadata version 5, little-endian, no compression, buffers on 8-byte borders.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "encoders/arrow/arrow_layout.hpp"
#include "encoders/byte_sink.hpp"

namespace varve::output {

// Writes arrays that export_arrow_array made, under the schema that export_arrow_schema made. Each
// batch comes with its dictionaries, which replace those of the batch before: what is written of it
// depends on it alone, so that a stream can be carried on behind any batch. Calls give false when
// nobody reads any more.
class ArrowIpcWriter {
 public:
  // The file format adds a magic number and a footer that locates every batch. Its schema must
  // have no dictionaries.
  enum class Form : std::uint8_t { stream, file };

  // `metadata` becomes the custom metadata of the schema.
  ArrowIpcWriter(const ArrowSchema& schema, std::map<std::string, std::string> metadata, Form form,
                 ByteSink& out)
      : schema_(schema), metadata_(std::move(metadata)), form_(form), out_(out) {}

  Result<bool> begin();
  Result<bool> write(const ArrowArray& array);
  Result<bool> end();

  // What another writer needs to continue the output. Empty for a stream.
  const std::string& state() const { return blocks_; }
  // Replaces begin() if the output already has a batch. False if `state` is not from state().
  bool resume(std::string state);

 private:
  struct Body;
  Result<bool> write_dictionaries(const ArrowSchema& schema, const ArrowArray& array,
                                  std::int64_t& id);
  Result<bool> write_message(std::string_view metadata, const Body* body);

  const ArrowSchema& schema_;
  std::map<std::string, std::string> metadata_;
  Form form_;
  ByteSink& out_;
  std::int64_t position_ = 0;  // bytes written
  std::string blocks_;         // the footer's entries so far, in their stored form
};

}  // namespace varve::output
