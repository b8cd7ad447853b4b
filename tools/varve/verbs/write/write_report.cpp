// SPDX-License-Identifier: MIT OR Apache-2.0
#include "verbs/write/write_report.hpp"

#include <algorithm>
#include <array>

#include "base/format.hpp"
#include "cli/exit_codes.hpp"
#include "cli/store_entries.hpp"
#include "encoders/report_json.hpp"
#include "terminal/numbers.hpp"
#include "terminal/table.hpp"
#include "verbs/read/scan_verb.hpp"
#include "verbs/write/repair_text.hpp"

namespace varve::cli {

namespace {

using terminal::printable;
using terminal::printable_value;
using terminal::Table;

struct FileList {
  std::string_view key;
  const char* label;
  const char* note;
};

constexpr std::array k_file_lists = {
    FileList{"copied_files", "copied", ""},
    FileList{"saved_files", "saved", "in lost+found/files"},
    FileList{"changed_while_copied", "changed",
             "while it was copied; the copy may be inconsistent"},
    FileList{"possibly_stale", "kept", "unknown to Varve; stale if it was derived from the log"},
    FileList{"unfinished_copies", "found", "an unfinished copy that this user cannot remove"},
    FileList{"left_behind", "left behind", ""},
};

std::string actions_text(const WriteReport& report, std::size_t width) {
  Table table(3);
  for (const WriteReport::Action& action : report.actions) {
    std::string place;
    if (action.length != 0) {
      place =
          base::format("{} at byte {}", terminal::counted(action.length, "byte"), action.offset);
    } else if (action.offset != 0) {
      place = base::format("at byte {}", action.offset);
    }
    table.add({printable(action.what), printable(action.file), place});
  }
  return table.text(width, 2);
}

std::string detail_text(const Json& detail, std::size_t width) {
  Table table(2);
  if (const Json::Object* members = detail.as_object()) {
    for (const auto& [key, value] : *members) {
      if (std::ranges::count(k_file_lists, key, &FileList::key) != 0 || key == "gaps" ||
          key == model::k_consequences_key) {
        continue;
      }
      table.add({printable(key), printable_value(value)});
    }
  }
  return table.text(width, 2);
}

}  // namespace

std::string file_lists_text(const Json& detail, std::size_t width) {
  Table table(3);
  for (const FileList& list : k_file_lists) {
    // An entry is a name, or an object with a file and a reason.
    for (const Json& entry : elements_of(detail, list.key)) {
      const Json* file = entry.find("file");
      const Json* reason = entry.find("reason");
      table.add({list.label, printable_value(file != nullptr ? *file : entry),
                 reason != nullptr ? printable_value(*reason) : list.note});
    }
  }
  return table.text(width, 2);
}

void print_write_report(Session& session, const Target& target, const WriteReport& report) {
  warn_of_gaps(session, target.path, report.detail);
  if (session.json()) {
    session.print_json(
        output::write_json(session.command().name, target.path, target.format->name(), report));
    return;
  }
  const char* state = report.actions.empty()
                          ? (report.dry_run ? "nothing would be written" : "nothing to write")
                      : report.dry_run ? "would write (nothing was changed)"
                                       : "wrote";
  session.print_report(
      base::format("{} {}: {}\n", session.command().name, printable(target.path),
                   session.style().bold(state)) +
      actions_text(report, session.width()) + file_lists_text(report.detail, session.width()) +
      detail_text(report.detail, session.width()) + consequences_text(session, report.detail));
}

Result<int> run_write(Session& session, const std::string& path, const WriteCall& call) {
  VARVE_ASSIGN(const Target target, locate_target(session, path));
  VARVE_ASSIGN(const WriteReport report, call(target, write_request(session, target)));
  print_write_report(session, target, report);
  return k_done;
}

Result<int> run_change(Session& session, const std::string& path, const WriteCall& call) {
  return run_write(session, path, [&](const Target& target, const WriteRequest& request) {
    auto report = call(target, request);
    if (report && !report->actions.empty()) {
      if (const auto unknown = unknown_entries(session, target); !unknown.empty()) {
        report->detail.set("possibly_stale", Json::Array(unknown.begin(), unknown.end()));
      }
    }
    return report;
  });
}

}  // namespace varve::cli
