// SPDX-License-Identifier: MIT OR Apache-2.0
#include "verbs/write/consequence_text.hpp"

#include <fmt/format.h>

#include "terminal/style.hpp"
#include "verbs/inspect/verify_text.hpp"

namespace varve::cli {

namespace {

std::string consequence_line(const Session& session, const model::Consequence& consequence,
                             std::size_t indent) {
  return std::string(indent, ' ') +
         terminal::wrap_words(terminal::printable(consequence.message), session.width(),
                              indent + 2) +
         '\n';
}

std::string affected_item_text(const Json& item) {
  if (item.as_object() == nullptr) {
    return "  " + terminal::printable(item.as_text() != nullptr ? *item.as_text() : item.text());
  }
  std::string out;
  for (const auto& [key, value] : *item.as_object()) {
    out += value.is_null() ? "" : affected_item_text(value);
  }
  return out;
}

}  // namespace

std::string consequences_text(const Session& session, const Json& detail) {
  std::string out;
  bool has_items = false;
  for (const model::Consequence& consequence : model::consequences_in(detail)) {
    out += consequence_line(session, consequence, 2);
    has_items = has_items || !consequence.items.empty();
    if (session.has("list")) {
      for (const Json& item : consequence.items) {
        out += "  " + affected_item_text(item) + '\n';
      }
    }
  }
  if (out.empty()) {
    return out;
  }
  return session.style().bold("consequences") +
         (has_items && !session.has("list") ? " (--list or --json names what is affected)\n"
                                            : "\n") +
         out;
}

void announce_consequences(Session& session, const Json& detail) {
  if (!session.json()) {
    session.print_report(consequences_text(session, detail));
    session.out().flush();
    return;
  }
  for (const model::Consequence& consequence : model::consequences_in(detail)) {
    if (consequence.harm != model::Harm::none) {
      session.warn_once(consequence.message);
    }
  }
}

void omit_announced(const Session& session, Json& detail) {
  if (!session.json() && !session.has("dry-run")) {
    model::remove_member(detail, model::k_consequences_key);
  }
}

std::string ways_text(const Session& session, const std::vector<model::Way>& ways,
                      const std::string& command, const std::string& operands) {
  std::string out;
  for (const model::Way& way : ways) {
    out += "  " + command;
    for (const auto& [name, value] : way.added) {
      out += " --" + name + (value == "1" ? "" : ' ' + shell_word(value));
    }
    out += fmt::format(" {}{}\n", operands, way.recommended ? "  # recommended" : "");
    for (const model::Consequence& consequence : way.consequences) {
      out += consequence_line(session, consequence, 4);
    }
    out += way.consequences.empty() ? "    nothing is lost\n" : "";
  }
  return out;
}

}  // namespace varve::cli
