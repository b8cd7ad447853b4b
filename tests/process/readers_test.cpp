// SPDX-License-Identifier: MIT OR Apache-2.0
#include <map>
#include <mutex>
#include <thread>

#include "base/interrupt.hpp"
#include "tests/process/writers.hpp"
#include "tests/remote/archive_server.hpp"
#include "tests/store/probe_stores.hpp"
#include "varve.h"
#include "varve/arena_reader.hpp"
#include "varve/arrow.hpp"
#include "varve/jss_plan.hpp"
#include "varve/kladde_document.hpp"
#include "varve/log.h"

namespace varve::test {
namespace {

// Opens a handle, and returns a function that describes what the handle reads.
using Reading = std::function<std::string()>;
struct ReaderKind {
  std::string name;
  std::string writer;  // of writer_kinds()
  std::function<Reading(const std::string& path)> open;
  bool has_thread = false;

  friend std::ostream& operator<<(std::ostream& out, const ReaderKind& kind) {
    return out << kind.name;
  }
};

Reading reading_of(std::shared_ptr<StoreView> opened) {
  return [view = std::move(opened)] {
    FindingList findings;
    const VerifyReport report = view->verify({}, findings).value();
    return rendered_rows(*view, Face::log).value() + rendered_rows(*view, Face::state).value() +
           std::string(to_text(report.verdict)) + std::to_string(view->info().value().bytes);
  };
}

Reading open_view_reading(const std::string& path) { return reading_of(open_store(path).value()); }

// The lexicon lies beside the store, and is named as the store is: relatively or not.
std::string write_lexicon(const std::string& store) {
  write_file(store + ".json", R"({"lexicon":1,"id":"org.example.probe","defs":{"main":{
      "type":"record","record":{"type":"object","properties":{"text":{"type":"string"}}}}}})");
  return store + ".json";
}

Reading open_table_reading(const std::string& path) {
  OpenOptions options;
  options.options = {{"lexicon", write_lexicon(path)}, {"table", "probe"}};
  return reading_of(open_store(path, options).value());
}

// The server runs in the test's own process, where a child can reach it but must not destroy it.
Reading open_served_reading(const fs::path& directory, const std::string& below) {
  const auto stop = [owner = ::getpid()](serve::test::ArchiveServer* server) {
    if (::getpid() == owner) {
      delete server;
    }
  };
  const std::shared_ptr<serve::test::ArchiveServer> server(
      new serve::test::ArchiveServer(directory), stop);
  return [server, read = open_view_reading(server->url() + below)] { return read(); };
}

Reading open_remote_archive_reading(const std::string& path) {
  std::ignore = find_format("jss")->seal(io::posix_file_system(), path, {});
  return open_served_reading(fs::absolute(path), "");
}

Reading open_remote_file_reading(const std::string& path) {
  return open_served_reading(fs::absolute(path).parent_path(), "/files/store");
}

Reading open_planner_reading(const std::string& path) {
  std::ignore = find_format("jss")->seal(io::posix_file_system(), path, {});
  auto opened = jss::SnapshotPlanner::open(io::posix_file_system(), path);
  return [planner = std::make_shared<jss::SnapshotPlanner>(std::move(opened).value())] {
    EXPECT_TRUE(planner->refresh());
    return planner->plan({}).value().to_json().text();
  };
}

// Reads the stream to its end, and releases it.
std::size_t count_rows(ArrowArrayStream& stream) {
  std::size_t count = 0;
  ArrowArray array{};
  while (stream.get_next(&stream, &array) == 0 && array.release != nullptr) {
    count += static_cast<std::size_t>(array.length);
    array.release(&array);
  }
  stream.release(&stream);
  return count;
}

Reading open_c_store_reading(const std::string& path, std::span<const varve_setting> settings) {
  varve_open_options options{};
  options.size = sizeof options;
  options.settings = settings.data();
  options.setting_count = settings.size();
  varve_store* opened = nullptr;
  EXPECT_EQ(varve_open(path.c_str(), &options, &opened, nullptr), VARVE_OK);
  return [store = std::shared_ptr<varve_store>(opened, varve_close)] {
    const varve_record_fn fault = [](void*, const char*, std::size_t) -> int { throw HostFault(); };
    EXPECT_EQ(varve_scan(store.get(), nullptr, fault, nullptr, nullptr, nullptr, nullptr),
              VARVE_INTERNAL);
    std::string text;
    const varve_record_fn append = [](void* to, const char* json, std::size_t length) {
      static_cast<std::string*>(to)->append(json, length);
      return 0;
    };
    EXPECT_EQ(varve_scan(store.get(), nullptr, append, nullptr, &text, nullptr, nullptr), VARVE_OK);
    ArrowArrayStream stream{};
    const varve_code code =
        varve_export_arrow(store.get(), nullptr, nullptr, nullptr, &stream, nullptr);
    EXPECT_EQ(code, VARVE_OK);
    return text + std::to_string(code == VARVE_OK ? count_rows(stream) : 0);
  };
}

Reading open_c_table_reading(const std::string& path) {
  const std::string lexicon = write_lexicon(path);
  const std::array<varve_setting, 2> settings{{{"lexicon", lexicon.c_str()}, {"table", "probe"}}};
  return open_c_store_reading(path, settings);
}

Reading open_c_log_reading(const std::string& path) {
  varve_wal_reader* opened = nullptr;
  EXPECT_EQ(varve_wal_reader_open(path.c_str(), &opened, nullptr), VARVE_WAL_OK);
  return [log = std::shared_ptr<varve_wal_reader>(opened, varve_wal_reader_close)] {
    const varve_wal_record* record = nullptr;
    std::size_t count = 0;
    EXPECT_EQ(varve_wal_reader_read_batch(log.get(), 1, 1, 0, &record, &count, nullptr),
              VARVE_WAL_OK);
    return count == 1 ? std::string(static_cast<const char*>(record->data), record->size) : "";
  };
}

Reading open_numbered_reading(const std::string& path) {
  return [log = std::shared_ptr(arena::LogReader::open(io::posix_file_system(), path).value())] {
    std::string text;
    for (std::uint64_t number = log->first_number().value();
         const auto record = log->read_number(number).value(); ++number) {
      text += static_cast<char>(record->payload.front());
    }
    return text;
  };
}

Reading open_log_reading(const std::string& path) {
  return [log = std::shared_ptr(arena::LogReader::open(io::posix_file_system(), path).value())] {
    std::string text;
    arena::Position at = log->first().value();
    while (const auto record = log->next(at, {}).value()) {
      text += static_cast<char>(record->payload.front());
      at = record->next;
    }
    return text;
  };
}

kladde::StoreOptions snapshot_options() {
  kladde::StoreOptions options;
  options.read_only = true;
  return options;
}

Reading open_snapshot_reading(const std::string& path) {
  auto opened = kladde::Store::open(io::posix_file_system(), path, snapshot_options());
  return [store = std::shared_ptr(std::move(opened).value())] {
    std::string text(store->size(store->ids().at(0)), '?');
    EXPECT_TRUE(store->read(store->ids().at(0), 0, std::as_writable_bytes(std::span(text))));
    return text;
  };
}

Reading open_document_reading(const std::string& path) {
  using Texts = kladde::Document<std::map<std::uint32_t, std::string>>;
  auto opened = Texts::open(io::posix_file_system(), path, snapshot_options());
  return [texts = std::make_shared<Texts>(std::move(opened).value())] {
    return texts->root().get().value().begin()->second;
  };
}

std::vector<ReaderKind> reader_kinds() {
  std::vector<ReaderKind> kinds = {
      {"LogReader", "Journal", open_log_reading},
      {"LogReader_numbered", "Journal", open_numbered_reading},
      {"SnapshotPlanner", "jss_Appender", open_planner_reading},
      {"typed_table", "jss_Appender", open_table_reading},
      {"remote_archive", "jss_Appender", open_remote_archive_reading, true},
      {"remote_file", "kladde_Appender", open_remote_file_reading, true},
      {"varve_store", "jss_Appender",
       [](const std::string& path) { return open_c_store_reading(path, {}); }},
      {"varve_store_table", "jss_Appender", open_c_table_reading},
      {"varve_wal_reader", "Journal", open_c_log_reading},
      {"kladde_Store", "kladde_Store", open_snapshot_reading},
      {"Document", "Document", open_document_reading}};
  for (const std::string& name : k_format_names) {
    kinds.push_back({name + "_View", name + "_Appender", open_view_reading});
  }
  return kinds;
}

class HostedReader : public ::testing::TestWithParam<ReaderKind> {
 protected:
  static void make_store(const fs::path& path, const RecordNumbers& numbers) {
    const auto kinds = writer_kinds();
    const auto kind = std::ranges::find(kinds, GetParam().writer, &WriterKind::name);
    ASSERT_TRUE(kind->create(path));
    const auto writer = kind->open(path).value();
    for (const unsigned number : numbers) {
      ASSERT_TRUE(writer->add(number));
    }
    ASSERT_TRUE(writer->close());
  }

  ScratchDirectory scratch;
};

TEST_P(HostedReader, StaysWithItsStoreAfterChdir) {
  fs::create_directory(scratch / "other");
  make_store(scratch / "store", {0, 1});
  make_store(scratch / "other/store", {5, 6, 7});
  const std::string expected = GetParam().open(scratch / "store")();
  ASSERT_NE(GetParam().open(scratch / "other/store")(), expected);
  write_file(scratch / "other/store.json", "not a lexicon");

  const InDirectory here(scratch.path());
  const Reading read = GetParam().open("store");
  fs::current_path("other");
  EXPECT_EQ(read(), expected);
}

TEST_P(HostedReader, KeepsWorkingInAForkedChild) {
  if (GetParam().has_thread && !can_fork_with_threads()) {
    GTEST_SKIP() << "not under a sanitizer";
  }
  make_store(scratch / "store", {0, 1});
  Reading read = GetParam().open(scratch / "store");
  const std::string expected = read();
  const auto read_often = [&] {
    for (int round = 0; round < 5; ++round) {
      EXPECT_EQ(read(), expected);
    }
  };
  const auto read_and_close = [&] {
    read_often();
    read = nullptr;
  };
  EXPECT_TRUE(passes_in_child(read_and_close, read_often));
  EXPECT_TRUE(passes_in_child([&] { read = nullptr; }));
  EXPECT_EQ(read(), expected);
}

INSTANTIATE_TEST_SUITE_P(All, HostedReader, ::testing::ValuesIn(reader_kinds()),
                         [](const auto& tested) { return tested.param.name; });

TEST(HostedRemoteView, AChildUsesNoConnectionOfItsParent) {
  if (!can_fork_with_threads()) {
    GTEST_SKIP() << "not under a sanitizer";
  }
  const ScratchDirectory scratch;
  make_probe_store(*find_format("jss"), io::posix_file_system(), scratch / "store");
  std::mutex mutex;
  std::set<std::thread::id> used;  // the server has one thread per connection
  const auto take_used = [&] {
    const std::scoped_lock lock(mutex);
    return std::exchange(used, {});
  };
  serve::test::ArchiveServer server(scratch / "store");
  server.tamper([&](const serve::test::Asked&, serve::test::Answer&) {
    const std::scoped_lock lock(mutex);
    used.insert(std::this_thread::get_id());
  });
  for (const char* const below : {"", "/files/seg_0000000000.jss"}) {
    const Reading read = open_view_reading(server.url() + below);
    const std::string expected = read();
    const auto of_parent = take_used();
    EXPECT_TRUE(passes_in_child([&] { EXPECT_EQ(read(), expected); }));
    const auto of_child = take_used();
    EXPECT_FALSE(of_child.empty());
    for (const std::thread::id connection : of_child) {
      EXPECT_FALSE(of_parent.contains(connection)) << below;
    }
  }
}

struct FaultyCallbacks final : BatchSink, BatchMapper, FindingSink, ExplainSink {
  Result<bool> consume(Batch) override { throw HostFault(); }
  void map(Batch&) const override { throw HostFault(); }
  void add(Finding) override { throw HostFault(); }
  bool add(ExplainRow) override { throw HostFault(); }
};

struct IgnoredRows final : BatchSink {
  Result<bool> consume(Batch) override { return true; }
};

class HostedScan : public ::testing::TestWithParam<std::string> {
 protected:
  void SetUp() override {
    make_probe_store(format, io::posix_file_system(), path, 4);
    view = open_store(path).value();
    request.face = format.probe_record(0, "0")->face;
    rows = rendered_rows(*view, request.face).value();
  }

  const Format& format = *find_format(GetParam());
  ScratchDirectory scratch;
  const std::string path = scratch / "store";
  std::shared_ptr<StoreView> view;
  ScanRequest request;
  std::string rows;
  FindingList findings;
  FaultyCallbacks faulty;
  IgnoredRows ignored;
};

TEST_P(HostedScan, WhatACallbackThrowsReachesTheCaller) {
  for (const unsigned threads : {1U, 3U}) {
    request.threads = threads;
    request.mapper = nullptr;
    EXPECT_THROW(std::ignore = view->scan(request, faulty, findings), HostFault);
    request.mapper = &faulty;
    EXPECT_THROW(std::ignore = view->scan(request, ignored, findings), HostFault);
    EXPECT_THROW(std::ignore = view->explain({}, faulty, findings), HostFault);
    VerifyRequest verify;
    verify.threads = threads;
    bool called = false;  // kladde reports no progress for so small a store
    verify.progress = [&](std::uint64_t, std::uint64_t) {
      called = true;
      throw HostFault();
    };
    try {
      EXPECT_TRUE(view->verify(verify, findings));
      EXPECT_FALSE(called);
    } catch (const HostFault&) {
      EXPECT_TRUE(called);
    }
    EXPECT_EQ(rendered_rows(*view, request.face, threads).value(), rows);
  }
}

TEST_P(HostedScan, AnInterruptionEndsTheCallAndIsNoDamage) {
  int polls_to_survive = 0;
  for (bool finished = false; !finished; ++polls_to_survive) {
    int polls = 0;
    try {
      const base::InterruptScope scope([&] { return polls++ == polls_to_survive; });
      EXPECT_EQ(view->verify({}, findings).value().verdict, Verdict::clean);
      finished = true;
    } catch (const base::Interrupted&) {
      EXPECT_GT(polls, polls_to_survive);  // a pipeline first delivers the earlier items
    }
  }
  EXPECT_GT(polls_to_survive, 1);
  EXPECT_EQ(findings.errors(), 0U);
  EXPECT_EQ(rendered_rows(*view, request.face).value(), rows);
}

TEST_P(HostedScan, AnArrowStreamFailsInAForkedChildAndContinuesInTheParent) {
  if (!can_fork_with_threads()) {
    GTEST_SKIP() << "not under a sanitizer";
  }
  ArrowArrayStream stream{};
  ASSERT_TRUE(export_arrow_stream(view, request, std::make_shared<FindingList>(), &stream));
  ArrowArray array{};
  EXPECT_TRUE(passes_in_child([&] {
    EXPECT_EQ(stream.get_next(&stream, &array), EIO);
    EXPECT_TRUE(std::string_view(stream.get_last_error(&stream)).contains("start it again"));
    stream.release(&stream);
  }));
  EXPECT_EQ(count_rows(stream), lines_of(rows).size());
}

TEST(HostedArrowStream, AThrowingFindingSinkDoesNotCrossTheInterface) {
  const ScratchDirectory scratch;
  make_probe_store(*find_format("jss"), io::posix_file_system(), scratch / "store");
  const fs::path segment = scratch / "store/seg_0000000000.jss";
  std::string bytes = read_file(segment);
  bytes.at(300) ^= 1;  // in the first block
  write_file(segment, bytes);
  ArrowArrayStream stream{};
  ASSERT_TRUE(export_arrow_stream(open_store(scratch / "store").value(), {},
                                  std::make_shared<FaultyCallbacks>(), &stream));
  ArrowArray array{};
  int code = 0;
  while ((code = stream.get_next(&stream, &array)) == 0 && array.release != nullptr) {
    array.release(&array);
  }
  EXPECT_EQ(code, EIO);
  EXPECT_STREQ(stream.get_last_error(&stream), "unknown exception");
  stream.release(&stream);
}

INSTANTIATE_TEST_SUITE_P(All, HostedScan, ::testing::ValuesIn(k_format_names),
                         [](const auto& tested) { return tested.param; });

}  // namespace
}  // namespace varve::test
