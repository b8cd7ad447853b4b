// SPDX-License-Identifier: MIT OR Apache-2.0
// Directories of segments as one store (sections 1, 15, 16).
#include <gtest/gtest.h>

#include "jss/codec/encode.hpp"
#include "tests/jss/fixture_rows.hpp"
#include "tests/jss/view_support.hpp"
#include "varve/jss.hpp"

namespace varve::jss::test {
namespace {

using varve::test::copy_tree;
using varve::test::ScratchDirectory;

std::vector<std::string> codes_of(const Verified& verified) {
  std::vector<std::string> out;
  for (const Finding& finding : verified.findings) {
    out.push_back(std::string(to_text(finding.severity)) + " " + finding.code);
  }
  return out;
}

using Codes = std::vector<std::string>;

TEST(JssArchive, IsOneStore) {
  const std::string before = varve::test::tree_snapshot(fixture("plan"));
  const Verified verified = verify_path(fixture("plan"));
  EXPECT_EQ(verified.report.verdict, Verdict::clean) << verified.text();
  EXPECT_EQ(verified.report.counts.segments, 6U);
  EXPECT_EQ(verified.report.counts.records, 2616U);
  ASSERT_EQ(verified.report.segments.size(), 6U);
  EXPECT_EQ(verified.report.segments[5].name, "seg_0000000005.jss");
  const auto info = open_view(fixture("plan"))->info();
  ASSERT_TRUE(info.has_value());
  EXPECT_EQ(info->segments, 6U);
  EXPECT_EQ(info->records, 2616U);
  EXPECT_EQ(varve::test::tree_snapshot(fixture("plan")), before);
}

TEST(JssArchive, AMissingSegmentIsDamage) {
  const ScratchDirectory scratch;
  copy_tree(fixture("plan"), scratch / "a");
  fs::remove(scratch / "a/seg_0000000002.jss");
  const Verified verified = verify_path(scratch / "a");
  EXPECT_EQ(codes_of(verified), Codes{"error segment-gap"});
  EXPECT_EQ(verified.report.verdict, Verdict::damaged);
  EXPECT_EQ(verified.findings[0].expected, Number::decimal(2));
  EXPECT_EQ(verified.findings[0].actual, Number::decimal(3));
}

TEST(JssArchive, ScansReportAGapThatTheirRowsCouldBeIn) {
  const ScratchDirectory scratch;
  copy_tree(fixture("plan"), scratch / "a");
  fs::remove(scratch / "a/seg_0000000002.jss");
  const auto view = open_view(scratch / "a");
  const auto gaps = [&](std::uint64_t first, std::uint64_t last, bool reverse = false) {
    ScanRequest request;
    request.reverse = reverse;
    request.predicate.seq_first = first;
    request.predicate.seq_last = last;
    const Scanned scanned = scan_lines(*view, request);
    const auto count = std::ranges::count(scanned.findings, "segment-gap", &Finding::code);
    EXPECT_EQ(scanned.summary.verdict, count == 0 ? Verdict::clean : Verdict::damaged);
    return count;
  };
  EXPECT_EQ(gaps(1, 5000), 1);
  EXPECT_EQ(gaps(1, 5000, true), 1);
  EXPECT_EQ(gaps(1300, 1400), 1);  // nothing but the gap
  EXPECT_EQ(gaps(1, 1000), 0);
  EXPECT_EQ(gaps(2000, 5000), 0);
}

TEST(JssArchive, ALinkedSegmentIsNotLeftOut) {
  const ScratchDirectory scratch;
  copy_tree(fixture("plan"), scratch / "a");
  const std::string last = "a/seg_0000000005.jss";
  fs::rename(scratch / last, scratch / "elsewhere.jss");
  fs::create_symlink(scratch / "elsewhere.jss", scratch / last);
  const std::string store = (scratch / "a").string();
  const auto view = format().open(io::posix_file_system(), store, {});
  const auto writer = Writer::open(io::posix_file_system(), store);
  ASSERT_FALSE(view);
  ASSERT_FALSE(writer);
  for (const Error& error : {view.error(), writer.error()}) {
    EXPECT_EQ(error.code, ErrorCode::unsupported);
    EXPECT_EQ(error.path, (scratch / last).string());
  }
}

TEST(JssArchive, AWriterToALinkSaysSo) {
  const ScratchDirectory scratch;
  std::ofstream(scratch / "file.jss").put('x');
  fs::create_symlink("file.jss", scratch / "link.jss");
  const auto writer = Writer::open(io::posix_file_system(), (scratch / "link.jss").string());
  ASSERT_FALSE(writer);
  EXPECT_EQ(writer.error().code, ErrorCode::unsupported);
  EXPECT_EQ(writer.error().path, (scratch / "link.jss").string());
}

TEST(JssArchive, OverlappingSeqsAreDamage) {
  const ScratchDirectory scratch;
  copy_tree(fixture("plan"), scratch / "a");
  copy_tree(fixture("plan/seg_0000000001.jss"), scratch / "a/seg_0000000006.jss");
  const Verified verified = verify_path(scratch / "a");
  EXPECT_EQ(codes_of(verified), Codes{"error segment-overlap"});
  EXPECT_EQ(verified.report.verdict, Verdict::damaged);
  EXPECT_EQ(verified.findings[0].file, "seg_0000000006.jss");

  // Every row is given, and the log is not called clean.
  const auto view = open_view(scratch / "a");
  for (const bool reverse : {false, true}) {
    ScanRequest request;
    request.reverse = reverse;
    const Scanned scanned = scan_lines(*view, request);
    EXPECT_EQ(scanned.lines.size(), verified.report.intact_records);
    EXPECT_EQ(scanned.summary.verdict, Verdict::damaged);
    ASSERT_EQ(scanned.findings.size(), 1U) << reverse;
    EXPECT_EQ(scanned.findings[0].code, "segment-overlap");
    EXPECT_EQ(scanned.findings[0].file, "seg_0000000006.jss");
  }
}

TEST(JssArchive, AScanInEitherDirectionReportsWhatItCannotRead) {
  const ScratchDirectory scratch;
  const std::string active = varve::test::read_file(fixture("active.jss"));
  varve::test::write_file(scratch / "cut.jss", active.substr(0, active.size() - 3));
  varve::test::write_file(scratch / "gap.jss", std::string(active).replace(256, 16, 16, 'x'));
  copy_tree(fixture("plan"), scratch / "hole");
  fs::remove(scratch / "hole/seg_0000000004.jss");
  for (const auto& [name, verdict] : {std::pair{"cut.jss", Verdict::torn},
                                      {"gap.jss", Verdict::damaged},
                                      {"hole", Verdict::damaged}}) {
    for (const bool reverse : {false, true}) {
      ScanRequest request;
      request.reverse = reverse;
      const Scanned scanned = scan_lines(*open_view(scratch / name), request);
      EXPECT_EQ(scanned.summary.verdict, verdict) << name << reverse;
      EXPECT_EQ(scanned.findings.size(), 1U) << name << reverse;
    }
  }
}

TEST(JssArchive, DamageOfOneMemberIsItsOwn) {
  const ScratchDirectory scratch;
  copy_tree(fixture("plan"), scratch / "a");
  std::string bytes = varve::test::read_file(scratch / "a/seg_0000000003.jss");
  bytes[300] = static_cast<char>(bytes[300] ^ 1);
  varve::test::write_file(scratch / "a/seg_0000000003.jss", bytes);
  const auto view = open_view(scratch / "a");
  const Verified verified = verify_view(*view);
  EXPECT_EQ(verified.report.verdict, Verdict::damaged);
  EXPECT_EQ(verified.first_error()->file, "seg_0000000003.jss");
  for (const SegmentVerdict& segment : verified.report.segments) {
    EXPECT_EQ(segment.verdict,
              segment.name == "seg_0000000003.jss" ? Verdict::damaged : Verdict::clean);
  }
  EXPECT_EQ(verified.report.intact_records + verified.report.lost_records, 2616U);
  const Scanned scanned = scan_lines(*view);
  EXPECT_EQ(scanned.lines.size(), verified.report.intact_records);
}

// A flipped bit of the header or index must not hide rows from a query that they decide.
TEST(JssArchive, AFlippedBoundHidesNothing) {
  const ScratchDirectory scratch;
  const std::string whole = varve::test::read_file(fixture("all_kinds.jss"));
  ScanRequest request;
  request.predicate.seq_first = request.predicate.seq_last = 12;
  for (std::size_t byte = 14; byte < 58; ++byte) {
    std::string hurt = whole;
    hurt[byte] = static_cast<char>(hurt[byte] ^ 0x0C);
    varve::test::write_file(scratch / "hurt.jss", hurt);
    const Scanned scanned = scan_lines(*open_view(scratch / "hurt.jss"), request);
    EXPECT_EQ(scanned.lines.size(), 1U) << byte;
    EXPECT_EQ(scanned.summary.verdict, Verdict::damaged) << byte;
  }
}

TEST(JssArchive, OnlyValidNamesCount) {
  const ScratchDirectory scratch;
  const fs::path one = fixture("one_event.jss");
  copy_tree(one, scratch / "a/seg_0000000000.jss");
  for (const char* name :
       {"seg_000000002A.jss", "seg_2a.jss", "seg_00000000002a.jss", "notes.txt", "other.jss"}) {
    copy_tree(one, scratch / "a" / name);
  }
  EXPECT_EQ(verify_path(scratch / "a").report.counts.files, 1U);
  copy_tree(one, scratch / "a/seg_0000000001.jss.tmp");
  fs::create_directory(scratch / "a/seg_0000000001.jss");
  const Verified verified = verify_path(scratch / "a");
  EXPECT_EQ(codes_of(verified),
            (Codes{"warning renamed-segment", "warning renamed-segment", "warning renamed-segment",
                   "note not-a-regular-file", "note stale-temporary"}));
  EXPECT_EQ(verified.report.verdict, Verdict::clean);
}

TEST(JssArchive, AnActiveSegmentBelongsAtTheEnd) {
  const ScratchDirectory scratch;
  copy_tree(fixture("active.jss"), scratch / "a/seg_0000000000.jss");
  EXPECT_TRUE(verify_path(scratch / "a").findings.empty());
  copy_tree(fixture("active_empty.jss"), scratch / "a/seg_0000000001.jss");
  EXPECT_EQ(codes_of(verify_path(scratch / "a")), Codes{"warning active-not-last"});
}

TEST(JssArchive, TheDataDirectoryIsUnderstoodToo) {
  const ScratchDirectory scratch;
  copy_tree(fixture("plan"), scratch / "data/segments");
  EXPECT_EQ(format().detect(io::posix_file_system(), (scratch / "data").string()),
            Confidence::by_content);
  const Verified verified = verify_path(scratch / "data");
  EXPECT_EQ(verified.report.counts.segments, 6U);
  EXPECT_EQ(verified.report.segments[0].name, "segments/seg_0000000000.jss");
}

TEST(JssDetect, ByContentThenByName) {
  VARVE_REQUIRE_SHARED();
  io::FileSystem& files = io::posix_file_system();
  const auto detect = [&](const fs::path& path) { return format().detect(files, path.string()); };
  EXPECT_EQ(detect(fixture("active_empty.jss")), Confidence::by_content);
  EXPECT_EQ(detect(fixture("plan")), Confidence::by_content);
  EXPECT_EQ(detect(fixture("invalid/bad_magic.jss")), Confidence::by_name);
  EXPECT_EQ(detect(fixture("invalid/empty_file.jss")), Confidence::by_name);
  EXPECT_EQ(detect(fixture("manifest.json")), Confidence::none);
  const ScratchDirectory scratch;
  EXPECT_EQ(detect(scratch.path()), Confidence::none);
  EXPECT_FALSE(format().open(files, scratch.path().string(), {}).has_value());
}

TEST(JssArchive, VerifyNamesASegmentUnderAnotherName) {
  const ScratchDirectory scratch;
  copy_tree(fixture("plan"), scratch / "a/segments");
  fs::rename(scratch / "a/segments/seg_0000000005.jss", scratch / "a/segments/SEG_0000000005.JSS");
  const Verified verified = verify_path(scratch / "a");
  ASSERT_EQ(codes_of(verified), Codes{"warning renamed-segment"});
  EXPECT_EQ(verified.findings[0].file, "segments/SEG_0000000005.JSS");
  const Scanned scanned = scan_lines(*open_view(scratch / "a"));
  EXPECT_EQ(std::ranges::count(scanned.findings, "renamed-segment", &Finding::code), 1);
}

TEST(JssBlooms, ThoseKeptFromBeforeARewriteGiveNoWarning) {
  const auto load = [](const char* name) { return varve::test::read_file(fixture(name)); };
  const std::string before = load("before_rewrite.jss");
  std::string after = load("after_rewrite_emptied_by_upstream.jss");
  const Header old = load_header(base::as_bytes(before).data());
  Header header = load_header(base::as_bytes(after).data());
  after.replace(header.did_bloom_offset, header.collection_index_offset - header.did_bloom_offset,
                before, old.did_bloom_offset, old.collection_index_offset - old.did_bloom_offset);
  header.block_did_bloom_offset =
      header.did_bloom_offset + old.block_did_bloom_offset - old.did_bloom_offset;
  header.collection_index_offset =
      header.did_bloom_offset + old.collection_index_offset - old.did_bloom_offset;
  header.checksum =
      metadata_checksum(encode_header(header), base::as_bytes(after).subspan(header.footer_offset));
  after.replace(0, k_header_bytes, base::as_text(encode_header(header)));
  const ScratchDirectory scratch;
  varve::test::write_file(scratch / "kept.jss", after);
  const Verified verified = verify_path(scratch / "kept.jss");
  EXPECT_TRUE(std::ranges::all_of(verified.findings, [](const Finding& finding) {
    return finding.severity == Severity::note;
  })) << verified.text();
}

}  // namespace
}  // namespace varve::jss::test
