// SPDX-License-Identifier: MIT OR Apache-2.0
// The programs of docs/guide/logs.md and docs/guide/documents.md, driven through stdin.
//
//   aged_embedder log|pantry|dated-pantry PATH
//
// It prints "ok" when the store is open and after each command, and closes the store when its
// input ends.
#include <algorithm>
#include <cstdint>
#include <iostream>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "varve/kladde_document.hpp"
#include "varve/log.hpp"

namespace {

namespace kladde = varve::kladde;
using varve::Result;

enum class Season : std::uint8_t { summer, winter };
VARVE_KLADDE_ENUM(Season, summer, winter)

struct Pantry {
  Season season = Season::summer;
  std::vector<std::string> shopping;
  std::map<std::string, std::uint32_t> stock;
  VARVE_KLADDE_CHECKED_STRUCT(Pantry, season, shopping, stock)
};

struct DatedPantry {
  Season season = Season::summer;
  std::vector<std::string> shopping;
  std::map<std::string, std::uint32_t> stock;
  std::uint32_t year = 0;
  VARVE_KLADDE_CHECKED_STRUCT(DatedPantry, season, shopping, stock, year)
};

template <typename T>
T next_word() {
  T value{};
  std::cin >> value;
  return value;
}

// A length, one space, and that many bytes.
std::string next_bytes() {
  std::string bytes(next_word<std::size_t>(), '\0');
  std::cin.ignore();
  std::cin.read(bytes.data(), static_cast<std::streamsize>(bytes.size()));
  return bytes;
}

template <typename Obey>
Result<void> obey_input(Obey obey) {
  std::string command;
  while (std::cout << "ok\n" << std::flush && std::cin >> command) {
    VARVE_TRY(obey(command));
  }
  return {};
}

Result<void> append(varve::Log& log) {
  std::vector<std::string> payloads(next_word<std::size_t>());
  std::ranges::generate(payloads, next_bytes);
  VARVE_TRY(log.append_batch(std::vector<std::string_view>(payloads.begin(), payloads.end())));
  return {};
}

Result<void> consume(varve::Log& log, const std::string& path) {
  const auto name = next_word<std::string>();
  const auto place = next_word<std::uint64_t>();
  VARVE_ASSIGN(const varve::LogNumbers numbers, log.numbers());
  if (numbers.end < place) {
    return varve::fail(varve::ErrorCode::invalid_argument, "usage", "the log ends too soon");
  }
  VARVE_ASSIGN(auto consumer, varve::Consumer::open(path, name));
  while (true) {
    VARVE_ASSIGN(const auto batch, consumer.read_batch(100));
    if (batch.empty() || batch.front().number >= place) {
      return {};
    }
    VARVE_TRY(consumer.commit(std::min(batch.back().number, place - 1)));
  }
}

// append COUNT BYTES... | consume NAME PLACE | drop
Result<void> run_log(const std::string& path) {
  VARVE_ASSIGN(auto log, varve::Log::open(path));
  VARVE_TRY(obey_input([&](const std::string& command) -> Result<void> {
    if (command == "append") {
      return append(log);
    }
    if (command == "consume") {
      return consume(log, path);
    }
    VARVE_TRY(log.drop_consumed());
    return {};
  }));
  return log.close();
}

// want BYTES | buy COUNT | use BYTES | winter | compact
template <typename T>
Result<void> change(kladde::Document<T>& pantry, const std::string& command) {
  const auto shopping = pantry.root().field(&T::shopping);
  const auto stock = pantry.root().field(&T::stock);
  if (command == "want") {
    return shopping.push_back(next_bytes());
  }
  if (command == "buy") {
    return pantry.transact([&]() -> Result<void> {
      VARVE_ASSIGN(const std::string bought, shopping.at(0).get());
      VARVE_TRY(shopping.erase(0));
      return stock.put(bought, next_word<std::uint32_t>());
    });
  }
  if (command == "use") {
    VARVE_TRY(stock.erase(next_bytes()));
    return {};
  }
  if (command == "winter") {
    return pantry.root().field(&T::season).set(Season::winter);
  }
  return pantry.compact();
}

template <typename T>
Result<void> run_document(const std::string& path, const kladde::Migrations<T>& versions) {
  VARVE_ASSIGN(auto pantry,
               kladde::Document<T>::open_evolving(varve::io::posix_file_system(), path, versions));
  VARVE_TRY(obey_input([&](const std::string& command) { return change(pantry, command); }));
  return pantry.close();
}

Result<void> run(const std::string& program, const std::string& path) {
  if (program == "log") {
    return run_log(path);
  }
  if (program == "pantry") {
    return run_document(path, kladde::Migrations<Pantry>());
  }
  const auto add_year = [](Pantry old) {
    return DatedPantry{old.season, std::move(old.shopping), std::move(old.stock), 2026};
  };
  return run_document(path, kladde::Migrations<Pantry>().then<DatedPantry>(add_year));
}

}  // namespace

int main(int count, char** words) {
  if (count != 3) {
    return 64;
  }
  std::ios::sync_with_stdio(false);
  const auto done = run(words[1], words[2]);
  if (!done) {
    std::cerr << done.error().text() << '\n';
  }
  return done ? 0 : varve::exit_code(done.error());
}
