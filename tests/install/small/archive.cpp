// SPDX-License-Identifier: MIT OR Apache-2.0
// Creates an archive and verifies it without the other formats.
#include <varve/formats.hpp>
#include <varve/jss.hpp>

#include <cstdio>

int main() {
  auto& files = varve::io::posix_file_system();
  varve::jss::Writer::create(files, "archive").value();
  const auto store = varve::jss::format().open(files, "archive", {}).value();
  varve::FindingList findings;
  if (store->verify({}, findings).value().verdict != varve::Verdict::clean) {
    return 1;
  }
  std::puts("hello");
}
