// SPDX-License-Identifier: MIT OR Apache-2.0
#include "query/module/scratch_database.hpp"

#include <algorithm>

#include "base/format.hpp"

namespace varve::query {

Result<void> ScratchDatabase::open(std::uint64_t cache_bytes) {
  sqlite3* opened = nullptr;
  const int code = sqlite3_open_v2(
      "", &opened, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX, nullptr);
  database_.reset(opened);
  VARVE_TRY(check(code));
  return execute(base::format("pragma journal_mode = off; pragma cache_size = -{}; begin",
                              std::min<std::uint64_t>(cache_bytes / 1024, INT32_MAX)));
}

Result<void> ScratchDatabase::check(int code) const {
  if (code == SQLITE_OK || code == SQLITE_ROW || code == SQLITE_DONE) {
    return {};
  }
  return fail(
      ErrorCode::io, "scratch",
      base::format("cannot keep {} ({}); choose another directory with --scratch-dir or TMPDIR",
                   content_, sqlite3_errmsg(database_.get())));
}

Result<Statement> ScratchDatabase::prepare(const std::string& text) const {
  sqlite3_stmt* statement = nullptr;
  VARVE_TRY(check(sqlite3_prepare_v2(database_.get(), text.c_str(), -1, &statement, nullptr)));
  return Statement(statement);
}

Result<void> ScratchDatabase::execute(const std::string& text) const {
  return check(sqlite3_exec(database_.get(), text.c_str(), nullptr, nullptr, nullptr));
}

}  // namespace varve::query
