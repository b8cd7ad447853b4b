// SPDX-License-Identifier: MIT OR Apache-2.0
#include "remote/aws_settings.hpp"

#include <simdjson.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <map>
#include <utility>

#include "base/format.hpp"
#include "base/json/json_parsed.hpp"
#include "base/time_text.hpp"
#include "base/whole_number.hpp"
#include "io/text/text_file.hpp"
#include "remote/remote_http.hpp"

namespace varve::serve {

namespace {

constexpr std::size_t k_max_aws_file_bytes = std::size_t{4} << 20;
constexpr std::size_t k_max_process_output_bytes = std::size_t{64} << 10;

// Where a profile keeps the S3 endpoint of its services section. No key of a file has a colon.
constexpr const char* k_service_endpoint = "services:s3";

using AwsProfile = std::map<std::string, std::string>;

std::unexpected<Error> bad_aws_setting(std::string why) {
  return fail(ErrorCode::invalid_argument, "usage", std::move(why));
}

// Empty if the file cannot be read, as for AWS's tools.
std::string aws_file_text(const std::string& path) {
  return io::read_text_file(io::posix_file_system(), path, k_max_aws_file_bytes).value_or("");
}

// Adds the keys of the section with the heading `prefix` `name`; false if there is none. A
// configuration file may omit the prefix for the default profile.
bool read_section(std::string_view text, std::string_view prefix, const std::string& name,
                  AwsProfile& profile) {
  const auto is_name = [&](std::string_view word) {
    word = without_blanks(word);
    return word == name || word == '"' + name + '"' || word == '\'' + name + '\'';
  };
  bool found = false;
  bool inside = false;
  std::string parent;  // indented lines after `parent =` become "parent.key"
  std::ptrdiff_t parent_indent = 0;
  while (!text.empty()) {
    const std::string_view raw = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(raw.size() + 1, text.size()));
    const std::string_view line = without_blanks(raw);
    const std::size_t equals = line.find_first_of("=:");
    if (line.starts_with('[')) {
      const std::string_view heading = without_blanks(line.substr(1, line.find(']') - 1));
      inside = (heading.starts_with(prefix) && is_name(heading.substr(prefix.size()))) ||
               (prefix == "profile " && name == "default" && heading == name);
      found = found || inside;
      parent.clear();
    } else if (inside && equals != line.npos && line[0] != '#' && line[0] != ';') {
      std::string key(without_blanks(line.substr(0, equals)));
      std::ranges::transform(key, key.begin(), ascii_lower);
      const std::string_view value = without_blanks(line.substr(equals + 1));
      const auto indent = line.data() - raw.data();
      if (!parent.empty() && indent > parent_indent) {
        profile[parent + '.' + key] = value;
      } else {
        profile[key] = value;
        parent = value.empty() ? key : "";
        parent_indent = indent;
      }
    }
  }
  return found;
}

Result<AwsProfile> read_profile(const VariableLookup& variable, const std::string& named) {
  const std::string home = variable("HOME");
  const auto path_of = [&](const char* name, const char* usual) {
    const std::string path = variable(name);
    return path.empty() ? usual : path;
  };
  const auto text_of = [&](const std::string& path) {
    if (path.starts_with("~/")) {
      return home.empty() ? std::string() : aws_file_text(home + path.substr(1));
    }
    return aws_file_text(path);
  };
  const std::string config = path_of("AWS_CONFIG_FILE", "~/.aws/config");
  const std::string keys = path_of("AWS_SHARED_CREDENTIALS_FILE", "~/.aws/credentials");
  const std::string name = named.empty() ? "default" : named;
  AwsProfile profile;
  const bool configured = read_section(text_of(config), "profile ", name, profile);
  const bool has_keys = read_section(text_of(keys), "", name, profile);
  if (!configured && !has_keys && name != "default") {
    return bad_aws_setting(
        base::format("AWS_PROFILE names '{}', which is in neither {} nor {}", name, config, keys));
  }
  if (AwsProfile services;
      !profile["services"].empty() &&
      read_section(text_of(config), "services ", profile["services"], services)) {
    profile[k_service_endpoint] = services["s3.endpoint_url"];
  }
  return profile;
}

std::string first_of(std::initializer_list<std::string> values) {
  const auto* const given = std::ranges::find_if_not(values, &std::string::empty);
  return given == values.end() ? std::string() : *given;
}

// In the order of precedence that AWS documents.
Result<void> read_endpoint(const VariableLookup& variable, AwsProfile& profile, AwsSettings& out) {
  const auto is_on = [](std::initializer_list<std::string> values) {
    return std::ranges::equal(first_of(values), std::string_view("true"), {}, ascii_lower);
  };
  if (!is_on({variable("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS"),
              profile["ignore_configured_endpoint_urls"]})) {
    const std::string given =
        first_of({variable("AWS_ENDPOINT_URL_S3"), variable("AWS_ENDPOINT_URL")});
    if (given.empty() && !profile["services"].empty() && !profile.contains(k_service_endpoint)) {
      return bad_aws_setting(
          base::format("the AWS profile names the section [services {}], which does not exist",
                       profile["services"]));
    }
    out.endpoint_url = first_of({given, profile[k_service_endpoint], profile["endpoint_url"]});
    if (out.endpoint_url.empty() && !profile["s3.endpoint_url"].empty()) {
      return bad_aws_setting(
          "the AWS profile has endpoint_url under `s3 =`; move it to the profile "
          "itself or to a services section");
    }
  }
  out.fips = is_on({variable("AWS_USE_FIPS_ENDPOINT"), profile["use_fips_endpoint"]});
  out.dualstack = is_on({variable("AWS_USE_DUALSTACK_ENDPOINT"),
                         profile["s3.use_dualstack_endpoint"], profile["use_dualstack_endpoint"]});
  out.accelerate = is_on({profile["s3.use_accelerate_endpoint"]});
  out.addressing_style = first_of({profile["s3.addressing_style"], "auto"});
  if (out.addressing_style != "auto" && out.addressing_style != "path" &&
      out.addressing_style != "virtual") {
    return bad_aws_setting("the addressing_style of the AWS profile must be auto, path or virtual");
  }
  return {};
}

std::string why_no_credentials(const VariableLookup& variable) {
  const std::string remedy =
      "run `eval \"$(aws configure export-credentials --format env)\"` first";
  for (const char* name : {"AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_CONTAINER_CREDENTIALS_FULL_URI",
                           "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"}) {
    if (!variable(name).empty()) {
      return base::format("Varve does not fetch credentials for {}; {}", name, remedy);
    }
  }
  return "no credentials were found; set AWS_PROFILE, or AWS_ACCESS_KEY_ID and "
         "AWS_SECRET_ACCESS_KEY; for the role of an instance, " +
         remedy;
}

Result<void> check_credentials(const AwsCredentials& credentials) {
  if (credentials.key_id.empty() != credentials.secret.empty()) {
    return bad_aws_setting("set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or neither");
  }
  if (!is_visible_ascii(credentials.key_id + credentials.token)) {
    return bad_aws_setting(
        "AWS_ACCESS_KEY_ID and AWS_SESSION_TOKEN must be printable ASCII without spaces");
  }
  return {};
}

std::unexpected<Error> process_failure(const char* why) {
  auto failure =
      fail(ErrorCode::io, "credential-process",
           base::format("the credential_process of the AWS profile {}; run it by hand to "
                        "see what is wrong",
                        why));
  failure.error().system_errno = EACCES;
  return failure;
}

}  // namespace

bool is_region_name(std::string_view text) {
  return !text.empty() && encode_in_query(text) == text && !text.contains('.');
}

Result<AwsSettings> read_aws_settings(const VariableLookup& variable) {
  AwsSettings out;
  const std::string asked = variable("VARVE_S3_ANONYMOUS");
  if (!asked.empty() && asked != "0" && asked != "1") {
    return bad_aws_setting("VARVE_S3_ANONYMOUS must be 1 or 0");
  }
  const bool anonymous = asked == "1";
  if (anonymous) {
    out.why_unsigned = "VARVE_S3_ANONYMOUS is set";
  } else {
    out.credentials = {variable("AWS_ACCESS_KEY_ID"), variable("AWS_SECRET_ACCESS_KEY"),
                       first_of({variable("AWS_SESSION_TOKEN"), variable("AWS_SECURITY_TOKEN")}),
                       std::nullopt};
  }
  VARVE_TRY(check_credentials(out.credentials));
  const bool has_key = !out.credentials.key_id.empty();
  const std::string named = first_of({variable("AWS_PROFILE"), variable("AWS_DEFAULT_PROFILE")});
  auto found = anonymous && named.empty() ? AwsProfile() : read_profile(variable, named);
  if (!found && !has_key) {
    return std::unexpected(std::move(found).error());
  }
  AwsProfile profile = std::move(found).value_or(AwsProfile());
  out.region = first_of(
      {variable("AWS_REGION"), variable("AWS_DEFAULT_REGION"), profile["region"], "us-east-1"});
  if (!is_region_name(out.region)) {
    return bad_aws_setting("AWS_REGION is not the name of a region");
  }
  VARVE_TRY(read_endpoint(variable, profile, out));
  out.ca_file = first_of({variable("AWS_CA_BUNDLE"), profile["ca_bundle"]});
  const std::string attempts = first_of({variable("AWS_MAX_ATTEMPTS"), profile["max_attempts"]});
  out.attempts = base::whole_number<unsigned>(attempts);
  if (!attempts.empty() && out.attempts.value_or(0) == 0) {
    return bad_aws_setting("AWS_MAX_ATTEMPTS or max_attempts must be a positive number");
  }
  if (has_key || anonymous) {
    return out;
  }
  out.profile = named;
  out.unasked = named.empty();
  out.credentials = {profile["aws_access_key_id"], profile["aws_secret_access_key"],
                     first_of({profile["aws_session_token"], profile["aws_security_token"]}),
                     std::nullopt};
  const bool has_own_key = !out.credentials.key_id.empty();
  out.credential_process = has_own_key ? "" : profile["credential_process"];
  Result<void> usable = check_credentials(out.credentials);
  if (profile.contains("role_arn") ||
      (!has_own_key && out.credential_process.empty() &&
       (profile.contains("sso_session") || profile.contains("sso_start_url") ||
        profile.contains("login_session")))) {
    usable = bad_aws_setting(
        base::format("the AWS profile '{0}' assumes a role or needs a sign-in; use a profile with "
                     "`credential_process = aws configure export-credentials --profile {0}`, and "
                     "name that second profile in AWS_PROFILE",
                     first_of({named, "default"})));
  }
  out.why_unsigned = usable ? why_no_credentials(variable) : usable.error().message;
  if (!usable && out.unasked) {
    out.credentials = {};
    out.credential_process.clear();
    return out;
  }
  VARVE_TRY(usable);
  return out;
}

Result<AwsCredentials> run_credential_process(const std::string& command) {
  std::string text(k_max_process_output_bytes, '\0');
  std::FILE* const output = ::popen(command.c_str(), "re");
  if (output == nullptr) {
    return process_failure("could not be started");
  }
  text.resize(std::fread(text.data(), 1, text.size(), output));
  // A host program that ignores SIGCHLD leaves no status; the output decides then.
  if (const int status = ::pclose(output); status != 0 && (status != -1 || errno != ECHILD)) {
    return process_failure("failed");
  }
  simdjson::dom::parser parser;
  simdjson::dom::object reply;
  std::int64_t version = 0;
  if (base::parsed(parser.parse(text).get(reply)) != simdjson::SUCCESS ||
      reply["Version"].get(version) != simdjson::SUCCESS || version != 1) {
    return process_failure("did not print a JSON object with \"Version\": 1");
  }
  const auto member = [&](const char* name) {
    std::string_view value;
    return std::string(reply[name].get(value) == simdjson::SUCCESS ? value : "");
  };
  AwsCredentials out{member("AccessKeyId"), member("SecretAccessKey"), member("SessionToken"),
                     std::nullopt};
  if (const auto expires = base::parse_calendar_time(member("Expiration"))) {
    out.expires_us = expires->microseconds;
  }
  if (out.key_id.empty() || !check_credentials(out)) {
    return process_failure("did not print a valid AccessKeyId and SecretAccessKey");
  }
  return out;
}

}  // namespace varve::serve
