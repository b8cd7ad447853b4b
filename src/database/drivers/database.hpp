// SPDX-License-Identifier: MIT OR Apache-2.0
// A connection to an application's database, with what differs between SQLite and PostgreSQL.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "varve/batch.hpp"
#include "varve/file_system.hpp"

namespace varve::database {

// Reasons of errors.
inline constexpr const char* k_rejected_row = "rejected-row";
inline constexpr const char* k_lost_transaction = "lost-transaction";
inline constexpr const char* k_second_exporter = "second-exporter";
inline constexpr const char* k_database_full = "database-full";
inline constexpr const char* k_broken_trigger = "broken-trigger";
inline constexpr const char* k_database_replaced = "database-replaced";

// PostgreSQL may refuse to index a longer key. No valid URI or DID has that length.
inline constexpr std::size_t k_max_indexed_key_bytes = 2600;

enum class Failure : std::uint8_t {
  lasting,      // such as another exporter, a missing privilege or a wrong schema
  unavailable,  // a new connection may succeed later, as after the repair of a trigger
  // Some row caused it, by its value or through a constraint or trigger. If the database has also
  // ended the transaction, Error::offset is the index of that row or key.
  bad_row,
  lost_transaction,  // by a row that the next attempt leaves out
};
Failure failure_of(const Error& error);

// varve_waiting stores these numbers, so a new type takes the next one. Switch on them without a
// default, so that the compiler finds each place that must handle it.
enum class SqlType : std::uint8_t {
  key = 0,
  text = 1,
  integer = 2,
  boolean = 3,
  time = 4,
  list = 5,
  json = 6,
};

struct SqlColumn {
  std::string name;
  SqlType type = SqlType::text;
  std::size_t field = 0;      // of the batches
  bool is_retired = false;    // the lexicon no longer has its field
  bool is_reference = false;  // to a record or an account
};

// Its first column identifies a row.
struct SqlTable {
  std::string name;
  std::vector<SqlColumn> columns = {};

  // The quoted names, separated by commas.
  std::string column_list() const;
};

struct SqlRow {
  const Batch* batch = nullptr;
  std::size_t row = 0;

  std::string key() const;    // the stored form of its first column
  std::uint64_t seq() const;  // only of a record
};

// What an insert does with a key that exists. The table is `t`, and the new row is `excluded`.
// Without a clause, the insert is a bulk load whose failure the next run() may report.
struct SqlConflict {
  std::string clause = {};
  // If given, a row for which this condition is false is not even locked, which would be a write.
  std::string differs = {};
};

// The row that a foreign key has asked for.
struct MissingParent {
  std::string target;  // ForeignKey::target()
  std::string key;     // its values as text, separated by ", "
};

struct SqlDialect {
  std::string_view (*type)(SqlType);  // its name in `create table`
  std::string_view is_key;            // after a column: it equals one of for_keys()'s keys
  std::string_view each_key;          // after `select`: a row for each of those keys
  std::string_view differs;           // an operator, for which null is a value
  std::string_view any_length;        // before the column of an index of long texts
  std::string_view repeated_texts;    // the same, if many rows may have one text
  std::string_view parameter;         // {0}: its number, {1}: its type
  // A row for each column of each foreign key: the first four members of ForeignKey, the child's
  // and the parent's column, and 1 if that is a text.
  std::string_view foreign_keys;
  // Formats and statements that take the name of a table or view.
  std::string_view add_key;           // {0}: the table, {1}: the index
  std::string_view columns_of;        // $1; no rows if it does not exist
  std::string_view indexes_of;        // $1
  std::string_view indexed_columns;   // $1; those with which an index of all its rows begins
  std::string_view table_of_index;    // $1
  std::string_view has_index;         // a row if $1 exists
  std::string_view has_type;          // a row if the column $2 of $1 was declared as $3
  std::string_view time_of;           // {0}: microseconds since 1970
  std::string_view micros_of;         // {0}: a column of times
  std::string_view notify;            // the listeners of $1, at the commit; empty if it cannot
  std::string_view schemas_with;      // the other schemas that have the index $1
  std::string_view lacks_identity;    // a row if a publication would forbid deleting from $1
  std::string_view readers_of;        // the quoted names of the other roles that may read $1
  std::string_view row_version;       // an expression that differs after another client's write
  bool changes_lock_readers = false;  // `alter table` does, until the commit
  bool replaces_views = false;        // and a view keeps the columns with which it was created
  bool has_one_writer = false;        // a transaction keeps all other clients from writing
  bool sorts_bytewise = false;        // texts do, so that those with one prefix form a range
};

// A statement that runs on a connection of its own, outside any transaction. Destroying the object
// closes that connection, which ends the statement sooner or later.
class BackgroundStatement {
 public:
  virtual ~BackgroundStatement() = default;
  // Does not wait. Fails if the statement has failed.
  virtual Result<bool> has_ended() = 0;
};

// For one thread. Long calls are interruption points, and failure_of() classifies their errors.
// Destroying the object rolls its transaction back.
class Database {
 public:
  using Texts = std::vector<std::string>;
  using Rows = std::vector<Texts>;  // a null is an empty text

  virtual ~Database() = default;
  virtual const SqlDialect& dialect() const = 0;
  virtual Result<void> begin() = 0;
  // Call it often between transactions. Behind a pooler it lets other clients have the session for
  // a moment, which ends the temporary tables, and may let another exporter in.
  virtual Result<void> share_session() { return {}; }
  // Runs one statement, in which $1, $2... appear in that order.
  virtual Result<Rows> query(const std::string& statement, const Texts& parameters = {}) = 0;
  // The same for a statement with SqlDialect::is_key. It may run once for each key.
  virtual Result<Rows> query_keys(const std::string& statement,
                                  std::span<const std::string> keys) = 0;
  // These two return only the first column.
  Result<Texts> run(const std::string& statement, const Texts& parameters = {});
  Result<Texts> for_keys(const std::string& statement, std::span<const std::string> keys);
  // The same, but a foreign key between two of those rows is checked only after the last one.
  virtual Result<Texts> for_keys_together(const std::string& statement,
                                          std::span<const std::string> keys) {
    return for_keys(statement, keys);
  }
  virtual Result<void> insert(const SqlTable& table, std::span<const SqlRow> rows,
                              const SqlConflict& conflict) = 0;
  // Runs a statement whose parameters are the columns of one row.
  virtual Result<Texts> for_row(const std::string& statement, const SqlTable& table,
                                const SqlRow& row) = 0;
  // If the last for_row() was refused for lack of a parent. Call it after the rollback.
  virtual Result<std::optional<MissingParent>> missing_parent() = 0;
  // Removes rows for which SqlConflict::differs is false, if that is faster than writing them.
  virtual Result<void> leave_out_unchanged(const SqlTable& /*table*/, std::vector<SqlRow>& /*rows*/,
                                           const std::string& /*differs*/) {
    return {};
  }
  // Whether a trigger or a foreign key may observe the order of changes to these tables.
  virtual Result<bool> is_observed(std::span<const std::string> tables) = 0;
  // Takes the locks with which the transaction can alter these views and tables, without stalling
  // their readers. Fails with Failure::unavailable, and names the holders, if they are in use.
  virtual Result<void> lock_for_change(const Texts& /*views*/, const Texts& /*tables*/) {
    return {};
  }
  // Not for a database with SqlDialect::has_one_writer.
  virtual Result<std::unique_ptr<BackgroundStatement>> launch(const std::string& statement);
  // The number of values since the last call in which U+0000 became U+FFFD.
  virtual std::uint64_t take_replaced() { return 0; }
};

Result<Database::Texts> first_column(Result<Database::Rows> rows);

// Runs a step that the tables can do without, within a transaction. The role that keeps a database
// of an earlier release may no longer be allowed to create anything. Returns the error for which
// the step was undone, if any.
Result<std::optional<Error>> try_if_allowed(Database& database,
                                            const std::function<Result<void>()>& step);

// The stored form of a URI or DID: itself, or {"$bytes":...} if it is not UTF-8 or contains U+0000.
// The result may point into `scratch`.
std::string_view stored_key(std::string_view key, std::string& scratch);

// Whether one of the exporter's statements can fire a trigger.
inline bool changes_rows(std::string_view statement) {
  return statement.starts_with("insert") || statement.starts_with("update") ||
         statement.starts_with("delete");
}
// Makes the error of a statement that of a trigger, which is given as "NAME on TABLE".
void blame_trigger(Error& error, std::string_view trigger);

// A reader creates nothing and takes no lock.
enum class Access : std::uint8_t { exporter, reader };

// The message of k_second_exporter.
inline constexpr const char* k_second_exporter_text = "another feed keeps this database";

// An exporter excludes others with the same `prefix` for as long as its connection lasts.
Result<std::unique_ptr<Database>> open_sqlite(io::FileSystem& files, const std::string& path,
                                              const std::string& prefix,
                                              Access access = Access::exporter);
// Messages never show `url`, which may contain a password.
Result<std::unique_ptr<Database>> open_postgres(const std::string& url, const std::string& prefix,
                                                Access access = Access::exporter);

}  // namespace varve::database
