// SPDX-License-Identifier: MIT OR Apache-2.0
// What befalls a working queue (work.hpp): restarts, crashes, damage and backups.
#pragma once

#include "tay/codec/record.hpp"
#include "tay/read/examine.hpp"
#include "tay/read/v2_root.hpp"
#include "tests/life/life_backups.hpp"
#include "tests/life/queue/work.hpp"

namespace varve::test {

class FaultyQueue : public WorkingQueue {
 protected:
  using WorkingQueue::WorkingQueue;

  static constexpr const char* k_backups = LifeBackups::k_directory;

  bool has_live_jobs() const {
    return std::ranges::any_of(jobs_, [](const auto& job) { return job.second.is_live(); });
  }

  void rotate() {
    std::ignore = server_->engine.rotate();  // an empty segment is refused
    commit();
  }

  // Starts the server without a round, and settles what the model left open.
  bool open_store() {
    auto started = QueueServer::start(disk, k_store, environment, notes_end_);
    if (!started) {
      tell("no start: " + started.error().reason);
      VARVE_RULE(model, may_fail() || may_have_garbage_, started.error().text());
      return false;
    }
    server_ = *std::move(started);
    may_have_garbage_ = false;
    if (std::exchange(has_unsure_policies_, false)) {
      take_policies();
    }
    if (has_unsure_holds_) {
      take_holds();
    }
    has_lost_policies_ = has_lost_holds_ = false;
    has_unsure_holds_ = false;
    return true;
  }

  void take_policies() {
    tay::QueuePolicies stored = server_->engine.policies();
    const bool are_forgotten = has_lost_policies_ &&
                               !disk.identity_of(std::string(k_store) + "/.varve-policies") &&
                               (stored["a"] != policies_["a"] || stored["b"] != policies_["b"]);
    VARVE_RULE(told_beforehand, !are_forgotten, "the policies have ended without a word");
    policies_ = std::move(stored);
  }

  // Only a request or a missing file can end a hold.
  void take_holds() {
    for (auto& [id, job] : jobs_) {
      const tay::Job* const stored = server_->engine.jobs().find(job.id);
      if (!job.is_held || stored == nullptr) {
        continue;
      }
      job.is_held = job.is_live() ? is_on_hold(server_->engine.holds(), *stored)
                                  : server_->engine.holds().contains(job.id);
      VARVE_RULE(told_beforehand, job.is_held || !job.is_live() || !has_lost_holds_,
                 "the hold of " + id + " has ended without a word");
    }
  }

  bool start_server() {
    if (!open_store()) {
      return false;
    }
    accept_cut();
    check_jobs();
    has_unseen_starts_ = false;
    note("restart");
    return commit();
  }

  // If the last segment was cut, takes from the store the jobs that had a record in its lost end,
  // or that a running server has written to it since. Returns their ids. All others are judged.
  std::set<std::string> accept_cut() {
    std::set<std::string> affected;
    for (auto& [id, job] : jobs_) {
      if (!std::exchange(job.is_cut, false) && !has_changed_since_cut(id, job)) {
        continue;
      }
      if (!is_end_cut_) {
        continue;  // a restore has announced the loss
      }
      const tay::Job* const stored = server_->engine.jobs().find(job.id);
      if (is_taken_back(job, stored) || (!job.is_unsure && !difference(job, stored).empty())) {
        excuse("cut end of a queue");
      }
      job.may_work = job.may_work || is_taken_back(job, stored);
      take_over(job, stored);
      affected.insert(id);
    }
    if (std::exchange(is_end_cut_, false)) {
      nightly_.note_loss();
    }
    return affected;
  }

  bool has_changed_since_cut(const std::string& id, const ModelJob& job) const {
    const auto progress = [](const ModelJob& one) {
      return std::tie(one.state, one.attempt, one.attempted_at, one.executions, one.is_unsure);
    };
    const auto earlier = jobs_at_cut_.find(id);
    return earlier == jobs_at_cut_.end() || progress(earlier->second) != progress(job);
  }

  void take_over(ModelJob& job, const tay::Job* stored) {
    adopt(job, stored);
    job.is_held = stored != nullptr && server_->engine.holds().contains(job.id);
  }

  // Whether the job is to run because the store has forgotten a run or a cancellation.
  static bool is_taken_back(const ModelJob& job, const tay::Job* stored) {
    const auto time = [](std::uint64_t at) { return at == tay::k_nil ? 0 : at; };
    return stored != nullptr && !tay::is_terminal(stored->state) &&
           (!job.is_live() || time(stored->attempted_at) < time(job.attempted_at));
  }

  void crash_server() {
    const bool power_fails = one_in(2);
    const std::vector<std::function<void()>> works = {
        [this] { enqueue(); },       [this] { end_run(); },
        [this] { end_run(); },       [this] { cancel_or_retry(one_in(2)); },
        [this] { change_policy(); }, [this] { release(true); },
        [this] { rotate(); },        [this] { compact(); }};
    const std::uint64_t work = below(works.size());
    const auto run = [&] {
      works[work]();
      if (server_ && !disk.died() && !has_unsure_policies_ && !has_unsure_holds_) {
        check_jobs();
      }
    };
    crash(power_fails, work + 1 == works.size() ? 30 : 6, run, [this] { stop_server(); });
    if (power_fails) {
      may_have_garbage_ = true;
      nightly_.note_apparent_loss("backup before a power failure");
      forget_chosen_retries();
    }
  }

  // They are in the file of errors, which is not synced and which nothing depends on.
  void forget_chosen_retries() {
    for (auto& [id, job] : jobs_) {
      job.not_before_ms = job.executions == 0 ? job.not_before_ms : 0;
    }
  }

  bool looks_newer(const std::string& segment) {
    const base::Bytes bytes = disk.get(segment).value_or(base::Bytes());
    tay::SegmentHeader header;
    const auto fault = tay::decode_header(
        base::ByteSpan(bytes).first(std::min(bytes.size(), tay::k_header_bytes)), header);
    return fault && fault->type == tay::ObjectFault::Class::unsupported &&
           varve({"verify", k_store}).exit_code == 3;
  }

  // A crash during a compaction can leave the old epoch, which is no longer part of the store.
  bool is_in_superseded_epoch(const std::string& path) {
    const auto bytes = disk.get(std::string(k_store) + "/CURRENT");
    tay::Current current;
    return bytes && !tay::decode_current(*bytes, current) &&
           !path.contains(tay::epoch_path(current.epoch_id));
  }

  // Whether the note of the undamaged store names its last record.
  bool has_current_note() {
    if (!notes_end_) {
      return false;
    }
    const auto snapshot = must(tay::take_snapshot(disk, k_store, tay::k_entry_limit));
    const auto& noted = snapshot.durable_end;
    return noted && (!snapshot.v2 || snapshot.v2->current.epoch_id == noted->epoch_id) &&
           must(tay::examine(snapshot, {.replay = false})).totals.next_sequence ==
               noted->sequence + 1;
  }

  static bool cuts_a_record(const Damage& done, base::ByteSpan before) {
    std::size_t end = tay::k_header_bytes;
    for (tay::DecodedRecord record;
         (record = tay::decode_record(before.subspan(end))).status == tay::RecordStatus::record;) {
      end += record.header.frame_bytes();
    }
    return end > std::max<std::uint64_t>(done.begin, tay::k_header_bytes);
  }

  void harm() {
    if (damages_.size() == 2 || (!damages_.empty() && !one_in(4)) || has_noted_cut_) {
      return;
    }
    if (!notes_end_ && disk.erase(std::string(k_store) + "/.varve-end")) {
      std::ignore = disk.open_directory(k_store).value()->sync();  // a start or a repair wrote it
    }
    const bool is_end_noted = damages_.empty() && !may_have_garbage_ && has_current_note();
    std::vector<std::string> files = files_below(k_store);
    std::vector<std::string> segments = files;
    std::erase_if(segments, [](const std::string& path) { return !path.ends_with(".tay"); });
    const std::string path = one_of(segments.empty() || one_in(3) ? files : segments);
    const auto before = disk.get(path);
    std::vector<DamageKind> kinds = k_all_damage;
    if (path.contains("/.tay-") && before && !before->empty() &&
        excuse("unreadable leftover of a queue")) {
      std::erase(kinds, DamageKind::unreadable_sector);
    }
    const auto done =
        before ? nightly_.watch(path, [&] { return damage(path, kinds); }) : std::nullopt;
    if (!done) {
      return;
    }
    // The checksum shows a flipped version, unless the header has other damage too. No command
    // touches a store that may be of a later version, so the life could not go on.
    if (!damages_.empty() && damages_[0].path == path && path.ends_with(".tay") &&
        looks_newer(path) && excuse("two mishaps")) {
      must(disk.put(path, *before));
      disk.settle();
    }
    damages_.push_back(*done);
    const bool is_missing = done->kind == DamageKind::missing_file;
    if (is_missing && path.ends_with("policies")) {
      has_unsure_policies_ = has_lost_policies_ = true;
    }
    if (is_missing && path.ends_with("held")) {
      has_unsure_holds_ = has_lost_holds_ = true;
    }
    if (path.ends_with("errors")) {
      forget_chosen_retries();
    }
    if (path.ends_with(".tay") && !path.contains(".tmp/")) {
      const auto next = std::ranges::find(segments, path) + 1;
      const bool is_last =
          next == segments.end() || io::split_path(*next).parent != io::split_path(path).parent;
      const bool is_shortened =
          done->kind == DamageKind::shortened_file && done->begin >= tay::k_header_bytes;
      if (is_last && (is_missing || is_shortened) && is_end_noted &&
          !is_in_superseded_epoch(path) && cuts_a_record(*done, *before)) {
        const Printed verdict = varve({"verify", k_store});
        VARVE_RULE(loss_is_told, verdict.exit_code == 2, "the end is cut\n" + verdict.text());
        has_noted_cut_ = true;
        note("cut that the note shows");
      } else if (is_last && (is_missing || is_shortened) && !std::exchange(is_end_cut_, true)) {
        jobs_at_cut_ = jobs_;
      }
    }
    touch_jobs(*done, *before);
    // A cut can also hide other damage, by making that the end.
    for (auto& [id, job] : jobs_) {
      job.is_cut = is_end_cut_ && job.is_touched;
    }
    proof_ = damages_.size() == 1 ? bytes_that_prove(*done, *before) : base::Bytes();
  }

  // The segment up to the end of the first record after the damage; empty if there is none.
  static base::Bytes bytes_that_prove(const Damage& done, base::ByteSpan before) {
    for (std::size_t at = tay::k_header_bytes; done.path.ends_with(".tay") && at < before.size();) {
      const tay::DecodedRecord record = tay::decode_record(before.subspan(at));
      if (record.status != tay::RecordStatus::record) {
        break;
      }
      if (std::exchange(at, at + record.header.frame_bytes()) >= done.end) {
        return {before.begin(), before.begin() + static_cast<std::ptrdiff_t>(at)};
      }
    }
    return {};
  }

  // Whether the only fault of the store is one that a backup provably covers.
  bool is_covered() {
    if (proof_.empty() || may_have_garbage_) {
      return false;
    }
    const std::string& path = damages_[0].path;
    base::Bytes intact = disk.get(path).value_or(base::Bytes());
    intact.resize(std::max(intact.size(), proof_.size()));
    std::ranges::copy(proof_, intact.begin());
    // A copy that goes on with other records is of an abandoned history.
    return std::ranges::any_of(backups(), [&](const std::string& backup) {
      const base::Bytes copy =
          disk.get(backup + path.substr(path.find("/jobs"))).value_or(base::Bytes());
      const auto [own, other] = std::ranges::mismatch(intact, copy);
      return copy.size() >= proof_.size() && (own == intact.end() || other == copy.end());
    });
  }

  void touch_jobs(const Damage& done, base::ByteSpan before) {
    const auto touch = [this](const auto& is_touched) {
      for (auto& [id, job] : jobs_) {
        job.is_touched = job.is_touched || is_touched(job);
      }
    };
    if (done.path.ends_with("held")) {
      touch([](const ModelJob& job) { return job.is_held; });
    }
    for (std::size_t at = tay::k_header_bytes; done.path.ends_with(".tay") && at < before.size();) {
      const tay::DecodedRecord record = tay::decode_record(before.subspan(at));
      if (record.status != tay::RecordStatus::record) {  // the footer, or earlier damage
        touch([&](const ModelJob&) { return before.size() - at != tay::k_footer_bytes; });
        break;
      }
      if (done.touches(at, record.header.frame_bytes())) {
        touch([&](const ModelJob& job) {
          return !std::ranges::search(record.payload, job.id).empty();
        });
      }
      at += record.header.frame_bytes();
    }
  }

  std::vector<std::string> backups() const { return nightly_.verified(); }

  void back_up() {
    const std::vector<std::string> before = backups();
    const Printed done = nightly_.back_up(!may_fail() && !may_have_garbage_);
    tell("exit code " + std::to_string(done.exit_code));
    VARVE_RULE(model, done.exit_code == 0 || may_fail() || may_have_garbage_, done.text());
    if (done.exit_code != 0 && !done.says("the new backup is complete")) {
      VARVE_RULE(copy_is_honest, backups() == before, done.text());
      return;
    }
    note_outcome(std::ranges::includes(backups(), before) ? "good backup" : "pruning");
    check_last_copies(before);
    if (during("damage")) {
      const Printed verdict = varve({"verify", k_store});
      VARVE_RULE(copy_is_honest, verdict.exit_code <= 1, done.text() + '\n' + verdict.text());
    }
  }

  // A job that the store has lost before it ended is still in a backup, if it was in one.
  void check_last_copies(const std::vector<std::string>& before) {
    const std::vector<std::string> after = backups();
    const auto is_in = [this](const std::vector<std::string>& places, const std::string& id) {
      return std::ranges::any_of(places, [&](const auto& one) { return saved_[one].contains(id); });
    };
    const auto snapshot =
        must(tay::take_snapshot(disk, after.back() + "/jobs", tay::k_entry_limit));
    const tay::Examination copy = must(tay::examine(snapshot, {}));
    for (const auto& [id, job] : jobs_) {
      if (copy.jobs.find(job.id) != nullptr) {
        saved_[after.back()].insert(id);
      } else if (!tay::is_terminal(job.state) && is_in(before, id)) {
        VARVE_RULE(copy_is_honest, is_in(after, id), "the last copy of " + id + " was removed");
        note("last copy kept");
      }
    }
  }

  LifeBackups nightly_{*this, "tay", k_store, 2};
  std::map<std::string, std::set<std::string>> saved_;  // the jobs of each backup
  base::Bytes proof_;                                   // see bytes_that_prove()
  std::vector<Damage> damages_;                         // since the last repair
  bool may_have_garbage_ = false;  // a power failure can leave more than a torn tail
  bool is_end_cut_ = false;        // the last segment is shortened or missing, as after a crash
  bool has_noted_cut_ = false;     // the same, but the note shows it, so nothing is excused
  std::map<std::string, ModelJob> jobs_at_cut_;
  bool has_lost_policies_ = false;  // their file is missing, and no repair has said so
  bool has_lost_holds_ = false;     // likewise
};

}  // namespace varve::test
