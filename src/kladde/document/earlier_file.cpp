// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/document/earlier_file.hpp"

#include <algorithm>
#include <cerrno>
#include <tuple>

#include "io/access.hpp"
#include "io/hard_link.hpp"
#include "io/modified_time.hpp"
#include "io/publish.hpp"
#include "io/take_after.hpp"
#include "io/warn.hpp"
#include "kladde/document/heap.hpp"
#include "kladde/read/reader.hpp"

namespace varve::kladde::detail {

namespace {

constexpr std::int64_t k_second_ns = 1'000'000'000;
// Arbitrary, and a multiple of the 100 ns that some file systems count in.
constexpr std::int64_t k_kept_fraction_ns = 1'470'300;

constexpr std::string_view k_earlier_mark = "varve:earlier";

std::string earlier_name(const std::string& name) { return "." + name + ".earlier"; }

std::string staged_copy_name(const std::string& name) { return earlier_name(name) + ".tmp"; }

// Where the time cannot be set, the mark is the only sign.
void set_kept_time(io::File& file, const io::FileIdentity& document) {
  std::ignore = io::set_modified_time(
      file, document.modified_ns / k_second_ns * k_second_ns + k_kept_fraction_ns);
}

Result<void> copy_as_earlier_file(io::Directory& directory, const std::string& name,
                                  const io::File& document, const io::FileIdentity& identity) {
  constexpr std::uint64_t k_max_piece_bytes = std::uint64_t{1} << 20;
  VARVE_ASSIGN(auto staged, io::StagedFile::create(directory, staged_copy_name(name)));
  VARVE_TRY(io::take_after(staged.file(), directory, name, io::MadeFor::writing));
  base::Bytes piece;
  for (std::uint64_t at = 0; at < identity.size_bytes; at += piece.size()) {
    piece.resize(std::min(identity.size_bytes - at, k_max_piece_bytes));
    VARVE_ASSIGN(const std::size_t got, document.read_at(piece, at));
    if (got != piece.size()) {
      return changed_while_read(document, at);
    }
    VARVE_TRY(staged.file().write_at(piece, at));
  }
  set_kept_time(staged.file(), identity);
  return staged.publish(earlier_name(name), io::Replace::no_under_lock);
}

Result<void> link_or_copy(io::Directory& directory, const std::string& name, io::File& document) {
  VARVE_ASSIGN(const io::FileIdentity identity, document.identity());
  set_kept_time(document, identity);
  VARVE_TRY(document.sync());
  auto linked = io::hard_link(directory, name, directory, earlier_name(name));
  if (linked) {
    return directory.sync();
  }
  if (linked.error().system_errno == EEXIST) {
    return linked;
  }
  return copy_as_earlier_file(directory, name, document, identity);
}

// False if the file is open for writing elsewhere.
Result<bool> is_unwritten(io::File& earlier, const TypeTable& stored) {
  if (const auto locked = earlier.lock(io::LockKind::shared); !locked) {
    if (locked.error().code == ErrorCode::locked) {
      return false;
    }
    return std::unexpected(locked.error());
  }
  VARVE_ASSIGN(const io::FileIdentity identity, earlier.identity());
  if (identity.modified_ns % k_second_ns == k_kept_fraction_ns) {
    return true;
  }
  const std::string mark = earlier_mark_of(earlier);
  return mark != k_earlier_mark && std::ranges::count(stored, mark, &Type::name) != 0;
}

}  // namespace

std::string earlier_mark_of(const io::File& file) {
  std::string mark(k_earlier_mark);
  const auto slots = read_slots(file);
  const auto identity = file.identity();
  // A corrupt header may have been the newer one.
  if (!slots || !identity || !slots->slot[0].valid() || !slots->slot[1].valid()) {
    return mark;
  }
  const Slot& slot = slots->slot[*slots->governing];
  PageReader pages(file, identity->size_bytes / k_page_bytes);
  JournalWalker walker(pages, slot.header.epoch + 1, slot.header.journal_pointer, k_page_bytes);
  const auto first = walker.next();
  if (!first || *first || walker.went_on() ||
      walker.stop_reason() == StopReason::transaction_over_memory) {
    return mark;
  }
  return mark + "," + std::to_string(slot.header.epoch) + "," + std::to_string(slot.stored_crc);
}

Result<void> remove_earlier_file(io::Directory& directory, const std::string& name,
                                 const TypeTable& stored) {
  if (directory.identity_of(staged_copy_name(name))) {
    VARVE_TRY(directory.remove_file(staged_copy_name(name)));  // a conversion was killed
  }
  const std::string kept = earlier_name(name);
  const auto found = directory.identity_of(kept);
  if (!found) {
    // The name of the document may be too long to have an earlier file.
    const int reason = found.error().system_errno;
    if (reason == ENOENT || reason == ENAMETOOLONG) {
      return {};
    }
    return std::unexpected(found.error());
  }
  VARVE_ASSIGN(const io::FileIdentity document, directory.identity_of(name));
  if (found->same_object(document)) {
    return directory.remove_file(kept);  // a conversion has failed after linking it
  }
  if (found->type == io::FileType::regular) {
    VARVE_ASSIGN(const auto earlier, directory.open_file(kept, io::OpenMode::read));
    VARVE_ASSIGN(const bool is_spare, is_unwritten(*earlier, stored));
    if (is_spare) {
      return directory.remove_file(kept);
    }
  }
  io::warn(directory.path() + "/" + kept,
           "this file may have been written to since a conversion kept it, so it stays, with any "
           "erased values; delete it, or later conversions cannot keep their earlier file");
  return {};
}

Result<void> keep_earlier_file(io::Directory& directory, const std::string& name,
                               io::File& document) {
  auto kept = link_or_copy(directory, name, document);
  if (!kept && kept.error().system_errno != EEXIST) {  // remove_earlier_file() has warned of that
    io::warn(directory.path() + "/" + earlier_name(name),
             "the document could not be kept as it was before its conversion, so a rollback needs "
             "a backup: " +
                 kept.error().message);
  }
  return kept;
}

Error with_rollback_advice(Error refusal, io::FileSystem& files, const std::string& path,
                           const StoreOptions& options,
                           const std::function<bool(const std::string&)>& can_open) {
  if (refusal.reason != k_schema_mismatch && refusal.reason != k_unknown_version) {
    return refusal;
  }
  const std::string target = io::resolve_last_component(files, path);
  const std::string name = io::split_path(target).name;
  const std::string kept = target.substr(0, target.size() - name.size()) + earlier_name(name);
  // Without a mark, the file belongs to a deleted document of the same name.
  const auto is_mark = [](const Type& type) { return type.name.starts_with(k_earlier_mark); };
  if (files.identity_of(kept) && can_open(kept) &&
      std::ranges::any_of(readable_schema(files, path, options), is_mark)) {
    // First, because the refusal's own advice, a step, would lock out both releases.
    refusal.message =
        "this program can open " + kept +
        ", the document from before its last conversion. To roll back, stop the document's other "
        "programs, save a copy of the document, copy that hidden file over the document, and "
        "delete "
        "the hidden file. Only the saved copy then has the later changes. If you are not rolling "
        "back: " +
        refusal.message;
  }
  return refusal;
}

}  // namespace varve::kladde::detail
