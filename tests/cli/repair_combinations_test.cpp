// SPDX-License-Identifier: MIT OR Apache-2.0
// Repairs in combination with checkpoints, keys, epochs and readers.
#include "tests/cli/repair_fixture.hpp"
#include "varve.h"

namespace varve::test {
namespace {

using ::testing::HasSubstr;

TEST_F(Repair, ACheckpointOutlivesAnUntrustedSchema) {
  VARVE_REQUIRE_SHARED();
  copy_tree(shared_path("samples/arena/v4-schema4-checkpoint"), scratch_ / "good");
  must("mkdir in; cp -r good in/s; echo 00000000 > in/s/store.json.crc32");
  const RunResult in_place = shell("varve salvage in/s --replace");
  EXPECT_EQ(in_place.exit_code, 3);
  EXPECT_THAT(in_place.err, HasSubstr("in/s: nothing was replaced"));
  EXPECT_THAT(in_place.err, HasSubstr("the salvaged store lacks this file"));
  EXPECT_EQ(must("ls -A in"), "s\n");
  EXPECT_THAT(must("varve salvage in/s -o new || test $? = 2"),
              ::testing::Not(HasSubstr("inactive-generation")));
  EXPECT_EQ(must("cp good/store.json* new; varve state new"), must("varve state good"));
}

TEST_F(Repair, SalvageAndFollowTakeAPassphrase) {
  VARVE_REQUIRE_SHARED();
  copy_tree(shared_path("samples/arena/warm065-encrypted-checkpoint"), scratch_ / "s");
  must("echo sample-passphrase > right; echo other > wrong");
  EXPECT_EQ(must("varve follow s --passphrase-file right --idle-exit 0"),
            must("varve cat s --passphrase-file right"));
  corrupt("$(echo s/vectors_data.bin/gen*/documents.ckpt)", 40);
  refuses("varve salvage s", 0, "only its header can be verified");
  refuses("varve salvage s -o new --passphrase-file wrong", 64, "does not open");
  EXPECT_THAT(shell("varve salvage s --replace --passphrase-file right").out,
              HasSubstr("replaced: "));
  must("varve verify s --passphrase-file right");
}

TEST_F(Repair, AnEncryptedStoreWithoutItsSchemaGetsNoPlaintext) {
  const std::string append =
      R"(echo '{"payload":{"mutations":[{"Delete":{"id":"secret"}}]}}' | varve append s)";
  must("varve init --format arena --format-version 3 s; rm s/store.json*; " + append);
  for (const std::string key : {"s/key.check", "s/encryption.salt"}) {
    must("touch " + key);
    refuses("varve append s --passphrase-file /dev/null </dev/null", 64, "without store.json");
    EXPECT_THAT(shell(append).err, HasSubstr("would not be encrypted"));
    EXPECT_EQ(must("rm " + key + "; varve cat s | wc -l"), "1\n");
  }
}

TEST_F(Repair, AKeyKeptElsewhereIsNoDamageToRestore) {
  must(R"(varve init --format arena --format-version 3 s
          rm -f s/store.json.crc32
          sed -i -E 's/"encrypted": ?false/"encrypted":true,"key_scheme":"master-key"/' s/store.json
          printf 'k%.0s' $(seq 32) > key
          echo AAECAwQFBgcICQoLHbyGQyS95wY3/iGqD6BxeJuG3wf3Ruq0zPSx6hBCAwqvJC6agdcImA== |
            base64 -d > s/key.check
          yes '{"payload":{"mutations":[{"Delete":{"id":"a"}}]}}' | head -n 3 |
            varve append s --key-file key
          varve backup s -o good --key-file key; cp -r s broken)");
  corrupt("broken/vectors_data.bin/seg_0.bin", 40);
  must("varve backup broken -o bad --key-file key");
  refuses("varve repair s --restore bad --yes", 2, "is damaged");
  EXPECT_EQ(shell("cp key s/master.key; varve repair s --restore good --dry-run > plan").exit_code,
            2);
  EXPECT_EQ(shell("grep 'another history' plan").exit_code, 1);
  go_back("s", "good");
  must("varve verify s --key-file key");
  EXPECT_EQ(shell("varve verify s").exit_code, 3);
  EXPECT_EQ(shell("varve verify broken").exit_code, 2);
  refuses("varve repair s --yes", 3, "--key-file");
  // Its backup has no key either, so nothing is lost.
  const std::string before = tree_snapshot(scratch_ / "s");
  EXPECT_THAT(must("varve repair s --backups good --yes 2>&1"), ::testing::HasSubstr("key"));
  EXPECT_EQ(tree_snapshot(scratch_ / "s"), before);
  // A key that was in the store comes back from its backup.
  must("cp key s/master.key; varve backup s -o with-key; rm s/master.key");
  must("varve repair s --backups with-key; cmp key s/master.key");
}

TEST_F(Repair, RestoreJudgesStoresThatSalvageDoesNotTake) {
  VARVE_REQUIRE_SHARED();
  copy_tree(shared_path("samples/kladde/derived-shop.kladde"), scratch_ / "span");
  copy_tree(shared_path("fixtures/kladde/edge/b05-both-headers-bad.kladde"), scratch_ / "wreck");
  make("kladde", "plain");
  must("varve backup span -o good; varve backup wreck -o bad");
  go_back("plain", "good");
  refuses("varve repair span --restore bad --yes", 2, "is damaged");

  must("mkdir -p data/tenants");
  make("arena", "data/tenants/61");
  must("cp -r data broken");
  corrupt("$(find broken -name seg_0.bin)", 30);
  must("varve backup broken -o tenants-backup");
  refuses("varve repair data --restore tenants-backup --yes", 2, "is damaged");
}

TEST_F(Repair, APartOfAJobStoreIsNotTakenForTheWhole) {
  must("varve init --format tay --format-version 2 q; varve job add q --worker mail");
  refuses("varve verify q/epochs/e-*", 64, "only one epoch");
  refuses("varve backup q/epochs/e-* -o copy", 64, "only one epoch");
  must("cp -r q/epochs/e-* epoch; cp -r q headless; rm headless/CURRENT");
  for (const std::string part : {"epoch", "headless"}) {
    must("rm -rf copy; varve backup -o copy " + part);
    refuses("varve repair q --restore copy --yes", 2, "is damaged");
  }
}

TEST_F(Repair, AStartPastTheEndOfARestoredLogIsAWarning) {
  for (const std::string format : {"arena", "tay", "jss"}) {
    SCOPED_TRACE(format);
    make(format, format);
    const int next =
        std::stoi(must("varve cat " + format + " | wc -l")) + (format == "arena" ? 0 : 1);
    const std::string follow = "varve follow --idle-exit 0 " + format + " --from ";
    EXPECT_EQ(must(follow + std::to_string(next) + " 2>&1"), "");
    refuses(follow + std::to_string(next + 1), 0, "may have gone back");
  }
}

TEST_F(Repair, ADeletedStoreIsNotAnIdleOne) {
  make("jss", "s");
  const RunResult run =
      shell("set -o pipefail; varve follow s --idle-exit 4 | (read -r _; mv s away; cat)");
  EXPECT_EQ(run.exit_code, 66) << run.err;
}

TEST_F(Repair, ATruncatedMiddleSegmentIsOneGap) {
  must(R"(rows() { yes '{"kind":"sync","did":"did:plc:a"}' | head -n 4 | varve append j; }
          varve init --format jss j; rows; size=$(stat -c %s j/*0.jss)
          rows; varve seal j; rows; truncate -s $((size + 20)) j/*0.jss
          varve salvage j -o new || test $? = 2)");
  EXPECT_EQ(must("cut -d , -f 1,2 new/varve-gaps.jsonl"), "{\"first\":5,\"last\":8\n");
  must("truncate -s 0 j/*1.jss; varve salvage j -o endless || test $? = 2");
  refuses("varve follow endless --from 3 --idle-exit 0", 2, "records 5 to 8");
}

TEST_F(Repair, ASegmentThatHadLostItsFirstRowsGoesMissing) {
  must(R"(varve init --format jss j
          for segment in 0 1 2; do
            yes '{"kind":"sync","did":"did:plc:a"}' | head -n 4 | varve append j
            varve seal j
          done
          echo '{"first":5,"last":6,"cause":"salvage","source":""}' > j/varve-gaps.jsonl
          rm j/*1.jss; varve salvage j -o new || test $? = 2)");
  EXPECT_EQ(shell("varve verify new").exit_code, 0);
}

TEST_F(Repair, FirstExportsAndCountsNameARecordedGap) {
  must(R"(varve init --format jss j
          for second in 10 20 30; do
            echo '{"kind":"sync","did":"did:plc:a","witnessed_at":17830000'$second'000000}' |
              varve append j
            varve seal j
          done
          rm j/*1.jss; varve salvage j -o new || test $? = 2
          sed -i '1s/^/\xef\xbb\xbf/' new/varve-gaps.jsonl)");
  EXPECT_THAT(must("varve export new --resume --allow-gap -o f.jsonl; cat f.jsonl.gaps.json"),
              HasSubstr(R"("first":2,"last":2)"));
  EXPECT_EQ(must("wc -l < f.jsonl"), "2\n");
  const RunResult counted = shell("varve sql new --engine duckdb 'select count(*) from log'");
  if (counted.err.contains("libduckdb")) {
    GTEST_SKIP() << "the rest needs DuckDB's library";
  }
  EXPECT_THAT(counted.err, HasSubstr("record 2 is missing"));
  const std::string dataset = "varve export new --partition-by day 2>&1 ";
  for (const char* const options : {"--allow-gap -o d", "--allow-gap -o d --force"}) {
    EXPECT_THAT(must(dataset + options), HasSubstr("added 2 rows"));
    EXPECT_THAT(must("varve info d"), HasSubstr("record 2 is missing"));
  }
  EXPECT_THAT(must(dataset + "--until @1783000025 -o u"), HasSubstr("record 2 is missing"));
  EXPECT_THAT(must(dataset + "--until @1783000005 -o v"), ::testing::Not(HasSubstr("missing")));
}

TEST_F(Repair, ARecordedGapWithoutAnEndIsNotPassedSilently) {
  must(R"(varve init --format jss j; cp j/*0.jss empty
          yes '{"kind":"sync","did":"did:plc:a"}' | head -n 4 | varve append j
          varve seal j; mv empty j/seg_0000000002.jss; varve salvage j -o new || test $? = 2)");
  refuses("varve follow new --idle-exit 0", 2, "pass --allow-gap");
  refuses("varve follow new --from 3 --idle-exit 0", 2, "pass --allow-gap");
  refuses("varve follow new --from 5 --idle-exit 0", 2, "pass --allow-gap");
  for (const std::string reader : {"follow new --idle-exit 0 --allow-gap", "cat new --seq 3..",
                                   "follow new --from 3 --idle-exit 0 --allow-gap"}) {
    EXPECT_THAT(must("varve " + reader + " 2>&1"), HasSubstr("from 5 on may be missing")) << reader;
  }
  EXPECT_EQ(must("varve cat new --seq 2..4 2>&1 >/dev/null"), "");
}

TEST_F(Repair, TheCInterfaceComparesTheWaysAndTakesEveryCopy) {
  make("tay", "s");
  must("cp -a s copy");
  corrupt("$(find s -name '*.tay' | sort | head -1)", 200);
  const std::string store = scratch_ / "s";
  const auto salvage = [&](std::vector<varve_setting> settings) {
    varve_salvage_options options{};
    options.size = sizeof options;
    options.settings = settings.data();
    options.setting_count = settings.size();
    char* json = nullptr;
    varve_salvage(store.c_str(), &options, nullptr, nullptr, &json, nullptr);
    const std::string report = json != nullptr ? json : "";
    varve_text_free(json);
    return report + '\n';
  };
  EXPECT_THAT(salvage({}), HasSubstr(R"("recommended":true)"));
  EXPECT_EQ(salvage({}), shell("varve salvage --json " + store).out);

  must("cp -a s damaged");
  const std::string copy = scratch_ / "copy";
  const std::string damaged = scratch_ / "damaged";
  EXPECT_THAT(salvage({{"fill-from", copy.c_str()}, {"fill-from", damaged.c_str()}}),
              HasSubstr(R"("complete":true)"));
}

}  // namespace
}  // namespace varve::test
