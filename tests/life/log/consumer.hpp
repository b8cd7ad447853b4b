// SPDX-License-Identifier: MIT OR Apache-2.0
// The consumer in a log's life, and the model of what it has taken.
#pragma once

#include <format>

#include "arena/log/consumer.hpp"
#include "tests/life/log/now.hpp"

namespace varve::test {

inline std::vector<std::string> payloads_in(std::span<const arena::NumberedRecord> batch) {
  std::vector<std::string> payloads;
  for (const arena::NumberedRecord& record : batch) {
    payloads.emplace_back(base::as_text(record.payload));
  }
  return payloads;
}

class LogConsumer {
 public:
  explicit LogConsumer(LogNow& now) : is_used(now.life.one_in(2)), now_(now) {}

  void consume() {
    if (!is_used) {
      return;
    }
    if (!handle) {
      auto opened = arena::Consumer::open(life_.disk, k_log, "mail");
      if (!opened) {
        return help_consumer(opened.error());
      }
      handle = *std::move(opened);
    }
    const auto batch = read_and_retry(1 + life_.below(12));
    if (!batch) {
      return help_consumer(batch.error());
    }
    life_.tell(std::format("{} from {}", batch->size(), handle->place()));
    VARVE_RULE(told_beforehand, !is_overtaken, "the consumer is not told of a drop past its place");
    may_lose_place = may_lose_place && log_.damages != 0;
    require_taken_before(batch->empty() && log_.healthy() ? log_.end : handle->place(), "passed");
    for (const arena::NumberedRecord& record : *batch) {
      const std::string payload(base::as_text(record.payload));
      LogInspection(life_, log_, k_log).check_meaning("the consumer", record.number, payload);
      VARVE_RULE(told_beforehand, taken_.insert(payload).second || may_repeat_.contains(payload),
                 std::format("the consumer gets record {} again", record.number));
      log_.durable_end = std::max(log_.durable_end, record.number + 1);
    }
    if (!now_.draining(handle->commit())) {
      allow_repeats();
    }
    if (life_.one_in(8)) {
      handle.reset();
    }
  }

  // UINT64_MAX if the consumer has taken all.
  std::uint64_t first_untaken() const {
    for (std::uint64_t number = log_.first; number < log_.end; ++number) {
      if (!taken_.contains(log_.records.at(number))) {
        return number;
      }
    }
    return UINT64_MAX;
  }

  void require_taken_before(std::uint64_t end, const char* what) const {
    VARVE_RULE(told_beforehand, first_untaken() >= end || !exists,
               std::format("record {} is {}, although the consumer has not taken it",
                           first_untaken(), what));
  }

  // After this, the model cannot say whether the consumer continues or needs a rewind.
  void doubt_place() {
    may_lose_place = true;
    is_overtaken = false;
  }

  // `recover` refuses a log with an unreadable place, and names the command that comes first.
  Printed after_rewind(const Printed::Command& command) {
    const Printed printed = life_.varve(command);
    const auto rewind = printed.advised("recover", {"--rewind-consumer=mail"});
    if (printed.exit_code == 0 || !rewind) {
      return printed;
    }
    const Printed done = life_.varve(*rewind);
    VARVE_RULE(repair_works, done.exit_code == 0, printed.text() + '\n' + done.text());
    allow_repeats();
    return life_.varve(command);
  }
  // A command has announced that it may get again what it has taken.
  void allow_repeats() { may_repeat_ = taken_; }
  // A salvage has turned `old` into the present log. The consumer does not go back for a dropped
  // record that has returned, nor for one that fills a number which it has skipped as damaged.
  void keep_passed(const LogModel& old) {
    for (const auto& [number, payload] : old.records) {
      const auto filled = log_.records.find(number);
      if (number < old.first) {
        pass(payload);
      } else if (skipped_.contains(payload) && filled != log_.records.end()) {
        pass(filled->second);
      }
    }
  }

  bool is_used;
  std::unique_ptr<arena::Consumer> handle;
  bool exists = true;           // false in a life that has consumers of its own instead
  bool may_lose_place = false;  // since it last read
  bool is_overtaken = false;    // by a drop, so that it must fail

 private:
  void pass(const std::string& payload) {
    if (taken_.insert(payload).second) {
      may_repeat_.insert(payload);
    }
  }

  // A batch is full unless the log ends or is damaged, and a retry returns it again.
  Result<std::span<const arena::NumberedRecord>> read_and_retry(std::size_t limit) {
    VARVE_ASSIGN(const auto first, handle->read_batch(limit));
    const std::vector<std::string> payloads = payloads_in(first);
    VARVE_RULE(model,
               first.size() == limit || handle->place() + first.size() == log_.end ||
                   !log_.healthy() || now_.is_failing(),
               std::format("a batch has only {} of {} records", first.size(), limit));
    VARVE_ASSIGN(const auto again, handle->read_batch(limit));
    VARVE_RULE(one_meaning, payloads_in(again) == payloads, "a retry gets another batch");
    return again;
  }

  // Passes damage, or runs the one command that the error names.
  void help_consumer(const Error& error) {
    life_.tell("(" + error.reason + ")");
    if (life_.disk.died()) {
      return;
    }
    if (const auto rewind = Printed{{}, 0, "", error.text()}.advised("recover");
        rewind && error.reason == "consumer-place") {
      VARVE_RULE(model, may_lose_place, error.text());
      doubt_place();
      const Printed done = life_.varve(*rewind);
      VARVE_RULE(repair_works, done.exit_code == 0 || now_.may_fail(), done.text());
      life_.note("consumer rewound");
      allow_repeats();
      return;
    }
    VARVE_RULE(model, !log_.healthy() || (life_.during("full disk") && !handle), error.text());
    if (const auto skipped = handle ? handle->skip_damage() : std::unexpected(error)) {
      life_.note("consumer skips damage");
      for (std::uint64_t number = skipped->first; number < skipped->end; ++number) {
        taken_.insert(log_.records.at(number));
        skipped_.insert(log_.records.at(number));
      }
    } else if (handle && life_.disk.died()) {
      // As with a commit, a crash may come after the new place was written.
      for (std::uint64_t number = handle->place(); log_.hurt.contains(number); ++number) {
        taken_.insert(log_.records.at(number));
        may_repeat_.insert(log_.records.at(number));
      }
    }
  }

  LogNow& now_;
  ProductLife& life_ = now_.life;
  LogModel& log_ = now_.model;
  std::set<std::string> taken_;       // payloads
  std::set<std::string> may_repeat_;  // of those
  std::set<std::string> skipped_;     // of those, as damaged
};

}  // namespace varve::test
