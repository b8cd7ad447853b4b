// SPDX-License-Identifier: MIT OR Apache-2.0
// The operator who repairs a log, with `repair` or with the commands that `verify` advises.
#pragma once

#include <format>

#include "base/format.hpp"
#include "tests/life/life_repair.hpp"
#include "tests/life/log/backups.hpp"

namespace varve::test {

class LogOperator {
 public:
  LogOperator(LogUsers& users, LogKeeper& keeper) : users_(users), keeper_(keeper) {}

  void repair() {
    if (log_.healthy()) {
      return;
    }
    writer_.journal.reset();
    consumer_.handle.reset();
    life_.free_disk();
    if (life_.one_in(2)) {
      replace_disk();
    }
    was_salvaged_ = false;
    const bool lacks_spare = life_.uses_repair ? run_the_command() : follow_verify();
    // Unlike a drop, the renewal of a spare file waits for space.
    if (was_salvaged_ && !lacks_spare && life_.one_in(4)) {
      life_.fill_disk(0);
      life_.note("first opening");
    }
    replace_disk();  // of which `verify` may have had no reason to read all
    VARVE_RULE(repair_works, writer_.open_writer(),
               "the writer still refuses\n" + life_.varve({"verify", k_log}).text());
    if (log_.damages != 0) {
      must(writer_.journal->drop_before_number(log_.first), "repeating the last drop");
      log_.generation = now_.pointer();
    }
    VARVE_RULE(repair_works, log_.hurt.lower_bound(log_.first) == log_.hurt.end(),
               "records are still missing");
    log_.hurt.clear();
    log_.damages = 0;
    now_.nightly.end_damage();
    life_.note("repaired");
  }

 private:
  static constexpr int k_no_store = 66;  // an exit code

  static bool names_lost_spare(const Printed& verified) {
    return verified.says("spare copy") || verified.says("manifest-missing");
  }

  // Does what `verify` says until the log works. Returns whether a spare file is to be renewed.
  bool follow_verify() {
    for (int round = 0;; ++round) {
      const Printed verified = life_.varve({"verify", k_log});
      if (!follow_advice(verified)) {
        return names_lost_spare(verified);
      }
      VARVE_RULE(repair_works, round < 3, "the advice leads nowhere\n" + verified.text());
    }
  }

  // The same with one call of `repair`.
  bool run_the_command() {
    const bool fills = !keeper_.stored_backups().empty() && !life_.one_in(3);
    const bool is_covered = fills && keeper_.is_covered();
    const RepairCall call{k_log, fills ? LifeBackups::k_directory : ""};
    RepairRun run = run_repair(life_, call);
    if (run.printed.says("the store verifies, but")) {
      // An earlier loss went unnoticed, and the log has been written to since.
      VARVE_RULE(loss_is_told, has_lost(), run.printed.text());
      run = run_repair(life_, {k_log});
    }
    if (run.end == RepairRun::End::refused && fills && now_.nightly.verified().empty()) {
      run = run_repair(life_, {k_log});
    }
    if (run.end == RepairRun::End::refused) {
      VARVE_RULE(repair_works, is_nothing_left(), run.printed.text());
      start_anew();
    } else {
      judge(run, is_covered);
    }
    const Printed verified = life_.varve({"verify", k_log});
    VARVE_RULE(repair_works, verified.exit_code == 0, run.printed.text() + '\n' + verified.text());
    return names_lost_spare(verified);
  }
  // Whether the newest good backup may have records that the log has lost.
  bool has_lost() const {
    return !log_.hurt.empty() || now_.nightly.precedes_loss(now_.nightly.verified().back());
  }

  bool is_nothing_left() {
    return log_.damages > 1 && now_.segments_in(now_.live_directory()).empty();
  }

  void judge(const RepairRun& run, bool is_covered) {
    const LogModel old = log_;
    VARVE_RULE(loss_is_told, !run.printed.says("has records that the store lacks") || has_lost(),
               "nothing is lost\n" + run.printed.text());
    if (!run.claims_no_harm()) {
      now_.nightly.note_loss();
    }
    if (run.printed.says("records_repeat")) {
      consumer_.allow_repeats();
    }
    if (run.is_by("restore")) {
      keeper_.become(keeper_.copies.at(run.backup()));
    } else if (!text_at(run.report, "original").empty()) {
      take_salvaged(run.printed, run.printed, is_covered, run.takes_unproven());
    } else if (run.end == RepairRun::End::repaired) {
      readers_.close();
      now_.find_hurt();
    }
    const std::string bytes = now_.segments_in(now_.live_directory());
    const std::vector<std::uint64_t> lost = old.visible_losses();
    for (const auto& [number, payload] : old.records) {
      if (!old.is_due(number) || contains_frame(bytes, payload)) {
        continue;
      }
      VARVE_RULE(told_beforehand, old.hurt.contains(number) || run.discards_newer(),
                 std::format("the intact record {} is gone\n{}", number, run.printed.text()));
      VARVE_RULE(loss_is_told,
                 !run.claims_no_harm() ||
                     (std::ranges::count(lost, number) == 0 && life_.excuse("cut end of a log")),
                 std::format("record {} is lost\n{}", number, run.printed.text()));
      VARVE_RULE(repair_works, !is_covered,
                 std::format("a backup has record {}\n{}", number, run.printed.text()));
    }
  }

  // As a copy with ddrescue does, this leaves zeros for the sectors that cannot be read.
  void replace_disk() {
    const std::vector<std::byte> zeros(io::simulated::k_sector_bytes);
    for (const std::string& path : life_.files_below(k_log)) {
      const auto file = must(life_.disk.open_file(path, io::OpenMode::read_write));
      const std::uint64_t size =
          std::min<std::uint64_t>(must(file->identity()).size_bytes, 32 << 10);
      std::vector<std::byte> bytes(size);
      for (std::uint64_t at = 0; at < size && !file->read_at(bytes, 0); at += zeros.size()) {
        const auto sector = std::span(bytes).first(std::min(zeros.size(), size - at));
        if (!file->read_at(sector, at)) {
          must(file->write_at(std::span(zeros).first(sector.size()), at));
        }
      }
    }
    life_.disk.settle();
    now_.find_hurt();
  }

  // False if there is nothing to do.
  bool follow_advice(const Printed& verified) {
    if (verified.says("Check the disk first")) {
      life_.note_outcome("unreadable sector salvaged");
      salvage({"salvage", "--skip-unreadable", k_log});
      return true;
    }
    if (verified.exit_code == k_no_store && is_nothing_left()) {
      start_anew();
      return true;
    }
    if (verified.exit_code == 1 && verified.says("manifest-missing")) {
      life_.note("torn without a manifest");
    }
    std::vector<Printed::Command> ways;
    for (Printed::Command command : verified.advice()) {
      if (std::ranges::count(command, k_log) == 0) {
        command.push_back(k_log);
      }
      const bool is_conditional = command[0] == "recover" && command.size() > 2;
      if (std::ranges::count(command, "--dry-run") != 0 ||
          (command[0] != "recover" && command[0] != "salvage")) {
        continue;
      }
      if (command[1].starts_with("--rewind-consumer")) {
        continue;  // help_consumer() does that
      }
      // One finding's remedy is taken only if it is the whole fault, or its condition holds.
      if (command[0] == "salvage" ||
          (is_conditional ? log_.damages == 0 : verified.exit_code == 1)) {
        ways.push_back(std::move(command));
      }
    }
    if (verified.says("unfinished-batch")) {
      const Printed tried =
          consumer_.after_rewind({"recover", "--keep-valid-prefix", "--dry-run", k_log});
      VARVE_RULE(repair_works, tried.exit_code == 0, verified.text() + '\n' + tried.text());
      if (log_.damages == 0) {
        ways.push_back({"recover", "--keep-valid-prefix", k_log});
      }
    }
    // Where `verify` names the repair, this operator does it by hand. A finding may name it
    // only for the case that the log is damaged too.
    if ((verified.advised("repair", {k_log}) && verified.says("least harmful repair")) ||
        (verified.says("early-end") && verified.advised("repair", {})) ||
        (verified.says("manifest-missing") && verified.says("rebuilds it"))) {
      const bool recovers = verified.exit_code == 1 && !verified.says("recovery-refused");
      ways.push_back({recovers ? "recover" : "salvage", k_log});
    }
    if (ways.empty()) {
      VARVE_RULE(repair_works, verified.exit_code == 0, "no advice\n" + verified.text());
      return false;
    }
    // Some operators salvage whatever is not clean.
    const Printed::Command way = life_.one_in(4) ? Printed::Command{"salvage"} : life_.one_of(ways);
    way[0] == "salvage" ? salvage({"salvage", k_log}) : recover(way, verified);
    return true;
  }

  void recover(const Printed::Command& command, const Printed& verified) {
    life_.tell(base::join(command, " "));
    Printed::Command rehearsal = command;
    rehearsal.push_back("--dry-run");
    consumer_.after_rewind(rehearsal);
    const Printed done = life_.varve(command);
    VARVE_RULE(repair_works, done.exit_code == 0, verified.text() + '\n' + done.text());
    life_.note_outcome("recovered");
    readers_.close();
  }

  void start_anew() {
    must(life_.disk.erase(k_log));
    must(arena::Journal::open_or_create(life_.disk, k_log, options_));
    life_.note_outcome("given up");
    log_ = {};
    now_.nightly.note_loss();
    consumer_.allow_repeats();
    keeper_.after_replacement();
  }

  void salvage(Printed::Command rehearsal) {
    const bool fills = !keeper_.stored_backups().empty() && !life_.one_in(3);
    const bool is_covered = fills && keeper_.is_covered();
    if (fills) {
      rehearsal.push_back("--fill-from=/backups");
    }
    Printed announced = life_.varve(rehearsal);
    if (announced.exit_code == 74 && announced.advised("salvage", {"--skip-unreadable"})) {
      rehearsal.push_back("--skip-unreadable");
      announced = life_.varve(rehearsal);
    }
    auto command = announced.advised("salvage", {"--replace", "--keep-frames-behind-end", k_log});
    command = command ? command : announced.advised("salvage", {"--replace", k_log});
    if (!command && is_nothing_left()) {
      return start_anew();
    }
    VARVE_RULE(repair_works, command, "no advice\n" + announced.text());
    life_.tell(base::join(*command, " "));
    // The dry run without this option has not judged the consumer's place among those frames.
    if (consumer_.is_used && std::ranges::count(*command, "--keep-frames-behind-end") != 0) {
      Printed::Command dry_run = *command;
      std::erase(dry_run, "--replace");
      if (life_.varve(dry_run).says("repeats up to")) {
        consumer_.allow_repeats();
      }
    }
    const Printed done = life_.varve(*command);
    VARVE_RULE(repair_works, done.exit_code <= 2 && done.says("replaced: "), done.text());
    take_salvaged(announced, done, is_covered,
                  std::ranges::count(*command, "--fill-unproven") != 0);
  }

  // Makes the salvaged log the model. With `is_unproven` it may have records of another history.
  void take_salvaged(const Printed& announced, const Printed& done, bool is_covered,
                     bool is_unproven) {
    const LogModel old = std::exchange(log_, {});
    log_.generation = now_.pointer();
    const auto reader = must(arena::LogReader::open(life_.disk, k_log), "reading the salvaged log");
    log_.first = log_.end = must(reader->first_number());
    std::set<std::string> kept;
    while (const auto record = must(reader->read_number(log_.end), "reading the salvaged log")) {
      kept.insert(log_.records[log_.end++] = base::as_text(record->payload));
    }
    log_.durable_end = log_.noted_end = log_.end;
    log_.damages = 1;  // until the writer has opened it
    for (const auto& [number, payload] : old.records) {
      VARVE_RULE(repair_works,
                 !old.is_due(number) || old.hurt.contains(number) || kept.contains(payload),
                 std::format("the intact record {} is gone\n{}", number, done.text()));
    }
    std::vector<std::uint64_t> lost = old.visible_losses();
    if (std::erase_if(lost, [&](std::uint64_t number) {
          return kept.contains(old.records.at(number));
        }) != 0) {
      life_.note_outcome("records filled");
    }
    // An unproven record that takes the place of a lost one is announced as of another history.
    const bool are_replaced =
        is_unproven && announced.says("may be of another history") &&
        std::ranges::all_of(lost, [&](std::uint64_t one) { return log_.records.contains(one); });
    VARVE_RULE(loss_is_told,
               lost.empty() || are_replaced || announced.says("the new log lacks") ||
                   announced.says("possibly its last records"),
               announced.text());
    VARVE_RULE(repair_works, lost.empty() || !is_covered,
               "a backup has the lost records\n" + done.text());
    for (const auto& [number, payload] : old.records) {
      kept.erase(payload);
    }
    const bool has_foreign = is_unproven && !kept.empty();
    if (is_unproven || announced.says("may be an older one")) {
      kept.clear();
    }
    VARVE_RULE(repair_works, kept.empty(),
               "a record of another history has returned\n" + done.text());
    const bool renumbered = log_.first > old.end;
    // As after `repair`, nothing shows that a fill without proof has lost no record.
    const bool is_in_doubt = announced.says("may have had some") ||
                             (is_unproven && announced.says("may be of another history"));
    if (renumbered || has_foreign || log_.end < old.end || is_in_doubt) {
      now_.nightly.note_loss();
    }
    // Without a note of the durable end, a torn frame may be a cut that took later records.
    if (announced.says("ends as after a crash")) {
      now_.nightly.note_apparent_loss("cut end of a log");
    }
    if (renumbered || has_foreign) {
      consumer_.keep_passed(old);
    }
    if (renumbered) {
      life_.note_outcome("salvage with new numbers");
      if (announced.says("repeats up to")) {
        consumer_.allow_repeats();
      }
      VARVE_RULE(told_beforehand, announced.says("new numbers"), announced.text());
    } else if (has_foreign) {
      life_.note_outcome("unproven records of another history");
      consumer_.allow_repeats();
    } else {
      life_.note_outcome("salvage that keeps the numbers");
      VARVE_RULE(told_beforehand, lost.empty(), "lost numbers are used again\n" + done.text());
      for (const auto& [number, payload] : log_.records) {
        LogInspection(life_, old, k_log).check_meaning("salvage", number, payload);
      }
      log_.records.insert(old.records.begin(), old.records.lower_bound(log_.first));
      log_.first = std::clamp(old.first, log_.first, log_.end);
    }
    was_salvaged_ = true;
    keeper_.after_replacement();
  }

  LogUsers& users_;
  LogNow& now_ = users_.now;
  ProductLife& life_ = now_.life;
  LogModel& log_ = now_.model;
  arena::JournalOptions& options_ = now_.options;
  LogReaders& readers_ = users_.readers;
  LogConsumer& consumer_ = users_.consumer;
  LogWriter& writer_ = users_.writer;
  LogKeeper& keeper_;
  bool was_salvaged_ = false;  // in this repair
};

}  // namespace varve::test
