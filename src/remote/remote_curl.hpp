// SPDX-License-Identifier: MIT OR Apache-2.0
// libcurl, loaded at the first use of an address. It brings about thirty shared libraries, which a
// program that only reads local files should neither need nor wait for at every start.
#pragma once

#include <curl/curl.h>

#include <array>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "remote/remote_http.hpp"

namespace varve::serve {

struct CurlLibrary {
  decltype(&curl_easy_cleanup) easy_cleanup = nullptr;
  decltype(&curl_easy_getinfo) easy_getinfo = nullptr;
  decltype(&curl_easy_init) easy_init = nullptr;
  decltype(&curl_easy_recv) easy_recv = nullptr;
  decltype(&curl_easy_reset) easy_reset = nullptr;
  decltype(&curl_easy_send) easy_send = nullptr;
  decltype(&curl_easy_setopt) easy_setopt = nullptr;
  decltype(&curl_easy_strerror) easy_strerror = nullptr;
  decltype(&curl_getdate) getdate = nullptr;
  decltype(&curl_multi_add_handle) multi_add_handle = nullptr;
  decltype(&curl_multi_cleanup) multi_cleanup = nullptr;
  decltype(&curl_multi_info_read) multi_info_read = nullptr;
  decltype(&curl_multi_init) multi_init = nullptr;
  decltype(&curl_multi_perform) multi_perform = nullptr;
  decltype(&curl_multi_poll) multi_poll = nullptr;
  decltype(&curl_multi_remove_handle) multi_remove_handle = nullptr;
  decltype(&curl_slist_append) slist_append = nullptr;
  decltype(&curl_slist_free_all) slist_free_all = nullptr;
};

// Thread-safe; the library stays loaded. Errors: ErrorCode::unsupported if it is not installed.
Result<const CurlLibrary*> curl_library();

// One transfer at a time, and the connections that it leaves open for the next. Not thread-safe.
class CurlHandle {
 public:
  static Result<std::unique_ptr<CurlHandle>> create();
  CurlHandle(const CurlHandle&) = delete;
  CurlHandle& operator=(const CurlHandle&) = delete;
  ~CurlHandle();

  const CurlLibrary& library() const { return curl_; }
  CURL* easy() const { return easy_; }

  // Starts over with the settings that every transfer has: address, certificates and time limit.
  // libcurl itself reads the proxy variables.
  void prepare(const std::string& url, const RemoteOptions& options);
  // An option that libcurl rejects fails the transfer.
  template <class Value>
  void set(CURLoption option, Value value) {
    const CURLcode code = curl_.easy_setopt(easy_, option, value);
    rejected_ = rejected_ == CURLE_OK ? code : rejected_;
  }
  template <class Value>
  Value get(CURLINFO info) const {
    Value value{};
    curl_.easy_getinfo(easy_, info, &value);
    return value;
  }
  void add_header(const std::string& name, const std::string& value);

  // Runs the transfer. `stop` is called about ten times per second; if it returns true, the result
  // is CURLE_ABORTED_BY_CALLBACK.
  CURLcode run(const std::function<bool()>& stop);
  // Ends the transfer. The connection of an unfinished one is closed.
  void finish();
  // Describes a failed transfer without quoting its address or that of a proxy.
  RemoteFailure failure(CURLcode code) const;

 private:
  explicit CurlHandle(const CurlLibrary& curl)
      : curl_(curl), multi_(curl.multi_init()), easy_(curl.easy_init()) {}

  const CurlLibrary& curl_;
  CURLM* multi_;
  CURL* easy_;
  curl_slist* headers_ = nullptr;
  CURLcode rejected_ = CURLE_OK;
  std::array<char, CURL_ERROR_SIZE> detail_{};
};

// An error of the transport: ErrorCode::io.
RemoteFailure transport_failure(std::string reason, std::string message, bool may_pass);

}  // namespace varve::serve
