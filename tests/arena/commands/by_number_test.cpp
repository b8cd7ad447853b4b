// SPDX-License-Identifier: MIT OR Apache-2.0
// `get` and scans address a log's records by the numbers that the appends returned.
#include <algorithm>
#include <format>
#include <numeric>

#include "tests/arena/outbox_support.hpp"
#include "tests/arena/view_support.hpp"
#include "tests/damage/counting_files.hpp"

namespace varve::arena::test {
namespace {

using NumberList = std::vector<std::uint64_t>;

NumberList numbers_between(std::uint64_t first, std::uint64_t end) {
  NumberList numbers(end - first);
  std::iota(numbers.begin(), numbers.end(), first);
  return numbers;
}

ScanRequest request_for_numbers(const std::vector<std::string>& terms, bool reverse = false) {
  ScanRequest request;
  request.reverse = reverse;
  for (const std::string& term : terms) {
    request.predicate.terms.push_back({"number", term});
  }
  return request;
}

// The numbers that the lines show, whose payloads must be those of the numbers.
NumberList checked_numbers(const std::vector<std::string>& lines) {
  NumberList numbers;
  const std::vector<std::string> payloads = payloads_of(lines);
  for (std::size_t i = 0; i < lines.size(); ++i) {
    if (!lines[i].starts_with("{\"number\":null")) {
      numbers.push_back(std::stoull(lines[i].substr(lines[i].find(':') + 1)));
      EXPECT_EQ(payloads[i], bytes_json(crash_payload(numbers.back()))) << numbers.back();
    }
  }
  return numbers;
}

Result<GetResult> get_number(StoreView& view, std::uint64_t number, FindingSink& findings) {
  return view.get("@number:" + std::to_string(number), {}, findings);
}

void expect_records(io::FileSystem& files, std::uint64_t first, std::uint64_t end) {
  const auto view = open_view(files, "/log");
  FindingList findings;
  for (std::uint64_t number = first; number < end; ++number) {
    const auto got = get_number(*view, number, findings);
    ASSERT_TRUE(got) << got.error().text();
    EXPECT_EQ(got->raw, crash_payload(number));
    EXPECT_EQ(got->document.find("number")->text(), std::to_string(number));
  }
  EXPECT_EQ(get_number(*view, end, findings).error().reason, "not_found");
  EXPECT_EQ(get_number(*view, first - 1, findings).error().reason, "number-dropped");
  EXPECT_TRUE(findings.findings().empty());

  const auto text = [first](std::uint64_t ahead) { return std::to_string(first + ahead); };
  const std::vector<std::pair<std::vector<std::string>, NumberList>> cases = {
      {{"0.."}, numbers_between(first, end)},
      {{text(31) + ".."}, numbers_between(first + 31, end)},
      {{".." + text(2)}, numbers_between(first, first + 3)},
      {{text(70), text(1) + ".." + text(2), text(2), text(40), "0", text(9000)},
       {first + 1, first + 2, first + 40, first + 70}},
      {{".." + std::to_string(first - 1), std::to_string(end) + ".."}, {}}};
  for (auto [terms, expected] : cases) {
    EXPECT_EQ(checked_numbers(scan(*view, request_for_numbers(terms)).lines), expected);
    std::ranges::reverse(expected);
    EXPECT_EQ(checked_numbers(scan(*view, request_for_numbers(terms, true)).lines), expected);
  }
}

TEST(ArenaByNumber, NumbersSurviveDropsTruncationsAndLostCounts) {
  for (const bool lazy : {true, false}) {
    SCOPED_TRACE(lazy);
    io::SimulatedFileSystem files;
    const auto log =
        (lazy ? open_standalone(files) : Journal::open_or_create(files, "/log", restarting(10'000)))
            .value();
    ASSERT_TRUE(extend_log(*log, 203));
    ASSERT_TRUE(log->drop_before_number(61));
    expect_records(files, 61, 203);
    ASSERT_TRUE(log->truncate_after(150));
    ASSERT_TRUE(extend_log(*log, 17));
    expect_records(files, 61, 168);
    ASSERT_TRUE(log->restart_at(5000));
    ASSERT_TRUE(extend_log(*log, 101));
    ASSERT_TRUE(log->drop_before_number(5003));
    ASSERT_TRUE(log->close());
    ASSERT_TRUE(files.open_directory("/log").value()->remove_file(k_counts_name));
    expect_records(files, 5003, 5101);
  }
}

TEST(ArenaByNumber, APlainKeyOfAStandaloneLogIsTheNumber) {
  io::SimulatedFileSystem files;
  const auto log = open_standalone(files).value();
  ASSERT_TRUE(extend_log(*log, 203));
  ASSERT_TRUE(log->drop_before_number(61));
  const auto view = open_view(files, "/log");
  FindingList findings;
  EXPECT_EQ(view->get("120", {}, findings)->raw, crash_payload(120));
  EXPECT_EQ(view->get("202", {}, findings)->raw, crash_payload(202));
  EXPECT_EQ(view->get("60", {}, findings).error().reason, "number-dropped");
  EXPECT_EQ(view->get("203", {}, findings).error().reason, "not_found");
  EXPECT_TRUE(findings.findings().empty());
}

TEST(ArenaByNumber, APlainKeyOfAnotherLogCountsFramesAndWarnsAfterADrop) {
  io::SimulatedFileSystem files;
  const auto log = Journal::open_or_create(files, "/log", restarting(10'000)).value();
  ASSERT_TRUE(extend_log(*log, 203));
  FindingList findings;
  EXPECT_EQ(open_view(files, "/log")->get("120", {}, findings)->raw, crash_payload(120));
  EXPECT_TRUE(findings.findings().empty());
  ASSERT_TRUE(log->drop_before_number(61));
  const auto view = open_view(files, "/log");
  EXPECT_EQ(view->get("120", {}, findings)->raw, crash_payload(181));
  EXPECT_EQ(view->get("150", {}, findings).error().reason, "not_found");
  ASSERT_EQ(findings.findings().size(), 2U);
  EXPECT_EQ(findings.findings()[1].code, "key-is-frame");
  EXPECT_EQ(findings.verdict(), Verdict::clean);
}

TEST(ArenaByNumber, MalformedNumbersAreRefused) {
  io::SimulatedFileSystem files;
  ASSERT_TRUE(extend_log(*open_standalone(files).value(), 3));
  const auto view = open_view(files, "/log");
  FindingList findings;
  for (const char* text : {"", "x", "-1", "2..1", "1...2", "1..2..3", "18446744073709551616"}) {
    EXPECT_EQ(scan(*view, request_for_numbers({text})).error.value().reason, "number") << text;
    EXPECT_EQ(view->get(std::string("@number:") + text, {}, findings).error().reason, "number");
  }
  EXPECT_EQ(get_number(*view, UINT64_MAX, findings).error().reason, "not_found");
}

// A lookup returns every record that a whole scan numbers, and never calls a lost one absent.
void expect_lookups_despite_damage(io::FileSystem& files, std::uint64_t first, std::uint64_t end) {
  const auto view = open_view(files, "/log", {.options = {{"numbers", "1"}}});
  const Scanned whole = scan(*view);
  const NumberList intact = checked_numbers(whole.lines);
  ASSERT_LT(intact.size(), end - first);
  ScanRequest backwards;
  backwards.reverse = true;
  Scanned reversed = scan(*view, backwards);
  std::ranges::reverse(reversed.lines);
  EXPECT_EQ(reversed.lines, whole.lines);
  EXPECT_EQ(reversed.verdict, whole.verdict);
  std::vector<std::string> every_third;
  NumberList expected;
  for (std::uint64_t number = first; number < end; ++number) {
    FindingList findings;
    const auto got = get_number(*view, number, findings);
    if (got) {
      EXPECT_EQ(got->raw, crash_payload(number));
    } else {
      EXPECT_FALSE(std::ranges::binary_search(intact, number)) << got.error().text();
      EXPECT_EQ(got.error().code, ErrorCode::damaged) << got.error().text();
    }
    if (number % 3 == 0) {
      every_third.push_back(std::to_string(number));
      expected.insert(expected.end(), std::ranges::binary_search(intact, number) ? 1 : 0, number);
    }
  }
  const NumberList selected = checked_numbers(scan(*view, request_for_numbers(every_third)).lines);
  EXPECT_TRUE(std::ranges::includes(selected, expected));
  EXPECT_EQ(std::ranges::adjacent_find(selected, std::greater_equal()), selected.end());
}

TEST(ArenaByNumber, DamageBeforeARecordNeverYieldsAnother) {
  const std::vector<std::pair<std::uint64_t, std::string>> faults = {
      {k_header_bytes + 3, "rot"}, {k_comp_len_offset, "\x7f"}, {0, zeros(1500)}};
  for (const bool has_counts : {true, false}) {
    for (const std::uint64_t victim : {9U, 30U, 62U}) {  // in the first, a middle, the last segment
      for (const auto& [offset, bytes] : faults) {
        SCOPED_TRACE(std::format("{} {} {}", has_counts, victim, offset));
        io::SimulatedFileSystem files;
        const auto log = open_standalone(files).value();
        ASSERT_TRUE(extend_log(*log, 71));
        ASSERT_TRUE(log->drop_before_number(7));
        ASSERT_TRUE(log->close());
        FindingList findings;
        const Json at =
            *get_number(*open_view(files, "/log"), victim, findings)->document.find("at");
        ASSERT_TRUE(files.rot("/log/seg_" + at.find("segment")->text() + ".bin",
                              std::stoull(at.find("offset")->text()) + offset,
                              base::as_bytes(bytes)));
        if (!has_counts) {
          ASSERT_TRUE(files.open_directory("/log").value()->remove_file(k_counts_name));
        }
        expect_lookups_despite_damage(files, 7, 71);
      }
    }
  }
}

TEST(ArenaByNumber, ABackwardScanReportsARecordThatRotsWhileItRuns) {
  for (int reads_before = 0; reads_before < 12; ++reads_before) {
    io::SimulatedFileSystem disk;
    ASSERT_TRUE(extend_log(*open_standalone(disk).value(), 5));
    varve::test::CountingFileSystem files(disk);
    const auto view = open_view(files, "/log");
    int reads = 0;
    files.after_read = [&](std::size_t) {
      if (reads++ == reads_before) {
        EXPECT_TRUE(disk.rot("/log/seg_0.bin", k_header_bytes, base::as_bytes("rot")));
      }
    };
    ScanRequest request = request_for_numbers({}, true);
    request.threads = 1;
    const Scanned got = scan(*view, request);
    EXPECT_TRUE(got.lines.size() == 5 || got.error || got.verdict != Verdict::clean)
        << reads_before;
  }
}

TEST(ArenaByNumber, ALookupReadsNoMoreOfALongerLog) {
  const auto costs = [](std::uint64_t records) {
    io::SimulatedFileSystem disk(
        {.environment = nullptr, .record = false, .mount = io::Mount::local});
    const auto log = open_standalone(disk, 200'000).value();
    EXPECT_TRUE(extend_log(*log, records));
    EXPECT_TRUE(log->drop_before_number(7));
    const std::string middle = std::to_string(records / 2);
    ScanRequest newest;
    newest.reverse = true;
    newest.limit = 3;
    std::vector<std::uint64_t> bytes;
    const auto measure = [&](const auto& work) {
      varve::test::CountingFileSystem files(disk);
      EXPECT_TRUE(work(*open_view(files, "/log"))) << bytes.size();
      bytes.push_back(files.take_count());
    };
    FindingList findings;
    for (const std::string& key : {"@number:" + middle, middle}) {
      measure([&](StoreView& view) { return view.get(key, {}, findings).has_value(); });
    }
    for (const ScanRequest& request :
         {request_for_numbers({"9", middle, std::to_string(records - 1) + ".."}),
          request_for_numbers({middle + ".." + std::to_string(records / 2 + 2)}, true), newest}) {
      measure([&](StoreView& view) { return scan(view, request).lines.size() == 3; });
    }
    return bytes;
  };
  const std::vector<std::uint64_t> small = costs(2'003);
  const std::vector<std::uint64_t> large = costs(20'003);
  for (std::size_t i = 0; i < small.size(); ++i) {
    EXPECT_LT(large[i], 2 * small[i]) << i;
  }
}

TEST(ArenaByNumber, APayloadIsTextOnlyIfItIsUtf8) {
  io::SimulatedFileSystem files;
  put(files, "/s/seg_0.bin", frame("f\xC3\xBCr \"x\"\n", 0) + frame("\xFF", 1) + marker());
  RenderOptions as_text;
  as_text.payload = PayloadForm::text;
  EXPECT_EQ(payloads_of(scan(*open_view(files, "/s"), {}, as_text).lines),
            (std::vector<std::string>{"\"f\xC3\xBCr \\\"x\\\"\\n\"", bytes_json("\xFF")}));
}

}  // namespace
}  // namespace varve::arena::test
