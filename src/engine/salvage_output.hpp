// SPDX-License-Identifier: MIT OR Apache-2.0
// The writing half of `varve salvage`, the same for every format: a place to put the new store
// together, lost+found, and the receipt. Everything appears under its name at the end or not at
// all.
//
//   TARGET                         the new store, as the format writes it at store_path()
//   TARGET.lost+found/             (or TARGET/lost+found/, where the store is a directory whose
//                                  format minds no company)
//     salvage.json                 the receipt, varve.salvage/1
//     NAME, NAME.json              raw bytes, and where they come from
//     files/PATH                   whole files of the source that the new store cannot contain
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "engine/files/staging_directory.hpp"
#include "engine/files/tree_walk.hpp"
#include "varve/file_system.hpp"
#include "varve/json.hpp"
#include "varve/salvage.hpp"

namespace varve::model {

enum class LostAndFound : std::uint8_t { beside, inside };

// Fills the span with the source's bytes from the offset on, or fails.
using ReadAt = std::function<Result<void>(std::span<std::byte>, std::uint64_t offset)>;
// Of a file, which outlives it. ErrorCode::locked, reason "changed", if it is shorter by now.
ReadAt reader_of(const io::File& file);
// Reads all but the holes, to learn whether the disk can.
Result<void> read_all_data(const io::File& file);

// Unless it was published, destroying it removes what was written.
class SalvageOutput {
 public:
  // Errors: ErrorCode::io with EEXIST if there is anything at the target or its lost+found.
  static Result<SalvageOutput> begin(io::FileSystem& files, io::Environment& environment,
                                     const std::string& target, LostAndFound where);

  // Where the format makes the new store: nothing is there yet.
  std::string store_path() const;
  // lost+found of the target, by the name that it will have.
  const std::string& lost_and_found() const { return lost_and_found_; }

  // Contains the new store and lost+found until they are published.
  io::Directory& staging() { return staging_->directory(); }

  // A new file in lost+found.
  Result<std::unique_ptr<io::File>> create(const std::string& name);
  // Copies [offset, offset+length) of what `read` reads to lost+found as `name`, with a sidecar of
  // `about` and the bytes' SHA-256.
  Result<void> save(const ReadAt& read, std::uint64_t offset, std::uint64_t length,
                    const std::string& name, Json about);
  // Writes the receipt and lets everything appear. Nothing may hold the new store open.
  Result<void> publish(const SalvageReport& report);

 private:
  SalvageOutput() = default;
  Result<void> write_text(const std::string& name, const Json& json);

  std::string lost_and_found_;
  LostAndFound where_ = LostAndFound::beside;
  std::unique_ptr<StagingDirectory> staging_;
  std::unique_ptr<io::Directory> lost_;
};

// A repair in place names the files in which its dry run found no fault. Where no writer changes
// such a file any more, the new store may share it with the original, which saves its space.
void allow_sharing(SalvageRequest& request, const std::string& file);
bool may_share(const SalvageRequest& request, const std::string& file);

// A range of a source file, with no records in it.
SalvageRange make_range(std::string file, std::uint64_t offset, std::uint64_t length,
                        std::string_view unit, Fate fate = Fate::kept, std::string reason = {});

// Adds the range to the report and, unless `output` is null (a dry run), saves its bytes in
// lost+found as STEM.bin.
Result<void> save_range(SalvageOutput* output, SalvageReport& report, const ReadAt& read,
                        const std::string& stem, SalvageRange range);
// The same for a range of `file` that may contain long holes, which are listed but not saved. Each
// part between them is saved as STEM-at-OFFSET.bin.
Result<void> save_sparse_range(SalvageOutput* output, SalvageReport& report, const io::File& file,
                               const ReadAt& read, const std::string& stem,
                               const SalvageRange& range);

// Lines for one file of lost+found, which comes to be with the first of them.
class LineFile {
 public:
  explicit LineFile(std::string name) : name_(std::move(name)) {}
  const std::string& name() const { return name_; }
  // Where lines are added; flush() now and then.
  std::string& text() { return text_; }
  Result<void> flush(SalvageOutput& output);
  // Flushes, and makes it durable.
  Result<void> finish(SalvageOutput& output);

 private:
  std::string name_;
  std::string text_;
  std::unique_ptr<io::File> file_;
  std::uint64_t size_ = 0;
};

// Decides what becomes of every byte of the source; with an output it also puts it there. It is
// called once to look where the request is a rehearsal or limits the loss, and once to write; the
// second time the sink takes nothing.
using SalvagePass = std::function<Result<SalvageReport>(SalvageOutput*, FindingSink&)>;

// What a store's directory contains besides its log. A file with a range in the report is skipped.
struct OtherFiles {
  const io::Directory* root = nullptr;  // null for a store of one file
  TreeSurvey survey = {};

  // As survey_tree(). Unreadable entries are left behind and an earlier lost+found is set aside.
  // `root` must outlive the result.
  static Result<OtherFiles> find(const io::Directory& root, const TreeRule& rule);
};

// The course of a salvage: looks, refuses what would lose too much, writes, publishes. The report's
// detail lists the other files as "copied_files", "saved_files" and "left_behind".
Result<SalvageReport> salvage_with(io::FileSystem& files, const SalvageRequest& request,
                                   LostAndFound where, const OtherFiles& others,
                                   FindingSink& findings, const SalvagePass& pass);

}  // namespace varve::model
