// SPDX-License-Identifier: MIT OR Apache-2.0
#include "explorer/explorer.hpp"

#include <algorithm>
#include <cctype>
#include <string_view>
#include <utility>

#include "explorer/explorer_answer.hpp"
#include "explorer/explorer_documents.hpp"
#include "explorer/explorer_page.hpp"
#include "http/parameters.hpp"
#include "model/newer_data.hpp"
#include "store/damage_advice.hpp"
#include "store/next_step.hpp"

namespace varve::serve {

namespace {

constexpr std::string_view k_api = "/api/";
constexpr std::size_t k_longest_id = 64;
constexpr std::pair<std::string_view, StoreDocument*> k_documents[] = {
    {"record", record_document},     {"explain", explain_document}, {"stats", stats_document},
    {"jobs", jobs_document},         {"table", table_document},     {"accounts", accounts_document},
    {"activity", activity_document}, {"tables", tables_document},   {"fate", fate_document},
    {"outline", outline_document}};

// The store's name or the last component of its path, of characters that need no escape anywhere;
// different for each store.
std::string id_of(const std::string& name,
                  const std::vector<std::unique_ptr<ExploredStore>>& others) {
  std::string trimmed = name;
  while (trimmed.size() > 1 && trimmed.ends_with('/')) {
    trimmed.pop_back();
  }
  std::string id = io::split_path(trimmed).name.substr(0, k_longest_id);
  for (char& c : id) {
    const auto byte = static_cast<unsigned char>(c);
    c = (byte < 0x80 && std::isalnum(byte) != 0) || c == '.' || c == '_' ? c : '-';
  }
  if (id.empty() || id == "." || id == "..") {
    id = "store";
  }
  const auto taken = [&](const std::string& wanted) {
    return std::ranges::any_of(others, [&](const auto& other) { return other->id() == wanted; });
  };
  std::string wanted = id;
  for (int i = 2; taken(wanted); ++i) {
    wanted = id + '-' + std::to_string(i);
  }
  return wanted;
}

}  // namespace

// One request about one store.
class Explorer::Call {
 public:
  Call(Explorer& explorer, ExploredStore& store, const HttpRequest& request)
      : explorer_(explorer), store_(store), request_(request) {}

  HttpResponse run(std::string_view what) {
    if (what == "check") {
      return check();
    }
    if (request_.method != "GET" && request_.method != "HEAD") {
      return refused_answer(405, "method", "this resource is read-only; use GET or HEAD");
    }
    if (what == "status") {
      return document_answer(Json::object()
                                 .set("generation", store_.generation())
                                 .set("check", check_with_advice(store_.check())));
    }
    if (what == "overview") {
      return overview();
    }
    if (what == "map" || what == "findings") {
      return from_check(what == "map" ? map_document : findings_document);
    }
    if (what == "records") {
      return records();
    }
    for (const auto& [name, document] : k_documents) {
      if (name == what) {
        return read(document);
      }
    }
    return refused_answer(404, "path", "unknown API endpoint");
  }

 private:
  Json check_with_advice(const ExploredStore::CheckState& state) const {
    Json json = check_json(state);
    if (state.result == nullptr) {
      return json;
    }
    const std::string upgrade = "a later release has written a part of this store, so " +
                                std::string(model::k_newer_data_advice);
    const CheckResult& result = *state.result;
    switch (store::next_step(store_.format(), result.report.verdict, result.findings)) {
      case store::NextStep::none:
        break;
      case store::NextStep::repair:
        json.set("advice", store::damage_advice(store_.files(), store_.path()));
        break;
      case store::NextStep::upgrade:
        json.set("advice", upgrade);
        break;
      case store::NextStep::repair_and_upgrade:
        json.set("advice", store::damage_advice(store_.files(), store_.path()) + "; " + upgrade);
        break;
    }
    return json;
  }

  // Begins the check anew. A page of another site cannot: browsers say where a form comes from.
  HttpResponse check() {
    if (request_.method != "POST") {
      return refused_answer(405, "method", "use POST to start a check");
    }
    store_.begin_check();
    return document_answer(check_with_advice(store_.check()));
  }

  HttpResponse overview() {
    // The check is told as it is now; the rest is kept as long as the store does not change.
    const std::string generation = store_.generation();
    HttpResponse response = explorer_.answers_.answer(
        request_.path,
        [store = &store_](auto sign) {
          ReadingFiles reading(store->files(), sign);
          return document_answer(info_document(*store, reading));
        },
        generation);
    if (response.status != 200) {
      return response;
    }
    auto& body = std::get<std::string>(response.body.front());
    body = Json::object()
               .set("schema", "varve.overview/1")
               .set("generation", generation)
               .set("store", Json::raw(body))
               .set("check", check_with_advice(store_.check()))
               .text(true);
    return response;
  }

  HttpResponse from_check(decltype(map_document)* make) {
    const ExploredStore::CheckState state = store_.check();
    if (state.result == nullptr) {
      return document_answer(Json::object()
                                 .set("schema", "varve.pending/1")
                                 .set("pending", true)
                                 .set("check", check_with_advice(state)),
                             202);
    }
    auto document = make(*state.result, request_);
    if (!document) {
      return failed_answer(document.error());
    }
    return document_answer(document->set("check", check_with_advice(state)));
  }

  HttpResponse records() {
    auto query = parse_record_query(store_.format(), request_);
    if (!query) {
      return failed_answer(query.error());
    }
    // A list that was begun on an older state of the store goes on in it.
    const std::string* const earlier = request_.parameter("generation");
    const std::string current = store_.generation();
    const auto work = [store = &store_, pages = &explorer_.pages_, query = *query,
                       generation = earlier != nullptr ? *earlier : current](auto sign) {
      const auto page = pages->page(*store, generation, query, sign);
      return page ? document_answer(*page) : failed_answer(page.error());
    };
    return explorer_.answers_.answer(key() + query->list_key(), work, current);
  }

  HttpResponse read(StoreDocument* make) {
    const auto work = [store = &store_, make, request = request_](auto sign) {
      ReadingFiles reading(store->files(), sign);
      const auto document = make(*store, reading, request);
      return document ? document_answer(*document) : failed_answer(document.error());
    };
    return explorer_.answers_.answer(key(), work, store_.generation());
  }

  // The same for the same request, and only for it.
  std::string key() const {
    std::string out = request_.path;
    for (const auto& [name, value] : request_.parameters) {
      out += '\n' + std::to_string(name.size()) + ' ' + std::to_string(value.size()) + ' ' + name +
             value;
    }
    return out;
  }

  Explorer& explorer_;
  ExploredStore& store_;
  const HttpRequest& request_;
};

Explorer::Explorer(io::FileSystem& files, const std::vector<Store>& stores,
                   AnswerCache::Limits limits, io::Environment& clock)
    : answers_(limits) {
  for (const Store& store : stores) {
    stores_.push_back(std::make_unique<ExploredStore>(
        store.files != nullptr ? *store.files : files, *store.format, store.path,
        id_of(store.name.empty() ? store.path : store.name, stores_), store.open, clock));
  }
}

Explorer::~Explorer() = default;

HttpResponse Explorer::handle(const HttpRequest& request) {
  const std::string* site = request.header("Sec-Fetch-Site");
  if (site != nullptr && *site == "cross-site" && request.path.starts_with(k_api)) {
    return refused_answer(403, "cross_site", "cross-site requests to the explorer are not allowed");
  }
  if (request.path.starts_with(k_api)) {
    return handle_api(request);
  }
  return page_answer(request);
}

HttpResponse Explorer::handle_api(const HttpRequest& request) {
  std::string_view path = std::string_view(request.path).substr(k_api.size());
  if (path == "stores") {
    return request.method == "GET" || request.method == "HEAD"
               ? stores_answer()
               : refused_answer(405, "method", "this resource is read-only; use GET or HEAD");
  }
  const std::size_t slash = path.find('/');
  const std::string_view id = path.substr(0, slash);
  const auto store = std::ranges::find_if(stores_, [&](const auto& s) { return s->id() == id; });
  if (slash == std::string_view::npos || store == stores_.end()) {
    return refused_answer(404, "path", "no store with that name is being served");
  }
  return Call(*this, **store, request).run(path.substr(slash + 1));
}

HttpResponse Explorer::stores_answer() const {
  Json list = Json::array();
  for (const auto& store : stores_) {
    list.push(Json::object()
                  .set("id", store->id())
                  .set("path", store->path())
                  .set("format", store->format().name()));
  }
  return document_answer(
      Json::object().set("schema", "varve.stores/1").set("stores", std::move(list)));
}

}  // namespace varve::serve
