// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/admin/lost_settings.hpp"

#include "base/assert.hpp"
#include "base/format.hpp"
#include "base/shell_word.hpp"
#include "engine/backup/backed_up_store.hpp"
#include "engine/salvage_context.hpp"
#include "io/join.hpp"
#include "model/effect.hpp"
#include "tay/payload/job_options.hpp"
#include "tay/queue/files/policy_file.hpp"
#include "tay/queue/files/terms_file.hpp"
#include "tay/read/v2_root.hpp"

namespace varve::tay {

namespace {

// The next due time that is not past, as far as the rule does not give it by itself.
std::optional<std::uint64_t> start_after_pause(const ScheduleInfo& saved, std::uint64_t now_ms) {
  if (saved.next_at_ms > now_ms) {
    return saved.next_at_ms;
  }
  const std::uint64_t every_ms = saved.definition.every_ms;
  if (every_ms == 0) {
    return std::nullopt;
  }
  return now_ms + every_ms - (now_ms - saved.next_at_ms) % every_ms;
}

Result<JobTerms> terms_of_saved_schedule(io::Directory& root, const std::string& id) {
  TermsFile terms(root);
  VARVE_TRY(terms.load());
  VARVE_TRY(terms.check());  // without its lock, the jobs could overlap others
  const JobTerms* const found = terms.find(derived_job_id("terms", id), k_of_schedule);
  return found != nullptr ? *found : JobTerms();
}

}  // namespace

std::set<std::string> schedules_only_in(const Schedules& saved, const Schedules& kept) {
  std::set<std::string> ids;
  for (const auto& [id, schedule] : saved) {
    if (schedule.cancelled_at == k_nil && !kept.contains(id)) {
      ids.insert(id);
    }
  }
  return ids;
}

LostSchedules find_lost_schedules(io::FileSystem& files, const Snapshot& store,
                                  const Schedules& kept, const SalvageRequest& request,
                                  const Budgets& budgets) {
  for (const std::string& path : model::context_of(request).copies) {
    const auto copy = take_snapshot(files, path, k_no_limit);
    if (!copy || !copy->v2 || (store.store_id && copy->store_id != store.store_id)) {
      continue;
    }
    const auto saved = examine(*copy, {.threads = request.threads, .budgets = budgets});
    if (saved && saved->has_all_jobs()) {
      return {schedules_only_in(saved->epoch.schedules(), kept), path};
    }
  }
  return {};
}

Consequence consequence_of_lost(const LostSchedules& lost) {
  VARVE_ASSERT(!lost.ids.empty());
  const bool is_one = lost.ids.size() == 1;
  return model::consequence_of(
      "schedules_lost", model::Bound::exact, lost.ids.size(),
      base::format("the queue loses the {} '{}'; {}, run `varve job reschedule STORE {} --from {}`",
                   is_one ? "schedule" : "schedules", base::join(lost.ids, "', '"),
                   is_one ? "unless you have cancelled it" : "for each that you have not cancelled",
                   is_one ? base::shell_word(*lost.ids.begin()) : "ID",
                   base::shell_word(lost.from)),
      Json::Array(lost.ids.begin(), lost.ids.end()));
}

Result<Json> request_for_saved_schedule(io::FileSystem& files, const std::string& from,
                                        const std::string& id, std::uint64_t now_ms,
                                        const Budgets& budgets) {
  const auto copied = model::backed_up_store(files, from);
  VARVE_ASSIGN(const Snapshot snapshot,
               take_snapshot(files, copied ? io::join(from, *copied) : from, k_no_limit));
  VARVE_ASSIGN(const Examination found, examine(snapshot, {.threads = 0, .budgets = budgets}));
  const auto stored = found.epoch.schedules().find(storable_schedule_id(id));
  if (stored == found.epoch.schedules().end()) {
    return fail(ErrorCode::invalid_argument, "unknown_schedule",
                "there is no schedule '" + id + "' here; `varve job schedules` lists them", from);
  }
  const ScheduleInfo saved = stored_schedule_info(stored->first, stored->second);
  if (!saved.problem.empty()) {
    return fail(ErrorCode::unsupported, "invalid_schedule", saved.problem, from);
  }
  VARVE_ASSIGN(const JobTerms terms, terms_of_saved_schedule(*snapshot.root, saved.id));
  const ScheduleDefinition& definition = saved.definition;
  Json request = job_request_json(definition.job, std::nullopt, terms, definition.job_delay_ms);
  request.set("declaration_id", saved.id);
  MapFields rules(stored->second.definition);
  for (const char* const rule : {"catch_up", "overlap"}) {
    if (is_given(rules, rule)) {
      request.set(rule, rules.text(rule));
    }
  }
  if (definition.cron.empty()) {
    const double seconds = static_cast<double>(definition.every_ms) / 1000;
    request.set("every", Json::object().set("seconds", seconds));
  } else {
    request.set("cron", definition.cron).set("timezone", definition.timezone);
  }
  if (const auto start_ms = start_after_pause(saved, now_ms)) {
    request.set("start_at", *start_ms);
  }
  return request;
}

std::string commands_for_policy(std::string_view queue, const QueuePolicy& policy) {
  const QueuePolicy none;
  std::string limits;
  if (policy.concurrency != none.concurrency) {
    limits += base::format(" --concurrency {}", policy.concurrency);
  }
  if (policy.rate != none.rate) {
    limits += base::format(" --rate {}/{}ms", policy.rate, policy.rate_period_ms);
  }
  if (policy.priority != none.priority) {
    limits += base::format(" --priority {}", policy.priority);
  }
  if (policy.backoff_ms != none.backoff_ms) {
    limits += base::format(" --backoff {}ms", policy.backoff_ms);
  }
  if (policy.max_backoff_ms != none.max_backoff_ms) {
    limits += base::format(" --max-backoff {}ms", policy.max_backoff_ms);
  }
  const std::string name = base::shell_word(std::string(queue));
  const std::string limit = base::format("varve job policy STORE {} --reset{}", name, limits);
  const std::string pause = base::format("varve job pause STORE {}", name);
  if (!policy.paused) {
    return limit;
  }
  return limits.empty() ? pause : limit + " && " + pause;
}

std::vector<Consequence> lacking_policies(const io::Directory& backup, const io::Directory& store) {
  // A repair states by itself that it leaves out a damaged file, or cannot compare one.
  const QueuePolicies saved = read_policies(backup).value_or(QueuePolicies());
  QueuePolicies kept = read_policies(store).value_or(QueuePolicies());
  std::vector<Consequence> out;
  for (const auto& [queue, policy] : saved) {
    if (policy != QueuePolicy() && kept[queue] == QueuePolicy()) {
      out.push_back(model::consequence_of(
          "follow_up", model::Bound::exact, 1,
          base::format("only the backup has a policy for the queue {}; unless you have removed it, "
                       "run `{}`",
                       queue, commands_for_policy(queue, policy))));
    }
  }
  return out;
}

}  // namespace varve::tay
