// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/remote_store.hpp"

#include <algorithm>
#include <cerrno>
#include <deque>
#include <utility>

#include "base/format.hpp"
#include "remote/reconnecting_view.hpp"
#include "remote/remote_archive.hpp"
#include "remote/remote_files.hpp"
#include "remote/remote_objects.hpp"
#include "remote/remote_view.hpp"
#include "store/backup/backup_directory.hpp"

namespace varve::store {

namespace {

using RemoteFiles = std::unique_ptr<serve::RemoteFileSystem>;

// `url` with the query that the options hold for it.
std::string full_address(const std::string& url,
                         const std::map<std::string, std::string>& options) {
  const auto query = options.find(serve::k_query_option);
  return query == options.end() ? url : serve::shown_address(url) + "?" + query->second;
}

Result<RemoteFiles> object_files(const std::string& url, const OpenOptions& options,
                                 serve::RemoteFileSystem::Prefetch prefetch,
                                 serve::RemoteOptions remote) {
  VARVE_ASSIGN(auto source,
               serve::connect_objects(full_address(url, options.options), std::move(remote)));
  return std::make_unique<serve::RemoteFileSystem>(std::move(source), options.max_memory_bytes,
                                                   prefetch);
}

// A format whose files are objects of a bucket, or one file at a plain address.
class ObjectFormat final : public serve::RemoteFormat {
 public:
  using RemoteFormat::RemoteFormat;

  Result<std::unique_ptr<io::FileSystem>> open_files(
      const std::string& url, const OpenOptions& given,
      std::function<bool()> interrupted) const override {
    VARVE_ASSIGN(serve::RemoteOptions remote, serve::store_options(url, given.options));
    remote.interrupted = std::move(interrupted);
    return object_files(url, given, serve::RemoteFileSystem::Prefetch::nothing, std::move(remote));
  }

  Result<std::unique_ptr<StoreView>> open(io::FileSystem&, const std::string& url,
                                          const OpenOptions& given) const override {
    VARVE_ASSIGN(const serve::RemoteOptions remote, serve::store_options(url, given.options));
    return serve::open_reconnecting(
        [this, url, given, remote] { return connect(url, given, remote); });
  }

 private:
  Result<std::unique_ptr<StoreView>> connect(const std::string& url, const OpenOptions& given,
                                             const serve::RemoteOptions& options) const {
    VARVE_ASSIGN(auto files,
                 object_files(url, given, serve::RemoteFileSystem::Prefetch::headers, options));
    const std::string path = serve::shown_address(url);
    return serve::open_guarded(
        std::move(files), path,
        [this, path, inner = serve::without_remote_options(given)](io::FileSystem& remote) {
          return open_view(local(), remote, path, inner);
        });
  }
};

const Format& object_format(const Format& local) {
  static const std::deque<ObjectFormat> table = [] {
    std::deque<ObjectFormat> all;
    for (const Format* const format : formats()) {
      all.emplace_back(*format);
    }
    return all;
  }();
  return *std::ranges::find(table, local.name(), &ObjectFormat::name);
}

Result<Located> locate_objects(const std::string& url, std::string_view format_name,
                               const OpenOptions& options) {
  VARVE_ASSIGN(serve::RemoteOptions remote, serve::store_options(url, options.options));
  VARVE_ASSIGN(
      const auto files,
      object_files(url, options, serve::RemoteFileSystem::Prefetch::nothing, std::move(remote)));
  const std::string path = serve::shown_address(url);
  auto found = locate(formats(), *files, path, format_name);
  // Formats answer "not mine" when a request fails.
  if (auto failure = files->take_failure(path)) {
    return std::unexpected(*std::move(failure));
  }
  VARVE_ASSIGN(Located located, std::move(found));
  located.format = &object_format(*located.format);
  if (located.path == path) {
    located.path = url;
  }
  return located;
}

}  // namespace

Result<Located> locate_remote(const std::string& url, std::string_view format_name,
                              const std::map<std::string, std::string>& options) {
  OpenOptions open;
  open.options = options;
  if (url.starts_with("s3://")) {
    return locate_objects(url, format_name, open);
  }
  const Located archive{&serve::remote_format(), url, Confidence::by_name};
  const auto address = serve::RemoteAddress::parse(full_address(url, options));
  const bool is_directory = address && (url.ends_with('/') || url == address->origin);
  if (const Format* const named = find_format(formats(), format_name);
      !format_name.empty() && format_name != archive.format->name()) {
    if (is_directory || named == nullptr || !named->descriptor().may_be_one_file) {
      return fail(ErrorCode::invalid_argument, "format",
                  base::format("--format {}: what is read over HTTP is a {} archive or a "
                               "single-file store; use s3:// for other stores",
                               format_name, archive.format->name()));
    }
  } else if (is_directory) {
    return archive;
  } else if (address) {
    VARVE_ASSIGN(serve::RemoteOptions remote, serve::store_options(url, options));
    VARVE_ASSIGN(const auto server, serve::RemoteArchive::connect(*address, std::move(remote)));
    VARVE_ASSIGN(const bool responds, server->responds(address->segment));
    if (responds) {
      return archive;
    }
    // If there is no file either, opening the archive reports what its server answers.
    auto file = locate_objects(url, format_name, open);
    return !file && file.error().system_errno == ENOENT ? archive : file;
  }
  return locate_objects(url, format_name, open);
}

const Format& format_of_addresses() { return serve::remote_format(); }

Result<std::unique_ptr<io::FileSystem>> open_remote_files(const Format& format,
                                                          const std::string& url,
                                                          const OpenOptions& options,
                                                          std::function<bool()> interrupted) {
  return format.descriptor().open_remote_files(url, options, std::move(interrupted));
}

}  // namespace varve::store
