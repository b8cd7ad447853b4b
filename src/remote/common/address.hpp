// SPDX-License-Identifier: MIT OR Apache-2.0
// Addresses and their credentials. Every program must tell an address from a path, and keep its
// secrets out of messages, even if it has no client.
#pragma once

#include <string>
#include <string_view>

#include "varve/store.hpp"

namespace varve::serve {

// True if a STORE is an address: "http://...", "https://..." or "s3://...".
bool is_remote(std::string_view store);

// The address as messages show it: without a user name, password, query or fragment.
std::string shown_address(std::string_view url);

// The names of the open options that hold paths: of a file with the API key, and of one with the
// certificates that an https server's may be signed by.
inline constexpr const char* k_api_key_file_option = "api-key-file";
inline constexpr const char* k_ca_file_option = "ca-file";
// The query of a presigned address, for a caller that keeps it out of the path.
inline constexpr const char* k_query_option = "url-query";

// The key in the file, or in the environment variable VARVE_API_KEY where the path is empty; empty
// if there is none. Errors: invalid_argument if it holds more than one line of plain characters.
Result<std::string> read_api_key(const std::string& path);

// `options` without the three above, for the format that reads the files.
OpenOptions without_remote_options(OpenOptions options);

}  // namespace varve::serve
