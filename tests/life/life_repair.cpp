// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tests/life/life_repair.hpp"

#include <algorithm>

#include "base/bytes.hpp"
#include "tests/support.hpp"

namespace varve::test {

namespace {

constexpr std::size_t k_max_plan_lines = 15;
// The names of the originals that repairs keep have the time in seconds.
constexpr std::int64_t k_typing_ns = 2'000'000'000;
constexpr int k_still_damaged = 2;  // exit codes
constexpr int k_io_error = 74;

class RepairingOperator {
 public:
  RepairingOperator(ProductLife& life, const RepairCall& call) : life_(life), call_(call) {}

  RepairRun run() {
    life_.environment.advance_ns(k_typing_ns);
    const bool crashes = call_.may_crash && life_.one_in(8);
    const bool reads_text = life_.one_in(3);
    // Without a dry run, a harmless plan is carried out by the first command.
    RepairRun plan = crashes || reads_text ? parsed(unchanging({"--json", "--dry-run"}))
                                           : parsed(with_space({"--json"}));
    const std::string outcome = text_at(plan.report, "outcome");
    if (outcome == "planned" || outcome == "needs_consent") {
      VARVE_RULE(repair_works, plan.printed.exit_code == k_still_damaged, plan.printed.text());
      const Printed::Command consent = reads_text ? read_consent(plan) : consent_for(plan);
      plan = crashes ? interrupt(plan, consent) : carry_out(plan, consent);
    } else if (plan.end == RepairRun::End::repaired) {
      VARVE_RULE(
          told_beforehand,
          plan.claims_no_harm() || (only_finds_earlier_loss(plan) && life_.excuse("two mishaps")),
          "a harmful repair did not ask\n" + plan.printed.text());
    }
    if (plan.end == RepairRun::End::repaired) {
      life_.note_outcome("repair by " + text_at(plan.report, "method"));
      life_.note_outcome(plan.claims_no_harm() ? "harmless repair" : "harmful repair");
      check_that_trouble_ends(plan);
    }
    life_.tell(text_at(plan.report, plan.end == RepairRun::End::refused ? "message" : "summary"));
    return plan;
  }

 private:
  Printed::Command command_with(const Printed::Command& more) const {
    Printed::Command command{"repair", call_.store};
    if (!call_.backups.empty()) {
      command.insert(command.end(), {"--backups", call_.backups});
    }
    command.insert(command.end(), more.begin(), more.end());
    return command;
  }

  Printed with_space(const Printed::Command& more) {
    Printed done = life_.varve(command_with(more));
    if (done.exit_code == k_io_error && life_.during("full disk")) {
      life_.note_outcome("repair on a full disk");
      life_.free_disk();
      done = life_.varve(command_with(more));
    }
    return done;
  }

  // Taking a lock may create its empty file.
  std::map<std::string, std::pair<std::uint64_t, std::int64_t>> state_of_store() {
    std::map<std::string, std::pair<std::uint64_t, std::int64_t>> state;
    for (const std::string& path : life_.files_below(call_.store)) {
      if (!path.ends_with(".lock")) {
        const io::FileIdentity file = must(life_.disk.identity_of(path));
        state[path] = {file.inode, file.modified_ns};
      }
    }
    return state;
  }
  Printed unchanging(const Printed::Command& more) {
    const auto before = state_of_store();
    Printed done = with_space(more);
    VARVE_RULE(told_beforehand, state_of_store() == before,
               "the store has changed\n" + done.text());
    return done;
  }

  RepairRun parsed(Printed printed) const {
    RepairRun run{
        .printed = std::move(printed), .report = {}, .had_backups = !call_.backups.empty()};
    run.report = run.printed.json();
    const std::string outcome = text_at(run.report, "outcome");
    if (outcome == "healthy" || outcome == "repaired") {
      run.end = outcome == "healthy" ? RepairRun::End::healthy : RepairRun::End::repaired;
      VARVE_RULE(told_beforehand, run.printed.exit_code == (run.claims_no_harm() ? 0 : 1),
                 run.printed.text());
    } else {
      VARVE_RULE(loss_is_told, run.printed.exit_code > 1, run.printed.text());
    }
    return run;
  }

  // Whether the repair itself has done no harm, but its result lacks records of a backup.
  static bool only_finds_earlier_loss(const RepairRun& done) {
    return std::ranges::all_of(*done.consequences().as_array(), [](const Json& one) {
      return text_at(one, "harm") == "none" || text_at(one, "code") == "backup_has_more";
    });
  }

  // Whether the repair has done as planned, but for two notes. It may then have found that a backup
  // has more. And a dry run takes the leftover of an interrupted swap for the original of an
  // earlier repair, whereas the repair removes that leftover first.
  static bool differs_only_in_notes(const RepairRun& plan, const RepairRun& done) {
    Json::Array planned = *plan.consequences().as_array();
    Json::Array others = *done.consequences().as_array();
    std::erase_if(others,
                  [](const Json& one) { return text_at(one, "code") == "backup_has_more"; });
    constexpr std::string_view k_earlier_repair = "was repaired or restored after this backup";
    if (!done.printed.says(k_earlier_repair)) {
      std::erase_if(planned, [&](const Json& one) {
        return text_at(one, "message").contains(k_earlier_repair);
      });
    }
    const auto text = [](const Json& one) { return one.text(); };
    return std::ranges::equal(others, planned, {}, text, text);
  }

  Printed::Command consent_for(const RepairRun& plan) {
    Printed::Command consent;
    const bool asks = json_at(plan.report, "needs.harm").text() == "true";
    VARVE_RULE(told_beforehand, asks || plan.claims_no_harm(), plan.printed.text());
    if (asks || plan.discards_newer() || plan.takes_unproven()) {
      consent.emplace_back("--yes");
    }
    if (plan.discards_newer()) {
      consent.emplace_back("--discard-newer");
      life_.note_outcome("consent to discard");
    }
    if (plan.takes_unproven()) {
      consent.emplace_back("--accept-unproven");
      life_.note_outcome("consent to unproven data");
    }
    return consent;
  }

  // A person reads the plan, tries --yes, and copies the command from the last line.
  Printed::Command read_consent(const RepairRun& plan) {
    const Printed::Command needed = consent_for(plan);
    if (needed.empty()) {
      return needed;
    }
    const Printed shown =
        unchanging(needed.size() > 1 ? Printed::Command{"--yes"} : Printed::Command{});
    const std::vector<std::string> lines = lines_of(shown.out);
    VARVE_RULE(told_beforehand,
               shown.exit_code == k_still_damaged && !lines.empty() &&
                   lines.size() <= k_max_plan_lines + 1,
               shown.text());
    VARVE_RULE(told_beforehand, !call_.backups.empty() || shown.out.contains("backup"),
               "the plan does not say that a backup may help\n" + shown.text());
    for (const std::string& word : command_with(needed)) {
      VARVE_RULE(repair_works, lines.back().contains(word),
                 "the last line lacks " + word + '\n' + shown.text());
    }
    life_.note("plan read");
    return needed;
  }

  RepairRun carry_out(const RepairRun& plan, Printed::Command consent) {
    consent.emplace_back("--json");
    RepairRun done = parsed(with_space(consent));
    VARVE_RULE(repair_works, done.end == RepairRun::End::repaired,
               plan.printed.text() + '\n' + done.printed.text());
    const std::string both = plan.printed.text() + '\n' + done.printed.text();
    for (const std::string_view member : {"method", "needs"}) {
      VARVE_RULE(told_beforehand,
                 json_at(plan.report, member).text() == json_at(done.report, member).text(),
                 "the repair differs from its plan\n" + both);
    }
    VARVE_RULE(told_beforehand,
               plan.consequences().text() == done.consequences().text() ||
                   (differs_only_in_notes(plan, done) && life_.excuse("two mishaps")),
               "the repair differs from its plan\n" + both);
    return done;
  }

  RepairRun interrupt(RepairRun plan, const Printed::Command& consent) {
    const bool power_fails = life_.one_in(2);
    if (life_.crash(power_fails, 60, [&] { life_.varve(command_with(consent)); }, [] {})) {
      life_.note_outcome("interrupted repair");
    }
    life_.free_disk();
    // A power failure also takes what a failed writer had not synced, which changes the plan.
    RepairRun again = run_repair(life_, {call_.store, call_.backups});
    const bool is_repeated =
        again.end == RepairRun::End::refused || !text_at(again.report, "original").empty();
    plan.end = RepairRun::End::repaired;
    return is_repeated ? again : plan;
  }

  void check_that_trouble_ends(const RepairRun& done) {
    if (!life_.one_in(2)) {
      return;
    }
    const RepairRun again = parsed(unchanging({"--json", "--dry-run"}));
    // The first repair has named that older backup, or the segments that the restored one lacks. A
    // fill that is not proven needs consent.
    const bool has_warned =
        done.printed.says("earlier_loss") ||
        (done.is_by("restore") && done.printed.says("earlier segments are missing"));
    const bool fills_more = has_warned && again.is_by("fill") &&
                            (again.claims_no_harm() || again.takes_unproven()) &&
                            again.backup() < done.backup();
    const bool offers_listed_gap = again.is_by("fill") && again.takes_unproven() &&
                                   again.backup() < done.backup() &&
                                   again.printed.says("varve gaps --accept");
    // A log gets its manifest only from a copy with which it shares a record, as it does by now.
    const bool fills_manifest =
        again.is_by("fill") && again.claims_no_harm() && done.is_by("fill") &&
        again.backup() == done.backup() &&
        life_.disk.identity_of(text_at(again.report, "backups_used.0") + "/format.json") &&
        !life_.disk.identity_of(call_.store + "/format.json");
    // Unproven segments at an archive's start can turn the next ones into a hole, whose copy is
    // proven. The first repair has reported that hole as lost.
    const bool fills_new_hole = done.takes_unproven() && done.printed.says("records_lost") &&
                                again.is_by("fill") && again.claims_no_harm() &&
                                again.printed.says("varve gaps --accept");
    // Damage that a backup shares with the archive can end their comparison before a missing last
    // segment. The second repair reports that end, and asks for consent.
    const bool fills_end = again.is_by("fill") && again.backup().ends_with(".unverified") &&
                           again.printed.says("end_lost") && !done.printed.says("end_lost");
    // An earlier loss was reported and refetched, so the first repair had no reason to look for it.
    const bool fills_refetched_gap = again.is_by("fill") && again.claims_no_harm() &&
                                     again.backup() < done.backup() &&
                                     life_.varve({"gaps", call_.store}).out.contains("refetched");
    // One copy of a consumer's place was unreadable, and the other one damaged. The second repair
    // asks before it rewinds that consumer.
    const bool rewinds_consumer = done.printed.says(".place; check it") && again.is_by("recover") &&
                                  again.printed.says("has lost its place");
    // A restored backup has the damage of a spare manifest, of which the first repair has warned.
    const bool renews_spare = done.is_by("restore") && done.printed.says("bad-spare-manifest") &&
                              again.is_by("fill") && again.claims_no_harm();
    // An archive has lost segments and a side file. Only the regained list of gaps vouches for an
    // empty segment, and a fill that is not proven leaves the note of retention to the next one.
    const auto file_of = [this](const std::string& store, const char* name) {
      return life_.disk.get(store + '/' + name).value_or(base::Bytes());
    };
    const bool has_regained_gaps =
        file_of(text_at(done.report, "original"), "varve-gaps.jsonl").empty() &&
        !file_of(call_.store, "varve-gaps.jsonl").empty();
    const bool awaits_retention =
        done.takes_unproven() &&
        file_of(text_at(again.report, "backups_used.0"), "varve-retention.json") !=
            file_of(call_.store, "varve-retention.json");
    const bool fills_rest = done.is_by("fill") && again.is_by("fill") && again.claims_no_harm() &&
                            again.backup() == done.backup() &&
                            (has_regained_gaps || awaits_retention);
    const bool needs_second = fills_rest || fills_more || offers_listed_gap || fills_manifest ||
                              fills_new_hole || fills_end || fills_refetched_gap ||
                              rewinds_consumer || renews_spare;
    VARVE_RULE(
        trouble_ends,
        again.end == RepairRun::End::healthy || (needs_second && life_.excuse("two mishaps")),
        done.printed.text() + '\n' + again.printed.text());
  }

  ProductLife& life_;
  const RepairCall& call_;
};

}  // namespace

std::string RepairRun::backup() const {
  const std::string path = text_at(report, "backups_used.0");
  return path.substr(0, path.find('/', path.find('/', 1) + 1));
}

RepairRun run_repair(ProductLife& life, const RepairCall& call) {
  return RepairingOperator(life, call).run();
}

}  // namespace varve::test
