// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve explain`: every byte, field by field.
#include "cli/exit_codes.hpp"
#include "cli/parse.hpp"
#include "remote/remote_http.hpp"
#include "store/explain_store.hpp"
#include "store/open.hpp"
#include "store/remote_store.hpp"
#include "verbs/inspect/explain_output.hpp"
#include "verbs/read/scan_verb.hpp"

namespace varve::cli {

namespace {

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
      serve::shown_address(target.path), open_options(target)};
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
    .page = "docs/safety/inspect.md",
});

}  // namespace

}  // namespace varve::cli
