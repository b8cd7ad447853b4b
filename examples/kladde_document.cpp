// SPDX-License-Identifier: MIT OR Apache-2.0
// A document that survives a kill at any moment: lines of text in a typed kladde file.
//
//   example_kladde_document FILE add TEXT | set NUMBER TEXT | remove NUMBER | show
//
// Each change is one transaction. `varve get --root FILE` prints the document as JSON.
#include <cstdio>
#include <cstdlib>

#include "varve/kladde_document.hpp"

namespace {

struct Text {
  std::vector<std::string> lines;
  VARVE_KLADDE_CHECKED_STRUCT(Text, lines)
};

varve::Result<void> run(const std::vector<std::string>& words) {
  const std::string verb = words.size() > 1 ? words[1] : "";
  const std::size_t wanted = verb == "set" ? 4 : verb == "add" || verb == "remove" ? 3 : 2;
  if (words.size() != wanted || (wanted == 2 && verb != "show")) {
    return varve::fail(varve::ErrorCode::invalid_argument, "usage",
                       "usage: FILE add TEXT | set NUMBER TEXT | remove NUMBER | show");
  }
  VARVE_ASSIGN(auto document, varve::kladde::Document<Text>::open_evolving(words[0]));
  const auto lines = document.root().field(&Text::lines);
  const std::size_t index = wanted > 2 ? std::strtoul(words[2].c_str(), nullptr, 10) - 1 : 0;
  if (verb == "add") {
    VARVE_TRY(lines.push_back(words[2]));
  } else if (verb == "set") {
    VARVE_TRY(lines.at(index).set(words[3]));
  } else if (verb == "remove") {
    VARVE_TRY(lines.erase(index));
  } else {
    VARVE_ASSIGN(const std::vector<std::string> all, lines.get());
    for (std::size_t i = 0; i < all.size(); ++i) {
      std::printf("%zu  %s\n", i + 1, all[i].c_str());
    }
  }
  return document.close();
}

}  // namespace

int main(int argc, char** argv) {
  const auto done = run({argv + 1, argv + argc});
  if (!done) {
    std::fprintf(stderr, "example_kladde_document: %s\n", done.error().text().c_str());
  }
  return done ? 0 : varve::exit_code(done.error());
}
