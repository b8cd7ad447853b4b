// SPDX-License-Identifier: MIT OR Apache-2.0
// A bare log lives through damage, crashes, a full disk, backups and repairs. Its writer, readers
// and consumer use it meanwhile, mishaps.hpp harms it, and model.hpp checks it after each step.

#include <format>

#include "base/format.hpp"
#include "tests/life/life_plan.hpp"
#include "tests/life/log/coincidences.hpp"

namespace varve::test {
namespace {

class LogLife final : public ProductLife {
 public:
  enum class Kind : std::uint8_t { usual, divisible_batches, coincidence };

  LogLife(std::uint64_t seed, Kind kind)
      : ProductLife(seed), seed_(seed), is_coincidence_(kind == Kind::coincidence) {
    now_.appends_atomically = kind != Kind::divisible_batches;
  }

  std::vector<Step> steps() override {
    if (is_coincidence_) {
      return {coincidences_.step_for(seed_)};
    }
    return {{"append", 30, [this] { writer_.append(); }},
            {"drop", 9, [this] { writer_.drop(); }},
            {"truncate", 3, [this] { writer_.truncate(); }},
            {"close", 5, [this] { writer_.close(); }},
            {"read", 6, [this] { readers_.read(); }},
            {"consume", 8, [this] { consumer_.consume(); }},
            {"follow", 2, [this] { readers_.follow(); }},
            {"harm", 9, [this] { log_.damages >= 3 ? operator_.repair() : mishaps_.harm(); }},
            {"crash", 4, [this] { mishaps_.cut_off(); }},
            {"fill or free", 3, [this] { mishaps_.fill_or_free(); }},
            {"refuse a sync", 1, [this] { mishaps_.refuse_directory_sync(); }},
            {"trouble the consumer", 2, [this] { mishaps_.trouble_consumer(); }},
            {"backup", 5, [this] { keeper_.backup(); }},
            {"restore", 1, [this] { keeper_.restore(); }},
            {"repair", 10, [this] { operator_.repair(); }}};
  }

  void check() override {
    set_situation("damage", log_.damages != 0);
    set_situation("lost records", !log_.visible_losses().empty());
    set_situation("crash", log_.crashed);
    LogInspection(*this, log_, k_log).run();
    now_.nightly.check_names();
  }

  void finish() override {
    operator_.repair();
    check();
  }

  std::string state() override {
    std::string text =
        std::format("records {} to {}, durable to {}, noted to {}, hurt: {}\n", log_.first,
                    log_.end, log_.durable_end, log_.noted_end, base::join(log_.hurt, " "));
    for (const std::string& file : files_below(k_log)) {
      text += std::format("{} ({}) ", file, must(disk.identity_of(file)).size_bytes);
      if (arena::segment_number(io::split_path(file).name)) {
        text += std::format("[seqs {}] ", base::join(seqs_in(readable_bytes(disk, file)), " "));
      }
    }
    return text;
  }

 private:
  const std::uint64_t seed_;
  const bool is_coincidence_;
  LogUsers users_{*this};
  LogNow& now_ = users_.now;
  LogModel& log_ = now_.model;
  LogReaders& readers_ = users_.readers;
  LogConsumer& consumer_ = users_.consumer;
  LogWriter& writer_ = users_.writer;
  LogMishaps mishaps_{users_};
  LogKeeper keeper_{users_};
  LogOperator operator_{users_, keeper_};
  LogCoincidences coincidences_{users_, mishaps_, keeper_, operator_};
};

LifePlan log_life_plan() {
  return {
      .name = "log",
      .make =
          [](std::uint64_t seed) { return std::make_unique<LogLife>(seed, LogLife::Kind::usual); },
      .seeds = 180,
      .steps = 100};
}
const LifeRegistration k_log_life(log_life_plan());

// Here a segment can end inside a batch, and no seq is a mark. Only a standalone log differs.
LifePlan divisible_batches_plan() {
  return {.name = "log with divisible batches",
          .make =
              [](std::uint64_t seed) {
                return std::make_unique<LogLife>(seed, LogLife::Kind::divisible_batches);
              },
          .seeds = 20,
          .steps = 100};
}
const LifeRegistration k_divisible_batches_life(divisible_batches_plan());

LifePlan coincidences_plan() {
  return {.name = "log with a coincidence",
          .make =
              [](std::uint64_t seed) {
                return std::make_unique<LogLife>(seed, LogLife::Kind::coincidence);
              },
          .seeds = 136,
          .steps = 1,
          .also = {"torn without a manifest", "records filled", "busy backup"}};
}
const LifeRegistration k_coincidences_life(coincidences_plan());

TEST(LogLife, KeepsTheRules) {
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
               "writer refused",
               "harmless repair",
               "harmful repair",
               "plan read",
               "repair by fill",
               "repair by recover",
               "pruning after a repair without a loss"};
  run_lives(plan);
}

TEST(LogLife, KeepsThemWithDivisibleBatches) { run_lives(divisible_batches_plan()); }

TEST(LogLife, KeepsThemThroughCoincidences) { run_lives(coincidences_plan()); }

}  // namespace
}  // namespace varve::test
