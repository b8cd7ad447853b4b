// SPDX-License-Identifier: MIT OR Apache-2.0
// Store v2 as releases 1.0 to 2.0 of the engine write it: frontier, schema 2, and the index.
#include <gmock/gmock.h>

#include "tests/sim/simulated.hpp"
#include "tests/tay/epoch_views.hpp"

namespace varve::tay::test::epochs {
namespace {

using ::testing::HasSubstr;
using enum EventType;

class Epochs : public ::testing::Test {
 protected:
  fs::path fresh() { return scratch_ / std::to_string(++stores_); }
  std::string plain(const std::vector<Typed>& base, const std::vector<Typed>& tail,
                    std::optional<std::uint64_t> frontier = std::nullopt) {
    Builder store(fresh());
    store.begin_epoch(base);
    store.manifest.availability_frontier = frontier;
    return store.publish(tail);
  }

 private:
  varve::test::ScratchDirectory scratch_;
  int stores_ = 0;
};

TEST(EpochSamples, AreCleanAndHoldTheirJobs) {
  VARVE_REQUIRE_SHARED();
  for (const auto& [name, jobs] : {std::pair{"r0.9-adopted", "1:completed 2:available 5:available"},
                                   {"r1.0-frontier", "1:completed 2:available 5:available"},
                                   {"r1.5-fresh", ""},
                                   {"r1.5-used", "1:completed 2:available"},
                                   {"r2.0-indexed", "5:executing 6:available 7:available"}}) {
    const std::string path = (varve::test::shared_path("samples/tay") / name).string();
    const Seen seen = verify(path);
    EXPECT_EQ(seen.report.verdict, Verdict::clean) << name;
    EXPECT_EQ(seen.findings.findings().size(), 0U) << name;
    EXPECT_EQ(jobs_in(path), jobs) << name;
    EXPECT_TRUE(open(path)->info()) << name;
  }
}

TEST(EpochSamples, FrozenIndexBytesDecode) {
  VARVE_REQUIRE_SHARED();
  const fs::path folder = varve::test::shared_path("samples/tay/checkpoint-index");
  simdjson::dom::parser parser;
  simdjson::dom::element frozen = parser.load((folder / "format3-empty.json").string());
  IndexDescriptor index;
  ASSERT_EQ(decode_index_descriptor(unhex(text_of(frozen["descriptor"])), index),
            IndexCheck::valid);
  EXPECT_EQ(decode_index_header(unhex(text_of(frozen["header"]))), 3);
  EXPECT_EQ(index.format, 3);
  EXPECT_EQ(index.bytes, 64U);
  EXPECT_FALSE(index.roots[0]);

  frozen = parser.load((folder / "format2.json").string());
  ASSERT_EQ(decode_index_descriptor(unhex(text_of(frozen["descriptor"])), index),
            IndexCheck::valid);
  EXPECT_EQ(decode_index_header(unhex(text_of(frozen["header"]))), 2);
  const PageReference root = index.roots[0].value();
  const Bytes bytes = unhex(text_of(frozen["pages"].at(0)["bytes"]));
  EXPECT_EQ(base::sha256(bytes), root.digest);
  IndexPage page;
  ASSERT_EQ(decode_index_page(bytes, root, page), IndexCheck::valid);
  ASSERT_EQ(page.entries.size(), 1U);
  EXPECT_EQ(base::to_hex(page.entries[0].key), text_of(frozen["key"]));
  const RecordPointer pointer = page.entries[0].pointer.value();
  EXPECT_EQ(pointer.offset, 44U);
  EXPECT_EQ(pointer.bytes, 128U);
  EXPECT_EQ(root.objects, (std::vector{index_object(v2_id(0x11)),
                                       segment_object(v2_id(0x22), 1, pointer.segment_bytes)}));
  for (std::size_t length = 0; length < bytes.size(); ++length) {
    EXPECT_EQ(decode_index_page(ByteSpan(bytes).first(length), root, page), IndexCheck::invalid);
  }
}

TEST_F(Epochs, TheTailContinuesAfterTheFrontier) {
  const auto with = [&](std::optional<std::uint64_t> frontier, std::uint64_t order) {
    return verdict_on(plain({job_snapshot(5, 3)}, {job_step(inserted, 1, order)}, frontier));
  };
  EXPECT_EQ(with(7, 8), "clean");
  EXPECT_EQ(with(3, 4), "clean");
  EXPECT_EQ(with(std::nullopt, 4), "clean");
  EXPECT_EQ(with(7, 4), "damaged availability_order");
  EXPECT_EQ(with(2, 3), "damaged availability_frontier");
}

TEST_F(Epochs, ResultsBelongToCompletedJobs) {
  const auto succeeded = [](std::uint64_t token) {
    return second_schema(
        14, 2, {{"execution_token", num(token)}, {"job_id", blob(v2_id(2))}, {"result", nil()}});
  };
  const std::vector<Typed> base = {job_snapshot(1, 0), job_snapshot(2, 1), job_result(1, num(1))};
  const std::string path =
      plain(base, {job_result(1, list_of({yes()})), job_step(started, 2), succeeded(2)});
  EXPECT_EQ(verdict_on(path), "clean");
  EXPECT_EQ(jobs_in(path), "1:completed=[true] 2:completed=null");

  for (const std::vector<Typed>& tail : {std::vector{job_result(2, nil(), 1)},
                                         {job_result(1, nil(), 2)},
                                         {job_result(9, nil())},
                                         {job_step(started, 2), succeeded(1)}}) {
    EXPECT_EQ(verdict_on(plain(base, tail)), "damaged invalid_transition");
  }
  EXPECT_EQ(verdict_on(plain(base, {job_result(1, blob(v2_id(1)))})), "damaged invalid_event");
  EXPECT_EQ(verdict_on(plain(base, {{16, 2, nil()}})), "unknown unknown_event_type");
  EXPECT_EQ(verdict_on(plain(base, {{10, 3, nil()}})), "unknown unsupported_payload_schema");
}

Typed advance(std::uint8_t type, std::uint64_t expected, std::uint64_t due, Members more = {}) {
  more.insert({{"due_at", num(due)}, {"next_at", num(due + 100)}, {"schedule_id", str("s")}});
  return second_schema(type, expected, std::move(more));
}

TEST_F(Epochs, SchedulesFollowTheirRecords) {
  const auto deliver = [](std::uint64_t expected, std::uint64_t due, std::uint8_t job) {
    return advance(11, expected, due, {{"active_job_id", str(base::to_hex(v2_id(job)))}});
  };
  const std::string path =
      plain({job_snapshot(1, 1), job_snapshot(2, 2)},
            {schedule_registered("s", 0, 100), advance(8, 3, 100), deliver(4, 200, 1),
             job_step(started, 1), job_step(finished, 1), deliver(5, 300, 2),
             second_schema(9, 6, {{"schedule_id", str("s")}}),
             schedule_state("t", 0, 40, std::vector<Bytes>{str(std::string(32, 'a'))}),
             schedule_state("t", 40, 41)});
  EXPECT_EQ(verdict_on(path), "clean");
  const std::string definition =
      R"("definition":{"args":{},"catch_up":"latest","expression":60000,"kind":"every",)"
      R"("options":{},"overlap":"skip","task":"mail","timezone":null}})";
  const std::string job = '"' + base::to_hex(v2_id(2)) + '"';
  EXPECT_THAT(schedules_in(path),
              ::testing::ElementsAre(
                  R"({"schedule_id":"s","revision":9,"registered_at":1000,"next_at":400,)"
                  R"("last_at":300,"cancelled_at":1000,"task":"mail","active_job_id":)" +
                      job + R"(,"active_job_ids":[)" + job + R"(],"membership_complete":false,)" +
                      definition,
                  R"({"schedule_id":"t","revision":41,"registered_at":300,"next_at":500,)"
                  R"("last_at":400,"cancelled_at":null,"task":"mail","active_job_id":null,)"
                  R"("active_job_ids":["aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"],)"
                  R"("membership_complete":true,)" +
                      definition));

  ScanRequest by_type;
  by_type.predicate.terms = {{"type", "schedule_registered"}};
  const auto registered = lines(path, by_type);
  ASSERT_EQ(registered.size(), 1U);
  EXPECT_THAT(registered[0], HasSubstr(R"("type":"schedule_registered","schema":2,"event":{"at")"));
  by_type.predicate.terms = {{"type", "snapshot"}};
  EXPECT_EQ(lines(path, by_type).size(), 2U);
  by_type.predicate.terms = {{"type", "7"}};
  EXPECT_EQ(lines(path, by_type).size(), 3U);
}

TEST_F(Epochs, IllegalScheduleRecordsAreDamage) {
  const Typed first = schedule_registered("s", 0, 100);
  const Typed cancel = second_schema(9, 1, {{"schedule_id", str("s")}});
  for (const std::vector<Typed>& tail : {std::vector{first, first},
                                         {advance(8, 0, 100)},
                                         {first, advance(8, 1, 200)},
                                         {first, cancel, advance(8, 2, 100)},
                                         {first, schedule_state("s", 1, 3)}}) {
    EXPECT_EQ(verdict_on(plain({}, tail)), "damaged invalid_transition");
  }
  for (const Typed& record :
       {advance(8, 0, 2000), schedule_registered(std::string(129, 's'), 0, 100),
        schedule_state("s", 0, 1, std::vector{str("b"), str("a")})}) {
    EXPECT_EQ(verdict_on(plain({}, {record})), "damaged invalid_event");
  }
  EXPECT_EQ(verdict_on(plain({}, {advance(8, 0, 100, {{"more", nil()}})})),
            "unknown payload_not_understood");
}

constexpr const char* k_indexed_jobs = R"(1:completed="one" 2:executing 4:available 5:available)";

TEST_F(Epochs, TheIndexDecidesWhichRecordsAreLive) {
  const std::string path = indexed_store(fresh());
  const Seen seen = verify(path, 2);
  EXPECT_EQ(seen.report.verdict, Verdict::clean);
  EXPECT_EQ(seen.findings.findings().size(), 0U);
  EXPECT_EQ(seen.report.counts.segments, 3U);
  EXPECT_EQ(jobs_in(path), k_indexed_jobs);
  EXPECT_THAT(schedules_in(path), ::testing::ElementsAre(HasSubstr(R"("revision":7,)")));
  FindingList findings;
  const auto job = open(path)->get(base::to_hex(v2_id(1)), {}, findings);
  EXPECT_THAT(job.value().document.text(), HasSubstr(R"("result":"one")"));
}

TEST_F(Epochs, ExplainCoversTheIndexAndOlderSegments) {
  class Sizes final : public ExplainSink {
   public:
    bool add(ExplainRow row) override {
      if (!row.container) {
        EXPECT_EQ(row.offset, of[row.file]) << row.file << ' ' << row.field;
        EXPECT_NE(row.check, ExplainRow::Check::fails) << row.file << ' ' << row.field;
        of[row.file] += row.length;
      }
      return true;
    }
    std::map<std::string, std::uint64_t> of;
  } sizes;
  const std::string path = indexed_store(fresh());
  FindingList findings;
  ASSERT_TRUE(open(path)->explain({}, sizes, findings));
  EXPECT_EQ(sizes.of.size(), 8U);
  for (const auto& [file, size] : sizes.of) {
    EXPECT_EQ(size, fs::file_size(fs::path(path) / file)) << file;
  }
}

TEST_F(Epochs, DamageToAnyFileOfTheIndexIsFound) {
  const std::string path = indexed_store(fresh());
  for (const std::string& name :
       {file_of(1, "RECOVERY"), file_of(2, "RECOVERY"), segment_of(1, 1)}) {
    const fs::path file = fs::path(path) / name;
    const std::string bytes = varve::test::read_file(file);
    for (std::size_t offset = 5; offset < bytes.size(); offset += 211) {
      flip_byte(file, offset);
      EXPECT_NE(verify(path).report.verdict, Verdict::clean) << name << '@' << offset;
      flip_byte(file, offset);
    }
    varve::test::write_file(file, bytes.substr(0, bytes.size() - 1));
    EXPECT_EQ(verify(path).report.verdict, Verdict::damaged) << name;
    fs::remove(file);
    const Seen seen = verify(path);
    ASSERT_EQ(seen.findings.errors(), 1U) << name;
    EXPECT_EQ(seen.first_error()->file, name);
    varve::test::write_file(file, bytes);
  }
  flip_byte(fs::path(path) / file_of(1, "RECOVERY"), 80);  // the left leaf of `root`
  EXPECT_EQ(verdict_on(path), "damaged index_page_digest");
  EXPECT_EQ(jobs_in(path, true), k_indexed_jobs);  // through `work` and `expiry`
}

TEST_F(Epochs, AnIndexThatContradictsItselfIsDamaged) {
  using Trees = std::map<std::string, Link>;
  using Links = std::vector<Link>;
  const auto after = [&](const auto& change) { return verdict_on(indexed_store(fresh(), change)); };
  EXPECT_EQ(after([](Builder&, Trees& trees, const Links&) { trees.erase("expiry"); }),
            "damaged index_counts");
  EXPECT_EQ(after([](Builder& store, Trees& trees, const Links& old) {
              trees["work"] = store.leaf({{id_bytes(2), old[1]}, {id_bytes(3), old[2]}});
            }),
            "damaged index_entry");
  EXPECT_EQ(after([](Builder& store, Trees& trees, const Links& old) {
              trees["work"] = store.leaf({{id_bytes(2), old[1]}, {id_bytes(1), old[0]}});
            }),
            "damaged invalid_manifest");
  EXPECT_EQ(after([](Builder&, Trees& trees, const Links&) {
              trees["work"].fields["first"] = blob(v2_id(1));
            }),
            "damaged invalid_index_page");
  EXPECT_EQ(after([](Builder&, Trees& trees, const Links&) {
              trees["work"].fields["objects"] = list_of({blob(index_object(v2_id(2)))});
            }),
            "damaged index_objects");
  EXPECT_EQ(after([](Builder& store, Trees& trees, const Links& old) {
              Link moved = old[4];
              moved.fields["sequence"] = num(4);
              trees["results"] = store.leaf({{id_bytes(1), moved}});
            }),
            "damaged index_record");
  EXPECT_EQ(
      after([](Builder&, Trees& trees, const Links&) { trees["work"].fields["new"] = nil(); }),
      "unknown index_not_understood");
}

TEST_F(Epochs, AReferenceListsItsIndexFileOnlyIfItHasAnEpoch) {
  const auto with_child = [&](const std::function<void(Link&, const Link&)>& change) {
    return verdict_on(indexed_store(fresh(), [&](Builder& store, auto& trees, const auto& old) {
      Link child = store.leaf({{id_bytes(1), old[4]}});
      change(child, old[4]);
      trees["results"] = store.branch({child});
    }));
  };
  const auto list_only_segment = [](Link& child, const Link& record) {
    child.fields["objects"] = list_of({blob(*record.objects.begin())});
  };
  EXPECT_EQ(with_child([&](Link& child, const Link& record) {
              child.fields.erase("epoch");
              list_only_segment(child, record);
            }),
            "clean");
  EXPECT_EQ(with_child(list_only_segment), "damaged index_objects");
  EXPECT_EQ(with_child([](Link& child, const Link&) { child.fields.erase("epoch"); }),
            "damaged index_objects");
  EXPECT_EQ(with_child([](Link& child, const Link&) { child.fields["live_bytes"] = list_of({}); }),
            "damaged index_live_bytes");
}

TEST_F(Epochs, ARetentionOfZeroBecomesAnHour) {
  Builder store(fresh());
  store.begin_epoch({});
  store.manifest.retention_hours = 0;
  const std::string path = store.publish({});
  EXPECT_EQ(verdict_on(path), "clean");
  EXPECT_THAT(format().compact(io::posix_file_system(), path, {}).value().detail.text(),
              HasSubstr(R"("retention":"1h")"));
}

TEST_F(Epochs, MoreLiveJobsThanTheEngineServesByDefaultAreANote) {
  std::vector<Typed> jobs;
  for (std::uint8_t id = 1; id <= 127; ++id) {
    jobs.push_back(job_snapshot(id, id));
  }
  EXPECT_EQ(verify(plain(jobs, {})).findings.total(), 0U);
  const Seen seen = verify(plain(jobs, {job_step(inserted, 128, 128)}));
  ASSERT_EQ(seen.findings.total(), 1U);
  EXPECT_EQ(seen.findings.findings()[0].severity, Severity::note);
  EXPECT_EQ(seen.findings.findings()[0].code, "retained_bytes");
}

TEST_F(Epochs, AnIndexOfAnotherFormatIsUnknownOrUnused) {
  Builder store(fresh());
  store.begin_epoch({job_snapshot(1, 1)});
  store.set_index({}, 4);
  const Seen seen = verify(store.publish({job_step(started, 9)}));
  EXPECT_EQ(seen.report.verdict, Verdict::unknown);
  EXPECT_EQ(seen.findings.errors(), 1U);
  store.manifest.recovery_index = map_of({{"bytes", num(64)}, {"root", nil()}});
  const std::string path = store.publish({});
  EXPECT_EQ(verdict_on(path), "clean");
  EXPECT_EQ(jobs_in(path), "1:available");
}

TEST_F(Epochs, RecordsAreReadWithoutCurrentOrManifest) {
  for (const std::string& name : {std::string("CURRENT"), file_of(1, "MANIFEST")}) {
    const std::string path = plain({job_snapshot(1, 1)}, {job_step(started, 1)});
    flip_byte(fs::path(path) / name, 30);
    EXPECT_EQ(verdict_on(path), "damaged checksum");
    EXPECT_EQ(verify(path).findings.errors(), 1U);
    EXPECT_EQ(jobs_in(path, true), "1:executing");
  }
}

TEST_F(Epochs, OtherFilesInTheRootAndAbandonedEpochsAreNotes) {
  const std::string path = plain({}, {});
  varve::test::write_file(fs::path(path) / "notes.tay.txt", "");
  fs::create_directory(fs::path(path) / "epochs" /
                       (".tay-candidate-" + std::string(32, 'a') + ".tmp"));
  fs::create_directory(fs::path(path) / epoch_path(v2_id(7)));
  const Seen seen = verify(path);
  EXPECT_EQ(seen.report.verdict, Verdict::clean);
  EXPECT_EQ(seen.findings.notes(), 3U);
}

// The compaction happens before each call of the reader in turn.
TEST_F(Epochs, AReaderThatMeetsACompactionFollowsItOrFinishesOnTheOldEpoch) {
  const std::string before = indexed_store(fresh());
  Builder next(fresh());
  for (int epoch = 1; epoch <= 3; ++epoch) {
    next.begin_epoch({job_snapshot(1, 0)});
  }
  const std::string after = next.publish({});
  int followed = 0;
  int finished = 0;
  for (int moment = 0, calls = 1; moment < calls; ++moment) {
    io::SimulatedFileSystem files;
    ASSERT_TRUE(files.copy_from(io::posix_file_system(), before, "/s"));
    ASSERT_TRUE(files.copy_from(io::posix_file_system(), after + '/' + epoch_path(v2_id(3)),
                                "/s/" + epoch_path(v2_id(3))));
    calls = 0;
    files.set_hook([&](const io::Call&) {
      if (calls++ == moment) {
        EXPECT_TRUE(files.erase("/s/CURRENT"));
        EXPECT_TRUE(files.put("/s/CURRENT", to_bytes(varve::test::read_file(after + "/CURRENT"))));
        EXPECT_TRUE(files.erase("/s/" + epoch_path(v2_id(1))));
        EXPECT_TRUE(files.erase("/s/" + epoch_path(v2_id(2))));
      }
    });
    const auto verified = [&]() -> Result<VerifyReport> {
      VARVE_ASSIGN(const auto view, format().open(files, "/s", {}));
      VerifyRequest request;
      request.threads = 1;
      FindingList findings;
      return view->verify(request, findings);
    }();
    ASSERT_TRUE(verified) << moment << ": " << verified.error().text();
    EXPECT_EQ(verified->verdict, Verdict::clean) << moment;
    ++(verified->counts.records == 1 ? followed : finished);
    calls = std::max(calls, moment + (calls > moment ? 2 : 0));
  }
  EXPECT_GT(followed, 0);
  EXPECT_GT(finished, 0);
}

}  // namespace
}  // namespace varve::tay::test::epochs
