// SPDX-License-Identifier: MIT OR Apache-2.0
// Preserve or refuse: whatever Varve does not understand in a store, each command that rewrites or
// copies the store carries it over, names it in its report, or refuses before changing anything.
//
// Each planted item is tried on its own, so that a refusal for one cannot hide the loss of another.
#include <gmock/gmock.h>

#include <map>
#include <regex>

#include "base/bytes.hpp"
#include "base/text_coding.hpp"
#include "tests/store/probe_stores.hpp"

namespace varve::test {
namespace {

// In the content of every planted item.
const std::string k_marker = "the-only-copy";

struct Command {
  std::string verb;
  bool live = false;                             // while a writer has the store open
  std::string formats = "arena kladde tay jss";  // for which it must succeed on a plain store

  bool copies() const { return verb == "backup" || verb == "salvage"; }
};

const std::vector<Command> k_commands = {
    {"compact", false, "arena kladde jss"},
    {"salvage"},
    {"backup"},
    {"backup", true},
    {"append"},
    {"seal", false, "tay jss"},
    {"recover"},
    {"mirror", false, "jss"},
};

enum class Shape : std::uint8_t { file, directory, link };

// Planted in every directory of the store; for a store of one file, next to it. '*' stands for the
// name of a segment.
struct PlantedEntry {
  std::string name;
  Shape shape = Shape::file;
};

const std::vector<PlantedEntry> k_entries = {
    {"audit.bin"},
    {".*.Ab3xYz"},
    {"*.sync-conflict-20260101-120000-ABCDEFG"},
    {"dense-vectors", Shape::directory},
    {"lost+found", Shape::directory},
    {"shortcut", Shape::link},
};

std::string hex_of(std::string_view text) { return base::to_hex(base::as_bytes(text)); }

// Lines for `append` with a key or a kind of record that the format does not define.
std::vector<std::string> unknown_payloads(const Format& format) {
  const std::string key = R"("planted":")" + k_marker + "\",";
  const std::string probe = probe_line(format, 100);
  std::vector<std::string> lines;
  for (std::size_t at = 0; (at = probe.find("{\"", at)) != std::string::npos; ++at) {
    lines.push_back(std::string(probe).insert(at + 1, key));  // into each object in turn
  }
  if (format.name() == "arena") {
    const auto frame = [](char version, const std::string& body) {
      return R"({"hex":")" + hex_of(std::string("HMS-TXN-") + version + '\0' + body) + "\"}";
    };
    lines.push_back(
        frame('2', R"([{"Vector":{)" + key + R"("id":"v","vector":{"dim":4096,"indices":[1]}}}])"));
    lines.push_back(frame('2', R"([{"Planted":{"id":")" + k_marker + "\"}}]"));
    lines.push_back(frame('9', k_marker));
  }
  if (format.name() == "kladde") {
    lines.push_back(R"({"op":"write","id":100,"offset":0,"hex":")" + hex_of(k_marker) + "\"}");
  }
  return lines;
}

// Names, lengths and times of everything but directories and arena's lock file.
std::map<std::string, std::string> files_below(const fs::path& root) {
  std::map<std::string, std::string> out;
  for (const auto& entry : fs::recursive_directory_iterator(root)) {
    if (entry.is_symlink()) {
      out[entry.path()] = "link";
    } else if (entry.is_regular_file() && entry.path().filename() != ".hms.lock") {
      out[entry.path()] = std::to_string(entry.file_size()) + ' ' +
                          std::to_string(entry.last_write_time().time_since_epoch().count());
    }
  }
  return out;
}

class Preserve : public testing::TestWithParam<std::tuple<std::string, std::size_t>> {
 protected:
  void SetUp() override {
    if (std::string_view(VARVE_TEST_TOOL).empty()) {
      GTEST_SKIP() << "the program is not built";
    }
    write_file(scratch_ / "linked", k_marker);
    if (command_.verb == "mirror") {
      const fs::path log = scratch_ / "log";
      make_probe_store(*find_format("jss"), files_, scratch_ / "served", 4);
      server_.emplace(
          std::vector<std::string>{"serve", "--listen", "127.0.0.1:0", scratch_ / "served"}, log);
      ASSERT_TRUE(server_->wait_until([&] {
        const std::string said = read_file(log);
        std::smatch found;
        url_ = std::regex_search(said, found, std::regex(R"(http://127\.0\.0\.1:\d+/)"))
                   ? found.str()
                   : "";
        return !url_.empty();
      }));
    }
  }

  // An arena gets a generation, which its next compaction replaces.
  void make_store() {
    writer_.reset();
    fs::remove_all(home_);
    fs::remove_all(out_);
    fs::create_directory(home_);
    fs::create_directory(out_);
    if (command_.verb == "mirror" && format_.name() == "jss") {
      ASSERT_EQ(run_tool({"mirror", "--segments", "..1", url_, store_}).exit_code, 0);
      return;
    }
    make_probe_store(format_, files_, store_);
    if (format_.name() == "arena") {
      ASSERT_TRUE(format_.compact(files_, store_, {}));
    }
    if (command_.live) {
      writer_ = append_probes(format_, files_, store_, 6, 7);
    }
  }

  // The directories to plant in, outermost first, and the name of a segment.
  std::pair<std::vector<fs::path>, std::string> places() const {
    if (!fs::is_directory(store_)) {
      return {{home_}, store_.filename()};
    }
    std::vector<fs::path> directories = {store_};
    std::string segment;
    for (const auto& entry : fs::recursive_directory_iterator(store_)) {
      const std::string name = entry.path().filename();
      if (entry.is_directory()) {
        directories.push_back(entry.path());
      } else if (name.starts_with("seg_") || name.ends_with(".tay")) {
        segment = std::max(segment, name);
      }
    }
    std::ranges::sort(directories);
    return {directories, segment};
  }

  // Returns the name.
  std::string plant(const PlantedEntry& entry, std::size_t place) const {
    const auto [directories, segment] = places();
    const std::string name = std::regex_replace(entry.name, std::regex(R"(\*)"), segment);
    const fs::path path = directories.at(place) / name;
    if (entry.shape == Shape::link) {
      fs::create_symlink(scratch_ / "linked", path);
    } else if (entry.shape == Shape::directory) {
      fs::create_directories(path / "inner");
      write_file(path / "inner/rows", k_marker);
    } else {
      write_file(path, k_marker);
    }
    return name;
  }

  RunResult run(bool json = false) const {
    std::vector<std::string> words = {command_.verb, store_};
    if (command_.copies()) {
      words.insert(words.end(), {"-o", out_ / "new"});
    } else if (command_.verb == "mirror") {
      words.insert(words.begin() + 1, url_);
    }
    if (json) {
      words.emplace_back("--json");
    }
    RunOptions options;
    options.input = probe_line(format_, 7) + '\n';
    return run_tool(words, options);
  }

  bool has_planted_file(const fs::path& root) const {
    return std::ranges::any_of(fs::recursive_directory_iterator(root), [&](const auto& entry) {
      const bool found = entry.is_regular_file() && entry.file_size() == k_marker.size() &&
                         read_file(entry.path()) == k_marker;
      if (found && root == out_) {
        EXPECT_EQ(entry.status().permissions(), fs::perms::owner_read | fs::perms::owner_write);
      }
      return found;
    });
  }

  static bool has_planted_payload(const fs::path& store) {
    return std::ranges::any_of(std::array{"cat", "state"}, [&](const char* verb) {
      return run_tool({verb, "--payload", "hex", store}).out.contains(hex_of(k_marker));
    });
  }

  // Plants, runs the command, and accepts one of the three outcomes. `prepare` makes the store and
  // returns what a report must say; `carried` looks at the result.
  void check(const std::function<std::string()>& prepare, const std::function<bool()>& carried) {
    const std::string name = prepare();
    const auto before = files_below(home_);
    const RunResult result = run();
    const bool unchanged = files_below(home_) == before;
    const bool copied = fs::exists(out_ / "new");
    if (command_.copies()) {
      EXPECT_TRUE(unchanged) << name;
    }
    if (result.exit_code != 0 && unchanged && fs::is_empty(out_)) {
      EXPECT_NE(result.err, "") << name;
      return;
    }
    if (copied && (command_.verb == "salvage" || run_tool({"verify", store_}).exit_code == 0)) {
      // A newer kind of record stays one that this build cannot judge.
      EXPECT_THAT(run_tool({"verify", out_ / "new"}).exit_code, testing::AnyOf(0, 3)) << name;
    }
    if (!carried()) {
      EXPECT_THAT(result.out + result.err, testing::HasSubstr(name));
      prepare();
      EXPECT_THAT(run(true).out, testing::HasSubstr(name));
    }
  }

  const Format& format_ = *find_format(std::get<0>(GetParam()));
  const Command& command_ = k_commands[std::get<1>(GetParam())];
  io::FileSystem& files_ = io::posix_file_system();
  const ScratchDirectory scratch_;
  const fs::path home_ = scratch_ / "home";
  const fs::path store_ = home_ / "store";
  const fs::path out_ = scratch_ / "out";
  std::unique_ptr<Appender> writer_;
  std::optional<BackgroundTool> server_;
  std::string url_;
};

TEST_P(Preserve, UnknownEntries) {
  make_store();
  const std::size_t place_count = places().first.size();
  if (command_.formats.contains(format_.name())) {
    const RunResult plain = run();
    ASSERT_EQ(plain.exit_code, 0) << plain.err;
  }
  // The neighbours of a store of one file are no part of it: they only have to survive.
  const fs::path result = command_.copies() && fs::is_directory(store_) ? out_ : home_;
  for (std::size_t place = 0; place < place_count; ++place) {
    // A small run plants each entry in one directory only.
    const std::size_t stride = small_run() ? place_count : 1;
    for (std::size_t index = place % stride; index < k_entries.size(); index += stride) {
      const PlantedEntry& entry = k_entries[index];
      SCOPED_TRACE(entry.name + " in directory " + std::to_string(place));
      check(
          [&] {
            make_store();
            return plant(entry, place);
          },
          [&] { return has_planted_file(result); });
    }
  }
}

TEST_P(Preserve, UnknownPayloads) {
  if (command_.verb == "mirror" && format_.name() == "jss") {
    GTEST_SKIP() << "a mirror is not appended to, and copies segments byte for byte";
  }
  std::size_t planted = 0;
  for (const std::string& line : unknown_payloads(format_)) {
    SCOPED_TRACE(line);
    RunResult appended;
    const auto prepare = [&] {
      make_store();
      writer_.reset();
      RunOptions options;
      options.input = line + '\n';
      appended = run_tool({"append", store_}, options);
      if (command_.live) {
        writer_ = format_.open_appender(files_, store_, {}).value_or(nullptr);
      }
      return std::string("planted");
    };
    prepare();
    if (!has_planted_payload(store_)) {
      EXPECT_TRUE(appended.exit_code != 0 || appended.err.contains("planted"))
          << "append dropped it";
      continue;
    }
    ++planted;
    check(prepare, [&] { return has_planted_payload(command_.copies() ? out_ / "new" : store_); });
  }
  EXPECT_GT(planted, 0U);
}

INSTANTIATE_TEST_SUITE_P(Formats, Preserve,
                         testing::Combine(testing::ValuesIn(k_format_names),
                                          testing::Range(std::size_t{0}, k_commands.size())),
                         [](const auto& param) {
                           const Command& command = k_commands[std::get<1>(param.param)];
                           return std::get<0>(param.param) + '_' + command.verb +
                                  (command.live ? "_live" : "");
                         });

}  // namespace
}  // namespace varve::test
