// SPDX-License-Identifier: MIT OR Apache-2.0
// What has become of one record of an archive, according to `varve get at://...`.
#include <utility>

#include "base/reasons.hpp"
#include "explorer/explorer_documents.hpp"
#include "explorer/read_findings.hpp"
#include "http/parameters.hpp"

namespace varve::serve {

Result<Json> fate_document(const ExploredStore& store, io::FileSystem& files,
                           const HttpRequest& request) {
  VARVE_TRY(require_archive(store));
  VARVE_ASSIGN(const std::string uri, text_parameter(request, "uri", k_longest_name));
  if (!uri.starts_with("at://")) {
    return bad_parameter("uri", "must begin with at://");
  }
  VARVE_ASSIGN(const auto archive, store.open(files));
  ReadFindings findings(ReadFindings::Rows::live);
  const auto found = archive->get(uri, {PayloadForm::none, true, {}}, findings);
  if (!found && found.error().reason == reasons::k_not_found) {
    return findings.added_to(Json::object().set("fate", "unknown"));
  }
  VARVE_TRY(found);
  const Json& record = found->document;
  const char* fate = record.find("current")->is_null() ? "deleted" : "live";
  if (record.find("hidden") != nullptr) {
    fate = "hidden";
  }
  return findings.added_to(
      Json::object().set("fate", fate).set("latest", record.find("history")->as_array()->back()));
}

}  // namespace varve::serve
