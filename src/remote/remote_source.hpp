// SPDX-License-Identifier: MIT OR Apache-2.0
// Files that a server offers for range requests: the segments of an archive, the objects of a
// bucket, or one file at a plain address. Bytes of two versions of a file are never mixed.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/reasons.hpp"
#include "remote/remote_http.hpp"
#include "varve/file_system.hpp"

namespace varve::serve {

// One version of a file: what If-Range compares.
struct Generation {
  std::string etag;  // as the server spells it, or else its Last-Modified; empty if it gives none
  std::uint64_t size_bytes = 0;
};

// The start of a file, or all of it.
struct RangeAnswer {
  Generation generation;
  std::string bytes;
  bool whole = false;          // the server has sent all of the file instead of a range
  bool ends_by_close = false;  // of a whole one: as in RemoteAnswer
};

// The error of a file that is another generation than the one that was begun: code locked,
// reason "changed-while-reading".
bool is_changed_generation(const Error& error);

// Thread-safe. A name is a path relative to url(), without empty components; "" is url() itself.
class RemoteSource {
 public:
  RemoteSource(const RemoteSource&) = delete;
  RemoteSource& operator=(const RemoteSource&) = delete;
  virtual ~RemoteSource() = default;

  // The address for messages; it holds no credentials.
  const std::string& url() const { return url_; }
  HttpClient& http() { return *http_; }
  const RemoteOptions& options() const { return http_->options(); }

  virtual Result<bool> is_directory(const std::string& name) = 0;
  // False if it is known without a request that there is no such file.
  virtual bool may_be_file(const std::string& name) = 0;
  virtual Result<std::vector<io::DirectoryEntry>> entries(const std::string& directory) = 0;
  // The identity of the generation that probe() or whole() returned.
  virtual io::FileIdentity identify(const std::string& name, const RangeAnswer& start) = 0;
  // Drops cached listings, because a file has changed.
  virtual void forget() {}
  // Fails if a reply that begins with `start` and stands for a file of `size_bytes` was cut or
  // replaced in transit.
  virtual Result<void> check_delivery(const std::string& name, const RemoteAnswer& answer,
                                      std::string_view start, std::uint64_t size_bytes);

  // The first `length` bytes of the current generation. A reply that ignores the range is accepted
  // if it has at most `max_whole_bytes`.
  virtual Result<RangeAnswer> probe(const std::string& name, std::uint64_t length,
                                    std::uint64_t max_whole_bytes);
  // A range of exactly that generation, entirely inside it. Abandoned once `cancelled` is true.
  Result<std::string> range(const std::string& name, const Generation& generation,
                            std::uint64_t offset, std::uint64_t length,
                            const std::atomic<bool>* cancelled = nullptr);
  // All of a file, for servers without ranges or ETags.
  Result<RangeAnswer> whole(const std::string& name, std::uint64_t max_bytes);

  // For downloads that process bytes as they arrive: the request, and the check of its reply.
  RemoteRequest range_request(const std::string& name, const Generation* generation,
                              std::uint64_t offset, std::uint64_t length) const;
  RemoteRequest whole_request(const std::string& name, std::uint64_t max_bytes) const;
  Result<void> check_range(const RemoteAnswer& answer, const std::string& name,
                           const Generation& generation, std::uint64_t offset,
                           std::uint64_t length) const;
  // `error` with the file and the offset that it is about.
  Error at(Error error, const std::string& name, std::uint64_t offset) const;

 protected:
  RemoteSource(std::string url, std::unique_ptr<HttpClient> http)
      : url_(std::move(url)), http_(std::move(http)) {}

  // A GET of the whole file.
  virtual RemoteRequest file_request(const std::string& name) const = 0;
  // What identifies the generation of a reply; empty if nothing does.
  virtual std::string validator(const RemoteAnswer& answer) const { return answer.strong_etag(); }

 private:
  Result<RangeAnswer> fetch_start(const std::string& name, RemoteRequest request,
                                  std::uint64_t length);

  std::string url_;
  std::unique_ptr<HttpClient> http_;
};

// The error of a reply that breaks a rule of the protocol: ErrorCode::io, reasons::k_remote_answer.
std::unexpected<Error> invalid_reply(const std::string& why);

// The identity of a read-only file whose `version` changes with its content.
io::FileIdentity remote_file_identity(std::uint64_t inode, std::uint64_t size_bytes,
                                      std::uint64_t version);
io::FileIdentity remote_directory_identity(const std::string& name);

}  // namespace varve::serve
