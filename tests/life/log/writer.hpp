// SPDX-License-Identifier: MIT OR Apache-2.0
// The writer in a log's life. It changes the model as it changes the log.
#pragma once

#include <format>

#include "arena/write/journal.hpp"
#include "tests/life/log/consumer.hpp"
#include "tests/life/log/readers.hpp"

namespace varve::test {

class LogWriter {
 public:
  LogWriter(LogNow& now, LogReaders& readers, LogConsumer& consumer)
      : journal(must(arena::Journal::open_or_create(now.life.disk, k_log, now.options))),
        now_(now),
        readers_(readers),
        consumer_(consumer) {}

  void lose_writer() {
    journal.reset();
    log_.crashed = true;
  }

  bool open_writer() {
    if (journal) {
      return true;
    }
    arena::JournalOptions options = options_;
    const bool relies_on_stored_choice = options.standalone && life_.one_in(2);
    if (relies_on_stored_choice) {
      options.standalone = options.keep_valid_prefix = false;
      options.lazy_drop = options.without_holes = false;
    }
    auto opened = now_.draining(arena::Journal::open(life_.disk, k_log, options));
    VARVE_RULE(model, !relies_on_stored_choice || !now_.has_sparse_segment(),
               "a standalone log has holes");
    if (!now_.succeeded(opened) || (*opened)->opening().frames_behind_end) {
      VARVE_RULE(model, now_.may_fail(), "frames behind the end of a healthy log");
      after_refusal();
      return false;
    }
    const auto numbers = (*opened)->numbers();
    if (!now_.succeeded(numbers)) {
      after_refusal();
      return false;
    }
    accept_end(numbers->end);
    log_.crashed = false;
    may_lack_note_ = now_.is_out_of_space();
    now_.may_lack_reserve = now_.may_lack_reserve && life_.during("full disk");
    journal = *std::move(opened);
    return true;
  }

  void append() {
    if (log_.end - log_.first > 30) {
      return drop();
    }
    if (!open_writer()) {
      return;
    }
    const std::uint64_t first = log_.end;
    std::vector<base::ByteSpan> payloads;
    for (std::uint64_t count = 1 + life_.below(4); count != 0; --count) {
      std::string payload = std::format("#{}#", ++payloads_made);
      for (std::uint64_t size = 8 + life_.below(life_.one_in(12) ? 1400 : 200); size != 0; --size) {
        payload += static_cast<char>('0' + life_.below(75));
      }
      payloads.push_back(base::as_bytes(log_.records[log_.end++] = std::move(payload)));
    }
    if (options_.standalone && now_.appends_atomically) {
      log_.batches[first] = log_.end;
    }
    const bool durable = !life_.one_in(5);
    life_.tell(std::format("{} to {}{}", first, log_.end - 1, durable ? "" : " unsynced"));
    const auto appended = append_batch(payloads, durable);
    if (!now_.succeeded(appended)) {
      life_.note("append refused");
      return journal->poisoned() || life_.disk.died() ? lose_writer() : log_.cut_at(first);
    }
    VARVE_RULE(one_meaning, *appended == first, std::format("appended as {}", *appended));
    log_.durable_end = durable ? log_.end : log_.durable_end;
    if (log_.damages != 0) {
      now_.find_hurt();  // the file may have been removed under the writer
    } else if (durable && options_.keep_valid_prefix && !may_lack_note_ &&
               !life_.during("full disk") && !life_.disk.died()) {
      log_.noted_end = log_.end;
    }
  }

  void drop() {
    if (!open_writer()) {
      return;
    }
    if (consumer_.is_used && !life_.one_in(3) && log_.end - log_.first <= 30) {
      return drop_consumed();
    }
    drop_before(log_.first + (life_.one_in(6) ? 0 : life_.below(log_.end - log_.first + 1)));
  }

  void drop_before(std::uint64_t number) {
    life_.tell(std::format("before {}", number));
    consumer_.may_lose_place = consumer_.may_lose_place || number > log_.first;
    ++forced_drops;
    const bool overtakes = consumer_.handle && log_.healthy() && consumer_.first_untaken() < number;
    trim([&] { return dropping(journal->drop_before_number(number)); },
         [this, number, overtakes](bool done, bool replaced) {
           const auto reader = arena::LogReader::open(life_.disk, k_log);
           // If the outcome cannot be read, the records are no longer due.
           if (done || !reader || must((*reader)->first_number()) == number) {
             log_.first = number;
           }
           log_.durable_first = done ? number : log_.durable_first;
           consumer_.is_overtaken = consumer_.is_overtaken || (done && overtakes);
           forget_removed(replaced);
         });
  }

  void drop_consumed() {
    life_.tell("what was consumed");
    trim(
        [&]() -> Result<void> {
          VARVE_TRY(dropping(journal->drop_consumed()));
          return {};
        },
        [this](bool, bool replaced) {
          const auto reader = arena::LogReader::open(life_.disk, k_log);
          // If the outcome cannot be read, the records that were taken are no longer due.
          const std::uint64_t first = reader    ? must((*reader)->first_number())
                                      : journal ? must(journal->numbers()).first
                                                : std::min(consumer_.first_untaken(), log_.end);
          consumer_.require_taken_before(first, "dropped");
          if (first > log_.first) {
            life_.note("consumed records dropped");
            log_.first = first;
          }
          forget_removed(replaced);
        });
  }

  void truncate() {
    if (!open_writer()) {
      return;
    }
    const bool restarts = life_.one_in(4) || log_.end == log_.first;
    const std::uint64_t end =
        restarts ? log_.end - std::min<std::uint64_t>(log_.end, 10) + life_.below(20)
                 : log_.end - life_.below(std::min<std::uint64_t>(log_.end - log_.first, 8));
    cut_log(restarts, end);
  }

  void cut_log(bool restarts, std::uint64_t end) {
    life_.tell(std::format("{} at {}", restarts ? "restart" : "end", end));
    if (restarts) {
      consumer_.doubt_place();
      ++forced_drops;
    }
    // A second log that keeps a reader's place is restarted for each batch.
    trim(
        [&] {
          return restarts ? now_.draining(journal->restart_at(end))
                          : journal->truncate_after(end - 1);
        },
        [this, restarts, end](bool, bool replaced) {
          if (replaced) {
            log_.cut_at(restarts ? 0 : end);
            log_.first = restarts ? end : log_.first;
            log_.end = log_.durable_end = end;
            readers_.went_back = true;
            readers_.forget_cursor();
          }
        });
  }

  void close() {
    if (journal && life_.one_in(2) && now_.succeeded(journal->close())) {
      log_.durable_end = log_.end;
    }
    journal.reset();
  }

  std::unique_ptr<arena::Journal> journal;  // null while it is closed
  std::uint64_t payloads_made = 0;
  std::uint64_t forced_drops = 0;  // attempts to remove records, taken or not
  bool in_crash = false;
  std::function<void()> settle;  // learns the outcome of a trim

 private:
  Result<std::uint64_t> append_batch(std::span<const base::ByteSpan> payloads, bool durable) {
    if (now_.appends_atomically) {
      return journal->append_numbered(
          payloads, durable ? arena::Durability::synced : arena::Durability::written);
    }
    arena::Journal::Impl& core = arena::Journal::Impl::of(*journal);
    arena::FrameBatch frames;
    for (const base::ByteSpan payload : payloads) {
      VARVE_TRY(core.make_frame(payload, frames));
    }
    VARVE_ASSIGN(const arena::RecordNumbers before, core.numbers());
    VARVE_TRY(core.append_frames(frames, durable));
    return before.end;
  }

  // The next record gets this number, although the model had later ones.
  void accept_end(std::uint64_t end) {
    VARVE_RULE(one_meaning, end <= log_.end, std::format("the log ends at record {}", end));
    VARVE_RULE(model, log_.damages != 0 || log_.batch_of(end).first == end,
               std::format("the log ends inside a batch, at record {}", end));
    for (std::uint64_t number = std::max(end, log_.first); number < log_.durable_end; ++number) {
      VARVE_RULE(model, log_.damages != 0, std::format("the durable record {} is gone", number));
      VARVE_RULE(told_beforehand, number >= log_.noted_end && life_.excuse("cut end of a log"),
                 std::format("the number {} is used again without a word", number));
      VARVE_RULE(repair_works, log_.hurt.contains(number) || options_.keep_valid_prefix,
                 std::format("the intact record {} is gone", number));
      life_.note("number used again");
    }
    if (end < log_.end) {
      // Readers have to start again after numbers were given back.
      readers_.close();
      readers_.forget_cursor();
      now_.nightly.note_loss();
    }
    log_.cut_at(end);
  }

  void after_refusal() {
    life_.note("writer refused");
    if (!life_.disk.died() && log_.damages != 0) {
      now_.find_hurt();
    }
  }

  // Runs a drop or a truncation. `took_effect` is called once the disk can be read again.
  void trim(const std::function<Result<void>()>& call,
            const std::function<void(bool succeeded, bool replaced)>& took_effect) {
    const bool done = now_.succeeded(call());
    settle = [this, done, took_effect] {
      const std::string now = now_.pointer();
      const bool replaced = now != log_.generation && arena::valid_generation_name(now) &&
                            life_.disk.identity_of(k_log + '/' + now + "/seg_0.bin");
      log_.generation = replaced ? now : log_.generation;
      took_effect(done, replaced);
      if (!done) {
        life_.disk.settle();  // else a later power failure could still undo it
      }
    };
    if (!done && (journal->poisoned() || life_.disk.died() || !journal->numbers())) {
      lose_writer();
    }
    if (!in_crash) {
      std::exchange(settle, nullptr)();
    }
  }

  void forget_removed(bool replaced) {
    if (replaced) {
      const std::uint64_t base = arena::first_record_number(log_.generation);
      log_.records.erase(log_.records.begin(), log_.records.lower_bound(base));
      log_.hurt.erase(log_.hurt.begin(), log_.hurt.lower_bound(base));
    }
  }

  // Once first_record has its block, a drop does not even need the reserve.
  template <class T>
  Result<T> dropping(Result<T> result) {
    const auto start = life_.disk.identity_of(k_log + "/first_record");
    VARVE_RULE(model,
               result || !log_.healthy() || now_.is_failing() || !start || start->size_bytes == 0,
               result.error().text());
    return now_.draining(std::move(result));
  }

  LogNow& now_;
  ProductLife& life_ = now_.life;
  LogModel& log_ = now_.model;
  arena::JournalOptions& options_ = now_.options;
  LogReaders& readers_;
  LogConsumer& consumer_;
  bool may_lack_note_ = false;  // it may have found no space for committed_end
};

// A new log with the programs that use it.
struct LogUsers {
  explicit LogUsers(ProductLife& life) : now(life) {}

  LogNow now;
  LogReaders readers{now};
  LogConsumer consumer{now};
  LogWriter writer{now, readers, consumer};
};

}  // namespace varve::test
