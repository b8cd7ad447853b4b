// SPDX-License-Identifier: MIT OR Apache-2.0
// The note is one line, with "-" if no original was kept:
//
//   varve-placed-1 BIRTH REPAIR CRC-32
#include "store/backup/placement.hpp"

#include <fmt/format.h>

#include <cstdint>
#include <optional>
#include <string_view>
#include <tuple>
#include <vector>

#include "base/whole_number.hpp"
#include "engine/backup/catalogue_check.hpp"
#include "engine/backup/copy_catalogue.hpp"
#include "engine/backup/replacement_marks.hpp"
#include "io/join.hpp"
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
  if (words.size() != 3 || words[0] != k_placement_tag) {
    return std::nullopt;
  }
  return model::ReplacementMarks{base::whole_number<std::uint64_t>(words[1]).value_or(0),
                                 words[2] == "-" ? "" : words[2]};
}

Result<void> write_placement(const Format& format, io::FileSystem& files,
                             const std::string& origin) {
  VARVE_ASSIGN(const auto marks, model::read_marks(format.descriptor().entries, files, origin));
  if (marks.birth == 0) {
    return {};
  }
  return model::write_checked_note(
      files, origin, placement_path(origin),
      fmt::format("{} {} {}", k_placement_tag, marks.birth,
                  marks.last_repair.empty() ? "-" : marks.last_repair));
}

}  // namespace

void note_placement(const Format& format, io::FileSystem& files, const std::string& store) {
  std::ignore = write_placement(format, files, model::absolute_origin(files, store));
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
