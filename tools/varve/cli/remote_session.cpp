// SPDX-License-Identifier: MIT OR Apache-2.0
#include "cli/remote_session.hpp"

#include <algorithm>
#include <chrono>

#include "base/format.hpp"
#include "remote/common/address.hpp"

namespace varve::cli {

namespace {

// No option has a space in its name.
std::string query_key(const std::string& operand) { return "query of " + operand; }

}  // namespace

void hide_queries(Arguments& arguments) {
  const std::vector<std::string> typed = arguments.operands;
  for (std::string& operand : arguments.operands) {
    const std::size_t mark = operand.find('?');
    if (mark == std::string::npos || !serve::is_remote(operand) || operand.starts_with("s3://")) {
      continue;
    }
    const std::string query = operand.substr(mark + 1);
    const std::string shown = operand.substr(0, mark);
    operand = shown;
    for (int number = 2;
         arguments.has(query_key(operand)) || std::ranges::find(typed, operand) != typed.end();
         ++number) {
      operand = base::format("{}#{}", shown, number);
    }
    arguments.options[query_key(operand)] = {query};
  }
}

std::string hidden_query(const Arguments& arguments, const std::string& operand) {
  return arguments.value(query_key(operand));
}

std::map<std::string, std::string> credential_options(const Session& session) {
  std::map<std::string, std::string> options;
  for (const char* const name : {serve::k_api_key_file_option, serve::k_ca_file_option}) {
    if (session.has(name)) {
      options[name] = session.arguments().value(name);
    }
  }
  return options;
}

std::string without_secrets(std::string message, const std::vector<std::string>& words) {
  for (const std::string& word : words) {
    const std::string shown = serve::shown_address(word);
    for (std::size_t at = 0; shown != word && (at = message.find(word)) != std::string::npos;) {
      message.replace(at, word.size(), shown);
    }
  }
  return message;
}

serve::PauseObserver show_pauses(const Session& session) {
  const auto start = std::chrono::steady_clock::now();
  return serve::PauseObserver([&session, start](serve::Pacer::Duration left) {
    using Seconds = std::chrono::duration<double>;
    // The session's own stream belongs to another thread.
    terminal::OutputStream err(session.context().error);
    const std::vector<std::string>& operands = session.arguments().operands;
    if (session.progress_mode() == terminal::ProgressMode::json && left.count() != 0) {
      err.print(
          terminal::progress_json(session.command().name,
                                  operands.empty() ? "" : serve::shown_address(operands.front()))
              .set("waiting_s", Seconds(left).count())
              .set("elapsed_s", Seconds(std::chrono::steady_clock::now() - start).count())
              .text() +
          '\n');
    } else if (session.progress_mode() == terminal::ProgressMode::line) {
      err.print(left.count() == 0
                    ? "\r\x1b[K"
                    : base::format("\r{}: rate limited by the server; waiting {} s\x1b[K",
                                   session.command().name,
                                   std::chrono::ceil<std::chrono::seconds>(left).count()));
    }
    err.flush();
  });
}

}  // namespace varve::cli
