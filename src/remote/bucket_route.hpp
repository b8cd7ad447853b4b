// SPDX-License-Identifier: MIT OR Apache-2.0
// Where the requests for one bucket go and how they are signed. Both change over time: the server
// names the bucket's region, and temporary credentials expire.
#pragma once

#include <memory>
#include <mutex>
#include <string>

#include "remote/aws_settings.hpp"
#include "remote/remote_http.hpp"

namespace varve::serve {

// Thread-safe.
class BucketRoute {
 public:
  // Errors: invalid_argument for a bad bucket name or endpoint.
  static Result<std::shared_ptr<BucketRoute>> create(std::string bucket, AwsSettings settings);

  // The current address. Its base path includes the bucket, unless the host name does; only its
  // origin ever changes.
  RemoteAddress endpoint() const;
  // Sets the signer and the token of `options`. Runs the credential process when that is due.
  Result<void> sign(RemoteOptions& options);
  // True if the reply refuses a request because the bucket is in another region; later requests go
  // there.
  bool follow_region(const RemoteAnswer& answer);
  // Whether a request that fails with these credentials may be repeated without: a public bucket
  // must stay readable beside a stale default profile.
  bool may_be_anonymous() const { return unasked_; }
  // Why requests are not signed, and what to do about it; empty if they are.
  std::string why_unsigned() const;

 private:
  BucketRoute(std::string bucket, AwsSettings settings);
  Result<RemoteAddress> address_in(const std::string& region) const;

  const std::string bucket_;
  const bool unasked_;
  mutable std::mutex mutex_;
  AwsSettings settings_;          // guarded by mutex_
  RemoteAddress endpoint_;        // guarded by mutex_
  std::int64_t renew_at_us_ = 0;  // guarded by mutex_; when the credential process is due
};

}  // namespace varve::serve
