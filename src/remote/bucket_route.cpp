// SPDX-License-Identifier: MIT OR Apache-2.0
#include "remote/bucket_route.hpp"

#include <algorithm>
#include <limits>
#include <map>
#include <utility>

#include "io/per_process.hpp"
#include "remote/remote_xml.hpp"
#include "varve/file_system.hpp"

namespace varve::serve {

namespace {

// Credentials are renewed this long before they expire, or halfway if they last less than twice
// as long.
constexpr std::int64_t k_renewal_margin_us = std::int64_t{300} * 1'000'000;
// Stores that are opened within this time share one run of a credential process, which may be slow
// or ask the user something. A failure is shared briefly.
constexpr std::int64_t k_sharing_us = std::int64_t{600} * 1'000'000;
constexpr std::int64_t k_sharing_failure_us = 1'000'000;

struct ProcessRun {
  Result<AwsCredentials> outcome;
  std::int64_t renew_at_us = 0;
  std::int64_t shared_until_us = 0;
};

ProcessRun shared_process_run(const AwsSettings& settings) {
  struct Runs {
    std::mutex mutex;                                                  // guards latest
    std::map<std::pair<std::string, std::string>, ProcessRun> latest;  // by profile and command
  };
  // Never destroyed, since other threads may read while the program exits.
  static const auto* const all = new io::PerProcess<Runs>();
  Runs& runs = all->get();
  const std::scoped_lock lock(runs.mutex);
  ProcessRun& run = runs.latest[{settings.profile, settings.credential_process}];
  if (io::system_environment().now_us() >= run.shared_until_us) {
    run.outcome = run_credential_process(settings.credential_process);
    const std::int64_t now = io::system_environment().now_us();
    const std::int64_t end = run.outcome.value_or(AwsCredentials())
                                 .expires_us.value_or(std::numeric_limits<std::int64_t>::max());
    run.renew_at_us = end - std::min(k_renewal_margin_us, (end - now) / 2);
    run.shared_until_us =
        std::min(run.renew_at_us, now + (run.outcome ? k_sharing_us : k_sharing_failure_us));
  }
  return run;
}

}  // namespace

BucketRoute::BucketRoute(std::string bucket, AwsSettings settings)
    : bucket_(std::move(bucket)), unasked_(settings.unasked), settings_(std::move(settings)) {}

Result<std::shared_ptr<BucketRoute>> BucketRoute::create(std::string bucket, AwsSettings settings) {
  if (bucket.empty() || encode_in_query(bucket) != bucket || bucket.starts_with('.')) {
    return fail(ErrorCode::invalid_argument, "usage",
                "the bucket name is invalid; use s3://BUCKET/PREFIX");
  }
  std::shared_ptr<BucketRoute> route(new BucketRoute(std::move(bucket), std::move(settings)));
  VARVE_ASSIGN(route->endpoint_, route->address_in(route->settings_.region));
  return route;
}

Result<RemoteAddress> BucketRoute::address_in(const std::string& region) const {
  std::string url = settings_.endpoint_url;
  const std::size_t host = url.contains("://") ? url.find("://") + 3 : 0;
  const std::string name = url.substr(host, url.find_first_of(":/", host) - host);
  const bool is_named =
      !name.starts_with('[') && name.find_first_not_of("0123456789.") != name.npos;
  // Wildcard certificates cover one label of a host name.
  const bool in_host = (url.empty() ? settings_.addressing_style != "path"
                                    : settings_.addressing_style == "virtual" && is_named) &&
                       bucket_.find_first_of("._~") == bucket_.npos &&
                       std::ranges::all_of(bucket_, [](char c) { return c == ascii_lower(c); });
  const std::string label = in_host ? bucket_ + "." : "";
  if (!url.empty()) {
    url.insert(host, label);
  } else if (settings_.accelerate && (settings_.fips || !in_host)) {
    return fail(ErrorCode::invalid_argument, "usage",
                "use_accelerate_endpoint cannot be combined with FIPS, path addressing or a dot in "
                "the bucket name");
  } else {
    url = "https://" + label + (settings_.accelerate ? "s3-accelerate" : "s3") +
          (settings_.fips ? "-fips" : "") + (settings_.dualstack ? ".dualstack" : "") +
          (settings_.accelerate ? "" : "." + region) + ".amazonaws.com" +
          (region.starts_with("cn-") ? ".cn" : "");
  }
  auto address = RemoteAddress::parse(url);
  if (!address) {
    return fail(ErrorCode::invalid_argument, "usage",
                "AWS_ENDPOINT_URL must be http(s)://HOST[:PORT][/PATH]");
  }
  address->base_path += in_host ? "" : "/" + bucket_;
  return address;
}

RemoteAddress BucketRoute::endpoint() const {
  const std::scoped_lock lock(mutex_);
  return endpoint_;
}

std::string BucketRoute::why_unsigned() const {
  const std::scoped_lock lock(mutex_);
  return settings_.credentials.key_id.empty() ? settings_.why_unsigned : std::string();
}

Result<void> BucketRoute::sign(RemoteOptions& options) {
  const std::scoped_lock lock(mutex_);
  AwsCredentials& credentials = settings_.credentials;
  const std::int64_t now = io::system_environment().now_us();
  if (!settings_.credential_process.empty() && now >= renew_at_us_) {
    const ProcessRun run = shared_process_run(settings_);
    if (!run.outcome && !unasked_) {
      return std::unexpected(run.outcome.error());
    }
    if (!run.outcome) {
      settings_.why_unsigned = run.outcome.error().message;
    }
    credentials = run.outcome.value_or(AwsCredentials());
    renew_at_us_ = run.renew_at_us;
  }
  if (!credentials.key_id.empty()) {
    options.signer = AwsSigner{settings_.region, credentials.key_id, credentials.secret};
    if (!credentials.token.empty()) {
      options.secret_headers.emplace("x-amz-security-token", credentials.token);
    }
  }
  return {};
}

bool BucketRoute::follow_region(const RemoteAnswer& answer) {
  // After a redirect of its own, which drops the signature, the bucket answers 403.
  if (answer.status != 301 && answer.status != 307 && answer.status != 400 &&
      !(answer.status == 403 && answer.redirected)) {
    return false;
  }
  std::string region = answer.text_of("x-amz-bucket-region");
  region = region.empty() ? xml_text(answer.body, "Region").value_or("") : region;
  if (!is_region_name(region)) {
    return false;
  }
  const std::scoped_lock lock(mutex_);
  auto address = address_in(region);
  if (!address) {
    return false;
  }
  endpoint_ = *std::move(address);
  settings_.region = std::move(region);
  return true;
}

}  // namespace varve::serve
