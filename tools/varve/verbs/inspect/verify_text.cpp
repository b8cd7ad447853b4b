// SPDX-License-Identifier: MIT OR Apache-2.0
#include "verbs/inspect/verify_text.hpp"

#include <algorithm>
#include <map>

#include "base/format.hpp"
#include "base/shell_word.hpp"
#include "cli/store_entries.hpp"
#include "encoders/report_json.hpp"
#include "engine/fill/fill.hpp"
#include "io/join.hpp"
#include "model/descriptor.hpp"
#include "model/newer_data.hpp"
#include "model/repair_advice.hpp"
#include "remote/common/address.hpp"
#include "store/damage_advice.hpp"
#include "store/next_step.hpp"
#include "terminal/numbers.hpp"
#include "terminal/table.hpp"

namespace varve::cli {

namespace {

using terminal::counted;
using terminal::grouped;
using terminal::printable;
using terminal::Table;

std::string verdict_line(const Session& session, const VerifyReport& report, bool shows_findings) {
  std::string says;
  switch (report.verdict) {
    case Verdict::clean:
      says = shows_findings ? "no errors found" : "no problems found";
      break;
    case Verdict::torn:
      says = "the log ends in an incomplete or unverifiable unit; everything before it is verified";
      break;
    case Verdict::damaged:
      says = "committed data is corrupt or breaks a format rule";
      break;
    case Verdict::unknown:
      says = "this build cannot determine whether the store is intact";
      break;
  }
  return base::format(
      "{}  {}  ({} version {}): {}\n", session.style().of(report.verdict, to_text(report.verdict)),
      session.style().bold(printable(report.path)), report.format, report.version, says);
}

std::string findings_text(const Session& session, const std::string& path,
                          const FindingList& findings) {
  Table table(5);
  const bool several_files = std::any_of(findings.findings().begin(), findings.findings().end(),
                                         [](const Finding& f) { return !f.file.empty(); });
  const terminal::Style& style = session.style();
  table.add({style.dim("severity"), several_files ? style.dim("file") : "", style.dim("offset"),
             style.dim("code"), style.dim("description")});
  for (const Finding& finding : findings.findings()) {
    std::string message =
        printable(store::with_repair_path(finding.message, session.context().files, path));
    if (const std::string values = disagreement_of(finding); !values.empty()) {
      message += (message.empty() ? "" : "; ") + values;
    }
    table.add({style.of(finding.severity, to_text(finding.severity)), printable(finding.file),
               std::to_string(finding.offset), printable(finding.code), message});
  }
  std::string out = table.text(session.width(), 2);
  if (findings.truncated()) {
    out += "  " + output::truncation_finding(findings).message + '\n';
  }
  return out;
}

// The summary counts places as "unknown", which is easily read as records.
std::string unknown_ranges_text(const VerifyReport& report, const FindingList& findings) {
  if (report.unknown_records == 0 || report.verdict == Verdict::torn ||
      report.verdict == Verdict::unknown) {
    return {};
  }
  std::map<std::pair<std::string, std::uint64_t>, std::uint64_t> lengths;  // by file and offset
  for (const Finding& finding : findings.findings()) {
    if (finding.severity == Severity::error) {
      std::uint64_t& length = lengths[{finding.file, finding.offset}];
      length = std::max(length, finding.length);
    }
  }
  std::uint64_t bytes = 0;
  for (const auto& [place, length] : lengths) {
    bytes += length;
  }
  const bool is_one = report.unknown_records == 1;
  const std::string size = bytes == 0 || findings.truncated() ? ""
                           : is_one && lengths.size() == 1
                               ? " of " + counted(bytes, "byte")
                               : " among " + counted(bytes, "damaged byte");
  return base::format("\"{} unknown\" means {}{}, which may have held any number of records.\n",
                      grouped(report.unknown_records),
                      is_one ? "a range" : counted(report.unknown_records, "range"), size);
}

std::string counts_text(const VerifyReport& report, bool quick, double elapsed_s) {
  const Counts& counts = report.counts;
  std::string out =
      base::format("checked {} in {}, {}, {}; {}: {} {}, {} lost", counted(counts.bytes, "byte"),
                   counted(counts.files, "file"), counted(counts.segments, "segment"),
                   counted(counts.units, "unit"), counted(counts.records, "record"),
                   grouped(report.intact_records), quick ? "not fully checked (--quick)" : "intact",
                   grouped(report.lost_records));
  if (report.unknown_records != 0) {
    out += base::format(", {} unknown", grouped(report.unknown_records));
  }
  out += base::format("; {}, {}/s\n", terminal::human_seconds(elapsed_s),
                      terminal::human_bytes(static_cast<double>(counts.bytes) / elapsed_s));
  return out;
}

std::string segments_text(const Session& session, const VerifyReport& report) {
  std::string out;
  std::uint64_t clean = 0;
  for (const SegmentVerdict& segment : report.segments) {
    if (segment.verdict == Verdict::clean) {
      ++clean;
    } else {
      out +=
          base::format("  {}  {}\n", session.style().of(segment.verdict, to_text(segment.verdict)),
                       printable(segment.name));
    }
  }
  return out.empty() ? out
                     : base::format("segments with problems ({} clean):\n", grouped(clean)) + out;
}

// `explain` takes places that are there: a finding may be about a file that is missing or ends.
std::string place_to_explain(const Session& session, const VerifyReport& report,
                             const Finding& finding) {
  const std::string path = finding.file.empty() ? report.path : io::join(report.path, finding.file);
  if (!serve::is_remote(path)) {
    const auto there = session.context().files.identity_of(path);
    if (!there || there->type != io::FileType::regular || finding.offset >= there->size_bytes) {
      return {};
    }
  }
  return ' ' + shell_word(base::format("{}@{}", finding.file, finding.offset));
}

bool has_finding(const FindingList& findings, std::string_view code) {
  return std::ranges::count(findings.findings(), code, &Finding::code) != 0;
}

std::string advice_lines(const Session& session, std::string_view advice) {
  return "  " + terminal::wrap_words(advice, session.width(), 2) + '\n';
}

struct Step {
  std::string command;
  std::string says;
};

// Command and comment side by side where all of them fit, else one under the other.
std::string steps_text(const std::vector<Step>& steps, std::size_t width) {
  std::size_t widest = 0;
  for (const Step& step : steps) {
    widest = std::max(widest, step.command.size());
  }
  const bool side_by_side = std::all_of(steps.begin(), steps.end(), [&](const Step& step) {
    return 2 + widest + 4 + step.says.size() <= width;
  });
  std::string out;
  for (const Step& step : steps) {
    out += side_by_side ? base::format("  {:{}}  # {}\n", step.command, widest, step.says)
                        : base::format("  # {}\n  {}\n", step.says, step.command);
  }
  return out;
}

Step step_on(const Session& session, const char* verb, const std::string& store,
             const std::string& more, const char* says) {
  return {base::format("varve {}{} {}{}", verb, carried_options(session, *find_command(verb)),
                       shell_word(store), more),
          says};
}

// Only the repair's planner has the facts to choose a method, so nothing else is named.
std::string repair_section(const Session& session, const VerifyReport& report,
                           const FindingList& findings) {
  io::FileSystem& files = session.context().files;
  std::string out = session.style().bold("repair") + '\n';
  if (has_finding(findings, model::k_unreadable_code)) {
    out += advice_lines(session,
                        "Check the disk first (dmesg, smartctl). If it is failing, copy it with "
                        "ddrescue, and repair the copy.");
  }
  if (store::use_of_store(files, report.path) != store::StoreUse::ordinary) {
    return out + advice_lines(session, store::damage_advice(files, report.path));
  }
  constexpr const char* k_says = "the least harmful repair; add --backups DIR if you can";
  std::vector<Step> steps;
  // Each tenant of a data directory is repaired by itself.
  for (const SegmentVerdict& part : report.segments) {
    const std::string path = io::join(report.path, part.name);
    if (part.verdict == Verdict::damaged && files.open_directory(path)) {
      steps.push_back(step_on(session, "repair", path, "", k_says));
    }
  }
  if (steps.empty()) {
    steps.push_back(step_on(session, "repair", report.path, "", k_says));
  }
  return out + steps_text(steps, session.width());
}

// The repair, and the commands that only read, for those who want to see for themselves.
std::string next_steps(const Session& session, const Format& format, const VerifyReport& report,
                       const FindingList& findings) {
  const store::NextStep step = store::next_step(format, report.verdict, findings);
  if (step == store::NextStep::repair_and_upgrade) {
    return repair_section(session, report, findings) +
           advice_lines(session,
                        base::format("The repair keeps the part that a later release has written. "
                                     "To read that part or run the queue, {}.",
                                     model::k_newer_data_advice));
  }
  if (step == store::NextStep::upgrade) {
    return session.style().bold("next") + '\n' +
           advice_lines(session,
                        base::format("A later release has written a part of this store, which is "
                                     "not damage. To read that part or repair the store, {}.",
                                     model::k_newer_data_advice));
  }
  const std::string repair =
      step == store::NextStep::repair ? repair_section(session, report, findings) : "";
  std::string advice =
      has_finding(findings, "recovery-refused") ? "" : printable(format.advice(report.verdict));
  std::vector<Step> steps;
  if (report.verdict == Verdict::torn) {
    steps.push_back(step_on(session, "cat", report.path, "", "print the intact records"));
  } else if (report.verdict == Verdict::damaged) {
    const auto first = std::ranges::find(findings.findings(), Severity::error, &Finding::severity);
    steps.push_back(
        step_on(session, "explain", report.path,
                first == findings.findings().end() ? "" : place_to_explain(session, report, *first),
                "show the first fault field by field"));
    if (report.intact_records != 0) {
      steps.push_back(
          step_on(session, "cat", report.path, " > intact.jsonl", "print every intact record"));
    }
  } else if (report.verdict == Verdict::unknown && advice.empty() && repair.empty()) {
    advice =
        "The finding names the missing key, the unsupported feature, or the limit that was reached "
        "(raise it with --max-memory). This verdict does not mean that the store is damaged.";
  }
  if (steps.empty() && advice.empty()) {
    return repair;
  }
  return repair + session.style().bold("next") + '\n' + steps_text(steps, session.width()) +
         (advice.empty() ? "" : advice_lines(session, advice));
}

std::string receipt_text(const VerifyReport& report) {
  const ReceiptUse& use = report.receipt_use;
  if (use.parts == 0 && use.reasons.empty()) {
    return {};
  }
  std::string out = base::format(
      "receipt: skipped {} in {} of {}; checked {}\nbit rot in the skipped bytes is not "
      "detected\n",
      counted(use.bytes_taken, "byte"), grouped(use.parts_taken), counted(use.parts, "part"),
      counted(report.counts.bytes, "byte"));
  for (const std::string& reason : use.reasons) {
    out += "receipt: " + printable(reason) + '\n';
  }
  return out;
}

}  // namespace

std::string carried_options(const Session& session, const Command& verb) {
  std::string out;
  for (const Option& option : options_of(verb, session.context().formats)) {
    if (option.name != "format" && option.name != "max-memory" && !option.from_formats) {
      continue;
    }
    for (const std::string& value : session.arguments().values(option.name)) {
      out += " --" + option.name;
      out += option.value_name.empty() ? "" : ' ' + shell_word(value);
    }
  }
  return out;
}

std::string fill_advice(const Session& session, const std::string& store) {
  return advice_lines(
      session,
      "If you have a backup or another copy, run `" + model::repair_command(store) +
          " --backups DIR`. It takes the lost bytes from there, and keeps everything newer.");
}

std::string shell_word(const std::string& text) {
  return base::shell_word(text, printable(text) == text);
}

std::string place_of(const Finding& finding) {
  return finding.file.empty() ? base::format("byte {}", finding.offset)
                              : base::format("{} at byte {}", finding.file, finding.offset);
}

std::string disagreement_of(const Finding& finding) {
  if (!finding.expected.present() && !finding.actual.present()) {
    return {};
  }
  if (!finding.expected.present()) {
    return base::format("found {}", to_text(finding.actual));
  }
  return finding.actual.present() ? base::format("expected {}, found {}", to_text(finding.expected),
                                                 to_text(finding.actual))
                                  : base::format("expected {}", to_text(finding.expected));
}

std::string verify_text(const Session& session, const Format& format, const VerifyReport& report,
                        const FindingList& findings, const std::vector<std::string>& unchecked,
                        double elapsed_s) {
  // Every new log has this note, and it asks nothing of a person.
  const auto routine = std::ranges::count(findings.findings(),
                                          std::string_view("no-checksum-sidecar"), &Finding::code);
  const bool shows_findings =
      findings.total() >
      (terminal::is_terminal(session.context().output) ? static_cast<std::uint64_t>(routine) : 0);
  std::string out = verdict_line(session, report, shows_findings);
  if (shows_findings) {
    out += '\n' + findings_text(session, report.path, findings) + '\n';
  }
  out += segments_text(session, report);
  out += counts_text(report, session.has("quick"), elapsed_s);
  out += unknown_ranges_text(report, findings);
  if (!unchecked.empty()) {
    out += "not checked: " + entries_text(unchecked) + '\n';
  }
  out += receipt_text(report);
  if (const std::string next = next_steps(session, format, report, findings); !next.empty()) {
    out += '\n' + next;
  }
  return out;
}

}  // namespace varve::cli
