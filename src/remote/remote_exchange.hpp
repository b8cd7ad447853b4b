// SPDX-License-Identifier: MIT OR Apache-2.0
// One request and its reply on a libcurl handle, with its redirects.
#pragma once

#include <expected>
#include <string>

#include "remote/remote_curl.hpp"

namespace varve::serve {

// Sends `request` to `origin` and follows up to five redirects. The credentials of `options` are
// sent only until a redirect leaves that origin, and https is never redirected to http.
std::expected<RemoteAnswer, RemoteFailure> run_exchange(CurlHandle& curl, const std::string& origin,
                                                        const RemoteOptions& options,
                                                        const RemoteRequest& request,
                                                        const BodyReceiver* receiver);

// The failure of a request that was interrupted or cancelled; nullopt if it is still wanted.
std::optional<RemoteFailure> given_up(const RemoteOptions& options,
                                      const std::atomic<bool>* cancelled);

}  // namespace varve::serve
