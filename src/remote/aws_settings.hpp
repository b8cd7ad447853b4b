// SPDX-License-Identifier: MIT OR Apache-2.0
// The settings that AWS's own tools read: environment variables first, then a profile.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "varve/result.hpp"

namespace varve::serve {

struct AwsCredentials {
  std::string key_id;  // empty for anonymous requests
  std::string secret;
  std::string token;
  std::optional<std::int64_t> expires_us;
};

struct AwsSettings {
  std::string region;
  std::string endpoint_url;  // empty for AWS itself
  std::string ca_file;
  std::optional<unsigned> attempts;  // of one request
  AwsCredentials credentials;
  std::string credential_process;  // if set, it supplies the credentials
  std::string profile;             // empty for the default
  // The credentials are those of a default profile that no variable named.
  bool unasked = false;
  std::string why_unsigned;      // with a remedy; applies if there are no credentials
  std::string addressing_style;  // "path", "virtual", or "auto"
  bool fips = false;             // these three choose among the hosts of AWS itself
  bool dualstack = false;
  bool accelerate = false;
};

// Returns the value of an environment variable; empty if it is unset.
using VariableLookup = std::function<std::string(const char*)>;

// Errors: invalid_argument for a malformed value, or a named profile that is absent or needs a
// sign-in.
Result<AwsSettings> read_aws_settings(const VariableLookup& variable);

// Runs the command with the shell and parses what it prints. Errors carry EACCES and never quote
// that output.
Result<AwsCredentials> run_credential_process(const std::string& command);

// Letters, digits and dashes, so that a region from a reply cannot change the rest of a host name.
bool is_region_name(std::string_view text);

}  // namespace varve::serve
