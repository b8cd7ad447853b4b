// SPDX-License-Identifier: MIT OR Apache-2.0
// What the export targets that write a stream of bytes have in common.
#pragma once

#include <string>

#include "exports/export_target.hpp"
#include "exports/staged_output.hpp"

namespace varve::exports {

inline std::unexpected<Error> cannot_resume(const StagedOutput& file) {
  return fail(ErrorCode::invalid_argument, "resume",
              "--resume: the partial export cannot be continued; remove it", file.path());
}

// What is written so far is the staging file's, so that an interrupted export goes on behind it.
class StagedExporter : public Exporter {
 public:
  explicit StagedExporter(StagedOutput* file) : file_(file) {}
  Result<ExportMark> take_up(const std::string& identity) override {
    identity_ = identity;
    VARVE_ASSIGN(ExportMark mark, file_->read_mark(identity));
    begun_ = mark.rows != 0;
    return mark;
  }
  Result<std::uint64_t> keep(const ExportMark& mark) override {
    VARVE_TRY(file_->keep(mark, identity_));
    return mark.rows;
  }

 protected:
  // An earlier run has written what stands before the rows.
  bool begun() const { return begun_; }

 private:
  StagedOutput* file_;
  std::string identity_;
  bool begun_ = false;
};

}  // namespace varve::exports
