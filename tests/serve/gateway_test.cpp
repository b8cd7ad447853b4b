// SPDX-License-Identifier: MIT OR Apache-2.0
// The gateway's central rules. tests/queue/test_http.py tests the protocol on the program.
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>

#include "gateway/job_routes.hpp"
#include "gateway/refusals.hpp"
#include "tay/queue/server/job_wire.hpp"
#include "tests/support.hpp"
#include "varve/tay.hpp"

namespace varve::gateway {
namespace {

TEST(GatewayScreen, RefusesWhatAWebPageCanSend) {
  const auto status_with = [](const std::string& name, const std::string& value) {
    serve::HttpRequest request;
    request.headers.emplace(name, value);
    return screen_request(request).value_or(serve::HttpResponse()).status;
  };
  EXPECT_EQ(status_with("Host", "localhost:8080"), 200);
  EXPECT_EQ(status_with("Host", "site.example:8080"), 421);
  EXPECT_EQ(status_with("Origin", "null"), 403);
  EXPECT_EQ(status_with("Content-Length", "2"), 415);
}

class GatewayRoutes : public testing::Test {
 protected:
  void SetUp() override {
    const std::string directory = scratch_.path().string();
    store_ = tay::JobStore::open_or_create(io::posix_file_system(), directory + "/jobs").value();
    tay::ListenOptions options;
    options.socket_path = directory + "/socket";
    client_.set_path(store_->listen(options).value());
  }

  serve::HttpResponse post(const std::string& path, std::string body = "") {
    serve::HttpRequest request;
    request.method = "POST";
    request.path = path;
    request.body = std::move(body);
    request.headers.emplace("Authorization", "Bearer " + token_);
    return routes_.answer(request);
  }

  static std::string text_of(const serve::HttpResponse& answer) {
    return std::get<std::string>(answer.body.at(0));
  }

  const varve::test::ScratchDirectory scratch_;
  std::unique_ptr<tay::JobStore> store_;
  JobSocketClient client_;
  JobRoutes routes_{client_, 1, [](std::string_view) {}};
  std::string token_;
};

TEST_F(GatewayRoutes, ARunThatHasEndedIsNotStartedAgain) {
  const auto registered = post("/workers", R"({"runtime_id":"w","tasks":["add"],"capacity":1})");
  token_ = tay::MapFields(tay::decode_wire_value(text_of(registered))->value).text("worker_token");
  ASSERT_EQ(post("/jobs", R"({"task":"add"})").status, 201);
  const std::string run = text_of(post("/queues/default/claim"));
  EXPECT_EQ(post("/workers/started", run).status, 200);
  EXPECT_EQ(post("/workers/complete", R"({"outcome":"success",)" + run.substr(1)).status, 200);
  EXPECT_EQ(post("/workers/started", run).status, 409);
}

TEST_F(GatewayRoutes, AWorkerIsToldToRegisterOnlyWhileItCould) {
  EXPECT_EQ(post("/queues/default/claim").status, 401);
  store_.reset();
  EXPECT_EQ(post("/queues/default/claim").status, 0);
}

}  // namespace
}  // namespace varve::gateway
