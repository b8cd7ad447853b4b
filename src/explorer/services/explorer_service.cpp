// SPDX-License-Identifier: MIT OR Apache-2.0
// The explorer among the services.
#include "explorer/explorer.hpp"
#include "explorer/explorer_answer.hpp"
#include "explorer/services/context.hpp"
#include "explorer/services/explorer_guard.hpp"
#include "http/answers.hpp"
#include "varve/store.hpp"

namespace varve::serve {

Result<void> install_explorer(ServeContext& context) {
  if (!context.settings.explorer) {
    return {};
  }
  std::vector<Explorer::Store> stores;
  for (const ServedStore& store : context.stores) {
    const Format* const format = find_format(store.format);
    if (format == nullptr) {
      return fail(ErrorCode::invalid_argument, "format", "unknown format: " + store.format,
                  store.path);
    }
    stores.push_back({format, store.path, store.name, store.open, store.remote_files});
  }
  const auto explorer = std::make_shared<Explorer>(context.files, stores);
  context.kept.push_back(explorer);
  const HttpHandler handle = [explorer = explorer.get(), &server = context.server,
                              served = context.stores](const HttpRequest& request) {
    if (const auto refusal =
            server.is_private() ? explorer_refusal(request, served) : std::nullopt) {
      if (request.path.starts_with("/api/")) {
        return refused_answer(403, "forbidden", *refusal);
      }
      return text_answer("varve: " + *refusal + '\n', "text/plain; charset=utf-8", 403);
    }
    return explorer->handle(request);
  };
  context.server.add("*", "/", handle);
  context.server.add_prefix("*", "/explorer/", handle);
  context.server.add_prefix("*", "/api/", handle);
  return {};
}

}  // namespace varve::serve
