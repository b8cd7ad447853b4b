// SPDX-License-Identifier: MIT OR Apache-2.0
// The small files of a store and the names in it: what is taken, and what is refused as what.
#include "arena/codec/manifest.hpp"

#include <gtest/gtest.h>

namespace varve::arena {
namespace {

std::string schema_outcome(const std::string& members) {
  const auto schema = parse_schema("{" + members + "}");
  return schema ? "schema " + std::to_string(schema->version) : schema.error().reason;
}

TEST(ArenaSchema, RefusesWhatItDoesNotKnowAndWhatCannotBe) {
  const std::string rest = R"(,"encrypted":false,"meaning_enabled":true)";
  EXPECT_EQ(schema_outcome(R"("version":2,"dimensions":4096)" + rest), "schema 2");
  EXPECT_EQ(schema_outcome(R"("version":5,"dimensions":1000000)" + rest), "schema 5");
  EXPECT_EQ(schema_outcome(R"("version":1,"dimensions":4096)" + rest), "unsupported-schema");
  EXPECT_EQ(schema_outcome(R"("version":8,"dimensions":4096)" + rest), "unsupported-schema");
  EXPECT_EQ(schema_outcome(R"("version":2)" + rest), "schema-mismatch");
  EXPECT_EQ(schema_outcome(R"("version":2,"dimensions":0)" + rest), "schema-mismatch");
  EXPECT_EQ(schema_outcome(R"("version":2,"dimensions":1000001)" + rest), "schema-mismatch");
  EXPECT_EQ(schema_outcome(R"("version":2,"dimensions":4096)"), "schema-mismatch");
}

TEST(ArenaSchema, OnlyTheOldestMustSayWhetherMeaningIsEnabled) {
  const std::string rest = R"(,"dimensions":4096,"encrypted":false)";
  EXPECT_EQ(schema_outcome(R"("version":2)" + rest), "schema-mismatch");
  EXPECT_EQ(schema_outcome(R"("version":3)" + rest), "schema 3");
}

// Small segments for tests are those of one version; another version keeps its own.
TEST(ArenaManifest, AGeometryReplacesThatOfItsVersionOnly) {
  const Geometry small{4, 2048, 512};
  EXPECT_TRUE(parse_manifest(manifest_text({4, 2048}), small));
  EXPECT_TRUE(parse_manifest(manifest_text({3, k_step_bytes}), small));
  EXPECT_EQ(parse_manifest(manifest_text({3, 2048}), small).error().reason,
            "segment-size-mismatch");
}

TEST(ArenaNames, OfGenerations) {
  for (const char* name : {"gen-4711-1790000000000000000", "gen-", "gen-Az09-aZ"}) {
    EXPECT_TRUE(valid_generation_name(name)) << name;
  }
  for (const char* name :
       {"gen", "old-1", "gen-1.2", "gen-1/2", "gen-1:2", "gen-[", "gen-{", "gen-_", "gen-1\n"}) {
    EXPECT_FALSE(valid_generation_name(name)) << name;
  }
}

TEST(ArenaNames, OfSegments) {
  EXPECT_EQ(segment_number("seg_0.bin"), 0U);
  EXPECT_EQ(segment_number("seg_4294967295.bin"), 4294967295U);
  for (const char* name : {"seg_4294967296.bin", "seg_.bin", "seg_01.bin", "seg_1x.bin",
                           "seg_x.bin", "seg_1.bin.crc32", "gen_1.bin"}) {
    EXPECT_FALSE(segment_number(name)) << name;
  }
}

}  // namespace
}  // namespace varve::arena
