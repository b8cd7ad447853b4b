// SPDX-License-Identifier: MIT OR Apache-2.0
// Finding out what is at an address: a jss archive behind the services of a server, a store of any
// format in a bucket, or a single-file store at a plain or presigned address. src/remote defines
// these functions, or else src/absent.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "store/open.hpp"

namespace varve::store {

// What locate() does for an address. The format that it returns ignores the file system given to
// open(), and refuses to write. `options` are open options (remote/common/address.hpp). Errors: as
// locate(), and those of the network.
Result<Located> locate_remote(const std::string& url, std::string_view format_name,
                              const std::map<std::string, std::string>& options = {});

// The format for an address that is to be written to. It refuses that without a request.
const Format& format_of_addresses();

// The files of a store that locate_remote() found; `format` must be the one that it returned.
// `interrupted` ends requests when it returns true; it may be null.
Result<std::unique_ptr<io::FileSystem>> open_remote_files(const Format& format,
                                                          const std::string& url,
                                                          const OpenOptions& options,
                                                          std::function<bool()> interrupted = {});

}  // namespace varve::store
