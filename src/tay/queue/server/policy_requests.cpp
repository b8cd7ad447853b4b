// SPDX-License-Identifier: MIT OR Apache-2.0
// The requests on the policies of queues.
#include "tay/payload/job_options.hpp"
#include "tay/queue/files/policy_file.hpp"
#include "tay/queue/server/job_protocol.hpp"

namespace varve::tay {

// `set_policy` first changes the given members of one queue's policy.
Result<Json> JobProtocol::policies(Request& request) {
  if (request.message.type == "set_policy") {
    const std::string queue(request.in.text("queue"));
    const bool resets = is_set(request.in, "reset");
    VARVE_ASSIGN(const QueuePolicy policy,
                 changed_policy(resets ? QueuePolicy() : engine_.policies()[queue],
                                request.in.map("policy")));
    VARVE_TRY(engine_.set_policies({{queue, policy}}));
    return policies_json(engine_.policies())
        .set("has_jobs", engine_.jobs().text_index(queue).has_value());
  }
  return policies_json(engine_.policies());
}

// Changes the given members of many policies with one write, or refuses all changes.
Result<Json> JobProtocol::set_policies(Request& request) {
  QueuePolicies stored = engine_.policies();
  QueuePolicies changed;
  for (const ByteSpan item : request.in.list("policies")) {
    MapFields in(item);
    const std::string queue(in.text("queue"));
    VARVE_ASSIGN(stored[queue], changed_policy(stored[queue], in.map("policy")));
    changed[queue] = stored[queue];
  }
  if (!request.in.good()) {
    return bad_call("invalid_policy", "`policies` must be a list of a `queue` and a `policy` each");
  }
  VARVE_TRY(engine_.set_policies(changed));
  return Json::object();
}

}  // namespace varve::tay
