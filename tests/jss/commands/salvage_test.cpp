// SPDX-License-Identifier: MIT OR Apache-2.0
// `salvage` of segments and archives: rows that come twice, blocks without rows, every kind of end,
// bytes that nobody refers to.
#include "base/reasons.hpp"
#include "jss/codec/encode.hpp"
#include "jss/read/archive.hpp"
#include "tests/damage/salvage_checks.hpp"
#include "tests/jss/crash_support.hpp"
#include "tests/jss/frames.hpp"
#include "tests/jss/sealed_file.hpp"

namespace varve::jss::test {
namespace {

using varve::test::Salvaged;

constexpr const char* k_store = "/store";

std::string segment_path(int number) {
  return "/store/seg_000000000" + std::to_string(number) + ".jss";
}

class Salvage : public ::testing::Test {
 protected:
  // Rows 1 to `rows` in several sealed segments and an active one.
  void make_archive(std::uint64_t rows) {
    ASSERT_TRUE(Writer::create(files, k_store));
    auto writer = Writer::open(files, k_store, crash_options(3000));
    ASSERT_TRUE(writer && append_until(**writer, rows) && (*writer)->close());
    segments = static_cast<int>(files.paths(k_store).size());
    ASSERT_GT(segments, 2);
  }
  std::string get(const std::string& path) {
    return std::string(base::as_text(files.get(path).value()));
  }
  void put(const std::string& path, const std::string& bytes) {
    ASSERT_TRUE(files.put(path, base::as_bytes(bytes)));
  }
  void put_fixture(const std::string& name) { put(k_store, varve::test::read_file(fixture(name))); }
  Salvaged salvage() {
    std::string why;
    auto out = varve::test::salvage_and_check(format(), files, why);
    EXPECT_TRUE(out) << why;
    return out ? *std::move(out) : Salvaged();
  }

  io::SimulatedFileSystem files{{nullptr, false}};
  int segments = 0;
};

TEST_F(Salvage, AHealthyArchiveIsACopy) {
  make_archive(40);
  const Salvaged salvaged = salvage();
  EXPECT_TRUE(Sight::of(files, "/new").lines == crash_lines(40));
  EXPECT_EQ(salvaged.report.missing_bytes(), 0U);
}

TEST_F(Salvage, RowsThatComeAgainAreSetAside) {
  make_archive(40);
  // Within a segment...
  const std::string active = get(segment_path(segments - 1));
  put(segment_path(segments - 1), active + first_frame(active));
  (void)salvage();
  EXPECT_TRUE(Sight::of(files, "/new").lines == crash_lines(40));
  ASSERT_TRUE(files.erase("/new"));
  // ...and a whole one under another name.
  put(segment_path(segments), get(segment_path(0)));
  const Salvaged salvaged = salvage();
  EXPECT_TRUE(Sight::of(files, "/new").lines == crash_lines(40));
  EXPECT_GT(salvaged.report.set_aside.records, 4U);
  EXPECT_EQ(salvaged.report.lost.records, 0U);
  EXPECT_EQ(salvaged.report.verdict, Verdict::damaged);
}

// A member of another copy, which was cut into segments elsewhere: its last rows are the first ones
// of the next segment.
TEST_F(Salvage, ASegmentThatLostItsFirstRowsToTheOneBeforeItDoesNotOverlap) {
  make_archive(40);
  ASSERT_TRUE(Writer::create(files, "/other"));
  auto other = Writer::open(files, "/other", crash_options(4500));
  ASSERT_TRUE(other && append_until(**other, 40) && (*other)->close());
  put(segment_path(0), get("/other/seg_0000000000.jss"));
  const Salvaged salvaged = salvage();
  EXPECT_TRUE(Sight::of(files, "/new").lines == crash_lines(40));
  EXPECT_GT(salvaged.report.set_aside.records, 0U);
}

TEST_F(Salvage, AWrongFirstSegmentDisplacesNobodyElsesRows) {
  make_archive(40);
  const std::uint64_t replaced = SealedFile(get(segment_path(0))).header.event_count;
  const Lines rest(crash_lines(40).begin() + static_cast<long>(replaced), crash_lines(40).end());
  ASSERT_TRUE(Writer::create(files, "/other"));
  auto other = Writer::open(files, "/other", crash_options());
  ASSERT_TRUE(other && (*other)->append(crash_row(900'001).event()) && (*other)->seal());
  // Another store's, or a later segment under its name.
  for (const std::string& wrong : {get("/other/seg_0000000000.jss"), get(segment_path(2))}) {
    put(segment_path(0), wrong);
    const Salvaged salvaged = salvage();
    EXPECT_TRUE(Sight::of(files, "/new").lines == rest);
    EXPECT_EQ(salvaged.report.set_aside.records, SealedFile(wrong).header.event_count);
    EXPECT_EQ(salvaged.report.verdict, Verdict::damaged);
    ASSERT_TRUE(files.erase("/new"));
  }
}

// The copy of a hurt segment is what saves its rows, wherever it stands.
TEST_F(Salvage, RowsThatAreHurtDisplaceNoneThatAreWhole) {
  make_archive(40);
  const std::string whole = get(segment_path(0));
  const SealedFile file(whole);
  put(segment_path(segments), get(segment_path(segments - 1)));
  for (int i = segments - 1; i > 0; --i) {
    put(segment_path(i), get(segment_path(i - 1)));
  }
  std::string hurt = whole;
  for (const IndexEntry& block : file.index) {
    hurt[block.offset + 40] = static_cast<char>(hurt[block.offset + 40] ^ 1);
  }
  put(segment_path(0), hurt);
  (void)salvage();
  EXPECT_TRUE(Sight::of(files, "/new").lines == crash_lines(40));
}

TEST_F(Salvage, AHeaderThatDoesNotHoldSetsNoRowsAside) {
  make_archive(40);
  const SealedFile first(get(segment_path(0)));
  ASSERT_GT(first.index.size(), 1U);
  std::string hurt = first.bytes;
  hurt.replace(first.index.back().offset, first.index.back().compressed_size + 30,
               first.index.back().compressed_size + 30, 'Z');
  put(segment_path(0), hurt);
  // The next segment now says that it begins with row 1.
  std::string second = get(segment_path(1));
  second[k_min_seq_offset] = 1;
  put(segment_path(1), second);
  const Salvaged salvaged = salvage();
  EXPECT_EQ(salvaged.report.set_aside.records, 0U);
  EXPECT_EQ(salvaged.report.kept.records, 40U - first.index.back().event_count);
}

TEST_F(Salvage, NumbersGoOnBehindSegmentsThatLostTheirRows) {
  make_archive(40);
  ASSERT_TRUE(format().seal(files, k_store, {}));
  const std::string first = get(segment_path(0));
  // A copy of the first segment at the end; or one of which only the size is left.
  for (const std::string& last : {first, std::string(first.size(), 'x')}) {
    put(segment_path(segments), last);
    (void)salvage();
    {
      auto writer = Writer::open(files, "/new", crash_options());
      ASSERT_TRUE(writer);
      EXPECT_EQ((*writer)->next_seq(), 41U);
      EXPECT_TRUE(append_until(**writer, 43) && (*writer)->close());
    }
    EXPECT_TRUE(Sight::of(files, "/new").lines == crash_lines(43));
    ASSERT_TRUE(files.erase("/new"));
  }
}

// The last segment stands too early, and its rows are set aside for those of the others.
TEST_F(Salvage, NumbersOfRowsSetAsideAreNotGivenOutAgain) {
  make_archive(40);
  ASSERT_TRUE(format().seal(files, k_store, {}));
  const std::string second = get(segment_path(1));
  put(segment_path(1), get(segment_path(segments - 1)));
  put(segment_path(segments - 1), second);
  EXPECT_GT(salvage().report.set_aside.records, 0U);
  EXPECT_NE(Sight::of(files, "/new").lines.back(), crash_lines(40).back());
  const auto writer = Writer::open(files, "/new", crash_options());
  ASSERT_TRUE(writer) << writer.error().text();
  EXPECT_EQ((*writer)->next_seq(), 41U);
}

TEST_F(Salvage, NorAreTheyBehindAnActiveSegment) {
  make_archive(40);
  ASSERT_TRUE(format().seal(files, k_store, {}));
  const std::string header(base::as_text(active_header()));
  put(segment_path(0), header + block_of({crash_row(900)}));
  for (const std::string& rows : {block_of({crash_row(41)}), std::string()}) {
    put(segment_path(segments), header + rows);
    EXPECT_EQ(salvage().report.set_aside.records, 1U);
    const auto writer = Writer::open(files, "/new", crash_options());
    ASSERT_TRUE(writer) << writer.error().text();
    EXPECT_EQ((*writer)->next_seq(), 901U);
    ASSERT_TRUE(files.erase("/new"));
  }
}

TEST_F(Salvage, AnArchiveOfNothingButAnUnknownVersionIsRefused) {
  for (const int number : {0, 1}) {
    put(segment_path(number), std::string(k_magic) + std::string(300, '\xff'));
  }
  SalvageRequest request;
  request.target = "/new";
  FindingList findings;
  const auto before = files.paths();
  const auto report = format().salvage(files, k_store, request, findings);
  ASSERT_FALSE(report);
  EXPECT_EQ(report.error().code, ErrorCode::unsupported);
  EXPECT_EQ(files.paths(), before);
}

// The last rows are lost, and what follows them is a segment without rows, or the copy of an old
// one.
TEST_F(Salvage, NumbersOfLostRowsAreNotGivenOutAgain) {
  make_archive(40);
  ASSERT_TRUE(format().seal(files, k_store, {}));
  SealedFile last(get(segment_path(segments - 1)));
  last.bytes[last.index.back().offset + 40] ^= 1;
  put(segment_path(segments - 1), last.bytes);
  for (const std::string& behind :
       {varve::test::read_file(fixture("zero_blocks.jss")), get(segment_path(0))}) {
    put(segment_path(segments), behind);
    (void)salvage();
    const auto writer = Writer::open(files, "/new", crash_options());
    ASSERT_TRUE(writer) << writer.error().text();
    EXPECT_EQ((*writer)->next_seq(), 41U);
    ASSERT_TRUE(files.erase("/new"));
  }
}

// Another copy's segment, whose first rows are the last ones of the segment before it, and whose
// header says otherwise.
TEST_F(Salvage, AHeaderThatDoesNotHoldHidesNoOverlap) {
  ASSERT_TRUE(Writer::create(files, k_store));
  auto writer = Writer::open(files, k_store, crash_options());
  ASSERT_TRUE(writer && append_until(**writer, 8) && (*writer)->seal());
  ASSERT_TRUE(Writer::create(files, "/other"));
  auto other = Writer::open(files, "/other", {.threads = 1, .block_rows = 5, .next_seq = 5});
  ASSERT_TRUE(other && append_until(**other, 16) && (*other)->seal());
  std::string hurt = get("/other/seg_0000000000.jss");
  hurt[k_min_seq_offset + 1] = 4;
  put(segment_path(1), hurt);
  (void)salvage();
  EXPECT_TRUE(Sight::of(files, "/new").lines == crash_lines(16));
}

// Rows that a compaction drops meanwhile are not missed in the new store for the newer ones that
// salvage does not look at.
TEST_F(Salvage, BesideACompactionNoRecordIsMissed) {
  const auto write = [](io::FileSystem& to, std::uint8_t kind) {
    auto writer = Writer::open(to, k_store, crash_options());
    Row row = crash_row(1);
    row.seq = 0;
    row.kind = kind;
    ASSERT_TRUE(writer && (*writer)->append(row.event()) && (*writer)->seal());
  };
  ASSERT_TRUE(Writer::create(files, k_store));
  write(files, 1);
  files.settle();
  const auto before = files.image();
  bool met = true;
  for (std::uint64_t call = 0; met; ++call) {
    SCOPED_TRACE("compacted before call " + std::to_string(call));
    io::SimulatedFileSystem there(before, {nullptr, false});
    met = false;
    std::uint64_t calls = 0;
    there.set_hook([&](const io::Call&) {
      if (calls++ == call) {
        met = true;
        write(there, 2);
        ASSERT_TRUE(compact(there, k_store, {.threads = 1}));
      }
    });
    SalvageRequest request;
    request.threads = 1;
    request.target = "/new";
    FindingList findings;
    const auto report = format().salvage(there, k_store, request, findings);
    there.set_hook(nullptr);
    ASSERT_TRUE(report) << report.error().text();
    EXPECT_FALSE(Sight::of(there, "/new").lines.empty());
  }
}

TEST_F(Salvage, AHurtBlockOfUncountedRowsIsNotCalledNoLoss) {
  ASSERT_TRUE(Writer::create(files, k_store));
  auto writer = Writer::open(files, k_store, crash_options());
  ASSERT_TRUE(writer && append_until(**writer, 12) && (*writer)->close());
  const std::string whole = get(segment_path(0));
  const std::size_t second = k_first_frame_offset + first_frame(whole).size();
  // From its length on, or only what the frame holds.
  for (const std::size_t from : {0, 24}) {
    std::string hurt = whole;
    hurt.replace(second + from, 40, std::string(40, 'Z'));
    put(segment_path(0), hurt);
    const auto view = format().open(files, k_store, {});
    ASSERT_TRUE(view);
    const Verified verified = verify_view(**view);
    EXPECT_EQ(verified.report.intact_records, 8U) << from;
    EXPECT_EQ(verified.report.unknown_records, 1U) << from;
    EXPECT_EQ(salvage().report.unknown_records, 1U) << from;
    ASSERT_TRUE(files.erase("/new"));
  }
}

TEST_F(Salvage, ALostEndIsAGapAndALostHeaderIsNone) {
  make_archive(40);
  put(segment_path(1), get(segment_path(1)).replace(0, k_header_bytes, k_header_bytes, '\0'));
  std::string last = get(segment_path(segments - 1));
  last[last.size() - 20] ^= 1;
  put(segment_path(segments - 1), last);
  const Salvaged salvaged = salvage();
  EXPECT_EQ(salvaged.report.unknown_records, 1U);
  const auto archive = Archive::open(files, "/new").value();
  EXPECT_EQ(archive->members()[1].head.state, SegmentState::sealed);
  ASSERT_EQ(archive->gaps().size(), 1U);
  EXPECT_EQ(archive->gaps().front().first, salvaged.report.kept.records + 1);
  EXPECT_GE(archive->gaps().front().last, 40U);
}

TEST_F(Salvage, AnArchiveWithASegmentOfALaterReleaseIsRefused) {
  make_archive(40);
  for (const char* const name : {"invalid/version_2.jss", "invalid/kind_8.jss"}) {
    put(segment_path(segments), varve::test::read_file(fixture(name)));
    std::string why;
    EXPECT_FALSE(varve::test::salvage_and_check(format(), files, why));
    EXPECT_TRUE(why.starts_with(reasons::k_newer_data)) << why;
    EXPECT_FALSE(files.identity_of("/new"));
  }
}

TEST_F(Salvage, AFileWithoutABlockBecomesAnEmptyStore) {
  const std::string magic(k_magic);
  for (const std::string& bytes : {std::string(), std::string(k_header_bytes, '\0'),
                                   std::string(k_magic), std::string(100, 'x')}) {
    SCOPED_TRACE(bytes.size());
    put(k_store, bytes);
    EXPECT_EQ(salvage().report.kept.records, 0U);
    ASSERT_TRUE(files.erase("/new"));
    ASSERT_TRUE(files.erase("/new.lost+found"));
  }
}

// Nothing can be said of it, and nothing is to be built in its place.
TEST_F(Salvage, AFileOfAnUnknownVersionIsRefused) {
  put_fixture("invalid/version_2.jss");
  std::string why;
  EXPECT_FALSE(varve::test::salvage_and_check(format(), files, why));
  EXPECT_TRUE(why.starts_with(reasons::k_newer_data)) << why;
}

TEST_F(Salvage, BlocksWithoutRowsStayInSealedSegmentsAlone) {
  put_fixture("compacted_empty_blocks.jss");
  const Salvaged whole = salvage();
  EXPECT_EQ(whole.report.missing_bytes(), 0U);
  ASSERT_TRUE(files.erase("/new"));
  ASSERT_TRUE(files.erase("/new.lost+found"));
  // The same without a footer to trust.
  std::string bytes = get(k_store);
  bytes[k_event_count_offset] = static_cast<char>(bytes[k_event_count_offset] ^ 1);
  bytes.back() = static_cast<char>(bytes.back() ^ 1);
  put(k_store, bytes);
  EXPECT_TRUE(salvage().log == whole.log);
  ASSERT_TRUE(files.erase("/new"));
  ASSERT_TRUE(files.erase("/new.lost+found"));
  const std::string active = varve::test::read_file(fixture("active.jss"));
  put(k_store, active + empty_block());
  EXPECT_EQ(salvage().report.kept.records, 12U);
  EXPECT_EQ(get("/new"), active);
}

TEST_F(Salvage, ABlockThatComesTwiceInAFileIsSetAside) {
  const std::string active = varve::test::read_file(fixture("active.jss"));
  put(k_store, active + first_frame(active));
  EXPECT_GT(salvage().report.set_aside.records, 0U);
  EXPECT_EQ(get("/new"), active);
}

TEST_F(Salvage, EveryTailOfAnActiveSegmentGoes) {
  const std::string whole = varve::test::read_file(fixture("active.jss"));
  for (const char* name : {"active_torn_prefix", "active_torn_body", "active_huge_prefix",
                           "active_zero_tail", "active_zero_frame", "active_torn_footer"}) {
    SCOPED_TRACE(name);
    put_fixture(std::string(name) + ".jss");
    const Salvaged salvaged = salvage();
    EXPECT_EQ(salvaged.report.kept.records, 12U);
    EXPECT_EQ(get("/new"), whole);
    ASSERT_TRUE(files.erase("/new"));
    ASSERT_TRUE(files.erase("/new.lost+found"));
  }
  // A header with bytes behind the magic that nobody reads.
  std::string odd = whole;
  odd[100] = 'x';
  put(k_store, odd);
  EXPECT_EQ(salvage().report.missing_bytes(), 0U);
  EXPECT_EQ(get("/new"), whole);
}

// A sealed segment whose header and footer were changed as a whole, checksum and all.
class SalvageSealed : public Salvage {
 protected:
  void SetUp() override {
    file = std::make_unique<SealedFile>(varve::test::read_file(fixture("all_kinds.jss")));
  }
  // The store: `frames`, then the footer under this header.
  void put_sealed(const std::string& frames, Header header) {
    const std::string footer = file->bytes.substr(file->header.footer_offset);
    const std::uint64_t moved = frames.size() + k_header_bytes - file->header.footer_offset;
    for (std::uint64_t* offset :
         {&header.footer_offset, &header.did_bloom_offset, &header.block_did_bloom_offset,
          &header.collection_index_offset, &header.block_index_offset}) {
      *offset += moved;
    }
    header.checksum = metadata_checksum(encode_header(header), base::as_bytes(footer));
    put(k_store, std::string(base::as_text(encode_header(header))) + frames + footer);
  }
  std::string frames() const {
    return file->bytes.substr(k_header_bytes, file->header.footer_offset - k_header_bytes);
  }

  std::unique_ptr<SealedFile> file;
};

TEST_F(SalvageSealed, BytesThatTheIndexLeavesOutAreKeptBeside) {
  put_sealed(frames() + "what is this?", file->header);
  const Salvaged salvaged = salvage();
  EXPECT_EQ(salvaged.report.kept.records, 12U);
  EXPECT_EQ(salvaged.report.lost.bytes, 13U);
  EXPECT_EQ(salvaged.report.lost.records, 0U);
}

TEST_F(SalvageSealed, BoundsThatCannotBeAreMadeAnew) {
  Header seq = file->header;
  std::swap(seq.min_seq, seq.max_seq);
  Header time = file->header;
  std::swap(time.min_witnessed_at, time.max_witnessed_at);
  for (const Header& header : {seq, time}) {
    put_sealed(frames(), header);
    EXPECT_EQ(salvage().report.kept.records, 12U);
    EXPECT_EQ(SealedFile(get("/new")).header.max_seq, file->header.max_seq);
    ASSERT_TRUE(files.erase("/new"));
    ASSERT_TRUE(files.erase("/new.lost+found"));
  }
}

// The numbers of lost rows are not given out again: the new header remembers their bounds.
TEST_F(SalvageSealed, ASegmentWhoseRowsAreAllLostKeepsItsBounds) {
  put_fixture("one_event.jss");
  const SealedFile whole(get(k_store));
  std::string hurt = whole.bytes;
  hurt[whole.index[0].offset + 40] = static_cast<char>(hurt[whole.index[0].offset + 40] ^ 1);
  put(k_store, hurt);
  const Salvaged salvaged = salvage();
  EXPECT_EQ(salvaged.report.lost.records, 1U);
  EXPECT_EQ(SealedFile(get("/new")).header.max_seq, whole.header.max_seq);
}

// Reads too: there is a whole new store or none.
TEST_F(SalvageSealed, AnyCallMayFail) {
  put(k_store, file->bytes);
  files.settle();
  EXPECT_GT(varve::test::salvage_under_each_failing_call(format(), files.image(), 12), 20U);
}

}  // namespace
}  // namespace varve::jss::test
