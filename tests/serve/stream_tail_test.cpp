// SPDX-License-Identifier: MIT OR Apache-2.0
// Streams of an archive that is not simply longer at the next look: restored copies, power cuts,
// writers that died.
#include <gtest/gtest.h>

#include <functional>
#include <set>

#include "stream_support.hpp"
#include "tests/sim/crash.hpp"
#include "varve/jss_compact.hpp"

namespace varve::serve {
namespace {

using test::v1;
using test::v2;

using test::FakeClient;
using test::open_service;
using test::range;
using test::seqs_of;
using test::TestArchive;
using test::wide_open;
namespace fs = std::filesystem;

// 50 rows and their backup, 50 more, a service that has seen all and a client that has them.
class Restored : public ::testing::Test {
 protected:
  void SetUp() override {
    archive_.append(30);
    EXPECT_TRUE(archive_.writer->seal());
    archive_.append(20);
    fs::copy(archive_.path, backup_, fs::copy_options::recursive);
    archive_.append(20);
    EXPECT_TRUE(archive_.writer->seal());
    archive_.append(30);
    service_ = open_service(archive_.path);
  }
  // The streams of before end, and whoever comes then gets each row of the archive as it is now.
  void expect_followed(FakeClient& before) {
    ASSERT_TRUE(service_->tail().look_now());
    before.join();
    EXPECT_EQ(before.socket.close_code, 1011);
    EXPECT_NE(before.socket.sent().back().data.find("\"error\":\"InternalError\""),
              std::string::npos);
    FakeClient tip(*service_, v2, "", 30);
    FakeClient beyond(*service_, v1, "cursor=101", 30);
    FakeClient old(*service_, v2, "cursor=41", 40);
    archive_.open();
    archive_.append(30);
    tip.join();
    beyond.join();
    old.join();
    EXPECT_EQ(seqs_of(tip.socket), range(51, 80));
    EXPECT_EQ(seqs_of(beyond.socket), range(51, 80));
    EXPECT_EQ(seqs_of(old.socket), range(41, 80));
  }
  TestArchive archive_;
  fs::path backup_ = archive_.scratch / "backup";
  std::unique_ptr<StreamService> service_;
};

TEST_F(Restored, AsAnotherDirectory) {
  FakeClient client(*service_, v2, "cursor=91");
  ASSERT_TRUE(client.socket.wait_for(10));
  fs::rename(archive_.path, archive_.scratch / "old");
  fs::rename(backup_, archive_.path);
  expect_followed(client);
}

TEST_F(Restored, FileByFile) {
  FakeClient client(*service_, v2, "cursor=91");
  ASSERT_TRUE(client.socket.wait_for(10));
  for (const auto& entry : fs::directory_iterator(archive_.path)) {
    fs::remove(entry);
  }
  for (const auto& entry : fs::directory_iterator(backup_)) {
    fs::rename(entry, archive_.path / entry.path().filename());
  }
  expect_followed(client);
}

// More was written to it than was lost, before anybody looked.
TEST_F(Restored, AndAlreadyLongerThanBefore) {
  StreamServiceOptions options = wide_open();
  options.tail.poll = std::chrono::hours(1);
  service_ = open_service(archive_.path, std::move(options));
  FakeClient client(*service_, v2, "cursor=91");
  ASSERT_TRUE(client.socket.wait_for(10));
  fs::rename(archive_.path, archive_.scratch / "old");
  fs::rename(backup_, archive_.path);
  archive_.open();
  archive_.append(70);
  ASSERT_TRUE(service_->tail().look_now());
  client.join();
  EXPECT_EQ(client.socket.close_code, 1011);
}

// The same numbers stand for other events, in as many bytes.
TEST(StreamTail, AnOlderCopyThatWentOnOtherwise) {
  TestArchive archive;
  archive.append(20);
  const fs::path file = archive.path / "seg_0000000000.jss";
  const fs::path backup = archive.scratch / "backup.jss";
  fs::copy_file(file, backup);
  archive.append(20);
  StreamServiceOptions options = wide_open();
  options.tail.poll = std::chrono::hours(1);
  const auto service = open_service(archive.path, std::move(options));
  FakeClient client(*service, v2, "cursor=21");
  ASSERT_TRUE(client.socket.wait_for(20));
  fs::rename(backup, file);
  archive.open();
  TestArchive::append_to(*archive.writer, 40, 3, test::k_time + 1);
  ASSERT_TRUE(archive.writer->flush());
  ASSERT_TRUE(service->tail().look_now());
  client.join();
  EXPECT_EQ(client.socket.close_code, 1011);
}

// A served copy of an archive that is written elsewhere, and two clients of it.
class Copied : public ::testing::Test {
 protected:
  void follow(const std::function<void()>& update) {
    // Compaction drops these once their deletes are there.
    TestArchive::append_to(*archive_.writer, 25, 1);
    ASSERT_TRUE(archive_.writer->flush());
    update();
    const auto service = open_service(copy_);
    FakeClient all(*service, v2, "cursor=1");
    FakeClient tip(*service, v1, "");
    ASSERT_TRUE(all.socket.wait_for(25));
    const auto expect_all = [&](std::uint64_t last) {
      update();
      ASSERT_TRUE(all.socket.wait_for(last)) << all.socket.close_reason;
      ASSERT_TRUE(tip.socket.wait_for(last - 25)) << tip.socket.close_reason;
      EXPECT_EQ(seqs_of(all.socket), range(1, last));
      EXPECT_EQ(seqs_of(tip.socket), range(26, last));
    };
    archive_.append(20);
    expect_all(45);
    archive_.append(5);
    ASSERT_TRUE(archive_.writer->seal());
    const auto compacted = jss::compact(io::posix_file_system(), archive_.path.string(), {});
    ASSERT_TRUE(compacted) << compacted.error().text();
    ASSERT_FALSE(compacted->rewritten.empty());
    expect_all(50);
    archive_.append(10);
    expect_all(60);
    archive_.append(10);
    expect_all(70);
  }
  TestArchive archive_;
  fs::path copy_ = archive_.scratch / "copy";
};

TEST_F(Copied, FilesAreRenamedIntoPlace) {
  fs::create_directory(copy_);
  follow([&] {
    std::set<fs::path> files;
    for (const auto& entry : fs::directory_iterator(archive_.path)) {
      files.insert(entry.path().filename());
    }
    for (const fs::path& file : files) {
      fs::copy_file(archive_.path / file, copy_ / ".new");
      fs::rename(copy_ / ".new", copy_ / file);
    }
  });
}

TEST_F(Copied, ALinkIsSwitched) {
  int copies = 0;
  follow([&] {
    const fs::path next = archive_.scratch / std::to_string(++copies);
    fs::copy(archive_.path, next, fs::copy_options::recursive);
    fs::create_directory_symlink(next, archive_.scratch / "new");
    fs::rename(archive_.scratch / "new", copy_);
  });
}

// Their numbers stand for two events each: whoever has seen the first would miss the second.
TEST(StreamTail, NoStreamsOfOverlappingSegments) {
  TestArchive archive;
  archive.append(20);
  const fs::path first = archive.path / "seg_0000000000.jss";
  const fs::path second = archive.path / "seg_0000000001.jss";
  const fs::path unsealed = archive.scratch / "unsealed";
  fs::copy_file(first, unsealed);
  ASSERT_TRUE(archive.writer->seal());
  archive.writer.reset();
  for (const fs::path& overlapping : {unsealed, first}) {
    fs::copy_file(overlapping, second, fs::copy_options::overwrite_existing);
    const auto service =
        StreamService::open(io::posix_file_system(), archive.path.string(), wide_open());
    ASSERT_FALSE(service);
    EXPECT_EQ(service.error().reason, "segment-overlap");
  }
}

// A writer that died left one, and the next began another before it had rows.
TEST(StreamTail, RowsOfAnUnsealedSegmentBeforeTheLastOne) {
  TestArchive archive;
  archive.append(12);
  archive.writer.reset();
  const std::string first = varve::test::read_file(archive.path / "seg_0000000000.jss");
  varve::test::write_file(archive.path / "seg_0000000001.jss", first.substr(0, 256));
  const auto service = open_service(archive.path);
  FakeClient all(*service, v2, "cursor=1", 17);
  FakeClient tip(*service, v2, "", 5);
  archive.open();
  archive.append(5);
  all.join();
  tip.join();
  EXPECT_EQ(seqs_of(all.socket), range(1, 17));
  EXPECT_EQ(seqs_of(tip.socket), range(13, 17));
}

// Numbers that were lost with their rows are given to others, whom a client that had seen them
// would never get.
TEST(StreamTail, WhatWasSentOutlivesAPowerCut) {
  io::SimulatedFileSystem files;
  ASSERT_TRUE(jss::Writer::create(files, "/archive"));
  auto writer = jss::Writer::open(files, "/archive", {.threads = 1, .block_rows = 10});
  ASSERT_TRUE(writer) << writer.error().text();
  TestArchive::append_to(**writer, 10);
  ASSERT_TRUE((*writer)->flush());
  {
    const auto service = StreamService::open(files, "/archive", wide_open());
    ASSERT_TRUE(service) << service.error().text();
    FakeClient client(**service, v2, "cursor=1", 30);
    ASSERT_TRUE(client.socket.wait_for(10));
    TestArchive::append_to(**writer, 20);
    ASSERT_TRUE((*writer)->flush());
    client.join();
  }
  io::for_each_crash(files.recording(), {.kills = false, .only_last_point = true},
                     [](const io::CrashState& state) {
                       const auto later = state.restart();
                       const auto again = jss::Writer::open(*later, "/archive");
                       EXPECT_TRUE(again) << again.error().text();
                       EXPECT_EQ(again ? (*again)->next_seq() : 0, 31U);
                       return again.has_value();
                     });
}

// Each look meets new rows and syncs them, which may take long.
TEST(StreamTail, ManyWhoComeAtOnceShareALook) {
  constexpr int k_clients = 30;
  io::SimulatedFileSystem files;
  ASSERT_TRUE(jss::Writer::create(files, "/archive"));
  auto writer = jss::Writer::open(files, "/archive", {.threads = 1, .block_rows = 10});
  ASSERT_TRUE(writer) << writer.error().text();
  TestArchive::append_to(**writer, 10);
  ASSERT_TRUE((*writer)->flush());
  StreamServiceOptions options = wide_open();
  options.tail.poll = std::chrono::hours(1);
  const auto service = StreamService::open(files, "/archive", std::move(options));
  ASSERT_TRUE(service) << service.error().text();

  TestArchive::append_to(**writer, 10);
  ASSERT_TRUE((*writer)->flush());
  std::atomic<int> come = 0;
  std::atomic<int> syncs = 0;
  files.set_hook([&](const io::Call& call) {
    if (call.kind != io::CallKind::sync) {
      return;
    }
    ++syncs;
    while (come < k_clients) {
      std::this_thread::yield();
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
    TestArchive::append_to(**writer, 10);
    EXPECT_TRUE((*writer)->flush());
  });
  {
    std::vector<std::jthread> clients;
    for (int i = 0; i < k_clients; ++i) {
      clients.emplace_back([&] {
        ++come;
        EXPECT_TRUE((*service)->tail().look_now());
      });
    }
  }
  files.set_hook({});
  EXPECT_LE(syncs, 5);
}

// Who reads the archive itself meets rows that were written a moment ago.
TEST(StreamTail, RowsThatAreNotYetDurableAreNotReadAhead) {
  TestArchive archive;
  archive.append(10);
  StreamServiceOptions options = wide_open();
  options.tail.poll = std::chrono::hours(1);
  const auto service = open_service(archive.path, std::move(options));
  auto accepted = service->routes()[0].accept(test::request_of("cursor=1"));
  archive.append(10);
  test::FakeSocket socket;
  std::jthread session([&] { std::get<WebSocketSession>(accepted)(socket); });
  EXPECT_TRUE(socket.wait_for(10));
  socket.wait_until_heard();
  EXPECT_EQ(seqs_of(socket), range(1, 10));
  EXPECT_TRUE(service->tail().look_now());
  EXPECT_TRUE(socket.wait_for(20));
  EXPECT_EQ(seqs_of(socket), range(1, 20));
  socket.leave();
}

}  // namespace
}  // namespace varve::serve
