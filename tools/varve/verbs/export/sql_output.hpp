// SPDX-License-Identifier: MIT OR Apache-2.0
// The rows of `varve sql` as a table for people, JSON Lines, or CSV.
#pragma once

#include <memory>

#include "cli/session.hpp"
#include "query/session/sql.hpp"

namespace varve::cli {

class SqlOutput : public query::SqlSink {
 public:
  explicit SqlOutput(Session& session) : session_(session) {}
  void warning(const std::string& text) override { session_.warn_once(text); }
  // Writes what is held back.
  virtual Result<void> finish() { return {}; }

 protected:
  Session& session_;
};

// By --json and --csv; the session outlives it.
std::unique_ptr<SqlOutput> make_sql_output(Session& session);
// JSON Lines or CSV into `out`, which outlives it too.
std::unique_ptr<SqlOutput> make_sql_text(Session& session, bool json, output::ByteSink& out);

}  // namespace varve::cli
