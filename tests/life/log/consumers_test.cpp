// SPDX-License-Identifier: MIT OR Apache-2.0
// Consumers of a bare log come and go, while its writer appends, truncates, drops and crashes. The
// model knows each consumer's next batch exactly. life_test.cpp adds damage and repairs.
#include <format>

#include "tests/life/life_plan.hpp"
#include "tests/life/log/mishaps.hpp"

namespace varve::test {
namespace {

class ConsumersLife final : public ProductLife {
 public:
  explicit ConsumersLife(std::uint64_t seed) : ProductLife(seed) {
    users_.consumer.is_used = true;
    users_.consumer.exists = false;
  }

  std::vector<Step> steps() override {
    return {{"append", 20, [this] { writer_.append(); }},
            {"truncate", 2, [this] { writer_.truncate(); }},
            {"arrive", 6, [this] { arrive(); }},
            {"take", 16, [this] { take(); }},
            {"leave", 3, [this] { leave(); }},
            {"drop", 8, [this] { drop_taken(); }},
            {"crash", 3, [this] { crash_writer(); }}};
  }

  void check() override {
    const Json info = varve({"info", "--json", k_log}).json();
    for (const char* const name : k_names) {
      VARVE_RULE(model,
                 json_at(info, std::string("detail.consumers.") + name).is_null() !=
                     guests_.contains(name),
                 info.text());
    }
  }

 private:
  static constexpr std::array k_names{"audit", "index", "push"};

  struct Guest {
    std::unique_ptr<arena::Consumer> handle;
    std::uint64_t next_serial = 0;   // it is owed the payloads from this one on
    std::uint64_t forced_drops = 0;  // of the log, when it last read
  };

  // Unlike a record's number, this is never used again.
  static std::uint64_t serial_of(const std::string& payload) {
    return std::stoull(payload.substr(1));
  }
  std::uint64_t first_owed(const Guest& guest) const {
    std::uint64_t number = log_.first;
    while (number < log_.end && serial_of(log_.records.at(number)) < guest.next_serial) {
      ++number;
    }
    return number;
  }
  bool may_be_overtaken(const Guest& guest) const {
    return guest.forced_drops != writer_.forced_drops;
  }

  // The start applies only to a consumer that is new.
  Result<std::unique_ptr<arena::Consumer>> open_guest(const std::string& name, bool at_end) {
    tell(name + (at_end ? " at the end" : ""));
    return at_end ? arena::Consumer::open_at_end(disk, k_log, name)
                  : arena::Consumer::open(disk, k_log, name);
  }

  void arrive() {
    const std::string name = one_of(k_names);
    if (guests_.contains(name) || !writer_.open_writer()) {
      return;
    }
    const bool at_end = one_in(2);
    const bool is_owed_nothing = at_end || log_.first == log_.end;
    guests_[name] = {
        must(open_guest(name, at_end)),
        is_owed_nothing ? writer_.payloads_made + 1 : serial_of(log_.records.at(log_.first)),
        writer_.forced_drops};
    if (at_end) {
      note(log_.durable_end < log_.end ? "start after unsynced records" : "start at the end");
      log_.durable_end = log_.end;
    }
  }

  void take() {
    if (guests_.empty() || !writer_.open_writer()) {
      return;
    }
    auto& [name, guest] = one_of(guests_);
    const std::uint64_t limit = 1 + below(12);
    const auto batch = read_as(name, guest, limit);
    if (!batch) {
      VARVE_RULE(model, batch.error().reason == "consumer-place" && may_be_overtaken(guest),
                 batch.error().text());
      note("overtaken consumer removed");
      return remove_by_command(name);
    }
    guest.forced_drops = writer_.forced_drops;
    std::vector<std::string> owed;
    for (std::uint64_t number = first_owed(guest); number < log_.end && owed.size() < limit;) {
      owed.push_back(log_.records.at(number++));
    }
    VARVE_RULE(model, *batch == owed,
               std::format("{} records instead of the next {}", batch->size(), owed.size()));
    if (owed.empty()) {
      return;
    }
    const std::uint64_t first = guest.handle->place();
    log_.durable_end = std::max(log_.durable_end, first + owed.size());
    if (one_in(2) && log_.end - log_.first <= 30) {  // a longer log would be dropped instead
      writer_.append();
      drop_taken();
      note(owed.size() < limit ? "retry of a short batch after an append" : "retry");
      VARVE_RULE(one_meaning, must(read_as(name, guest, limit)) == owed,
                 "a retry gets another batch");
    }
    const std::uint64_t last = one_in(3) ? below(owed.size()) : owed.size() - 1;
    must(guest.handle->commit(first + last));
    guest.next_serial = serial_of(owed[last]) + 1;
    if (one_in(4)) {
      guest.handle.reset();
    }
  }
  Result<std::vector<std::string>> read_as(const std::string& name, Guest& guest,
                                           std::uint64_t limit) {
    if (!guest.handle) {
      VARVE_ASSIGN(guest.handle, open_guest(name, one_in(2)));
    }
    VARVE_ASSIGN(const auto batch, guest.handle->read_batch(limit));
    return payloads_in(batch);
  }

  void leave() {
    if (guests_.empty()) {
      return;
    }
    const std::string name = one_of(guests_).first;
    auto& handle = guests_.at(name).handle;
    if (handle && one_in(2)) {
      must(handle->remove());
      guests_.erase(name);
      return note("consumer removes itself");
    }
    if (handle) {
      const Printed refused = varve({"recover", "--remove-consumer=" + name, k_log});
      VARVE_RULE(model, refused.exit_code != 0 && refused.says("has this consumer open"),
                 refused.text());
      handle.reset();
    }
    remove_by_command(name);
    note("consumer removed");
  }
  void remove_by_command(const std::string& name) {
    const Printed done = varve({"recover", "--remove-consumer=" + name, k_log});
    VARVE_RULE(model, done.exit_code == 0, done.text());
    guests_.erase(guests_.find(name));
  }

  // The slowest of the present consumers decides, and one that has left no longer counts.
  void drop_taken() {
    if (!writer_.open_writer()) {
      return;
    }
    std::uint64_t taken_end = guests_.empty() ? log_.first : log_.end;
    bool may_be_refused = false;
    for (const auto& [name, guest] : guests_) {
      taken_end = std::min(taken_end, first_owed(guest));
      may_be_refused = may_be_refused || may_be_overtaken(guest);
    }
    const arena::ConsumedRecords consumed = must(writer_.journal->drop_consumed());
    VARVE_RULE(model,
               consumed.obstacle ? may_be_refused && consumed.dropped == 0
                                 : log_.first + consumed.dropped == taken_end,
               std::format("{} records dropped from {}, although all consumers are at {}",
                           consumed.dropped, log_.first, taken_end));
    log_.first += consumed.dropped;
    log_.generation =
        arena::valid_generation_name(now_.pointer()) ? now_.pointer() : log_.generation;
  }

  void crash_writer() {
    const bool power_fails = one_in(2);
    for (auto& [name, guest] : guests_) {
      guest.handle = power_fails ? nullptr : std::move(guest.handle);
    }
    mishaps_.cut_off(power_fails, [this] { one_in(3) ? writer_.truncate() : writer_.append(); });
  }

  LogUsers users_{*this};
  LogNow& now_ = users_.now;
  LogModel& log_ = now_.model;
  LogWriter& writer_ = users_.writer;
  LogMishaps mishaps_{users_};
  std::map<std::string, Guest> guests_;
};

LifePlan consumers_plan() {
  return {.name = "log with consumers",
          .make = [](std::uint64_t seed) { return std::make_unique<ConsumersLife>(seed); },
          .seeds = 32,
          .steps = 100,
          .also = {"start at the end", "start after unsynced records",
                   "retry of a short batch after an append", "consumer removes itself",
                   "consumer removed", "overtaken consumer removed", "power failure"}};
}
const LifeRegistration k_consumers_life(consumers_plan());

TEST(LogLife, KeepsThemWhileConsumersComeAndGo) { run_lives(consumers_plan()); }

}  // namespace
}  // namespace varve::test
