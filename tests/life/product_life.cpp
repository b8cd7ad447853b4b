// SPDX-License-Identifier: MIT OR Apache-2.0
// The bookkeeping of a life, and the damage and faults that it asks for.
#include "tests/life/product_life.hpp"

#include <algorithm>
#include <cstdio>
#include <cstring>

#include "tests/from_environment.hpp"
#include "tests/life/exceptions.hpp"

namespace varve::test {

namespace {

// A file's name in a story. That of a temporary file has a time or a random part, so it is omitted.
std::string stable_name_of(const std::string& path) {
  const std::string name = io::split_path(path).name;
  const bool is_temporary =
      name.ends_with(".tmp") || name.contains(".compact-") || name.contains(".varve-stale-");
  return is_temporary ? "a temporary file" : name;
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
    : random(seed),
      environment(1'704'067'200'000'000'000, 1'000'000, seed),
      disk(io::SimulatedFileSystem::Options{&environment}),
      narrative_{"start:"} {
  disk.limit_space(std::nullopt);
}
ProductLife::~ProductLife() = default;

void ProductLife::tell(const std::string& words) {
  narrative_.back() += ' ' + words;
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

void ProductLife::note_outcome(const std::string& event) {
  note(event);
  outcomes_.push_back(event);
}

bool ProductLife::excuse(std::string_view limit) {
  const std::string name(limit);
  VARVE_RULE(model, std::ranges::count(manual_limits(), name, &ManualLimit::name) == 1,
             "limits.txt does not list " + name);
  // A single mishap keeps all rules. After two, the caller has checked that no value is wrong, that
  // the loss was reported, and that its backup is kept.
  const auto count = [this](const std::string& event) {
    const auto found = tally_.find(event);
    return found != tally_.end() ? found->second : 0;
  };
  if (name == "two mishaps" && count("damages") + count("power failure") < 2) {
    return false;
  }
  ++tally_[std::string(k_limit_prefix) + name];
  return true;
}

bool ProductLife::meet_known_failure(std::string_view name) {
  const std::string failure(name);
  VARVE_RULE(model, std::ranges::count(known_failures(), failure, &KnownFailure::name) == 1,
             "known_failures.txt does not list " + failure);
  ++tally_[std::string(k_known_failure_prefix) + failure];
  return !is_strict_;
}

void ProductLife::end_at_known_failure(std::string_view name) {
  if (meet_known_failure(name)) {
    throw EndedAtKnownFailure();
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
    // These only guard against the loss of other files, and have their own tests.
    if (!name.ends_with('/') && !name.ends_with("varve-events.jsonl") && !name.ends_with(".copy")) {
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
  outcomes_.push_back(name_of(done.kind) + " in " + stable_name_of(done.path));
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
  note_outcome(event);
  return cut_off;
}

}  // namespace varve::test
