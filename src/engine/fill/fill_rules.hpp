// SPDX-License-Identifier: MIT OR Apache-2.0
// What a format contributes to `salvage --fill-from` (fill.hpp): which files of a copy correspond
// to the store's, how to recognise an intact unit, and any proof of its own.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/bytes.hpp"
#include "engine/fill/overlay.hpp"
#include "engine/fill/survey.hpp"

namespace varve::model {

// The bytes of a file, which stays open as long as `read` or a copy of it exists.
struct FileBytes {
  std::uint64_t size = 0;
  ReadAt read = {};  // empty if the file is missing

  static Result<FileBytes> open(io::FileSystem& files, const std::string& path);
};

// Reads a file in pieces, for a caller that mostly moves forward.
class FileWindow {
 public:
  FileWindow(FileBytes bytes, std::uint64_t max_unit_bytes)
      : file(std::move(bytes)), max_bytes(max_unit_bytes) {}
  // Shorter where the file ends, and empty if it would exceed `max_bytes`. Valid until the next
  // call.
  Result<base::ByteSpan> at(std::uint64_t offset, std::uint64_t length);

  const FileBytes file;
  const std::uint64_t max_bytes;

 private:
  base::Bytes held_;
  std::uint64_t held_offset_ = 0;
};

// A part of a log file that passes its own checks.
struct FillUnit {
  enum Kind : std::uint8_t {
    witness,      // records, or a footer that describes them: no other history has the same
    plain,        // a header or an empty block, which says nothing about the history
    seal,         // a header that was written with the footer, and is taken only with it
    open_header,  // the header of a file that has no footer yet
    end,          // marks the end of the records, and is overwritten unless the file is closed
  };
  Kind kind = witness;
  std::uint64_t length = 0;
  std::uint64_t records = 0;
  std::uint64_t check_offset = 0;  // in the file: the checksum that covers the unit
  std::uint64_t check_bytes = 0;
  // The length of a header that begins with the checksum; 0 if the unit has no such header.
  std::uint64_t head_bytes = 0;
};

// One file of the store's log, which may be missing, and its counterpart.
struct LogFile {
  std::string file;       // relative to the store
  std::string from = {};  // relative to the copy; empty if that has no counterpart
  bool closed = false;    // the copy's log continues in another file
  std::uint64_t shared_bytes = UINT64_MAX;  // the store records that the histories part here
  std::uint64_t full_bytes = 0;             // a filled file is extended to this length
  std::function<Result<FileBytes>()> rebuild = {};  // if set, it is read instead of `from`
};

// A small file that is taken whole, if the store has fewer faults with it.
struct SideFile {
  enum Kind : std::uint8_t {
    checked,   // the store's other files refuse any other content
    identity,  // the same, and an intact one that differs shows another store
    constant,  // it never changes, so a record that both logs have proves it
    changing,  // a copy may be out of date, so only a single wrong byte is proven
  };
  std::string file;
  Kind kind = constant;
  std::string from = {};  // empty: the same name
};

// Whether a copy's bytes are those that the store has lost, or why that is in doubt.
enum class Proof : std::uint8_t {
  proven,
  no_witness,           // no later record is the same in both
  other_records,        // the copy is of another history
  other_records_later,  // the same, from a later place in the file on
  other_checksum,       // the damaged record's surviving checksum is not the copy's
  copy_is_damaged,
  copy_lacks_part,
  copy_is_unusable,  // see Offer::error
  fails_checks,      // those of the store, once the bytes are in place
  may_have_changed,  // this and the next three are about side files
  no_common_record,
  not_continued,
  may_revive_records,  // a segment from before a compaction, whose later deletions are lost
  may_have_expired,
  page_may_be_reused,
};
// For the user; empty for `proven` and `copy_is_unusable`.
std::string_view doubt_text(Proof proof);

// Bytes that a copy has for the store, or a reason why it has none.
struct Offer {
  std::string file;
  std::string from;  // the path of the copy's file
  Patch patch = {};  // without `read`, the offer cannot be taken
  std::uint64_t records = 0;
  Proof proof = Proof::proven;
  std::string error = {};         // why the copy is unusable
  std::string note = {};          // what the user should do after it is taken
  bool is_end = false;            // of an archive, which may have lost still later rows
  bool lacks_seal = false;        // of an archive's inner segment, which a salvage must seal
  bool is_useless = false;        // a restore of this copy would not bring the records back either
  bool may_undo_intent = false;   // an operator may have changed this file since the copy
  bool loses_gap_bounds = false;  // a list of gaps has a damaged line that the copy cannot mend
  bool loses_newer_gaps = false;  // that list is gone, and may have grown since the copy
  std::string copy = {};          // the copy's store; set when the offer is taken or declined

  bool is_proven() const { return proof == Proof::proven; }
};

// The comparison of the store with one copy.
struct FillWork {
  io::FileSystem& files;  // shows what has been filled so far
  const std::string& store;
  io::FileSystem& copy_files;
  const std::string& copy;
  const SalvageRequest& request;
  const FillSurvey& survey;  // of the store, as far as it has been filled
  std::vector<Offer> offers = {};

  Result<FileWindow> in_store(const std::string& file) const;
  Result<FileWindow> in_copy(const std::string& file) const;
  // The segments of `folder` in the store and `copy_folder` in the copy, paired by name, in order.
  // A folder is empty, or ends with a slash.
  Result<std::vector<LogFile>> pair_by_name(const std::string& folder,
                                            const std::string& copy_folder,
                                            bool (*is_segment)(std::string_view)) const;
};

// What must change in a store's side files because of what a fill has taken.
struct Amendments {
  std::map<std::string, Patch> patches;  // by the file's path in the store
  std::optional<Consequence> consequence;
};

// An implementation has no state, and lives as long as the program. An error for which
// stops_the_fill() is false rejects only the copy at hand; with ErrorCode::invalid_argument, a
// restore of that copy is not offered either.
struct FillRules {
  // Adds the offers for the damaged and missing parts of the log.
  virtual Result<void> make_offers(FillWork&) const { return {}; }
  // Whether the two logs have a record in common, and none that differs before it.
  virtual Result<bool> shares_a_record(const FillWork&) const { return false; }
  // The count that no fill may reduce.
  virtual std::uint64_t intact_records(const SalvageReport&) const { return 0; }
  // Whether the finding is about a check that covers its whole file, and so every filled byte.
  virtual bool covers_whole_file(const Finding&) const { return false; }
  // Whether the consequence stays even if the store's files are rewritten.
  virtual bool outlasts_rewrite(const Consequence&) const { return false; }

  // The side files that the log depends on. Those of engine/backup/side_files.hpp come later.
  virtual Result<std::vector<SideFile>> side_files(const FillWork&) const {
    return std::vector<SideFile>();
  }
  // Changes the offer of one of those later files, where the store's damaged one may have more than
  // the copy's. An offer without `read` is dropped.
  virtual Result<void> fit_side_file(const FillWork&, Offer&) const { return {}; }
  // Follows the last offer that is `taken`, and precedes the salvage. `work` is of that offer's
  // copy.
  virtual Result<Amendments> amend(const FillWork&, std::span<const Offer> /*taken*/) const {
    return Amendments();
  }

  // Brings the side files of the new store at `path` into line with what a fill has put there.
  virtual Result<void> finish_fill(io::FileSystem&, const std::string& /*path*/) const {
    return {};
  }

  // Reports what a quick `verify` does. It follows a dry run with the same request.
  virtual Result<void> check_quickly(const Format& format, io::FileSystem& files,
                                     const std::string& path, const SalvageRequest& request,
                                     FindingSink& findings) const;
  // A dry run of Format::recover() before a repair. It need not look for damage that a recovery
  // would not touch, since the repair reads the store anyway.
  virtual Result<WriteReport> probe_recovery(const Format& format, io::FileSystem& files,
                                             const std::string& path,
                                             const WriteRequest& dry_run) const {
    return format.recover(files, path, dry_run);
  }
  // Durably adds the empty files without which no writer starts, to the store at `path` that a
  // repair has just put there.
  virtual Result<void> prepare_for_writer(io::FileSystem&, const std::string& /*path*/) const {
    return {};
  }
  // The option with which a salvage finds every intact record, if it needs one.
  virtual std::string_view thorough_option() const { return {}; }
  // Sentences on what a clean store may have lost without a trace.
  virtual std::string_view blind_spots() const { return {}; }

 protected:
  ~FillRules() = default;
};

// Rules that offer nothing, if the format has none.
const FillRules& fill_rules_of(const Format& format);

// For a log of files that are compared unit by unit (fill_rules.cpp).
struct LogFillRules : FillRules {
  // In log order.
  virtual Result<std::vector<LogFile>> log_files(const FillWork& work) const = 0;
  // Nullopt unless an intact unit begins there.
  virtual Result<std::optional<FillUnit>> unit_at(FileWindow& file, std::uint64_t offset) const = 0;
  // Whether closed files are rewritten, so that an equal record says nothing of earlier files.
  virtual bool rewrites_closed_files() const { return false; }
  // Whether a record has neither number nor time, so that two histories can both have it.
  virtual bool repeats_records() const { return false; }

  Result<void> make_offers(FillWork& work) const override;
  Result<bool> shares_a_record(const FillWork& work) const final;
  std::uint64_t intact_records(const SalvageReport& report) const final {
    return report.kept.records + report.set_aside.records;
  }

 protected:
  ~LogFillRules() = default;
};

// `file` is empty for a store of one file.
std::string path_in(const std::string& store, const std::string& file);

// Whether the store's damaged bytes are those of the unit `good` at `offset`: they still have its
// checksum, or differ in nothing else.
Result<bool> is_same_unit(FileWindow& store, FileWindow& good, std::uint64_t offset,
                          const FillUnit& unit);

// Adds the offers for the damaged and missing files among `logs`.
Result<void> compare_logs(const LogFillRules& rules, std::span<const LogFile> logs, FillWork& work);

}  // namespace varve::model
