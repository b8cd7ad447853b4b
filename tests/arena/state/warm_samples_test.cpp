// SPDX-License-Identifier: MIT OR Apache-2.0
// Stores that Warm 0.9 wrote, compared with its own reports of them, and the files that it adds.
#include "arena/state/checkpoint.hpp"
#include "arena/state/fold.hpp"
#include "tests/arena/compaction_support.hpp"
#include "tests/support.hpp"
#include "varve/salvage.hpp"

namespace varve::arena::test {
namespace {

namespace fs = std::filesystem;

class WarmSamples : public ::testing::Test {
 protected:
  void SetUp() override { VARVE_REQUIRE_SHARED(); }

  static fs::path sample(const std::string& name) {
    return varve::test::shared_path("samples/arena") / name;
  }
  std::string copy_of(const std::string& name) {
    return varve::test::copy_tree(sample(name), scratch_ / name);
  }
  static std::string engine_report(const std::string& name) {
    std::string compact;
    append_compact(compact, varve::test::read_file(sample(name + ".engine.json")));
    return compact;
  }

  LiveState state_at(const std::string& path, const OpenOptions& options = {}) {
    const auto view = open_view(files_, path, options);
    EXPECT_EQ(verify(*view).words(Severity::warning), "");
    LiveState state;
    FindingList findings;
    EXPECT_EQ(fold_log(view->map(), view->payloads(), {}, state, findings).value(), Verdict::clean);
    return state;
  }

  // The store in the form of engine_report().
  std::string report_of(const std::string& path) {
    const LiveState state = state_at(path);
    Json documents = Json::object();
    for (const auto& [id, document] : state.documents) {
      const std::string text(chunks_of(document.chunks).at(0).value(ChunkField::text));
      documents.set(id, Json::object()
                            .set("metadata", Json::raw(document.metadata))
                            .set("text", Json::raw(text)));
    }
    return Json::object()
        .set("bookmark", state.bookmark ? Json(*state.bookmark) : Json())
        .set("documents", std::move(documents))
        .text();
  }

  static bool has_image(const std::string& path) {
    return std::ranges::any_of(fs::recursive_directory_iterator(path), [](const auto& entry) {
      return entry.path().filename().string().starts_with("seg_documents");
    });
  }

  void compact(const std::string& path) {
    const auto done = format().compact(files_, path, {});
    ASSERT_TRUE(done) << done.error().text();
    EXPECT_EQ(done->detail.find("warning"), nullptr);
  }

  io::FileSystem& files_ = io::posix_file_system();
  varve::test::ScratchDirectory scratch_;
};

TEST_F(WarmSamples, EqualTheEnginesReportsAlsoAfterASalvageAndACompaction) {
  for (const std::string name : {"warm090-bookmark", "warm090-image"}) {
    SCOPED_TRACE(name);
    const std::string path = copy_of(name);
    EXPECT_EQ(report_of(path), engine_report(name));

    SalvageRequest request;
    request.target = scratch_ / (name + "-salvaged");
    FindingList findings;
    ASSERT_TRUE(format().salvage(files_, path, request, findings));
    EXPECT_EQ(report_of(request.target), engine_report(name));
    EXPECT_FALSE(has_image(request.target));

    compact(path);
    EXPECT_EQ(report_of(path), engine_report(name));
    EXPECT_FALSE(has_image(path));
    const fs::path arena = fs::path(path) / k_arena_directory;
    const fs::path live = arena / varve::test::read_file(arena / k_pointer_name);
    EXPECT_TRUE(varve::test::read_file(live / k_manifest_name).contains("derived_tables"));
  }
}

TEST_F(WarmSamples, ACompactionRemovesTheImagesOfTheGenerationAndOfTheArena) {
  const std::string path = copy_of("warm090-image");
  compact(path);
  const fs::path arena = fs::path(path) / k_arena_directory;
  for (const fs::path& directory :
       {arena, arena / varve::test::read_file(arena / k_pointer_name)}) {
    varve::test::write_file(directory / "seg_documents.a.bin", "forgotten");
    varve::test::write_file(directory / "seg_documents.meta.bin", "{}");
  }
  WriteRequest dry_run;
  dry_run.dry_run = true;
  const WriteReport planned = format().compact(files_, path, dry_run).value();
  EXPECT_EQ(
      std::ranges::count_if(planned.actions,
                            [](const auto& one) { return one.file.contains("seg_documents"); }),
      4);
  EXPECT_TRUE(has_image(path));
  compact(path);
  EXPECT_FALSE(has_image(path));
}

// An image has the layout of a checkpoint of version 4, here with derived tables.
TEST_F(WarmSamples, TheImageDecodesToTheDocumentsOfItsFrames) {
  const std::string file =
      varve::test::read_file(sample("warm090-image") / "vectors_data.bin/seg_documents.b.bin");
  const auto image = decode_checkpoint({base::as_bytes(file).begin(), base::as_bytes(file).end()},
                                       k_arena_directory, {});
  ASSERT_TRUE(image) << image.error().text();
  EXPECT_EQ(image->sections.size(), 13U);
  LiveState imaged;
  const auto summary = read_checkpoint_documents(
      *image, {}, 1 << 20, [&](const Mutation& document) { imaged.apply(document); });
  ASSERT_TRUE(summary) << summary.error().text();
  EXPECT_FALSE(summary->terms_fault) << summary->terms_fault->text();
  EXPECT_EQ(imaged.documents.erase("pin"), 1U);
  ASSERT_EQ(imaged.documents.size(), 3U);
  const LiveState logged = state_at(sample("warm090-image"));
  for (const auto& [id, document] : imaged.documents) {
    const Chunk ours = chunks_of(document.chunks).at(0);
    const Chunk theirs = chunks_of(logged.documents.at(id).chunks).at(0);
    for (const ChunkField field : {ChunkField::text, ChunkField::terms, ChunkField::word_count}) {
      EXPECT_EQ(ours.value(field), theirs.value(field)) << id;
    }
  }
}

TEST_F(WarmSamples, TenantsWithKeysElsewhereEqualTheEnginesReport) {
  const fs::path server = sample("warm090-keys-outside");
  Json tenants = Json::object();
  for (const auto& [name, directory] :
       {std::pair("north", "6e6f727468"), std::pair("south", "736f757468")}) {
    OpenOptions options;
    options.options["key-file"] = server / "keys" / (directory + std::string(".key"));
    Json documents = Json::object();
    for (const auto& [id, document] :
         state_at(server / "data/tenants" / directory, options).documents) {
      documents.set(id, Json::raw(document.metadata));
    }
    tenants.set(name, std::move(documents));
  }
  EXPECT_EQ(Json::object().set("tenants", std::move(tenants)).text(),
            engine_report("warm090-keys-outside"));
}

TEST_F(WarmSamples, FramesAreVerifiedWithoutTheKey) {
  const std::string tenant = copy_of("warm090-keys-outside") + "/data/tenants/6e6f727468";
  EXPECT_EQ(verify(files_, tenant).words(Severity::warning), "key-missing");
  EXPECT_EQ(verify(files_, tenant).report.verdict, Verdict::unknown);
  const std::string segment = tenant + "/vectors_data.bin/seg_0.bin";
  varve::test::write_file(segment, flipped(varve::test::read_file(segment), 40, 1));
  EXPECT_EQ(verify(files_, tenant).words(Severity::warning), "key-missing crc@0");
}

}  // namespace
}  // namespace varve::arena::test
