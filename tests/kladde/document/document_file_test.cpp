// SPDX-License-Identifier: MIT OR Apache-2.0
// A document's file: what creating, opening, converting and closing cost, and the earlier file.
#include <gmock/gmock.h>

#include <filesystem>

#include "kladde/format.hpp"
#include "tests/kladde/counting.hpp"
#include "tests/kladde/scripted.hpp"
#include "varve/kladde_document.hpp"
#include "varve/warning.hpp"

namespace varve::kladde::test::document_files {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;
using Notes = std::vector<std::string>;

struct First {
  Notes notes;
  VARVE_KLADDE_CHECKED_STRUCT(First, notes)
};
struct Second {
  Notes notes;
  int theme = 1;
  VARVE_KLADDE_CHECKED_STRUCT(Second, notes, theme)
};
struct Third {
  Notes notes;
  std::int64_t theme = 1;
  VARVE_KLADDE_CHECKED_STRUCT(Third, notes, theme)
};
struct WithoutNotes {
  std::int64_t theme = 1;
  VARVE_KLADDE_CHECKED_STRUCT(WithoutNotes, theme)
  VARVE_KLADDE_REMOVED(notes)
};

constexpr std::size_t k_note_bytes = 1000;
constexpr const char* k_earlier = "/.store.kladde.earlier";

Notes notes_of(std::size_t count, std::size_t round = 0) {
  Notes notes;
  for (std::size_t i = 0; i < count; ++i) {
    notes.emplace_back(k_note_bytes, static_cast<char>('a' + round % 26));
    notes.back().front() = static_cast<char>('a' + i % 26);
  }
  return notes;
}

template <class T>
Result<Notes> notes_in(io::FileSystem& files, const std::string& path = k_path) {
  VARVE_ASSIGN(auto document, Document<T>::open(files, path, {.read_only = true}));
  return document.root().field(&T::notes).get();
}

class DocumentFile : public ::testing::Test {
 protected:
  DocumentFile() {
    warnings() = 0;
    set_warning_handler([](std::string_view, std::string_view) { ++warnings(); });
  }
  ~DocumentFile() override { set_warning_handler(nullptr); }
  static int& warnings() {
    static int count = 0;
    return count;
  }

  template <class T>
  void start(const std::string& path = k_path) {
    must(must(Document<T>::open_evolving(files_, path)).close());
  }
  template <class T>
  void save(const Notes& notes, const std::string& path = k_path) {
    auto document = must(Document<T>::open_evolving(files_, path));
    must(document.root().field(&T::notes).set(notes));
    must(document.close());
  }
  template <class T>
  void purge() {
    must(must(Document<T>::open_evolving(files_, k_path)).purge());
  }
  template <class T>
  std::string refusal() {
    return Document<T>::open_evolving(files_, k_path).error().message;
  }
  bool has_earlier() { return files_.identity_of(k_earlier).has_value(); }
  std::uint64_t file_bytes() { return must(files_.identity_of(k_path)).size_bytes; }
  void expect_either_header_to_suffice(Dialect dialect) {
    const Contents intact = must(open_strictly(files_, k_path, dialect)).recovered;
    for (const std::size_t slot : {0U, 1U}) {
      base::Bytes bytes = must(files_.get(k_path));
      std::fill_n(&bytes[slot * k_page_bytes], 512, std::byte{0});
      EXPECT_EQ(must(open_strictly(*memory(bytes), k_path, dialect)).recovered, intact);
    }
  }
  // As cp does, which gives the target a new time.
  void copy(const std::string& from, const std::string& to) {
    must(files_.put(to, must(files_.get(from))));
  }
  io::SimulatedFileSystem files_{{nullptr, false}};
};

TEST_F(DocumentFile, ANewFileIsAsLargeAsItsValueAndCanLoseEitherHeader) {
  for (const Dialect dialect : {Dialect::a, Dialect::b}) {
    std::ignore = files_.erase(k_path);
    Notes notes = notes_of(400);
    notes.resize(3000, "short");
    const StoreOptions options{.dialect = dialect};
    must(must(Document<Notes>::create(files_, k_path, notes, options)).close());
    EXPECT_LT(file_bytes(), 400 * k_note_bytes * 116 / 100);
    EXPECT_EQ(must(must(Document<Notes>::open(files_, k_path, options)).root().get()), notes);
    expect_either_header_to_suffice(dialect);
  }
}

TEST_F(DocumentFile, CreatingOpeningAndConvertingPassOverTheFileOnlyAsOftenAsNeeded) {
  CountingFiles counted(files_);
  must(must(Document<First>::open_evolving(counted, k_path, {notes_of(4000)})).close());
  const std::uint64_t size = file_bytes();
  const auto passes = [&] { return (counted.take().read_bytes + size / 2) / size; };
  EXPECT_EQ(passes(), 1U) << "to verify it";
  must(must(Document<First>::open_evolving(counted, k_path)).close());
  EXPECT_EQ(passes(), 2U) << "to verify it, and to load it";
  auto converted = must(Document<Second>::open_evolving(counted, k_path));
  EXPECT_EQ(passes(), 3U) << "as before, and to verify the new file";
  EXPECT_EQ(must(converted.root().get()).notes, notes_of(4000));
  EXPECT_LT(file_bytes(), size + 2 * k_page_bytes);
}

TEST_F(DocumentFile, ClosingCutsTheDeadJournalOff) {
  for (const bool flushes : {false, true}) {
    auto document = must(Document<Notes>::open_evolving(files_, k_path));
    for (std::size_t round = 0; round < 40; ++round) {
      must(document.root().set(notes_of(12, round)));
    }
    must(flushes ? document.flush() : document.sync());
    EXPECT_GT(file_bytes(), 400'000U);
    must(document.close());
    EXPECT_LT(file_bytes(), 70'000U);
    EXPECT_EQ(must(must(Document<Notes>::open(files_, k_path)).root().get()), notes_of(12, 39));
    expect_either_header_to_suffice(Dialect::a);
  }
}

TEST_F(DocumentFile, ClosingMovesNoPageOfAnEarlierRunAndObeysTheOptions) {
  {
    auto document = must(Document<First>::create(files_, k_path, {}, {.consolidate = false}));
    must(document.root().set({notes_of(400)}));
    must(document.close());
  }
  const base::Bytes backup = must(files_.get(k_path));
  EXPECT_GT(backup.size(), 2 * 400 * k_note_bytes);
  {
    auto document = must(Document<First>::open(files_, k_path));
    const auto note = document.root().field(&First::notes).at(0);
    must(note.append("!"));
    must(document.flush());
    must(note.append("!"));
    must(document.close());
  }
  const base::Bytes now = must(files_.get(k_path));
  ASSERT_EQ(now.size(), backup.size());
  EXPECT_TRUE(
      std::equal(now.end() - 400 * k_note_bytes, now.end(), backup.end() - 400 * k_note_bytes));
}

TEST_F(DocumentFile, CreatingSavingAndClosingSurviveEveryCrashAndFailingCall) {
  constexpr std::size_t k_count = 150;
  std::vector<Notes> saves{notes_of(k_count), notes_of(k_count, 1)};
  saves.back().resize(6);
  std::uint64_t closed_bytes = 0;
  const auto run = [&](io::SimulatedFileSystem& files, Promises& promises) {
    if (auto document = Document<First>::create(files, k_path)) {
      promises.acknowledge(1);
      if (document->root().set({saves[0]}) && document->root().set({saves[1]}) &&
          document->close()) {
        promises.acknowledge(2);
        closed_bytes =
            closed_bytes != 0 ? closed_bytes : must(files.identity_of(k_path)).size_bytes;
      }
    }
  };
  const auto check = [&](io::SimulatedFileSystem& files, const Claim& claim) -> std::string {
    if (claim.owed() > 0 && !files.identity_of(k_path)) {
      return "the file is missing";
    }
    auto document = Document<First>::open_evolving(files, k_path);
    if (!document) {
      return document.error().text();
    }
    const Notes found = must(document->root().get()).notes;
    const bool fits =
        found == saves[1] || (claim.owed() < 2 && (found.empty() || found == saves[0]));
    return fits && document->root().set({}) && document->close() ? "" : "another value";
  };
  const io::simulated::Image empty = io::SimulatedFileSystem().image();
  io::CrashOptions options;
  options.max_candidates = small_run() ? 4 : 40;
  const auto crashes = varve::test::every_crash(empty, run, check, options);
  EXPECT_EQ(crashes.problems, 0U) << crashes.first_problem;
  EXPECT_LT(closed_bytes, 12 * k_page_bytes);
  varve::test::CallOptions call_options;
  call_options.crash_candidates = small_run() ? 0 : 1;
  const auto calls = varve::test::every_call(empty, run, check, call_options);
  EXPECT_EQ(calls.problems, 0U) << calls.first_problem;
  EXPECT_TRUE(varve::test::publish_row("kladde: documents", "create, set and close", crashes));
  EXPECT_TRUE(varve::test::publish_row("kladde: documents", "create, set and close", calls));
}

TEST_F(DocumentFile, AnUpgradeIsRolledBackAsTheRefusalSays) {
  save<First>({"old"});
  const base::Bytes before = must(files_.get(k_path));
  save<Second>({"new"});
  EXPECT_EQ(must(files_.get(k_earlier)), before);
  EXPECT_THAT(refusal<First>(), HasSubstr(std::string("can open ") + k_earlier));
  EXPECT_LT(refusal<First>().find("save a copy"), refusal<First>().find("a step of Migrations"));
  EXPECT_THAT(Document<First>::open(files_, k_path).error().message, HasSubstr(k_earlier));
  EXPECT_THAT(Document<First>::open(files_, k_path, {}, 2).error().message,
              Not(HasSubstr(k_earlier)));
  copy(k_earlier, k_path);
  EXPECT_EQ(must(notes_in<First>(files_)), Notes{"old"});
  save<First>({"after the rollback"});
  start<Second>();
  EXPECT_EQ(must(notes_in<First>(files_, k_earlier)), Notes{"after the rollback"});
  start<Third>();
  EXPECT_THAT(refusal<Second>(), HasSubstr(k_earlier));
  EXPECT_THAT(refusal<First>(), Not(HasSubstr(k_earlier)));
  EXPECT_EQ(files_.paths().size(), 2U);
  EXPECT_EQ(warnings(), 0);
  must(files_.erase(k_path));
  start<Third>();
  EXPECT_THAT(refusal<Second>(), Not(HasSubstr(k_earlier))) << "it is that of a deleted document";
}

TEST_F(DocumentFile, APurgeOrAConversionThatMayDiscardValuesLeavesNoEarlierFile) {
  const std::array<std::function<void()>, 3> discarding{
      [&] { purge<Second>(); }, [&] { start<WithoutNotes>(); },
      [&] {
        const auto steps = Migrations<Second>().then<Second>(std::identity());
        must(Document<Second>::open_evolving(files_, k_path, steps));
      }};
  for (const auto& discard : discarding) {
    std::ignore = files_.erase(k_path);
    save<First>({"secret"});
    start<Second>();
    start<First>(k_earlier);     // opening it writes nothing
    copy(k_earlier, k_earlier);  // and the mark outlasts a copy of the directory
    discard();
    EXPECT_FALSE(has_earlier());
  }
}

TEST_F(DocumentFile, APurgeOrAConversionThatMayDiscardValuesRemovesSavedTails) {
  const std::string folder = std::string(k_path) + ".lost+found";
  const auto save_tail = [&] {
    std::ignore = files_.erase(k_path);
    save<First>({"old"});
    {
      auto document = must(Document<First>::open(files_, k_path));
      must(document.root().set({{std::string(k_note_bytes, '-')}}));
      must(document.root().set({{"secret" + std::string(k_note_bytes, '+')}}));
    }
    base::Bytes bytes = must(files_.get(k_path));
    std::fill_n(&bytes.at(base::as_text(bytes).find("++++")), k_note_bytes, std::byte{0});
    must(files_.put(k_path, bytes));
    must(format().recover(files_, k_path, {}));
    ASSERT_THAT(files_.paths(folder), ::testing::SizeIs(1));
  };
  save_tail();
  start<Second>();
  EXPECT_TRUE(files_.identity_of(folder));
  start<WithoutNotes>();
  EXPECT_FALSE(files_.identity_of(folder));

  save_tail();
  purge<First>();
  EXPECT_FALSE(files_.identity_of(folder));

  save_tail();
  must(files_.put(folder + "/page-2.bin", base::as_bytes("of a salvage")));
  purge<First>();
  EXPECT_THAT(files_.paths(folder), ::testing::ElementsAre(HasSubstr("page-2.bin")));
}

TEST_F(DocumentFile, AnEarlierFileThatIsWrittenToStays) {
  save<First>({"old"});
  start<Second>();
  {
    auto open = must(Document<First>::open(files_, k_earlier));
    purge<Second>();
    ASSERT_TRUE(has_earlier());
    EXPECT_EQ(warnings(), 1);
  }
  for (const bool closes : {false, true}) {
    must(files_.erase(k_path));
    must(files_.erase(k_earlier));
    save<First>({"old"});
    start<Second>();
    {
      auto written = must(Document<First>::open(files_, k_earlier));
      must(written.root().set({{"work"}}));
      must(closes ? written.close() : written.sync());
    }
    start<Third>();
    purge<Third>();
    EXPECT_EQ(must(notes_in<First>(files_, k_earlier)), Notes{"work"});
  }
}

TEST_F(DocumentFile, WithoutHardLinksTheEarlierFileIsACopy) {
  io::SimulatedFileSystem files({.mount = io::Mount::fuse});
  must(must(Document<First>::create(files, k_path, {notes_of(1200)})).close());
  const base::Bytes before = must(files.get(k_path));
  must(Document<Second>::open_evolving(files, k_path));
  EXPECT_EQ(must(files.get(k_earlier)), before);
  must(files.put(std::string(k_earlier) + ".tmp", before));  // as a killed conversion leaves it
  must(must(Document<Second>::open(files, k_path)).purge());
  EXPECT_EQ(files.paths().size(), 1U);
  EXPECT_EQ(warnings(), 0);
  files.limit_space(before.size() * 3 / 2);  // for the converted file alone
  EXPECT_EQ(must(must(Document<Third>::open_evolving(files, k_path)).root().get()).notes,
            notes_of(1200));
  EXPECT_EQ(files.paths().size(), 1U);
  EXPECT_EQ(warnings(), 1);
}

TEST_F(DocumentFile, KeepingTheEarlierFileSurvivesEveryCrashAndFailingCall) {
  save<First>({"old"});
  start<Second>();
  files_.settle();
  const auto run = [](io::SimulatedFileSystem& files, Promises& promises) {
    if (Document<Third>::open_evolving(files, k_path)) {
      promises.acknowledge(1);
    }
  };
  bool must_keep = true;
  const auto check = [&](io::SimulatedFileSystem& files, const Claim& claim) -> std::string {
    const bool is_converted = notes_in<Third>(files).has_value();
    if ((claim.owed() > 0 && !is_converted) ||
        (must_keep && is_converted && !notes_in<Second>(files, k_earlier))) {
      return "the conversion or the earlier file is missing";
    }
    auto document = Document<Third>::open_evolving(files, k_path);
    if (!document || must(document->root().get()).notes != Notes{"old"}) {
      return "the value is lost";
    }
    return document->purge() && files.paths().size() == 1 ? "" : "a purge leaves a file";
  };
  const auto crashes = varve::test::every_crash(files_.image(), run, check, {});
  EXPECT_EQ(crashes.problems, 0U) << crashes.first_problem;
  must_keep = false;
  const auto calls = varve::test::every_call(files_.image(), run, check, {});
  EXPECT_EQ(calls.problems, 0U) << calls.first_problem;
}

TEST_F(DocumentFile, APowerCutAfterAKilledReplacementLosesNoSavedChange) {
  struct Killed {};
  save<First>({"old"});
  const io::simulated::Image image = files_.image();
  std::uint64_t kills = 0;
  for (std::uint64_t nth = 0; kills == nth; ++nth) {
    io::SimulatedFileSystem files(image, {});
    files.settle();
    std::uint64_t syncs = 0;
    files.set_hook([&](const io::Call& call) {
      if (call.kind == io::CallKind::directory_sync && syncs++ == nth) {
        throw Killed();
      }
    });
    try {
      must(must(Document<First>::open(files, k_path)).purge());
    } catch (const Killed&) {
      ++kills;
    }
    files.set_hook({});
    Promises promises(files);
    auto document = must(Document<First>::open(files, k_path));
    must(document.root().set({{"new"}}));
    must(document.close());
    promises.acknowledge(1);
    io::for_each_crash(files.recording(), {}, [&](const io::CrashState& state) {
      const Claim claim{state.marks[0], state.marks[1], !state.is_kill()};
      const bool is_kept = claim.owed() == 0 || notes_in<First>(*state.restart()) == Notes{"new"};
      EXPECT_TRUE(is_kept) << "killed at sync " << nth << ", " << to_text(state.selection);
      return is_kept;
    });
  }
  EXPECT_GT(kills, 0U);
}

TEST(DocumentBehindALink, TheTargetIsConvertedAndPurged) {
  namespace fs = std::filesystem;
  const varve::test::ScratchDirectory directory;
  const fs::path link = directory.path() / "link";
  const fs::path moved = directory.path() / "moved";
  fs::create_directory(moved);
  must(must(Document<First>::create((moved / "target").string(), {{"note"}})).close());
  fs::create_symlink("moved/target", link);
  auto document = must(Document<Second>::open_evolving(link.string()));
  EXPECT_THAT(Document<First>::open_evolving(link.string()).error().message,
              HasSubstr("moved/.target.earlier"));
  must(document.purge());
  must(document.root().set({{"through the link"}}));
  must(document.close());
  EXPECT_TRUE(fs::is_symlink(link));
  EXPECT_FALSE(fs::exists(moved / ".target.earlier"));
  EXPECT_EQ(must(notes_in<Second>(io::posix_file_system(), (moved / "target").string())),
            Notes{"through the link"});
}

}  // namespace
}  // namespace varve::kladde::test::document_files
