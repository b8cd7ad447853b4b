// SPDX-License-Identifier: MIT OR Apache-2.0
#include <iostream>
#include <varve/log.hpp>

int main() {
  auto log = varve::Log::open("outbox");
  if (!log || !log->append("hello")) {
    return 1;
  }
  const auto record = log->read(0);
  std::cout << (record ? *record : record.error().text()) << '\n';
}
