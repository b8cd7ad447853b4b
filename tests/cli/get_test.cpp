// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve get` of what cannot be found.
#include <gmock/gmock.h>

#include "tests/cli/fixture_faces.hpp"

namespace varve::test {
namespace {

using testing::HasSubstr;

// "Nothing there" is only true of a store that could be read whole.
TEST(Get, ARecordInAHurtBlockIsNotCalledMissing) {
  const auto get = [](const char* fixture, const char* key) {
    return run_real({"get", shared_path(fixture).string(), key});
  };
  const RunResult hurt = get("fixtures/jss/invalid/block_bit_flipped.jss", "7");
  EXPECT_EQ(hurt.exit_code, 2);
  EXPECT_THAT(hurt.err,
              HasSubstr("in the readable part of the store; some of the store cannot be read"));
  EXPECT_EQ(get("fixtures/jss/active_torn_body.jss", "999999").exit_code, 1);
  const RunResult missing = get("fixtures/jss/one_event.jss", "999999");
  EXPECT_EQ(missing.exit_code, 64);
  EXPECT_THAT(missing.err, testing::Not(HasSubstr("cannot be read")));
}

}  // namespace
}  // namespace varve::test
