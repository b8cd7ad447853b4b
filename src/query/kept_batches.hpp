// SPDX-License-Identifier: MIT OR Apache-2.0
// A copy of some columns of a scan, for an engine that asks for the same rows again.
#pragma once

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "base/bytes.hpp"
#include "varve/batch.hpp"
#include "varve/file_system.hpp"

namespace varve::query {

// The const functions are thread-safe.
class KeptBatches {
 public:
  static constexpr std::size_t k_default_memory_bytes = std::size_t{8} << 20;

  // `columns`: for each field, whether to keep it. What exceeds the memory goes to the directory,
  // unless that is empty.
  KeptBatches(Schema schema, std::vector<bool> columns, std::string scratch_directory,
              std::size_t memory_bytes = k_default_memory_bytes)
      : schema_(std::move(schema)),
        columns_(std::move(columns)),
        scratch_directory_(std::move(scratch_directory)),
        memory_bytes_(memory_bytes) {}

  std::size_t size() const { return parts_.size(); }
  const std::vector<bool>& columns() const { return columns_; }
  // False if there is no space for the batch. The copy is then useless.
  bool add(const Batch& batch);
  // nullopt after the last one. The batch must not outlive the copy.
  Result<std::optional<Batch>> at(std::size_t number) const;

 private:
  struct Part {
    std::size_t rows = 0;
    std::uint64_t offset = 0;
    std::size_t size = 0;
  };

  Schema schema_;
  std::vector<bool> columns_;
  std::string scratch_directory_;
  std::size_t memory_bytes_;
  std::vector<Part> parts_;
  std::unique_ptr<io::File> file_;
  std::uint64_t file_bytes_ = 0;
  base::Bytes memory_;  // the parts after those in the file
};

}  // namespace varve::query
