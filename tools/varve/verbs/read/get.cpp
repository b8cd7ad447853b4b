// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve get`: one thing of a store.

#include "store/get.hpp"
#include "base/format.hpp"
#include "cli/exit_codes.hpp"
#include "cli/open.hpp"
#include "terminal/numbers.hpp"
#include "terminal/style.hpp"
#include "verbs/output_file.hpp"
#include "verbs/read/scan_verb.hpp"

namespace varve::cli {

namespace {

// With --json the document says what it is, its own members behind.
Json with_schema(const Json& document) {
  constexpr std::string_view k_schema = "{\"schema\":\"varve.get/1\"";
  if (const std::string* raw = document.as_raw(); raw != nullptr && raw->starts_with('{')) {
    return Json::raw(std::string(k_schema) + (*raw == "{}" ? "" : ",") + raw->substr(1));
  }
  Json json = Json::object();
  json.set("schema", "varve.get/1");
  if (const Json::Object* members = document.as_object()) {
    for (const auto& [key, value] : *members) {
      // A tay record has a schema of its own.
      json.set(key == "schema" ? "record_schema" : key, value);
    }
  } else {
    json.set("value", document);
  }
  return json;
}

int write_result(Session& session, const GetResult& result, const std::string& file) {
  const std::string bytes =
      result.raw ? *result.raw : result.document.text(session.int64_as_string()) + '\n';
  if (file == "-") {
    const bool is_shown = result.raw && terminal::is_terminal(session.context().output);
    if (is_shown && !terminal::is_harmless_text(bytes)) {
      return session.conclude(
          usage_error("binary output is not written to a terminal; use -o FILE or a pipe"));
    }
    session.out().print(bytes);
    if (is_shown && !bytes.ends_with('\n')) {
      session.out().print("\n");
    }
    return k_done;
  }
  const auto written = write_output_file(session.context().files, session.context().environment,
                                         file, bytes, session.has("force"));
  if (!written) {
    return report(session, written.error());
  }
  session.message(base::format("wrote {} to {}", terminal::counted(bytes.size(), "byte"), file));
  return k_done;
}

// A filter such as --number 120 is another way to write the key @number:120.
Result<std::string> key_to_get(const Session& session, const Target& target) {
  const std::vector<std::string>& operands = session.arguments().operands;
  const std::string key = operands.size() > 1 ? operands[1] : "";
  const std::vector<FilterTerm>& terms = target.predicate.terms;
  if (terms.empty()) {
    if (key.empty() && target.options.empty()) {
      return usage_error("get: KEY is missing");
    }
    return key;
  }
  if (!key.empty() || terms.size() > 1) {
    return usage_error("get: give either KEY or one --" + terms.front().name);
  }
  return "@" + terms.front().name + ":" + terms.front().value;
}

Result<int> get(Session& session, const std::string& path) {
  VARVE_ASSIGN(const Target target, locate_target(session, path));
  VARVE_ASSIGN(const std::string key, key_to_get(session, target));
  VARVE_ASSIGN(const auto view, open_view(session, target));
  VARVE_ASSIGN(const std::size_t limit, max_findings(session));
  FindingPrinter findings(session, target.path, limit);
  const auto result = store::get_completely(
      *view, target.path, key, render_options(session, target), session.has("allow-gap"), findings);
  findings.finish();
  VARVE_TRY(result);
  const int code = exit_code(findings.verdict());
  if (session.has("output")) {
    const int written = write_result(session, *result, session.arguments().value("output"));
    return written == k_done ? code : written;
  }
  session.print_json(session.json() ? with_schema(result->document) : result->document);
  return code;
}

const Registration k_get({
    .name = "get",
    .group = Group::read,
    .order = 3,
    .summary = "print one record, job, allocation or document",
    .description =
        "Looks up one item by its key and prints it as JSON. -o writes the item's raw "
        "bytes to a new file, or its JSON if it has no raw bytes. `-o -` prints them; "
        "at a terminal, it does so only for text without control characters.\n\n"
        "In a standalone log, KEY is the number that an append returned or a consumer "
        "shows. In any other arena, pass that number with --number, because a plain "
        "number as KEY counts frames from the first kept record there.\n\n"
        "A key that is not found gives exit code 64. If the item could be in an "
        "unreadable part of the store, the exit code is that of the fault. The lookup of a URI "
        "fails at damage or an open gap, which may hide a later version or a deletion.",
    .operands = {{"STORE", "file or directory of any format"},
                 {"KEY",
                  "a record's number, an id, an at:// URI, or @OFFSET (tay: @SEGMENT:OFFSET) for "
                  "the item at that byte; "
                  "optional when a format option such as --number or --root selects the item",
                  true}},
    .examples = {{"get events.jss 4711", "the record with that sequence number"},
                 {"get outbox 120 -o -", "record 120 of a log, as it is stored"},
                 {"get events.jss @8192", "the record that contains this byte"},
                 {"get heap.kladde 12 -o thing.bin", "the bytes of an allocation"},
                 {"get --root heap.kladde", "the root value, decoded using its type descriptor"},
                 {"get --root notes.kladde /lines/0", "a part of the root value"}},
    .options = {{"output", "FILE", "write the bytes to this new file (-: stdout)", 'o'},
                {"force", "", "replace FILE if it exists"},
                {"allow-gap", "", "answer although an open gap may hold records that matter"}},
    .shared = k_json_option | k_payload_option | k_findings_option | k_open_options,
    .run = get,
    .stdout_option = "output",
    .page = "docs/guide/query.md",
});

}  // namespace

}  // namespace varve::cli
