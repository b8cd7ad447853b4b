// SPDX-License-Identifier: MIT OR Apache-2.0
#include "explorer/services/explorer_guard.hpp"

#include <algorithm>
#include <array>

#include "base/format.hpp"
#include "http/local_user.hpp"
#include "io/permissions.hpp"
#include "io/user_access.hpp"

namespace varve::serve {

namespace {

constexpr std::array k_proxy_headers = {"Forwarded", "Via", "X-Forwarded-For", "X-Real-IP"};
// The options that name a file with which the server decrypts a store.
constexpr std::array k_secret_options = {"key-file", "passphrase-file"};

bool can_read_store(std::uint32_t user, const ServedStore& store) {
  const auto can_read = [user](const std::string& path) {
    return io::has_access(user, path, io::Permissions::k_read);
  };
  // A remote archive may have admitted the server by its key or its address.
  return store.remote_files == nullptr && can_read(store.path) &&
         std::ranges::all_of(k_secret_options, [&](const char* option) {
           const auto file = store.open.options.find(option);
           return file == store.open.options.end() || can_read(file->second);
         });
}

}  // namespace

std::optional<std::string> explorer_refusal(const HttpRequest& request,
                                            std::span<const ServedStore> stores) {
  const auto refusal = [](std::string_view reason) {
    return base::format(
        "{}; to share the explorer with everyone who can reach it, start `varve serve` with "
        "--allow-host NAME, or require a key with --bearer-key-file FILE",
        reason);
  };
  if (std::ranges::any_of(k_proxy_headers,
                          [&](const char* name) { return request.header(name) != nullptr; })) {
    return refusal("this request has come through a proxy, which hides its user");
  }
  if (!request.user) {
    return refusal(k_unknown_user_text);
  }
  if (io::controls_this_process(*request.user) ||
      std::ranges::all_of(
          stores, [&](const ServedStore& store) { return can_read_store(*request.user, store); })) {
    return std::nullopt;
  }
  const std::string name = io::user_name(*request.user);
  return refusal(
      base::format("the explorer answers only users who can read the files of all its stores, and "
                   "user {} cannot with the groups that `id {}` lists",
                   name, name));
}

}  // namespace varve::serve
