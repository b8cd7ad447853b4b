// SPDX-License-Identifier: MIT OR Apache-2.0
// The directory of a Hive-style dataset, which grows by atomic commits:
//
//   day=2026-07-02/collection=a.b.c/part-00000003.parquet    a file of commit 3
//   _varve.OPTIONS.4.ROWS.SEQ.CHECK.FLAGS.CURSOR             four commits are complete
//   _varve.gap.301-977                                       rows that the source no longer had
//   _varve.until.1783166400000000                            an --until that OPTIONS may include
//   _varve.deletes.SEQ.COMMITS.DIGEST                        how far deletions were applied
//   _varve.hidden.ID                                         see hidden.hpp
//   _varve.widening                                          some files may lack new columns
//   _varve.lock
//
// 1. Each file of a commit is published durably under the commit's number.
// 2. The marker is renamed, which completes the commit.
// 3. The next run replaces the files of an incomplete commit, which readers may have open, and
//    removes the rest of them before it completes that commit.
//
// The state is in the name of an empty file because some readers (Polars) reject a directory with
// other files than Parquet, unless those are empty. For the same reason a file is written next to
// the dataset, as ".NAME.part.tmp", and inside it only where that is impossible.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "model/cursor.hpp"
#include "varve/file_system.hpp"

namespace varve::output {

// What the completed commits contain.
struct DatasetState {
  std::uint64_t options = 0;  // hash of everything that determines the rows and their layout
  std::uint64_t commits = 0;
  std::uint64_t rows = 0;
  std::uint64_t last_seq = 0;
  std::uint64_t check = 0;  // identifies the source; the exporter defines it
  bool has_gaps = false;    // damaged data was skipped
  // Where the log continues. Absent in a dataset of the first release, and for a state that cannot
  // be kept current.
  std::optional<model::Cursor> cursor = {};

  friend bool operator==(const DatasetState&, const DatasetState&) = default;
};

// The deletions up to `seq` were applied. So were the later ones that have this digest, to the
// files of this many commits.
struct DeletesPlace {
  std::uint64_t seq = 0;
  std::uint64_t commits = 0;
  std::uint64_t digest = 0;
};

struct DatasetSummary {
  DatasetState state;
  std::vector<model::Gap> gaps;
  std::vector<std::int64_t> untils = {};
  std::vector<std::string> notes = {};  // the names of all `_varve.` files, without that prefix

  bool applies_deletes() const;
};
// Nullopt if `path` is not a dataset. Takes no lock.
std::optional<DatasetSummary> read_dataset_summary(io::FileSystem& files, const std::string& path);

struct DatasetFile {
  std::string partition;
  std::string name;
  bool hidden = false;  // it is in the directory of hidden rows

  friend bool operator==(const DatasetFile&, const DatasetFile&) = default;
};

// The files that readers see. Takes no lock.
Result<std::vector<DatasetFile>> list_dataset_files(io::FileSystem& files, const std::string& path);

class DatasetDirectory {
 public:
  // Opens or creates the dataset and locks it. Errors: EEXIST if the directory has other content
  // and no dataset; locked; invalid_argument if the dataset has rows and was written with other
  // options.
  static Result<DatasetDirectory> open(io::FileSystem& files, io::Environment& environment,
                                       const std::string& path, std::uint64_t options);
  // Only locks the dataset, so that the caller can replace it. EEXIST if the directory has a link
  // or a special file, which copy_foreign_files() could not keep.
  static Result<DatasetDirectory> lock_to_replace(io::FileSystem& files,
                                                  io::Environment& environment,
                                                  const std::string& path);

  const DatasetState& state() const { return state_; }
  // Adds the file of one partition ("day=.../collection=...") to the next commit.
  Result<void> add(const std::string& partition, std::string_view content, bool hidden = false);
  // Names the directory of the hidden files, and removes the uncommitted ones. Call it before
  // add().
  Result<void> attach_hidden(const std::string& path);
  // Durably creates or removes the empty file `_varve.NAME`.
  Result<void> set_note(const std::string& name, bool present);
  bool has_note(const std::string& name) const;
  // Lets add() take the same partitions again for the same commit.
  void next_files() { rounds_ += std::exchange(has_files_, false) ? 1 : 0; }
  // The next commit also switches to these options, which have this --until or none.
  Result<void> change_options(std::uint64_t options, std::optional<std::int64_t> until_us);
  // Nobody reads the dataset yet, so files may be written inside it.
  void stage_inside() { outside_ = nullptr; }
  // Completes the commit, which may have no files. `state.options` and `state.commits` are ignored.
  Result<void> commit(DatasetState state);
  // Durable. Call it before the commit that passes the gap.
  Result<void> record_gap(const model::Gap& gap);

  DeletesPlace deletes_place() const { return deletes_.value_or(DeletesPlace()); }
  // Atomic and durable. From the first call on, DatasetSummary::applies_deletes() is true.
  Result<void> move_deletes_place(const DeletesPlace& place);
  // Durably copies what other programs have put into the directory to the one that will replace it.
  Result<void> copy_foreign_files(DatasetDirectory& to) const;

  // The files; after commit(), all are committed. Each change of one is atomic and durable.
  Result<std::vector<DatasetFile>> files() const;
  Result<std::unique_ptr<io::File>> open_file(const DatasetFile& file) const;
  Result<void> replace(const DatasetFile& file, std::string_view content);
  Result<void> remove(const DatasetFile& file);
  const std::string& root_of(const DatasetFile& file) const {
    return file.hidden ? hidden_path_ : path_;
  }

 private:
  DatasetDirectory(io::FileSystem& files, io::Environment& environment, std::string path)
      : files_(&files), environment_(&environment), path_(std::move(path)) {}
  Result<void> lock();
  Result<void> load(std::uint64_t options);
  void open_outside();
  Result<void> publish(const DatasetFile& file, std::string_view content, bool replaces);
  Result<void> remove_left_over();
  Result<void> move_marker(const DatasetState& state);

  io::FileSystem* files_;
  io::Environment* environment_;
  std::string path_;
  std::string hidden_path_;
  std::unique_ptr<io::Directory> root_;
  std::unique_ptr<io::File> lock_;
  DatasetState state_;
  std::optional<DeletesPlace> deletes_;
  std::unique_ptr<io::Directory> outside_;  // the parent; null if files are staged inside
  std::string outside_name_;
  // Of the next commit.
  std::vector<DatasetFile> left_over_;  // by an earlier run, and not yet replaced
  std::uint64_t options_ = 0;
  std::string until_name_;
  std::uint64_t rounds_ = 0;  // earlier calls of next_files() that had files
  bool has_files_ = false;
};

}  // namespace varve::output
