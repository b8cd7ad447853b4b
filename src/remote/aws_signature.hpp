// SPDX-License-Identifier: MIT OR Apache-2.0
// AWS Signature Version 4 for S3 requests without a body. libcurl has a signer too, but several of
// its releases sign queries or ports wrongly.
#pragma once

#include <cstdint>
#include <string_view>

#include "remote/remote_http.hpp"

namespace varve::serve {

// Returns `headers`, all of which are signed, with Host, the date, the payload hash and
// Authorization added. The path and query of `url` must be percent-encoded as they are sent.
HeaderMap sign_s3_request(const AwsSigner& signer, std::string_view method, std::string_view url,
                          HeaderMap headers, std::int64_t unix_seconds);

}  // namespace varve::serve
