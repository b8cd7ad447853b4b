// SPDX-License-Identifier: MIT OR Apache-2.0
// SHA-256 of many short messages, faster than one call for each.
#pragma once

#include <span>
#include <vector>

#include <string_view>
#include "base/checksum.hpp"

namespace varve::base {

// The digest of each message. An empty message is skipped and gets zeros.
std::vector<Sha256> sha256_each(std::span<const ByteSpan> messages);

// One implementation of sha256_each().
struct Sha256Path {
  std::string_view name;
  std::vector<Sha256> (*hash)(std::span<const ByteSpan> messages);
};

// The paths that this processor has, the preferred one first. The last is always "openssl".
std::vector<Sha256Path> sha256_paths();
// The one of them that the environment variable VARVE_SHA256 names, or else the first.
// sha256_each() asks once per process.
Sha256Path choose_sha256_path();

}  // namespace varve::base
