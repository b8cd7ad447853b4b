// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve explain`: every byte, field by field.

#include <algorithm>
#include <utility>

#include "base/format.hpp"
#include "base/text_coding.hpp"
#include "cli/exit_codes.hpp"
#include "encoders/report_json.hpp"
#include "remote/common/address.hpp"
#include "store/explain_store.hpp"
#include "store/open.hpp"
#include "store/remote_store.hpp"
#include "terminal/style.hpp"
#include "terminal/table.hpp"
#include "verbs/read/scan_verb.hpp"

namespace varve::cli {

namespace {

using terminal::printable;

std::string padded(std::string text, std::size_t width) {
  const std::size_t have = terminal::display_width(text);
  return have < width ? text.append(width - have, ' ') : text;
}

// Eight bytes say most; two dots stand for what is left out.
std::string raw_text(const ExplainRow& row) {
  if (row.container) {
    return {};
  }
  const std::string_view shown = std::string_view(row.raw).substr(0, 8);
  return base::to_hex(base::as_bytes(shown)) + (row.length > shown.size() ? ".." : "");
}

// varve.explain/1, written piece by piece: a store may have more rows than memory.
class JsonRows final : public ExplainSink {
 public:
  JsonRows(Session& session, const Target& target) : session_(session) {
    std::string head = Json::object()
                           .set("schema", "varve.explain/1")
                           .set("path", target.path)
                           .set("format", target.format->name())
                           .text();
    head.back() = ',';
    session_.out().print(head + "\"rows\":[");
  }

  bool add(ExplainRow row) override {
    std::string text = std::exchange(first_, false) ? "\n" : ",\n";
    output::explain_row_json(row).write(text, session_.int64_as_string());
    const auto taken = session_.out().write(text);
    return taken && *taken;
  }

  void finish(Verdict verdict, const FindingList& findings) {
    std::string text = "],\"verdict\":";
    Json(to_text(verdict)).write(text);
    text += ",\"findings\":";
    output::findings_json(findings).write(text, session_.int64_as_string());
    session_.out().print(text + "}\n");
  }

 private:
  Session& session_;
  bool first_ = true;
};

// A table whose columns have fixed places, since later rows are not known yet.
class TextRows final : public ExplainSink {
 public:
  explicit TextRows(Session& session) : session_(session), width_(session.width()) {}

  bool add(ExplainRow row) override {
    if (first_ || row.file != file_) {
      begin_file(row.file);
    }
    const terminal::Style& style = session_.style();
    const std::string indent(std::min(row.depth, 12U) * 2, ' ');
    const std::string name = indent + printable(row.field);
    std::string text =
        line(base::format("{:>10} {:>9}", row.offset, row.length), coloured(row, raw_text(row)),
             check_text(row.check), row.container ? style.bold(name) : coloured(row, name),
             printable(row.value), printable(row.meaning));
    for (const ByteMark& mark : row.marks) {
      text += mark_line(mark, indent);
    }
    const auto taken = session_.out().write(text);
    return taken && *taken;
  }

 private:
  // The columns have fixed widths, so that rows can be printed as they come.
  std::string line(const std::string& place, std::string raw, std::string check, std::string field,
                   std::string value, std::string meaning) const {
    raw = padded(std::move(raw), 18);
    field = padded(std::move(check), 6) + padded(std::move(field), 26);
    value = padded(std::move(value), 22);
    if (width_ == terminal::k_pipe_width) {
      std::string text = base::format("{}  {}  {}  {}  {}", place, raw, field, value, meaning);
      return text.erase(text.find_last_not_of(' ') + 1) + '\n';
    }
    terminal::Table table(5);
    table.add({place, std::move(raw), std::move(field), std::move(value), std::move(meaning)});
    return table.text(width_, 0, std::min(place.size() + 2, width_ / 3));
  }

  std::string coloured(const ExplainRow& row, const std::string& text) const {
    using Class = ExplainRow::Class;
    const terminal::Style& style = session_.style();
    if (row.check == ExplainRow::Check::fails) {
      return style.red(text);
    }
    switch (row.sort) {
      case Class::header:
        return style.cyan(text);
      case Class::check:
        return style.green(text);
      case Class::length:
        return style.yellow(text);
      case Class::payload:
        return style.blue(text);
      case Class::padding:
        return style.dim(text);
      case Class::gap:
      case Class::stale:
        return style.magenta(text);
      case Class::unset:
      case Class::field:
        break;
    }
    return text;
  }

  std::string check_text(ExplainRow::Check check) const {
    switch (check) {
      case ExplainRow::Check::none:
        break;
      case ExplainRow::Check::holds:
        return session_.style().green("ok");
      case ExplainRow::Check::fails:
        return session_.style().red("WRONG");
    }
    return {};
  }

  // Under its row, with a sign where rows have their bytes: the lengths of marks add to nothing.
  std::string mark_line(const ByteMark& mark, const std::string& indent) const {
    std::string says;
    switch (mark.kind) {
      case ByteMark::Kind::zeros:
        says = "zeros";
        break;
      case ByteMark::Kind::repeated:
        says = "repeats " + mark.text;
        break;
      case ByteMark::Kind::stale:
        says = "stale: " + printable(mark.text);
        break;
    }
    return session_.style().dim(line(base::format("{:>10} {:>9}", mark.offset, mark.length), "~",
                                     "", indent + says, "", ""));
  }

  void begin_file(const std::string& file) {
    const terminal::Style& style = session_.style();
    std::string head = first_ ? "" : "\n";
    if (!file.empty()) {
      head += style.bold(printable(file)) + '\n';
    }
    head += style.dim(line("    offset    length", "raw", "check", "field", "value", "meaning"));
    session_.out().print(head);
    first_ = false;
    file_ = file;
  }

  Session& session_;
  std::size_t width_;
  bool first_ = true;
  std::string file_;
};

// As locate_target; a file that is no store, but may be a member of one, is taken too.
Result<Target> locate_to_explain(const Session& session, const std::string& path) {
  auto target = locate_target(session, path);
  if (target || target.error().code != ErrorCode::not_a_store) {
    return target;
  }
  const Context& context = session.context();
  const Format* member_of = store::format_of_member(context.formats, context.files, path);
  if (member_of != nullptr) {
    return target_of(session, *member_of, path);
  }
  Error error = std::move(target).error();
  error.message += "; pass --format to explain it as a given format";
  return std::unexpected(std::move(error));
}

// Findings of a text run go to stderr; those of a JSON run into the document.
Result<int> explain(Session& session, const std::string& path, const std::string& place) {
  VARVE_ASSIGN(const std::size_t limit, max_findings(session));
  VARVE_ASSIGN(const Target target, locate_to_explain(session, path));
  const FileAndOffset parsed = parse_file_and_offset(place);
  const ExplainRequest where{parsed.file, parsed.offset};
  std::unique_ptr<io::FileSystem> remote_files;
  if (serve::is_remote(target.path)) {
    VARVE_ASSIGN(remote_files,
                 store::open_remote_files(*target.format, target.path, open_options(target)));
  }
  const output::ExplainTarget what{
      remote_files != nullptr ? remote_files.get() : &session.context().files, target.format,
      serve::shown_address(target.path), open_options(target), output::SideFiles::shown};
  if (session.json()) {
    FindingList findings(limit);
    JsonRows rows(session, target);
    output::StoreExplainer explainer(what, rows, findings);
    const auto verdict = explainer.run(where);
    rows.finish(verdict.value_or(Verdict::unknown), findings);
    if (!verdict) {
      session.message(verdict.error().text());
      return exit_code(verdict.error());
    }
    return exit_code(*verdict);
  }
  TextRows rows(session);
  FindingPrinter findings(session, target.path, limit);
  output::StoreExplainer explainer(what, rows, findings);
  const auto verdict = explainer.run(where);
  session.out().flush();
  findings.finish();
  VARVE_TRY(verdict);
  return exit_code(*verdict);
}

Result<int> run_explain(Session& session, const std::string& path) {
  const std::vector<std::string>& operands = session.arguments().operands;
  // `STORE@OFFSET` in one word, unless a file has that very name.
  const FileAndOffset split = parse_file_and_offset(path);
  if (operands.size() == 1 && split.offset && !session.context().files.identity_of(path)) {
    return session.conclude(explain(session, split.file, path.substr(split.file.size())),
                            split.file);
  }
  return explain(session, path, operands.size() > 1 ? operands[1] : "");
}

const Registration k_explain({
    .name = "explain",
    .group = Group::look,
    .order = 3,
    .summary = "show every byte field by field: raw bytes, value, meaning and check result",
    .description =
        "Prints the units of a store and their fields with offset, length, raw bytes, value and "
        "meaning. The field lengths add up to the file size. With an offset, prints only the unit "
        "that contains that byte.\n\n"
        "Works at any level of damage: a store that does not open is shown file by file, and a "
        "segment outside its store is shown on its own. Bytes that belong to no unit are shown as "
        "a range, in which ~ marks runs of zeros, repeated patterns and intact stale units. Pass "
        "--format if the format cannot be detected.",
    .operands = {{"STORE", "file or directory of any format; STORE@OFFSET for one unit"},
                 {"FILE@OFFSET", "a file in the store, an offset (decimal or 0x...), or both",
                  true}},
    .examples = {{"explain events.jss @0", "the header"},
                 {"explain archive/ seg_0000000000.jss@4711", "the unit that contains this byte"},
                 {"explain --format tay 00000000000000000002.tay",
                  "a single segment, without format detection"},
                 {"explain --json events.jss", "everything, as JSON"}},
    .shared = k_json_option | k_findings_option | k_open_options | k_read_progress,
    .run = run_explain,
    .page = "docs/guide/verify.md",
});

}  // namespace

}  // namespace varve::cli
