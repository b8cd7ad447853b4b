// SPDX-License-Identifier: MIT OR Apache-2.0
#include "remote/aws_signature.hpp"

#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <new>
#include <set>
#include <utility>

#include "base/checksum.hpp"
#include "base/format.hpp"
#include "base/text_coding.hpp"

namespace varve::serve {

namespace {

std::string hmac_sha256(std::string_view key, std::string_view text) {
  std::string mac(sizeof(base::Sha256), '\0');
  if (HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()),
           reinterpret_cast<const unsigned char*>(text.data()), text.size(),
           reinterpret_cast<unsigned char*>(mac.data()), nullptr) == nullptr) {
    throw std::bad_alloc();  // its only way to fail with these arguments
  }
  return mac;
}

std::string sha256_hex(std::string_view text) {
  return base::to_hex(base::sha256(base::as_bytes(text)));
}

// The parameters sorted by name, each with an equals sign.
std::string canonical_query(std::string_view query) {
  std::multiset<std::pair<std::string_view, std::string_view>> parameters;
  while (!query.empty()) {
    const std::string_view parameter = query.substr(0, query.find('&'));
    const std::string_view name = parameter.substr(0, parameter.find('='));
    parameters.emplace(name, parameter.substr(std::min(name.size() + 1, parameter.size())));
    query.remove_prefix(std::min(parameter.size() + 1, query.size()));
  }
  std::string out;
  for (const auto& [name, value] : parameters) {
    out += base::format("{}{}={}", out.empty() ? "" : "&", name, value);
  }
  return out;
}

}  // namespace

HeaderMap sign_s3_request(const AwsSigner& signer, std::string_view method, std::string_view url,
                          HeaderMap headers, std::int64_t unix_seconds) {
  url.remove_prefix(url.find("://") + 3);
  const std::string_view host = url.substr(0, url.find_first_of("/?"));
  url.remove_prefix(host.size());
  const std::string_view path = url.substr(0, url.find('?'));
  const std::string_view query = url.substr(std::min(path.size() + 1, url.size()));
  const std::string time = base::format(
      "{:%Y%m%dT%H%M%SZ}", std::chrono::sys_seconds(std::chrono::seconds(unix_seconds)));
  const std::string payload_hash = sha256_hex("");
  headers.emplace("Host", host);
  headers.emplace("x-amz-content-sha256", payload_hash);
  headers.emplace("x-amz-date", time);

  std::map<std::string, std::string_view> sorted;
  for (const auto& [name, value] : headers) {
    std::string lower = name;
    std::ranges::transform(lower, lower.begin(), ascii_lower);
    sorted[lower] = value;
  }
  std::string names;
  std::string lines;
  for (const auto& [name, value] : sorted) {
    names += (names.empty() ? "" : ";") + name;
    lines += base::format("{}:{}\n", name, value);
  }
  const std::string request =
      base::format("{}\n{}\n{}\n{}\n{}\n{}", method, path.empty() ? "/" : path,
                   canonical_query(query), lines, names, payload_hash);

  const std::string day = time.substr(0, time.find('T'));
  const std::string scope = base::format("{}/{}/s3/aws4_request", day, signer.region);
  std::string mac = "AWS4" + signer.secret;
  for (const std::string& text :
       {day, signer.region, std::string("s3"), std::string("aws4_request"),
        base::format("AWS4-HMAC-SHA256\n{}\n{}\n{}", time, scope, sha256_hex(request))}) {
    mac = hmac_sha256(mac, text);
  }
  headers.emplace("Authorization",
                  base::format("AWS4-HMAC-SHA256 Credential={}/{}, SignedHeaders={}, Signature={}",
                               signer.key_id, scope, names, base::to_hex(base::as_bytes(mac))));
  return headers;
}

}  // namespace varve::serve
