// SPDX-License-Identifier: MIT OR Apache-2.0
#include "cli/session.hpp"

#include <utility>

#include "base/format.hpp"
#include "cli/remedy.hpp"
#include "encoders/report_json.hpp"

namespace varve::cli {

Session::Session(const Context& context, const Command& command, Arguments arguments)
    : context_(context),
      command_(command),
      arguments_(std::move(arguments)),
      out_(context.output),
      err_(context.error),
      style_(terminal::wants_colour(arguments_.value("color"),
                                    terminal::is_terminal(context.output))) {}

std::size_t Session::width() const {
  return static_cast<std::size_t>(terminal::terminal_width(context_.output));
}

terminal::ProgressMode Session::progress_mode() const {
  return terminal::progress_mode(arguments_.value("progress"),
                                 terminal::is_terminal(context_.error));
}

void Session::message(std::string_view text) {
  err_.print("varve: " + terminal::printable(text) + '\n');
}

void Session::warn_once(const std::string& text) const {
  if (warnings_.insert(text).second) {
    err_.print("varve: warning: " + terminal::printable(text) + '\n');
    err_.flush();
  }
}

std::int64_t Session::started_us() const {
  if (!started_us_) {
    started_us_ = context_.environment.now_us();
  }
  return *started_us_;
}

Result<std::int64_t> Session::time_us(std::string_view option, std::string_view quote) const {
  const std::string text = arguments_.value(option);
  VARVE_ASSIGN(const base::TypedTime time, parse_time(option, text, started_us()));
  if (!time.warning.empty()) {
    warn_once(base::format("--{0} {1}{2}{1}: {3}", option, quote, text, time.warning));
  }
  return time.microseconds;
}

void Session::print_json(const Json& json) {
  std::string text;
  if (terminal::is_terminal(context_.output)) {
    json.write_pretty(text, int64_as_string());
  } else {
    json.write(text, int64_as_string());
  }
  out_.print(text + '\n');
}

void Session::note_printed_fault(const std::string& text) {
  if (printed_fault_.empty()) {
    printed_fault_ = text;
  }
}

int Session::conclude(const Result<int>& outcome, const std::string& path) {
  if (!outcome) {
    return report(outcome.error(), path);
  }
  // `diff` has two stores, and `salvage` is a repair.
  if (!std::exchange(printed_fault_, {}).empty() && *outcome == exit_code(Verdict::damaged) &&
      !path.empty() && !lists_word("diff salvage feed", command().name)) {
    message(advice_on_damage(*this, path));
  }
  return *outcome;
}

int Session::report(const Error& error, const std::string& path, std::optional<int> code) {
  Error full = error;
  if (full.path.empty()) {
    full.path = path;
  }
  const int ends_with = code.value_or(exit_code(full));
  Error shown = error;
  const std::string fault = std::exchange(printed_fault_, {});
  if (const std::size_t at = shown.message.find(fault); !fault.empty() && at != std::string::npos) {
    shown.message.replace(at, fault.size(), "stopped at the fault above");
    shown.expected = shown.actual = {};
  }
  message(error_with_remedy(*this, shown, path));
  if (json()) {
    print_json(output::error_json(full, ends_with));
  }
  return ends_with;
}

}  // namespace varve::cli
