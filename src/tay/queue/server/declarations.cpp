// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/queue/server/declarations.hpp"

#include <algorithm>
#include <utility>

#include "tay/payload/job_options.hpp"

namespace varve::tay {

namespace {

constexpr std::uint64_t k_declaration_wait_ms = 2000;

// "python:TASK:DIGEST". One version of a program has at most one such schedule per task.
bool has_decorator_id(const ScheduleInfo& schedule) {
  constexpr std::size_t k_min_digest_digits = 16;
  const std::string_view id = schedule.id;
  const std::size_t digest = id.find_last_not_of("0123456789abcdef") + 1;
  return id.size() - digest >= k_min_digest_digits &&
         id.substr(0, digest).ends_with(':' + schedule.definition.job.worker_key + ':');
}

}  // namespace

void Declarations::add(const std::string& id, std::uint64_t now) {
  if (Declared& one = declared_[id]; one.peers++ == 0) {
    one.since = now;
    one.reported = false;
    check_at_ = std::min(check_at_, now + k_declaration_wait_ms);
  }
}

void Declarations::remove(const std::set<std::string>& ids, std::uint64_t now) {
  for (const std::string& id : ids) {
    if (Declared& one = declared_[id]; --one.peers == 0) {
      one.until = now;
      check_at_ = std::min(check_at_, now + k_declaration_wait_ms);
    }
  }
}

std::vector<Declarations::Replacement> Declarations::take_replaced(const Scheduler& scheduler,
                                                                   const Schedules& stored,
                                                                   std::uint64_t now) {
  if (now < check_at_) {
    return {};
  }
  check_at_ = k_nil;
  std::map<std::pair<std::string, std::string>, std::vector<ScheduleInfo>> by_job;
  for (const ScheduleInfo& one : scheduler.list()) {
    if (!one.cancelled) {
      by_job[{one.definition.job.worker_key, one.definition.job.args_json}].push_back(one);
    }
  }
  std::vector<Replacement> out;
  for (const auto& [job, schedules] : by_job) {
    for (const ScheduleInfo& old : schedules) {
      Declared& before = declared_[old.id];
      if (before.peers != 0 || before.reported || (!job_id_of(old.id) && !has_decorator_id(old))) {
        continue;
      }
      const auto newer = std::ranges::find_if(schedules, [&](const ScheduleInfo& other) {
        const Declared& after = declared_[other.id];
        if (after.peers != 0 && has_decorator_id(old) && has_decorator_id(other)) {
          return true;
        }
        return stored.at(other.id).registered_at > stored.at(old.id).registered_at &&
               (after.peers != 0 || after.since > before.until);
      });
      if (newer == schedules.end()) {
        continue;
      }
      const std::uint64_t due =
          std::max(before.until, declared_[newer->id].since) + k_declaration_wait_ms;
      before.reported = due <= now;
      if (before.reported) {
        out.push_back({old, newer->id});
      } else {
        check_at_ = std::min(check_at_, due);
      }
    }
  }
  return out;
}

}  // namespace varve::tay
