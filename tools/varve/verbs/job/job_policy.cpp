// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve job policy`, `pause` and `resume`.

#include "base/format.hpp"
#include "base/whole_number.hpp"
#include "cli/exit_codes.hpp"
#include "terminal/table.hpp"
#include "verbs/job/job_actions.hpp"
#include "verbs/read/scan_verb.hpp"

namespace varve::cli {

namespace {

Result<std::uint64_t> policy_duration_ms(std::string_view option, std::string_view text) {
  return model::parse_duration_ms(option, text, std::chrono::seconds(1));
}

// The members that the options change.
Result<Json> policy_changes(const Arguments& arguments) {
  Json out = Json::object();
  if (arguments.has("concurrency")) {
    VARVE_ASSIGN(const std::uint64_t count,
                 parse_count("concurrency", arguments.value("concurrency")));
    out.set("concurrency", count);
  }
  if (arguments.has("rate")) {
    const std::string text = arguments.value("rate");
    const std::size_t slash = text.find('/');
    const std::string period = slash == std::string::npos ? "s" : text.substr(slash + 1);
    const bool is_bare_unit =
        !period.empty() && period.find_first_of("0123456789") == std::string::npos;
    VARVE_ASSIGN(const std::uint64_t count, parse_count("rate", text.substr(0, slash)));
    VARVE_ASSIGN(const std::uint64_t ms,
                 policy_duration_ms("rate", is_bare_unit ? '1' + period : period));
    out.set("rate", count).set("rate_period_ms", ms);
  }
  if (arguments.has("priority")) {
    const std::string text = arguments.value("priority");
    const auto priority = base::whole_number<int>(text);
    if (!priority) {
      return fail(ErrorCode::invalid_argument, "priority",
                  base::format("--priority '{}': expected an integer, such as 10 or -1", text));
    }
    out.set("priority", *priority);
  }
  for (const auto& [option, key] :
       {std::pair("backoff", "backoff_ms"), std::pair("max-backoff", "max_backoff_ms")}) {
    if (arguments.has(option)) {
      VARVE_ASSIGN(const std::uint64_t ms, policy_duration_ms(option, arguments.value(option)));
      out.set(key, ms);
    }
  }
  if (const std::string& action = arguments.operands.front(); action != "policy") {
    out.set("paused", action == "pause");
  }
  return out;
}

// In the largest unit that is exact.
std::string policy_duration_text(std::uint64_t ms) {
  for (const auto& [unit, unit_ms] :
       {std::pair('d', 86'400'000U), {'h', 3'600'000U}, {'m', 60'000U}, {'s', 1000U}}) {
    if (ms % unit_ms == 0) {
      return std::to_string(ms / unit_ms) + unit;
    }
  }
  return std::to_string(ms) + "ms";
}

std::vector<std::string> policy_row(const Json& policy) {
  const auto text = [&policy](const char* key) { return policy.find(key)->text(); };
  const auto ms = [&policy](const char* key) { return *policy.find(key)->as_uint64(); };
  const std::uint64_t backoff = ms("backoff_ms");
  return {
      terminal::printable(*policy.find("queue")->as_text()),
      text("paused") == "true" ? "yes" : "no",
      text("concurrency") == "0" ? "-" : text("concurrency"),
      text("rate") == "0" ? "-" : text("rate") + '/' + policy_duration_text(ms("rate_period_ms")),
      text("priority"),
      backoff == 0 ? "-"
                   : policy_duration_text(backoff) + ".." +
                         policy_duration_text(std::max(backoff, ms("max_backoff_ms")))};
}

}  // namespace

Result<int> handle_policy(Session& session, const Target& target,
                          const model::JobQueueFormat& queue) {
  const std::vector<std::string>& operands = session.arguments().operands;
  model::JobChange change;
  change.action = model::JobChange::Action::policy;
  change.id = operands.size() > 2 ? operands[2] : "";
  change.resets_policy = session.has("reset");
  VARVE_ASSIGN(change.policy, policy_changes(session.arguments()));
  if (change.id.empty() && (change.resets_policy || !change.policy.as_object()->empty())) {
    return usage_error("QUEUE is missing (see `varve job policy --help`)");
  }
  VARVE_ASSIGN(const WriteReport done, queue.change_job(session.context().files, target.path,
                                                        change, write_request(session, target)));
  if (const Json* const warning = done.detail.find("warning")) {
    session.warn_once(*warning->as_text());
  }
  const std::vector<std::string> head = {"queue", "paused",   "concurrency",
                                         "rate",  "priority", "backoff"};
  terminal::Table table(head.size());
  table.add(head);
  std::string lines;
  for (const Json& policy : *done.detail.find("policies")->as_array()) {
    if (change.id.empty() || *policy.find("queue")->as_text() == change.id) {
      lines += policy.text(session.int64_as_string()) + '\n';
      table.add(policy_row(policy));
    }
  }
  const char* const without_policy = operands.front() == "resume"
                                         ? "the queue is not paused, and has no limits\n"
                                         : "no policy: jobs start without limits\n";
  session.out().print(session.json()  ? lines
                      : lines.empty() ? without_policy
                                      : table.text(session.width()));
  return k_done;
}

}  // namespace varve::cli
