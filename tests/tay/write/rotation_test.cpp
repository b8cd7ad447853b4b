// SPDX-License-Identifier: MIT OR Apache-2.0
// Sealing looks at the whole store first: a log that another hand has changed gets no footer, and
// no segment follows it.
#include <functional>

#include "tests/tay/stores.hpp"

namespace varve::tay::test {
namespace {

constexpr Id k_owner = {std::byte{7}};

// A segment of records with payloads of these sizes.
Bytes segment_of_sizes(std::uint64_t id, std::uint64_t first,
                       const std::vector<std::size_t>& payloads, bool sealed,
                       const Id& owner = k_owner) {
  Bytes out;
  encode_header({id, first, owner}, out);
  std::uint64_t sequence = first;
  for (const std::size_t bytes : payloads) {
    EXPECT_FALSE(encode_record(1, 1, sequence++, Bytes(bytes), out));
  }
  if (sealed) {
    encode_footer({id, first, sequence - 1, payloads.size(), owner, base::crc32c(out)}, out);
  }
  return out;
}

// Two records in a sealed segment, two in the active one.
struct Log {
  io::SimulatedFileSystem files;
  io::FixedEnvironment environment;
  LogWriterOptions options;

  Log() {
    options.environment = &environment;
    put_store(k_owner);
    EXPECT_TRUE(files.put(std::string(k_root) + "/" + std::string(k_lock_name), {}));
    EXPECT_TRUE(files.put(segment_path(1), segment_of_sizes(1, 1, {10, 10}, true)));
    EXPECT_TRUE(files.put(segment_path(2), segment_of_sizes(2, 3, {10, 10}, false)));
  }
  std::expected<Candidate, Refusal> recovered() {
    RecoveryOptions recovery;
    recovery.semantic = false;  // the records are no events
    recovery.environment = &environment;
    return recover(files, k_root, recovery);
  }
  LogWriter open() {
    auto writer = open_writer(recovered(), options);
    EXPECT_TRUE(writer) << writer.error().text();
    return *std::move(writer);
  }
  // Another process writes into the same files.
  void put_store(const Id& id) {
    Bytes store;
    encode_store(id, store);
    EXPECT_TRUE(files.put(std::string(k_root) + "/STORE", store));
  }
  void rewrite(std::uint64_t id, const Bytes& bytes) {
    const auto file = files.open_file(segment_path(id), io::OpenMode::read_write);
    ASSERT_TRUE(file);
    ASSERT_TRUE((*file)->truncate(0));
    ASSERT_TRUE((*file)->write_at(bytes, 0));
  }
  void replace(std::uint64_t id) {
    const Bytes bytes = files.get(segment_path(id)).value();
    ASSERT_TRUE(files.erase(segment_path(id)));
    ASSERT_TRUE(files.put(segment_path(id), bytes));
  }
  // Does `change` right before the first call that `when` is true of.
  void before(std::function<bool(const io::Call&)> when, std::function<void()> change) {
    files.set_hook([this, when = std::move(when), change = std::move(change)](const auto& call) {
      if (!changed && when(call)) {
        changed = true;
        change();
      }
    });
  }
  bool changed = false;
};

void expect_refused(LogWriter& writer, const std::string& what) {
  const auto rotated = writer.rotate();
  ASSERT_FALSE(rotated) << what;
  EXPECT_EQ(rotated.error().reason, "changed_view") << what << ": " << rotated.error().text();
  EXPECT_FALSE(writer.writable()) << what;
}

TEST(Rotation, SealsNoLogThatAnotherHandWrote) {
  const std::pair<const char*, std::function<void(Log&)>> changes[] = {
      {"another store",
       [](Log& log) {
         const Id other = {std::byte{8}};
         log.put_store(other);
         log.rewrite(1, segment_of_sizes(1, 1, {10, 10}, true, other));
         log.rewrite(2, segment_of_sizes(2, 3, {10, 10}, false, other));
       }},
      {"a record less", [](Log& log) { log.rewrite(2, segment_of_sizes(2, 3, {10}, false)); }},
      {"a footer", [](Log& log) { log.rewrite(2, segment_of_sizes(2, 3, {10, 10}, true)); }},
      {"a next segment",
       [](Log& log) {
         log.rewrite(2, segment_of_sizes(2, 3, {10, 10}, true));
         ASSERT_TRUE(log.files.put(segment_path(3), segment_of_sizes(3, 5, {}, false)));
       }},
      {"a record in the segment before",
       [](Log& log) {
         log.rewrite(1, segment_of_sizes(1, 1, {10, 10, 10}, true));
         log.rewrite(2, segment_of_sizes(2, 4, {10}, false));
       }},
      {"a longer record",
       [](Log& log) { log.rewrite(2, segment_of_sizes(2, 3, {10, 11}, false)); }},
      {"other records", [](Log& log) { log.rewrite(2, segment_of_sizes(2, 3, {11, 9}, false)); }},
      {"a copy of the file", [](Log& log) { log.replace(2); }},
  };
  for (const auto& [what, change] : changes) {
    Log log;
    LogWriter writer = log.open();
    change(log);
    const std::uint64_t before = log.files.hash();
    expect_refused(writer, what);
    EXPECT_EQ(log.files.hash(), before) << what;
  }
}

// The segment that rotation made is looked at before anything is written to it.
TEST(Rotation, GoesOnInNoSegmentThatAnotherHandTouched) {
  const std::pair<const char*, std::function<void(Log&)>> changes[] = {
      {"it is gone", [](Log& log) { ASSERT_TRUE(log.files.erase(segment_path(3))); }},
      {"it has a record already",
       [](Log& log) {
         log.rewrite(2, segment_of_sizes(2, 3, {10}, true));
         log.rewrite(3, segment_of_sizes(3, 4, {10}, false));
       }},
  };
  for (const auto& [what, change] : changes) {
    Log log;
    LogWriter writer = log.open();
    log.before(
        [&log](const io::Call& call) {
          return call.kind == io::CallKind::list && log.files.get(segment_path(3)).has_value();
        },
        [&log, &change] { change(log); });
    expect_refused(writer, what);
    EXPECT_TRUE(log.changed) << what;
  }
}

TEST(Rotation, OpensTheVerySegmentThatItLookedAt) {
  // When the new segment is opened for the last time.
  const auto opens = [](const io::Call& call) {
    return call.kind == io::CallKind::open && call.path == segment_path(3);
  };
  std::int64_t all = 0;
  {
    Log log;
    LogWriter writer = log.open();
    log.files.set_trace(true);
    ASSERT_TRUE(writer.rotate());
    all = std::ranges::count_if(log.files.trace(), opens);
  }
  const std::pair<const char*, std::function<void(Log&)>> changes[] = {
      {"a copy", [](Log& log) { log.replace(3); }},
      {"a second name",
       [](Log& log) { ASSERT_TRUE(log.files.add_hard_link("/data/second", segment_path(3))); }},
      {"longer", [](Log& log) { ASSERT_TRUE(log.files.set_size(segment_path(3), 50)); }},
  };
  for (const auto& [what, change] : changes) {
    Log log;
    LogWriter writer = log.open();
    std::int64_t met = 0;
    log.before([&](const io::Call& call) { return opens(call) && ++met == all; },
               [&log, &change] { change(log); });
    expect_refused(writer, what);
    EXPECT_TRUE(log.changed) << what;
  }
}

TEST(Rotation, IsRefusedWhereNothingCanFollow) {
  {
    Log log;
    LogWriter writer = log.open();
    ASSERT_TRUE(writer.seal());
    EXPECT_EQ(writer.rotate().error().reason, "sequence_exhausted") << "the writer is at its end";
  }
  // No store can grow that old, so the facts are made up.
  const auto refused = [](const std::function<void(PhysicalFacts&)>& change) {
    Log log;
    auto candidate = log.recovered();
    PhysicalFacts facts = candidate->facts;
    change(facts);
    auto file = log.files.open_file(segment_path(2), io::OpenMode::read_write);
    LogWriter writer(std::move(candidate->owner), facts, *std::move(file), log.options);
    const auto rotated = writer.rotate();
    return rotated ? std::string() : rotated.error().reason;
  };
  EXPECT_EQ(refused([](PhysicalFacts& facts) { facts.totals.next_sequence = 0; }),
            "sequence_exhausted");
  EXPECT_EQ(
      refused([](PhysicalFacts& facts) { facts.segments.back().header->segment_id = k_u64_max; }),
      "segment_ids_exhausted");
}

}  // namespace
}  // namespace varve::tay::test
