// SPDX-License-Identifier: MIT OR Apache-2.0
// Stores whose files a server offers as they are: objects in an S3 bucket, or one file at a plain
// or presigned http(s) address.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "remote/aws_settings.hpp"
#include "remote/remote_source.hpp"

namespace varve::serve {

// Where a bucket is and how requests to it are signed.
struct BucketAccess {
  RemoteAddress endpoint;  // its base path includes the bucket, unless the host name does
  RemoteOptions options;
};

// Applies the standard AWS variables and profiles. Without a key, requests are anonymous. Errors:
// invalid_argument for a bad bucket name, variable or profile.
Result<BucketAccess> bucket_access(const std::string& bucket, RemoteOptions options,
                                   const VariableLookup& variable);

// One page of ListObjectsV2.
struct ObjectPage {
  struct Object {
    std::string key;
    std::uint64_t size_bytes = 0;
  };
  std::vector<Object> objects;
  std::vector<std::string> prefixes;
  std::string token;  // of the next page; empty on the last one
};
Result<ObjectPage> parse_object_page(std::string_view xml);

// The bucket of s3://BUCKET/PREFIX, or the one file at an http(s) address. The API key is sent only
// to an address without a query whose server asks for one.
Result<std::shared_ptr<RemoteSource>> connect_objects(const std::string& url,
                                                      RemoteOptions options);

}  // namespace varve::serve
