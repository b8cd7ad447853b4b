// SPDX-License-Identifier: MIT OR Apache-2.0
// The operator of a life: runs the program in this process, and reads what it printed.
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <sstream>

#include "cli/exit_codes.hpp"
#include "cli/session.hpp"
#include "engine/get.hpp"
#include "tests/from_environment.hpp"
#include "tests/life/product_life.hpp"
#include "tests/support.hpp"
#include "varve/store.hpp"

namespace varve::test {

namespace {

// A standard stream in memory.
class MemoryStream {
 public:
  explicit MemoryStream(const std::string& content = {}) {
    if (descriptor < 0 || ::pwrite(descriptor, content.data(), content.size(), 0) < 0) {
      throw std::runtime_error("cannot make a stream in memory");
    }
  }
  MemoryStream(const MemoryStream&) = delete;
  MemoryStream& operator=(const MemoryStream&) = delete;
  ~MemoryStream() { ::close(descriptor); }

  std::string content() const {
    std::string text(static_cast<std::size_t>(::lseek(descriptor, 0, SEEK_END)), '\0');
    if (::pread(descriptor, text.data(), text.size(), 0) != std::ssize(text)) {
      throw std::runtime_error("cannot read a stream in memory");
    }
    return text;
  }

  const int descriptor = ::memfd_create("stream", MFD_CLOEXEC);
};

std::string joined(const Printed::Command& command) {
  std::string text = "varve";
  for (const std::string& word : command) {
    text += ' ' + word;
  }
  return text;
}

}  // namespace

Printed ProductLife::varve(const Printed::Command& command, const std::string& input) {
  return varve_on(disk, command, input);
}

Printed ProductLife::varve_on(io::FileSystem& files, const Printed::Command& command,
                              const std::string& input) {
  Printed::Command words = command;
  const cli::Command* const verb = cli::find_command(words.at(0));
  if (verb != nullptr && (verb->shared & cli::k_open_options) != 0 &&
      std::ranges::count(words, "--threads") == 0) {
    words.insert(words.begin() + 1, "--threads=1");
  }
  const MemoryStream in(input);
  const MemoryStream out;
  const MemoryStream err;
  const int code = cli::run(
      {formats(), files, environment, in.descriptor, out.descriptor, err.descriptor}, words);
  Printed printed{command, code, out.content(), err.content()};
  if (from_environment("VARVE_LIFE_TRACE", 0) != 0) {
    std::printf("%s\n", printed.text().c_str());
  }
  VARVE_RULE(model, code != cli::k_bug, printed.text());
  return printed;
}

std::vector<Printed::Command> Printed::advice() const {
  std::vector<Command> commands;
  const std::string all = '\n' + err + '\n' + out;
  for (std::size_t at = all.find("varve"); at != all.npos; at = all.find("varve", at + 1)) {
    const bool quoted = all[at - 1] == '`';
    const bool is_word = at + 6 < all.size() && (all[at + 5] == ' ' || all[at + 5] == '\n');
    if (!is_word || (!quoted && all[all.find_last_not_of(' ', at - 1)] != '\n')) {
      continue;
    }
    std::istringstream line(
        all.substr(at + 6, all.find_first_of(quoted ? "`" : "\n#>", at) - at - 6));
    Command words;
    for (std::string word; line >> word;) {
      std::erase(word, '\'');
      words.push_back(word);
    }
    if (!words.empty() && cli::find_command(words[0]) != nullptr) {
      commands.push_back(std::move(words));
    }
  }
  return commands;
}

std::optional<Printed::Command> Printed::advised(std::string_view verb,
                                                 const Command& words) const {
  for (Command& one : advice()) {
    const auto has = [&](const std::string& word) { return std::ranges::count(one, word) != 0; };
    if (one[0] == verb && std::ranges::all_of(words, has)) {
      return std::move(one);
    }
  }
  return std::nullopt;
}

std::vector<Json> Printed::json_lines() const {
  std::vector<Json> documents;
  for (const std::string& line : lines_of(out)) {
    documents.push_back(model::parse_line(line, model::JsonNumbers::verbatim));
  }
  return documents;
}

Json Printed::json() const {
  std::vector<Json> documents = json_lines();
  return documents.empty() ? Json() : std::move(documents.back());
}

std::string Printed::text() const {
  constexpr std::size_t k_most_bytes = 3000;
  return "$ " + joined(command) + '\n' + out.substr(0, k_most_bytes) + err.substr(0, k_most_bytes) +
         "(exit code " + std::to_string(exit_code) + ')';
}

const Json& json_at(const Json& json, std::string_view path) {
  static const Json k_null;
  const std::string_view key = path.substr(0, path.find('.'));
  const Json* member = json.find(key);
  if (const auto index = parse_number(key); index && json.as_array() != nullptr) {
    member = *index < json.as_array()->size() ? &(*json.as_array())[*index] : nullptr;
  }
  return member == nullptr          ? k_null
         : key.size() < path.size() ? json_at(*member, path.substr(key.size() + 1))
                                    : *member;
}

std::optional<std::uint64_t> number_at(const Json& json, std::string_view path) {
  return parse_number(json_at(json, path).text());
}

std::string text_at(const Json& json, std::string_view path) {
  const std::string* const text = json_at(json, path).as_text();
  return text != nullptr ? *text : std::string();
}

}  // namespace varve::test
