// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/accounts/account_status.hpp"

#include "base/assert.hpp"
#include "base/json_writer.hpp"
#include "jss/payload/cbor_item.hpp"
#include "jss/payload/dag_cbor_encode.hpp"
#include "jss/payload/marker_body.hpp"
#include "varve/json.hpp"

namespace varve::serve {

namespace {

constexpr const char* k_reporter_member = "reportedBy";

}  // namespace

std::unexpected<Error> ReportedStatus::error() const {
  const std::string words = hiding == "takendown"     ? "taken down"
                            : hiding != k_gone_status ? hiding
                            : server.empty()          ? "gone: its DID has no document"
                                                      : "gone, and may have been deleted";
  return fail(ErrorCode::io, "account-inactive", "the account is " + words, server);
}

base::Bytes ReportedStatus::payload(std::string_view did, std::int64_t time_us) const {
  std::string time;
  base::append_rfc3339(time, time_us);
  std::erase(time, '"');
  Json body = Json::object();
  body.set("did", did).set("active", hiding.empty()).set("time", time);
  body.set(k_reporter_member, server);
  if (!hiding.empty()) {
    body.set("status", hiding);
  }
  base::Bytes bytes;
  const char* const fault = jss::encode_dag_cbor(body.text(), bytes);
  VARVE_ASSERT(fault == nullptr);
  return bytes;
}

void KnownStatuses::add_recorded(base::ByteSpan payload) {
  const jss::MarkerBody body = jss::MarkerBody::read(payload);
  if (body.active.has_value()) {
    recorded = !body.is_hidden() ? "" : body.status.empty() ? "inactive" : body.status;
    reporter = jss::CborItem(payload).member(k_reporter_member).text().value_or("");
  }
}

bool KnownStatuses::are_changed_by(const ReportedStatus& status) const {
  const auto may_replace = [&](const std::string& known) {
    return known.empty() || known == "deactivated" || known == k_gone_status ||
           (known == recorded && !reporter.empty() && reporter == status.server);
  };
  const std::string in_reader = read.value_or(latest());
  const bool is_new = status.hiding != latest() || status.hiding.empty() != in_reader.empty();
  // A weaker status must not replace a takedown either, because it could be lifted in turn.
  return is_new && may_replace(latest()) && may_replace(in_reader);
}

}  // namespace varve::serve
