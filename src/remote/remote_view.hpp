// SPDX-License-Identifier: MIT OR Apache-2.0
// Remote stores as formats and views: an entry of the registration table with another way to the
// bytes. Everything that reads works as on disk; the calls that write are refused.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "model/descriptor.hpp"
#include "remote/remote_http.hpp"
#include "varve/store.hpp"

namespace varve::serve {

class RemoteFileSystem;

// What the options of address.hpp say (OpenOptions::options), and VARVE_MAX_WAIT. Errors: of
// reading the files.
Result<RemoteOptions> remote_options(const std::map<std::string, std::string>& options);
// The same for reading the store at `url`. VARVE_API_KEY applies only if takes_default_key()
// with the hosts of VARVE_API_KEY_HOSTS.
Result<RemoteOptions> store_options(const std::string& url,
                                    const std::map<std::string, std::string>& options);
// Whether the address is on this machine, is the https address of a Jetstream server of Bluesky, or
// is among the `hosts`: HOST or HOST:PORT, separated by commas or spaces.
bool takes_default_key(const std::string& url, std::string hosts);

// A format whose stores' paths are addresses (is_remote). Stateless.
class RemoteFormat : public Format {
 public:
  explicit RemoteFormat(const Format& local);
  RemoteFormat(const RemoteFormat&) = delete;
  RemoteFormat& operator=(const RemoteFormat&) = delete;

  // The store's files. `interrupted`: as in RemoteOptions.
  virtual Result<std::unique_ptr<io::FileSystem>> open_files(
      const std::string& url, const OpenOptions& open, std::function<bool()> interrupted) const = 0;

  std::string_view name() const override { return local_.name(); }
  std::string_view summary() const override { return local_.summary(); }
  std::span<const FilterSpec> filters() const override { return local_.filters(); }
  std::span<const OptionSpec> options() const override { return local_.options(); }
  bool has_seq() const override { return local_.has_seq(); }
  bool has_time() const override { return local_.has_time(); }
  std::string_view key_help() const override { return local_.key_help(); }
  std::string_view advice(Verdict verdict) const override { return local_.advice(verdict); }
  const model::FormatDescriptor& descriptor() const override { return descriptor_; }
  bool recovers_torn() const override { return local_.recovers_torn(); }
  std::optional<int> verify_exit_code(
      const VerifyReport& report, std::span<const Finding> findings,
      const std::map<std::string, std::string>& words) const override {
    return local_.verify_exit_code(report, findings, words);
  }
  Confidence detect(io::FileSystem&, const std::string& path) const override {
    return is_remote(path) ? Confidence::by_name : Confidence::none;
  }
  // These two take the files that open_files() gave.
  Confidence detect_member(io::FileSystem& files, const std::string& path) const override {
    return local_.detect_member(files, path);
  }
  Result<ScanSummary> explain_member(io::FileSystem& files, const std::string& path,
                                     const ExplainRequest& request, const OpenOptions& open,
                                     ExplainSink& sink, FindingSink& findings) const override {
    return local_.explain_member(files, path, request, without_remote_options(open), sink,
                                 findings);
  }

  Result<WriteReport> init(io::FileSystem&, const std::string& path,
                           const WriteRequest&) const override {
    return refuse_to_write(path);
  }
  Result<std::unique_ptr<Appender>> open_appender(io::FileSystem&, const std::string& path,
                                                  const WriteRequest&) const override {
    return refuse_to_write(path);
  }
  Result<WriteReport> seal(io::FileSystem&, const std::string& path,
                           const WriteRequest&) const override {
    return refuse_to_write(path);
  }
  Result<WriteReport> recover(io::FileSystem&, const std::string& path,
                              const WriteRequest&) const override {
    return refuse_to_write(path);
  }
  Result<WriteReport> compact(io::FileSystem&, const std::string& path,
                              const WriteRequest&) const override {
    return refuse_to_write(path);
  }
  Result<WriteReport> backup(io::FileSystem&, const std::string& path, const std::string&,
                             const WriteRequest&) const override {
    return refuse_to_write(path);
  }
  Result<SalvageReport> salvage(io::FileSystem&, const std::string& path, const SalvageRequest&,
                                FindingSink&) const override;

 protected:
  const Format& local() const { return local_; }

 private:
  static std::unexpected<Error> refuse_to_write(const std::string& path);

  const Format& local_;
  model::FormatDescriptor descriptor_;
};

// jss archives behind the services of a server.
const RemoteFormat& remote_format();

// Opens the archive, or the one segment, at `url`: remote_format().open() with all that can be set,
// but for this process only.
Result<std::unique_ptr<StoreView>> open_remote(const std::string& url, const OpenOptions& options,
                                               RemoteOptions remote);

// The view that `open` makes of the store at `path` in `files`, which it keeps alive. A call during
// which a request failed ends in that failure, whatever the format made of it.
using ViewOpener = std::function<Result<std::unique_ptr<StoreView>>(io::FileSystem& files)>;
Result<std::unique_ptr<StoreView>> open_guarded(std::unique_ptr<RemoteFileSystem> files,
                                                std::string path, ViewOpener open);

}  // namespace varve::serve
