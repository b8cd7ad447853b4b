// SPDX-License-Identifier: MIT OR Apache-2.0
// The prompt of `varve sql`.
#pragma once

#include "cli/session.hpp"
#include "query/sql_text.hpp"
#include "terminal/line_editor.hpp"

namespace varve::cli {

struct SqlPrompt {
  query::SqlEngine engine = query::SqlEngine::sqlite;
  std::string store_path;  // for errors that name none
  std::function<Result<int>(std::string_view statement)> run;
  terminal::LineEditor::Words names;  // for an unfinished statement
};

// Runs statements until the input ends, and returns the exit code of the last. Ctrl-C ends the
// running statement, or drops the one that is being typed.
Result<int> prompt_for_statements(Session& session, const SqlPrompt& prompt);

// Keeps the line of progress away while a person types.
void await_input(Session& session, bool waiting);

}  // namespace varve::cli
