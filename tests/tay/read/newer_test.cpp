// SPDX-License-Identifier: MIT OR Apache-2.0
// Units whose checksums match, but which a later release has written.
#include <gmock/gmock.h>

#include "base/reasons.hpp"
#include "tay/payload/map_fields.hpp"
#include "tests/tay/epoch_views.hpp"
#include "varve/salvage.hpp"
#include "varve/tay.hpp"

namespace varve::tay::test::epochs {
namespace {

constexpr std::size_t k_bytes_before_mutation_map = 41;

Bytes with_members(ByteSpan map, Members members) {
  MapFields in(map);
  for (const auto& [key, value] : members) {
    in.value(key);
  }
  Bytes rest;
  in.encode_unread(rest);
  ValueScanner scanner(rest, k_no_budget, k_counted_head_bytes);
  while (scanner.position() != rest.size()) {
    const std::size_t key_at = scanner.position() + k_counted_head_bytes;
    scanner.scan();
    const std::size_t value_at = scanner.position();
    scanner.scan();
    const ByteSpan value = ByteSpan(rest).subspan(value_at, scanner.position() - value_at);
    members[as_string(ByteSpan(rest).subspan(key_at, value_at - key_at))] = {value.begin(),
                                                                             value.end()};
  }
  return map_of(members);
}

Typed mutation_with(Typed mutation, Members members) {
  const Bytes map = with_members(ByteSpan(mutation.payload).subspan(k_bytes_before_mutation_map),
                                 std::move(members));
  mutation.payload.resize(k_bytes_before_mutation_map);
  mutation.payload.insert(mutation.payload.end(), map.begin(), map.end());
  return mutation;
}

Typed insertion_with(Members definition) {
  return mutation_with(job_step(EventType::inserted, 2, 2),
                       {{"definition", with_members(job_definition(2), std::move(definition))}});
}

Typed gate_record(std::string_view status) {
  return second_schema(
      15, 0, {{"availability_key", str("smtp")}, {"retry_at", num(0)}, {"status", str(status)}});
}

// Sets a byte of the record's header, and corrects both checksums.
Bytes record_with_byte(std::uint64_t sequence, std::size_t at, std::uint8_t value) {
  const Bytes payload = map_of({});
  Bytes out;
  EXPECT_FALSE(encode_record(k_type_mutation, 1, sequence, payload, out));
  out[at] = std::byte{value};
  const std::uint32_t crc = base::crc32c(ByteSpan(out).first(k_record_header_crc_at));
  base::store_be(out.data() + k_record_header_crc_at, crc);
  base::store_be(out.data() + out.size() - k_record_trailer_bytes, base::crc32c(payload, crc));
  return out;
}

class NewerData : public ::testing::Test {
 protected:
  // Its tail inserts job 1, and then has these records.
  std::string store_with(std::vector<Typed> tail) {
    Builder store(scratch / std::to_string(++stores_));
    store.begin_epoch({});
    tail.insert(tail.begin(), job_step(EventType::inserted, 1, 1));
    return store.publish(tail);
  }
  static fs::path log_of(const std::string& path) { return fs::path(path) / segment_of(1, 1); }
  static void append(const std::string& path, ByteSpan bytes) {
    varve::test::write_file(log_of(path), varve::test::read_file(log_of(path)) + as_string(bytes));
  }
  // The verdict, and what each error finding says: "torn: newer torn".
  static std::string findings_on(const std::string& path) {
    const Seen seen = verify(path);
    std::string out = std::string(to_text(seen.report.verdict)) + ':';
    for (const Finding& finding : seen.findings.findings()) {
      if (finding.severity == Severity::error) {
        EXPECT_TRUE(!finding.is_newer || finding.verdict == Verdict::unknown);
        out += ' ' + std::string(finding.is_newer ? "newer" : to_text(finding.verdict));
      }
    }
    return out;
  }
  static Result<SalvageReport> salvage(const std::string& path, const OptionMap& options = {}) {
    SalvageRequest request;
    request.target = path + ".new";
    request.options = options;
    FindingList findings;
    return format().salvage(io::posix_file_system(), path, request, findings);
  }
  static void expect_no_salvage(const std::string& path) {
    for (const OptionMap& options : {OptionMap(), OptionMap{{"renumber", "1"}}}) {
      const auto salvaged = salvage(path, options);
      ASSERT_FALSE(salvaged);
      EXPECT_EQ(salvaged.error().code, ErrorCode::unsupported);
      EXPECT_EQ(salvaged.error().reason, reasons::k_newer_data);
      EXPECT_FALSE(fs::exists(path + ".new"));
    }
  }

  varve::test::ScratchDirectory scratch;

 private:
  int stores_ = 0;
};

TEST_F(NewerData, AnUnknownKeyKindWordTagOrVersionIsNotDamage) {
  Typed other_kind = job_step(EventType::started, 1);
  other_kind.payload[k_id_bytes] = std::byte{7};
  Typed further_key = schedule_registered("s", 0, 5000);
  further_key.payload = with_members(further_key.payload, {{"jitter", num(1)}});
  for (const Typed& record :
       {Typed{40, 2, nil()}, other_kind, further_key, gate_record("degraded"),
        insertion_with({{"definition_version", num(3)}}), insertion_with({{"priority", num(5)}}),
        insertion_with({{"args", map_of({{"n", Bytes{std::byte{0x0A}}}})}}),
        mutation_with(job_step(EventType::started, 1), {{"tenant", str("acme")}}),
        mutation_with(job_step(EventType::finished, 1), {{"outcome", num(5)}})}) {
    const std::string path = store_with({record});
    SCOPED_TRACE(path);
    EXPECT_EQ(findings_on(path), "unknown: newer");
    expect_no_salvage(path);
    EXPECT_EQ(JobStore::open(io::posix_file_system(), path).error().code, ErrorCode::unsupported);
  }
}

TEST_F(NewerData, ABrokenRuleAmongKnownValuesStaysDamage) {
  Typed zero_kind = job_step(EventType::started, 1);
  zero_kind.payload[k_id_bytes] = std::byte{0};
  for (const Typed& record :
       {zero_kind, insertion_with({{"definition_version", num(2)}}),
        insertion_with({{"availability_key", nil()}}),
        insertion_with({{"max_attempts", str("infinity")}}),
        insertion_with(
            {{"definition_version", num(2)}, {"availability_key", str(std::string(129, 'k'))}}),
        mutation_with(job_step(EventType::finished, 1), {{"outcome", num(4)}})}) {
    const std::string path = store_with({record});
    EXPECT_EQ(findings_on(path), "damaged: damaged") << path;
  }
  EXPECT_EQ(verdict_on(store_with(
                {insertion_with({{"definition_version", num(2)}, {"availability_key", nil()}})})),
            "clean");
  EXPECT_EQ(verdict_on(store_with({gate_record("available"), gate_record("available")})),
            "damaged duplicate_availability_checkpoint");
}

TEST_F(NewerData, ASalvageRemovesOnlyAnUnfinishedWrite) {
  for (const bool has_flags : {false, true}) {
    const std::string path = has_flags ? store_with({}) : store_with({{40, 2, nil()}});
    if (has_flags) {
      append(path, record_with_byte(2, k_record_flags_at, 1));
    }
    const std::string complete = varve::test::read_file(log_of(path));
    append(path, ByteSpan(record_with_byte(3, k_record_flags_at, 0)).first(10));
    EXPECT_EQ(findings_on(path), has_flags ? "torn: newer torn" : "torn: torn newer");
    JobStoreOptions options;
    EXPECT_EQ(JobStore::open(io::posix_file_system(), path, options).error().code,
              ErrorCode::unsupported);
    EXPECT_EQ(salvage(path).value().lost.bytes, 10U);
    EXPECT_EQ(varve::test::read_file(log_of(path + ".new")), complete);
    EXPECT_EQ(findings_on(path + ".new"), "unknown: newer");
  }
}

TEST_F(NewerData, IsFoundBeforeAndAfterDamageAtAnyByte) {
  const std::size_t stride = varve::test::small_run() ? 7 : 1;
  for (const auto& [at, value] : {std::pair<std::size_t, std::uint8_t>{k_record_type_at, 40},
                                  {k_record_flags_at, 1},
                                  {k_record_version_at, 2}}) {
    const std::string path = store_with({});
    const std::size_t newer_begin = fs::file_size(log_of(path));
    append(path, record_with_byte(2, at, value));
    const std::size_t newer_end = fs::file_size(log_of(path));
    Bytes last;
    EXPECT_FALSE(
        encode_record(k_type_mutation, 1, 3, job_step(EventType::started, 1).payload, last));
    append(path, last);
    EXPECT_EQ(findings_on(path), "unknown: newer");
    EXPECT_EQ(verify(path).report.lost_records, 0U);
    for (std::size_t offset = 0; offset < newer_end + last.size(); offset += stride) {
      if (offset >= newer_begin && offset < newer_end) {
        continue;
      }
      SCOPED_TRACE(offset);
      flip_byte(log_of(path), offset);
      EXPECT_THAT(findings_on(path), ::testing::AllOf(::testing::StartsWith("damaged"),
                                                      ::testing::HasSubstr("newer")));
      expect_no_salvage(path);
      flip_byte(log_of(path), offset);
    }
  }
}

TEST_F(NewerData, AVersionWhoseChecksumFailsIsNotNewer) {
  const std::string path = store_with({});
  Bytes record = record_with_byte(2, k_record_flags_at, 0);
  record[k_record_version_at] = std::byte{3};
  append(path, record);
  EXPECT_THAT(findings_on(path), ::testing::Not(::testing::HasSubstr("newer")));
  EXPECT_TRUE(salvage(path));
}

TEST_F(NewerData, AMarkerOrHeaderMayBeNewer) {
  for (const auto& [name, size] : {std::pair{std::string("STORE-V2"), k_store_bytes},
                                   {std::string("CURRENT"), k_current_bytes},
                                   {segment_of(1, 1), k_header_bytes}}) {
    for (const std::size_t at : {k_version_at, k_flags_at}) {
      const std::string path = store_with({});
      Bytes bytes = to_bytes(varve::test::read_file(fs::path(path) / name));
      bytes[at] = std::byte{2};
      base::store_be(bytes.data() + size - 4, base::crc32c(ByteSpan(bytes).first(size - 4)));
      varve::test::write_file(fs::path(path) / name, as_string(bytes));
      EXPECT_EQ(findings_on(path), "unknown: newer") << name;
      expect_no_salvage(path);
    }
  }
}

TEST_F(NewerData, AnIndexMayBeNewer) {
  const std::string path = indexed_store(
      scratch / "indexed",
      [](Builder&, auto& trees, const auto&) { trees["work"].fields["new"] = nil(); });
  EXPECT_EQ(findings_on(path), "unknown: newer");
  expect_no_salvage(path);
}

}  // namespace
}  // namespace varve::tay::test::epochs
