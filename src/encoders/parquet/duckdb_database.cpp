// SPDX-License-Identifier: MIT OR Apache-2.0
#include "encoders/parquet/duckdb_database.hpp"

#include <algorithm>
#include <chrono>
#include <cstring>
#include <thread>

#include "base/interrupt.hpp"
#include "base/reasons.hpp"

namespace varve::output {

namespace {

std::unexpected<Error> duckdb_failure(const char* said) {
  return fail(ErrorCode::io, reasons::k_duckdb,
              std::string("DuckDB: ") + (said != nullptr ? said : "unknown error"));
}

// Works on a statement until it has its first rows; false if it fails. DuckDB's own wait for its
// other threads spins, which takes a core from the scans.
bool await_first_rows(DuckdbHandle pending, DuckdbHandle interruptible_connection) {
  constexpr std::chrono::microseconds k_max_pause(2000);
  for (std::chrono::microseconds pause(10);;) {
    if (interruptible_connection != nullptr && base::is_interrupted()) {
      duckdb().interrupt(interruptible_connection);
    }
    const DuckdbPendingState state = duckdb().pending_execute_task(pending);
    if (state == DuckdbPendingState::no_task) {
      std::this_thread::sleep_for(pause);
      pause = std::min(2 * pause, k_max_pause);
    } else if (state != DuckdbPendingState::not_ready) {
      return state == DuckdbPendingState::ready;
    }
  }
}

}  // namespace

DuckdbRows::~DuckdbRows() {
  duckdb().destroy_data_chunk(&chunk_);
  duckdb().destroy_result(&result_);
}

Result<DuckdbHandle> DuckdbRows::next_chunk() {
  duckdb().destroy_data_chunk(&chunk_);
  chunk_ = duckdb().fetch_chunk(result_);
  if (const char* const said = chunk_ == nullptr ? duckdb().result_error(&result_) : nullptr) {
    return duckdb_failure(said);
  }
  return chunk_;
}

std::string_view duckdb_text_at(DuckdbHandle vector, std::size_t row) {
  const DuckdbText& text = static_cast<const DuckdbText*>(duckdb().vector_get_data(vector))[row];
  const char* data = text.rest;
  if (text.length > sizeof text.rest) {
    std::memcpy(static_cast<void*>(&data), text.rest + DuckdbText::k_prefix_bytes, sizeof data);
  }
  return {data, text.length};
}

bool duckdb_is_null_at(DuckdbHandle vector, std::size_t row) {
  const std::uint64_t* const valid = duckdb().vector_get_validity(vector);
  return valid != nullptr && ((valid[row / 64] >> (row % 64)) & 1) == 0;
}

Result<std::unique_ptr<DuckdbDatabase>> DuckdbDatabase::open(unsigned threads) {
  VARVE_TRY(check_duckdb_address_space());
  std::unique_ptr<DuckdbDatabase> out(new DuckdbDatabase());
  char* why = nullptr;
  if (duckdb().open_ext(nullptr, &out->database_, nullptr, &why) != 0 ||
      duckdb().connect(out->database_, &out->connection_) != 0) {
    const std::string error = why != nullptr ? why : "no connection";
    duckdb().free(why);
    return fail(ErrorCode::io, reasons::k_duckdb, "DuckDB failed to start: " + error);
  }
  for (const char* setting : {"SET autoinstall_known_extensions = false",
                              "SET autoload_known_extensions = false", "SET temp_directory = ''"}) {
    VARVE_TRY(out->run(setting));
  }
  VARVE_TRY(out->run("SET threads = " + std::to_string(threads)));
  return out;
}

DuckdbDatabase::~DuckdbDatabase() {
  if (connection_ != nullptr) {
    duckdb().disconnect(&connection_);
  }
  if (database_ != nullptr) {
    duckdb().close(&database_);
  }
}

Result<void> DuckdbDatabase::run(const std::string& sql) {
  DuckdbRows rows;
  VARVE_TRY(start(sql, rows));
  for (;;) {
    VARVE_ASSIGN(DuckdbHandle chunk, rows.next_chunk());
    if (chunk == nullptr) {
      return {};
    }
  }
}

Result<void> DuckdbDatabase::run_all(const std::string& sql) {
  DuckdbRows rows;
  if (duckdb().query(connection_, sql.c_str(), rows.result()) != 0) {
    return duckdb_failure(duckdb().result_error(rows.result()));
  }
  return {};
}

Result<void> DuckdbDatabase::start(const std::string& sql, DuckdbRows& rows) {
  DuckdbHandle statement = nullptr;
  DuckdbHandle pending = nullptr;
  Result<void> started;
  if (duckdb().prepare(connection_, sql.c_str(), &statement) != 0) {
    started = duckdb_failure(duckdb().prepare_error(statement));
  } else if (duckdb().pending_prepared_streaming(statement, &pending) != 0 ||
             !await_first_rows(pending, interruptible_ ? connection_ : nullptr)) {
    started = duckdb_failure(duckdb().pending_error(pending));
  } else if (duckdb().execute_pending(pending, rows.result()) != 0) {
    started = duckdb_failure(duckdb().result_error(rows.result()));
  }
  duckdb().destroy_pending(&pending);
  duckdb().destroy_prepare(&statement);
  return started;
}

}  // namespace varve::output
