// SPDX-License-Identifier: MIT OR Apache-2.0
// Turns groups of lines into compressed blocks on several threads.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "model/bulk_appender.hpp"
#include "varve/jss.hpp"

namespace varve::jss {

class BlockGroups : public model::BulkAppender {
 public:
  // Both arguments outlive the object.
  BlockGroups(Writer& writer, io::Environment& environment);
  ~BlockGroups() override;

  std::size_t group_lines() const override;
  std::unique_ptr<model::LineGroup> make_group(unsigned workers) override;

 private:
  // Called with the latest witnessed_at of each block that is appended.
  virtual void appended_up_to(std::int64_t witnessed_at) = 0;

  class Group;
  struct Worker;

  Writer& block_writer_;
  io::Environment& clock_;
  std::vector<std::unique_ptr<Worker>> workers_;  // each is made by its first use
};

}  // namespace varve::jss
