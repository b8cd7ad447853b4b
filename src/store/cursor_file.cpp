// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/cursor_file.hpp"

#include <tuple>
#include <utility>

#include "base/bytes.hpp"
#include "io/publish.hpp"
#include "io/take_after.hpp"

namespace varve::store {

namespace {

// Release 0.9 kept the landmark in a second line, as the cursor after that record.
std::optional<model::Cursor> parse_cursor_file(std::string_view text) {
  const std::size_t line_end = text.find('\n');
  auto cursor = model::Cursor::parse(text.substr(0, line_end));
  if (!cursor || line_end == std::string_view::npos) {
    return cursor;
  }
  const auto record = model::Cursor::parse(text.substr(line_end + 1));
  if (!record) {
    return std::nullopt;
  }
  cursor->landmark = model::Landmark::of(record->last.value_or(0), record->fingerprint.value_or(0));
  return cursor;
}

}  // namespace

Result<CursorFile> CursorFile::open(io::FileSystem& files, const std::string& path) {
  constexpr std::size_t k_max_bytes = 4096;
  const io::SplitPath place = io::split_path(path);
  CursorFile file;
  file.name_ = place.name;
  VARVE_ASSIGN(file.directory_, files.open_directory(place.parent));
  VARVE_ASSIGN(file.lock_, file.directory_->open_file(place.name, io::OpenMode::create));
  const Result<void> locked = file.lock_->lock(io::LockKind::exclusive);
  VARVE_ASSIGN(const bool is_current, file.lock_->is_at_path());
  if (!is_current || (!locked && locked.error().code == ErrorCode::locked)) {
    return fail(ErrorCode::locked, "cursor-file",
                "another process uses this cursor file; give each reader its own", path);
  }
  VARVE_TRY(locked);
  std::string text(k_max_bytes, ' ');
  VARVE_TRY(file.lock_->read_at(std::as_writable_bytes(std::span(text)), 0));
  text.erase(text.find_last_not_of(" \r\n") + 1);
  file.cursor_ = parse_cursor_file(text);
  if (!file.cursor_ && !text.empty()) {
    return fail(ErrorCode::invalid_argument, "cursor-file",
                "this file does not contain a cursor; name a new file, and the start with --from",
                path);
  }
  return file;
}

Result<void> CursorFile::save(const model::Cursor& cursor) {
  if (cursor_ == cursor) {
    return {};
  }
  const std::string staging = "." + name_ + ".tmp";
  std::ignore = directory_->remove_file(staging);  // of a killed run; if it stays, creating fails
  VARVE_ASSIGN(auto staged, io::StagedFile::create(*directory_, staging));
  VARVE_ASSIGN(auto lock, directory_->open_file(staging, io::OpenMode::read_write));
  VARVE_TRY(lock->lock(io::LockKind::exclusive));
  VARVE_TRY(io::take_after(staged.file(), *directory_, name_, io::MadeFor::writing));
  const std::string text = cursor.text() + '\n';
  VARVE_TRY(staged.file().write_at(base::as_bytes(text), 0));
  VARVE_TRY(staged.publish(name_, io::Replace::yes));
  lock_ = std::move(lock);
  cursor_ = cursor;
  return {};
}

}  // namespace varve::store
