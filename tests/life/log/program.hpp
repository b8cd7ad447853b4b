// SPDX-License-Identifier: MIT OR Apache-2.0
// The programs that use a bare log during its life: a writer, readers and a consumer.
#pragma once

#include "base/text_coding.hpp"
#include "tests/life/log/model.hpp"
#include "varve/arena_consumer.hpp"

namespace varve::test {

inline const std::string k_log = "/log";

class LogProgram : public ProductLife {
 public:
  explicit LogProgram(std::uint64_t seed) : ProductLife(seed) {
    options_.environment = &environment;
    options_.threads = 1;
    options_.zero_ahead_bytes = below(2) * 1024;
    options_.segment_bytes = 400 + below(1600);
    options_.standalone = one_in(3);
    options_.keep_valid_prefix = options_.standalone || one_in(2);
    options_.lazy_drop = options_.standalone || one_in(2);
    options_.without_holes = options_.standalone || !one_in(6);
    has_consumer_ = one_in(2);
    set_situation("standalone", options_.standalone);
    tell(options_.standalone ? "standalone," : "");
    tell(fmt::format("segments of {}, keep_valid_prefix {}, lazy_drop {}, without_holes {}",
                     *options_.segment_bytes, options_.keep_valid_prefix, options_.lazy_drop,
                     options_.without_holes));
    writer_ = must(arena::Journal::open_or_create(disk, k_log, options_));
  }

 protected:
  // Whether a call of the writer may fail without a fault of the library.
  bool may_fail() { return !log_.healthy() || during("full disk") || is_failing(); }
  bool is_failing() { return disk.died() || refuses_sync_; }
  // A crash may have taken the reserve, which is not synced, and anyone may delete it.
  bool is_out_of_space() const { return may_lack_reserve_ && during("full disk"); }
  template <class T>
  bool succeeded(const Result<T>& result) {
    if (!result) {
      tell("(" + result.error().reason + ")");
      VARVE_RULE(model, may_fail(), result.error().text());
    }
    return result.has_value();
  }
  void lose_writer() {
    writer_.reset();
    log_.crashed = true;
  }

  std::string live_directory() const {
    return log_.generation.empty() ? k_log : k_log + '/' + log_.generation;
  }
  std::string pointer() { return readable_bytes(disk, k_log + "/CURRENT"); }
  bool has_sparse_segment() {
    return std::ranges::any_of(files_below(k_log), [&](const std::string& file) {
      return arena::segment_number(io::split_path(file).name) &&
             disk.identity_of(file).value_or(io::FileIdentity()).size_bytes > 1 << 20;
    });
  }
  std::string segments_in(const std::string& directory) {
    std::string bytes;
    for (const std::string& name : disk.paths(directory)) {
      bytes += arena::segment_number(name) ? readable_bytes(disk, directory + '/' + name) : "";
    }
    return bytes;
  }
  // Dropped records count as hurt only if they were stored until now.
  void find_hurt(const std::string& before = {}) {
    const std::string bytes = segments_in(live_directory());
    for (const auto& [number, payload] : log_.records) {
      if (contains_frame(bytes, payload)) {
        log_.hurt.erase(number);
      } else if (number >= log_.first || contains_frame(before, payload)) {
        log_.hurt.insert(number);
      }
    }
  }

  // The next record gets this number, although the model had later ones.
  void accept_end(std::uint64_t end, bool told) {
    VARVE_RULE(one_meaning, end <= log_.end, fmt::format("the log ends at record {}", end));
    for (std::uint64_t number = std::max(end, log_.first); number < log_.durable_end; ++number) {
      VARVE_RULE(model, log_.damages != 0, fmt::format("the durable record {} is gone", number));
      VARVE_RULE(told_beforehand, told || number >= log_.noted_end,
                 fmt::format("the number {} is used again without a word", number));
      VARVE_RULE(repair_works, log_.hurt.contains(number) || options_.keep_valid_prefix,
                 fmt::format("the intact record {} is gone", number));
      note("number used again");
    }
    if (end < log_.end) {
      // Readers have to start again after numbers were given back.
      reader_.reset();
      forget_cursor();
    }
    log_.cut_at(end);
  }

  bool open_writer() {
    if (writer_) {
      return true;
    }
    arena::JournalOptions options = options_;
    const bool relies_on_stored_choice = options.standalone && one_in(2);
    if (relies_on_stored_choice) {
      options.standalone = options.keep_valid_prefix = false;
      options.lazy_drop = options.without_holes = false;
    }
    auto opened = draining(arena::Journal::open(disk, k_log, options));
    VARVE_RULE(model, !relies_on_stored_choice || !has_sparse_segment(),
               "a standalone log has holes");
    if (!succeeded(opened) || (*opened)->opening().frames_behind_end) {
      VARVE_RULE(model, may_fail(), "frames behind the end of a healthy log");
      after_refusal();
      return false;
    }
    const bool told =
        text_at((*opened)->opening().written.detail, "warning").contains("used again");
    const auto numbers = (*opened)->numbers();
    if (!succeeded(numbers)) {
      log_.noted_end = told ? 0 : log_.noted_end;
      after_refusal();
      return false;
    }
    accept_end(numbers->end, told);
    log_.crashed = false;
    may_lack_note_ = is_out_of_space();
    may_lack_reserve_ = may_lack_reserve_ && during("full disk");
    writer_ = *std::move(opened);
    return true;
  }
  void after_refusal() {
    note("writer refused");
    if (!disk.died() && log_.damages != 0) {
      find_hurt();
    }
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
    for (std::uint64_t count = 1 + below(4); count != 0; --count) {
      std::string payload = fmt::format("#{}#", ++payloads_);
      for (std::uint64_t size = 8 + below(one_in(12) ? 1400 : 200); size != 0; --size) {
        payload += static_cast<char>('0' + below(75));
      }
      payloads.push_back(base::as_bytes(log_.records[log_.end++] = std::move(payload)));
    }
    const bool durable = !one_in(5);
    tell(fmt::format("{} to {}{}", first, log_.end - 1, durable ? "" : " unsynced"));
    const auto appended = writer_->append_numbered(
        payloads, durable ? arena::Durability::synced : arena::Durability::written);
    if (!succeeded(appended)) {
      note("append refused");
      return writer_->poisoned() || disk.died() ? lose_writer() : log_.cut_at(first);
    }
    VARVE_RULE(one_meaning, *appended == first, fmt::format("appended as {}", *appended));
    log_.durable_end = durable ? log_.end : log_.durable_end;
    if (log_.damages != 0) {
      find_hurt();  // the file may have been removed under the writer
    } else if (durable && options_.keep_valid_prefix && !may_lack_note_ && !during("full disk") &&
               !disk.died()) {
      log_.noted_end = log_.end;
    }
  }

  // Runs a drop or a truncation. `took_effect` is called once the disk can be read again.
  void trim(const std::function<Result<void>()>& call,
            const std::function<void(bool succeeded, bool replaced)>& took_effect) {
    const bool done = succeeded(call());
    settle_ = [this, done, took_effect] {
      const std::string now = pointer();
      const bool replaced = now != log_.generation && arena::valid_generation_name(now) &&
                            disk.identity_of(k_log + '/' + now + "/seg_0.bin");
      log_.generation = replaced ? now : log_.generation;
      took_effect(done, replaced);
      if (!done) {
        disk.settle();  // else a later power failure could still undo it
      }
    };
    if (!done && (writer_->poisoned() || disk.died() || !writer_->numbers())) {
      lose_writer();
    }
    if (!in_crash_) {
      std::exchange(settle_, nullptr)();
    }
  }

  void drop() {
    if (!open_writer()) {
      return;
    }
    if (has_consumer_ && !one_in(3) && log_.end - log_.first <= 30) {
      return drop_consumed();
    }
    drop_before(log_.first + (one_in(6) ? 0 : below(log_.end - log_.first + 1)));
  }
  void drop_before(std::uint64_t number) {
    tell(fmt::format("before {}", number));
    may_lose_place_ = may_lose_place_ || number > log_.first;
    ++forced_drops_;
    const bool overtakes = consumer_ && log_.healthy() && first_untaken() < number;
    trim([&] { return dropping(writer_->drop_before_number(number)); },
         [this, number, overtakes](bool done, bool replaced) {
           const auto reader = arena::LogReader::open(disk, k_log);
           // If the outcome cannot be read, the records are no longer due.
           if (done || !reader || must((*reader)->first_number()) == number) {
             log_.first = number;
           }
           log_.durable_first = done ? number : log_.durable_first;
           is_overtaken_ = is_overtaken_ || (done && overtakes);
           forget_removed(replaced);
         });
  }
  void forget_removed(bool replaced) {
    if (replaced) {
      const std::uint64_t base = arena::first_record_number(log_.generation);
      log_.records.erase(log_.records.begin(), log_.records.lower_bound(base));
      log_.hurt.erase(log_.hurt.begin(), log_.hurt.lower_bound(base));
    }
  }
  // A full disk stops nothing that an outbox needs to drain.
  template <class T>
  Result<T> draining(Result<T> result) {
    VARVE_RULE(model, result || !log_.healthy() || is_failing() || is_out_of_space(),
               result.error().text());
    return result;
  }
  // Once first_record has its block, a drop does not even need the reserve.
  template <class T>
  Result<T> dropping(Result<T> result) {
    const auto start = disk.identity_of(k_log + "/first_record");
    VARVE_RULE(model, result || !log_.healthy() || is_failing() || !start || start->size_bytes == 0,
               result.error().text());
    return draining(std::move(result));
  }

  void drop_consumed() {
    tell("what was consumed");
    trim(
        [&]() -> Result<void> {
          VARVE_TRY(dropping(writer_->drop_consumed()));
          return {};
        },
        [this](bool, bool replaced) {
          const auto reader = arena::LogReader::open(disk, k_log);
          // If the outcome cannot be read, the records that were taken are no longer due.
          const std::uint64_t first = reader    ? must((*reader)->first_number())
                                      : writer_ ? must(writer_->numbers()).first
                                                : std::min(first_untaken(), log_.end);
          require_taken_before(first, "dropped");
          if (first > log_.first) {
            note("consumed records dropped");
            log_.first = first;
          }
          forget_removed(replaced);
        });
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
    VARVE_RULE(told_beforehand, first_untaken() >= end,
               fmt::format("record {} is {}, although the consumer has not taken it",
                           first_untaken(), what));
  }
  // After this, the model cannot say whether the consumer continues or needs a rewind.
  void doubt_place() {
    may_lose_place_ = true;
    is_overtaken_ = false;
  }

  static std::vector<std::string> payloads_in(std::span<const arena::NumberedRecord> batch) {
    std::vector<std::string> payloads;
    for (const arena::NumberedRecord& record : batch) {
      payloads.emplace_back(base::as_text(record.payload));
    }
    return payloads;
  }
  // A batch is full unless the log ends or is damaged, and a retry returns it again.
  Result<std::span<const arena::NumberedRecord>> read_and_retry(std::size_t limit) {
    VARVE_ASSIGN(const auto first, consumer_->read_batch(limit));
    const std::vector<std::string> payloads = payloads_in(first);
    VARVE_RULE(model,
               first.size() == limit || consumer_->place() + first.size() == log_.end ||
                   !log_.healthy() || is_failing(),
               fmt::format("a batch has only {} of {} records", first.size(), limit));
    VARVE_ASSIGN(const auto again, consumer_->read_batch(limit));
    VARVE_RULE(one_meaning, payloads_in(again) == payloads, "a retry gets another batch");
    return again;
  }

  void consume() {
    if (!has_consumer_) {
      return;
    }
    if (!consumer_) {
      auto opened = arena::Consumer::open(disk, k_log, "mail");
      if (!opened) {
        return help_consumer(opened.error());
      }
      consumer_ = *std::move(opened);
    }
    const auto batch = read_and_retry(1 + below(12));
    if (!batch) {
      return help_consumer(batch.error());
    }
    tell(fmt::format("{} from {}", batch->size(), consumer_->place()));
    VARVE_RULE(told_beforehand, !is_overtaken_,
               "the consumer is not told of a drop past its place");
    may_lose_place_ = may_lose_place_ && log_.damages != 0;
    require_taken_before(batch->empty() && log_.healthy() ? log_.end : consumer_->place(),
                         "passed");
    for (const arena::NumberedRecord& record : *batch) {
      const std::string payload(base::as_text(record.payload));
      LogInspection(*this, log_, k_log).check_meaning("the consumer", record.number, payload);
      VARVE_RULE(told_beforehand, taken_.insert(payload).second || may_repeat_.contains(payload),
                 fmt::format("the consumer gets record {} again", record.number));
      log_.durable_end = std::max(log_.durable_end, record.number + 1);
    }
    if (!draining(consumer_->commit())) {
      may_repeat_ = taken_;
    }
    if (one_in(8)) {
      consumer_.reset();
    }
  }
  // Passes damage, or runs the one command that the error names.
  void help_consumer(const Error& error) {
    tell("(" + error.reason + ")");
    if (disk.died()) {
      return;
    }
    if (const auto rewind = Printed{{}, 0, "", error.text()}.advised("recover");
        rewind && error.reason == "consumer-place") {
      VARVE_RULE(model, may_lose_place_, error.text());
      doubt_place();
      const Printed done = varve(*rewind);
      VARVE_RULE(repair_works, done.exit_code == 0 || may_fail(), done.text());
      note("consumer rewound");
      may_repeat_ = taken_;
      return;
    }
    VARVE_RULE(model, !log_.healthy() || (during("full disk") && !consumer_), error.text());
    if (const auto skipped = consumer_ ? consumer_->skip_damage() : std::unexpected(error)) {
      note("consumer skips damage");
      for (std::uint64_t number = skipped->first; number < skipped->end; ++number) {
        taken_.insert(log_.records.at(number));
      }
    }
  }

  // `recover` refuses a log with an unreadable place, and names the command that comes first.
  Printed after_rewind(const Printed::Command& command) {
    const Printed printed = varve(command);
    const auto rewind = printed.advised("recover", {"--rewind-consumer=mail"});
    if (printed.exit_code == 0 || !rewind) {
      return printed;
    }
    const Printed done = varve(*rewind);
    VARVE_RULE(repair_works, done.exit_code == 0, printed.text() + '\n' + done.text());
    may_repeat_ = taken_;
    return varve(command);
  }

  void truncate() {
    if (!open_writer()) {
      return;
    }
    const bool restarts = one_in(4) || log_.end == log_.first;
    const std::uint64_t end =
        restarts ? log_.end - std::min<std::uint64_t>(log_.end, 10) + below(20)
                 : log_.end - below(std::min<std::uint64_t>(log_.end - log_.first, 8));
    cut_log(restarts, end);
  }
  void cut_log(bool restarts, std::uint64_t end) {
    tell(fmt::format("{} at {}", restarts ? "restart" : "end", end));
    if (restarts) {
      doubt_place();
      ++forced_drops_;
    }
    // A second log that keeps a reader's place is restarted for each batch.
    trim(
        [&] {
          return restarts ? draining(writer_->restart_at(end)) : writer_->truncate_after(end - 1);
        },
        [this, restarts, end](bool, bool replaced) {
          if (replaced) {
            log_.cut_at(restarts ? 0 : end);
            log_.first = restarts ? end : log_.first;
            log_.end = log_.durable_end = end;
            went_back_ = true;
            forget_cursor();
          }
        });
  }

  void close() {
    if (writer_ && one_in(2) && succeeded(writer_->close())) {
      log_.durable_end = log_.end;
    }
    writer_.reset();
  }

  // A reader that stays open.
  void read() {
    if (!reader_) {
      reader_ = arena::LogReader::open(disk, k_log, {.key_file = {}, .durable = one_in(2)})
                    .value_or(nullptr);
    }
    if (next_ < log_.first || next_ > log_.end || one_in(4)) {
      next_ = log_.first + below(log_.end - log_.first + 1);
    }
    for (std::uint64_t calls = 1 + below(6); reader_ && calls != 0; --calls) {
      tell(std::to_string(next_));
      const auto batch = reader_->read_batch(next_, one_in(2) ? 1 : 1 + below(8));
      if (!batch) {
        VARVE_RULE(model, !log_.healthy() || (went_back_ && batch.error().reason == "truncated"),
                   batch.error().text());
        reader_ = batch.error().reason == "truncated" ? nullptr : std::move(reader_);
        return;
      }
      const std::vector<std::uint64_t> lost = log_.visible_losses();
      VARVE_RULE(loss_is_told, !batch->empty() || std::ranges::count(lost, next_) == 0,
                 fmt::format("an open reader waits for the lost record {}", next_));
      VARVE_RULE(model, !batch->empty() || next_ == log_.end || !log_.healthy(),
                 fmt::format("an open reader waits for record {}", next_));
      for (const arena::NumberedRecord& record : *batch) {
        LogInspection(*this, log_, k_log)
            .check_meaning("an open reader", next_++, base::as_text(record.payload));
        went_back_ = false;
      }
    }
  }

  void forget_cursor() { followed_.reset(); }
  void follow() {
    if (during("full disk")) {
      return;
    }
    if (!followed_ || *followed_ < log_.first) {
      std::ignore = disk.erase("/cursor");
      followed_ = log_.first;
    }
    const Printed printed = varve(
        {"follow", k_log, "--numbers", "--payload=hex", "--idle-exit=0", "--cursor-file=/cursor"});
    const bool told = printed.exit_code != 0 || !printed.err.empty();
    VARVE_RULE(model, !told || !log_.healthy(), printed.text());
    for (const Json& row : printed.json_lines()) {
      if (const auto number = number_at(row, "number")) {
        const auto payload = base::from_hex(text_at(row, "hex"));
        LogInspection(*this, log_, k_log)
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

  arena::JournalOptions options_;
  LogModel log_;
  std::unique_ptr<arena::Journal> writer_;
  std::unique_ptr<arena::LogReader> reader_;
  std::uint64_t next_ = 0;                 // of reader_
  bool went_back_ = false;                 // since reader_ last returned a record
  std::optional<std::uint64_t> followed_;  // the number after the last that `follow` printed
  bool has_consumer_ = false;
  std::unique_ptr<arena::Consumer> consumer_;
  std::set<std::string> taken_;       // payloads
  std::set<std::string> may_repeat_;  // of those, as was announced
  bool may_lose_place_ = false;       // since the consumer last read
  bool is_overtaken_ = false;         // by a drop, so that it must fail
  std::uint64_t forced_drops_ = 0;    // attempts to remove records, taken or not
  std::uint64_t payloads_ = 0;
  bool may_lack_reserve_ = false;
  bool may_lack_note_ = false;  // the writer may have found no space for committed_end
  bool refuses_sync_ = false;
  bool in_crash_ = false;
  std::function<void()> settle_;  // learns the outcome of a trim
};

}  // namespace varve::test
