// SPDX-License-Identifier: MIT OR Apache-2.0
// The stand-in for a format, in a table of its own. tests/products runs the programs that have one.
#include "absent/absent_format.hpp"

#include <gtest/gtest.h>

#include <array>

#include "store/open.hpp"
#include "store/output_place.hpp"
#include "tay/detect.hpp"
#include "tests/backup/backed_up_store.hpp"

namespace varve::test {
namespace {

TEST(AbsentFormat, RecognisesAndProtectsAStoreThatItCannotOpen) {
  BackedUpStore queue("tay2");
  const absent::AbsentFormat stand_in("tay", tay::detect_store,
                                      {.missing_product = "queue", .owns_directory = true});
  const std::array<const Format*, 1> table = {&stand_in};
  const std::string path = BackedUpStore::k_path;

  EXPECT_EQ(done(store::locate(table, queue.disk, path)).confidence, Confidence::by_content);
  EXPECT_FALSE(store::keep_out_of_stores(table, queue.disk, path + "/inner"));
  const auto view = stand_in.open(queue.disk, path, {});
  ASSERT_FALSE(view);
  EXPECT_EQ(view.error().code, ErrorCode::unsupported);
  EXPECT_EQ(view.error().reason, "missing-product");
}

}  // namespace
}  // namespace varve::test
