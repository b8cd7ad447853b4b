// SPDX-License-Identifier: MIT OR Apache-2.0
// Adds a line to a document, opens it again and prints the line.
#include <varve/kladde_document.hpp>

#include <cstdio>

struct Text {
  std::vector<std::string> lines;
  VARVE_KLADDE_STRUCT(Text, lines)
};

int main() {
  using Document = varve::kladde::Document<Text>;
  auto& files = varve::io::posix_file_system();
  auto written = Document::open_evolving(files, "text").value();
  if (!written.root().field(&Text::lines).push_back("hello") || !written.close()) {
    return 1;
  }
  auto read = Document::open_evolving(files, "text").value();
  std::puts(read.root().field(&Text::lines).at(0).get().value().c_str());
}
