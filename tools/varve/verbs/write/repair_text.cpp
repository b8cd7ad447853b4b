// SPDX-License-Identifier: MIT OR Apache-2.0
#include "verbs/write/repair_text.hpp"

#include "base/format.hpp"
#include "model/repair_advice.hpp"
#include "store/backup/backup_directory.hpp"
#include "terminal/numbers.hpp"
#include "terminal/style.hpp"
#include "verbs/inspect/verify_text.hpp"

namespace varve::cli {

namespace {

// The message, which names the store that the command writes.
std::string consequence_message(const Session& session, const model::Consequence& consequence) {
  const Arguments& arguments = session.arguments();
  return with_store_named(consequence.message, session.has("output") ? arguments.value("output")
                                                                     : arguments.operands.front());
}

std::string consequence_line(const Session& session, const model::Consequence& consequence,
                             std::size_t indent) {
  return std::string(indent, ' ') +
         terminal::wrap_words(terminal::printable(consequence_message(session, consequence)),
                              session.width(), indent + 2) +
         '\n';
}

std::string affected_item_text(const Json& item) {
  if (item.as_object() == nullptr) {
    return "  " + terminal::printable_value(item);
  }
  std::string out;
  for (const auto& [key, value] : *item.as_object()) {
    out += value.is_null() ? "" : affected_item_text(value);
  }
  return out;
}

std::string range_words(const Json& range, const std::string& store) {
  const std::string& file = *range.find("file")->as_text();
  const std::uint64_t length = *range.find("length")->as_uint64();
  const std::string name = terminal::printable(file.empty() ? store : file);
  return length == 0 ? name
                     : base::format("{}: {} at {}", name, terminal::counted(length, "byte"),
                                    range.find("offset")->text());
}

std::string offers_text(const Session& session, const char* heading, const Json& offers,
                        const std::string& store) {
  std::string out;
  for (const Json& offer : *offers.as_array()) {
    const std::uint64_t records = *offer.find("records")->as_uint64();
    out += base::format("  {}{}\n    from {}\n", range_words(offer, store),
                        records == 0 ? "" : ", " + terminal::counted(records, "record"),
                        terminal::printable(*offer.find("from")->as_text()));
    if (const std::string* const doubt = offer.find("doubt")->as_text()) {
      const Json* const offered = offer.find("offered");
      const char* const hint =
          offered != nullptr && *offered->as_bool() ? "; --fill-unproven takes it anyway" : "";
      out += "    " + terminal::wrap_words(terminal::printable(*doubt) + hint, session.width(), 4) +
             '\n';
    }
  }
  return out.empty() ? out : session.style().bold(heading) + '\n' + out;
}

std::string restore_text(const Session& session, const store::Salvaged& salvaged) {
  const SalvageReport& report = salvaged.report;
  if (!salvaged.restore) {
    return base::format(
        "A restore would bring back nothing more than {} can, and lose all that is newer.\n",
        salvaged.untaken_records != 0 ? "--fill-unproven" : "a fill");
  }
  const std::string& copy = salvaged.restore->copy;
  const bool is_backup =
      store::store_in_backup(session.context().files, io::split_path(copy).parent).has_value();
  return "A restore may keep what cannot be filled, but loses all that is newer than the copy:\n" +
         ways_text(session,
                   {{{}, salvaged.restore->consequences, salvaged.restore->is_recommended}},
                   is_backup ? model::repair_command(report.path) + " --restore" : "cp -a",
                   shell_word(copy) + (is_backup ? "" : " NEW"));
}

}  // namespace

std::string with_store_named(std::string message, const std::string& path) {
  constexpr std::string_view k_placeholder = " STORE";
  const std::string named = ' ' + shell_word(path);
  bool is_in_command = false;
  for (std::size_t at = 0; at < message.size(); ++at) {
    is_in_command = is_in_command != (message[at] == '`');
    if (is_in_command && std::string_view(message).substr(at).starts_with(k_placeholder)) {
      message.replace(at, k_placeholder.size(), named);
      at += named.size() - 1;
    }
  }
  return message;
}

std::string affected_item_line(const Json& item) { return "  " + affected_item_text(item) + '\n'; }

std::string consequences_text(const Session& session, const Json& detail) {
  std::string out;
  bool has_items = false;
  for (const model::Consequence& consequence : model::consequences_in(detail)) {
    out += consequence_line(session, consequence, 2);
    has_items = has_items || !consequence.items.empty();
    if (session.has("list")) {
      for (const Json& item : consequence.items) {
        out += affected_item_line(item);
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
      session.warn_once(consequence_message(session, consequence));
    }
  }
}

void omit_announced(const Session& session, Json& detail) {
  if (!session.json() && !session.has("dry-run")) {
    model::remove_member(detail, model::k_consequences_key);
  }
}

std::string ways_text(const Session& session, const std::vector<model::Way>& ways,
                      const std::string& command, const std::string& operands,
                      const model::Way* last_resort) {
  std::string out;
  for (const model::Way& way : ways) {
    out += "  " + command;
    for (const auto& [name, value] : way.added) {
      out += " --" + name + (value == "1" ? "" : ' ' + shell_word(value));
    }
    const char* const mark = &way == last_resort ? "  # repair it here if you have no backup" : "";
    out += base::format(" {}{}\n", operands, way.recommended ? "  # recommended" : mark);
    for (const model::Consequence& consequence : way.consequences) {
      out += consequence_line(session, consequence, 4);
    }
    out += way.consequences.empty() ? "    nothing is lost\n" : "";
  }
  return out;
}

std::string fill_text(const Session& session, const store::Salvaged& salvaged) {
  const SalvageReport& report = salvaged.report;
  std::string out;
  if (const Json* const unreadable = report.detail.find("unreadable")) {
    out += session.style().bold("unreadable") + " (check the disk before you use it again)\n";
    for (const Json& range : *unreadable->as_array()) {
      out += "  " + range_words(range, report.path) + '\n';
    }
  }
  if (const Json* const fill = report.detail.find("fill")) {
    out += offers_text(session, "filled", *fill->find("filled"), report.path) +
           offers_text(session, "not filled", *fill->find("unfilled"), report.path);
    if (*fill->find("complete")->as_bool()) {
      out += salvaged.untaken_records != 0
                 ? "The damage is filled, but the store lacks the records under `not filled`.\n"
                 : "Nothing is lost, and every record keeps its number.\n";
    } else if (fill->find("filled")->as_array()->empty()) {
      out += "Nothing is taken from the copy.\n";
    }
    if (!*fill->find("complete")->as_bool() && report.verdict == Verdict::damaged &&
        !fill->find("unfilled")->as_array()->empty()) {
      out += restore_text(session, salvaged);
    }
  }
  return out.empty() ? out : out + '\n';
}

}  // namespace varve::cli
