// SPDX-License-Identifier: MIT OR Apache-2.0
// Writers next to a running Jetstream server, and bytes or files that they do not understand.
#include <fcntl.h>

#include "jss/codec/encode.hpp"
#include "jss/write/record_note.hpp"
#include "tests/jss/view_support.hpp"
#include "varve/jss.hpp"
#include "varve/jss_compact.hpp"

namespace varve::jss {
namespace {

namespace fs = std::filesystem;

class JssForeignFiles : public testing::Test {
 protected:
  void install(const char* name) {
    varve::test::copy_tree(varve::test::shared_path("fixtures/jss") / name, first);
  }
  // Takes the lock as the server's key-value store does. Returns the descriptor, or -1.
  int start_server() const {
    fs::create_directories(data / "meta.pebble");
    const int lock =
        ::open((data / "meta.pebble/LOCK").c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    struct flock range{};
    range.l_type = F_WRLCK;
    if (::fcntl(lock, F_OFD_SETLK, &range) != 0) {
      ::close(lock);
      return -1;
    }
    return lock;
  }
  // The content of the only file that was saved aside.
  std::string saved() const {
    return varve::test::read_file(fs::directory_iterator(first.string() + ".lost+found")->path());
  }
  static bool has_action(const WriteReport& report, std::string_view what, std::uint64_t offset) {
    return std::ranges::any_of(report.actions, [&](const WriteReport::Action& action) {
      return action.what.starts_with(what) && action.offset == offset;
    });
  }

  io::FileSystem& files = io::posix_file_system();
  varve::test::ScratchDirectory scratch;
  fs::path data = scratch / "data";
  fs::path first = data / "segments/seg_0000000000.jss";
};

TEST_F(JssForeignFiles, EveryWriterRefusesWhileAServerIsRunning) {
  install("active_torn_body.jss");
  fs::create_directory_symlink(data / "segments", scratch / "link");
  const int server = start_server();
  ASSERT_GE(server, 0);
  const std::string before = varve::test::tree_snapshot(data);
  const auto expect_refused = [](const auto& result) {
    ASSERT_FALSE(result);
    EXPECT_EQ(result.error().code, ErrorCode::locked);
    EXPECT_EQ(result.error().reason, "server-running");
  };
  for (const fs::path& path :
       {data, data / "segments/", data / "segments/.", scratch / "link", first}) {
    SCOPED_TRACE(path.string());
    expect_refused(format().seal(files, path, {}));
    expect_refused(format().recover(files, path, {}));
    expect_refused(format().compact(files, path, {}));
    expect_refused(Writer::open(files, path));
    expect_refused(compact(files, path));
    expect_refused(patch_indexed_at(files, path, {}));
  }
  EXPECT_EQ(varve::test::tree_snapshot(data), before);
  EXPECT_TRUE(Writer::create(files, data / "other") && Writer::open(files, data / "other"));
  ::close(server);
  EXPECT_TRUE(format().compact(files, data, {}));
  EXPECT_EQ(test::verify_path(data).report.verdict, Verdict::clean);
}

TEST_F(JssForeignFiles, AServerCannotStartWhileAWriterIsOpen) {
  install("active.jss");
  ::close(start_server());
  const auto writer = Writer::open(files, data);
  ASSERT_TRUE(writer);
  EXPECT_EQ(start_server(), -1);
}

TEST_F(JssForeignFiles, SealSavesAndNamesAnUnknownActiveHeader) {
  install("active.jss");
  std::string bytes = varve::test::read_file(first);
  bytes.replace(200, 5, "newer");
  varve::test::write_file(first, bytes);
  EXPECT_TRUE(format().recover(files, data, {})->actions.empty());
  const auto report = format().seal(files, data, {});
  ASSERT_TRUE(report);
  EXPECT_TRUE(has_action(*report, "save a copy", 0));
  EXPECT_EQ(saved(), bytes.substr(0, k_header_bytes));
}

TEST_F(JssForeignFiles, CompactSavesAndNamesReservedHeaderBytes) {
  install("before_rewrite.jss");
  std::string bytes = varve::test::read_file(first);
  bytes.replace(200, 5, "newer");
  HeaderBytes header;
  std::ranges::copy(base::as_bytes(bytes).first(k_header_bytes), header.begin());
  const std::uint64_t checksum = metadata_checksum(
      header, base::as_bytes(bytes).subspan(load_header(header.data()).footer_offset));
  base::store_le(std::as_writable_bytes(std::span(bytes)).data() + k_checksum_offset, checksum);
  varve::test::write_file(first, bytes);
  const std::string before = varve::test::tree_snapshot(data);
  for (const bool dry_run : {true, false}) {
    WriteRequest request;
    request.dry_run = dry_run;
    const auto report = format().compact(files, data, request);
    ASSERT_TRUE(report) << report.error().text();
    EXPECT_TRUE(has_action(*report, "save a copy", k_reserved_offset));
    EXPECT_EQ(varve::test::tree_snapshot(data) == before, dry_run);
  }
  EXPECT_EQ(saved(), bytes.substr(k_reserved_offset, k_header_bytes - k_reserved_offset));
  EXPECT_EQ(test::verify_path(data).report.verdict, Verdict::clean);
}

TEST_F(JssForeignFiles, CompactNamesLeftoversAndKeepsTheOnlyCopyOfASegment) {
  install("all_kinds.jss");
  fs::copy(first, data / "segments/seg_0000000000.jss.tmp");
  fs::copy(first, data / "segments/seg_0000000007.jss.tmp");
  const auto report = format().compact(files, data, {});
  ASSERT_TRUE(report);
  ASSERT_EQ(std::ranges::count(report->actions, "remove", &WriteReport::Action::what), 1);
  EXPECT_EQ(report->actions.front().file, "segments/seg_0000000000.jss.tmp");
  EXPECT_TRUE(fs::exists(data / "segments/seg_0000000007.jss.tmp"));
}

TEST(JssRecordNote, IsReadWholeIfARecorderReplacesItMeanwhile) {
  io::SimulatedFileSystem files;
  ASSERT_TRUE(Writer::create(files, "/a"));
  const auto home = files.open_directory("/a").value();
  RecordNote note;
  ASSERT_TRUE(write_record_note(*home, note, *segment_name(0)));
  note.source = "https://a-longer-note.example.org";
  bool is_replaced = false;
  files.set_hook([&](const io::Call& call) {
    if (call.kind == io::CallKind::open && !std::exchange(is_replaced, true)) {
      EXPECT_TRUE(write_record_note(*home, note, *segment_name(0)));
    }
  });
  EXPECT_EQ(read_record_note(*home).value(), note);
}

}  // namespace
}  // namespace varve::jss
