// SPDX-License-Identifier: MIT OR Apache-2.0
// The hidden accounts of a dataset that is kept current. The store may no longer have an account's
// rows when it returns, so they wait next to the dataset, where its readers do not look:
//
//   lake/_varve.hidden.ID                     a rebuild takes a new ID, so one swap changes both
//   lake.hidden/ID/day=.../part-N.parquet     the hidden rows of the dataset's file of that name
//   lake.hidden/ID/accounts                   who is hidden, as of which seq
//
// The option `hidden_dir` replaces lake.hidden. Several datasets can share it.
//
// A row moves by being added to one file and then dropped from the other. `accounts` is written
// last, so an interrupted run meets the same statuses again and completes the moves.
//
// The rows that labels hide wait there too. Labels have no seqs, so each run checks all rows.
#pragma once

#include "exports/dataset/part.hpp"
#include "exports/export_target.hpp"
#include "model/hidden_accounts.hpp"
#include "model/label_set.hpp"

namespace varve::exports {

class HiddenRows {
 public:
  // Empty if the dataset has none.
  static std::string id_of(const std::optional<output::DatasetSummary>& dataset);
  static std::string path_of(const ExportJob& job, const std::string& id);
  // A usage error unless the option `hidden_dir` is absent or can be applied.
  static Result<void> check_place(const ExportJob& job, bool active_only);
  // Makes an empty directory, and returns its ID.
  static Result<std::string> create(const ExportJob& job);
  // Best effort.
  static void remove(const ExportJob& job, const std::string& id);

  // The arguments outlive the object.
  HiddenRows(const ExportJob& job, output::DatasetDirectory& directory)
      : job_(job), directory_(directory) {}

  // Joins the directory to the dataset, and reads the statuses since the last run.
  Result<void> open(const std::string& id, ScanRequest request);
  // Whether a new row is hidden. The batch has `did`, uri_columns(), and `kind` if its schema does.
  bool hides(const Batch& batch, std::size_t row) const;
  // Moves the rows of earlier runs whose account was hidden or has returned.
  Result<void> settle(const output::DatasetLayout& layout);

 private:
  Result<void> read_accounts(const std::string& id);
  Result<void> write_accounts();
  Result<void> move_rows(output::DuckdbDatabase& database, const output::DatasetLayout& layout,
                         const output::DatasetFile& from);

  const ExportJob& job_;
  output::DatasetDirectory& directory_;
  std::string path_;
  model::HiddenSet accounts_;
  std::shared_ptr<const model::LabelSet> labels_;  // may be null
  std::uint64_t seq_ = 0;
  bool must_move_ = false;
  bool is_complete_ = true;  // no status was lost to damage
};

}  // namespace varve::exports
