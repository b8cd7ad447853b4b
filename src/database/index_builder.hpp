// SPDX-License-Identifier: MIT OR Apache-2.0
// Builds the indexes for pages of existing rows in PostgreSQL, on a second connection, while the
// feed continues. schema/index_plan.hpp has the steps. A step that fails draws a warning, and is
// tried again much later, or by the next start.
#pragma once

#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "database/schema/index_plan.hpp"
#include "database/session.hpp"

namespace varve::database {

class IndexBuilder {
 public:
  // The session has been set up, and outlives the object.
  explicit IndexBuilder(DatabaseSession& session);

  // Call it often, between transactions. It does not wait for a build, and fails only if the
  // session's own connection does.
  Result<void> advance();
  // False once nothing is left to do, and after a failure.
  bool is_busy() const { return state_ == State::working; }

 private:
  using Clock = std::chrono::steady_clock;
  enum class State : std::uint8_t { working, failed, done };

  Result<std::vector<PageIndex>> read_indexes();
  Result<void> note_built(const std::vector<PageIndex>& indexes);
  std::string statement_of(const IndexStep& step) const;
  Result<void> start_next_step();
  Result<void> watch_step();
  void give_up(const Error& error);
  void say_once(const std::string& text);

  DatabaseSession& session_;
  Database& database_ = session_.database;
  const DatabaseLayout& layout_ = session_.run.layout;
  State state_ = State::working;
  Clock::time_point due_at_;  // of the next step, or of the next question about the running one
  std::string statement_;     // the last that was started
  std::string subject_;       // of the current step, for messages
  std::unique_ptr<BackgroundStatement> running_;
};

}  // namespace varve::database
