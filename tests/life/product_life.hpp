// SPDX-License-Identifier: MIT OR Apache-2.0
// The core of the simulations that take one product through damage, repair and a full disk. A
// product derives from ProductLife, offers its steps, and checks the six rules after each of them
// (docs/internals/lives.md). archive/life.hpp is an example.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <set>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

#include "tests/sim/fixed_environment.hpp"
#include "tests/sim/simulated.hpp"
#include "varve/json.hpp"

namespace varve::test {

enum class Rule : std::uint8_t {
  model,           // ordinary operation agrees with the model
  one_meaning,     // 1. A name means one thing.
  loss_is_told,    // 2. A loss is told.
  copy_is_honest,  // 3. A copy never hides a loss, and pruning spares the last copy of a record.
  repair_works,    // 4. The advised repair ends in a working store, and loses no more than it must.
  told_beforehand,  // 5. What follows is told beforehand.
  trouble_ends,     // 6. After a repair that loses nothing, warnings end and --keep-last holds.
};

using EventCounts = std::map<std::string, std::uint64_t>;

struct BrokenRule : std::runtime_error {
  BrokenRule(Rule broken, const std::string& message) : runtime_error(message), rule(broken) {}
  Rule rule;
};
struct EndedAtKnownFailure : std::exception {};

// Ends the life, as any other exception does. Do not use gtest's macros in a life: it is replayed.
[[noreturn]] void break_rule(Rule rule, const std::string& what);
// `what` is evaluated only on failure.
#define VARVE_RULE(rule, condition, what) \
  ((condition) ? void() : ::varve::test::break_rule(::varve::test::Rule::rule, what))

// The value of a call that has no reason to fail.
template <class T>
T must(Result<T> result, const char* call = "a call") {
  VARVE_RULE(model, result, call + (" failed: " + result.error().text()));
  if constexpr (!std::is_void_v<T>) {
    return *std::move(result);
  }
}

// What a command printed, which is all that the operator knows.
struct Printed {
  using Command = std::vector<std::string>;  // without "varve"
  Command command;
  int exit_code = 0;
  std::string out;
  std::string err;

  bool says(std::string_view text) const { return out.contains(text) || err.contains(text); }
  // The commands that it names, in backticks or on lines of their own, in order. Placeholders such
  // as NEW stay.
  std::vector<Command> advice() const;
  // The first of them that has this verb and all these words.
  std::optional<Command> advised(std::string_view verb, const Command& words = {}) const;
  // Each line of stdout. Numbers from 0 on are as_uint64().
  std::vector<Json> json_lines() const;
  Json json() const;         // the last line; null if there is none
  std::string text() const;  // all of it, for the message of a failure
};

// The member at a path such as "detail.lost.0.first", or null; and that member as a number or text.
const Json& json_at(const Json& json, std::string_view path);
std::optional<std::uint64_t> number_at(const Json& json, std::string_view path);
std::string text_at(const Json& json, std::string_view path);

enum class DamageKind : std::uint8_t {
  flipped_bit,
  zeroed_sector,
  overwritten_sector,
  unreadable_sector,
  shortened_file,
  emptied_file,
  missing_file,
};
inline const std::vector<DamageKind> k_all_damage = {
    DamageKind::flipped_bit,       DamageKind::zeroed_sector,  DamageKind::overwritten_sector,
    DamageKind::unreadable_sector, DamageKind::shortened_file, DamageKind::emptied_file,
    DamageKind::missing_file};
std::string name_of(DamageKind kind);  // "flipped bit"...

struct Damage {
  DamageKind kind = DamageKind::flipped_bit;
  std::string path;
  std::uint64_t begin = 0;  // the bytes of the file that it touched
  std::uint64_t end = 0;    // UINT64_MAX where the file has lost its end

  bool touches(std::uint64_t offset, std::uint64_t length) const {
    return offset < end && begin < offset + length;
  }
};

class ProductLife {
 public:
  struct Step {
    std::string name;     // counted as an event each time it is chosen
    unsigned weight = 1;  // with 0, only a LifePlan::script or a story takes it
    std::function<void()> run;
  };
  // Each step gets a random source of its own, so that a story can be replayed without some steps.
  // Take all choices from below(), and make every step valid, or a no-op, in every state.
  explicit ProductLife(std::uint64_t seed);
  virtual ~ProductLife();

  virtual std::vector<Step> steps() = 0;      // asked once
  virtual void check() = 0;                   // after each step
  virtual void finish() {}                    // after the last step: a final repair, for instance
  virtual std::string state() { return {}; }  // for the message of a failure

  std::uint64_t below(std::uint64_t bound) { return random() % bound; }
  bool one_in(std::uint64_t count) { return below(count) == 0; }
  template <class Range>
  decltype(auto) one_of(Range&& range) {
    return *std::next(std::begin(range), static_cast<std::ptrdiff_t>(below(std::size(range))));
  }

  // Adds words to the current step, for the message of a failure.
  void tell(const std::string& words);
  // Counts an event, alone and as "EVENT during SITUATION" for each situation that lasts.
  void note(const std::string& event);
  // Notes an event that a kept story records and must repeat, such as the result of a repair. It
  // must not contain an offset or a size, which may depend on a library.
  void note_outcome(const std::string& event);
  void set_situation(const std::string& situation, bool lasts);
  bool during(const std::string& situation) const { return situations_.contains(situation); }

  // The only way in which a model may excuse a breach of a rule. Counts a use of this entry of
  // limits.txt, and returns true. Call it last in the rule's condition, and only for the records
  // that the limit affects: `is_kept || (is_affected && excuse("limit"))`.
  bool excuse(std::string_view limit);
  // The same for a fault of the product that known_failures.txt lists. In a strict run it returns
  // false, so that the rule breaks.
  bool meet_known_failure(std::string_view name);
  // For a known failure after which the model cannot continue. Returns only in a strict run.
  void end_at_known_failure(std::string_view name);

  // Runs the program in this process, on `disk`, with one thread. A reported bug breaks a rule.
  Printed varve(const Printed::Command& command, const std::string& input = {});
  // The same on other files, such as the real ones.
  Printed varve_on(io::FileSystem& files, const Printed::Command& command,
                   const std::string& input = {});

  // The regular files below a path, or the file itself, as full paths.
  std::vector<std::string> files_below(const std::string& path);
  // Damages a file at a random place between `from` and `used_bytes` (0: its last byte that is not
  // zero). All that was written before becomes durable. Notes the kind and "damage", and begins the
  // situation "damage", which the product ends. nullopt if the file has nothing to damage.
  std::optional<Damage> damage(const std::string& path,
                               const std::vector<DamageKind>& kinds = k_all_damage,
                               std::uint64_t used_bytes = 0, std::uint64_t from = 0);
  // The same bookkeeping for damage that the product has done to `disk` itself.
  void count_damage(const Damage& done);
  // Another program takes all but at most `most_free_bytes`, or gives the space back. This is the
  // situation "full disk".
  void fill_disk(std::uint64_t most_free_bytes = 8192);
  void free_disk();
  // Runs `work`, and kills its process before one of its first `most_calls` changing calls, or
  // after it. From then on all calls fail, so `work` must accept errors, and `drop_handles` can
  // write nothing. With `power_fails`, what was not durable is then lost in part, and every handle
  // of every process is dead. Notes "kill" or "power failure". Returns whether `work` was cut off.
  bool crash(bool power_fails, std::uint64_t most_calls, const std::function<void()>& work,
             const std::function<void()>& drop_handles);

  // Whether the operator runs `repair`, as in two of three lives, or what `verify` and `salvage`
  // advise. It is set after the constructor has run.
  bool uses_repair = false;
  std::mt19937_64 random;
  io::FixedEnvironment environment;  // a millisecond passes each time it is asked
  io::SimulatedFileSystem disk;

 private:
  friend class StoryPlayer;
  std::set<std::string> situations_;
  EventCounts tally_;
  std::vector<std::string> narrative_;  // a line for each step
  std::vector<std::string> outcomes_;   // of the current step
  bool is_strict_ = false;
};

}  // namespace varve::test
