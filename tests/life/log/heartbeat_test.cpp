// SPDX-License-Identifier: MIT OR Apache-2.0
// A log whose records repeat: each order is followed by the same commit marker, and all orders have
// one length. After a restore, two histories therefore agree in every second record and in every
// offset, so that whatever recognises a history by one equal record or by a size is misled.
// Consumers come and go meanwhile, and must stay registered through restores and repairs.

#include <format>

#include "arena/log/consumer.hpp"
#include "base/text_coding.hpp"
#include "tests/life/life_plan.hpp"
#include "tests/life/life_repair.hpp"
#include "tests/life/log/now.hpp"

namespace varve::test {
namespace {

class HeartbeatLife final : public ProductLife {
 public:
  explicit HeartbeatLife(std::uint64_t seed)
      : ProductLife(seed), nightly_(*this, "arena", k_log, 1 + below(3)) {
    options_.environment = &environment;
    options_.threads = 1;
    options_.segment_bytes = 200 + below(1000);
    options_.standalone = true;
    append();
  }

  std::vector<Step> steps() override {
    const auto step = [this](void (HeartbeatLife::*run)()) { return std::bind_front(run, this); };
    return {{"append", 10, step(&HeartbeatLife::append)},
            {"backup", 7, step(&HeartbeatLife::back_up)},
            {"restore", 3, step(&HeartbeatLife::restore)},
            {"follow", 4, step(&HeartbeatLife::follow)},
            {"take", 4, step(&HeartbeatLife::take)},
            {"leave", 1, step(&HeartbeatLife::leave)},
            {"drop", 2, step(&HeartbeatLife::drop)},
            {"harm and repair", 4, step(&HeartbeatLife::harm_and_repair)}};
  }

  void check() override {
    VARVE_RULE(one_meaning, read(k_log) == records_, "the log's records are not the model's");
    nightly_.check_names();
  }

  std::string state() override { return std::format("{}\n{}", records_, read(k_log)); }

 private:
  using Records = std::map<std::uint64_t, std::string>;
  static constexpr std::string_view k_marker = "commit";
  static constexpr std::array k_consumers{"billing", "mailer"};

  Records read(const std::string& path) {
    Records records;
    const auto reader = must(arena::LogReader::open(disk, path), "opening a reader");
    for (std::uint64_t number = must(reader->first_number());
         const auto record = must(reader->read_number(number), "reading"); ++number) {
      records[number] = base::as_text(record->payload);
    }
    return records;
  }
  static std::set<std::string> orders_in(const Records& records) {
    std::set<std::string> orders;
    for (const auto& [number, payload] : records) {
      if (payload != k_marker) {
        orders.insert(payload);
      }
    }
    return orders;
  }
  std::unique_ptr<arena::Journal> open_writer() {
    return must(arena::Journal::open_or_create(disk, k_log, options_), "opening the writer");
  }

  void append() {
    std::vector<std::string> texts;
    for (std::uint64_t orders = 1 + below(4); orders != 0; --orders) {
      texts.push_back(std::format("order {:05}", ++orders_));
      texts.emplace_back(k_marker);
    }
    // One at a time, so that a segment can end between an order and its marker.
    const auto writer = open_writer();
    const std::uint64_t first = must(writer->numbers()).end;
    tell(std::format("{} from {}", texts.size(), first));
    for (std::uint64_t number = first; std::string& text : texts) {
      const base::ByteSpan payload = base::as_bytes(text);
      must(writer->append_numbered({&payload, 1}, arena::Durability::synced));
      records_[number++] = std::move(text);
    }
  }

  // Backups.

  bool is_in_a_backup(const std::string& order) const {
    return std::ranges::any_of(
        saved_, [&](const auto& one) { return orders_in(one.second).contains(order); });
  }
  void back_up() {
    const Printed night = nightly_.back_up(!during("damage"));
    VARVE_RULE(model, night.exit_code == 0 || during("damage"), night.text());
    std::erase_if(saved_, [&](const auto& one) { return !disk.identity_of(one.first); });
    if (night.exit_code == 0 && !during("damage")) {
      saved_[nightly_.verified().back()] = records_;
    } else if (night.exit_code == 0) {
      saved_[nightly_.verified().back()] = read(nightly_.store_in(nightly_.verified().back()));
    }
    for (const std::string& order : owed_) {
      VARVE_RULE(copy_is_honest, is_in_a_backup(order),
                 "the last copy of " + order + " was pruned\n" + night.text());
      note("last copy kept");
    }
    // The operator reviews and deletes the oldest of those that a loss has made pile up.
    if (saved_.size() > 4 && nightly_.precedes_loss(saved_.begin()->first)) {
      must(disk.erase(saved_.begin()->first));
      saved_.erase(saved_.begin());
      std::erase_if(owed_, [&](const std::string& order) { return !is_in_a_backup(order); });
    }
  }

  // The log has been replaced by one with these records. Returns what `info` says of it.
  Json become(Records records, const Printed& done) {
    const std::set<std::string> kept = orders_in(records);
    for (const std::string& order : orders_in(records_)) {
      // One that was dropped had been consumed, even if a restore has brought it back.
      if (is_in_a_backup(order) && !dropped_.contains(order)) {
        owed_.insert(order);
      }
    }
    std::erase_if(owed_, [&](const std::string& order) { return kept.contains(order); });
    if (records != records_) {
      nightly_.note_loss();
    }
    records_ = std::move(records);
    for (const std::string& name : disk.paths("/")) {
      if (name.starts_with("log.before-")) {
        std::ignore = disk.erase('/' + name);
      }
    }
    Json info = varve({"info", "--json", k_log}).json();
    for (const char* const name : k_consumers) {
      if (!json_at(info, std::string("detail.consumers.") + name).is_null()) {
        consumers_.insert(name);
      } else {
        VARVE_RULE(told_beforehand, !consumers_.contains(name),
                   std::format("the consumer {} is gone\n{}", name, done.text()));
      }
    }
    return info;
  }

  void restore() {
    if (saved_.empty()) {
      return;
    }
    const auto& [backup, records] = one_of(saved_);
    tell(backup);
    const Printed done = varve({"repair", k_log, "--restore", backup, "--yes", "--list"});
    VARVE_RULE(repair_works, done.exit_code == 1, done.text());
    if (done.says("is newer than the backup")) {
      note("newer consumer kept");
    }
    nightly_.note_loss();
    become(records, done);
    set_situation("a second history", true);
  }

  // Damage.

  void harm_and_repair() {
    append();  // which notes the durable end, so that each loss shows
    std::vector<std::string> segments = files_below(k_log);
    std::erase_if(segments, [](const std::string& path) {
      return !arena::segment_number(io::split_path(path).name) || path.contains("lost+found");
    });
    if (!damage(one_of(segments))) {
      return;
    }
    if (one_in(3)) {
      back_up();
    }
    const RepairRun run =
        run_repair(*this, {k_log, saved_.empty() ? "" : LifeBackups::k_directory});
    VARVE_RULE(repair_works, run.end != RepairRun::End::refused, run.printed.text());
    Records now = read(k_log);
    // A drop may be undone, but its records return under their own numbers.
    const bool has_all = std::ranges::includes(now, records_);
    VARVE_RULE(loss_is_told, has_all || !run.claims_no_harm(), run.printed.text());
    Records foreign = now;
    std::erase_if(foreign, [&, own = orders_in(records_)](const auto& one) {
      return one.second == k_marker || own.contains(one.second) || dropped_.contains(one.second);
    });
    VARVE_RULE(one_meaning, foreign.empty() || run.takes_unproven() || run.is_by("restore"),
               std::format("{} of another history have returned\n{}", foreign, run.printed.text()));
    if (!run.claims_no_harm()) {
      nightly_.note_loss();
      forget_cursor();
    }
    const Json info = become(std::move(now), run.printed);
    if (run.is_by("fill")) {
      check_places(info, foreign, run.printed);
    }
    set_situation("damage", false);
    nightly_.end_damage();
  }

  // `foreign` are the orders of another history that an unproven fill has brought.
  void check_places(const Json& info, const Records& foreign, const Printed& done) {
    for (const std::string& name : consumers_) {
      const std::uint64_t place =
          number_at(info, "detail.consumers." + name + ".place").value_or(0);
      for (const auto& [number, order] : foreign) {
        VARVE_RULE(told_beforehand, number >= place || taken_[name].contains(order),
                   std::format("{} skips {}\n{}", name, order, done.text()));
      }
      if (!foreign.empty() && done.says("first unproven record")) {
        note("consumer before an unproven fill");
      }
    }
  }

  // Readers.

  void forget_cursor() {
    std::ignore = disk.erase("/cursor");
    followed_.clear();
  }
  // It remembers its last record, and the last before it that did not repeat an earlier one.
  void follow() {
    const auto is_order = [](const auto& one) { return one.second != k_marker; };
    const auto order = std::find_if(followed_.rbegin(), followed_.rend(), is_order);
    if (order == followed_.rend() || records_.empty() || order->first < records_.begin()->first) {
      forget_cursor();
    }
    const auto is_there = [&](const auto& one) {
      return one.first < records_.begin()->first ||
             (records_.contains(one.first) && records_.at(one.first) == one.second);
    };
    const bool continues = std::ranges::all_of(followed_, is_there);
    const Printed printed = varve(
        {"follow", k_log, "--numbers", "--payload=hex", "--idle-exit=0", "--cursor-file=/cursor"});
    if (!continues) {
      VARVE_RULE(loss_is_told, printed.exit_code != 0 && printed.out.empty(), printed.text());
      note(records_.contains(followed_.rbegin()->first) ? "restore behind an equal record"
                                                        : "restore noticed");
      return forget_cursor();
    }
    Records got;
    for (const Json& row : printed.json_lines()) {
      got[number_at(row, "number").value()] =
          base::as_text(base::from_hex(text_at(row, "hex")).value());
    }
    const auto next =
        followed_.empty() ? records_.begin() : records_.upper_bound(followed_.rbegin()->first);
    if (printed.exit_code != 0 && during("a second history")) {
      return forget_cursor();  // a restore has undone a drop or a repair that it had seen
    }
    VARVE_RULE(model, printed.exit_code == 0 && got == Records(next, records_.end()),
               printed.text());
    followed_.merge(got);
    set_situation("a second history", false);
  }

  Result<void> take_all(const std::string& name) {
    VARVE_ASSIGN(const auto consumer, arena::Consumer::open(disk, k_log, name));
    consumers_.insert(name);
    VARVE_ASSIGN(const auto batch, consumer->read_batch(records_.size() + 1));
    for (const arena::NumberedRecord& record : batch) {
      taken_[name].emplace(base::as_text(record.payload));
    }
    return consumer->commit();
  }
  void take() {
    const std::string name = one_of(k_consumers);
    tell(name);
    if (const auto done = take_all(name); !done) {
      const auto rewind = Printed{{}, 0, "", done.error().text()}.advised("recover");
      VARVE_RULE(repair_works, rewind && varve(*rewind).exit_code == 0, done.error().text());
      must(take_all(name), "taking after a rewind");
    }
    VARVE_RULE(told_beforehand, std::ranges::includes(taken_[name], orders_in(records_)),
               name + " has skipped an order");
  }
  void leave() {
    if (!consumers_.empty()) {
      const std::string name = one_of(consumers_);
      const Printed done = varve({"recover", "--remove-consumer=" + name, k_log});
      VARVE_RULE(model, done.exit_code == 0, done.text());
      consumers_.erase(name);
    }
  }
  void drop() {
    for (std::uint64_t count = must(open_writer()->drop_consumed()).dropped; count != 0; --count) {
      const auto [number, payload] = *records_.begin();
      for (const std::string& name : consumers_) {
        VARVE_RULE(told_beforehand, payload == k_marker || taken_[name].contains(payload),
                   std::format("{} is dropped, although {} has not taken it", payload, name));
      }
      dropped_.insert(payload);
      records_.erase(number);
    }
  }

  arena::JournalOptions options_;
  LifeBackups nightly_;
  std::uint64_t orders_ = 0;
  Records records_;
  std::set<std::string> dropped_;
  std::map<std::string, Records> saved_;  // by the directory of a verified backup
  std::set<std::string> owed_;            // the lost orders that a backup has
  Records followed_;
  std::set<std::string> consumers_;                     // that are registered
  std::map<std::string, std::set<std::string>> taken_;  // by consumer
};

LifePlan heartbeat_plan() {
  return {.name = "log with repeated records",
          .make = [](std::uint64_t seed) { return std::make_unique<HeartbeatLife>(seed); },
          .seeds = 16,
          .steps = 60,
          .also = {"restore behind an equal record", "last copy kept", "newer consumer kept",
                   "repair by fill during a second history", "harmless repair",
                   "pruning after a repair without a loss"}};
}
const LifeRegistration k_heartbeat_life(heartbeat_plan());

TEST(LogLife, KeepsTheRulesWhileRecordsRepeat) { run_lives(heartbeat_plan()); }

}  // namespace
}  // namespace varve::test
