// SPDX-License-Identifier: MIT OR Apache-2.0
// The backups and restores in a log's life, with a model of each copy.
#pragma once

#include <format>

#include "store/backup/restore.hpp"
#include "tests/life/log/writer.hpp"

namespace varve::test {

class LogKeeper {
 public:
  explicit LogKeeper(LogUsers& users) : users_(users) {}

  void backup() {
    // Hashing the hole of a sparse segment takes as long as a hundred steps.
    if (now_.has_sparse_segment() && !life_.one_in(16)) {
      return;
    }
    const auto before = stored_backups();
    const Printed printed = now_.nightly.back_up(!now_.may_fail());
    life_.tell(std::format("exit code {}", printed.exit_code));
    VARVE_RULE(model, printed.exit_code == 0 || now_.may_fail(), printed.text());

    for (const std::string& path : now_.nightly.all()) {
      if (!copies.contains(path)) {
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
                 std::format("the last copy of record {} was pruned\n{}", number, printed.text()));
    }
    if (after.size() <= before.size()) {
      life_.note("pruning");
    }
    // The operator reviews and deletes the oldest of those that a loss or damage has made pile up.
    for (auto one = after.begin(); std::distance(one, after.end()) > 3; ++one) {
      VARVE_RULE(trouble_ends, now_.may_fail() || now_.nightly.precedes_loss(one->first),
                 one->first + " is kept for no reason\n" + printed.text());
      must(life_.disk.erase(one->first));
      must(must(life_.disk.open_directory("/backups"))->sync());
    }
  }

  void restore() {
    if (stored_backups().empty()) {
      return;
    }
    writer_.journal.reset();
    consumer_.handle.reset();
    life_.free_disk();
    const auto& [path, model] = life_.one_of(copies);
    life_.tell(path);
    if (model.healthy() && life_.one_in(2)) {
      must(life_.disk.erase(k_log));
    }
    // Only the restore of `repair --restore`, so that a damaged backup stays so for the next steps.
    const auto done =
        store::restore(formats(), life_.disk,
                       {path, k_log, true, {.environment = &life_.environment, .options = {}}});
    if (!done) {
      VARVE_RULE(repair_works, !model.healthy(), done.error().text());
      return;
    }
    become(model);
    if (life_.one_in(3)) {
      life_.fill_disk(0);
      life_.note("first opening");
      writer_.drop();
    }
  }

  // A restore has put that copy in the log's place.
  void become(const LogModel& copy) {
    log_ = copy;
    log_.durable_end = log_.crashed ? log_.durable_end : log_.end;
    if (log_.healthy() && !log_.crashed) {
      log_.noted_end = log_.end;
    }
    life_.note_outcome("restored");
    consumer_.allow_repeats();
    now_.nightly.note_loss();
    now_.nightly.end_damage();
    after_replacement();
  }

  // The directory of each backup's store, with the payloads in it.
  std::map<std::string, std::string> stored_backups() {
    std::erase_if(copies, [&](const auto& one) { return !life_.disk.identity_of(one.first); });
    std::map<std::string, std::string> contents;
    for (const auto& [path, model] : copies) {
      contents[path] = now_.segments_in(path + k_log + '/' + model.generation);
    }
    return contents;
  }

  void after_replacement() {
    readers_.went_back = true;
    now_.may_lack_reserve = false;
    consumer_.doubt_place();
    readers_.forget_cursor();
    for (const std::string& name : life_.disk.paths("/")) {
      if (name.starts_with("log.before-") && name.find('/') == name.size() - 1) {
        must(life_.disk.erase('/' + name.substr(0, name.size() - 1)));
      }
    }
    std::ignore = life_.disk.erase(k_log + "/lost+found");
    life_.disk.settle();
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
           std::ranges::any_of(copies, [&](const auto& one) {
             return backups_kept_.contains(one.first) && one.second.healthy() &&
                    !has_forked(one.second) && shares(one.second, *log_.hurt.begin()) &&
                    shares(one.second, *log_.hurt.rbegin() + 1);
           });
  }

  std::map<std::string, LogModel> copies;  // by directory

 private:
  void inspect_copy(const std::string& path, const Printed& printed) {
    LogModel& copy = copies[path] = log_;
    // A file that it shares with an earlier backup may have what has since rotted in the log.
    const std::string bytes = now_.segments_in(path + k_log + '/' + copy.generation);
    std::erase_if(copy.hurt, [&](std::uint64_t number) {
      return contains_frame(bytes, copy.records[number]);
    });
    VARVE_RULE(copy_is_honest, printed.exit_code != 0 || copy.visible_losses().empty(),
               printed.text());
    LogInspection(life_, copy, path + k_log).run();
    copy.noted_end = 0;
    if (!path.ends_with(".unverified")) {
      backups_kept_.insert(path);
    }
    const auto warns = [&](const std::string& store) {
      FindingList findings;
      const auto view = find_format("arena")->open(life_.disk, store, {});
      return view && (*view)->verify({}, findings) &&
             std::ranges::count(findings.findings(), "first-record-lost", &Finding::code) != 0;
    };
    VARVE_RULE(copy_is_honest, log_.damages == 0 || !warns(k_log) || warns(path + k_log),
               "the copy hides that first_record was lost");
    life_.note_outcome(log_.damages != 0 ? "copy of damage" : "copy");
  }

  LogUsers& users_;
  LogNow& now_ = users_.now;
  ProductLife& life_ = now_.life;
  LogModel& log_ = now_.model;
  LogReaders& readers_ = users_.readers;
  LogConsumer& consumer_ = users_.consumer;
  LogWriter& writer_ = users_.writer;
  std::set<std::string> backups_kept_;  // those that verified
};

}  // namespace varve::test
