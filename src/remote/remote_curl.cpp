// SPDX-License-Identifier: MIT OR Apache-2.0
#include "remote/remote_curl.hpp"

#include <dlfcn.h>

#include <chrono>
#include <cstdlib>
#include <system_error>
#include <type_traits>
#include <utility>

#include "base/interrupt.hpp"
#include "base/reasons.hpp"
#include "remote/no_pipe_signal.hpp"

namespace varve::serve {

namespace {

constexpr std::chrono::milliseconds k_stop_poll{100};
constexpr long k_curl_buffer_bytes = 256 << 10;

Result<CurlLibrary> load_curl() {
  void* library = ::dlopen("libcurl.so.4", RTLD_NOW | RTLD_LOCAL);
  if (library == nullptr) {
    library = ::dlopen("libcurl-gnutls.so.4", RTLD_NOW | RTLD_LOCAL);
  }
  bool complete = library != nullptr;
  const auto find = [&](auto& function, const char* name) {
    void* const address = complete ? ::dlsym(library, name) : nullptr;
    function = reinterpret_cast<std::remove_reference_t<decltype(function)>>(address);
    complete = address != nullptr;
  };
  CurlLibrary curl;
  decltype(&curl_global_init) global_init = nullptr;
  find(global_init, "curl_global_init");
  find(curl.easy_cleanup, "curl_easy_cleanup");
  find(curl.easy_getinfo, "curl_easy_getinfo");
  find(curl.easy_init, "curl_easy_init");
  find(curl.easy_recv, "curl_easy_recv");
  find(curl.easy_reset, "curl_easy_reset");
  find(curl.easy_send, "curl_easy_send");
  find(curl.easy_setopt, "curl_easy_setopt");
  find(curl.easy_strerror, "curl_easy_strerror");
  find(curl.getdate, "curl_getdate");
  find(curl.multi_add_handle, "curl_multi_add_handle");
  find(curl.multi_cleanup, "curl_multi_cleanup");
  find(curl.multi_info_read, "curl_multi_info_read");
  find(curl.multi_init, "curl_multi_init");
  find(curl.multi_perform, "curl_multi_perform");
  find(curl.multi_poll, "curl_multi_poll");
  find(curl.multi_remove_handle, "curl_multi_remove_handle");
  find(curl.slist_append, "curl_slist_append");
  find(curl.slist_free_all, "curl_slist_free_all");
  if (!complete || global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK) {
    return fail(ErrorCode::unsupported, "libcurl",
                "network access needs libcurl.so.4, version 7.75 or later; install it (on Debian "
                "and Ubuntu: libcurl4)");
  }
  return curl;
}

const char* nonempty_variable(const char* name) {
  const char* const value = std::getenv(name);
  return value != nullptr && *value != '\0' ? value : nullptr;
}

}  // namespace

Result<const CurlLibrary*> curl_library() {
  static const Result<CurlLibrary> loaded = load_curl();
  if (!loaded) {
    return std::unexpected(loaded.error());
  }
  return &*loaded;
}

RemoteFailure transport_failure(std::string reason, std::string message, bool may_pass) {
  return {fail(ErrorCode::io, std::move(reason), std::move(message)).error(), may_pass};
}

Result<std::unique_ptr<CurlHandle>> CurlHandle::create() {
  VARVE_ASSIGN(const CurlLibrary* const curl, curl_library());
  std::unique_ptr<CurlHandle> handle(new CurlHandle(*curl));
  if (handle->multi_ == nullptr || handle->easy_ == nullptr) {
    return fail(ErrorCode::io, "network", "libcurl is out of memory or file descriptors");
  }
  return handle;
}

CurlHandle::~CurlHandle() {
  const NoPipeSignal closing;  // closing a TLS connection writes to it
  finish();
  curl_.easy_cleanup(easy_);
  curl_.multi_cleanup(multi_);
  curl_.slist_free_all(headers_);
}

void CurlHandle::prepare(const std::string& url, const RemoteOptions& options) {
  curl_.easy_reset(easy_);
  curl_.slist_free_all(std::exchange(headers_, nullptr));
  rejected_ = CURLE_OK;
  detail_.front() = '\0';
  set(CURLOPT_ERRORBUFFER, detail_.data());
  set(CURLOPT_URL, url.c_str());
  set(CURLOPT_NOSIGNAL, 1L);
  set(CURLOPT_HTTP_VERSION, static_cast<long>(CURL_HTTP_VERSION_1_1));
  set(CURLOPT_BUFFERSIZE, k_curl_buffer_bytes);
  set(CURLOPT_SUPPRESS_CONNECT_HEADERS, 1L);
  set(CURLOPT_CONNECTTIMEOUT_MS, static_cast<long>(options.connect_timeout.count()));
  if (!options.ca_file.empty()) {
    set(CURLOPT_CAINFO, options.ca_file.c_str());
    // Without the system's directory, no other authority is trusted. Not every TLS library has one.
    curl_.easy_setopt(easy_, CURLOPT_CAPATH, static_cast<const char*>(nullptr));
    return;
  }
  // The curl program reads these variables; its library does not.
  for (const char* const name : {"CURL_CA_BUNDLE", "SSL_CERT_FILE"}) {  // the last one wins
    if (const char* const file = nonempty_variable(name)) {
      set(CURLOPT_CAINFO, file);
    }
  }
  if (const char* const directory = nonempty_variable("SSL_CERT_DIR")) {
    curl_.easy_setopt(easy_, CURLOPT_CAPATH, directory);
  }
}

void CurlHandle::add_header(const std::string& name, const std::string& value) {
  curl_slist* const longer = curl_.slist_append(headers_, (name + ": " + value).c_str());
  if (longer == nullptr) {
    rejected_ = CURLE_OUT_OF_MEMORY;
    return;
  }
  headers_ = longer;
  set(CURLOPT_HTTPHEADER, headers_);
}

CURLcode CurlHandle::run(const std::function<bool()>& stop) {
  if (rejected_ != CURLE_OK) {
    return rejected_;
  }
  const NoPipeSignal talking;
  auto asked = std::chrono::steady_clock::now();
  CURLMcode state = curl_.multi_add_handle(multi_, easy_);
  while (state == CURLM_OK) {
    int count = 0;
    state = curl_.multi_perform(multi_, &count);
    if (const CURLMsg* const done = curl_.multi_info_read(multi_, &count)) {
      return done->data.result;
    }
    if (const auto now = std::chrono::steady_clock::now(); now - asked >= k_stop_poll) {
      asked = now;
      try {
        base::interruption_point();
      } catch (const base::Interrupted&) {
        finish();  // or the transfer would call back into the caller's destroyed objects
        throw;
      }
      if (stop()) {
        return CURLE_ABORTED_BY_CALLBACK;
      }
    }
    if (state == CURLM_OK) {
      state = curl_.multi_poll(multi_, nullptr, 0, static_cast<int>(k_stop_poll.count()), nullptr);
    }
  }
  return CURLE_FAILED_INIT;
}

void CurlHandle::finish() {
  const NoPipeSignal closing;
  curl_.multi_remove_handle(multi_, easy_);
}

RemoteFailure CurlHandle::failure(CURLcode code) const {
  std::string text = curl_.easy_strerror(code);
  switch (code) {
    case CURLE_PEER_FAILED_VERIFICATION:
      return transport_failure(
          reasons::k_certificate,
          "cannot verify the server's certificate: " +
              (detail_.front() != '\0' ? std::string(detail_.data()) : text) +
              "; check the host name, or name a private authority with --ca-file",
          false);
    case CURLE_SSL_CACERT_BADFILE:
      return transport_failure(
          reasons::k_certificate,
          "cannot read the trusted certificates; check --ca-file, SSL_CERT_FILE and CURL_CA_BUNDLE",
          false);
    case CURLE_URL_MALFORMAT:
    case CURLE_UNSUPPORTED_PROTOCOL:
    case CURLE_UNKNOWN_OPTION:
    case CURLE_NOT_BUILT_IN:
      return transport_failure("network", "the request failed: " + text, false);
    default:
      break;
  }
  if (const long status = get<long>(CURLINFO_HTTP_CONNECTCODE); status >= 300) {
    return transport_failure(
        "network", "the proxy refused the connection with status " + std::to_string(status),
        status >= 500);
  }
  if (const long number = get<long>(CURLINFO_OS_ERRNO);
      number != 0 && code == CURLE_COULDNT_CONNECT) {
    text += " (" + std::generic_category().message(static_cast<int>(number)) + ")";
  }
  return transport_failure("network", "the request failed: " + text, true);
}

}  // namespace varve::serve
