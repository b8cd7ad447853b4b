// SPDX-License-Identifier: MIT OR Apache-2.0
// Runs lives, shortens the story of a failure, and does to the disk what a life asks for.
#include "tests/life/product_life.hpp"

#include <gtest/gtest.h>
#include <zstd.h>

#include <algorithm>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <numeric>

#include "exports/export_parquet.hpp"
#include "tests/from_environment.hpp"
#include "tests/support.hpp"

namespace varve::test {

namespace {

using Tally = std::map<std::string, std::uint64_t>;

struct BrokenRule : std::runtime_error {
  BrokenRule(Rule broken, const std::string& message) : runtime_error(message), rule(broken) {}
  Rule rule;
};

struct LifeFailure {
  Rule rule = Rule::model;
  std::string message;
  std::vector<std::uint64_t> steps;  // that were run
};

std::string rule_title(Rule rule) {
  constexpr const char* k_names[] = {"the model",
                                     "rule 1 (a name means one thing)",
                                     "rule 2 (a loss is told)",
                                     "rule 3 (a copy never hides a loss)",
                                     "rule 4 (the advised repair works)",
                                     "rule 5 (what follows is told beforehand)",
                                     "rule 6 (trouble ends)"};
  return k_names[static_cast<std::size_t>(rule)];
}

// The offset after the last byte that is not zero.
std::uint64_t used_bytes_of(const io::File& file) {
  std::uint64_t used = 0;
  std::vector<std::byte> page(io::simulated::k_page_bytes);
  const std::vector<std::byte> zeros(page.size());
  for (auto at = must(file.next_data(0)); at; at = must(file.next_data(*at + page.size()))) {
    const auto count = file.read_at(page, *at);
    if (!count) {
      used = std::min(*at + page.size(), must(file.identity()).size_bytes);
    } else if (std::memcmp(page.data(), zeros.data(), *count) != 0) {
      for (used = *at + *count; page[used - *at - 1] == std::byte{0};) {
        --used;
      }
    }
  }
  return used;
}

}  // namespace

void break_rule(Rule rule, const std::string& what) { throw BrokenRule(rule, what); }

std::string name_of(DamageKind kind) {
  constexpr const char* k_names[] = {"flipped bit",       "zeroed sector",  "overwritten sector",
                                     "unreadable sector", "shortened file", "emptied file",
                                     "missing file"};
  return k_names[static_cast<std::size_t>(kind)];
}

ProductLife::ProductLife(std::uint64_t seed)
    : uses_repair(from_environment("VARVE_LIFE_REPAIR", seed % 3) != 0),
      random(seed),
      environment(1'704'067'200'000'000'000, 1'000'000, seed),
      disk(io::SimulatedFileSystem::Options{&environment}),
      story_{"start:"} {
  disk.limit_space(std::nullopt);
}
ProductLife::~ProductLife() = default;

void ProductLife::tell(const std::string& words) {
  story_.back() += ' ' + words;
  if (from_environment("VARVE_LIFE_TRACE", 0) != 0) {
    std::printf("  %s\n", words.c_str());
  }
}

void ProductLife::note(const std::string& event) {
  ++tally_[event];
  for (const std::string& situation : situations_) {
    ++tally_[event + " during " + situation];
  }
}

void ProductLife::set_situation(const std::string& situation, bool lasts) {
  if (lasts) {
    situations_.insert(situation);
  } else {
    situations_.erase(situation);
  }
}

std::vector<std::string> ProductLife::files_below(const std::string& path) {
  if (const auto found = disk.identity_of(path); found && found->type == io::FileType::regular) {
    return {path};
  }
  std::vector<std::string> files;
  for (const std::string& name : disk.paths(path)) {
    if (!name.ends_with('/')) {
      files.push_back(path + '/' + name);
    }
  }
  return files;
}

std::optional<Damage> ProductLife::damage(const std::string& path,
                                          const std::vector<DamageKind>& kinds,
                                          std::uint64_t used_bytes, std::uint64_t from) {
  constexpr std::uint64_t k_sector = io::simulated::k_sector_bytes;
  const auto file = disk.open_file(path, io::OpenMode::read);
  if (!file) {
    return std::nullopt;
  }
  const std::uint64_t size = must((*file)->identity()).size_bytes;
  const std::uint64_t used = used_bytes != 0 ? std::min(used_bytes, size) : used_bytes_of(**file);
  if (used <= from) {
    return std::nullopt;
  }
  const DamageKind kind = one_of(kinds);
  const std::uint64_t at = from + below(used - from);
  Damage done{kind, path, at - at % k_sector, std::min(at - at % k_sector + k_sector, size)};
  std::vector<std::byte> bytes(done.end - done.begin);
  switch (kind) {
    case DamageKind::flipped_bit:
      done = {kind, path, at, at + 1};
      bytes.resize(1);
      if (!(*file)->read_at(bytes, at)) {
        return std::nullopt;
      }
      bytes[0] ^= std::byte{1} << below(8);
      must(disk.rot(path, at, bytes));
      break;
    case DamageKind::overwritten_sector:
      std::ranges::generate(bytes, [&] { return static_cast<std::byte>(random()); });
      [[fallthrough]];
    case DamageKind::zeroed_sector:
      must(disk.rot(path, done.begin, bytes));
      break;
    case DamageKind::unreadable_sector:
      must(disk.make_unreadable(path, at));
      break;
    case DamageKind::shortened_file:
    case DamageKind::emptied_file:
      done = {kind, path, kind == DamageKind::emptied_file ? 0 : at, UINT64_MAX};
      must(disk.set_size(path, done.begin));
      break;
    case DamageKind::missing_file:
      done = {kind, path, 0, UINT64_MAX};
      must(disk.erase(path));
      break;
  }
  count_damage(done);
  return done;
}

void ProductLife::count_damage(const Damage& done) {
  disk.settle();
  tell(name_of(done.kind) + " in " + done.path + " at " + std::to_string(done.begin));
  note(name_of(done.kind));
  note("damage");
  ++tally_["damages"];
  set_situation("damage", true);
}

void ProductLife::fill_disk(std::uint64_t most_free_bytes) {
  disk.limit_space(below(most_free_bytes + 1));
  set_situation("full disk", true);
}

void ProductLife::free_disk() {
  disk.limit_space(std::nullopt);
  set_situation("full disk", false);
}

bool ProductLife::crash(bool power_fails, std::uint64_t most_calls,
                        const std::function<void()>& work,
                        const std::function<void()>& drop_handles) {
  const std::uint64_t call = below(most_calls + 1);
  disk.die_at(call);
  work();
  const bool cut_off = disk.died();
  disk.die_at(0);
  if (const auto root = disk.open_directory("/")) {
    std::ignore = (*root)->sync();  // the call at which it dies, unless it has
  }
  drop_handles();
  if (power_fails) {
    disk.cut_power(random());
  } else {
    disk.die_at(std::nullopt);
  }
  const std::string event = power_fails ? "power failure" : "kill";
  tell(event + (cut_off ? " before call " + std::to_string(call) : " afterwards"));
  note(event);
  return cut_off;
}

class LifeRunner {
 public:
  explicit LifeRunner(const LifePlan& plan) : plan_(plan) {}

  // False if a rule was broken.
  bool run(std::uint64_t seed) {
    std::vector<std::uint64_t> all(plan_.story.empty() ? plan_.steps : plan_.story.size());
    std::iota(all.begin(), all.end(), 0);
    auto failure = play(seed, all, &tally);
    if (failure) {
      const std::size_t length = failure->steps.size();
      shorten(seed, *failure);
      ADD_FAILURE() << "seed " << seed << " breaks " << rule_title(failure->rule) << " after "
                    << length << " steps, of which " << failure->steps.size()
                    << " suffice: " << failure->message;
    }
    return !failure;
  }

  Tally tally;

 private:
  std::optional<LifeFailure> play(std::uint64_t seed, const std::vector<std::uint64_t>& chosen,
                                  Tally* counts) {
    std::unique_ptr<ProductLife> life;
    LifeFailure failure;
    bool failed = true;
    try {
      life = plan_.make(seed);
      const std::vector<ProductLife::Step> steps = life->steps();
      std::vector<const ProductLife::Step*> lots;
      for (const ProductLife::Step& step : steps) {
        lots.insert(lots.end(), step.weight, &step);
      }
      for (const std::uint64_t index : chosen) {
        failure.steps.push_back(index);
        life->random.seed(seed << 20U | index);
        take(*life, plan_.story.empty() ? *life->one_of(lots) : named(steps, plan_.story[index]),
             index);
      }
      life->random.seed(~seed);
      life->story_.emplace_back("finish:");
      life->finish();
      failed = false;
    } catch (const BrokenRule& broken) {
      failure.rule = broken.rule;
      failure.message = broken.what();
    } catch (const std::exception& error) {
      failure.message = std::string("exception: ") + error.what();
    }
    if (life && counts != nullptr) {
      for (const auto& [what, count] : life->tally_) {
        (*counts)[what] += count;
      }
    }
    if (life && failed) {
      for (const std::string& line : life->story_) {
        failure.message += "\n  " + line;
      }
      life->disk.die_at(std::nullopt);
      failure.message += '\n' + life->state();
    }
    return failed ? std::optional(std::move(failure)) : std::nullopt;
  }

  static const ProductLife::Step& named(const std::vector<ProductLife::Step>& steps,
                                        const std::string& name) {
    const auto step = std::ranges::find(steps, name, &ProductLife::Step::name);
    VARVE_RULE(model, step != steps.end(), "there is no step " + name);
    return *step;
  }

  static void take(ProductLife& life, const ProductLife::Step& step, std::uint64_t index) {
    life.story_.push_back(std::to_string(index) + ' ' + step.name + ':');
    if (from_environment("VARVE_LIFE_TRACE", 0) != 0) {
      std::printf("%s\n", life.story_.back().c_str());
      std::fflush(stdout);
    }
    ++life.tally_["steps"];
    life.note(step.name);
    step.run();
    life.check();
  }

  // Leaves out runs of steps, ever shorter ones, as long as the same rule breaks.
  void shorten(std::uint64_t seed, LifeFailure& failure) {
    std::uint64_t budget = from_environment("VARVE_LIFE_SHORTEN", 2000);
    for (std::size_t width = failure.steps.size() / 2; width > 0; width /= 2) {
      for (std::size_t at = 0; at + width <= failure.steps.size();) {
        std::vector<std::uint64_t> fewer = failure.steps;
        const auto from = fewer.begin() + static_cast<std::ptrdiff_t>(at);
        fewer.erase(from, from + static_cast<std::ptrdiff_t>(width));
        if (budget <= fewer.size()) {
          return;
        }
        budget -= fewer.size();
        if (auto again = play(seed, fewer, nullptr); again && again->rule == failure.rule) {
          failure = *std::move(again);
        } else {
          at += width;
        }
      }
    }
  }

  const LifePlan& plan_;
};

void run_lives(const LifePlan& plan) {
  const std::uint64_t first = from_environment("VARVE_LIFE_FIRST", 1);
  const std::uint64_t steps = from_environment("VARVE_LIFE_STEPS", 0);
  const std::uint64_t lives = steps != 0 ? (steps + plan.steps - 1) / plan.steps
                                         : from_environment("VARVE_LIFE_SEEDS", scaled(plan.seeds));
  const std::uint64_t most_failures = from_environment("VARVE_LIFE_FAILURES", 1);
  LifeRunner runner(plan);
  std::uint64_t failures = 0;
  for (std::uint64_t seed = first; seed < first + lives && failures < most_failures; ++seed) {
    failures += runner.run(seed) ? 0U : 1U;
  }
  std::string counts;
  for (const auto& [what, count] : runner.tally) {
    counts += what.contains(" during ") ? "" : what + ' ' + std::to_string(count) + "; ";
  }
  std::printf("%s\n%llu steps, %llu damages, %llu failing seeds\n", counts.c_str(),
              static_cast<unsigned long long>(runner.tally["steps"]),
              static_cast<unsigned long long>(runner.tally["damages"]),
              static_cast<unsigned long long>(failures));
  if (failures != 0 || lives < plan.seeds) {
    return;
  }
  std::vector<std::string> wanted = plan.also;
  for (const std::string& event : plan.events) {
    wanted.push_back(event);
    for (const std::string& situation : plan.situations) {
      wanted.push_back(event + " during " + situation);
    }
  }
  for (const std::string& what : wanted) {
    EXPECT_TRUE(runner.tally.contains(what) || std::ranges::count(plan.impossible, what) != 0)
        << "never occurred: " << what;
  }
}

bool has_duckdb() {
  const auto installation = std::filesystem::path(VARVE_TEST_TOOL).parent_path().parent_path();
  return exports::load_parquet_writer({.installation = installation}).has_value();
}

void run_life(const LifePlan& plan, std::uint64_t seed, const std::string& must_occur,
              bool uses_repair) {
  LifePlan pinned = plan;
  pinned.make = [&plan, uses_repair](std::uint64_t own_seed) {
    std::unique_ptr<ProductLife> life = plan.make(own_seed);
    life->uses_repair = uses_repair;
    return life;
  };
  LifeRunner runner(pinned);
  if (!runner.run(seed) || runner.tally.contains(must_occur)) {
    return;
  }
  constexpr unsigned k_zstd_of_kept_seeds = 10504;
  if (plan.depends_on_zstd && ZSTD_versionNumber() != k_zstd_of_kept_seeds) {
    GTEST_SKIP() << "this life keeps the rules, but has its rare event only with libzstd 1.5.4";
  }
  ADD_FAILURE() << "seed " << seed << " lacks: " << must_occur;
}

}  // namespace varve::test
