// SPDX-License-Identifier: MIT OR Apache-2.0
// Makes every call of varve/log.hpp, and prints "2 hello, 2 hello".
#include <array>
#include <cstdio>
#include <format>
#include <varve/log.hpp>

namespace {

varve::Result<void> run() {
  VARVE_ASSIGN(auto log, varve::Log::open("log"));
  VARVE_TRY(log.restart_at(1));
  VARVE_TRY(log.append_batch(std::array<std::string_view, 3>{"old", "hello", "undone"}, 1));
  VARVE_TRY(log.truncate_from(3));
  VARVE_TRY(log.drop_before(2));
  VARVE_TRY(log.for_each(0, [](std::uint64_t number, std::string_view record) {
    std::fputs(std::format("{} {}, ", number, record).c_str(), stdout);
  }));

  VARVE_ASSIGN(auto consumer, varve::Consumer::open("log", "printer"));
  VARVE_TRY(consumer.skip_damage());
  VARVE_ASSIGN(const auto batch, consumer.read_batch(10));
  for (const varve::LogRecord& record : batch) {
    std::puts(std::format("{} {}{}", record.number, record.payload, log.warning()).c_str());
  }
  VARVE_TRY(consumer.commit());
  VARVE_TRY(log.drop_consumed());
  VARVE_TRY(consumer.remove());

  VARVE_ASSIGN(const varve::LogNumbers numbers, log.numbers());
  VARVE_TRY(log.append("last", numbers.end));
  VARVE_TRY(log.read(numbers.end));
  return log.close();
}

}  // namespace

extern "C" int run_outbox() {
  const auto done = run();
  if (!done) {
    std::puts(done.error().text().c_str());
  }
  return done ? 0 : 1;
}
