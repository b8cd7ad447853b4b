// SPDX-License-Identifier: MIT OR Apache-2.0
#include "query/module/group_counts.hpp"

#include <algorithm>

#include "base/allocated.hpp"
#include "base/text_coding.hpp"

namespace varve::query {

namespace {

// A key is the values one after another. Each is a byte for its type and, unless it is null, its
// bytes and an end. All bytes of a value that descends are inverted.
constexpr char k_null_value = 0;
constexpr char k_text_value = 1;
constexpr char k_blob_value = 2;  // SQLite is given text that is not UTF-8 as a BLOB
constexpr std::string_view k_value_end{"\0\1", 2};
constexpr std::string_view k_zero_in_value{"\0\2", 2};

void append_group_value(std::string& key, std::string_view value) {
  key += base::is_utf8(value) ? k_text_value : k_blob_value;
  for (std::size_t zero = 0; (zero = value.find('\0')) != value.npos;) {
    key.append(value.substr(0, zero)).append(k_zero_in_value);
    value.remove_prefix(zero + 1);
  }
  key.append(value).append(k_value_end);
}

}  // namespace

void append_group_key(std::string& key, const Batch& batch, std::size_t row,
                      std::span<const OrderTerm> columns) {
  for (const OrderTerm& term : columns) {
    const Column& column = batch.columns[term.column];
    const std::size_t begin = key.size();
    if (column.layout == Column::Layout::absent || column.is_null(row)) {
      key += k_null_value;
    } else {
      append_group_value(key, column.bytes(row));
    }
    if (term.descends) {
      for (char& byte : std::span(key).subspan(begin)) {
        byte = static_cast<char>(~byte);
      }
    }
  }
}

void GroupCounts::decode(std::string_view key) {
  const char* at = key.data();
  for (std::size_t i = 0; i < columns_.size(); ++i) {
    const int mask = columns_[i].descends ? ~0 : 0;
    const auto take = [&] { return static_cast<char>(*at++ ^ mask); };
    std::optional<std::string>& text = values_[i];
    if (take() == k_null_value) {
      text.reset();
      continue;
    }
    text = "";  // keeps its buffer
    for (char byte = take(); byte != '\0' || take() == k_zero_in_value[1]; byte = take()) {
      *text += byte;
    }
  }
}

Result<void> GroupCounts::add(const Batch& batch, std::size_t row, std::int64_t count) {
  key_.clear();
  append_group_key(key_, batch, row, columns_);
  counts_.raise(key_, counts_.find(key_) + static_cast<std::uint64_t>(count));
  if (counts_.memory_bytes() + counts_.size() * sizeof(sorted_[0]) > memory_bytes_) {
    return spill();
  }
  return {};
}

void GroupCounts::sort_memory() {
  sorted_.reserve(counts_.size());
  counts_.for_each(
      [&](std::string_view key, std::uint64_t count) { sorted_.emplace_back(key, count); });
  std::ranges::sort(sorted_, {}, &decltype(sorted_)::value_type::first);
}

Result<void> GroupCounts::spill() {
  if (spilled_.get() == nullptr) {
    VARVE_TRY(spilled_.open(memory_bytes_ / 4));  // its sort takes as much again
    VARVE_TRY(spilled_.execute("create table t(k, n)"));
  }
  VARVE_ASSIGN(const Statement insert, spilled_.prepare("insert into t values (?, ?)"));
  int code = SQLITE_OK;
  counts_.for_each([&](std::string_view key, std::uint64_t count) {
    if (code == SQLITE_OK) {
      code = sqlite3_bind_blob64(insert.get(), 1, key.data(), key.size(), SQLITE_STATIC);
    }
    if (code == SQLITE_OK) {
      sqlite3_bind_int64(insert.get(), 2, static_cast<sqlite3_int64>(count));
      sqlite3_step(insert.get());
      code = sqlite3_reset(insert.get());
    }
  });
  counts_ = base::HighestByKey();
  return spilled_.check(code);
}

Result<void> GroupCounts::sort() {
  if (spilled_.get() == nullptr) {
    sort_memory();
    return {};
  }
  VARVE_TRY(spill());
  VARVE_ASSIGN(select_, spilled_.prepare("select k, n from t order by k"));
  return {};
}

Result<bool> GroupCounts::next() {
  if (!select_) {
    if (next_ == sorted_.size()) {
      return false;
    }
    decode(sorted_[next_].first);
    count_ = static_cast<std::int64_t>(sorted_[next_++].second);
    return true;
  }
  const int code = sqlite3_step(select_.get());
  VARVE_TRY(spilled_.check(code));
  if (code != SQLITE_ROW) {
    return false;
  }
  const auto* const key =
      static_cast<const char*>(base::allocated(sqlite3_column_blob(select_.get(), 0)));
  decode({key, static_cast<std::size_t>(sqlite3_column_bytes(select_.get(), 0))});
  count_ = sqlite3_column_int64(select_.get(), 1);
  return true;
}

const std::optional<std::string>& GroupCounts::value(std::size_t column) const {
  const auto term = std::ranges::find(columns_, column, &OrderTerm::column);
  return values_[static_cast<std::size_t>(term - columns_.begin())];
}

}  // namespace varve::query
