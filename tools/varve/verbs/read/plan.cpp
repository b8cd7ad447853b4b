// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve plan`: what a client of an archive should download.
#include "cli/open.hpp"
#include "verbs/lines/json_input.hpp"
#include "verbs/read/scan_verb.hpp"

namespace varve::cli {

namespace {

constexpr std::uint64_t k_max_request_bytes = std::uint64_t{16} << 20;

// The protocol's document does not say what it is.
Json named(const Json& document) {
  Json out = Json::object().set("schema", "varve.snapshot-plan/1");
  for (const auto& [key, value] : *document.as_object()) {
    out.set(key, value);
  }
  return out;
}

Result<int> plan(Session& session, const std::string& path) {
  VARVE_ASSIGN(const Target target, locate_target(session, path));
  VARVE_ASSIGN(const ScanRequest request, scan_request(session, target, Face::log));
  std::string body;
  const std::vector<std::string>& operands = session.arguments().operands;
  if (operands.size() > 1 && session.has("stdin")) {
    return usage_error("give either --stdin or a request file");
  }
  if (operands.size() > 1 || session.has("stdin")) {
    VARVE_ASSIGN(
        body, read_json_document(operands.size() > 1 ? operands[1] : "-", session.context().input,
                                 k_max_request_bytes, "the request"));
  }
  VARVE_ASSIGN(const auto view, open_view(session, target));
  VARVE_ASSIGN(const Json document, view->snapshot_plan(request, body));
  return print_plan(session, target.path, session.json() ? named(document) : document);
}

const Registration k_plan({
    .name = "plan",
    .group = Group::read,
    .order = 4,
    .summary = "list the segments and blocks that an archive client should download",
    .description = "Prints the download plan that the archive's server would return: the segments "
                   "and blocks that may contain matching records. The request comes from the "
                   "options, or as JSON from a file or stdin.",
    .operands = {{"ARCHIVE", "directory of segments"},
                 {"REQUEST", "a file with the request as JSON", true}},
    .examples = {{"plan archive/", "everything"},
                 {"plan --stdin archive/ < request.json", "a request as a client would send it"}},
    .options = {{"stdin", "", "read the request as JSON from stdin"},
                {"seq", "A..B",
                 "only sequence numbers A to B, inclusive; either end may be omitted"}},
    .shared = k_json_option | k_open_options,
    .run = plan,
    .page = "docs/guide/share.md",
});

}  // namespace

}  // namespace varve::cli
