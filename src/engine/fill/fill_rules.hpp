// SPDX-License-Identifier: MIT OR Apache-2.0
// What a format contributes to `salvage --fill-from` (fill.hpp): which files of a copy correspond
// to the store's, how to recognise an intact unit, and any proof of its own.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "base/bytes.hpp"
#include "engine/fill/overlay.hpp"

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
  enum Proof : std::uint8_t {
    checked,   // the store's other files refuse any other content
    identity,  // the same, and an intact one that differs shows another store
    constant,  // it never changes, so a record that both logs have proves it
    changing,  // a copy may be out of date, so only a single wrong byte is proven
  };
  std::string file;
  Proof proof = constant;
  std::string from = {};  // empty: the same name
  // Set for a file that no writer removes, and whose older content is better than none. It is then
  // put back if it is missing, with this note.
  std::string_view if_missing = {};
};

// What is wrong with the store, as far as it has been filled.
struct FillSurvey {
  Result<SalvageReport> report;   // of a dry run
  std::vector<Finding> findings;  // of that run
  std::vector<Finding> faults;    // its errors and warnings, and those of a quick `verify`
  std::set<std::string> damaged;  // the files with an error or a loss
};

// Bytes that a copy has for the store, or a reason why it has none.
struct Offer {
  std::string file;
  std::string from;  // the path of the copy's file
  Patch patch = {};  // without `read`, the offer cannot be taken
  std::uint64_t records = 0;
  std::string doubt = {};   // why it is not proven; empty if it is
  std::string note = {};    // what the user should do after it is taken
  bool is_end = false;      // of an archive, which may have lost still later rows
  bool is_useless = false;  // a restore of this copy would not bring the records back either
};

// The comparison of the store with one copy.
struct FillWork {
  io::FileSystem& files;  // shows what has been filled so far
  const std::string& store;
  io::FileSystem& copy_files;
  const std::string& copy;
  const SalvageRequest& request;
  const FillSurvey& survey;
  std::vector<Offer> offers = {};

  Result<FileWindow> in_store(const std::string& file) const;
  Result<FileWindow> in_copy(const std::string& file) const;
  // The segments of `folder` in the store and `copy_folder` in the copy, paired by name, in order.
  // A folder is empty, or ends with a slash.
  Result<std::vector<LogFile>> pair_by_name(const std::string& folder,
                                            const std::string& copy_folder,
                                            bool (*is_segment)(std::string_view)) const;
};

struct FillRules {
  // In log order.
  Result<std::vector<LogFile>> (*log_files)(const FillWork& work) = nullptr;
  Result<std::optional<FillUnit>> (*unit_at)(FileWindow& file, std::uint64_t offset) = nullptr;
  Result<std::vector<SideFile>> (*side_files)(const FillWork& work) = nullptr;
  // Adds to or changes the offers from the log's units.
  Result<void> (*prove_more)(FillWork& work) = nullptr;
  // False if closed files are rewritten, so that an equal record says nothing of earlier files.
  bool later_files_prove = true;
  // The option with which a salvage finds every intact record.
  std::string_view thorough_option = {};
  // The findings, separated by spaces, about checks that cover a whole file.
  std::string_view covering_checks = {};
  // Sentences on what a clean store may have lost without a trace.
  std::string_view blind_spots = {};
  // The consequences, separated by spaces, that stay even if the other files are written anew.
  std::string_view lasting_harms = {};
  // Whether a record has neither number nor time, so that two histories can both have it.
  bool records_repeat = false;
  // Changes the offer of a whole side file (engine/backup/side_files.hpp), where the store's
  // damaged one may have more than the copy's. An offer without `read` is dropped.
  Result<void> (*fit_side_file)(const FillWork& work, Offer& offer) = nullptr;
};

inline constexpr const char* k_no_witness =
    "no later record is the same in both, so the copy may be of another history";
inline constexpr const char* k_other_records = "the copy has other records than the store";
inline constexpr const char* k_other_checksum =
    "a damaged record has another checksum than the copy's, which may be of another history";
inline constexpr const char* k_copy_is_damaged = "the copy is damaged too";

// A missing file is damage; any other error of the system says nothing about the store.
bool stops_the_fill(const Error& error);

// `file` is empty for a store of one file.
std::string path_in(const std::string& store, const std::string& file);

// Whether the store's damaged bytes are those of the unit `good` at `offset`: they still have its
// checksum, or differ in nothing else.
Result<bool> is_same_unit(FileWindow& store, FileWindow& good, std::uint64_t offset,
                          const FillUnit& unit);

// Adds the offers for the damaged and missing files among `logs`.
Result<void> compare_logs(const FillRules& rules, std::span<const LogFile> logs, FillWork& work);
// Whether the two logs have a record in common, and none that differs before it.
Result<bool> share_a_record(const FillRules& rules, std::span<const LogFile> logs, FillWork work);

}  // namespace varve::model
