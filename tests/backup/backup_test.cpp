// SPDX-License-Identifier: MIT OR Apache-2.0
// Backups of every format: the check against the catalogue, and files that the format does not
// know.
#include <gmock/gmock.h>

#include <format>
#include <regex>

#include "base/bytes.hpp"
#include "base/checksum.hpp"
#include "store/backup/backup_directory.hpp"
#include "store/open.hpp"
#include "tests/sim/simulated.hpp"
#include "tests/store/probe_stores.hpp"
#include "varve/salvage.hpp"

namespace varve::test {
namespace {

using testing::HasSubstr;

class BackupOf : public testing::TestWithParam<std::string> {
 protected:
  void SetUp() override {
    make_probe_store(format_, files_, "/s");
    if (GetParam() == "arena") {  // hashing the preallocated zeros would take most of the time
      ASSERT_TRUE(files_.set_size("/s/vectors_data.bin/seg_0.bin", 8192));
    }
  }

  bool is_directory() const { return GetParam() != "kladde"; }
  void put(const std::string& path, std::string_view text) {
    ASSERT_TRUE(files_.put(path, base::as_bytes(text)));
  }
  std::string text_of(const std::string& path) {
    return std::string(base::as_text(files_.get(path).value()));
  }
  // Replaces /copy; returns the detail of the report.
  std::string back_up() {
    std::ignore = files_.erase("/copy");
    const auto report = format_.backup(files_, "/s", "/copy", {});
    EXPECT_TRUE(report) << report.error().text();
    return report ? report->detail.text() : "";
  }
  std::vector<std::string> copied_files() {
    std::vector<std::string> out;
    for (const std::string& path : files_.paths("/copy")) {
      if ((path == "s" || path.starts_with("s/")) && !path.ends_with('/')) {
        out.push_back("/copy/" + path);
      }
    }
    return out;
  }
  // Makes the catalogue one of release 0.1, which has no marks.
  void remove_marks() {
    put("/copy/backup.json",
        std::regex_replace(text_of("/copy/backup.json"), std::regex(R"(,\s*"mark": "\S*")"), ""));
  }
  // The verdict, followed by the catalogue's findings.
  std::string verdict(const std::string& path = "/copy", bool quick = false) {
    const auto located = store::locate(formats(), files_, path);
    if (!located) {
      return std::string(to_text(located.error().code)) + ' ' + located.error().reason;
    }
    const auto view = store::open_view(*located->format, files_, located->path, {});
    if (!view) {
      return std::string(to_text(view.error().code)) + ' ' + view.error().reason;
    }
    FindingList findings;
    VerifyRequest request;
    request.quick = quick;
    std::string out(to_text((*view)->verify(request, findings).value().verdict));
    for (const Finding& finding : findings.findings()) {
      out += finding.code.starts_with("catalogue-") ? ' ' + finding.code : "";
    }
    return out;
  }

  const Format& format_ = *find_format(GetParam());
  io::SimulatedFileSystem files_{{nullptr, false}};
};

TEST_P(BackupOf, EveryMissingOrTruncatedFileIsDamage) {
  if (is_directory()) {
    put(GetParam() == "tay" ? "/s/notes\n" : "/s/notes \xff\n", "tay alone demands UTF-8 names");
  }
  back_up();
  EXPECT_EQ(verdict(), "clean");
  for (const std::string& file : copied_files()) {
    const std::string bytes = text_of(file);
    ASSERT_TRUE(files_.erase(file));
    EXPECT_THAT(verdict(), testing::MatchesRegex("damaged .*catalogue-missing.*")) << file;
    EXPECT_THAT(verdict("/copy", true), HasSubstr("damaged")) << file;
    if (!bytes.empty()) {
      put(file, bytes.substr(0, bytes.size() - 1));
      EXPECT_THAT(verdict(), testing::MatchesRegex("damaged .*catalogue-mismatch.*")) << file;
    }
    put(file, bytes);
  }
  EXPECT_EQ(verdict("/copy/s"), "clean");
}

TEST_P(BackupOf, AChangedByteIsDamageAlsoWhereTheFormatHasNoChecksum) {
  if (is_directory()) {
    put("/s/notes", "no checksum of the format covers this");
  }
  back_up();
  for (const std::string& file : copied_files()) {
    const std::string bytes = text_of(file);
    if (!bytes.empty()) {
      put(file, bytes.substr(0, bytes.size() - 1) + static_cast<char>(bytes.back() ^ 1));
      EXPECT_THAT(verdict(), testing::MatchesRegex("damaged .*catalogue-mismatch.*")) << file;
      put(file, bytes);
    }
  }
}

TEST_P(BackupOf, WritingToTheCopyIsNoDamage) {
  const auto append = [&] {
    return append_probes(format_, files_, "/copy/s", 6, 8)->close().has_value();
  };
  const std::vector<std::function<bool()>> writes = {
      append, [&] { return format_.recover(files_, "/copy/s", {}).has_value(); },
      [&] { return format_.seal(files_, "/copy/s", {}).has_value(); },
      [&] { return format_.compact(files_, "/copy/s", {}).has_value(); }};
  // The same records again give a jss compaction something to drop.
  if (GetParam() == "jss") {
    ASSERT_TRUE(append_probes(format_, files_, "/s", 0, 2)->close());
  }
  for (const bool old_catalogue : {false, true}) {
    for (std::size_t first = 0; first < writes.size(); ++first) {
      back_up();
      if (old_catalogue) {
        remove_marks();
      }
      ASSERT_EQ(verdict(), "clean");
      for (std::size_t step = first; step < writes.size(); ++step) {
        writes[step]();  // not every format offers each
        EXPECT_THAT(verdict(), testing::MatchesRegex(first == 0 ? "clean( catalogue-outdated)+"
                                                                : "clean( catalogue-outdated)*"))
            << old_catalogue << ' ' << first << ' ' << step;
        EXPECT_THAT(verdict("/copy", true), testing::StartsWith("clean"));
      }
    }
  }
}

TEST_P(BackupOf, AWriteDoesNotExcuseALostSegment) {
  const std::map<std::string, std::string> oldest = {{"arena", "/vectors_data.bin/seg_0.bin"},
                                                     {"kladde", ""},
                                                     {"tay", "/segments/00000000000000000001.tay"},
                                                     {"jss", "/seg_0000000000.jss"}};
  back_up();
  ASSERT_TRUE(append_probes(format_, files_, "/copy/s", 6, 8)->close());
  ASSERT_TRUE(files_.erase("/copy/s" + oldest.at(GetParam())));
  EXPECT_THAT(verdict(), testing::MatchesRegex("damaged .*catalogue-missing.*"));
}

TEST_P(BackupOf, AMalformedListIsDamageAndLeadsNowhereElse) {
  back_up();
  const std::string catalogue = text_of("/copy/backup.json");
  for (const auto& [good, bad] :
       {std::pair("\"files\"", "\"fills\""), std::pair("\"sha256\": \"", "\"sha256\": \"0"),
        std::pair("\"path\": \"s", "\"path\": \"s/../../s")}) {
    put("/copy/backup.json", std::regex_replace(catalogue, std::regex(good), bad));
    EXPECT_EQ(verdict(), "damaged catalogue-invalid") << bad;
  }
}

INSTANTIATE_TEST_SUITE_P(Formats, BackupOf, testing::ValuesIn(k_format_names),
                         [](const auto& param) { return param.param; });

class CopyOfDirectory : public BackupOf {};

TEST_P(CopyOfDirectory, AnUnreadableLostAndFoundIsNamedAndLeftBehind) {
  ASSERT_TRUE(files_.add_directory("/s/lost+found"));
  ASSERT_TRUE(files_.set_mode("/s/lost+found", 0));
  const std::string named = R"("left_behind":[{"file":"lost+found","reason":"unreadable"}])";
  EXPECT_THAT(back_up(), HasSubstr(named));
  EXPECT_EQ(verdict(), "clean");
  SalvageRequest request;
  request.target = "/new";
  FindingList findings;
  EXPECT_THAT(format_.salvage(files_, "/s", request, findings).value().detail.text(),
              HasSubstr(named));
  EXPECT_EQ(verdict("/new"), "clean");
}

TEST_P(CopyOfDirectory, ALinkedSegmentIsRefused) {
  for (const std::string& path : files_.paths("/s")) {
    if (!path.ends_with(".bin") && !path.ends_with(".tay") && !path.ends_with(".jss")) {
      continue;
    }
    const std::string bytes = text_of("/s/" + path);
    put("/elsewhere", bytes);
    ASSERT_TRUE(files_.erase("/s/" + path));
    ASSERT_TRUE(files_.add_symlink("/s/" + path, "/elsewhere"));
    EXPECT_EQ(format_.backup(files_, "/s", "/copy", {}).error().code, ErrorCode::unsupported)
        << path;
    EXPECT_FALSE(files_.identity_of("/copy"));
    ASSERT_TRUE(files_.erase("/s/" + path));
    put("/s/" + path, bytes);
  }
}

TEST_P(CopyOfDirectory, ForeignFilesThatChangeMeanwhileAreNamed) {
  for (const char* name : {"/s/a", "/s/grows", "/s/goes", "/s/shrinks"}) {
    put(name, "first");
  }
  files_.set_hook([&](const io::Call& call) {
    if (call.kind == io::CallKind::write && call.path.ends_with("/s/a")) {
      put("/s/grows", "first, then more");
      ASSERT_TRUE(files_.erase("/s/goes"));
    } else if (call.kind == io::CallKind::read && call.path == "/s/shrinks") {
      ASSERT_TRUE(files_.set_size("/s/shrinks", 1));
    }
  });
  EXPECT_THAT(back_up(), HasSubstr(R"("left_behind":[{"file":"goes","reason":"removed"},)"
                                   R"({"file":"shrinks","reason":"truncated"}],)"
                                   R"("changed_while_copied":["grows"])"));
  EXPECT_EQ(text_of("/copy/s/grows"), "first, then more");
  EXPECT_FALSE(files_.identity_of("/copy/s/shrinks"));
  EXPECT_EQ(verdict(), "clean");
}

INSTANTIATE_TEST_SUITE_P(Formats, CopyOfDirectory, testing::Values("arena", "tay", "jss"),
                         [](const auto& param) { return param.param; });

TEST(BackupNamedSegments, IsStillComparedWithItsCatalogue) {
  const ScratchDirectory scratch;
  io::FileSystem& files = io::posix_file_system();
  const Format& jss = *find_format("jss");
  make_probe_store(jss, files, scratch / "segments");
  ASSERT_TRUE(jss.backup(files, scratch / "segments", scratch / "copy", {}));
  ASSERT_TRUE(fs::remove(scratch / "copy/segments/seg_0000000001.jss"));
  FindingList findings;
  EXPECT_EQ(open_store(scratch / "copy").value()->verify({}, findings)->verdict, Verdict::damaged);
  EXPECT_EQ(findings.findings().back().file, "segments/seg_0000000001.jss");
  EXPECT_EQ(run_tool({"verify", "--each", scratch / "copy"}).exit_code, 2);
}

TEST(SalvageOfJss, NamesAMissingSegment) {
  io::SimulatedFileSystem files;
  make_probe_store(*find_format("jss"), files, "/s", 3);
  ASSERT_TRUE(files.erase("/s/seg_0000000001.jss"));
  FindingList findings;
  ASSERT_TRUE(find_format("jss")->salvage(files, "/s", {}, findings));
  ASSERT_EQ(findings.total(), 1U);
  EXPECT_EQ(findings.findings().front().code, "segment-gap");
}

class ArenaSideFiles : public BackupOf {
 protected:
  std::string salvage() {
    std::ignore = files_.erase("/new");
    SalvageRequest request;
    request.target = "/new";
    FindingList findings;
    const auto report = format_.salvage(files_, "/s", request, findings);
    EXPECT_EQ(report.value().kept.records, 6U);
    EXPECT_EQ(verdict("/new"), "clean");
    return report->detail.text();
  }
};

TEST_P(ArenaSideFiles, OneThatDisagreesWithItsSidecarIsSavedAndGetsNoNewOne) {
  for (const std::string name : {"store.json", "vectors_data.bin/format.json"}) {
    const std::string text = text_of("/s/" + name).insert(1, R"("newer":1,)");
    put("/s/" + name, text);
    put("/s/" + name + ".crc32", std::format("{:08x}\n", base::crc32(base::as_bytes(text))));
    salvage();
    EXPECT_EQ(text_of("/new/" + name), text);
    EXPECT_EQ(text_of("/new/" + name + ".crc32"), text_of("/s/" + name + ".crc32"));
    put("/s/" + name, text + ' ');
    EXPECT_THAT(salvage(), HasSubstr("\"saved_files\":[\"" + name + '"'));
    EXPECT_EQ(text_of("/new/lost+found/files/" + name), text + ' ');
    EXPECT_FALSE(files_.identity_of("/new/" + name + ".crc32"));
    put("/s/" + name, text);
  }
}

TEST_P(ArenaSideFiles, TheCommittedEndIsLeftBehindWhereItWouldBeWrong) {
  const auto writer = append_probes(format_, files_, "/s", 6, 6);
  put("/s/vectors_data.bin/committed_end", std::string(20, 'x'));
  const std::string named = R"({"file":"vectors_data.bin/committed_end","reason":"cache"})";
  EXPECT_THAT(salvage(), HasSubstr(named));
  EXPECT_THAT(back_up(), HasSubstr(named));
  EXPECT_FALSE(files_.identity_of("/copy/s/vectors_data.bin/committed_end"));
}

INSTANTIATE_TEST_SUITE_P(Formats, ArenaSideFiles, testing::Values("arena"),
                         [](const auto& param) { return param.param; });

// Salvage writes kladde's bytes again under new checksums, some time after it has verified them.
TEST(SalvageOfKladde, RefusesAPageThatChangedAfterItWasVerified) {
  io::SimulatedFileSystem files;
  const Format& kladde = *find_format("kladde");
  ASSERT_TRUE(kladde.init(files, "/s", {}));
  const std::string text(2000, 'x');
  auto appender = kladde.open_appender(files, "/s", {}).value();
  ASSERT_TRUE(appender->append_line(kladde.probe_record(0, text)->line));
  ASSERT_TRUE(appender->end_of_input() && appender->close());
  appender.reset();
  ASSERT_TRUE(kladde.recover(files, "/s", {}));
  files.set_hook([&](const io::Call& call) {
    if (call.kind == io::CallKind::make_directory && call.path.ends_with("lost+found")) {
      const auto file = files.open_file("/s", io::OpenMode::read_write).value();
      const std::string bytes(base::as_text(files.get("/s").value()));
      for (std::size_t at = 0; (at = bytes.find(text, at)) != std::string::npos;
           at += text.size()) {
        ASSERT_TRUE(file->write_at(base::as_bytes("y"), at));
      }
    }
  });
  SalvageRequest request;
  request.target = "/new";
  FindingList findings;
  const auto report = kladde.salvage(files, "/s", request, findings);
  ASSERT_FALSE(report);
  EXPECT_EQ(report.error().code, ErrorCode::locked);
  EXPECT_EQ(files.paths("/"), std::vector<std::string>{"s"});
}

}  // namespace
}  // namespace varve::test
