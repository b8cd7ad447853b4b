// SPDX-License-Identifier: MIT OR Apache-2.0
// What a store must not write to, hand out or lose: other dialects and revisions, corrupt pages,
// acknowledged roots.
#include <gmock/gmock.h>

#include <fstream>

#include "engine/replace/salvage_in_place.hpp"
#include "tests/kladde/foreign.hpp"
#include "tests/kladde/load.hpp"
#include "varve/salvage.hpp"
#include "varve/store.hpp"

namespace varve::kladde::test {
namespace {

using varve::test::run_tool;

void corrupt_text(io::SimulatedFileSystem& files, const std::string& text) {
  const base::Bytes bytes = files.get(k_path).value();
  const auto file = must(files.open_file(k_path, io::OpenMode::read_write));
  const std::string_view all = base::as_text(bytes);
  for (auto at = all.find(text); at != all.npos; at = all.find(text, at + text.size())) {
    must(file->write_at(base::as_bytes("?"), at));
  }
}

std::vector<std::string> verify_codes(io::SimulatedFileSystem& files) {
  FindingList findings;
  must(must(find_format("kladde")->open(files, k_path, {}))->verify({}, findings));
  std::vector<std::string> codes;
  for (const Finding& finding : findings.findings()) {
    codes.push_back(finding.code);
  }
  return codes;
}

// An epoch-1 store with this table whose root is 1.
base::Bytes file_with_table(std::string_view table, Id schema, std::string_view fingerprint = "") {
  Header header;
  base::Bytes bytes = slot_page(header, hex("00"));
  header.epoch = 1;
  header.root_allocation = 1;
  header.schema_table = schema;
  std::ranges::copy(hex(fingerprint), header.root_fingerprint.begin());
  base::ByteWriter(bytes).bytes(slot_page(header, hex(table)));
  return bytes;
}

TEST(Dialects, AnAmbiguousFileIsWrittenOnlyInANamedDialect) {
  // Nine inline bytes in dialect A; four, and an allocation of zeros, in dialect B.
  const auto files = memory(file_with_table("00 01 0d 00 21 08 ca 94 01 03 00 80 20", 0));
  const Format& format = *find_format("kladde");
  const std::uint64_t before = files->hash();
  WriteRequest request;
  EXPECT_EQ(format.open_appender(*files, k_path, request).error().reason, word::ambiguous_dialect);
  EXPECT_EQ(format.recover(*files, k_path, request).error().code, ErrorCode::unsupported);
  EXPECT_EQ(format.compact(*files, k_path, request).error().code, ErrorCode::unsupported);
  EXPECT_EQ(files->hash(), before);
  EXPECT_THAT(verify_codes(*files), testing::ElementsAre(word::ambiguous_dialect));
  for (const char* dialect : {"a", "b"}) {
    request.options["dialect"] = dialect;
    EXPECT_TRUE(format.open_appender(*files, k_path, request)) << dialect;
  }
  EXPECT_EQ(must(Store::open(*files, k_path))->size(1), 9U);

  {
    const auto store = must(Store::open(*files, k_path));
    commit_write(*store, 7, 0, "rot");
    commit_write(*store, 8, 0, "later");
  }
  corrupt_text(*files, "rot");
  FindingList findings;
  SalvageRequest salvage;
  const auto refused = model::salvage_in_place(format, *files, k_path, salvage, findings);
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().message, testing::HasSubstr("other contents with --dialect b"));
  salvage.options["dialect"] = "a";
  EXPECT_EQ(must(model::salvage_in_place(format, *files, k_path, salvage, findings)).target,
            k_path);
}

void expect_span_revision(const base::Bytes& bytes) {
  const auto files = memory(bytes);
  for (const Dialect dialect : {Dialect::a, Dialect::b}) {
    StoreOptions options;
    options.dialect = dialect;
    const auto store = Store::open(*files, k_path, options);
    ASSERT_FALSE(store);
    EXPECT_EQ(store.error().reason, word::revision);
    EXPECT_EQ(store.error().code, ErrorCode::unsupported);
  }
  EXPECT_EQ(files->get(k_path).value(), bytes);
}

TEST(SpanRevision, IsProvenByItsFingerprint) {
  // A map of text to u32, with upstream's published fingerprint.
  base::Bytes bytes = file_with_table("00 01 04 00 00 01 0e 03 84 01 02 86 02 00", 2,
                                      "6a33dc4a1e560e465f7a50543f62c492");
  expect_span_revision(bytes);
  bytes[k_page_bytes + k_root_fingerprint_offset] ^= std::byte{1};  // the older header governs
  expect_span_revision(bytes);
}

TEST(SpanRevision, IsRecognisedWithoutASchema) {
  expect_span_revision(file_with_table("00 01 0a 74 65 61 ff 00", 0));
}

TEST(SpanRevision, IsRecognisedBeforeItsFirstFlush) {
  const auto files = memory_store();
  Journaled(*files, k_path).append(hex("02 00 04 74 65 61 ff"));
  expect_span_revision(files->get(k_path).value());
}

TEST(SpanRevision, CommandsThatNeedAllocationsExitWithThree) {
  VARVE_REQUIRE_SHARED();
  const varve::test::ScratchDirectory scratch;
  const auto sample = varve::test::shared_path("samples/kladde/derived-counter.kladde");
  const std::string path = varve::test::copy_tree(sample, scratch / "counter").string();
  using Commands = std::vector<std::vector<std::string>>;
  for (auto command : Commands{{"state"},
                               {"state", "--partial"},
                               {"stats"},
                               {"diff", path},
                               {"append"},
                               {"recover"},
                               {"append", "--dialect", "a"},
                               {"compact"}}) {
    command.push_back(path);
    EXPECT_EQ(run_tool(command).exit_code, 3) << command.front();
  }
  EXPECT_EQ(varve::test::read_file(path), varve::test::read_file(sample));
}

TEST(SpanRevision, WithoutASchemaReadingCommandsExitWithThree) {
  const varve::test::ScratchDirectory scratch;
  const std::string path = (scratch / "untyped").string();
  std::ofstream(path, std::ios::binary)
      << base::as_text(file_with_table("00 01 0a 74 65 61 ff 00", 0));
  for (const char* verb : {"info", "verify", "cat", "state", "stats", "explain"}) {
    EXPECT_EQ(run_tool({verb, path}).exit_code, 3) << verb;
  }
  EXPECT_EQ(run_tool({"get", "--root", path}).exit_code, 3);
}

TEST(CorruptPages, AreNeitherReturnedNorCopied) {
  const std::vector<std::function<void(Transaction&)>> changes = {
      [](Transaction& change) { change.copy(150, 0, 40, 999, 0); },
      [](Transaction& change) { change.copy(150, 0, 3000, 999, 0); },
      [](Transaction& change) { change.move(150, 0, 40, 999, 0); },
      [](Transaction& change) { change.splice(150, 0, 0, base::as_bytes("shift")); },
  };
  for (const std::size_t size : {40U, 3000U}) {  // in a table page, in a data page
    for (const auto& add : changes) {
      const auto files = memory_store();
      const auto store = must(Store::open(*files, k_path));
      for (Id id = 1; id <= 400; ++id) {
        commit_write(*store, id, 0,
                     id == 150 ? "rot" + std::string(size, 'r') : std::string(40, 'x'));
      }
      must(store->flush());
      corrupt_text(*files, "rot");
      std::byte byte{0};
      EXPECT_EQ(store->read(150, 0, {&byte, 1}).error().code, ErrorCode::damaged);
      Transaction change;
      add(change);
      must(store->commit(change));
      // A flush may hand a Ref over without reading it; the page then stays in use.
      if (const auto flushed = store->flush(); !flushed) {
        EXPECT_EQ(flushed.error().reason, word::page_check);
      }
      EXPECT_EQ(open_strictly(*files, k_path).error().reason, word::page_check) << size;
    }
  }
}

TEST(CorruptPages, AScanDoesNotReturnAPageThatGoesBadAfterItsCheck) {
  class Corrupter final : public BatchSink {
   public:
    explicit Corrupter(io::SimulatedFileSystem& files) : files_(files) {}
    Result<bool> consume(Batch) override {
      corrupt_text(files_, "rot");
      return true;
    }

   private:
    io::SimulatedFileSystem& files_;
  };
  const auto files = memory_store();
  const auto store = must(Store::open(*files, k_path));
  commit_write(*store, 1, 0, std::string(2 << 20, 'x'));  // a batch of its own
  commit_write(*store, 2, 100'000, std::string(100'000, 'y') + "rot");
  must(store->close());
  Corrupter sink(*files);
  FindingList findings;
  ScanRequest request;
  request.face = Face::state;
  const auto view = must(find_format("kladde")->open(*files, k_path, {}));
  EXPECT_EQ(view->scan(request, sink, findings).error().reason, word::page_check);
}

TEST(CorruptPages, AHeaderOrJournalInMemoryIsWrittenFromMemory) {
  const auto files = memory_store();
  const auto store = must(Store::open(*files, k_path));
  commit_write(*store, 1, 0, "rot in the header");
  must(store->flush());
  // Past the bytes that the check for a replaced file compares.
  const std::string journal = std::string(100, '.') + "rot in the journal";
  commit_write(*store, 2, 0, journal);
  corrupt_text(*files, "rot");
  must(store->flush());
  EXPECT_EQ(must(open_strictly(*files, k_path)).recovered,
            (Contents{{1, "rot in the header"}, {2, journal}}));
}

TEST(CorruptPages, AJournalPageThatLeftMemoryIsVerified) {
  const auto files = memory_store();
  const auto store = must(Store::open(*files, k_path));
  commit_write(*store, 1, 0, "rot" + std::string(17 << 20, 'x'));
  corrupt_text(*files, "rot");
  std::byte byte{0};
  EXPECT_EQ(must(store->read(1, 8000, {&byte, 1})), 1U);
  EXPECT_EQ(store->read(1, 0, {&byte, 1}).error().code, ErrorCode::damaged);
  EXPECT_EQ(store->flush().error().code, ErrorCode::damaged);
}

TEST(HeaderLines, AreDurableOnceAcknowledgedAndPrecedeLaterRecords) {
  const auto files = memory_store();
  const auto appender = must(find_format("kladde")->open_appender(*files, k_path, {}));
  must(appender->append_line(R"({"header":{"root_allocation":7,"schema_table":0,)"
                             R"("consolidator_state":0,"root_fingerprint":")" +
                             std::string(32, '0') + "\"}}"));
  EXPECT_EQ(must(appender->sync()), 1U);
  EXPECT_EQ(must(open_strictly(*files, k_path)).world.header.root_allocation, 7U);
  EXPECT_THAT(verify_codes(*files), testing::ElementsAre(word::dangling_root));
  must(appender->append_line(R"({"op":"resize","id":7,"size":0})"));
  EXPECT_THAT(verify_codes(*files), testing::IsEmpty());
}

TEST(HeaderFields, AFlushKeepsANewerFormatVersion) {
  Header header;
  header.format_version = 5;
  const auto files = memory(slot_page(header, hex("00")));
  const auto store = must(Store::open(*files, k_path));
  commit_write(*store, 1, 0, "x");
  must(store->close());
  EXPECT_EQ(must(open_strictly(*files, k_path)).world.header.format_version, 5U);
}

TEST(HeaderFields, ASalvageKeepsANewerFormatVersion) {
  Header header;
  header.format_version = 5;
  const auto files = memory(slot_page(header, hex("00")));
  SalvageRequest request;
  request.target = "/salvaged";
  FindingList findings;
  must(find_format("kladde")->salvage(*files, k_path, request, findings));
  EXPECT_EQ(must(open_strictly(*files, "/salvaged")).world.header.format_version, 5U);
}

TEST(ReadOnlyStore, ReadsBesideAWriterAndChangesNothing) {
  const auto files = memory_store();
  const auto writer = must(Store::open(*files, k_path));
  commit_write(*writer, 1, 0, std::string(3000, 'a'));
  must(writer->flush());
  commit_write(*writer, 2, 0, "journal");
  StoreOptions options;
  options.read_only = true;
  files->set_trace(true);
  const auto reader = must(Store::open(*files, k_path, options));
  const auto late_reader = must(Store::open(*files, k_path, options));
  Transaction change;
  change.free(1);
  EXPECT_EQ(reader->commit(change).error().code, ErrorCode::invalid_argument);
  EXPECT_FALSE(reader->flush() || reader->sync() || reader->compact() || reader->fresh_id());
  EXPECT_EQ(reader->status().journal_transactions, 1U);
  for (const io::Call& call : files->trace()) {
    EXPECT_EQ(io::mask_of(call.kind) & (io::k_changing_calls | io::mask_of(io::CallKind::lock)),
              0U);
  }
  commit_write(*writer, 2, 0, "JOURNAL");
  EXPECT_EQ(contents_of(*reader), (Contents{{1, std::string(3000, 'a')}, {2, "journal"}}));
  must(reader->close());
  for (int round = 0; round < 4; ++round) {
    commit_write(*writer, 1, 0, std::string(3000, 'b'));
    must(writer->flush());
  }
  std::byte byte{0};
  EXPECT_EQ(late_reader->read(1, 0, {&byte, 1}).error().code, ErrorCode::locked);
}

}  // namespace
}  // namespace varve::kladde::test
