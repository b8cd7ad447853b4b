// SPDX-License-Identifier: MIT OR Apache-2.0
// Mirrors: what is fetched, what is put in place, what is left alone.
#include "mirror/mirror.hpp"

#include <map>
#include <mutex>

#include "tests/mirror/mirror_support.hpp"

namespace varve::serve::test {
namespace {

using varve::test::read_file;
using varve::test::run_tool;
using varve::test::write_file;
using SegmentFate = MirroredSegment::Fate;

TEST_F(MirrorTest, FetchesEachByteOnceAndThenNothing) {
  const MirrorReport first = mirror();
  EXPECT_EQ(first.segments, 4U);
  EXPECT_EQ(first.present, 0U);
  ASSERT_EQ(first.changes.size(), 4U);
  EXPECT_EQ(first.changes[2].name, "seg_0000000002.jss");
  EXPECT_EQ(first.changes[2].fate, SegmentFate::added);
  EXPECT_EQ(first.bytes_fetched, bytes_of_all());
  EXPECT_EQ(server_.segment_bytes(), bytes_of_all());
  EXPECT_LE(server_.most_at_once(), 8U);
  EXPECT_EQ(left_in_work(), (std::vector<std::string>{"lock", "segments"}));
  expect_same();

  const MirrorReport second = mirror();
  EXPECT_EQ(second.present, 4U);
  EXPECT_TRUE(second.changes.empty());
  EXPECT_EQ(server_.segment_bytes(), bytes_of_all());
}

TEST_F(MirrorTest, AnInterruptedRoundIsGoneOnWith) {
  for (int round = 0; round < 5; ++round) {
    MirrorOptions options = small_parts();
    std::atomic<int> pieces = 0;
    options.interrupted = [&] { return ++pieces > 12; };
    const MirrorReport report = mirror(options);
    if (!report.interrupted) {
      break;
    }
  }
  const MirrorReport last = mirror();
  EXPECT_FALSE(last.interrupted);
  expect_same();
  // What a round loses of a part is less than a piece, here as large as a part.
  EXPECT_LE(server_.segment_bytes(), bytes_of_all() + 5 * 8 * small_parts().part_bytes);
}

TEST_F(MirrorTest, AnInterruptedRoundNamesThePartialDownloadsThatItKeeps) {
  MirrorOptions options = small_parts();
  std::atomic<bool> begun = false;
  options.progress = [&](std::uint64_t done, std::uint64_t) { begun = done != 0; };
  options.interrupted = [&] { return begun.load(); };
  const MirrorReport report = mirror(options);
  ASSERT_FALSE(report.unfinished.empty());
  for (const std::string& file : report.unfinished) {
    EXPECT_TRUE(fs::exists(copy_ / file)) << file;
  }
  EXPECT_NE(report.to_json().find("unfinished"), nullptr);
  EXPECT_TRUE(mirror().unfinished.empty());
}

TEST_F(MirrorTest, AnExceptionFromAPartReachesTheCaller) {
  MirrorOptions options = small_parts();
  options.progress = [](std::uint64_t done, std::uint64_t) {
    if (done > 8 << 10) {
      throw std::range_error("from the callback");
    }
  };
  EXPECT_THROW(std::ignore = try_mirror(options), std::range_error);
  mirror();
  expect_same();
}

TEST_F(MirrorTest, ASilentServerDoesNotHoldWhoIsInterrupted) {
  for (const std::string service : {"listSegments", "getSegment"}) {
    server_.tamper([service](const Asked& asked, Answer& answer) {
      answer.stall = std::chrono::hours(asked.service == service ? 1 : 0);
    });
    MirrorOptions options = small_parts();
    const auto begin = std::chrono::steady_clock::now();
    options.interrupted = [&] {
      return std::chrono::steady_clock::now() - begin > std::chrono::milliseconds(300);
    };
    RemoteOptions patient;
    patient.read_timeout = std::chrono::hours(1);  // the test does not end if this is waited for
    const auto mirror = Mirror::open(io::posix_file_system(), io::system_environment(),
                                     server_.url(), copy_.string(), patient, options);
    ASSERT_TRUE(mirror);
    static_cast<void>((*mirror)->round());
  }
}

TEST_F(MirrorTest, WhatVanishesIsKeptUnlessPruned) {
  mirror();
  fs::remove(archive_ / "seg_0000000001.jss");
  const MirrorReport kept = mirror();
  ASSERT_EQ(kept.changes.size(), 1U);
  EXPECT_EQ(kept.changes[0].fate, SegmentFate::kept);
  EXPECT_TRUE(fs::exists(copy_ / "seg_0000000001.jss"));

  MirrorOptions options = small_parts();
  options.prune = true;
  const MirrorReport pruned = mirror(options);
  ASSERT_EQ(pruned.changes.size(), 1U);
  EXPECT_EQ(pruned.changes[0].fate, SegmentFate::pruned);
  EXPECT_FALSE(fs::exists(copy_ / "seg_0000000001.jss"));
  EXPECT_TRUE(mirror(options).changes.empty());
}

TEST_F(MirrorTest, OneMachineMayHoldAPartOfTheSegments) {
  MirrorOptions upper = small_parts();
  upper.first_segment = 2;
  EXPECT_EQ(mirror(upper).segments, 2U);
  EXPECT_FALSE(fs::exists(copy_ / names()[1]));
  EXPECT_EQ(read_file(copy_ / names()[2]), read_file(archive_ / names()[2]));
  // Another share: what is no longer in it goes as if the server had it no more.
  MirrorOptions lower = small_parts();
  lower.last_segment = 2;
  lower.prune = true;
  const MirrorReport report = mirror(lower);
  EXPECT_EQ(report.present, 1U);
  ASSERT_EQ(report.changes.size(), 3U);
  EXPECT_EQ(report.changes.back().name, names()[3]);
  EXPECT_EQ(report.changes.back().fate, SegmentFate::pruned);
}

TEST_F(MirrorTest, FilesThatAreNotItsOwnAreNeverTouched) {
  fs::create_directories(copy_);
  write_file(copy_ / "seg_0000000001.jss", "mine");
  write_file(copy_ / "seg_0000000009.jss", "mine too");
  write_file(copy_ / "notes.txt", "and this");
  fs::create_directory(copy_ / "seg_0000000002.jss");
  fs::create_symlink(copy_ / "notes.txt", copy_ / "seg_0000000003.jss");
  MirrorOptions options = small_parts();
  options.prune = true;
  const MirrorReport report = mirror(options);
  ASSERT_EQ(report.changes.size(), 4U);
  EXPECT_EQ(report.changes[0].fate, SegmentFate::added);
  for (int i = 1; i < 4; ++i) {
    EXPECT_EQ(report.changes[i].fate, SegmentFate::foreign);
  }
  EXPECT_EQ(read_file(copy_ / "seg_0000000001.jss"), "mine");
  EXPECT_EQ(read_file(copy_ / "seg_0000000009.jss"), "mine too");
  EXPECT_EQ(read_file(copy_ / "notes.txt"), "and this");
  EXPECT_TRUE(fs::is_symlink(copy_ / "seg_0000000003.jss"));

  // An own file that somebody has changed is theirs now.
  std::string changed = read_file(copy_ / "seg_0000000000.jss");
  changed[5] ^= 1;
  write_file(copy_ / "seg_0000000000.jss", changed);
  EXPECT_EQ(mirror(options).changes[0].fate, SegmentFate::foreign);
  EXPECT_EQ(read_file(copy_ / "seg_0000000000.jss"), changed);
}

TEST_F(MirrorTest, ACopyThatWasHurtSinceIsNotCountedAsPresent) {
  mirror();
  const fs::path copy = copy_ / names()[1];
  const std::string whole = read_file(copy);
  std::string hurt = whole;
  hurt[900] ^= 4;
  write_file(copy, hurt);
  fs::last_write_time(copy, fs::file_time_type::clock::now() + std::chrono::seconds(5));
  for (int round = 0; round < 2; ++round) {
    const MirrorReport report = mirror();
    EXPECT_EQ(report.present, 3U);
    ASSERT_EQ(report.changes.size(), 1U);
    EXPECT_EQ(report.changes[0].name, names()[1]);
    EXPECT_EQ(report.changes[0].fate, SegmentFate::foreign);
    EXPECT_FALSE(report.changes[0].findings.empty());
    EXPECT_EQ(read_file(copy), hurt);
  }
  // Touched, but whole: nothing is wrong, and nothing is fetched.
  write_file(copy, whole);
  const std::uint64_t before = server_.segment_bytes();
  EXPECT_EQ(mirror().present, 4U);
  EXPECT_TRUE(mirror().changes.empty());
  EXPECT_EQ(server_.segment_bytes(), before);
}

TEST_F(MirrorTest, WhatIsNotCleanIsNotPutInPlace) {
  mirror();
  // A segment whose rows do not decode, behind a footer that is right.
  std::string hurt = read_file(archive_ / "seg_0000000002.jss");
  hurt[900] ^= 4;
  write_file(archive_ / "seg_0000000002.jss", hurt);
  fs::remove(copy_ / "seg_0000000002.jss");
  const MirrorReport report = mirror();
  ASSERT_EQ(report.changes.size(), 1U);
  EXPECT_EQ(report.changes[0].fate, SegmentFate::failed);
  ASSERT_TRUE(report.changes[0].error);
  EXPECT_EQ(exit_code(*report.changes[0].error), 2);
  ASSERT_FALSE(report.changes[0].findings.empty());
  EXPECT_EQ(report.changes[0].findings[0].file, "seg_0000000002.jss");
  EXPECT_FALSE(fs::exists(copy_ / "seg_0000000002.jss"));
  EXPECT_EQ(left_in_work(), (std::vector<std::string>{"lock", "segments"}));
}

TEST_F(MirrorTest, WhatAnEarlierRunLeftIsNotBelieved) {
  MirrorOptions options = small_parts();
  std::atomic<int> pieces = 0;
  options.interrupted = [&] { return ++pieces > 6; };
  ASSERT_TRUE(mirror(options).interrupted);
  // As after a power cut: the state is there, the bytes are zeros; and states of all sorts.
  const fs::path work = copy_ / k_mirror_work_directory;
  for (const std::string& name : left_in_work()) {
    if (name.ends_with(".part")) {
      write_file(work / name, std::string(fs::file_size(work / name), '\0'));
    }
  }
  write_file(work / "seg_0000000003.state", "varve-parts 1 99999999999999999999 8192 \"x\"\n");
  write_file(work / "seg_0000000003.part", "");
  write_file(work / "seg_000000000z.jss.part", "of a segment that is gone");
  mirror();
  expect_same();
}

TEST_F(MirrorTest, ServersWithoutETagsOrRangesAreMirrored) {
  server_.tamper([](const Asked& asked, Answer& answer) {
    if (asked.service == "getSegment") {
      answer.drop("ETag");
    }
  });
  mirror();
  expect_same();
  fs::remove_all(copy_);
  server_.tamper([this](const Asked& asked, Answer& answer) {
    if (asked.service == "getSegment") {
      answer.status = 200;
      answer.drop("Content-Range");
      answer.body = read_file(archive_ / asked.query.at("name"));
      if (asked.number % 2 == 0) {
        answer.cut_after = answer.body.size() / 2;
      }
    }
  });
  mirror();
  expect_same();
}

TEST_F(MirrorTest, WhatPassesIsTriedAgainWithoutFetchingTwice) {
  std::mutex mutex;
  std::map<std::string, int> asked_for;  // by segment: no part meets more trouble than is borne
  server_.tamper([&](const Asked& asked, Answer& answer) {
    if (asked.service != "getSegment") {
      return;
    }
    const std::lock_guard lock(mutex);
    const int number = asked_for[asked.query.at("name")]++;
    if (number == 0) {
      answer.cut_after = answer.body.size() / 2;
    } else if (number == 1) {
      answer = Answer::error(429, "TooManyRequests");
      answer.set("Retry-After", "0");
    }
  });
  const MirrorReport report = mirror();
  EXPECT_EQ(report.bytes_fetched, bytes_of_all());
  expect_same();
}

TEST_F(MirrorTest, RefusesHugeSegments) {
  server_.tamper([](const Asked& asked, Answer& answer) {
    if (asked.service == "getSegment") {
      answer.set("Content-Range", "bytes 0-8191/2000000000");
    }
  });
  const MirrorReport report = mirror();
  ASSERT_FALSE(report.changes.empty());
  ASSERT_TRUE(report.changes[0].error);
  EXPECT_EQ(report.changes[0].error->code, ErrorCode::limit);
  EXPECT_EQ(left_in_work(), (std::vector<std::string>{"lock", "segments"}));
}

TEST_F(MirrorTest, AGoneServerEndsTheRoundAfterAFewSegments) {
  server_.tamper([](const Asked& asked, Answer& answer) {
    if (asked.service == "getSegment") {
      answer.cut_after = 0;
    }
  });
  const MirrorReport report = mirror();
  EXPECT_TRUE(report.error);
  EXPECT_EQ(report.changes.size(), 3U);
}

TEST_F(MirrorTest, AnswersThatEndTooEarlyAreNotAskedForWithoutEnd) {
  // In good order, with a length of its own: only the range that it names tells that bytes lack.
  server_.tamper([](const Asked& asked, Answer& answer) {
    if (asked.service == "getSegment" && answer.status == 206) {
      answer.body.clear();
    }
  });
  const MirrorReport report = mirror();
  ASSERT_FALSE(report.changes.empty());
  EXPECT_EQ(report.changes[0].fate, SegmentFate::failed);
  EXPECT_LT(server_.requests("getSegment"), 500U);
  server_.tamper([](const Asked& asked, Answer& answer) {
    if (asked.service == "getSegment" && answer.status == 206 && answer.body.size() > 5000) {
      answer.body.resize(answer.body.size() / 2);
    }
  });
  mirror();
  expect_same();
}

TEST_F(MirrorTest, AnotherSegmentsBytesAreNotPutInPlace) {
  const std::string other = read_file(archive_ / names()[0]);
  server_.tamper([&](const Asked& asked, Answer& answer) {
    if (asked.service == "getSegment" && asked.query.at("name") == names()[1]) {
      answer = {};  // clean, whole, and of another segment: a cache with a wrong key
      answer.body = other;
    }
  });
  const MirrorReport report = mirror();
  ASSERT_EQ(report.changes.size(), 4U);
  EXPECT_EQ(report.changes[1].fate, SegmentFate::failed);
  ASSERT_TRUE(report.changes[1].error);
  EXPECT_EQ(exit_code(*report.changes[1].error), 75);
  EXPECT_FALSE(fs::exists(copy_ / names()[1]));
}

// The only copy that is left of an archive must outlive the archive.
TEST_F(MirrorTest, AnotherArchiveAtTheAddressReplacesNothing) {
  mirror();
  const std::string kept = read_file(copy_ / names()[0]);
  fs::remove_all(archive_);
  make_archive(archive_, {6, 500, 50, 8});
  MirrorOptions options = small_parts();
  options.prune = true;
  const auto refused = try_mirror(options);
  ASSERT_FALSE(refused);
  EXPECT_EQ(exit_code(refused.error()), 73);
  EXPECT_NE(refused.error().text().find(names()[0]), std::string::npos);

  for (const std::string& name : names()) {
    fs::remove(archive_ / name);
  }
  fs::remove(archive_ / "seg_0000000004.jss");
  fs::remove(archive_ / "seg_0000000005.jss");
  const MirrorReport emptied = mirror(options);
  ASSERT_EQ(emptied.changes.size(), 4U);
  EXPECT_EQ(emptied.changes[0].fate, SegmentFate::kept);
  EXPECT_EQ(read_file(copy_ / names()[0]), kept);
  EXPECT_EQ(varve::test::run_tool({"verify", copy_.string()}).exit_code, 0);
}

TEST_F(MirrorTest, NothingIsAddedToAnotherArchive) {
  // Its segments have names that the server does not know, and seqs that it does.
  make_archive(copy_, {1, 400, 50, 3});
  fs::rename(copy_ / names()[0], copy_ / "seg_0000000007.jss");
  fs::remove(copy_ / names()[1]);
  const auto refused = try_mirror(small_parts());
  ASSERT_FALSE(refused);
  EXPECT_EQ(exit_code(refused.error()), 73);
  EXPECT_FALSE(fs::exists(copy_ / names()[0]));
}

TEST_F(MirrorTest, NothingIsAddedToAnArchiveThatIsWrittenTo) {
  ASSERT_TRUE(jss::Writer::create(io::posix_file_system(), copy_.string()));
  auto writer = jss::Writer::open(io::posix_file_system(), copy_.string());
  ASSERT_TRUE(writer);
  jss::test::RowMaker rows(1, 5);
  ASSERT_TRUE((*writer)->append(rows.next().event()));
  ASSERT_TRUE((*writer)->sync());
  const auto refused = try_mirror(small_parts());
  ASSERT_FALSE(refused);
  EXPECT_EQ(exit_code(refused.error()), 73);
  EXPECT_FALSE(fs::exists(copy_ / names()[1]));
}

TEST_F(MirrorTest, ADirectoryInThePlaceOfTheMovedOneIsFilled) {
  const auto mirror = Mirror::open(io::posix_file_system(), io::system_environment(), server_.url(),
                                   copy_.string(), quick_options(), small_parts());
  ASSERT_TRUE(mirror);
  ASSERT_TRUE((*mirror)->round());
  fs::rename(copy_, scratch_ / "moved");
  EXPECT_FALSE((*mirror)->round());
  EXPECT_FALSE(fs::exists(copy_));
  fs::create_directory(copy_);
  const auto report = (*mirror)->round();
  ASSERT_TRUE(report) << report.error().text();
  EXPECT_EQ(report->changes.size(), 4U);
  expect_same();
}

// Says of paths that they are on another disk.
class Remounted final : public io::FileSystem {
 public:
  Result<io::FileIdentity> identity_of(const std::string& path) override {
    VARVE_ASSIGN(io::FileIdentity out, disk_.identity_of(path));
    out.device += unmounted ? 1 : 0;
    return out;
  }
  Result<std::unique_ptr<io::Directory>> open_directory(const std::string& path) override {
    return disk_.open_directory(path);
  }
  Result<std::unique_ptr<io::File>> open_file(const std::string& path, io::OpenMode mode) override {
    return disk_.open_file(path, mode);
  }
  Result<std::unique_ptr<io::Directory>> make_directories(const std::string& path) override {
    return disk_.make_directories(path);
  }
  bool unmounted = false;

 private:
  io::FileSystem& disk_ = io::posix_file_system();
};

TEST_F(MirrorTest, WhatLiesBelowAnUnmountedDiskIsNotFilled) {
  Remounted files;
  const auto mirror = Mirror::open(files, io::system_environment(), server_.url(), copy_.string(),
                                   quick_options(), small_parts());
  ASSERT_TRUE(mirror);
  ASSERT_TRUE((*mirror)->round());
  fs::rename(copy_, scratch_ / "moved");
  fs::create_directory(copy_);
  files.unmounted = true;
  const auto refused = (*mirror)->round();
  ASSERT_FALSE(refused);
  EXPECT_EQ(exit_code(refused.error()), 73);
  EXPECT_TRUE(fs::is_empty(copy_));
}

TEST_F(MirrorTest, AFileThatComesDuringADownloadIsLeftAlone) {
  server_.tamper([&](const Asked& asked, Answer&) {
    if (asked.service == "getSegment" && asked.query.at("name") == names()[2]) {
      write_file(copy_ / names()[2], "mine");
    }
  });
  const MirrorReport report = mirror();
  ASSERT_EQ(report.changes.size(), 4U);
  EXPECT_EQ(report.changes[2].fate, SegmentFate::foreign);
  EXPECT_EQ(read_file(copy_ / names()[2]), "mine");
  EXPECT_EQ(left_in_work(), (std::vector<std::string>{"lock", "segments"}));
}

TEST_F(MirrorTest, AMistypedAddressIsForgotten) {
  {
    const auto nowhere = Mirror::open(io::posix_file_system(), io::system_environment(),
                                      server_.url() + "/typo", copy_.string(), quick_options(), {});
    ASSERT_TRUE(nowhere);
    EXPECT_FALSE((*nowhere)->round());
  }
  mirror();
  expect_same();
  const auto other = Mirror::open(io::posix_file_system(), io::system_environment(),
                                  server_.url() + "/typo", copy_.string(), quick_options(), {});
  ASSERT_FALSE(other);
  EXPECT_EQ(exit_code(other.error()), 64);
}

TEST_F(MirrorTest, OneMirrorADirectoryAndOneAddress) {
  const auto first = Mirror::open(io::posix_file_system(), io::system_environment(), server_.url(),
                                  copy_.string(), quick_options(), {});
  ASSERT_TRUE(first);
  const auto second = try_mirror({});
  ASSERT_FALSE(second);
  EXPECT_EQ(second.error().code, ErrorCode::locked);

  ArchiveServer other(archive_);
  const auto elsewhere = Mirror::open(io::posix_file_system(), io::system_environment(),
                                      other.url(), (scratch_ / "b").string(), quick_options(), {});
  ASSERT_TRUE(elsewhere);
  const auto confused = Mirror::open(io::posix_file_system(), io::system_environment(),
                                     server_.url(), (scratch_ / "b").string(), quick_options(), {});
  EXPECT_FALSE(confused);
}

}  // namespace
}  // namespace varve::serve::test
