// SPDX-License-Identifier: MIT OR Apache-2.0
// A bare log lives through damage, crashes, a full disk, backups and repairs. program.hpp uses
// it meanwhile, mishaps.hpp harms it, and model.hpp checks its readers after each step.
#include <fmt/ranges.h>

#include "tests/life/log/coincidences.hpp"

namespace varve::test {
namespace {

class LogLife final : public LogCoincidences {
 public:
  LogLife(std::uint64_t seed, bool is_coincidence)
      : LogCoincidences(seed), is_coincidence_(is_coincidence) {}

  std::vector<Step> steps() override {
    if (is_coincidence_) {
      return {coincidence()};
    }
    return {{"append", 30, [this] { append(); }},
            {"drop", 9, [this] { drop(); }},
            {"truncate", 3, [this] { truncate(); }},
            {"close", 5, [this] { close(); }},
            {"read", 6, [this] { read(); }},
            {"consume", 8, [this] { consume(); }},
            {"follow", 2, [this] { follow(); }},
            {"harm", 9, [this] { log_.damages >= 3 ? repair() : harm(); }},
            {"crash", 4, [this] { cut_off(); }},
            {"fill or free", 3, [this] { fill_or_free(); }},
            {"refuse a sync", 1, [this] { refuse_directory_sync(); }},
            {"trouble the consumer", 2, [this] { trouble_consumer(); }},
            {"backup", 5, [this] { backup(); }},
            {"restore", 1, [this] { restore(); }},
            {"repair", 10, [this] { repair(); }}};
  }

  void check() override {
    set_situation("damage", log_.damages != 0);
    set_situation("lost records", !log_.visible_losses().empty());
    set_situation("crash", log_.crashed);
    LogInspection(*this, log_, k_log).run();
  }

  void finish() override {
    repair();
    check();
  }

  std::string state() override {
    std::string text =
        fmt::format("records {} to {}, durable to {}, noted to {}, hurt: {}\n", log_.first,
                    log_.end, log_.durable_end, log_.noted_end, fmt::join(log_.hurt, " "));
    for (const std::string& file : files_below(k_log)) {
      text += fmt::format("{} ({}) ", file, must(disk.identity_of(file)).size_bytes);
      if (arena::segment_number(io::split_path(file).name)) {
        const std::string bytes = readable_bytes(disk, file);
        const auto seq_at = [&](std::uint64_t header) {
          return base::u32le(base::as_bytes(bytes).data() + header + arena::k_seq_offset);
        };
        std::vector<std::uint64_t> seqs = headers_in(bytes);
        std::ranges::transform(seqs, seqs.begin(), seq_at);
        text += fmt::format("[seqs {}] ", fmt::join(seqs, " "));
      }
    }
    return text;
  }

 private:
  // The directory of each backup's store, with the payloads in it.
  std::map<std::string, std::string> stored_backups() {
    std::erase_if(backups_, [&](const auto& one) { return !disk.identity_of(one.first); });
    std::map<std::string, std::string> contents;
    for (const auto& [path, model] : backups_) {
      contents[path] = segments_in(path + k_log + '/' + model.generation);
    }
    return contents;
  }

  void backup() override {
    // Hashing the hole of a sparse segment takes as long as a hundred steps.
    if (has_sparse_segment() && !one_in(16)) {
      return;
    }
    const auto before = stored_backups();
    const Printed printed =
        prune_backups(k_log, {"backup", k_log, "--into=/backups", "--keep-last=1"});
    tell(fmt::format("exit code {}", printed.exit_code));
    const auto newest = [&] {
      const std::vector<std::string> names = disk.paths("/backups");
      return names.empty() ? "" : names.back().substr(0, names.back().find('/'));
    };
    if (printed.exit_code != 0 && !may_fail()) {
      const Printed verified = varve({"verify", "/backups/" + newest() + k_log});
      VARVE_RULE(model, log_.harmless > 1 && verified.says("early-end"),
                 printed.text() + '\n' + verified.text());
      log_.damages = log_.harmless;
    }

    for (const std::string& name : disk.paths("/backups")) {
      const std::string path = "/backups/" + name.substr(0, name.size() - 1);
      if (name.find('/') == name.size() - 1 && !name.starts_with('.') && !backups_.contains(path)) {
        inspect_copy(path, printed);
      }
    }
    const auto after = stored_backups();
    for (const std::uint64_t number : log_.hurt) {
      const auto has_it = [&](const auto& one) {
        return backups_kept_.contains(one.first) && one.second.contains(log_.records[number]);
      };
      VARVE_RULE(copy_is_honest,
                 !log_.is_due(number) || std::ranges::none_of(before, has_it) ||
                     std::ranges::any_of(after, has_it),
                 fmt::format("the last copy of record {} was pruned\n{}", number, printed.text()));
    }
    if (after.size() <= before.size()) {
      note("pruning");
    }
    // The operator clears what the program leaves for him to look at.
    for (auto one = after.begin(); std::distance(one, after.end()) > 3; ++one) {
      must(disk.erase(one->first));
      must(must(disk.open_directory("/backups"))->sync());
    }
  }
  void inspect_copy(const std::string& path, const Printed& printed) {
    LogModel& copy = backups_[path] = log_;
    // A file that it shares with an earlier backup may have what has since rotted in the log.
    const std::string bytes = segments_in(path + k_log + '/' + copy.generation);
    std::erase_if(copy.hurt, [&](std::uint64_t number) {
      return contains_frame(bytes, copy.records[number]);
    });
    VARVE_RULE(copy_is_honest, printed.exit_code != 0 || copy.visible_losses().empty(),
               printed.text());
    LogInspection(*this, copy, path + k_log).run();
    copy.noted_end = 0;
    if (!path.ends_with(".unverified")) {
      backups_kept_.insert(path);
    }
    const auto warns = [&](const std::string& store) {
      FindingList findings;
      const auto view = find_format("arena")->open(disk, store, {});
      return view && (*view)->verify({}, findings) &&
             std::ranges::count(findings.findings(), "first-record-lost", &Finding::code) != 0;
    };
    VARVE_RULE(copy_is_honest, log_.damages == 0 || !warns(k_log) || warns(path + k_log),
               "the copy hides that first_record was lost");
    note(log_.damages != 0 ? "copy of damage" : "copy");
  }

  void restore() {
    if (stored_backups().empty()) {
      return;
    }
    writer_.reset();
    consumer_.reset();
    free_disk();
    const auto& [path, model] = one_of(backups_);
    tell(path);
    Printed::Command command = {"restore", path, "-o", k_log, "--replace"};
    if (model.healthy() && one_in(2)) {
      must(disk.erase(k_log));
      command.pop_back();
    }
    const Printed printed = varve(command);
    if (printed.exit_code != 0) {
      VARVE_RULE(repair_works, !model.healthy(), printed.text());
      return;
    }
    log_ = model;
    log_.precedes_salvage = false;
    log_.durable_end = log_.crashed ? log_.durable_end : log_.end;
    note("restored");
    may_repeat_ = taken_;
    after_replacement();
    if (one_in(3)) {
      fill_disk(0);
      note("first opening");
      drop();
    }
  }
  void after_replacement() {
    went_back_ = true;
    may_lack_reserve_ = false;
    doubt_place();
    forget_cursor();
    for (const std::string& name : disk.paths("/")) {
      if (name.starts_with("log.before-") && name.find('/') == name.size() - 1) {
        must(disk.erase('/' + name.substr(0, name.size() - 1)));
      }
    }
    std::ignore = disk.erase(k_log + "/lost+found");
    disk.settle();
  }

  // As a copy with ddrescue does, this leaves zeros for the sectors that cannot be read.
  void replace_disk() {
    const std::vector<std::byte> zeros(io::simulated::k_sector_bytes);
    for (const std::string& path : files_below(k_log)) {
      const auto file = must(disk.open_file(path, io::OpenMode::read_write));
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
    disk.settle();
    find_hurt();
  }

  // The operator runs `verify`, and does what it says until the log works.
  void repair() override {
    if (log_.healthy()) {
      return;
    }
    writer_.reset();
    consumer_.reset();
    free_disk();
    if (one_in(2)) {
      replace_disk();
    }
    was_salvaged_ = false;
    for (int round = 0;; ++round) {
      const Printed verified = varve({"verify", k_log});
      if (!follow_advice(verified)) {
        // Unlike a drop, the renewal of a spare file waits for space.
        const bool lacks_spare = verified.says("spare copy") || verified.says("manifest-missing");
        if (was_salvaged_ && !lacks_spare && one_in(4)) {
          fill_disk(0);
          note("first opening");
        }
        break;
      }
      VARVE_RULE(repair_works, round < 3, "the advice leads nowhere\n" + verified.text());
    }
    replace_disk();  // of which `verify` may have had no reason to read all
    VARVE_RULE(repair_works, open_writer(),
               "the writer still refuses\n" + varve({"verify", k_log}).text());
    if (log_.damages != 0) {
      must(writer_->drop_before_number(log_.first), "repeating the last drop");
      log_.generation = pointer();
    }
    VARVE_RULE(repair_works, log_.hurt.lower_bound(log_.first) == log_.hurt.end(),
               "records are still missing");
    log_.hurt.clear();
    log_.harmless += was_salvaged_ ? 0 : log_.damages;
    log_.damages = 0;
    note("repaired");
  }

  // False if there is nothing to do.
  bool follow_advice(const Printed& verified) {
    if (const auto skipping = verified.advised("salvage", {"--skip-unreadable"})) {
      note("unreadable sector salvaged");
      salvage(*skipping);
      return true;
    }
    if (verified.exit_code == 3 || verified.exit_code == 66) {
      restore_manifest();
      return true;
    }
    if (verified.exit_code == 1 && verified.says("manifest-missing")) {
      note("torn without a manifest");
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
      if (command[1] == "--keep-valid-prefix") {
        const Printed tried = after_rewind({"recover", command[1], "--dry-run", k_log});
        VARVE_RULE(repair_works, tried.exit_code == 0, verified.text() + '\n' + tried.text());
      }
      // One finding's remedy is taken only if it is the whole fault, or its condition holds.
      if (command[0] == "salvage" ||
          (is_conditional ? log_.damages == 0 : verified.exit_code == 1)) {
        ways.push_back(std::move(command));
      }
    }
    if (ways.empty()) {
      VARVE_RULE(repair_works, verified.exit_code == 0, "no advice\n" + verified.text());
      return false;
    }
    // Some operators salvage whatever is not clean.
    const Printed::Command way = one_in(4) ? Printed::Command{"salvage"} : one_of(ways);
    way[0] == "salvage" ? salvage({"salvage", k_log}) : recover(way, verified);
    return true;
  }

  void restore_manifest() {
    VARVE_RULE(repair_works, log_.damages != 0, "a crash left a log that is not understood");
    tell("format.json restored");
    const std::string text = arena::manifest_text({3, arena::k_step_bytes});
    must(disk.put(k_log + "/format.json", base::as_bytes(text)));
    must(disk.put(live_directory() + "/format.json", base::as_bytes(text)));
    disk.settle();
  }

  void recover(const Printed::Command& command, const Printed& verified) {
    tell(fmt::format("{}", fmt::join(command, " ")));
    Printed::Command rehearsal = command;
    rehearsal.push_back("--dry-run");
    const Printed announced = after_rewind(rehearsal);
    const Printed done = varve(command);
    VARVE_RULE(repair_works, done.exit_code == 0, verified.text() + '\n' + done.text());
    note("recovered");
    // It has lowered committed_end, so the writer will not repeat the warning.
    if (announced.says("durable records were lost")) {
      log_.noted_end = 0;
    }
    reader_.reset();
  }

  void start_anew() {
    must(disk.erase(k_log));
    must(arena::Journal::open_or_create(disk, k_log, options_));
    log_ = {};
    may_repeat_ = taken_;
    after_replacement();
  }

  // Whether a backup has the hurt records, and the intact one after them that proves its history.
  bool is_covered() {
    const auto shares = [&](const LogModel& copy, std::uint64_t number) {
      return copy.is_due(number) && copy.records.at(number) == log_.records.at(number);
    };
    // A power failure may take records that a backup has. No name records that, as of a truncation.
    const auto has_forked = [&](const LogModel& copy) {
      return copy.generation == log_.generation &&
             std::ranges::any_of(copy.records, [&](const auto& one) {
               return log_.records.contains(one.first) && log_.records.at(one.first) != one.second;
             });
    };
    return log_.damages == 1 && !log_.crashed && !log_.hurt.empty() &&
           log_.is_due(*log_.hurt.begin()) && log_.is_due(*log_.hurt.rbegin() + 1) &&
           std::ranges::any_of(backups_, [&](const auto& one) {
             return backups_kept_.contains(one.first) && one.second.healthy() &&
                    !one.second.precedes_salvage && !has_forked(one.second) &&
                    shares(one.second, *log_.hurt.begin()) &&
                    shares(one.second, *log_.hurt.rbegin() + 1);
           });
  }

  void salvage(Printed::Command rehearsal) {
    const bool fills = !stored_backups().empty() && !one_in(3);
    const bool is_covered_by_copy = fills && is_covered();
    if (fills) {
      rehearsal.push_back("--fill-from=/backups");
    }
    Printed announced = varve(rehearsal);
    if (announced.exit_code == 74 && announced.advised("salvage", {"--skip-unreadable"})) {
      rehearsal.push_back("--skip-unreadable");
      announced = varve(rehearsal);
    }
    auto command = announced.advised("salvage", {"--replace", "--keep-frames-behind-end", k_log});
    command = command ? command : announced.advised("salvage", {"--replace", k_log});
    if (!command && log_.damages > 1 && segments_in(live_directory()).empty()) {
      return start_anew();  // nothing is left to salvage
    }
    VARVE_RULE(repair_works, command, "no advice\n" + announced.text());
    tell(fmt::format("{}", fmt::join(*command, " ")));
    const Printed done = varve(*command);
    // A dry run does not read the files that are only copied, apart from the places.
    if (done.exit_code == 74 && done.advised("salvage", {"--skip-unreadable"}) &&
        !done.says(".place") && std::ranges::count(*command, "--skip-unreadable") == 0) {
      return salvage({"salvage", "--skip-unreadable", k_log});
    }
    VARVE_RULE(repair_works, done.exit_code <= 2 && done.says("replaced: "), done.text());

    const LogModel old = std::exchange(log_, {});
    log_.generation = pointer();
    const auto reader = must(arena::LogReader::open(disk, k_log), "reading the salvaged log");
    log_.first = log_.end = must(reader->first_number());
    std::set<std::string> kept;
    while (const auto record = must(reader->read_number(log_.end), "reading the salvaged log")) {
      kept.insert(log_.records[log_.end++] = base::as_text(record->payload));
    }
    log_.durable_end = log_.end;
    log_.damages = 1;  // until the writer has opened it
    for (const auto& [number, payload] : old.records) {
      VARVE_RULE(repair_works,
                 !old.is_due(number) || old.hurt.contains(number) || kept.contains(payload),
                 fmt::format("the intact record {} is gone\n{}", number, done.text()));
    }
    std::vector<std::uint64_t> lost = old.visible_losses();
    if (std::erase_if(lost, [&](std::uint64_t number) {
          return kept.contains(old.records.at(number));
        }) != 0) {
      note("records filled");
    }
    VARVE_RULE(loss_is_told, lost.empty() || announced.says("the new log lacks"), announced.text());
    VARVE_RULE(repair_works, !is_covered_by_copy || lost.empty(),
               "a backup has the lost records\n" + done.text());
    for (const auto& [number, payload] : old.records) {
      kept.erase(payload);
    }
    if (announced.says("may be an older one")) {
      kept.clear();
    }
    VARVE_RULE(repair_works, kept.empty(),
               "a record of another history has returned\n" + done.text());
    const bool renumbered = log_.first > old.end;
    if (renumbered) {
      note("salvage with new numbers");
      if (announced.says("repeats up to")) {
        may_repeat_ = taken_;
      }
      VARVE_RULE(told_beforehand, announced.says("new numbers"), announced.text());
    } else {
      note("salvage that keeps the numbers");
      VARVE_RULE(told_beforehand, lost.empty(), "lost numbers are used again\n" + done.text());
      for (const auto& [number, payload] : log_.records) {
        LogInspection(*this, old, k_log).check_meaning("salvage", number, payload);
      }
      log_.records.insert(old.records.begin(), old.records.lower_bound(log_.first));
      log_.first = std::clamp(old.first, log_.first, log_.end);
    }
    was_salvaged_ = true;
    for (auto& [path, copy] : backups_) {
      copy.precedes_salvage = true;
    }
    after_replacement();
  }

  const bool is_coincidence_;
  std::map<std::string, LogModel> backups_;  // by directory
  std::set<std::string> backups_kept_;       // those that verified
  bool was_salvaged_ = false;                // in this repair
};

LifePlan log_life_plan() {
  return {[](std::uint64_t seed) { return std::make_unique<LogLife>(seed, false); }, 180, 100};
}

TEST(LogLife, KeepsTheFiveRules) {
  LifePlan plan = log_life_plan();
  plan.situations = {"damage", "lost records", "crash", "full disk", "standalone"};
  plan.events = {"consume", "append", "drop",    "truncate", "read",
                 "follow",  "backup", "restore", "kill",     "power failure"};
  for (const DamageKind kind : k_all_damage) {
    plan.events.push_back(name_of(kind));
  }
  plan.also = {"append refused during full disk",
               "consumed records dropped during full disk",
               "consumer rewound",
               "consumer skips damage",
               "damage to a place",
               "spared part",
               "copy of damage",
               "damage skipped",
               "first opening during full disk",
               "foreign place",
               "many truncations",
               "busy backup",
               "sync refused",
               "number used again",
               "pruning during damage",
               "records filled",
               "unreadable sector salvaged",
               "recovered",
               "row without a number",
               "salvage that keeps the numbers",
               "salvage with new numbers",
               "writer refused"};
  run_lives(plan);
}

TEST(LogLife, KeepsThemThroughCoincidences) {
  const auto make = [](std::uint64_t seed) { return std::make_unique<LogLife>(seed, true); };
  LifePlan plan = {make, 136, 1};
  plan.also = {"torn without a manifest", "records filled", "busy backup"};
  run_lives(plan);
}

TEST(RareLogLife, AForeignPlacePastTheEndIsVoided) {
  run_life(log_life_plan(), 213, "foreign place");
}

TEST(RareLogLife, ASalvageRenewsALostEndMarker) {
  run_life(log_life_plan(), 276, "shortened file");
}

TEST(RareLogLife, AnEmptyLogHasAReserve) {
  run_life(log_life_plan(), 298, "truncate during full disk");
}

TEST(RareLogLife, ACutIsNotAdvisedWhereItIsRefused) { run_life(log_life_plan(), 319, "damage"); }

}  // namespace
}  // namespace varve::test
