// SPDX-License-Identifier: MIT OR Apache-2.0
// What a verb works with: the world around the program, its arguments, its two output streams.
#pragma once

#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "cli/arguments.hpp"
#include "cli/command.hpp"
#include "terminal/progress.hpp"
#include "terminal/stream.hpp"
#include "terminal/style.hpp"
#include "varve/store.hpp"

namespace varve::cli {

// The world around one run of the program. Tests make their own.
struct Context {
  std::span<const Format* const> formats;
  io::FileSystem& files;
  io::Environment& environment;
  int input = 0;
  int output = 1;
  int error = 2;
};

class Session {
 public:
  Session(const Context& context, const Command& command, Arguments arguments);

  const Context& context() const { return context_; }
  const Command& command() const { return command_; }
  const Arguments& arguments() const { return arguments_; }
  bool has(std::string_view option) const { return arguments_.has(option); }

  terminal::OutputStream& out() { return out_; }
  terminal::OutputStream& err() { return err_; }
  const terminal::Style& style() const { return style_; }  // of stdout
  std::size_t width() const;                               // columns for text on stdout

  // The moment that relative times refer to; the same for every store of a run.
  std::int64_t started_us() const;
  // The value of an option as a time in microseconds. If it probably means another time, a warning
  // says so and shows it between two `quote`s.
  Result<std::int64_t> time_us(std::string_view option, std::string_view quote = {}) const;

  bool json() const { return arguments_.has("json"); }
  bool int64_as_string() const { return arguments_.value("int64") == "string"; }
  terminal::ProgressMode progress_mode() const;

  // A line on stderr, "varve: " before it.
  void message(std::string_view text);
  // The same for a warning, unless it was printed before.
  void warn_once(const std::string& text) const;
  // Lets each warning be printed once more.
  void forget_warnings() { warnings_.clear(); }
  // Text for people on stdout, fitted to a terminal.
  void print_report(std::string_view text) { out_.print(terminal::fitted(text, width())); }
  // A document on stdout: one line, or indented where a person reads it.
  void print_json(const Json& json);
  // Says what went wrong: on stderr, and with --json also as varve.error/1 on stdout. Gives the
  // exit code: `code`, or that of the error. `path` is used where the error names none.
  int report(const Error& error, const std::string& path = {}, std::optional<int> code = {});
  // The exit code of `outcome`, whose error is reported. After a printed fault it names the repair.
  int conclude(const Result<int>& outcome, const std::string& path = {});
  // The next report() refers to the first such fault on stderr instead of repeating it.
  void note_printed_fault(const std::string& text);

 private:
  std::string printed_fault_;
  const Context& context_;
  const Command& command_;
  Arguments arguments_;
  terminal::OutputStream out_;
  mutable terminal::OutputStream err_;
  terminal::Style style_;
  mutable std::set<std::string> warnings_;
  mutable std::optional<std::int64_t> started_us_;
};

// The elements of the array under `key`; none if `document` has no such array.
inline std::span<const Json> elements_of(const Json& document, std::string_view key) {
  const Json* const found = document.find(key);
  const Json::Array* const array = found != nullptr ? found->as_array() : nullptr;
  return array != nullptr ? *array : std::span<const Json>();
}

// Runs the program with `arguments` (without its own name) and gives its exit code. Throws nothing.
int run(const Context& context, const std::vector<std::string>& arguments) noexcept;

}  // namespace varve::cli
