// SPDX-License-Identifier: MIT OR Apache-2.0
// Remote jss archives as stores: the registration table's entry for jss with another way to the
// bytes. Everything that reads works as on disk; the verbs that write are refused.
#pragma once

#include <functional>
#include <map>
#include <string>

#include "remote/remote_http.hpp"
#include "varve/store.hpp"

namespace varve::serve {

// The names of the open options that hold paths: of a file with the API key, and of one with the
// certificates that an https server's may be signed by.
inline constexpr const char* k_api_key_file_option = "api-key-file";
inline constexpr const char* k_ca_file_option = "ca-file";

// Stateless; its stores' paths are addresses (serve/remote_http.hpp, is_remote).
const Format& remote_format();

// The key in the file, or in the environment variable VARVE_API_KEY where the path is empty; empty
// if there is none. Errors: invalid_argument if it holds more than one line of plain characters.
Result<std::string> read_api_key(const std::string& path);

// What the options of these names say (OpenOptions::options). Errors: of reading the files.
Result<RemoteOptions> remote_options(const std::map<std::string, std::string>& options);

// The archive at `url` as files that can only be read; the options as for remote_format().open().
// `interrupted`: as in RemoteOptions.
Result<std::unique_ptr<io::FileSystem>> open_remote_files(const std::string& url,
                                                          const OpenOptions& options,
                                                          std::function<bool()> interrupted = {});

// Opens the archive, or the one segment, at `url`: remote_format().open() with all that can be set.
Result<std::unique_ptr<StoreView>> open_remote(const std::string& url, const OpenOptions& options,
                                               RemoteOptions remote);

}  // namespace varve::serve
