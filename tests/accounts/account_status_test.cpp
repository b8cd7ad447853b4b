// SPDX-License-Identifier: MIT OR Apache-2.0
// Which answers may hide an account, and which may show it again.
#include "record/accounts/account_status.hpp"

#include <gtest/gtest.h>

#include "record/accounts/did_resolution.hpp"

namespace varve::serve::test {
namespace {

TEST(AccountStatus, AServerReplacesNoTakedownOfAnother) {
  const ReportedStatus active{"", "https://a"};
  const ReportedStatus deactivated{"deactivated", "https://a"};
  for (const ReportedStatus& status : {active, deactivated}) {
    EXPECT_FALSE((KnownStatuses{"takendown", ""}.are_changed_by(status)));
    EXPECT_FALSE((KnownStatuses{"takendown", "https://b"}.are_changed_by(status)));
    EXPECT_FALSE((KnownStatuses{{}, "", "takendown"}.are_changed_by(status)));
    // The archive may have lost the takedown that its reader has.
    EXPECT_FALSE((KnownStatuses{"", "", "takendown"}.are_changed_by(status)));
    EXPECT_FALSE((KnownStatuses{"deactivated", "", "takendown"}.are_changed_by(status)));
    EXPECT_TRUE((KnownStatuses{k_gone_status, "https://b"}.are_changed_by(status)));
    KnownStatuses own{.read = "takendown"};
    own.add_recorded(ReportedStatus{"takendown", "https://a"}.payload("did:plc:a", 0));
    EXPECT_TRUE(own.are_changed_by(status));
  }
  EXPECT_TRUE((KnownStatuses{"deactivated", ""}.are_changed_by(active)));
  EXPECT_FALSE(KnownStatuses().are_changed_by(active));
  EXPECT_TRUE(KnownStatuses().are_changed_by(deactivated));
}

TEST(AccountStatus, AReaderThatHasMissedAStatusGetsItAgain) {
  const ReportedStatus deactivated{"deactivated", "https://a"};
  EXPECT_TRUE((KnownStatuses{"deactivated", "", ""}.are_changed_by(deactivated)));
  EXPECT_FALSE((KnownStatuses{"deactivated", "", "deactivated"}.are_changed_by(deactivated)));
  EXPECT_FALSE((KnownStatuses{"deactivated", ""}.are_changed_by(deactivated)));
}

TEST(AccountStatus, ADirectoryMustKnowAnotherAccountAfterItsRefusal) {
  AccountOptions options;
  options.plc = "https://plc.invalid";
  RemoteAnswer unknown;
  unknown.status = 404;
  RemoteAnswer other;
  other.status = 200;
  other.body = R"({"id":"did:plc:b"})";
  ResolvedDids resolved;
  const std::string did = "did:plc:a";
  DidResolution resolution(options, resolved, did);
  EXPECT_FALSE(resolution.take(unknown));

  resolved.add("did:plc:b");
  for (const bool knows_other : {true, false}) {
    EXPECT_EQ(resolution.take(unknown).value(), DidResolution::Outcome::asks_again);
    EXPECT_EQ(resolution.question().value().target, "/did:plc:b");
    const auto outcome = resolution.take(knows_other ? other : unknown);
    EXPECT_EQ(outcome && *outcome == DidResolution::Outcome::absent, knows_other);
  }
}

}  // namespace
}  // namespace varve::serve::test
