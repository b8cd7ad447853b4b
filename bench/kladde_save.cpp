// SPDX-License-Identifier: MIT OR Apache-2.0
// A program that keeps its own struct and saves all of it: Ref::set(), which syncs, compared with
// cereal's binary archive, which is written to a temporary file, synced and renamed. The times are
// processor time of all threads. A row's saves follow each other in one open document, and its
// final flush is part of their time.
//
// The value is a simulation of cells, of about 1 MB and 30 MB; with --quick only the former. The
// rows "short strings" have an address book of the same sizes, whose every string is an allocation.
#include <fcntl.h>
#include <malloc.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cereal/archives/binary.hpp>
#include <cereal/types/optional.hpp>
#include <cereal/types/string.hpp>
#include <cereal/types/unordered_map.hpp>
#include <cereal/types/variant.hpp>
#include <cereal/types/vector.hpp>
#include <format>
#include <random>

#include "bench/harness.hpp"
#include "varve/kladde_document.hpp"

// Declares a struct for both contenders.
#define SAVED_STRUCT(Name, ...)                  \
  VARVE_KLADDE_CHECKED_STRUCT(Name, __VA_ARGS__) \
  bool operator==(const Name&) const = default;  \
  template <class Archive>                       \
  void serialize(Archive& archive) {             \
    archive(__VA_ARGS__);                        \
  }

namespace {

using namespace varve;
using bench::must;

enum class Living : std::uint8_t { ready, growing, dying };
VARVE_KLADDE_ENUM(Living, ready, growing, dying)

struct Point {
  float x = 0, y = 0;
  SAVED_STRUCT(Point, x, y)
};
struct Connection {
  std::uint64_t cell = 0;
  float distance = 0, angle = 0;
  SAVED_STRUCT(Connection, cell, distance, angle)
};
struct Neuron {
  std::vector<float> weights;
  float bias = 0;
  SAVED_STRUCT(Neuron, weights, bias)
};
struct Muscle {
  float bending = 0;
  std::int32_t mode = 0;
  SAVED_STRUCT(Muscle, bending, mode)
};
struct Cell {
  std::uint64_t id = 0;
  Point position, velocity;
  float energy = 0, stiffness = 0;
  std::int32_t colour = 0, age = 0;
  Living living = Living::ready;
  bool is_barrier = false;
  std::optional<std::int32_t> creature;
  std::vector<Connection> connections;
  std::variant<Muscle, Neuron> function;
  std::string name;
  SAVED_STRUCT(Cell, id, position, velocity, energy, stiffness, colour, age, living, is_barrier,
               creature, connections, function, name)
};
struct World {
  std::uint64_t step = 0;
  std::vector<Cell> cells;
  SAVED_STRUCT(World, step, cells)
};
using Registry = std::unordered_map<std::uint64_t, Cell>;

struct Contact {
  std::uint32_t id = 0;
  std::string name, city, phone;
  SAVED_STRUCT(Contact, id, name, city, phone)
};
using Contacts = std::vector<Contact>;

// About, in cereal's archive.
constexpr std::size_t k_cell_bytes = 160;
constexpr std::size_t k_contact_bytes = 56;
constexpr int k_saves_per_round = 4;

Cell make_cell(std::mt19937_64& random) {
  const auto real = [&] { return std::generate_canonical<float, 24>(random); };
  Cell cell;
  cell.id = random();
  cell.position = {real(), real()};
  cell.velocity = {real(), real()};
  cell.energy = real();
  cell.colour = static_cast<std::int32_t>(random() % 7);
  cell.creature = static_cast<std::int32_t>(random() % 1000);
  cell.connections.resize(2 + random() % 4);
  std::ranges::generate(cell.connections, [&] { return Connection{random(), real(), real()}; });
  if (random() % 3 == 0) {
    Neuron& neuron = cell.function.emplace<Neuron>();
    std::generate_n(std::back_inserter(neuron.weights), 16, real);
  }
  cell.name = random() % 8 == 0 ? std::format("cell {}", cell.id % 100'000) : "";
  return cell;
}

World make_world(std::size_t bytes) {
  std::mt19937_64 random(1);
  World world;
  world.cells.resize(bytes / k_cell_bytes);
  std::ranges::generate(world.cells, [&] { return make_cell(random); });
  return world;
}

Contacts make_contacts(std::size_t bytes) {
  std::mt19937_64 random(1);
  Contacts contacts;
  contacts.reserve(bytes / k_contact_bytes);
  for (std::uint32_t id = 0; id < bytes / k_contact_bytes; ++id) {
    contacts.push_back({id, std::format("name {}", random() % 1'000'000),
                        std::format("city {}", random() % 1000),
                        std::format("+{}", random() % 100'000'000)});
  }
  return contacts;
}

double seconds_of(const std::function<void()>& work) {
  const std::clock_t begin = std::clock();
  work();
  return static_cast<double>(std::clock() - begin) / CLOCKS_PER_SEC;
}

template <class T>
void save_with_cereal(const T& value, const std::string& path) {
  const std::string staged = path + ".new";
  {
    std::ofstream file(staged, std::ios::binary);
    cereal::BinaryOutputArchive archive(file);
    archive(value);
    must(file.flush().good(), "writing the archive");
  }
  const int descriptor = ::open(staged.c_str(), O_RDONLY | O_CLOEXEC);
  must(::fsync(descriptor) == 0 && ::close(descriptor) == 0, "fsync");
  std::filesystem::rename(staged, path);
}

template <class T>
T load_with_cereal(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  cereal::BinaryInputArchive archive(file);
  T value;
  archive(value);
  return value;
}

template <class T>
kladde::Document<T> open_document(const std::string& path, const T& initial = {}) {
  auto document = kladde::Document<T>::open_evolving(path, initial);
  must(document.has_value(), "open_evolving");
  return *std::move(document);
}

template <class T>
T value_of(kladde::Document<T>& document) {
  auto value = document.root().get();
  must(value.has_value(), "get");
  return *std::move(value);
}

template <class T>
void save_with_varve(kladde::Document<T>& document, const T& value) {
  must(document.root().set(value).has_value(), "set");
}

class SaveBench {
 public:
  SaveBench(bench::Runner& runner, const std::string& directory, std::size_t megabytes)
      : runner_(runner),
        archive_(directory + "/world.cereal"),
        document_(directory + "/world.kladde"),
        megabytes_(megabytes) {}

  // It forks, so it must run while this process is small.
  void measure_memory() {
    if (!runner_.wants(name_of("peak memory"))) {
      return;
    }
    peak_of([&] {
      const World world = make_world(megabytes_ * 1'000'000);
      save_with_cereal(world, archive_);
      must(recreate(world).close().has_value(), "close");
    });
    const double cereal_bytes = peak_of([&] {
      auto world = load_with_cereal<World>(archive_);
      world.cells[7].energy += 1;
      save_with_cereal(world, archive_);
    });
    const double varve_bytes = peak_of([&] {
      auto document = open_document<World>(document_);
      World world = value_of(document);
      world.cells[7].energy += 1;
      save_with_varve(document, world);
    });
    runner_.note(name_of("peak memory to load, change and save, cereal"), cereal_bytes / 1e6, "MB");
    runner_.note(name_of("peak memory to load, change and save, varve"), varve_bytes / 1e6, "MB");
  }

  // The same holds for this.
  void measure_memory_of_first_set() {
    const std::string row = name_of("short strings, peak memory of the first set beside the value");
    if (!runner_.wants(row)) {
      return;
    }
    const auto peak_with = [&](const std::function<void(const Contacts&)>& save) {
      return peak_of([&] { save(make_contacts(megabytes_ * 1'000'000)); }) / 1e6;
    };
    const double alone = peak_with([](const Contacts&) {});
    const double peer = peak_with([&](const Contacts& all) { save_with_cereal(all, archive_); });
    const double ours = peak_with([&](const Contacts& all) { set_first(all); });
    runner_.note(row + ", cereal", peer - alone, "MB");
    runner_.note(row + ", varve", ours - alone, "MB");
  }

  void measure_short_strings() {
    const Contacts contacts = make_contacts(megabytes_ * 1'000'000);
    const auto save = [&] {
      std::filesystem::remove(archive_);
      std::filesystem::remove(document_);
      return std::array{seconds_of([&] { save_with_cereal(contacts, archive_); }),
                        seconds_of([&] { set_first(contacts); })};
    };
    if (const char* const row = "short strings, first set and close"; runner_.wants(name_of(row))) {
      report(row, save);
    }
    if (const char* const row = "short strings, open and get"; runner_.wants(name_of(row))) {
      save();
      measure_loading(row, contacts);
    }
  }

  void measure_times() {
    const World world = make_world(megabytes_ * 1'000'000);
    measure_files(world);
    const auto any = [&](World& of) -> Cell& { return of.cells[random_() % of.cells.size()]; };
    measure_saves<World>("save one float", world, [&](World& now) { any(now).energy += 1; });
    measure_saves<World>("insert at the front", world, [&](World& now) {
      now.cells.insert(now.cells.begin(), make_cell(random_));
    });
    measure_saves<World>("erase at the front", world,
                         [&](World& now) { now.cells.erase(now.cells.begin()); });
    measure_saves<World>("change an alternative", world, [&](World& now) {
      auto& function = any(now).function;
      function = function.index() == 0 ? decltype(Cell::function)(Neuron{{1, 2}, 3}) : Muscle();
    });
    measure_saves<World>("every cell moves", world, [&](World& now) {
      for (Cell& cell : now.cells) {
        cell.position = {cell.position.x + cell.velocity.x, cell.position.y + cell.velocity.y};
      }
    });
    measure_saves<World>("shuffle everything", world,
                         [&](World& now) { std::ranges::shuffle(now.cells, random_); });
    Registry registry;
    for (const Cell& cell : world.cells) {
      registry[cell.id] = cell;
    }
    measure_saves<Registry>("one entry of an unordered_map", registry,
                            [&](Registry& now) { now.at(world.cells[7].id).energy += 1; });
  }

 private:
  std::string name_of(std::string_view row) const {
    return std::format("{}, {} MB", row, megabytes_);
  }

  template <class T>
  kladde::Document<T> recreate(const T& value) const {
    std::filesystem::remove(document_);
    return open_document(document_, value);
  }

  void set_first(const Contacts& contacts) const {
    auto document = recreate(Contacts());
    save_with_varve(document, contacts);
    must(document.close().has_value(), "close");
  }

  static double peak_of(const std::function<void()>& work) {
    std::array<int, 2> ends{};
    must(::pipe(ends.data()) == 0, "pipe");
    std::uint64_t bytes = 0;
    const pid_t child = ::fork();
    if (child == 0) {
      work();
      bytes = bench::peak_resident_bytes();
      ::_exit(::write(ends[1], &bytes, sizeof bytes) == sizeof bytes ? 0 : 1);
    }
    ::close(ends[1]);
    must(::read(ends[0], &bytes, sizeof bytes) == sizeof bytes, "the child");
    ::close(ends[0]);
    ::waitpid(child, nullptr, 0);
    return static_cast<double>(bytes);
  }

  // `round` returns the seconds of cereal and of Varve.
  void report(std::string_view row, const std::function<std::array<double, 2>()>& round) {
    std::vector<std::vector<double>> seconds(2);
    for (int i = 0; i < runner_.rounds(); ++i) {
      const auto [peer, ours] = round();
      seconds[0].push_back(peer);
      seconds[1].push_back(ours);
    }
    const std::vector<double> rates =
        runner_.report({name_of(row), "calls", 1, bench::Timing::cpu},
                       {{"cereal", bench::k_peer, {}}, {"varve", bench::k_ours, {}}}, seconds);
    runner_.note(name_of(row) + ", time over cereal's", rates[0] / rates[1], "times");
  }

  void measure_files(const World& world) {
    const auto create = [&] {
      std::filesystem::remove(archive_);
      std::filesystem::remove(document_);
      return std::array{seconds_of([&] { save_with_cereal(world, archive_); }), seconds_of([&] {
                          must(open_document(document_, world).close().has_value(), "close");
                        })};
    };
    create();
    if (runner_.wants(name_of("create"))) {
      report("create", create);
      const auto archive_bytes = static_cast<double>(std::filesystem::file_size(archive_));
      runner_.note(name_of("cereal's file"), archive_bytes / 1e6, "MB");
      runner_.note(name_of("new file over cereal's"),
                   static_cast<double>(std::filesystem::file_size(document_)) / archive_bytes,
                   "times");
    }
    if (runner_.wants(name_of("open and get"))) {
      measure_loading("open and get", world);
    }
  }

  // Both files must have the value.
  template <class T>
  void measure_loading(std::string_view row, const T& saved) {
    report(row, [&] {
      // Each starts as a new process does, without the pages that the other one has freed.
      T loaded;
      ::malloc_trim(0);
      const double peer = seconds_of([&] { loaded = load_with_cereal<T>(archive_); });
      loaded = T();
      ::malloc_trim(0);
      std::optional<kladde::Document<T>> document;
      const double ours =
          seconds_of([&] { loaded = value_of(document.emplace(open_document<T>(document_))); });
      must(loaded == saved, "comparing");
      return std::array{peer, ours};
    });
  }

  template <class T>
  void measure_saves(std::string_view row, const T& initial, const std::function<void(T&)>& edit) {
    if (!runner_.wants(name_of(row))) {
      return;
    }
    auto document = recreate(initial);
    T value = value_of(document);
    report(row, [&] {
      std::array<double, 2> seconds{};
      for (int save = 0; save < k_saves_per_round; ++save) {
        edit(value);
        seconds[1] += seconds_of([&] { save_with_varve(document, value); }) / k_saves_per_round;
      }
      seconds[1] +=
          seconds_of([&] { must(document.flush().has_value(), "flush"); }) / k_saves_per_round;
      seconds[0] = seconds_of([&] { save_with_cereal(value, archive_); });
      return seconds;
    });
    must(document.close().has_value(), "close");
    auto reopened = open_document<T>(document_);
    must(value_of(reopened) == value, "comparing");
  }

  bench::Runner& runner_;
  std::string archive_;
  std::string document_;
  std::size_t megabytes_;
  std::mt19937_64 random_{2};
};

}  // namespace

int main(int argc, char** argv) {
  bench::Runner runner("kladde_save", argc, argv);
  const std::string directory = bench::scratch_directory();
  std::vector<SaveBench> sizes{{runner, directory, 1}};
  if (!runner.quick()) {
    sizes.emplace_back(runner, directory, 30);
  }
  for (SaveBench& size : sizes) {
    size.measure_memory();
    size.measure_memory_of_first_set();
  }
  for (SaveBench& size : sizes) {
    size.measure_times();
    size.measure_short_strings();
  }
  std::filesystem::remove_all(directory);
  return runner.finish();
}
