// SPDX-License-Identifier: MIT OR Apache-2.0
// The two tables of `varve feed`, and its note.
#include <gtest/gtest.h>

#include <algorithm>
#include <cerrno>
#include <format>

#include "base/checksum.hpp"
#include "base/format.hpp"
#include "database/drivers/database.hpp"
#include "feed/faults.hpp"
#include "feed/note.hpp"
#include "feed/settings.hpp"

namespace varve::feed {
namespace {

using std::chrono::hours;

Error feed_error(ErrorCode code, const char* reason = "", int number = 0) {
  Error error = fail(code, reason, "").error();
  error.system_errno = number;
  return error;
}

TEST(FeedFaults, EachHasItsRemedy) {
  using enum ErrorCode;
  using enum Part;
  using enum ArchiveContent;
  const Error damage = feed_error(damaged);
  const Error full = feed_error(io, "write", ENOSPC);
  const Error absent = feed_error(io, "open", ENOENT);
  const struct {
    const char* what;
    FaultFacts facts;
    Remedy remedy;
  } cases[] = {
      {"a damaged tail", {recorder, damage}, Remedy::repair},
      {"a damaged block ahead of the database", {exporter, damage}, Remedy::repair},
      {"a damaged block behind it", {check, damage}, Remedy::repair},
      {"a destroyed header", {exporter, feed_error(not_a_store)}, Remedy::repair},
      {"a deleted active segment", {recorder, feed_error(io, "replaced")}, Remedy::repair},
      {"damage without a row", {recorder, damage, no_rows}, Remedy::repair},
      {"nothing to repair", {repair, damage, no_rows}, Remedy::replace_archive},
      {"no repair for the rows that are left", {repair, damage}, Remedy::stop},
      {"a lost archive", {exporter, absent, no_segments}, Remedy::replace_archive},
      {"a missing file before the first start",
       {recorder, absent, no_segments, false},
       Remedy::stop},
      {"a missing parent", {preparation, absent, no_segments}, Remedy::stop},
      {"the third repair", {recorder, damage, rows, true, 2}, Remedy::repair},
      {"the fourth", {recorder, damage, rows, true, 3}, Remedy::give_up},
      {"the fourth loss", {recorder, absent, no_segments, true, 3}, Remedy::give_up},
      {"a full disk", {recorder, full}, Remedy::wait_for_space},
      {"a full disk in a repair", {repair, full, rows, true, 3}, Remedy::wait_for_space},
      {"a quota at the start", {preparation, feed_error(io, "", EDQUOT)}, Remedy::wait_for_space},
      {"a full disk with a caller", {recorder, full, no_segments, true, 0, true}, Remedy::stop},
      {"a replaced database, whose old log must go first",
       {exporter, feed_error(io, database::k_database_replaced)},
       Remedy::stop},
      {"an I/O error", {check, feed_error(io, "read", EIO)}, Remedy::stop},
      {"one that hides the files", {recorder, feed_error(io, "", EIO), no_segments}, Remedy::stop},
      {"an unknown verdict", {check, feed_error(unsupported)}, Remedy::stop},
      {"one in a repair", {repair, feed_error(unsupported), no_rows}, Remedy::stop},
      {"another source", {recorder, feed_error(io, "different-source", EEXIST)}, Remedy::stop},
      {"another writer", {recorder, feed_error(locked)}, Remedy::stop},
      {"another exporter",
       {exporter, feed_error(locked, database::k_second_exporter)},
       Remedy::stop},
      {"a missing permission", {exporter, feed_error(io, "open", EACCES)}, Remedy::stop},
      {"changed filters", {exporter, feed_error(invalid_argument)}, Remedy::stop},
  };
  for (const auto& one : cases) {
    EXPECT_EQ(judge_fault(one.facts), one.remedy) << one.what;
  }
}

// Such as "168h 6h index a,b listed warning", or "refused REASON".
std::string combined_text(ArchiveOrigin origin, const Settings& found, const AskedSettings& asked) {
  const auto combined = combine_settings(origin, found, asked);
  if (!combined) {
    return "refused " + combined.error().reason;
  }
  const Settings& out = combined->settings;
  const auto is_warning = [](const std::string& text) { return text.starts_with("warning"); };
  return std::format("{}{} {}h{} {}{}{}",
                     out.keep.age ? std::format("{}h", *out.keep.age / hours(1)) : "all",
                     out.keep.bytes ? std::format("/{}", *out.keep.bytes) : "",
                     out.compact_every / hours(1), out.index ? " index" : "",
                     out.collections.is_all ? "*" : base::join(out.collections.names, ","),
                     out.lists_accounts ? " listed" : "",
                     std::ranges::any_of(combined->messages, is_warning) ? " warning" : "");
}

TEST(FeedSettings, ShrinkOnlyByAnOption) {
  using enum ArchiveOrigin;
  const serve::NameSet a{false, {"a"}};
  const serve::NameSet ab{false, {"a", "b"}};
  const serve::Retention day{hours(24), {}};
  const serve::Retention all;
  const Settings usual{{hours(168), {}}, KeepReason::by_default, hours(6), false, a};
  const auto with = [&](auto change) {
    Settings settings = usual;
    change(settings);
    return settings;
  };
  const Settings month = with([](Settings& s) {
    s.keep = {hours(720), 99};
    s.keep_reason = KeepReason::chosen;
  });
  const Settings historic = with([](Settings& s) { s.has_history = true; });
  const Settings unknown = with([](Settings& s) { s.keep_reason = KeepReason::unknown; });
  const Settings two = with([&](Settings& s) { s.collections = ab; });
  const Settings indexed = with([](Settings& s) { s.index = true; });
  const Settings listed = with([](Settings& s) { s.lists_accounts = true; });
  const Settings whole{.collections = {true}};
  const AskedSettings plain{.collections = a};
  const struct {
    ArchiveOrigin origin;
    Settings found;
    AskedSettings asked;
    const char* expected;
  } cases[] = {
      {created, {}, plain, "168h 6h index a"},
      {created, {.has_history = true}, plain, "all 6h index a"},
      {created, {}, {day, hours(0), true, ab, true}, "24h 0h index a,b listed"},
      {created, {}, {.index = false, .collections = a}, "168h 6h a"},
      {noted, usual, plain, "168h 6h a"},
      {noted, historic, plain, "all 6h a"},
      {noted, historic, {.keep = day, .collections = a}, "24h 6h a"},
      {noted, month, plain, "720h/99 6h a"},
      {noted, month, {.keep = day, .collections = a}, "24h 6h a"},
      {noted, month, {.keep = all, .collections = a}, "all 6h a"},
      {noted, usual, {.compact_every = hours(0), .collections = a}, "168h 0h a"},
      {noted, indexed, plain, "168h 6h index a"},
      {noted, indexed, {.index = false, .collections = a}, "168h 6h a"},
      {noted, two, plain, "168h 6h a,b"},
      {noted, two, {.collections = a, .narrows = true}, "168h 6h a"},
      {noted, usual, {.collections = ab}, "168h 6h a,b warning"},
      {noted, usual, {.collections = a, .lists_accounts = true}, "refused narrow"},
      {noted, usual, {{}, {}, {}, a, true, true}, "168h 6h a listed"},
      {noted, listed, plain, "refused all-accounts"},
      {noted, listed, {.collections = a, .all_accounts = true}, "168h 6h a"},
      {noted, usual, {{}, {}, {}, a, true, false, false, true}, "168h 6h a"},
      {noted, usual, {.collections = ab, .fetches_history = true}, "all 6h a,b"},
      {note_lost, {}, {.collections = a, .lists_accounts = true}, "all 0h index a listed warning"},
      {note_lost, {.collections = ab}, plain, "all 0h index a,b warning"},
      {note_lost, {.collections = a}, {.keep = day, .collections = a}, "24h 0h index a"},
      {noted, unknown, plain, "all 6h a warning"},
      {noted, unknown, {.keep = all, .collections = a}, "all 6h a"},
      {taken_over, whole, plain, "refused keep"},
      {taken_over, whole, {.keep = day, .collections = a}, "24h 0h index *"},
      {taken_over, whole, {all, hours(6), {}, a, false, true}, "all 6h index a"},
  };
  for (const auto& one : cases) {
    EXPECT_EQ(combined_text(one.origin, one.found, one.asked), one.expected)
        << "case " << &one - cases;
  }
}

TEST(FeedNote, ShowsEveryFlippedBitAndCut) {
  const Note note{
      {{hours(5), 77}, KeepReason::chosen, hours(2), true, {false, {"a.b.c"}}, true, true},
      9,
      {{"gap", 12}},
      34,
      56};
  const std::string text = note_text(note);
  EXPECT_EQ(note_text(parse_note(text).value().value()), text);
  for (std::size_t at = 0; at < text.size(); ++at) {
    EXPECT_FALSE(parse_note(text.substr(0, at)).value()) << at;
    for (int bit = 0; bit < 8; ++bit) {
      std::string flipped = text;
      flipped[at] = static_cast<char>(flipped[at] ^ (1 << bit));
      EXPECT_FALSE(parse_note(flipped).value()) << flipped;
    }
  }
}

TEST(FeedNote, OfALaterReleaseIsNotReplaced) {
  const std::string start = R"({"schema":"varve.feed-note/2")";
  const auto parsed = parse_note(
      std::format("{},\"checksum\":\"{:016x}\"}}\n", start, base::xxh3_64(base::as_bytes(start))));
  ASSERT_FALSE(parsed);
  EXPECT_EQ(parsed.error().code, ErrorCode::unsupported);
}

}  // namespace
}  // namespace varve::feed
