// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/drivers/database.hpp"

#include <utility>
#include "base/format.hpp"
#include "base/in_quotes.hpp"
#include "base/json_writer.hpp"
#include "encoders/column_traits.hpp"
#include "store/change_feed.hpp"

namespace varve::database {

Result<Database::Texts> first_column(Result<Database::Rows> rows) {
  VARVE_ASSIGN(Database::Rows found, std::move(rows));
  Database::Texts values;
  values.reserve(found.size());
  for (Database::Texts& row : found) {
    values.push_back(std::move(row.front()));
  }
  return values;
}

Result<Database::Texts> Database::run(const std::string& statement, const Texts& parameters) {
  return first_column(query(statement, parameters));
}

Result<Database::Texts> Database::for_keys(const std::string& statement,
                                           std::span<const std::string> keys) {
  return first_column(query_keys(statement, keys));
}

Result<std::unique_ptr<BackgroundStatement>> Database::launch(const std::string& /*statement*/) {
  return fail(ErrorCode::unsupported, "database", "this database has only one writer at a time");
}

Result<std::optional<Error>> try_if_allowed(Database& database,
                                            const std::function<Result<void>()>& step) {
  VARVE_TRY(database.run("savepoint varve"));
  const Result<void> done = step();
  if (!done && failure_of(done.error()) != Failure::lasting) {
    return std::unexpected(done.error());
  }
  if (!done) {
    VARVE_TRY(database.run("rollback to varve"));
  }
  VARVE_TRY(database.run("release varve"));
  return done ? std::nullopt : std::optional(done.error());
}

std::string SqlTable::column_list() const {
  std::string text;
  for (const SqlColumn& column : columns) {
    base::append_in_quotes(text.append(text.empty() ? "" : ", "), column.name);
  }
  return text;
}

std::string SqlRow::key() const {
  std::string scratch;
  return std::string(stored_key(batch->columns.front().bytes(row), scratch));
}

std::uint64_t SqlRow::seq() const {
  return batch->columns[store::k_feed_seq].value<std::uint64_t>(row);
}

Failure failure_of(const Error& error) {
  const bool passes = error.reason == k_database_full || error.reason == k_broken_trigger ||
                      (error.code == ErrorCode::locked && error.reason != k_second_exporter);
  return error.reason == k_rejected_row       ? Failure::bad_row
         : error.reason == k_lost_transaction ? Failure::lost_transaction
         : passes                             ? Failure::unavailable
                                              : Failure::lasting;
}

void blame_trigger(Error& error, std::string_view trigger) {
  error.reason = k_broken_trigger;
  error.message = base::format(
      "the trigger {} is broken: {}; correct or drop it, and the tables catch up from the archive",
      trigger, error.message);
}

std::string_view stored_key(std::string_view key, std::string& scratch) {
  if (!key.contains('\0')) {
    return output::as_valid_utf8(key, scratch);
  }
  scratch.clear();
  base::append_json_bytes(scratch, base::as_bytes(key));
  return scratch;
}

}  // namespace varve::database
