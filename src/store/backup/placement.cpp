// SPDX-License-Identifier: MIT OR Apache-2.0
// The note is one line, with "-" if no original was kept:
//
//   varve-placed-1 BIRTH REPAIR [REVIEW] CRC-32
//
// REVIEW is a hash of the directory of backups that a repair had, and of the log's end after it.
#include "store/backup/placement.hpp"

#include <fmt/format.h>

#include <cstdint>
#include <optional>
#include <string_view>
#include <tuple>
#include <vector>

#include "base/checksum.hpp"
#include "base/whole_number.hpp"
#include "engine/backup/catalogue_check.hpp"
#include "engine/backup/copy_catalogue.hpp"
#include "engine/backup/replacement_marks.hpp"
#include "io/join.hpp"
#include "model/cursor.hpp"
#include "model/descriptor.hpp"

namespace varve::store {

namespace {

constexpr std::string_view k_placement_tag = "varve-placed-1";

// The suffix makes it a disposable side file where stores are nested, as tenants are.
std::string placement_path(const std::string& origin) {
  const io::SplitPath split = io::split_path(origin);
  return io::join(split.parent, '.' + split.name + ".varve-placed.varve-history");
}

std::optional<model::ReplacementMarks> read_placement(io::FileSystem& files,
                                                      const std::string& origin) {
  const std::vector<std::string> words = model::read_checked_note(files, placement_path(origin));
  if (words.size() < 3 || words[0] != k_placement_tag) {
    return std::nullopt;
  }
  return model::ReplacementMarks{base::whole_number<std::uint64_t>(words[1]).value_or(0),
                                 words[2] == "-" ? "" : words[2]};
}

Result<std::string> review_mark(const Format& format, io::FileSystem& files,
                                const std::string& origin, const BackupReview& review) {
  VARVE_ASSIGN(const auto view, format.open(files, origin, review.options));
  VARVE_ASSIGN(const model::LogExtent extent, model::read_extent(*view));
  VARVE_ASSIGN(const auto end, model::cursor_up_to(UINT64_MAX, extent, format, *view));
  const std::string text = fmt::format("{} {}", end && end->last ? *end->last + 1 : 0,
                                       model::absolute_origin(files, review.directory));
  return fmt::format("{:016x}", base::xxh3_64(base::as_bytes(text)));
}

Result<void> write_placement(const Format& format, io::FileSystem& files, const std::string& origin,
                             const BackupReview* review) {
  VARVE_ASSIGN(const auto marks, model::read_marks(format.descriptor().entries, files, origin));
  if (marks.birth == 0) {
    return {};
  }
  std::string line = fmt::format("{} {} {}", k_placement_tag, marks.birth,
                                 marks.last_repair.empty() ? "-" : marks.last_repair);
  if (review != nullptr) {
    line += ' ' + review_mark(format, files, origin, *review).value_or("-");
  }
  return model::write_checked_note(files, origin, placement_path(origin), line);
}

}  // namespace

void note_placement(const Format& format, io::FileSystem& files, const std::string& store,
                    const BackupReview* review) {
  std::ignore = write_placement(format, files, model::absolute_origin(files, store), review);
}

bool is_review_noted(const Format& format, io::FileSystem& files, const std::string& store,
                     const BackupReview& review) {
  const std::string origin = model::absolute_origin(files, store);
  const std::vector<std::string> words = model::read_checked_note(files, placement_path(origin));
  return words.size() == 4 && is_placement_noted(format, files, store) &&
         review_mark(format, files, origin, review) == words[3];
}

bool is_placement_noted(const Format& format, io::FileSystem& files, const std::string& store) {
  const std::string origin = model::absolute_origin(files, store);
  const auto noted = read_placement(files, origin);
  const auto now = model::read_marks(format.descriptor().entries, files, origin);
  return noted && now && noted->birth == now->birth;
}

bool is_replaced_from_outside(const Format& format, io::FileSystem& files, const std::string& store,
                              const StoreBackup& backup) {
  if (!backup.is_of_this_path || !backup.replaced_since) {
    return false;
  }
  const std::string origin = model::absolute_origin(files, store);
  const auto then = model::read_recorded_marks(files, io::split_path(backup.path).parent);
  const auto now = model::read_marks(format.descriptor().entries, files, origin);
  if (!then || !now) {
    return false;
  }
  const model::Replacements since = model::replacements_between(*then, *now);
  const auto noted = read_placement(files, origin);
  if (!since.recreated || (noted && noted->birth == now->birth)) {
    return false;
  }
  // An original explains nothing if its repair is known to have made other files than these.
  return !since.repaired || (noted && noted->last_repair >= now->last_repair);
}

}  // namespace varve::store
