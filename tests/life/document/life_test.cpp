// SPDX-License-Identifier: MIT OR Apache-2.0
// The life of a document: a writer, a reader that refreshes, nightly backups, and an operator who
// knows only what the commands print.
#include <gtest/gtest.h>

#include <algorithm>

#include "base/bytes.hpp"
#include "store/backup/backup_series.hpp"
#include "store/backup/restore.hpp"
#include "tests/life/document/users.hpp"
#include "tests/life/life_plan.hpp"
#include "tests/life/life_repair.hpp"

namespace varve::test {
namespace {

// The counts of a report's consequences, by their codes.
using Announced = std::map<std::string, std::uint64_t>;
Announced announced_in(const Json& consequences) {
  Announced out;
  for (const Json& one : consequences.as_array() ? *consequences.as_array() : Json::Array()) {
    out[text_at(one, "code")] = number_at(one, "count").value_or(0);
  }
  return out;
}

bool warns_of_wrong_values(const Announced& said) {
  return said.contains("document_unusable") || said.contains("values_may_be_wrong");
}

class DocumentLife final : public DocumentUsers {
 public:
  DocumentLife(std::uint64_t seed, ShopWriter writer) : DocumentUsers(seed, writer) {
    open_writer();
    for (std::uint64_t rounds = below(3); rounds > 0; --rounds) {
      change(40);
    }
  }

  std::vector<Step> steps() override {
    return {
        {"change", 26, [this] { change(1); }},
        {"transaction", 6, [this] { change(2 + below(20)); }},
        {"sync", 4, [this] { upkeep(&ShopDocument::sync); }},
        {"flush", 5, [this] { upkeep(&ShopDocument::flush); }},
        {"compact", 1, [this] { upkeep(&ShopDocument::compact); }},
        {"purge", 1, [this] { upkeep(&ShopDocument::purge); }},
        {"close", 6, [this] { close_writer(); }},
        {"crash", 6, [this] { crash_writer(); }},
        {"refresh", 10, [this] { refresh(); }},
        {"disk", 4, [this] { during("full disk") || one_in(2) ? free_disk() : fill_disk(); }},
        {"harm", 7, [this] { harm(); }},
        {"inspect", 5, [this] { inspect(k_shop); }},
        {"backup", 7, [this] { back_up(); }},
        {"review", 1, [this] { review_backups(); }},
        {"repair", 10, [this] { repair(); }},
    };
  }

  void check() override {
    VARVE_RULE(one_meaning, !writer_ || must(writer_->root().get()) == possible_.back(),
               "the writer's value is not the model's");
  }

  void finish() override {
    free_disk();
    repair();
    open_writer();
    change(3);
    close_writer();
    VARVE_RULE(repair_works, inspect(k_shop), "the document is not clean at the end");
  }

 private:
  // Reads the store or a backup with the commands. Returns whether `verify` has nothing to say.
  bool inspect(const std::string& path) {
    const Printed verified = varve({"verify", "--json", path});
    const bool is_told = verified.exit_code != 0 || verified.says("other-slot-invalid");
    VARVE_RULE(model, verified.exit_code <= 1 || is_damaged() || !disk.identity_of(path),
               "an intact document is called damaged: " + verified.text());
    const auto value = value_at(path);
    VARVE_RULE(loss_is_told, value || verified.exit_code != 0,
               "verify accepts a document that does not open: " + value.error().text());
    if (value && !is_among(*value, possible_)) {
      VARVE_RULE(one_meaning, is_among(*value, past_), "the file has a value that never was");
      VARVE_RULE(loss_is_told, is_told || excuse_journal_loss(*value),
                 "verify misses a loss: " + verified.text());
      if (!journal_hit_) {
        check_warnings(path);
      }
    }
    return !is_told;
  }

  // The commands that show an older value must warn. After a single damage, one is a sample.
  void check_warnings(const std::string& path) {
    std::vector<Printed::Command> commands{
        {"get", "--root", path}, {"cat", path}, {"state", path}, {"stats", path}};
    if (damages_.size() <= 1) {
      commands = std::vector<Printed::Command>(1, one_of(commands));
    }
    for (const Printed::Command& command : commands) {
      const Printed read = varve(command);
      VARVE_RULE(loss_is_told, read.exit_code != 0 || read.says("other-slot-invalid"),
                 "a command shows an older value without a word: " + read.text());
    }
  }

  // Damage.

  // Brings journal_pages_ up to date. Earlier damage may hide the journal from `info`. It then
  // consists of the pages that it had at that time, and of those that were written since.
  void find_journal(const base::Bytes& file) {
    const Printed info = varve({"info", "--json", k_shop});
    const Json pages = json_at(info.json(), "detail.journal_pages");
    const auto hit_header = [](const Damage& one) {
      return one.touches(0, kladde::k_slot_count * k_page);
    };
    if (!is_damaged() || (pages.as_array() && std::ranges::none_of(damages_, hit_header))) {
      journal_pages_.clear();
    } else {
      for (std::uint64_t page = kladde::k_slot_count; page * k_page < file.size(); ++page) {
        if (page * k_page >= damaged_file_.size() ||
            base::as_text(file).substr(page * k_page, k_page) !=
                base::as_text(damaged_file_).substr(page * k_page, k_page)) {
          journal_pages_.insert(page);
        }
      }
    }
    for (const Json& page : pages.as_array() ? *pages.as_array() : Json::Array()) {
      journal_pages_.insert(*page.as_uint64());
    }
  }

  void harm() {
    const bool is_cut = one_in(5);
    if (is_cut) {
      writer_.reset();
    }
    const base::Bytes before = disk.get(k_shop).value_or(base::Bytes());
    find_journal(before);
    using enum DamageKind;
    const auto done =
        damage(k_shop,
               is_cut ? std::vector{shortened_file, shortened_file, emptied_file, missing_file}
                      : std::vector{flipped_bit, zeroed_sector, overwritten_sector, flipped_bit,
                                    zeroed_sector, unreadable_sector},
               one_in(6) ? 2 * k_page : 0);
    if (!done) {
      return;
    }
    // A whole page is lost now and then, as on a disk with sectors of that size.
    if (done->kind == zeroed_sector && one_in(2)) {
      must(disk.rot(k_shop, done->begin / k_page * k_page,
                    base::Bytes(std::min(k_page, before.size() - done->begin / k_page * k_page))));
    }
    undurable_ = possible_;
    is_quiet_ = false;
    for (const std::uint64_t page : journal_pages_) {
      journal_hit_ = journal_hit_ || done->touches(page * k_page, k_page);
    }
    damaged_file_ = disk.get(k_shop).value_or(base::Bytes());
    damages_.push_back(*done);
    touched_ += base::as_text(before).substr(done->begin / k_page * k_page,
                                             is_cut ? std::string::npos : k_page);
  }

  // Backups.

  bool is_in_a_backup(const std::string& payload) const {
    return std::ranges::any_of(backups_,
                               [&](const auto& one) { return one.second.contains(payload); });
  }
  std::vector<store::SeriesEntry> list_backups() {
    auto listed = store::list_series(disk, k_nightly).value_or(std::vector<store::SeriesEntry>());
    std::erase_if(backups_, [&](const auto& one) {
      return std::ranges::count(listed, one.first, &store::SeriesEntry::name) == 0;
    });
    return listed;
  }

  void back_up() {
    const auto held_before = std::ranges::count(list_backups(), true, &store::SeriesEntry::held);
    const Printed night = nightly_->back_up(!is_damaged(), {"--json"});
    const auto listed = list_backups();
    if (!listed.empty() && listed.front().verified && !backups_.contains(listed.front().name)) {
      const std::string copy = k_nightly + ('/' + listed.front().name) + k_shop;
      if (!inspect(copy) && !is_among(must(value_at(copy)), possible_)) {
        note("backup shows an older value");
      }
      if ((journal_hit_ || writer_) && !is_among(must(value_at(copy)), possible_)) {
        // The writer may still have those changes, and flush them.
        nightly_->note_apparent_loss("damage that ends without a repair");
      }
      if (is_damaged()) {
        nightly_->note_rewrite();  // the writer may have covered what an earlier backup found
      }
      is_replaced_ = is_purged_ = false;
      backups_[listed.front().name] = must(value_at(copy)).payloads();
      journal_of_[listed.front().name] = since_flush_;
    }
    VARVE_RULE(
        model,
        night.exit_code == 0 || is_damaged() || during("full disk") || !disk.identity_of(k_shop),
        "the backup failed: " + night.text() + varve({"verify", k_shop}).text());
    if (night.exit_code == 0) {
      owed_.merge(unless_overtaken_);
      owed_.merge(unless_purged_);
      const auto held = std::ranges::count(listed, true, &store::SeriesEntry::held);
      const auto ordinary = std::ranges::count_if(
          listed, [](const store::SeriesEntry& one) { return one.verified && !one.held; });
      VARVE_RULE(model, !is_quiet_ || unquiet_nights_ > 0 || held <= held_before,
                 "an ordinary night keeps a backup: " + night.text());
      VARVE_RULE(model, static_cast<std::uint64_t>(ordinary) <= keep_last_,
                 "too many backups remain: " + night.text());
      VARVE_RULE(copy_is_honest, held == 0 || night.says(" is kept: "),
                 "a backup is kept without a word");
      note_outcome(held > held_before ? "backup held" : "backup verified");
      is_quiet_ = !is_damaged();
      unquiet_nights_ -= unquiet_nights_ > 0 ? 1 : 0;
    }
    for (const std::string& one : owed_) {
      VARVE_RULE(copy_is_honest, is_in_a_backup(one),
                 "the last copy of " + one.substr(0, k_tag_bytes) + " was pruned: " + night.text());
    }
    std::erase_if(untraceable_, [this](const std::string& one) {
      return !is_in_a_backup(one) && excuse("loss without traces");
    });
  }

  // The operator deletes the backups that pruning has kept.
  void review_backups() {
    for (const store::SeriesEntry& entry : list_backups()) {
      if (entry.held) {
        must(disk.erase(k_nightly + ('/' + entry.name)));
        unquiet_nights_ = keep_last_;  // the one before it is the last copy now
      }
    }
    disk.settle();
    undurable_ = possible_;
    list_backups();
    for (auto* set : {&owed_, &unless_overtaken_, &unless_purged_, &untraceable_}) {
      std::erase_if(*set, [&](const std::string& one) { return !is_in_a_backup(one); });
    }
  }

  // The operator.

  void repair() {
    if (!is_damaged()) {
      return;
    }
    one_in(2) ? close_writer() : writer_.reset();
    const bool is_clean = inspect(k_shop);
    if (during("full disk") && !is_clean && salvage_on_full_disk()) {
      return end_damage();
    }
    free_disk();
    if (uses_repair) {
      run_the_command();
    } else if (is_clean) {
      become(must(value_at(k_shop)), false);
    } else if (!(one_in(4) && restore()) && !salvage() && !restore()) {
      give_up();
    }
    end_damage();
  }

  void give_up() {
    note_outcome("given up");
    std::ignore = disk.erase(k_shop);
    open_writer();
  }
  bool is_one_flipped_bit() const {
    return damages_.size() == 1 && damages_[0].kind == DamageKind::flipped_bit;
  }

  void run_the_command() {
    const bool fills = !backups_.empty() && !one_in(3);
    const auto readable = value_at(k_shop);
    RepairRun run = run_repair(*this, {k_shop, fills ? k_nightly : ""});
    if (run.printed.says("the store verifies, but")) {
      // The damage has looked like the end of the journal, or an earlier loss went unnoticed.
      const auto value = value_at(k_shop);
      VARVE_RULE(loss_is_told,
                 nightly_->precedes_loss(nightly_->verified().back()) ||
                     (value && !is_among(*value, possible_)),
                 run.printed.text());
      run = run_repair(*this, {k_shop});
    }
    const Printed& done = run.printed;
    if (run.end == RepairRun::End::refused) {
      VARVE_RULE(repair_works, !is_one_flipped_bit() || (journal_hit_ && excuse("damaged journal")),
                 "one flipped bit ends the document: " + done.text());
      VARVE_RULE(repair_works, !fills, "a restore would repair it: " + done.text());
      return restore() ? void() : give_up();
    }
    const auto value = value_at(k_shop);
    VARVE_RULE(repair_works, value,
               "the repaired document does not open: " + value.error().text() + done.text());
    const bool is_current = has_every_change(*value) || is_among(*value, hidden_);
    VARVE_RULE(loss_is_told, is_current || !run.claims_no_harm() || excuse_journal_loss(*value),
               "changes are lost, although the exit code was 0: " + done.text());
    check_values(*value, done);
    if (readable && is_among(*readable, possible_) && !is_current) {
      VARVE_RULE(told_beforehand,
                 run.discards_newer() || was_undone(*value, *readable) ||
                     excuse_journal_loss(*value) ||
                     (run.takes_unproven() && is_replaced_ && excuse("two mishaps")),
                 "the document was readable, and has lost changes: " + done.text());
    }
    if (run.is_by("restore")) {
      VARVE_RULE(repair_works, value->payloads() == backups_.at(io::split_path(run.backup()).name),
                 "the restore took another backup: " + done.text());
      note_restore(io::split_path(run.backup()).name);
    } else if (run.end == RepairRun::End::repaired && !run.takes_unproven()) {
      check_salvage(*value, announced_in(run.consequences()), done);
    }
    VARVE_RULE(loss_is_told,
               !done.says("has records that the store lacks") || !is_among(*value, possible_) ||
                   nightly_->precedes_loss(nightly_->verified().back()),
               "nothing is lost: " + done.text());
    if (!run.claims_no_harm()) {
      nightly_->note_loss();
    }
    become(*value, !text_at(run.report, "original").empty());
  }

  // Returns false if the salvage has failed. It takes no advice from a dry run, so it may leave a
  // document that only a backup replaces, provided that it says so.
  bool salvage_on_full_disk() {
    const auto before = disk.get(k_shop).value_or(base::Bytes());
    const Printed done = varve({"salvage", "--replace", "--json", k_shop});
    if (text_at(done.json(), "detail.original").empty()) {
      VARVE_RULE(repair_works, before == disk.get(k_shop).value_or(base::Bytes()),
                 "a repair that failed has changed the store");
      return false;
    }
    free_disk();
    const Announced said = announced_in(json_at(done.json(), "detail.consequences"));
    const auto value = value_at(k_shop);
    if (value && varve({"verify", k_shop}).exit_code == 0) {
      if (!warns_of_wrong_values(said)) {
        check_values(*value, done);
        check_salvage(*value, said, done);
      }
      nightly_->note_doubt(done.out);
      become(*value, true);
      return true;
    }
    VARVE_RULE(told_beforehand, warns_of_wrong_values(said),
               "the salvaged document is unusable: " + done.text());
    if (!restore()) {
      must(disk.erase(k_shop));
      open_writer();
    }
    return true;
  }

  void end_damage() {
    const auto is_in_header = [](const Damage& one) {
      return one.kind == DamageKind::flipped_bit && one.begin < kladde::k_slot_count * k_page;
    };
    if (is_purged_ && is_replaced_ && std::ranges::any_of(damages_, is_in_header)) {
      note("corrected a header after a purge");
      nightly_->note_apparent_loss("salvage and purge");
    }
    for (const std::string& name : disk.paths("/")) {
      if (name.starts_with("shop.") &&
          std::ranges::count(name, '/') == (name.ends_with('/') ? 1 : 0)) {
        must(disk.erase('/' + name.substr(0, name.find('/'))));  // originals and saved pages
      }
    }
    if (!inspect(k_shop)) {
      open_writer();  // which writes a lost header again
    }
    disk.settle();
    set_situation("damage", false);
    damages_.clear();
    touched_.clear();
    hidden_.clear();
    journal_hit_ = false;
    nightly_->end_damage();
    const Printed verified = varve({"verify", k_shop});
    VARVE_RULE(repair_works, verified.exit_code == 0, "after the repair: " + verified.text());
  }

  bool restore() {
    const auto listed = list_backups();
    const auto newest = std::ranges::find(listed, true, &store::SeriesEntry::verified);
    // Only the restore of `repair --restore`, so that a damaged backup stays so for the next steps.
    const auto done = store::restore_latest(
        formats(), disk, {k_nightly, k_shop, true, {.environment = &environment, .options = {}}});
    VARVE_RULE(repair_works, done.has_value() == (newest != listed.end()),
               done ? "an unverified backup was restored" : done.error().text());
    if (!done) {
      return false;
    }
    const Shop value = must(value_at(k_shop));
    VARVE_RULE(repair_works, value.payloads() == backups_.at(newest->name),
               "the restore took another backup");
    note_outcome("restored");
    note_restore(newest->name);
    become(value, true);
    return true;
  }
  // The document has that backup's journal again.
  void note_restore(const std::string& backup) {
    nightly_->note_loss();  // as far as the files show
    std::ranges::copy(journal_of_.at(backup), std::back_inserter(since_flush_));
  }

  // Takes the way that the dry run recommends. Returns false if there is none that works.
  bool salvage() {
    Printed::Command command{"salvage", "--json", k_shop};
    if (disk.identity_of(k_nightly) && one_in(2)) {
      command.insert(command.end(), {"--fill-from", k_nightly});
    }
    Printed dry_run = varve(command);
    if (dry_run.exit_code == 66 && dry_run.says("repair the store without one")) {
      VARVE_RULE(repair_works, backups_.empty(), "there is a backup: " + dry_run.text());
      command.resize(3);
      dry_run = varve(command);
    }
    if (dry_run.advised("salvage", {"--skip-unreadable"})) {
      note_outcome("advised --skip-unreadable");
      command.push_back("--skip-unreadable");
      dry_run = varve(command);
    }
    const Json plan = dry_run.json();
    command.push_back("--replace");
    Announced said = announced_in(json_at(plan, "detail.consequences"));
    const Json& ways = json_at(plan, "detail.ways");
    for (const Json& way : ways.as_array() ? *ways.as_array() : Json::Array()) {
      if (json_at(way, "recommended").text() == "true") {
        said = announced_in(json_at(way, "consequences"));
        for (const auto& [name, value] : *json_at(way, "options").as_object()) {
          command.push_back("--" + name + (*value.as_text() == "1" ? "" : '=' + *value.as_text()));
          note_outcome("advised --" + name);
        }
      }
    }
    if (json_at(plan, "detail.fill.restore.recommended").text() == "true") {
      note_outcome("advised restore");
      return false;
    }
    const bool may_invent = warns_of_wrong_values(said);
    VARVE_RULE(repair_works, !may_invent || !dry_run.says(R"("recommended":true)"),
               "a way with wrong values is recommended: " + dry_run.text());
    if (json_at(plan, "verdict").is_null() || may_invent) {
      VARVE_RULE(repair_works, !is_one_flipped_bit() || (journal_hit_ && excuse("damaged journal")),
                 "one flipped bit ends the document: " + dry_run.text());
      return false;
    }
    const Printed done = varve(command);
    const auto value = value_at(k_shop);
    VARVE_RULE(repair_works,
               value && done.exit_code <= 2 && !json_at(done.json(), "verdict").is_null(),
               "the advised salvage fails: " + done.text() + (value ? "" : value.error().text()));
    VARVE_RULE(told_beforehand, said == announced_in(json_at(done.json(), "detail.consequences")),
               "the salvage did not do what its dry run said: " + done.text());
    note_outcome("salvaged");
    nightly_->note_doubt(done.out);
    if (json_at(done.json(), "detail.fill.complete").text() == "true") {
      note_outcome("filled");
      VARVE_RULE(
          repair_works,
          has_every_change(*value) || is_among(*value, hidden_) || excuse_journal_loss(*value),
          "a complete fill has lost something: " + done.text());
    }
    check_values(*value, done);
    check_salvage(*value, said, done);
    become(*value, !json_at(done.json(), "detail.original").is_null());
    return true;
  }

  // No repair invents a value.
  void check_values(const Shop& value, const Printed& done) const {
    for (const auto& entry : value.stock) {
      const auto had_it = [&](const Shop& earlier) {
        const auto found = earlier.stock.find(entry.first);
        return found != earlier.stock.end() && found->second == entry.second;
      };
      VARVE_RULE(one_meaning, std::any_of(past_.rbegin(), past_.rend(), had_it),
                 entry.first + " has a value that it never had: " + done.text());
    }
    for (const std::string& order : value.orders) {
      const auto had_it = [&](const Shop& earlier) {
        return std::ranges::count(earlier.orders, order) != 0;
      };
      VARVE_RULE(one_meaning, std::any_of(past_.rbegin(), past_.rend(), had_it),
                 "there is an order that never was: " + done.text());
    }
  }

  void check_salvage(const Shop& value, Announced said, const Printed& done) {
    VARVE_RULE(told_beforehand,
               !said.contains("entries_kept") || said["entries_kept"] == value.entries(),
               "the document has " + std::to_string(value.entries()) + " entries: " + done.text());
    if (is_among(value, hidden_) && is_among(shown_instead_, undurable_)) {
      return note("salvaged what the writer had passed over");
    }
    if (has_every_change(value) || excuse_journal_loss(value)) {
      return;
    }
    // Further entries are lost from an earlier value, so they cannot be counted from the last one.
    if (journal_hit_ && excuse("damaged journal")) {
      return;
    }
    note("salvaged with a loss");
    VARVE_RULE(repair_works, !is_one_flipped_bit(),
               "one flipped bit has cost something: " + done.text());
    if (said.contains("changes_undone") || said.contains("entries_from_backup") ||
        possible_.size() > 1) {
      return;
    }
    const Shop& before = possible_.back();
    std::uint64_t untouched = 0;
    for (const auto& [key, text] : before.stock) {
      untouched += !value.stock.contains(key) && !touched_.contains(text.substr(0, k_tag_bytes));
    }
    VARVE_RULE(told_beforehand,
               std::ranges::includes(before.stock, value.stock) &&
                   std::ranges::includes(before.payloads(), value.payloads()),
               "an entry has changed or returned: " + done.text());
    const std::uint64_t lost = before.entries() - value.entries();
    VARVE_RULE(told_beforehand,
               lost >= said["entries_lost"] &&
                   (said.contains("fields_lost") ||
                    lost <= said["entries_lost"] + said["unnamed_entries_lost"]),
               std::to_string(lost) + " entries are lost: " + done.text());
    // A value at either end of a page may have less than its tag there.
    VARVE_RULE(repair_works,
               untouched <= 2 * damages_.size() + said["unnamed_entries_lost"] ||
                   said.contains("fields_lost") ||
                   std::ranges::count(damages_, UINT64_MAX, &Damage::end) != 0,
               "entries are lost that the damage did not touch: " + done.text());
  }

  std::vector<Damage> damages_;            // since the last repair
  std::string touched_;                    // the pages that they hit, as they were
  base::Bytes damaged_file_;               // just after the last of them
  std::set<std::uint64_t> journal_pages_;  // at that time
};

LifePlan document_plan(ShopWriter writer) {
  return {
      .name = writer == ShopWriter::current ? "saved-document" : "document",
      .make = [writer](std::uint64_t seed) { return std::make_unique<DocumentLife>(seed, writer); },
      .seeds = 160,
      .steps = 150,
      .situations = {"damage", "full disk"},
      .events = {"change", "flush", "purge", "refresh", "kill", "power failure", "opened", "backup",
                 "inspect", "damage"},
      .also = {"went back", "created", "restored", "salvaged with a loss", "backup held",
               "advised --skip-unreadable", "advised restore", "filled", "repair during full disk",
               "harmless repair", "harmful repair", "plan read", "repair by fill",
               "repair by restore", "pruning after a repair without a loss"}};
}
const LifeRegistration k_document_life(document_plan(ShopWriter::current));
const LifeRegistration k_earlier_document_life(document_plan(ShopWriter::earlier));  // for stories

TEST(LifeOfADocument, KeepsTheRules) { run_lives(document_plan(ShopWriter::current)); }

}  // namespace
}  // namespace varve::test
