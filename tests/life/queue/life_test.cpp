// SPDX-License-Identifier: MIT OR Apache-2.0
// The life of a job queue: its steps, and the operator who repairs what faults.hpp does to
// it.
#include <gtest/gtest.h>

#include <format>

#include "base/format.hpp"
#include "tay/queue/files/policy_file.hpp"
#include "tests/life/life_plan.hpp"
#include "tests/life/life_repair.hpp"
#include "tests/life/queue/faults.hpp"

namespace varve::test {
namespace {

// What a repair said about the jobs.
struct Announcement {
  explicit Announcement(const Json& consequences) : text(consequences.text()) {
    for (const Json& one : consequences.is_null() ? Json::Array() : *consequences.as_array()) {
      const std::string code = text_at(one, "code");
      count[code] = text_at(one, "bound") == "at_least" ? UINT64_MAX : *number_at(one, "count");
      // What only a backup shows was lost before, which run_the_command() checks.
      harms_jobs = harms_jobs || (text_at(one, "harm") != "none" && code != "policy_changes" &&
                                  code != "backup_has_more");
      // A job that comes from a backup is also listed under its fate, if that is any harm.
      const Json::Array* const items = json_at(one, "items").as_array();
      if (items != nullptr && code != "jobs_recovered") {
        for (const Json& item : *items) {
          code_of[text_at(item, "job_id")] = code;
        }
      }
    }
  }
  // Counts a job against a bound.
  bool allows(const std::string& code) {
    if (count[code] == 0) {
      return false;
    }
    --count[code];
    return true;
  }

  // Whether it asks the operator to check the policies, without naming a change.
  bool warns_of_policies() const {
    return text.contains("varve job policy") ||
           text.contains(".varve-policies is that of the copy") || count.contains("settings_lost");
  }

  std::string text;
  std::map<std::string, std::uint64_t> count;
  std::map<std::string, std::string> code_of;  // by job
  std::string backup = {};                     // that was restored
  bool keeps_untouched = false;                // every job whose records are all intact
  bool claims_no_harm = false;
  bool harms_jobs = false;
};

class QueueLife final : public FaultyQueue {
 public:
  QueueLife(std::uint64_t seed, bool has_terms, bool notes_end)
      : FaultyQueue(seed, has_terms, notes_end) {}

  std::vector<Step> steps() override {
    const auto served = [this](std::function<void()> step) {
      return [this, step] {
        if (server_ || start_server()) {
          step();
        }
      };
    };
    return {{"enqueue", 18, served([this] { enqueue(); })},
            {"end a run", 26, served([this] { end_run(); })},
            {"cancel", 3, served([this] { cancel_or_retry(true); })},
            {"retry", 5, served([this] { cancel_or_retry(false); })},
            {"policy", 2, served([this] { change_policy(); })},
            {"release held jobs", 3, served([this] { release(one_in(2)); })},
            {"time passes", 7, served([this] { pass(below(4 * k_minute_ms)), commit(); })},
            {"hours pass", 1, served([this] { outlast_timeouts(); })},
            {"worker dies", 2, served([this] { kill_worker(); })},
            {"compact", 2, served([this] { compact(); })},
            {"rotate", 2, served([this] { rotate(); })},
            {"stop", 2, [this] { stop_server(); }},
            {"crash", 4, served([this] { crash_server(); })},
            {"disk", 3, [this] { during("full disk") || one_in(2) ? free_disk() : fill_disk(); }},
            {"backup", 5, [this] { back_up(); }},
            {"harm", 9, [this] { harm(); }},
            {"operator", 11, [this] { operate(); }}};
  }

  void check() override {
    if (server_) {
      if (std::exchange(has_unsure_policies_, false)) {
        stop_server();  // the file decides
        has_unsure_policies_ = true;
        return;
      }
      has_unsure_holds_ ? stop_server() : check_jobs();
    }
    nightly_.check_names();
    set_situation("a hold", std::ranges::any_of(jobs_, [](const auto& job) {
                    return job.second.is_held && job.second.is_live();
                  }));
  }

  // Every job that the store still has comes to an end.
  void finish() override {
    free_disk();
    operate();
    stop_server();
    VARVE_RULE(repair_works, start_server(), "the server does not start");
    set_policy("a", {});
    set_policy("b", {});
    release(true);
    for (std::size_t rounds = 4 * jobs_.size() + 4; has_live_jobs() && rounds != 0; --rounds) {
      pass(runs_.empty() ? 60 * k_minute_ms : 0);
      end_run(true);
      check_jobs();
    }
    VARVE_RULE(model, !has_live_jobs(), "a job never ends");
  }

  std::string state() override { return varve({"verify", k_store}).text(); }

 private:
  // Stops the server, and repairs the store.
  void operate() {
    if (!during("damage") && !may_have_garbage_ && (backups().empty() || !one_in(12))) {
      return;
    }
    stop_server();
    const bool was_clean = !during("damage") && !may_have_garbage_;
    const std::optional<Announcement> told =
        uses_repair && !was_clean ? run_the_command() : follow_verify(was_clean);
    free_disk();
    for (const std::string& name : disk.paths("/srv")) {
      if (name.starts_with("jobs.")) {
        std::ignore = disk.erase("/srv/" + name);
      }
    }
    // The loss of the file of errors, or of bytes that nothing reads, needs no repair.
    set_situation("damage", false);
    may_have_garbage_ = false;
    proof_.clear();
    if (told && (!told->backup.empty() || told->warns_of_policies())) {
      has_lost_policies_ = has_lost_holds_ = false;
    }
    VARVE_RULE(repair_works, open_store(), "the server does not start");
    if (told) {
      judge_settings(*told);
      nightly_.note_doubt(told->text);
    }
    // If both the marker and a segment's header have lost the id, a salvage must choose another.
    // All earlier backups then look like those of another store, and are kept with a warning.
    const base::Bytes earlier_marker = std::exchange(marker_, read_marker());
    if (marker_ != earlier_marker && damages_.size() == 2) {
      nightly_.note_apparent_loss("two mishaps");
    }
    const std::set<std::string> cut_jobs = accept_cut();
    if (told) {
      judge(*told, cut_jobs);
    }
    for (auto& [id, job] : jobs_) {
      job.is_touched = false;
    }
    damages_.clear();
    has_noted_cut_ = false;
    nightly_.end_damage();
    check_jobs();
    has_unseen_starts_ = false;
    commit();
  }

  // The file that has the store's id.
  base::Bytes read_marker() {
    return disk
        .get(std::format("{}/{}", k_store, is_v2_ ? tay::k_store_v2_name : tay::k_store_name))
        .value_or(base::Bytes());
  }

  // Does what `verify` says until it is content. A clean store is restored, as by mistake.
  std::optional<Announcement> follow_verify(bool was_clean) {
    std::optional<Announcement> told;
    for (Printed verdict = varve({"verify", k_store});
         verdict.exit_code != 0 || (was_clean && !told); verdict = varve({"verify", k_store})) {
      if (verdict.says("damaged_policies") &&
          disk.erase(std::string(k_store) + "/.varve-policies")) {
        // Otherwise a power failure during the repair brings the file back.
        std::ignore = disk.open_directory(k_store).value()->sync();
        note_outcome("policies deleted");
        if (!disk.identity_of(std::string(k_store) + "/.varve-policies.copy")) {
          policies_.clear();
        }
        continue;
      }
      VARVE_RULE(repair_works, !told, "after the repair: " + verdict.text());
      if (!backups().empty() && (was_clean || one_in(8))) {
        told = restore();
      } else {
        VARVE_RULE(repair_works, verdict.advised("repair"), verdict.text());
        told = salvage();
      }
    }
    return told;
  }

  std::optional<Announcement> run_the_command() {
    const bool fills = !backups().empty() && !one_in(4);
    const bool is_covered_by_copy = fills && is_covered();
    const bool shows_cut = fills && has_longer_copy();
    RepairRun run = run_repair(*this, {k_store, fills ? k_backups : "", true});
    if (run.printed.says("the store verifies, but")) {
      // An earlier loss went unnoticed, and the store has been written to since.
      VARVE_RULE(loss_is_told, nightly_.precedes_loss(backups().back()), run.printed.text());
      run = run_repair(*this, {k_store});
    }
    if (run.end == RepairRun::End::refused && !fills) {
      VARVE_RULE(repair_works, run.printed.says("backup") && !backups().empty(),
                 run.printed.text());
      note_outcome("beyond salvage");
      run = run_repair(*this, {k_store, k_backups});
    }
    VARVE_RULE(repair_works, run.end != RepairRun::End::refused, run.printed.text());
    const Printed verdict = varve({"verify", k_store});
    VARVE_RULE(repair_works, verdict.exit_code == 0, run.printed.text() + '\n' + verdict.text());
    if (shows_cut) {
      VARVE_RULE(loss_is_told, run.end == RepairRun::End::repaired,
                 "a backup shows that the end is lost\n" + run.printed.text());
      note("lost end found by a backup");
    }
    if (run.end == RepairRun::End::healthy) {
      return std::nullopt;
    }
    Announcement told(run.consequences());
    VARVE_RULE(repair_works,
               !run.had_backups || has_lost_retention_ || !told.count.contains("retention_lost"),
               "a backup has the retention: " + run.printed.text());
    VARVE_RULE(loss_is_told,
               !run.printed.says("has records that the store lacks") || is_end_cut_ ||
                   has_noted_cut_ || nightly_.precedes_loss(backups().back()),
               "nothing is lost: " + run.printed.text());
    told.claims_no_harm = run.claims_no_harm();
    told.keeps_untouched = !run.discards_newer() && !run.takes_unproven();
    const bool regains_end = has_salvaged_blindly_ && run.takes_unproven();
    VARVE_RULE(repair_works, !is_covered_by_copy || !told.harms_jobs || regains_end,
               "a backup has the bytes: " + run.printed.text());
    if (told.harms_jobs) {
      has_salvaged_blindly_ = !run.had_backups;
    }
    if (run.is_by("restore")) {
      after_restore(run.backup(), told);
    }
    return told;
  }

  // Whether the last segment has lost records at its end that the newest backup has.
  bool has_longer_copy() {
    if (!(is_end_cut_ || has_noted_cut_) || damages_.size() != 1 ||
        abandoned_.contains(backups().back())) {
      return false;
    }
    const std::string& path = damages_[0].path;
    const base::Bytes own = disk.get(path).value_or(base::Bytes());
    const base::Bytes copy =
        disk.get(backups().back() + path.substr(path.find("/jobs"))).value_or(base::Bytes());
    return disk.identity_of(io::split_path(path).parent) && !is_in_superseded_epoch(path) &&
           copy.size() >
               std::max<std::size_t>(own.size(), tay::k_header_bytes) + tay::k_footer_bytes &&
           std::equal(own.begin(), own.end(), copy.begin());
  }

  // A member of the report of `repair`, or of the detail of that of `salvage`.
  static Json stated(const Printed& report, const std::string& member) {
    const Json all = report.json();
    return json_at(all, json_at(all, "detail").is_null() ? member : "detail." + member);
  }

  // Runs a repair, which a full disk or a crash may make the operator repeat. Returns the
  // consequences that it stated last.
  Announcement run_advised(const Printed::Command& command, const Printed& plan) {
    const Announcement told(stated(plan, "consequences"));
    tell(base::join(command, " "));
    if (one_in(8)) {
      if (!crash(one_in(2), 60, [&] { varve(command); }, [] {}) && !during("full disk")) {
        return told;
      }
      note_outcome("interrupted repair");
      free_disk();
      // A power failure also takes what a failed server had not synced, which changes the plan.
      const Printed again = skip_unreadable_if_advised(command, varve(command));
      const bool is_repeated =
          command[0] == "salvage" && !text_at(again.json(), "detail.original").empty();
      return is_repeated ? Announcement(json_at(again.json(), "detail.consequences")) : told;
    }
    Printed done = varve(command);
    if (during("full disk") && done.exit_code == 74) {
      note_outcome("repair on a full disk");
      free_disk();
      done = varve(command);
    }
    return check_done(skip_unreadable_if_advised(command, done), told);
  }

  // A dry run does not read the files that a salvage only copies.
  Printed skip_unreadable_if_advised(Printed::Command command, const Printed& done) {
    if (done.exit_code != 74 || !done.advised("salvage", {"--skip-unreadable"})) {
      return done;
    }
    command.emplace_back("--skip-unreadable");
    note_outcome("salvage --skip-unreadable");
    return varve(command);
  }

  static Announcement check_done(const Printed& done, const Announcement& told) {
    VARVE_RULE(repair_works, !stated(done, "original").is_null(), done.text());
    VARVE_RULE(told_beforehand, stated(done, "consequences").text() == told.text,
               "the dry run said " + told.text + '\n' + done.text());
    return told;
  }

  Announcement salvage() {
    bool keeps_untouched = true;
    Printed::Command command = {"salvage", k_store, "--json"};
    const bool fills = !backups().empty() && !one_in(3);
    if (fills) {
      command.insert(command.end(), {"--fill-from", k_backups});
    }
    Printed plan = varve(command);
    if (plan.exit_code == 74 && plan.says("--skip-unreadable")) {
      VARVE_RULE(repair_works, !fills || !is_covered(), plan.text());
      command.emplace_back("--skip-unreadable");
      note_outcome("salvage --skip-unreadable");
      plan = varve(command);
    }
    const bool is_filled = json_at(plan.json(), "detail.fill.complete").text() == "true";
    VARVE_RULE(repair_works, is_filled || !fills || !is_covered(),
               "a backup has the bytes: " + plan.text());
    if (is_filled) {
      note_outcome("complete fill");
      for (auto& [id, job] : jobs_) {
        job.is_touched = false;
      }
    }
    if (text_at(plan.json(), "schema") != "varve.salvage/1") {
      VARVE_RULE(repair_works, plan.says("backup"), plan.text());
      note_outcome("beyond salvage");
      return restore();
    }
    if (const Json ways = json_at(plan.json(), "detail.ways"); !ways.is_null()) {
      const auto best = std::ranges::find_if(*ways.as_array(), [](const Json& way) {
        return json_at(way, "recommended").text() == "true";
      });
      const Json& way = one_in(3) ? one_of(*ways.as_array()) : *best;
      for (const auto& [option, value] : *json_at(way, "options").as_object()) {
        command.push_back("--" + option);
        note_outcome("salvage --" + option);
      }
      keeps_untouched = &way == &*best;
      Announcement compared(json_at(way, "consequences"));
      VARVE_RULE(repair_works,
                 !keeps_untouched ||
                     compared.count["jobs_run_again"] + compared.count["jobs_may_run_again"] == 0,
                 "the recommended way repeats jobs: " + compared.text);
      // The copy's end may be of a history that a restore has abandoned.
      keeps_untouched = keeps_untouched && json_at(way, "options.fill-unproven").is_null();
      plan = varve(command);
    }
    command.emplace_back("--replace");
    note_outcome("salvage");
    Announcement told = run_advised(command, plan);
    told.keeps_untouched = keeps_untouched;
    return told;
  }

  Announcement restore() {
    VARVE_RULE(repair_works, !backups().empty(), "only a backup can repair this");
    const std::string backup = one_of(backups());
    Printed::Command command = {"repair", k_store,  "--restore", backup,
                                "--yes",  "--json", "--dry-run"};
    const Printed plan = varve(command);
    VARVE_RULE(repair_works, text_at(plan.json(), "outcome") == "planned", plan.text());
    command.pop_back();
    Announcement told = run_advised(command, plan);
    after_restore(backup, told);
    return told;
  }
  void after_restore(const std::string& backup, Announcement& told) {
    note_outcome("restore");
    told.backup = backup;
    abandoned_.erase(backup);
    std::ranges::copy_if(backups(), std::inserter(abandoned_, abandoned_.end()),
                         [&backup](const std::string& one) { return one > backup; });
    is_end_cut_ = is_end_cut_ && told.count["jobs_may_vanish"] != UINT64_MAX;
    forget_chosen_retries();
    nightly_.note_loss();
  }

  // The retention stays, and so does each pause and limit that the repair has not named.
  void judge_settings(const Announcement& told) {
    const auto hit_manifest = [](const Damage& one) { return one.path.ends_with("MANIFEST"); };
    if (told.count.contains("retention_lost")) {
      VARVE_RULE(repair_works, std::ranges::any_of(damages_, hit_manifest) || damages_.size() > 1,
                 "the retention is lost, although its file is intact: " + told.text);
      has_lost_retention_ = true;
    }
    if (is_v2_ && !has_lost_retention_) {
      const Printed info = varve({"info", "--json", k_store});
      VARVE_RULE(trouble_ends,
                 info.out.contains(std::format(R"("terminal_retention":{{"minutes":{}}})",
                                               k_retention_ms / k_minute_ms)),
                 "the retention has changed; the repair said " + told.text + '\n' + info.text());
    }
    tay::QueuePolicies stored = server_->engine.policies();
    for (const char* const queue : {"a", "b"}) {
      const Json before = tay::policy_json(policies_[queue]);
      const Json after = tay::policy_json(stored[queue]);
      for (const auto& [setting, value] : *before.as_object()) {
        if (value.text() == json_at(after, setting).text()) {
          continue;
        }
        const bool is_named =
            setting == "paused"
                ? told.text.contains(std::format("queue {} is paused", queue)) ||
                      told.text.contains(std::format("pause of queue {} ends", queue))
                : told.text.contains(std::format("queue {} changes: {} ", queue, setting));
        VARVE_RULE(
            told_beforehand, is_named || (told.warns_of_policies() && excuse("damaged policies")),
            std::format("{} of queue {} changes; the repair said {}", setting, queue, told.text));
        note(told.backup.empty() ? "policies put back" : "policy changed by a restore");
      }
    }
    policies_ = std::move(stored);
  }

  // Compares each job of the repaired store with the model and the announcement, except for
  // those that accept_cut() has taken.
  void judge(Announcement told, const std::set<std::string>& cut_jobs) {
    const bool is_restored = !told.backup.empty();
    if (told.count.contains("jobs_recovered")) {
      note_outcome("jobs recovered");
    }
    for (auto& [id, job] : jobs_) {
      if (cut_jobs.contains(id)) {
        continue;
      }
      const tay::Job* const stored = server_->engine.jobs().find(job.id);
      const std::string code = told.code_of[id];
      const bool is_held = stored != nullptr && is_on_hold(server_->engine.holds(), *stored);
      const std::string how = job.is_unsure ? "" : difference(job, stored);
      const bool runs_again = !job.is_unsure && is_taken_back(job, stored) &&
                              // A retry of a discarded job forgets its last start.
                              (!how.empty() || job.attempted_at != tay::k_nil);
      // A restore can bring back an ended job, or its result.
      const bool is_regained =
          stored != nullptr && (job.is_gone || (job.state == State::completed &&
                                                stored->state == job.state && job.result.empty()));
      const auto why = [&](const char* what) {
        return std::format("job {} {} ({}); the repair said {}", id, what, how, told.text);
      };
      // A backup brings back jobs and results that were lost earlier, or have expired.
      const bool returns_harmlessly =
          is_regained &&
          (is_restored || told.count.contains("jobs_recovered") ||
           (!job.is_gone && told.count.contains("results_recovered"))) &&
          (is_held || tay::is_terminal(stored->state));
      VARVE_RULE(repair_works,
                 !told.keeps_untouched || job.is_touched || (how.empty() && !runs_again) ||
                     (returns_harmlessly && excuse("expired job in a backup")),
                 why("changed although its records are intact"));
      VARVE_RULE(told_beforehand,
                 is_held == (code == "jobs_held") || (is_held && (job.is_held || is_restored)),
                 why("is held, or is not"));
      VARVE_RULE(loss_is_told,
                 !told.claims_no_harm ||
                     ((how.empty() || is_regained) && !runs_again && (!is_held || job.is_held)),
                 why("is lost or held, although the exit code was 0"));
      if (!how.empty() || runs_again || job.is_unsure || !code.empty()) {
        nightly_.note_loss();
      }
      VARVE_RULE(repair_works, !runs_again || is_held, why("runs again, and is not held"));
      if (job.is_held && job.is_live() && stored != nullptr && !tay::is_terminal(stored->state) &&
          !is_held) {
        VARVE_RULE(told_beforehand, code.ends_with("run_again"), why("loses its hold"));
      } else if (!how.empty() && (stored == nullptr || tay::is_terminal(stored->state)) &&
                 !is_regained) {
        const bool lacks_only_result =
            stored != nullptr && stored->state == State::completed && job.state == State::completed;
        VARVE_RULE(told_beforehand,
                   code.ends_with("jobs_vanish") ||
                       (lacks_only_result && told.allows("results_vanish")) ||
                       told.allows("jobs_may_vanish"),
                   why("is lost"));
        note("job lost in a repair");
      }
      VARVE_RULE(told_beforehand,
                 code != "jobs_run_again" || runs_again || !how.empty() || job.executions != 0 ||
                     job.is_unsure || has_unseen_starts_ || is_restored,
                 why("is as it was"));
      // The model learns the time of a start only at its next check, which a crash can prevent.
      const bool has_just_started = job.executions != 0 && job.attempted_at == tay::k_nil;
      job.may_work = job.may_work || runs_again || code.ends_with("run_again") ||
                     ((job.is_unsure || has_just_started) && !code.empty());
      // A job that is named may also have lost a RetryLater, after which it had not started again.
      if (!code.empty() || !how.empty() || runs_again || job.is_unsure || is_restored) {
        take_over(job, stored);
      } else if (job.is_touched && stored != nullptr && !job.is_live()) {
        // A lost retry may have ended as the first run did, and an ended job needs no hold.
        job.ended_at_ms = told.claims_no_harm ? job.ended_at_ms : stored->terminal_at;
        job.is_held = server_->engine.holds().contains(job.id);
      }
    }
  }

  base::Bytes marker_ = read_marker();
  bool has_lost_retention_ = false;  // with its manifest, as a repair has said
  // The backups after one that was restored. Their history is no longer the store's.
  std::set<std::string> abandoned_;
  bool has_salvaged_blindly_ =
      false;  // the last harmful repair had no backups, which may have more
};

LifePlan queue_plan() {
  return {
      .name = "queue",
      .make = [](std::uint64_t seed) { return std::make_unique<QueueLife>(seed, false, false); },
      .seeds = 64,
      .steps = 200,
      .situations = {"damage", "full disk", "a hold"},
      .events = {"first run", "later run", "RetryLater", "cancellation", "restart", "kill",
                 "power failure", "backup", "compact", "salvage"},
      .also = {"at_most_once refusal",
               "timeout",
               "manual retry",
               "release",
               "pruning",
               "restore",
               "salvage --renumber",
               "interrupted repair",
               "repair on a full disk",
               "job lost in a repair",
               "policies deleted",
               "complete fill",
               "salvage --skip-unreadable",
               "last copy kept",
               "jobs recovered",
               "salvage --fill-unproven",
               "harmless repair",
               "harmful repair",
               "plan read",
               "repair by fill",
               "consent to unproven data",
               "policy changed by a restore",
               "lost end found by a backup",
               "pruning after a repair without a loss"}};
}
const LifeRegistration k_queue_life(queue_plan());

// A plan of its own, so that the kept stories of the other take the same steps as before.
LifePlan queue_terms_plan() {
  return {.name = "queue with terms",
          .make = [](std::uint64_t seed) { return std::make_unique<QueueLife>(seed, true, false); },
          .seeds = 48,
          .steps = 200,
          .situations = {"damage", "full disk"},
          .events = {"run with a lock", "kill", "power failure", "compact"},
          .also = {"expiry", "stopped run", "timeout", "manual retry", "restore", "salvage",
                   "harmful repair"}};
}
const LifeRegistration k_queue_terms_life(queue_terms_plan());

// Its server notes the durable end, which the other plans do without.
LifePlan noted_queue_plan() {
  return {.name = "queue with a durable end",
          .make = [](std::uint64_t seed) { return std::make_unique<QueueLife>(seed, false, true); },
          .seeds = 24,
          .steps = 200,
          .situations = {"damage"},
          .events = {"restart", "kill", "power failure", "backup", "compact"},
          .also = {"cut that the note shows", "restore", "salvage", "harmful repair"}};
}
const LifeRegistration k_noted_queue_life(noted_queue_plan());

TEST(QueueLives, KeepTheRules) { run_lives(queue_plan()); }
TEST(QueueLives, NoticeEachCutAndNoOther) { run_lives(noted_queue_plan()); }
TEST(QueueLives, KeepLocksStopsAndExpiries) { run_lives(queue_terms_plan()); }

}  // namespace
}  // namespace varve::test
