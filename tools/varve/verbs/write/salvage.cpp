// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve salvage`: what can be got back of a broken store, and getting it back.

#include <algorithm>

#include "base/format.hpp"
#include "cli/exit_codes.hpp"
#include "cli/open.hpp"
#include "engine/fill/fill.hpp"
#include "engine/fill/fill_rules.hpp"
#include "model/descriptor.hpp"
#include "model/repair_advice.hpp"
#include "model/table_options.hpp"
#include "store/repair/repair_backups.hpp"
#include "store/repair/salvage.hpp"
#include "terminal/numbers.hpp"
#include "terminal/style.hpp"
#include "terminal/table.hpp"
#include "varve/salvage.hpp"
#include "verbs/inspect/verify_text.hpp"
#include "verbs/output_file.hpp"
#include "verbs/read/scan_verb.hpp"
#include "verbs/write/repair_text.hpp"
#include "verbs/write/write_report.hpp"

namespace varve::cli {

namespace {

using terminal::counted;
using terminal::printable;
using terminal::Table;

constexpr std::size_t k_most_ranges_shown = 200;

bool replaces(const Session& session) { return session.has("replace") && !session.has("dry-run"); }

constexpr const char* k_source_options[] = {
    model::k_fill_from_option, model::k_fill_unproven_option, model::k_skip_unreadable_option};

// The options that an advised salvage must repeat.
std::string repeated_options(const Session& session) {
  std::string out = carried_options(session, session.command());
  for (const std::string name : k_source_options) {
    for (const std::string& value : session.arguments().values(name)) {
      out += " --" + name + (name == model::k_fill_from_option ? ' ' + shell_word(value) : "");
    }
  }
  return out;
}

std::string seq_text(const SalvageRange& range) {
  if (!range.first_seq && !range.last_seq) {
    return {};
  }
  const auto text = [](const std::optional<std::uint64_t>& seq) {
    return seq ? std::to_string(*seq) : std::string("?");
  };
  // Of bytes that were not understood the whole records on both sides are known.
  return range.fate == Fate::lost
             ? base::format("between {} and {}", text(range.first_seq), text(range.last_seq))
         : range.first_seq == range.last_seq
             ? text(range.first_seq)
             : base::format("{}..{}", text(range.first_seq), text(range.last_seq));
}

std::string ranges_text(const Session& session, const SalvageReport& report) {
  const terminal::Style& style = session.style();
  Table table({Table::Align::left, Table::Align::left, Table::Align::right, Table::Align::right,
               Table::Align::left, Table::Align::left, Table::Align::left});
  // A path can take a terminal's whole width, so it heads its rows there.
  const bool has_headings = terminal::is_terminal(session.context().output);
  std::string_view file;
  table.add({style.dim("fate"), has_headings ? "" : style.dim("file"), style.dim("offset"),
             style.dim("length"), style.dim("what"), style.dim("sequence"),
             style.dim("reason and saved copy")});
  std::size_t shown = 0;
  for (const SalvageRange& range : report.ranges) {
    if (++shown > k_most_ranges_shown) {
      break;
    }
    if (has_headings && std::exchange(file, range.file) != range.file) {
      table.add_heading(printable(range.file.empty() ? report.path : range.file));
    }
    const std::string_view fate = to_text(range.fate);
    std::string why = printable(range.reason);
    if (!range.saved_as.empty()) {
      why += (why.empty() ? "-> " : " -> ") + printable(range.saved_as);
    }
    table.add({range.fate == Fate::kept   ? style.green(fate)
               : range.fate == Fate::lost ? style.red(fate)
                                          : style.yellow(fate),
               has_headings ? "" : printable(range.file), std::to_string(range.offset),
               std::to_string(range.length),
               range.records == 0 ? printable(range.unit) : counted(range.records, "record"),
               seq_text(range), why});
  }
  std::string out = table.text(session.width(), 2);
  if (report.ranges.size() > k_most_ranges_shown) {
    out += base::format("  and {} more; --json prints all of them\n",
                        report.ranges.size() - k_most_ranges_shown);
  }
  return out;
}

std::uint64_t count_in_detail(const SalvageReport& report, std::string_view name) {
  const Json* const count = report.detail.find(name);
  return count != nullptr && count->as_uint64() != nullptr ? *count->as_uint64() : 0;
}

std::uint64_t zeroed_allocations(const SalvageReport& report) {
  return count_in_detail(report, "hurt_allocations");
}

// Of a typed kladde file.
std::string damaged_values_text(const SalvageReport& report) {
  std::string out;
  if (const std::uint64_t count = count_in_detail(report, "damaged_value_count"); count != 0) {
    out = base::format("the document is damaged in {}; the copy omits these values\n",
                       counted(count, "place"));
  }
  const Json* const needs_backup = report.detail.find("needs_backup");
  return needs_backup != nullptr ? out + *needs_backup->as_text() + '\n' : out;
}

// The command for what only the operator can know: the copy's history.
std::string unproven_fill_hint(const store::Salvaged& salvaged, const std::string& command,
                               const std::string& operands) {
  if (salvaged.untaken_records == 0) {
    return {};
  }
  return base::format(
      "{} --fill-unproven {}\n    takes {} more from the copy; choose it unless the store was "
      "restored, or truncated on purpose, since\n",
      command, operands, counted(salvaged.untaken_records, "record"));
}

bool takes_unproven(const model::Way& way) {
  return way.added.contains(model::k_fill_unproven_option);
}

// Marks one way, unless the restore that the report has printed is better.
std::string marked_ways_text(const Session& session, const store::Salvaged& salvaged,
                             const std::string& command) {
  std::vector<model::Way> ways = salvaged.ways;
  const std::string operand = shell_word(salvaged.report.path);
  if (salvaged.recommends_restore()) {
    for (model::Way& way : ways) {
      way.recommended = false;
    }
  } else if (std::ranges::none_of(ways, &model::Way::recommended)) {
    return ways_text(session, ways, command, operand, &ways[salvaged.best_way]) +
           "  No way is recommended, because each may give wrong values or keeps nothing.\n";
  }
  return ways_text(session, ways, command, operand);
}

// The commands that lead to a working store at the same path. A backup is not replaced.
std::string replace_hints(const Session& session, const Format& format,
                          const store::Salvaged& salvaged) {
  const SalvageReport& report = salvaged.report;
  if (report.verdict == Verdict::unknown ||
      (report.verdict == Verdict::clean && report.missing_bytes() == 0)) {
    return {};
  }
  if (store::is_backup_or_its_store(session.context().files, report.path)) {
    return {};
  }
  const std::string command = "  varve salvage --replace" + repeated_options(session);
  std::string doubts;
  if (std::ranges::none_of(salvaged.ways, takes_unproven)) {
    doubts = unproven_fill_hint(salvaged, command, shell_word(report.path));
  } else {
    doubts = "  Omit --fill-unproven if the store was since restored, or truncated on purpose.\n";
  }
  if (salvaged.recommends_restore()) {
    doubts += "  Prefer the restore above, unless you need what is newer than the copy.\n";
  }
  doubts +=
      "  " +
      terminal::wrap_words(
          model::repair_advice(report.path, carried_options(session, *find_command("repair"))),
          session.width(), 2) +
      ".\n";
  if (!salvaged.ways.empty()) {
    return marked_ways_text(session, salvaged, command.substr(2)) + doubts;
  }
  std::string out = base::format("{} {}  # repair it here; the original is kept\n", command,
                                 shell_word(report.path));
  const auto options = format.options();
  for (const store::ThoroughSalvage& way : salvaged.thorough) {
    const std::string_view help = std::ranges::find(options, way.flag, &OptionSpec::name)->help;
    out += base::format(
        "{} --{} {}  # the same, but keep {}\n    {}\n", command, way.flag, shell_word(report.path),
        counted(way.kept_records, "record"),
        terminal::wrap_words(base::format("--{}: {}", way.flag, help), session.width(), 4));
    if (way.is_recommended) {
      out += "    recommended, because the log continues after these records\n";
    }
  }
  return out + doubts;
}

// The original is kept, so a replacement that was not the least harmful one can be made again.
std::string better_way_hint(const Session& session, const store::Salvaged& salvaged) {
  const auto best = std::ranges::find_if(salvaged.ways, &model::Way::recommended);
  const Json* const original = salvaged.report.detail.find("original");
  if (original == nullptr) {
    return {};
  }
  if (salvaged.recommends_restore()) {
    return "The restore above does less harm. To take it, run it before you start the writer.\n";
  }
  const std::string command = "varve salvage" + repeated_options(session);
  const std::string operands = shell_word(*original->as_text()) + " -o NEW";
  const bool is_better = best != salvaged.ways.end() && !best->added.empty();
  const std::string way = is_better ? ways_text(session, {*best}, command, operands)
                                    : unproven_fill_hint(salvaged, "  " + command, operands);
  if (way.empty()) {
    return {};
  }
  return session.style().bold(is_better ? "a way that does less harm" : "another way") + '\n' +
         way + "To take it, put NEW in the store's place before you start its writer.\n";
}

std::string report_text(const Session& session, const Format& format,
                        const store::Salvaged& salvaged) {
  const SalvageReport& report = salvaged.report;
  const auto total = [](const SalvageTotals& totals) {
    return base::format("{} in {}", counted(totals.records, "record"),
                        counted(totals.bytes, "byte"));
  };
  std::string out = base::format("{}  {}  ({}): {}\n",
                                 session.style().of(report.verdict, to_text(report.verdict)),
                                 session.style().bold(printable(report.path)), report.format,
                                 !report.target.empty() ? "salvaged"
                                 : replaces(session) ? "nothing to salvage; the store is unchanged"
                                                     : "dry run, nothing was written");
  out += '\n' + ranges_text(session, report) + '\n';
  out += fill_text(session, salvaged);
  if (const std::string others = file_lists_text(report.detail, session.width()); !others.empty()) {
    out += others + '\n';
  }
  out += base::format("kept {}; set aside {}; lost {}", total(report.kept), total(report.set_aside),
                      total(report.lost));
  if (report.unknown_records != 0) {
    out += base::format("; {} unknown", counted(report.unknown_records, "record"));
  }
  if (report.absent_unknown) {
    out += "; the size of the loss is unknown";
  } else if (report.absent_bytes != 0) {
    out += base::format("; {} cut off", counted(report.absent_bytes, "byte"));
  }
  out += '\n';
  if (report.unknown_records != 0 && report.verdict == Verdict::damaged) {
    out += "An unreadable range counts as one unknown record, but may have held many.\n";
  }
  if (const std::uint64_t zeroed = zeroed_allocations(report);
      zeroed != 0 && count_in_detail(report, "damaged_value_count") == 0) {
    out += base::format("lost bytes become zeros in {}\n", counted(zeroed, "allocation"));
  }
  out += damaged_values_text(report);
  if (const Json* const first = report.detail.find("renumbered_from")) {
    out += base::format("the records have new numbers, from {}\n", first->text());
  }
  if (const Json* const original = report.detail.find("original")) {
    return out + base::format(
                     "replaced: {}\noriginal: {}\nomitted data and the receipt salvage.json: {}\n",
                     printable(report.target), printable(*original->as_text()),
                     printable(report.lost_and_found));
  }
  out += consequences_text(session, report.detail);
  if (const model::FillRules* const rules = format.descriptor().fill;
      report.verdict == Verdict::clean && report.target.empty() && rules != nullptr &&
      !rules->blind_spots().empty()) {
    const char* const advice = session.has("fill-from")
                                   ? ""
                                   : " To compare the store with a backup, add --fill-from COPY.";
    out +=
        terminal::wrap_words(std::string(rules->blind_spots()) + advice, session.width(), 0) + '\n';
  }
  if (replaces(session)) {
    return out;
  }
  if (report.target.empty()) {
    const bool may_fill = report.verdict == Verdict::damaged && !session.has("fill-from");
    return out + base::format("{}\n{}  varve salvage{} {} -o NEW  # write the new store\n",
                              session.style().bold("next"),
                              may_fill ? fill_advice(session, report.path) : "",
                              repeated_options(session), shell_word(report.path));
  }
  return out + base::format("new store: {}\nomitted data and the receipt salvage.json: {}\n",
                            printable(report.target), printable(report.lost_and_found));
}

Result<int> run_salvage(Session& session, const std::string& path) {
  const bool replace = replaces(session);
  if (session.has("replace") && session.has("output")) {
    return usage_error("give either --replace or -o, not both");
  }
  SalvageRequest request;
  request.environment = &session.context().environment;
  if (session.has("max-loss")) {
    VARVE_ASSIGN(request.max_loss, store::parse_max_loss(session.arguments().value("max-loss")));
  }
  if (replace) {
    VARVE_TRY(store::finish_killed_swap(session.context().files, path));
  }
  VARVE_ASSIGN(const std::size_t limit, max_findings(session));
  VARVE_ASSIGN(const Target target, locate_target(session, path));
  request.threads = target.threads;
  request.options = target.options;
  for (const char* const name : k_source_options) {
    if (session.has(name)) {
      request.options[name] =
          base::join(session.arguments().values(name), {&model::k_value_separator, 1});
    }
  }
  request.max_memory_bytes = target.max_memory_bytes;
  request.target = session.has("dry-run") ? std::string() : session.arguments().value("output");
  if (!request.target.empty()) {
    if (const auto free = check_new_path(session.context().files, request.target); !free) {
      return report(session, free.error());
    }
  }
  FindingPrinter findings(session, target.path, limit);
  const auto announce = [&](const SalvageReport& dry_run) {
    announce_consequences(session, dry_run.detail);
  };
  const auto salvaged = store::salvage(*target.format, session.context().files, target.path,
                                       request, replace, findings, announce);
  findings.finish();
  VARVE_TRY(salvaged);
  if (!salvaged->warning.empty()) {
    session.warn_once(salvaged->warning);
  }
  const SalvageReport& report = salvaged->report;
  if (session.json()) {
    session.print_json(to_json(report));
  } else {
    session.print_report(report_text(session, *target.format, *salvaged));
    if (replace) {
      session.print_report(better_way_hint(session, *salvaged));
    } else if (const std::string hints = replace_hints(session, *target.format, *salvaged);
               !hints.empty()) {
      session.print_report((report.target.empty() ? "" : session.style().bold("next") + '\n') +
                           hints);
    }
  }
  // Nobody shall take a store that lacks something for a whole one.
  return report.verdict == Verdict::clean && report.missing_bytes() != 0
             ? exit_code(Verdict::damaged)
             : exit_code(report.verdict);
}

const Registration k_salvage({
    .name = "salvage",
    .group = Group::write,
    .order = 7,
    .summary = "copy every intact record of a damaged store into a new store",
    .description =
        "Without -o, this is a dry run: it lists the byte ranges that can be kept, those that are "
        "lost, and the intact records on both sides of each gap. With -o NEW, it writes a valid "
        "store of the same format, and a lost+found directory with the unrecognised raw bytes and "
        "the receipt salvage.json. That directory is inside NEW, or next to it as NEW.lost+found "
        "if the store is a file or allows no extra directory. Other files in the store are copied, "
        "saved in lost+found, or reported as left behind. The output appears atomically. A queue "
        "holds each job that may have run, until `varve job release`.\n\n"
        "With --replace, the new store replaces STORE and keeps its owner and mode; the original "
        "is renamed to STORE.before-salvage-TIME, or kept inside a STORE that cannot be renamed. "
        "This is refused while a writer has the store "
        "open, for a part of a store, and for a store that is clean in another dialect or with its "
        "key.\n\n"
        "With --fill-from, damaged and missing bytes are first taken from a copy, wherever the "
        "store proves that they are its own. If all are, the new store is the old one as it was, "
        "with everything that is newer than the copy. The copy is only read.\n\n"
        "The files of STORE are never modified. The exit code is the verdict on STORE (0 clean, 1 "
        "torn, 2 damaged, 3 unknown), even if the salvage succeeds, and is 2 if data from a clean "
        "store is set aside. A script therefore cannot mistake a store with gaps for a complete "
        "one.",
    .operands = {{"STORE", "file or directory of any format"}},
    .examples = {{"salvage broken.jss", "show what can be recovered; write nothing"},
                 {"salvage broken.jss -o repaired.jss", "write the new store and its lost+found"},
                 {"salvage --replace jobs/",
                  "replace the store with its salvaged copy; keep the original"},
                 {"salvage --replace --fill-from /mnt/backups jobs/",
                  "the same, with the lost bytes taken from the nightly backups"},
                 {"salvage --max-loss 1% broken.jss -o repaired.jss",
                  "refuse if more than 1% of the bytes would be lost"}},
    .options = {{"output", "NEW", "path of the new store, which must not exist", 'o'},
                {"replace", "",
                 "replace STORE with the new store, and keep the original next to it"},
                {"fill-from", "COPY",
                 "take lost bytes from a backup, a directory of backups, a mirror or a plain copy",
                 0, true},
                {"fill-unproven", "",
                 "also take bytes that may be of another history, such as the end of the log"},
                {"skip-unreadable", "", "treat sectors that the disk cannot read as lost"},
                {"list", "", "name the jobs or entries that each consequence affects"},
                {"max-loss", "SIZE|N%",
                 "refuse (exit code 2) if more than this would be lost, or an unknown amount"}},
    .shared = k_json_option | k_open_options | k_findings_option | k_dry_run_option |
              k_read_progress,
    .run = run_salvage,
    .page = "docs/reference/repair.md",
});

}  // namespace

}  // namespace varve::cli
