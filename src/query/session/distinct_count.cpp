// SPDX-License-Identifier: MIT OR Apache-2.0
#include "query/session/distinct_count.hpp"

#include <algorithm>
#include <cmath>
#include <memory>
#include <new>
#include <utility>
#include <vector>

#include "base/allocated.hpp"
#include "base/highest_by_key.hpp"
#include "base/interrupt.hpp"
#include "query/module/scratch_database.hpp"
#include "query/sql_text.hpp"

namespace varve::query {

namespace {

constexpr const char* k_distinct_count_name = "varve_count_distinct";
// Most groups are so small, and a hash table would cost them more than a search.
constexpr std::size_t k_max_listed_values = 16;
// About a millisecond of the sort.
constexpr int k_sort_steps_per_poll = 100'000;

// Two values have the same key exactly if SQLite takes them as equal, as it does 1 and 1.0.
void make_distinct_key(sqlite3_value* value, std::string& key) {
  const auto assign_number = [&](int type, auto number) {
    key.assign(1, static_cast<char>(type))
        .append(reinterpret_cast<const char*>(&number), sizeof number);
  };
  const int type = sqlite3_value_type(value);
  if (type == SQLITE_INTEGER) {
    assign_number(type, sqlite3_value_int64(value));
  } else if (type == SQLITE_FLOAT) {
    constexpr double k_integer_bound = 0x1p63;
    const double real = sqlite3_value_double(value);
    if (real == std::trunc(real) && real >= -k_integer_bound && real < k_integer_bound) {
      assign_number(SQLITE_INTEGER, static_cast<sqlite3_int64>(real));
    } else {
      assign_number(type, real);
    }
  } else {
    const auto* const bytes = static_cast<const char*>(sqlite3_value_blob(value));
    const auto size = static_cast<std::size_t>(sqlite3_value_bytes(value));
    key.assign(1, static_cast<char>(type)).append(size > 0 ? base::allocated(bytes) : "", size);
  }
}

// The keys of one group.
class DistinctKeys {
 public:
  explicit DistinctKeys(std::uint64_t memory_bytes) : memory_bytes_(memory_bytes) {}

  Result<void> add(const std::string& key) {
    if (std::ranges::count(first_, key) != 0) {
      return {};
    }
    if (first_.size() < k_max_listed_values) {
      first_.push_back(key);
      return {};
    }
    others_.raise(key, 1);
    if (others_.memory_bytes() <= memory_bytes_) {
      return {};
    }
    return spill();
  }

  // Call it once.
  Result<std::int64_t> count() {
    if (spilled_.get() == nullptr) {
      return std::ssize(first_) + static_cast<std::int64_t>(others_.size());
    }
    VARVE_TRY(spill());
    const auto is_interrupted = [](void*) { return base::is_interrupted() ? 1 : 0; };
    sqlite3_progress_handler(spilled_.get(), k_sort_steps_per_poll, is_interrupted, nullptr);
    VARVE_ASSIGN(const Statement groups,
                 spilled_.prepare("select count(*) from (select 1 from t group by k)"));
    VARVE_TRY(spilled_.check(sqlite3_step(groups.get())));
    return std::ssize(first_) + sqlite3_column_int64(groups.get(), 0);
  }

 private:
  Result<void> spill() {
    if (spilled_.get() == nullptr) {
      VARVE_TRY(spilled_.open(memory_bytes_ / 4));  // its sort takes as much again
      VARVE_TRY(spilled_.execute("create table t(k)"));
    }
    VARVE_ASSIGN(const Statement insert, spilled_.prepare("insert into t values (?)"));
    int code = SQLITE_OK;
    others_.for_each([&](std::string_view key, std::uint64_t) {
      if (code == SQLITE_OK) {
        code = sqlite3_bind_blob64(insert.get(), 1, key.data(), key.size(), SQLITE_STATIC);
      }
      if (code == SQLITE_OK) {
        sqlite3_step(insert.get());
        code = sqlite3_reset(insert.get());
      }
    });
    others_ = base::HighestByKey();
    return spilled_.check(code);
  }

  std::uint64_t memory_bytes_;
  std::vector<std::string> first_;
  base::HighestByKey others_;  // since the last spill
  ScratchDatabase spilled_{"the distinct values"};
};

// What the calls of one connection share.
struct DistinctCounting {
  std::uint64_t memory_bytes = 0;  // for each call
  std::optional<Error>* error = nullptr;
  std::string key = {};  // keeps its buffer

  void fail_call(sqlite3_context* context, const Error& cause) const {
    if (base::is_interrupted()) {
      sqlite3_result_error_code(context, SQLITE_INTERRUPT);
      return;
    }
    *error = error->value_or(cause);
    sqlite3_result_error(context, cause.message.c_str(), -1);
  }
};

void step_distinct_count(sqlite3_context* context, int, sqlite3_value** values) try {
  if (sqlite3_value_type(values[0]) == SQLITE_NULL) {
    return;
  }
  auto& shared = *static_cast<DistinctCounting*>(sqlite3_user_data(context));
  DistinctKeys*& keys = *base::allocated(
      static_cast<DistinctKeys**>(sqlite3_aggregate_context(context, sizeof(DistinctKeys*))));
  if (keys == nullptr) {
    keys = std::make_unique<DistinctKeys>(shared.memory_bytes).release();
  }
  make_distinct_key(values[0], shared.key);
  if (const Result<void> added = keys->add(shared.key); !added) {
    shared.fail_call(context, added.error());
  }
} catch (const std::bad_alloc&) {
  sqlite3_result_error_nomem(context);
}

// SQLite also calls it when it abandons a group.
void end_distinct_count(sqlite3_context* context) try {
  auto* const slot = static_cast<DistinctKeys**>(sqlite3_aggregate_context(context, 0));
  const std::unique_ptr<DistinctKeys> keys(slot != nullptr ? *slot : nullptr);
  const Result<std::int64_t> count = keys ? keys->count() : Result<std::int64_t>(0);
  if (count) {
    sqlite3_result_int64(context, *count);
  } else {
    static_cast<DistinctCounting*>(sqlite3_user_data(context))->fail_call(context, count.error());
  }
} catch (const std::bad_alloc&) {
  sqlite3_result_error_nomem(context);
}

}  // namespace

Result<std::optional<std::string>> replace_distinct_counts(sqlite3* connection,
                                                           std::string_view statement,
                                                           std::uint64_t memory_bytes,
                                                           std::optional<Error>& error) {
  const SqlTokens tokens(statement, SqlEngine::sqlite);
  std::string replaced;
  const char* copied = statement.data();
  std::uint64_t calls = 0;
  for (std::size_t at = 0; at < tokens.size(); ++at) {
    if (tokens[at].is({"count"}) && tokens[at + 1].is({"("}) && tokens[at + 2].is({"distinct"})) {
      replaced.append(copied, tokens[at].source.data()).append(k_distinct_count_name).append("(");
      copied = tokens[at + 2].source.data() + tokens[at + 2].source.size();
      ++calls;
    }
  }
  // A function is not told its argument's collation.
  if (calls == 0 || tokens.has_name("collate")) {
    return std::nullopt;
  }
  auto shared = std::make_unique<DistinctCounting>(DistinctCounting{memory_bytes / calls, &error});
  const auto destroy = [](void* owned) {
    std::unique_ptr<DistinctCounting>(static_cast<DistinctCounting*>(owned)).reset();
  };
  if (sqlite3_create_function_v2(connection, k_distinct_count_name, 1, SQLITE_UTF8,
                                 shared.release(), nullptr, step_distinct_count, end_distinct_count,
                                 destroy) != SQLITE_OK) {
    return fail(ErrorCode::io, "sqlite", sqlite3_errmsg(connection));
  }
  return replaced.append(copied, statement.data() + statement.size());
}

}  // namespace varve::query
