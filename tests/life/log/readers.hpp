// SPDX-License-Identifier: MIT OR Apache-2.0
// The readers in a log's life that keep their place themselves: one that stays open, and `follow`.
#pragma once

#include <format>

#include "base/text_coding.hpp"
#include "tests/life/log/now.hpp"

namespace varve::test {

class LogReaders {
 public:
  explicit LogReaders(LogNow& now) : now_(now) {}

  // A reader that stays open.
  void read() {
    if (!reader_) {
      reader_ =
          arena::LogReader::open(life_.disk, k_log, {.key_file = {}, .durable = life_.one_in(2)})
              .value_or(nullptr);
    }
    if (next_ < log_.first || next_ > log_.end || life_.one_in(4)) {
      next_ = log_.first + life_.below(log_.end - log_.first + 1);
    }
    for (std::uint64_t calls = 1 + life_.below(6); reader_ && calls != 0; --calls) {
      life_.tell(std::to_string(next_));
      const auto batch = reader_->read_batch(next_, life_.one_in(2) ? 1 : 1 + life_.below(8));
      if (!batch) {
        VARVE_RULE(model, !log_.healthy() || (went_back && batch.error().reason == "truncated"),
                   batch.error().text());
        reader_ = batch.error().reason == "truncated" ? nullptr : std::move(reader_);
        return;
      }
      const std::vector<std::uint64_t> lost = log_.visible_losses();
      VARVE_RULE(loss_is_told, !batch->empty() || std::ranges::count(lost, next_) == 0,
                 std::format("an open reader waits for the lost record {}", next_));
      VARVE_RULE(model, !batch->empty() || next_ == log_.end || !log_.healthy(),
                 std::format("an open reader waits for record {}", next_));
      for (const arena::NumberedRecord& record : *batch) {
        LogInspection(life_, log_, k_log)
            .check_meaning("an open reader", next_++, base::as_text(record.payload));
        went_back = false;
      }
    }
  }

  void follow() {
    if (life_.during("full disk")) {
      return;
    }
    if (!followed_ || *followed_ < log_.first) {
      std::ignore = life_.disk.erase("/cursor");
      followed_ = log_.first;
    }
    const Printed printed = life_.varve(
        {"follow", k_log, "--numbers", "--payload=hex", "--idle-exit=0", "--cursor-file=/cursor"});
    const bool told = printed.exit_code != 0 || !printed.err.empty();
    VARVE_RULE(model, !told || !log_.healthy(), printed.text());
    for (const Json& row : printed.json_lines()) {
      if (const auto number = number_at(row, "number")) {
        const auto payload = base::from_hex(text_at(row, "hex"));
        LogInspection(life_, log_, k_log)
            .check_meaning("follow", *number, base::as_text(payload.value()));
        VARVE_RULE(loss_is_told, told || *number <= *followed_, printed.text());
        followed_ = *number + 1;
      }
    }
    const std::vector<std::uint64_t> lost = log_.visible_losses();
    VARVE_RULE(loss_is_told, told || lost.empty() || lost.back() < *followed_, printed.text());
    if (!log_.healthy()) {
      forget_cursor();
    }
  }

  void forget_cursor() { followed_.reset(); }
  void close() { reader_.reset(); }

  bool went_back = false;  // since the open reader last returned a record

 private:
  LogNow& now_;
  ProductLife& life_ = now_.life;
  LogModel& log_ = now_.model;
  std::unique_ptr<arena::LogReader> reader_;
  std::uint64_t next_ = 0;                 // of reader_
  std::optional<std::uint64_t> followed_;  // the number after the last that `follow` printed
};

}  // namespace varve::test
