// SPDX-License-Identifier: MIT OR Apache-2.0
#include <map>

#include "base/interrupt.hpp"
#include "tests/process/writers.hpp"
#include "tests/store/probe_stores.hpp"
#include "varve/arena_reader.hpp"
#include "varve/arrow.hpp"
#include "varve/kladde_document.hpp"

namespace varve::test {
namespace {

// Opens a handle, and returns a function that describes what the handle reads.
using Reading = std::function<std::string()>;
struct ReaderKind {
  std::string name;
  std::string writer;  // of writer_kinds()
  std::function<Reading(const std::string& path)> open;

  friend std::ostream& operator<<(std::ostream& out, const ReaderKind& kind) {
    return out << kind.name;
  }
};

Reading open_view_reading(const std::string& path) {
  return [view = std::shared_ptr(open_store(path).value())] {
    FindingList findings;
    const VerifyReport report = view->verify({}, findings).value();
    return rendered_rows(*view, Face::log).value() + rendered_rows(*view, Face::state).value() +
           std::string(to_text(report.verdict)) + std::to_string(view->info().value().bytes);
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
  std::vector<ReaderKind> kinds = {{"LogReader", "Journal", open_log_reading},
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

  const InDirectory here(scratch.path());
  const Reading read = GetParam().open("store");
  fs::current_path("other");
  EXPECT_EQ(read(), expected);
}

TEST_P(HostedReader, KeepsWorkingInAForkedChild) {
  make_store(scratch / "store", {0, 1});
  Reading read = GetParam().open(scratch / "store");
  const std::string expected = read();
  EXPECT_TRUE(passes_in_child([&] {
    EXPECT_EQ(read(), expected);
    read = nullptr;
  }));
  EXPECT_EQ(read(), expected);
}

INSTANTIATE_TEST_SUITE_P(All, HostedReader, ::testing::ValuesIn(reader_kinds()),
                         [](const auto& tested) { return tested.param.name; });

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
  if (address_sanitized() || thread_sanitized()) {
    GTEST_SKIP() << "the sanitizers' allocators can deadlock in the child of a threaded process";
  }
  ArrowArrayStream stream{};
  ASSERT_TRUE(export_arrow_stream(view, request, std::make_shared<FindingList>(), &stream));
  ArrowArray array{};
  EXPECT_TRUE(passes_in_child([&] {
    EXPECT_EQ(stream.get_next(&stream, &array), EIO);
    EXPECT_TRUE(std::string_view(stream.get_last_error(&stream)).contains("start it again"));
    stream.release(&stream);
  }));
  std::size_t count = 0;
  while (stream.get_next(&stream, &array) == 0 && array.release != nullptr) {
    count += static_cast<std::size_t>(array.length);
    array.release(&array);
  }
  stream.release(&stream);
  EXPECT_EQ(count, lines_of(rows).size());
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
