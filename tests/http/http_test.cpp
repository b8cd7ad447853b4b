// SPDX-License-Identifier: MIT OR Apache-2.0
#include "http/http.hpp"

#include <gtest/gtest.h>

#include "http/http_date.hpp"

namespace varve::serve {
namespace {

TEST(Http, HeaderNamesAreFoundInAnyCase) {
  HttpRequest request;
  request.headers.emplace("If-None-Match", "\"a\"");
  ASSERT_NE(request.header("if-none-match"), nullptr);
  EXPECT_EQ(*request.header("IF-NONE-MATCH"), "\"a\"");
  EXPECT_EQ(request.header("If-None-Matc"), nullptr);
}

TEST(Http, TheFirstOfRepeatedParametersIsGiven) {
  HttpRequest request;
  request.parameters.emplace("kinds", "commit");
  request.parameters.emplace("kinds", "sync");
  ASSERT_NE(request.parameter("kinds"), nullptr);
  EXPECT_EQ(*request.parameter("kinds"), "commit");
  EXPECT_EQ(request.parameter("dids"), nullptr);
}

TEST(Http, DatesAreReadInTheirOneFormOnly) {
  EXPECT_EQ(parse_http_date("Sun, 06 Nov 1994 08:49:37 GMT"), std::time_t{784'111'777});
  for (const char* other : {"Mon, 06 Nov 1994 08:49:37 GMT", "Sun, 6 Nov 1994 08:49:37 GMT",
                            "Sun,  06 Nov 1994 08:49:37 GMT", "Sun, 31 Feb 1994 08:49:37 GMT",
                            "Sunday, 06-Nov-94 08:49:37 GMT", "Sun, 06 Nov 1994 08:49:37", ""}) {
    EXPECT_EQ(parse_http_date(other), std::nullopt) << other;
  }
}

}  // namespace
}  // namespace varve::serve
