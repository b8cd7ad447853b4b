// SPDX-License-Identifier: MIT OR Apache-2.0
// What a restore, `salvage --replace` and `compact` refuse or keep, and what refusals say.
#include <gmock/gmock.h>

#include <regex>

#include "tests/cli/repair_fixture.hpp"
#include "tests/small_disk.hpp"
#include "tests/store/probe_stores.hpp"
#include "varve/arena.hpp"

namespace varve::test {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

TEST_F(Repair, RestoreNeverMixesTwoStores) {
  for (const std::string& format : k_format_names) {
    SCOPED_TRACE(format);
    must("rm -rf ./*");
    make(format, "s");
    const std::string saved = must("varve backup s -o copy >/dev/null; varve state s");
    add_record(format, "s", 6);
    const std::string later = must("mkdir other empty; touch other/file; varve state s");
    refuses("varve restore copy -o s", 73, "`varve repair s --restore copy/s`");
    refuses("varve repair other --restore copy --yes", 73, "is not a store like");
    refuses("varve restore copy -o copy/inner", 64, "inside");
    refuses("varve restore s -o new", 66, "backup.json");
    refuses("varve repair s --restore copy --dry-run >&2", 2, "Plan: restore");
    {
      const auto writer =
          find_format(format)->open_appender(io::posix_file_system(), scratch_ / "s", {}).value();
      EXPECT_EQ(shell("varve repair s --restore copy --yes").exit_code, 75);
    }
    EXPECT_EQ(must("varve restore copy/s -o empty >/dev/null; varve state empty"), saved);
    must("chmod -R g+rX s");
    go_back("s", "copy");
    must("test -z \"$(find s ! -perm -g+r)\"");
    EXPECT_EQ(must("varve state s"), saved);
    EXPECT_EQ(must("varve state s.before-restore-*"), later);
    add_record(format, "copy/s", 6);
    EXPECT_EQ(shell("varve restore copy -o new").exit_code, 2);
  }
}

TEST_F(Repair, RestoreReplacesAWreckButNoHealthyStoreByADamagedOne) {
  make("kladde", "k");
  make("jss", "j");
  must("varve backup k -o bk; : >k");
  go_back("k", "bk");
  must("varve verify k");
  refuses("varve restore bk -o name/", 64, "add a file name");
  must("cp -a j bad; varve seal j; varve backup j -o longer");
  add_record("jss", "longer/j", 6);
  refuses("varve restore longer -o new", 2, "does not list");
  corrupt("bad/seg_0000000000.jss", 290);
  must("varve backup bad -o bj");
  refuses("varve repair j --restore bj --yes", 2, "is damaged");
}

TEST_F(Repair, RestoreChecksTheBackupAndTheTarget) {
  make("jss", "j");
  make("tay", "t");
  must("varve backup j -o copy; ln -s j link; cp -a j holder; cp -a copy holder/copy; : >file");
  refuses("varve restore copy -o t/inner", 73, "store");
  refuses("varve repair file --restore copy --yes", 73, "is not a store like");
  go_back("link", "copy");
  must("test -L link; varve verify link j.before-restore-*");
  refuses("varve repair holder --restore holder/copy --yes", 64, "move it out");
  corrupt("copy/j/seg_0000000000.jss", 290);
  refuses("varve restore copy -o new --dry-run", 2, "nothing was restored");
}

TEST_F(Repair, AWriterWithoutAnActiveSegmentStillHoldsItsArchive) {
  make("jss", "j");
  must("varve seal j; varve backup j -o copy");
  const auto writer =
      find_format("jss")->open_appender(io::posix_file_system(), scratch_ / "j", {}).value();
  refuses("varve repair j --restore copy --yes", 75, "another process");
  refuses("varve salvage j --replace", 75, "another process");
  must("varve compact j --merge-blocks all");
  ASSERT_TRUE(writer->close());
  go_back("j", "copy");
}

TEST_F(Repair, SalvageKeepsAndReportsARecordThatOnlyTheEngineRefuses) {
  make("arena", "a");
  const std::string append =
      R"(echo '{"payload":{"mutations":[{"Delete":{"id":"x"}},)"
      R"({"Derived":{"id":"hms:chunk:d","children":[]}}]}}' | varve append a)";
  EXPECT_THAT(shell(append).err, HasSubstr("mutations[1].Derived: "));
  must(append + " --skip-engine-checks");
  const RunResult verified = shell("varve verify a");
  EXPECT_EQ(verified.exit_code, 2);
  EXPECT_THAT(verified.out, Not(HasSubstr("varve salvage")));
  refuses("varve salvage a", 2, "`varve compact`");
  refuses("varve salvage a --replace", 2, "nothing was replaced");
  corrupt("a/vectors_data.bin/seg_0.bin", 30);
  EXPECT_THAT(shell("varve verify a").out, HasSubstr("varve repair"));
  EXPECT_THAT(shell("varve salvage a --replace").out, HasSubstr("replaced: a"));
  EXPECT_EQ(must("varve cat a | grep -c Derived"), "1\n");
}

TEST_F(Repair, AForcedExportOverwritesNoStore) {
  make("kladde", "k");
  make("jss", "j");
  refuses("varve export j --to csv -o k --force", 73, "records of a store");
  refuses("varve export k --to csv -o j/seg_0000000000.jss --force", 73, "records of a store");
}

TEST_F(Repair, AFullDiskIsReportedWithTheBytesToFree) {
  VARVE_ON_SMALL_DISK(4 << 20);
  make("jss", "s");
  must("varve backup s -o copy; cp -a s $VARVE_SMALL_DISK/s; cp -a s $VARVE_SMALL_DISK/bad");
  corrupt("$VARVE_SMALL_DISK/bad/seg_0000000000.jss", 290);
  fill_small_disk();
  for (const char* command :
       {"repair $d/s --restore copy --yes", "salvage $d/bad --replace", "backup $d/s -o $d/copy"}) {
    const RunResult run = shell(std::string("d=$VARVE_SMALL_DISK; varve ") + command);
    EXPECT_EQ(run.exit_code, 74) << command;
    EXPECT_THAT(run.err, ::testing::ContainsRegex("free (at least|up to) [0-9]+ bytes"));
    EXPECT_EQ(must("ls -A $VARVE_SMALL_DISK"), "bad\nballast\ns\n");
  }
}

TEST_F(Repair, AnExportSucceedsOnceTheBytesThatItNamesAreFree) {
  VARVE_ON_SMALL_DISK(8 << 20);
  must(R"(varve init --format jss s.jss; text=$(printf %0100000d 0)
          for i in {1..30}; do
            echo '{"kind":"create","did":"did:plc:a","record":{"a":"'$text'"}}'
          done | varve append s.jss; echo old >$VARVE_SMALL_DISK/out)");
  const std::string command = "varve export s.jss --force -o $VARVE_SMALL_DISK/out --to ";
  constexpr std::uint64_t k_free_bytes = 64 << 10;
  fill_small_disk(k_free_bytes);
  std::uint64_t named = 0;
  for (const char* form : {"sqlite", "jsonl"}) {
    const RunResult run = shell(command + form);
    EXPECT_EQ(run.exit_code, 74);
    std::smatch bytes;
    ASSERT_TRUE(std::regex_search(run.err, bytes, std::regex(R"(/out: .*free at least (\d+) )")))
        << run.err;
    named = std::stoull(bytes[1]);
    EXPECT_EQ(must("cd $VARVE_SMALL_DISK; ls -A; cat out"), "ballast\nout\nold\n");
  }
  fill_small_disk(k_free_bytes + named);
  must(command + "jsonl");
  fill_small_disk();
  EXPECT_THAT(shell("varve map s.jss --html $VARVE_SMALL_DISK/map").err,
              HasSubstr("free at least"));
}

TEST_F(Repair, APartOfAStoreIsNotReplaced) {
  make("arena", "a");
  make("jss", "j");
  must("varve backup a -o copy; ln -s a link");
  corrupt("a/vectors_data.bin/seg_0.bin", 30);
  corrupt("j/seg_0000000000.jss", 290);
  refuses("varve salvage a/vectors_data.bin --replace", 64, "part of the store a;");
  refuses("varve salvage link/vectors_data.bin/ --replace", 64, "part of the store");
  refuses("varve repair a/vectors_data.bin --restore copy --yes", 64, "part of the store a;");
  refuses("varve restore copy -o a/vectors_data.bin", 64, "part of the store a;");
  refuses("cd j; varve salvage seg_0000000000.jss --replace", 64, "part of the store");
}

TEST_F(Repair, ALogThatWasDroppedIsReplaced) {
  {
    const auto log =
        arena::Journal::open_or_create(io::posix_file_system(), scratch_ / "w").value();
    for (int i = 0; i < 5; ++i) {
      ASSERT_TRUE(log->append(std::as_bytes(std::span("record", 6))));
    }
    ASSERT_TRUE(log->drop_before_number(2));
  }
  corrupt("$(echo w/gen-*)/seg_0.bin", 17);
  const std::string report = shell("varve salvage w --replace").out;
  const std::string first = must("basename w/gen-* | sed 's/.*-//'");
  EXPECT_GT(std::stoull(first), std::uint64_t{1} << 36);
  EXPECT_THAT(report, HasSubstr("new numbers, from " + first + "replaced: w"));
  EXPECT_EQ(must("varve verify w > /dev/null; varve cat w | wc -l"), "2\n");
}

TEST_F(Repair, AKeptOriginalIsNoTenant) {
  make("arena", "data/tenants/61");
  make("arena", "data/tenants/62");
  corrupt("data/tenants/61/vectors_data.bin/seg_0.bin", 30);
  EXPECT_EQ(shell("varve salvage data/tenants/61 --replace").exit_code, 2);
  EXPECT_EQ(must("ls data/tenants | wc -l; varve verify data >&2; varve cat data | wc -l"),
            "3\n11\n");
}

TEST_F(Repair, AFileOfTheOtherDialectIsNotReplaced) {
  copy_tree(shared_path("fixtures/kladde/dialect-b/06-many-epochs.kladde"), scratch_ / "b");
  refuses("varve salvage b --replace", 64, "clean with --dialect b");
  refuses("varve salvage b --replace --dialect a", 64, "clean with --dialect b");
  for (const std::string verb : {"compact", "recover"}) {
    refuses("varve " + verb + " b", 2, "clean with --dialect b");
  }
}

TEST_F(Repair, ADamagedFileIsRepairedOnlyInItsOwnDialect) {
  VARVE_REQUIRE_SHARED();
  copy_tree(shared_path("fixtures/kladde/06-many-epochs.kladde"), scratch_ / "a");
  copy_tree(shared_path("fixtures/kladde/dialect-b/06-many-epochs.kladde"), scratch_ / "b");
  must("cp b intact");
  corrupt("a", 8300);
  corrupt("b", 8300);
  refuses("varve salvage a --replace --dialect b", 64, "parses only with --dialect a");
  refuses("varve salvage b --replace", 64, "parses only with --dialect b");
  refuses("varve salvage b -o new", 64, "parses only with --dialect b");
  refuses("varve salvage b", 2, "parses only with --dialect b");
  must("varve backup b --dialect b -o copy");
  refuses("varve repair intact --restore copy --yes", 2, "copy/b is damaged");
  for (const std::string store : {"a", "b --dialect b"}) {
    EXPECT_THAT(shell("varve salvage --replace " + store).out, HasSubstr("replaced: "));
    EXPECT_EQ(must("varve state " + store + " | wc -l"), "117\n");
  }
}

TEST_F(Repair, TheNumbersOfATruncatedSegmentAreNotUsedAgain) {
  const std::string rows = R"(yes '{"kind":"sync","did":"did:plc:a"}' | head -n 4 | varve append)";
  must("varve init --format jss j; " + rows + " j");
  const auto first_block_end = std::filesystem::file_size(scratch_ / "j/seg_0000000000.jss");
  must(rows + " j; varve seal j");
  for (const auto size : {first_block_end - 5, first_block_end, first_block_end + 20}) {
    must("rm -rf cut new; mkdir cut; head -c " + std::to_string(size) +
         " j/seg_0000000000.jss > cut/seg_0000000000.jss");
    must("varve salvage cut -o new || test $? = 2; " + rows + " new; varve verify new");
    EXPECT_EQ(must("varve cat new --seq 9..12 | wc -l"), "4\n") << size;
    refuses("varve follow new --from 1 --limit 5 --idle-exit 1", 2,
            size < first_block_end ? "records 1 to 8" : "records 5 to 8");
  }
}

TEST_F(Repair, AnOffsetInACorruptJobRecordIsDamage) {
  must("varve init --format tay q; for n in 1 2 3 4; do varve job add q --worker mail; done");
  refuses("varve get q @999999", 64, "no intact record");
  corrupt("$(echo q/segments/*1.tay)", 600);
  refuses("varve get q @600", 2, "`varve repair q`");
}

// Read as dialect b, such a file has no data pages and so no corrupt one.
TEST_F(Repair, ACorruptDataPageIsNotTakenForAnotherDialect) {
  must(R"(varve init --format kladde k
          printf '{"op":"write","id":1,"offset":0,"bytes":{"$bytes":"%s"}}' \
            $(printf 'B%.0s' $(seq 200)) | varve append k)");
  corrupt("k", 12400);
  ASSERT_THAT(must("varve verify --dialect b k"), HasSubstr("content-without-size"));
  for (const std::string verb : {"append", "compact", "recover"}) {
    refuses("varve " + verb + " k </dev/null", 2, verb + " refused: k");
    refuses("varve " + verb + " k </dev/null", 2, "`varve repair k`");
  }
  refuses("varve get k 1", 2, "`varve repair k`");
  EXPECT_EQ(shell("varve salvage k --replace").exit_code, 2);
  EXPECT_THAT(must("ls k.before-salvage-*; varve state k"), HasSubstr(R"("size":150)"));
}

TEST_F(Repair, AReadFromInsideASalvagedLogNamesItsLoss) {
  must(R"(varve init --format jss j
          for n in 1 2 3; do
            yes '{"kind":"sync","did":"did:plc:a"}' | head -n 4 | varve append j; varve seal j
          done
          rm j/seg_0000000001.jss; varve salvage j -o s || test $? = 2)");
  EXPECT_THAT(shell("varve salvage j").out, HasSubstr("1 record unknown"));
  const std::string loss = "records 5 to 8 are missing";
  refuses("varve cat s --seq 3..", 0, loss);
  refuses("varve follow s --limit 8", 2, loss);
  refuses("varve follow s --limit 8 --allow-gap", 0, loss);
  refuses("varve follow s --from 3 --limit 6 --allow-gap", 0, loss);
  const RunResult resumed = shell("varve follow s --from 3 --limit 6");
  EXPECT_EQ(resumed.exit_code, 2);
  EXPECT_EQ(lines_of(resumed.out).size(), 2U);
  EXPECT_EQ(must("(varve cat s --seq 9..; varve follow s --from 9 --limit 4) 2>&1 | wc -l"), "8\n");
}

TEST_F(Repair, OrdinaryMistakesGetASuggestion) {
  make("arena", "a");
  make("jss", "j");
  make("tay", "t");
  must("touch old.csv; varve backup j -o copy");
  refuses("varve repair t --restore copy --yes", 73, "is not a store like");
  refuses("varve dump j", 64, "`varve cat`");
  refuses("varve tail j", 64, "`varve follow`");
  refuses("varve cat j -n 5", 64, "--limit");
  refuses("varve follow j --seq 5", 64, "--from");
  refuses("varve cat a --seq 1..2", 64, "--from");
  refuses("varve export j --format csv", 64, "--to selects");
  refuses("varve export j -o x.xlsx", 64, "varve: --to");
  refuses("varve export j -o old.csv", 73, "--force");
  refuses("varve salvage j --max-loss x", 64, "100%");
  refuses("varve sql 'select 1' j", 66, "STORE QUERY");
  refuses("varve sql j 'select foo from log'", 64, "pragma_table_xinfo");
  refuses("varve verify --format tay j", 2, "its content is jss");
  refuses("flock a/.hms.lock '" VARVE_TEST_TOOL "' compact a", 75, "the other writer");
  EXPECT_THAT(must("varve verify --quick j"), Not(HasSubstr("intact")));
  EXPECT_THAT(must("varve verify --quick --json j"), HasSubstr(R"("quick":true)"));
}

TEST_F(Repair, CompactionKeepsWhatARestoreByCopyingLeftBehind) {
  for (const std::string format : {"tay", "arena"}) {
    // The later log has a record of its own in its tail, or only in its base.
    for (const bool in_tail : {true, false}) {
      SCOPED_TRACE(format + (in_tail ? " tail" : " base"));
      must("rm -rf s older; varve init s --format " + format +
           (format == "tay" ? " --format-version 2" : ""));
      add_record(format, "s", 0);
      must("varve compact s; cp -a s older");
      for (const bool compacts : {in_tail, !in_tail}) {
        if (compacts) {
          must("varve compact s");
        } else {
          add_record(format, "s", 1);
        }
      }
      const std::string later = lines_of(must("cd s; ls -d */[eg]*-*")).at(0);
      const std::string content = must("cat $(find s/" + later + " -type f | sort) | cksum");
      must("cp -a older/. s/");
      add_record(format, "s", 2);  // the restored log is as long as the compacted one was
      for (const char* options : {" --dry-run", "", ""}) {
        EXPECT_THAT(must("varve verify s --json | grep -o '\"warning\"[^}]*'"), HasSubstr(later));
        EXPECT_THAT(must(std::string("varve compact s --json") + options),
                    HasSubstr(later + " is not removed"));
      }
      EXPECT_EQ(must("cat $(find s/" + later + " -type f | sort) | cksum"), content);
    }
  }
}

TEST_F(Repair, SecretsMayComeFromLinksPipesAndDescriptors) {
  must(
      R"(varve init --format arena s
          printf 0123456789abcdef >s/encryption.salt
          sed -i -E 's/"encrypted": ?false/"encrypted": true/' s/store.json
          echo secret >file; ln -s file link; mkfifo fifo)");
  must("varve cat s --passphrase-file link");
  must("echo secret | varve diff s s --passphrase-file /dev/stdin");
  must("echo secret >fifo & varve verify s --passphrase-file fifo");
  must("varve verify s --passphrase-file /dev/fd/7 7< <(echo secret)");
  EXPECT_THAT(shell("varve verify s --passphrase-file /dev/zero").err, HasSubstr("regular file"));
}

TEST_F(Repair, ARefusedLineNamesItsNestedField) {
  must("varve init --format arena a; varve init --format jss j; varve init --format tay t");
  const auto said = [this](const std::string& store, const std::string& line) {
    return shell("echo '" + line + "' | varve append " + store).err;
  };
  const std::string atom =
      R"({"payload":{"mutations":[{"Delete":{"id":"a,[\""}},{"Atom":{"id":"x","vector":)";
  EXPECT_THAT(said("a", atom + R"({"dim":4096,"indices":[1,"z"]}}}]}})"),
              HasSubstr("mutations[1].Atom.vector.indices[1]: "));
  EXPECT_THAT(said("a", atom + R"({"dim":7,"indices":[1]}}}]}})"),
              HasSubstr("mutations[1].Atom.vector"));
  EXPECT_THAT(said("a", atom + R"({"dim":7,"indices":[1]}}}],"txn":3}})"),
              HasSubstr("mutations[1].Atom.vector"));
  for (const auto& [args, says] : {std::pair(R"({"a":[1,{"b":1,"b":2}]})", "(at .a[1])"),
                                   {R"({"a":["\"",{"b":1e999}]})", "(at .a[1].b)"},
                                   {R"({"a":{"b":"\ud800"}})", "(at .a.b)"},
                                   {R"({"a":"b)", "invalid JSON"},
                                   {"[]", "args must be an object\n"}}) {
    EXPECT_THAT(shell(std::string("varve job add t --worker w --args '") + args + "'").err,
                HasSubstr(says));
  }
  EXPECT_THAT(said("j", R"({"kind":"create","did":"did:plc:a","record":{"a":[1,{"b":0.5}]}})"),
              HasSubstr(R"("record".a[1].b)"));
}

TEST_F(Repair, RefusalsNameTheStoreAndTheNextCommand) {
  make("arena", "my-arena");
  make("tay", "my-tay");
  make("jss", "my-jss");
  corrupt("my-arena/vectors_data.bin/seg_0.bin", 30);
  corrupt("my-tay/segments/00000000000000000001.tay", 200);
  corrupt("my-jss/seg_0000000000.jss", 290);
  for (const std::string store : {"my-arena", "my-tay", "my-jss"}) {
    const std::string said = shell("varve recover " + store).err;
    EXPECT_THAT(said, HasSubstr("recover refused: " + store));
    EXPECT_THAT(said, HasSubstr("`varve repair " + store + '`'));
    const auto lines = lines_of(shell("varve state " + store).err);
    EXPECT_THAT(lines.back(), HasSubstr("--partial"));
    EXPECT_TRUE(lines.size() == 1 || lines.back().contains("the fault above")) << lines.back();
    refuses("varve explain " + store + " 256", 64, "FILE@OFFSET");
  }
  for (const std::string verb : {"backup", "salvage", "export", "restore", "convert"}) {
    refuses("varve " + verb + " my-jss other", 64, "did you mean -o other?");
  }
  refuses("varve check my-jss", 64, "`varve verify STORE`");
  refuses("varve fix my-jss", 64, "`varve repair STORE`");
  refuses("varve serve my-jss --port 1", 64, "did you mean --listen?");
  refuses("varve serve my-jss --listen 9000x", 64, "ADDR:PORT");
  refuses("varve append absent </dev/null", 66, "`varve init");
  refuses("varve sql my-jss 'select * from events'", 64, "the tables are log, state");
  refuses("varve cat my-jss --did x", 64, "varve: --did: not a DID");
  EXPECT_THAT(must("varve --help"),
              ::testing::AllOf(HasSubstr("Varve verifies"), HasSubstr("Warm")));
  refuses("varve cat my-jss --from 5", 64, "--seq");
  EXPECT_THAT(shell("varve cat my-jss --seq x").err, Not(HasSubstr("my-jss")));
}

}  // namespace
}  // namespace varve::test
