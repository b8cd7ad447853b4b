// SPDX-License-Identifier: MIT OR Apache-2.0
// One server on loopback for a whole life: Varve's own services if the store is an archive, and as
// much of ClickHouse as a load uses.
#pragma once

#include <mutex>
#include <sstream>

#include "explorer/services/context.hpp"
#include "http/answers.hpp"
#include "serve/stream_service.hpp"
#include "tests/life/readers/store.hpp"

namespace varve::test {

// A ReplacingMergeTree, with the table of its loads.
class FakeTable {
 public:
  std::map<std::string, std::string> rows;  // by key, without the columns of their place
  std::vector<std::vector<std::string>> loads;
  std::string needless_query;  // that a load with a cursor should not have asked
  int overwritten = 0;         // rows that another record has replaced

  std::string run(const std::string& sql, std::string_view body) {
    if (sql.contains("_varve_loads")) {
      return run_on_loads(sql, body);
    }
    if (sql.starts_with("CREATE")) {
      create(sql);
    } else if (sql.starts_with("INSERT")) {
      insert(body);
    } else if (sql.starts_with("SELECT count() FROM")) {
      return std::to_string(rows.size()) + "\n";
    } else if (sql.starts_with("SELECT")) {
      needless_query = rows.empty() ? needless_query : sql;
      return "0\t0\n";
    }
    std::string described;
    for (const auto& [name, type] : columns_) {
      described += name + '\t' + type + '\n';
    }
    return sql.starts_with("DESCRIBE") ? described : "";
  }

 private:
  std::string run_on_loads(const std::string& sql, std::string_view body) {
    if (sql.starts_with("INSERT")) {
      std::istringstream fields{std::string(body.substr(0, body.size() - 1)) + '\t'};
      loads.emplace_back();
      for (std::string field; std::getline(fields, field, '\t');) {
        loads.back().push_back(field);
      }
    } else if (sql.starts_with("SELECT") && !loads.empty()) {
      return loads.back().at(1) + '\t' + loads.back().at(2) + '\t' + loads.back().at(3) + '\n';
    }
    return sql.starts_with("DESCRIBE") ? "numbering\tString\n" : "";
  }

  void create(const std::string& sql) {
    const std::size_t begin = sql.find('(') + 1;
    std::istringstream words(sql.substr(begin, sql.find(") ENGINE") - begin) + ',');
    columns_.clear();
    for (std::string name, type; words >> name >> type;) {
      columns_.emplace_back(name.substr(1, name.size() - 2), type.substr(0, type.size() - 1));
    }
    key_ = sql.substr(sql.find("ORDER BY"));
  }

  // RowBinaryWithNamesAndTypes.
  void insert(std::string_view body) {
    const auto take = [&](std::size_t size) {
      return std::exchange(body, body.substr(size)).substr(0, size);
    };
    const auto varint = [&] {
      std::size_t value = 0;
      for (unsigned shift = 0, byte = 0x80; byte >= 0x80; shift += 7) {
        byte = static_cast<unsigned char>(take(1).at(0));
        value |= std::size_t{byte & 0x7FU} << shift;
      }
      return value;
    };
    for (std::size_t texts = 2 * varint(); texts != 0; --texts) {
      take(varint());
    }
    while (!body.empty()) {
      std::string key;
      std::string content;
      for (const auto& [name, type] : columns_) {
        std::string value = "|";
        if (!type.starts_with("Nullable") || take(1).at(0) == 0) {
          value +=
              take(type.contains("String") ? varint()
                                           : std::stoul(type.substr(type.find("Int") + 3)) / 8);
        }
        key += key_.contains('`' + name + '`') ? value : "";
        content += name.starts_with("at_") ? "" : value;
      }
      overwritten += rows.try_emplace(key, content).first->second != content ? 1 : 0;
    }
  }

  std::vector<std::pair<std::string, std::string>> columns_;  // names and types
  std::string key_;
};

class LifeServer {
 public:
  explicit LifeServer(LifeStore& store)
      : store_(store), context_{http_, metrics_, store.files, {}, {}, {}} {
    http_.add("POST", "/", [this](const serve::HttpRequest& request) {
      const std::string& sql = *request.parameter("query");
      const std::size_t name = sql.find("`to_") + 1;
      const std::lock_guard lock(mutex_);
      FakeTable& table = tables_[sql.substr(name, sql.find_first_of("_`", name + 3) - name)];
      return serve::text_answer(table.run(sql, request.body), "text/plain");
    });
    if (store.is_jss()) {
      serve_archive(store);
    }
    must(http_.start(), "starting the server");
  }
  ~LifeServer() { http_.stop({}); }

  std::string url() const { return http_.url(); }
  FakeTable table(const std::string& name) {
    const std::lock_guard lock(mutex_);
    return tables_[name];
  }
  // Stands in for the tail's own thread, so that a life depends on its seed alone.
  void poll() const {
    if (streams) {
      const auto view = streams->tail().look_now();
      VARVE_RULE(model, view || store_.is_damaged(), view.error().text());
    }
  }

  std::unique_ptr<serve::StreamService> streams;

 private:
  void serve_archive(LifeStore& store) {
    context_.stores.push_back({"life", store.path, "jss"});
    context_.archive = 0;
    must(serve::install_archive_endpoints(context_));
    serve::StreamServiceOptions options;
    options.look_back = std::chrono::hours(24 * 365 * 100);
    options.tail.poll = std::chrono::hours(1);
    options.tail.patience = {};
    options.tail.max_kept_blocks = store.life.below(2) * 8;
    options.limits.wait = std::chrono::milliseconds(1);
    // A session then listens to its client only when it has sent everything.
    options.limits.now = [] { return std::chrono::steady_clock::time_point(); };
    streams = serve::StreamService::open(store.files, store.path, std::move(options)).value();
    for (serve::WebSocketRoute& route : streams->routes()) {
      http_.add(std::move(route));
    }
  }
  static serve::HttpServerOptions any_port() {
    serve::HttpServerOptions options;
    options.port = 0;
    return options;
  }

  const LifeStore& store_;
  std::mutex mutex_;  // of tables_
  std::map<std::string, FakeTable> tables_;
  serve::HttpServer http_{any_port()};
  serve::Metrics metrics_;
  serve::ServeContext context_;
};

}  // namespace varve::test
