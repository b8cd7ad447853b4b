// SPDX-License-Identifier: MIT OR Apache-2.0
// The address that the AWS settings give a bucket. No request is sent.
#include <gtest/gtest.h>

#include "remote/remote_objects.hpp"
#include "tests/support.hpp"

namespace varve::serve {
namespace {

TEST(BucketEndpoint, EachSettingIsFollowedOrRefused) {
  const std::string general = "endpoint_url = https://all.test\n";
  const std::string in_host = "s3 =\n  addressing_style = virtual\n";
  const std::pair<std::string, std::string> table[] = {
      {general + "services = x\n[services x]\ns3 =\n  endpoint_url = https://s3.test",
       "s3.test/logs"},
      {general + "services = x\n[services x]\nsqs =\n  endpoint_url = https://q.test",
       "all.test/logs"},
      {general + "services = absent", "refused"},
      {"s3 =\n  endpoint_url = https://s3.test", "refused"},
      {general + "ignore_configured_endpoint_urls = True", "logs.s3.us-east-1.amazonaws.com"},
      {in_host + general, "logs.all.test"},
      {in_host + "endpoint_url = https://127.0.0.1", "127.0.0.1/logs"},
      {"s3 =\n  addressing_style = path", "s3.us-east-1.amazonaws.com/logs"},
      {"s3 =\n  addressing_style = other", "refused"},
      {"use_fips_endpoint = true\nuse_dualstack_endpoint = true",
       "logs.s3-fips.dualstack.us-east-1.amazonaws.com"},
      {"s3 =\n  use_accelerate_endpoint = true", "logs.s3-accelerate.amazonaws.com"},
      {"use_fips_endpoint = true\ns3 =\n  use_accelerate_endpoint = true", "refused"}};
  const varve::test::ScratchDirectory scratch;
  const std::string config = scratch / "config";
  for (const auto& [settings, expected] : table) {
    varve::test::write_file(config, "[default]\n" + settings);
    const auto access = bucket_access("logs", {}, [&](std::string_view name) {
      return name == "AWS_CONFIG_FILE" ? config : std::string();
    });
    EXPECT_EQ(access ? access->endpoint.archive_url().substr(8) : "refused", expected) << settings;
  }
}

}  // namespace
}  // namespace varve::serve
