// SPDX-License-Identifier: MIT OR Apache-2.0
// What a program without the product feed has in its place.
#include "absent/absent_format.hpp"
#include "base/library_versions.hpp"
#include "explorer/explorer_documents.hpp"
#include "explorer/services/context.hpp"
#include "exports/dataset/directory.hpp"
#include "jss/detect.hpp"
#include "jss/format.hpp"
#include "jss/read/server_directory.hpp"
#include "remote/common/address.hpp"
#include "store/remote_store.hpp"

namespace varve {

const Format& jss::format() {
  static const absent::AbsentFormat entry(
      "jss", detect_store,
      {.missing_product = "feed", .may_be_one_file = true, .entries = k_entries});
  return entry;
}

std::string_view base::sqlite_version() { return {}; }

// Stores at addresses.

Result<store::Located> store::locate_remote(const std::string& url, std::string_view,
                                            const std::map<std::string, std::string>&) {
  return model::missing_product("reading from an address", "feed", serve::shown_address(url));
}

const Format& store::format_of_addresses() { return jss::format(); }

Result<std::unique_ptr<io::FileSystem>> store::open_remote_files(const Format&,
                                                                 const std::string& url,
                                                                 const OpenOptions&,
                                                                 std::function<bool()>) {
  return std::unexpected(locate_remote(url, "").error());
}

// A Parquet dataset is then a directory like any other that is not a store.
std::optional<output::DatasetSummary> output::read_dataset_summary(io::FileSystem&,
                                                                   const std::string&) {
  return std::nullopt;
}

// The server has no archive to serve, because the program has refused it.

Result<void> serve::install_archive_endpoints(ServeContext&) { return {}; }
Result<void> serve::install_streams(ServeContext&) { return {}; }

Result<Json> serve::tables_document(const ExploredStore& store, io::FileSystem&,
                                    const HttpRequest&) {
  return model::missing_product("this page", "feed", store.path());
}

Result<Json> serve::table_document(const ExploredStore& store, io::FileSystem&,
                                   const HttpRequest&) {
  return model::missing_product("this page", "feed", store.path());
}

Result<Json> serve::fate_document(const ExploredStore& store, io::FileSystem&, const HttpRequest&) {
  return model::missing_product("this page", "feed", store.path());
}

Result<Json> serve::accounts_document(const ExploredStore& store, io::FileSystem&,
                                      const HttpRequest&) {
  return model::missing_product("this page", "feed", store.path());
}

Result<Json> serve::activity_document(const ExploredStore& store, io::FileSystem&,
                                      const HttpRequest&) {
  return model::missing_product("this page", "feed", store.path());
}

}  // namespace varve
