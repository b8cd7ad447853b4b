// SPDX-License-Identifier: MIT OR Apache-2.0
// The loadable extension: `create virtual table NAME using varve('PATH', 'TABLE')`.
#include <sqlite3ext.h>
SQLITE_EXTENSION_INIT1

#include <cstdint>
#include <exception>
#include <new>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "model/extra_columns.hpp"
#include "model/table_options.hpp"
#include "model/uri_option.hpp"
#include "query/module/sqlite_functions.hpp"
#include "query/module/table_cursor.hpp"
#include "query/named_tables.hpp"
#include "store/damage_advice.hpp"
#include "store/open.hpp"

namespace varve::query {

namespace {

// What the third argument asks for.
enum class Mode : std::uint8_t { ordinary, skip_damage, allow_gap, strict };

// What stands in the brackets of `using varve(...)`.
struct Arguments {
  std::string path;
  std::string table = "log";
  Mode mode = Mode::ordinary;
  bool includes_hidden = false;
};

// An argument as SQLite hands it over: its text, often with quotes around it.
std::string unquoted(std::string_view text) {
  if (text.size() < 2 || (text.front() != '\'' && text.front() != '"') ||
      text.front() != text.back()) {
    return std::string(text);
  }
  const char quote = text.front();
  std::string out;
  for (std::size_t i = 1; i + 1 < text.size(); ++i) {
    out += text[i];
    if (text[i] == quote && text[i + 1] == quote) {
      ++i;
    }
  }
  return out;
}

std::unexpected<Error> refuse(std::string message) {
  return fail(ErrorCode::invalid_argument, "arguments", std::move(message));
}

// The first three are the module, the database and the table being made.
Result<Arguments> read_arguments(int count, const char* const* texts) {
  Arguments out;
  out.includes_hidden = count > 5 && unquoted(texts[count - 1]) == "include hidden";
  count -= out.includes_hidden ? 1 : 0;
  if (count < 4 || count > 6) {
    return refuse(
        "usage: using varve('PATH' [, 'TABLE' [, 'skip damage' | 'allow gap' | 'strict'] "
        "[, 'include hidden']])");
  }
  out.path = unquoted(texts[3]);
  if (count > 4) {
    out.table = unquoted(texts[4]);
  }
  if (count > 5) {
    const std::string mode = unquoted(texts[5]);
    if (mode != "skip damage" && mode != "allow gap" && mode != "strict") {
      return refuse(
          "the third argument can only be 'skip damage', 'allow gap', 'strict' or "
          "'include hidden'");
    }
    out.mode = mode == "strict"      ? Mode::strict
               : mode == "allow gap" ? Mode::allow_gap
                                     : Mode::skip_damage;
  }
  return out;
}

// Nobody reads the host's stderr: damage ends the query, unless the table was made to skip it. A
// torn tail is what every store has while it is written, and only logged. A strict scan ends there,
// however, perhaps before intact records, so its query must fail.
class Observer final : public TableObserver {
 public:
  explicit Observer(Mode mode) : mode_(mode) {}
  Result<void> found(Finding finding) override {
    if (finding.code == model::k_no_index_code) {
      sqlite3_log(SQLITE_WARNING, "varve: %s", finding.message.c_str());
    }
    if (finding.severity != Severity::error) {
      return {};
    }
    Error refusal = to_error(finding);
    const bool is_torn = finding.verdict == Verdict::torn;
    if (mode_ == Mode::skip_damage || (is_torn && mode_ != Mode::strict)) {
      sqlite3_log(SQLITE_WARNING, "varve: %s", refusal.text().c_str());
      return {};
    }
    refusal.message += is_torn ? " (create the table without 'strict'"
                               : " (create the table with the third argument 'skip damage'";
    refusal.message += " to read the intact records)";
    return std::unexpected(std::move(refusal));
  }

 private:
  Mode mode_;
};

// What a table of its own owns; the base before the table that refers to it.
struct Owned {
  std::unique_ptr<StoreTables> tables;
  Observer observer;
};
class OpenedTable final : private Owned, public Table {
 public:
  OpenedTable(sqlite3* connection, std::unique_ptr<StoreTables> opened, TableKind kind,
              const Arguments& arguments)
      : Owned{std::move(opened), Observer(arguments.mode)},
        Table(connection, *Owned::tables, Owned::observer, kind) {}
};

Result<std::unique_ptr<OpenedTable>> open_table(sqlite3* connection, int count,
                                                const char* const* texts) {
  VARVE_ASSIGN(const Arguments arguments, read_arguments(count, texts));
  VARVE_ASSIGN(const store::Located located,
               store::locate(formats(), io::posix_file_system(), arguments.path));
  StoreSource source;
  source.format = located.format;
  source.files = &io::posix_file_system();
  source.path = located.path;
  source.live = true;  // a connection may last for days
  source.request.partial = arguments.mode == Mode::skip_damage;
  source.request.strict = arguments.mode == Mode::strict;
  source.option_names = {"the table's third argument 'skip damage'",
                         "the table's third argument 'allow gap'"};
  if (arguments.mode == Mode::allow_gap) {
    source.request.options[model::k_allow_gap_option] = "1";
  }
  if (arguments.includes_hidden) {
    source.request.options[model::k_include_hidden_option] = "1";
  }
  // 'posts with cid'. Unless it is asked for, a newer column could make a statement ambiguous.
  const std::string name = arguments.table.substr(0, arguments.table.find(" with "));
  const std::string extra =
      std::string(model::k_first_extra_columns) + arguments.table.substr(name.size());
  VARVE_ASSIGN(const NamedTable table, find_table(source, name));
  VARVE_ASSIGN(auto tables, StoreTables::open(with_extra_columns(table.source, extra)));
  return std::make_unique<OpenedTable>(connection, std::move(tables), table.kind, arguments);
}

int connect(sqlite3* connection, void*, int count, const char* const* texts, sqlite3_vtab** out,
            char** error) {
  // Not from the triggers and views of a database that somebody else has made.
  sqlite3_vtab_config(connection, SQLITE_VTAB_DIRECTONLY);
  try {
    auto table = open_table(connection, count, texts);
    if (!table) {
      *error = sqlite3_mprintf("varve: %s", store::text_with_advice(table.error()).c_str());
      return SQLITE_ERROR;
    }
    const int rc = declare_table(connection, (*table)->shape(), error);
    if (rc == SQLITE_OK) {
      *out = table->release();
    }
    return rc;
  } catch (const std::exception& e) {
    *error = sqlite3_mprintf("varve: %s", e.what());
    return SQLITE_NOMEM;
  }
}

}  // namespace

}  // namespace varve::query

extern "C" __attribute__((visibility("default"))) int sqlite3_varvesqlite_init(
    sqlite3* connection, char**, const sqlite3_api_routines* api) {
  SQLITE_EXTENSION_INIT2(api);
  static const sqlite3_module module = [] {
    sqlite3_module callbacks = varve::query::table_callbacks();
    callbacks.xCreate = varve::query::connect;
    callbacks.xConnect = varve::query::connect;
    return callbacks;
  }();
  if (const int rc = varve::query::add_text_functions(connection); rc != SQLITE_OK) {
    return rc;
  }
  const int rc = varve::query::add_time_function(connection, [](const std::string& warning) {
    sqlite3_log(SQLITE_WARNING, "%s", warning.c_str());
  });
  return rc != SQLITE_OK ? rc
                         : sqlite3_create_module_v2(connection, "varve", &module, nullptr, nullptr);
}
