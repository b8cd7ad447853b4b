// SPDX-License-Identifier: MIT OR Apache-2.0
#include "verbs/export/sql_prompt.hpp"

#include <csignal>
#include <cstdlib>
#include <utility>

#include "base/interrupt.hpp"
#include "cli/exit_codes.hpp"
#include "cli/interrupt.hpp"
#include "verbs/lines/text_input.hpp"

namespace varve::cli {

namespace {

// Empty if the history is not to be saved.
std::string sql_history_path() {
  if (const char* const path = std::getenv("VARVE_SQL_HISTORY")) {
    return path;
  }
  for (const auto& [name, below] : {std::pair{"XDG_STATE_HOME", "/varve/sql_history"},
                                    std::pair{"HOME", "/.local/state/varve/sql_history"}}) {
    if (const char* const directory = std::getenv(name);
        directory != nullptr && *directory == '/') {
      return directory + std::string(below);
    }
  }
  return "";
}

// The length of the first complete statement, or 0. A command such as `.tables` ends with its line.
std::size_t statement_bytes(std::string_view text, query::SqlEngine engine) {
  const query::SqlTokens tokens(text, engine);
  for (std::size_t at = 0; at < tokens.size(); ++at) {
    if (tokens[at].is({";"})) {
      return static_cast<std::size_t>(tokens[at].source.data() - text.data()) + 1;
    }
  }
  return tokens[0].is({".", "quit", "exit"}) ? text.size() : 0;
}

// Whether the text ends inside a string or a comment, which would swallow a further character.
bool ends_in_literal(const std::string& text, query::SqlEngine engine) {
  const std::string longer = text + ';';
  const query::SqlTokens tokens(longer, engine);
  const query::SqlToken& last = tokens.before(tokens.size());
  return last.kind == query::SqlToken::Kind::text ||
         last.source.data() + last.source.size() != longer.data() + longer.size();
}

class StatementPrompt {
 public:
  StatementPrompt(Session& session, const SqlPrompt& prompt)
      : session_(session),
        prompt_(prompt),
        plain_("-", session.context().input),
        editor_(terminal::LineEditor::open(
            session.context().input, session.context().error, sql_history_path(),
            [this](const std::string& line) {
              const auto names = prompt_.names(typed_ + line);
              return SignalGuard::pending() == 0 ? names : std::nullopt;
            },
            [this](const std::string& start) {
              return ends_in_literal(typed_ + start, prompt_.engine);
            })) {}

  Result<int> run() {
    while (!ended_) {
      const SignalGuard guard;
      VARVE_ASSIGN(const std::optional<std::string> line, read_line());
      if (SignalGuard::pending() == 0) {
        ended_ = !line;
        typed_ += line.value_or("");
        run_complete_statements();
      }
      if (SignalGuard::pending() == SIGINT) {
        typed_.clear();
      } else if (SignalGuard::pending() != 0) {
        return 128 + SignalGuard::pending();
      }
    }
    return code_;
  }

 private:
  // nullopt at the end of the input, or after a signal.
  Result<std::optional<std::string>> read_line() {
    const std::string label = typed_.empty() ? "sql> " : "...> ";
    await_input(session_, true);
    session_.out().flush();
    session_.err().print(editor_ ? "" : label);
    session_.err().flush();
    std::optional<std::string> line;
    if (editor_) {
      line = editor_->read(label);
    } else {  // the terminal delivers one line per read
      InputEvent event{InputStatus::waiting, {}};
      while (event.status == InputStatus::waiting && SignalGuard::pending() == 0) {
        VARVE_ASSIGN(event, plain_.read(Deadline::max()));
      }
      line = event.status == InputStatus::data ? std::optional<std::string>(event.text) : line;
    }
    await_input(session_, false);
    session_.err().print(line ? "" : "\n");
    session_.err().flush();
    return line;
  }

  void run_complete_statements() {
    std::vector<std::string> statements;
    std::string entry;
    while (const std::size_t bytes = statement_bytes(typed_, prompt_.engine)) {
      entry += statements.emplace_back(typed_.substr(0, bytes));
      typed_.erase(0, bytes);
    }
    // A comment that is not closed yet would swallow a statement after it.
    if (ended_ || query::SqlTokens(typed_ + "\n;", prompt_.engine)[0].is({";"})) {
      statements.push_back(std::exchange(typed_, {}));
    }
    entry.erase(entry.find_last_not_of(" \n") + 1);
    if (editor_ && !entry.empty()) {
      editor_->remember(entry);
    }
    for (const std::string& statement : statements) {
      const query::SqlTokens tokens(statement, prompt_.engine);
      if (tokens[tokens[0].is({"."}) ? 1 : 0].is({"quit", "exit"})) {
        ended_ = true;
        return;
      }
      if (tokens.size() != 0 && !tokens[0].is({";"}) && SignalGuard::pending() == 0) {
        code_ = run_interruptibly(statement);
        session_.err().flush();
      }
    }
  }

  int run_interruptibly(const std::string& statement) {
    session_.forget_warnings();
    try {
      const base::InterruptScope scope([] { return SignalGuard::pending() != 0; });
      const auto done = prompt_.run(statement);
      if (done) {
        return *done;
      }
      base::interruption_point();  // the engines turn an interruption into an error of their own
      return session_.report(done.error(), prompt_.store_path);
    } catch (const base::Interrupted&) {
      session_.out().flush();
      session_.err().print("\n");
      session_.message("interrupted");
      return 128 + SignalGuard::pending();
    }
  }

  Session& session_;
  const SqlPrompt& prompt_;
  TextInput plain_;
  std::string typed_;  // the lines of a statement that is not complete
  std::unique_ptr<terminal::LineEditor> editor_;
  int code_ = k_done;
  bool ended_ = false;
};

}  // namespace

void await_input(Session& session, bool waiting) {
  if (terminal::SharedProgress* const progress = session.err().shared()) {
    const std::scoped_lock lock(progress->mutex);
    progress->erase_line();
    progress->awaits_input = waiting;
  }
}

Result<int> prompt_for_statements(Session& session, const SqlPrompt& prompt) {
  session.message("end a statement with `;`. Try `.tables` and `describe TABLE;`. Ctrl-D quits.");
  return StatementPrompt(session, prompt).run();
}

}  // namespace varve::cli
