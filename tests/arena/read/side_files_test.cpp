// SPDX-License-Identifier: MIT OR Apache-2.0
// Sidecars, keys, committed_end, and files that a store should not contain.
#include <gmock/gmock.h>

#include <format>

#include "engine/replace/salvage_in_place.hpp"
#include "tests/arena/compaction_support.hpp"
#include "varve/salvage.hpp"

namespace varve::arena::test {
namespace {

const std::string k_in_arena = "/store/vectors_data.bin/";
const std::string k_one_atom = R"({"Atom":{"id":"secret","vector":{"dim":4096,"indices":[1]}}})";

std::string errors_in(io::FileSystem& files, const OpenOptions& options = {}) {
  return verify_store(files, options).words(Severity::warning);
}

std::string opening_refusal(io::FileSystem& files) {
  const auto journal = open_journal(files, "/store", quiet_options(), k_compacted);
  return journal ? "" : journal.error().reason;
}

TEST(ArenaSidecars, AMismatchIsDamageForReadersAndWriters) {
  io::SimulatedFileSystem files;
  const std::string generation =
      store_with(files, k_schema_2, {k_one_atom})->compact().value().new_generation;
  // The engine does not read the generation's copy.
  const std::string spare = k_in_arena + generation + "/format.json";
  put(files, spare + ".crc32", sidecar_text("other"));
  EXPECT_EQ(errors_in(files), "bad-spare-manifest");
  EXPECT_EQ(opening_refusal(files), "bad-manifest");
  put(files, spare + ".crc32", sidecar_text(text_of_file(files, spare)));
  for (const std::string& path : {std::string("/store/store.json"), k_in_arena + "format.json"}) {
    const std::string right = sidecar_text(text_of_file(files, path));
    for (const std::string& wrong : {sidecar_text("other"), std::string(), right + "x"}) {
      put(files, path + ".crc32", wrong);
      EXPECT_EQ(errors_in(files), "manifest-checksum") << path;
      EXPECT_EQ(verify_store(files).report.verdict, Verdict::damaged);
      EXPECT_EQ(opening_refusal(files), "manifest-checksum");
    }
    put(files, path + ".crc32", " " + right);
    EXPECT_EQ(errors_in(files), "");
  }
  ASSERT_TRUE(files.erase("/store/store.json"));
  EXPECT_EQ(errors_in(files), "manifest-checksum");
}

TEST(ArenaSidecars, CompactionCopiesTheManifestWithItsSidecar) {
  io::SimulatedFileSystem files;
  store_with(files, k_schema_2, {k_one_atom});
  const std::string manifest = with_replaced(small_manifest(k_compacted), "{", R"({"new":1,)");
  put(files, k_in_arena + "format.json", manifest);
  put(files, k_in_arena + "format.json.crc32", sidecar_text(manifest));
  const auto journal = must_open(files, "/store", k_compacted);
  for (int round = 0; round < 2; ++round) {
    const std::string path =
        k_in_arena + journal->compact().value().new_generation + "/format.json";
    EXPECT_EQ(text_of_file(files, path), manifest);
    EXPECT_EQ(text_of_file(files, path + ".crc32"), sidecar_text(manifest));
  }
}

TEST(ArenaForeignFiles, InTheLiveGenerationTheyStopCompaction) {
  io::SimulatedFileSystem files;
  const auto journal = store_with(files, k_schema_2, {k_one_atom});
  const std::string live = k_in_arena + journal->compact().value().new_generation + "/";
  const auto expect_refusal = [&](const std::string& name) {
    const std::uint64_t hash = files.hash();
    const auto refused = journal->compact();
    ASSERT_FALSE(refused) << name;
    EXPECT_EQ(refused.error().reason, "foreign-file");
    EXPECT_TRUE(refused.error().path.ends_with(name));
    EXPECT_EQ(files.hash(), hash);
    ASSERT_TRUE(files.erase(live + name));
  };
  for (const char* name : {"seg_0.sync-conflict-1.bin", "notes", ".hidden", "seg_7.bin"}) {
    put(files, live + name, "only copy");
    expect_refusal(name);
  }
  ASSERT_TRUE(files.add_directory(live + "index"));
  expect_refusal("index");
  ASSERT_TRUE(files.add_symlink(live + "link", "/elsewhere"));
  expect_refusal("link");
}

TEST(ArenaForeignFiles, ElsewhereTheyStayAndOldDirectoriesAreNamed) {
  io::SimulatedFileSystem files;
  store_with(files, k_schema_2, {k_one_atom});
  const std::string kept[] = {
      k_in_arena + "seg_0 (copy).bin",         k_in_arena + ".CURRENT.backup",
      k_in_arena + "gen-1-2/seg_0.bin",        k_in_arena + "gen-1-2/documents.ckpt",
      k_in_arena + "gen-1-2 (copy)/seg_0.bin", "/store/.compact-x/notes"};
  for (const std::string& path : kept) {
    put(files, path, "only copy");
  }
  EXPECT_TRUE(verify_store(files).words().contains("renamed-segment"));
  const auto done = must_open(files, "/store", k_compacted)->compact();
  ASSERT_TRUE(done) << done.error().text();
  EXPECT_EQ(done->warning,
            "vectors_data.bin/gen-1-2 is not removed because it may have records that the live "
            "generation lacks; "
            ".compact-x is not removed because it contains notes");
  for (const std::string& path : kept) {
    EXPECT_EQ(text_of_file(files, path), "only copy");
  }
}

TEST(ArenaCommittedEnd, FollowsTheDurableEndAndLeavesWithItsLog) {
  const std::string path = k_in_arena + "committed_end";
  io::SimulatedFileSystem files;
  store_with(files, k_schema_2, {k_one_atom});
  put(files, path, "not a valid word, and longer than one");
  EXPECT_EQ(errors_in(files), "");
  JournalOptions options = quiet_options();
  options.sync_each = false;
  const auto journal = must_open(files, "/store", k_compacted, options);
  const auto word = [&] {
    return committed_end_bytes({journal->end().segment, journal->end().offset});
  };
  const std::string opened_at = word();
  EXPECT_EQ(text_of_file(files, path), opened_at);
  while (journal->end().segment == 0) {
    ASSERT_TRUE(append(*journal, txn(k_one_atom)));
  }
  EXPECT_EQ(text_of_file(files, path), opened_at);
  ASSERT_TRUE(journal->sync());
  EXPECT_EQ(text_of_file(files, path), word());
  ASSERT_TRUE(journal->compact());
  EXPECT_FALSE(files.get(path));
}

TEST(ArenaCommittedEnd, PastTheLogItShowsALostTail) {
  io::SimulatedFileSystem files;
  const std::uint64_t end = store_with(files, k_schema_2, {k_one_atom})->end().offset;
  for (const LogPlace ahead : {LogPlace{0, end + 1}, LogPlace{1, 0}}) {
    put(files, k_in_arena + "committed_end", committed_end_bytes(ahead));
    EXPECT_EQ(errors_in(files), std::format("committed-end-ahead@{}", end));
    EXPECT_EQ(state_of(*open_view(files, "/store", {}, k_compacted)).verdict, Verdict::torn);
    EXPECT_EQ(must_open(files, "/store", k_compacted)->opening().written.actions.at(0).what,
              "update");
    EXPECT_EQ(errors_in(files), "");
  }
}

class ArenaKeys : public ::testing::Test {
 protected:
  void SetUp() override {
    put(files_, "/store/master.key", std::string(k_key_bytes, 'k'));
    put(files_, "/store/audit.effects.bin", "WARMAU02");
    // Sealed by an independent implementation.
    put(files_, "/store/key.check",
        hex("000102030405060708090a0b1dbc864324bde70637fe21aa0fa0"
            "71789b86df07f746eab4ccf4b1ea1042030aaf242e9a81d70898"));
  }

  io::SimulatedFileSystem files_;
  const std::string schema_ = with_replaced(schema_of_version(6), "\"encrypted\":false",
                                            R"("encrypted":true,"key_scheme":"master-key")");
};

TEST_F(ArenaKeys, AppendAndCompactionEncryptAndReadersDecrypt) {
  const auto journal = store_with(files_, schema_, {k_one_atom, k_one_atom});
  for (const std::size_t frames : {2U, 1U}) {
    const auto log = read_log(files_, "/store", k_compacted);
    ASSERT_EQ(log.size(), frames);
    EXPECT_FALSE(log[0].payload.contains("secret"));
    EXPECT_NE(log[0].payload, frames == 2 ? log[1].payload : "");
    EXPECT_EQ(
        state_lines(files_, "/store"),
        std::vector<std::string>{R"({"kind":"atom","id":"secret","dim":4096,"indices":[1]})"});
    EXPECT_EQ(errors_in(files_), "");
    ASSERT_TRUE(journal->compact());
  }
  EXPECT_EQ(append(*journal, noise(60)).error().reason, "bad-payload");
}

TEST_F(ArenaKeys, AMissingOrWrongFileIsAnError) {
  store_with(files_, schema_, {k_one_atom});
  for (const char* path : {"/store/master.key", "/store/key.check"}) {
    const std::string content = text_of_file(files_, path);
    put(files_, path, flipped(content, 20, 1));
    EXPECT_EQ(errors_in(files_), "key-mismatch");
    ASSERT_TRUE(files_.erase(path));
    EXPECT_EQ(errors_in(files_), "key-missing");
    const bool may_be_elsewhere = std::string_view(path).ends_with("master.key");
    EXPECT_EQ(verify_store(files_).report.verdict,
              may_be_elsewhere ? Verdict::unknown : Verdict::damaged);
    EXPECT_EQ(opening_refusal(files_), "key-missing");
    put(files_, path, content);
  }
  put(files_, "/store/store.json", with_replaced(schema_, R"(,"key_scheme":"master-key")", ""));
  EXPECT_EQ(errors_in(files_), "key-missing");
  put(files_, "/store/encryption.salt", zeros(k_salt_bytes - 1));
  EXPECT_EQ(errors_in(files_), "key-missing");
  put(files_, "/store/encryption.salt", zeros(k_salt_bytes));
  EXPECT_EQ(errors_in(files_), "");
}

TEST_F(ArenaKeys, RecordsIdentifyTheKeyWhenKeyCheckIsDamaged) {
  put_store(files_, *geometry_of(4));
  put(files_, "/store/store.json", schema_);
  {
    const auto journal = Journal::open(files_, "/store", quiet_options()).value();
    ASSERT_TRUE(append(*journal, txn(k_one_atom)) && append(*journal, txn(k_one_atom)));
  }
  const auto replace = [&] {
    FindingList findings;
    return model::salvage_in_place(format(), files_, "/store", {}, findings);
  };
  for (const bool missing : {false, true}) {
    put(files_, "/store/key.check", flipped(text_of_file(files_, "/store/key.check"), 20, 1));
    ASSERT_TRUE(!missing || files_.erase("/store/key.check"));
    const auto view = open_view(files_, "/store");
    EXPECT_EQ(verify(*view).report.verdict, Verdict::damaged);
    EXPECT_THAT(scan(*view).lines, testing::Contains(testing::HasSubstr("secret")));
    ASSERT_TRUE(replace());
    EXPECT_EQ(verify(*open_view(files_, "/store")).report.verdict, Verdict::clean);
  }
  ASSERT_TRUE(files_.erase("/store/master.key"));
  EXPECT_TRUE(replace().error().message.contains("--key-file"));
}

TEST(ArenaCommittedEnd, ProvesTheLossOfTheOnlySegment) {
  io::SimulatedFileSystem files;
  put_store(files, *geometry_of(4));
  std::ignore = files.erase(k_in_arena + "seg_0.bin");
  for (const std::uint64_t end : {0U, 4736U}) {
    put(files, k_in_arena + "committed_end", committed_end_bytes({0, end}));
    EXPECT_EQ(verify(*open_view(files, "/store")).report.verdict,
              end == 0 ? Verdict::clean : Verdict::damaged);
  }
}

TEST_F(ArenaKeys, TheKeyMayBeKeptElsewhere) {
  store_with(files_, schema_, {k_one_atom});
  ASSERT_TRUE(files_.erase("/store/master.key"));
  put(files_, "/vault/key", std::string(k_key_bytes, 'k'));
  JournalOptions writing = quiet_options();
  writing.key_file = "/vault/key";
  ASSERT_TRUE(must_open(files_, "/store", k_compacted, writing)->compact());
  OpenOptions reading;
  reading.options["key-file"] = "/vault/key";
  EXPECT_EQ(errors_in(files_, reading), "");
  EXPECT_EQ(state_of(*open_view(files_, "/store", reading, k_compacted)).lines.size(), 1U);
  put(files_, "/vault/key", std::string(k_key_bytes, 'x'));
  EXPECT_EQ(ArenaView::open(files_, "/store", reading, k_compacted).error().reason, "key-mismatch");
}

TEST_F(ArenaKeys, BackupAndSalvageAcceptAKeyFileAndDoNotCopyIt) {
  ASSERT_TRUE(files_.erase("/store/master.key"));
  put(files_, "/vault/key", std::string(k_key_bytes, 'k'));
  put_store(files_, *geometry_of(4));
  put(files_, "/store/store.json", schema_);
  JournalOptions writing = quiet_options();
  writing.key_file = "/vault/key";
  ASSERT_TRUE(append(*Journal::open(files_, "/store", writing).value(), txn(k_one_atom)));
  OpenOptions reading;
  reading.options["key-file"] = "/vault/key";
  WriteRequest backup;
  backup.options = reading.options;
  ASSERT_TRUE(format().backup(files_, "/store", "/copy", backup));
  SalvageRequest salvage;
  salvage.target = "/new";
  salvage.options = reading.options;
  FindingList findings;
  EXPECT_EQ(format().salvage(files_, "/store", salvage, findings).value().verdict, Verdict::clean);
  for (const std::string path : {"/copy/store", "/new"}) {
    EXPECT_FALSE(files_.get(path + "/master.key"));
    EXPECT_EQ(state_of(*open_view(files_, path, reading)).lines.size(), 1U) << path;
  }
}

}  // namespace
}  // namespace varve::arena::test
