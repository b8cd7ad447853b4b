// SPDX-License-Identifier: MIT OR Apache-2.0
// The note is one line, with "-" if no original was kept:
//
//   varve-placed-1 BIRTH REPAIR CRC-32
#include "store/backup/placement.hpp"

#include <fmt/format.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <tuple>
#include <vector>

#include "base/bytes.hpp"
#include "base/checksum.hpp"
#include "base/whole_number.hpp"
#include "base/words.hpp"
#include "engine/backup/catalogue_check.hpp"
#include "engine/backup/copy_catalogue.hpp"
#include "engine/backup/replacement_marks.hpp"
#include "io/access.hpp"
#include "io/join.hpp"
#include "model/descriptor.hpp"

namespace varve::store {

namespace {

constexpr std::size_t k_max_placement_bytes = 128;

// The suffix makes it a disposable side file where stores are nested, as tenants are.
std::string placement_name(const std::string& store_name) {
  return '.' + store_name + ".varve-placed.varve-history";
}

std::string placement_text(const model::ReplacementMarks& marks) {
  const std::string line = fmt::format("varve-placed-1 {} {}", marks.birth,
                                       marks.last_repair.empty() ? "-" : marks.last_repair);
  return fmt::format("{} {:08x}\n", line, base::crc32(base::as_bytes(line)));
}

std::optional<model::ReplacementMarks> read_placement(io::FileSystem& files,
                                                      const std::string& origin) {
  const io::SplitPath split = io::split_path(origin);
  const std::string path = io::join(split.parent, placement_name(split.name));
  const auto identity = files.identity_of(path);
  if (!identity || identity->type != io::FileType::regular) {
    return std::nullopt;
  }
  const auto file = files.open_file(path, io::OpenMode::read);
  std::array<std::byte, k_max_placement_bytes> bytes{};
  const std::size_t length = file ? (*file)->read_at(bytes, 0).value_or(0) : 0;
  const std::string_view text = base::as_text(std::span(bytes).first(length));
  const std::vector<std::string> words = base::split_words(text);
  if (words.size() != 4) {
    return std::nullopt;
  }
  model::ReplacementMarks marks{base::whole_number<std::uint64_t>(words[1]).value_or(0),
                                words[2] == "-" ? "" : words[2]};
  if (placement_text(marks) != text) {
    return std::nullopt;
  }
  return marks;
}

Result<void> write_placement(const Format& format, io::FileSystem& files,
                             const std::string& origin) {
  VARVE_ASSIGN(const auto marks, model::read_marks(format.descriptor().entries, files, origin));
  if (marks.birth == 0) {
    return {};
  }
  const io::SplitPath split = io::split_path(origin);
  const std::string name = placement_name(split.name);
  VARVE_ASSIGN(const auto parent, files.open_directory(split.parent));
  // It needs no staging name, because a torn note counts as none.
  std::ignore = parent->remove_file(name);
  VARVE_ASSIGN(const auto file, parent->open_file(name, io::OpenMode::create_exclusive));
  if (auto access = io::access_of(*parent, split.name)) {
    access->mode &= 0666U;
    io::set_access(*file, *access);  // the next repair may run as the store's owner
  }
  VARVE_TRY(file->write_at(base::as_bytes(placement_text(marks)), 0));
  VARVE_TRY(file->sync());
  return parent->sync();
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
