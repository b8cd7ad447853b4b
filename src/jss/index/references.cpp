// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/index/references.hpp"

#include <algorithm>
#include <array>

#include "engine/row_batcher.hpp"
#include "model/index_hints.hpp"

namespace varve::jss {

namespace {

std::optional<std::string_view> subject_post(CborItem record) {
  return record.member("subject").member("uri").text();
}
std::optional<std::string_view> subject_account(CborItem record) {
  return record.member("subject").text();
}
std::optional<std::string_view> parent_post(CborItem record) {
  return record.member("reply").member("parent").member("uri").text();
}
std::optional<std::string_view> quoted_post(CborItem record) {
  const CborItem quoted = record.member("embed").member("record");
  const auto without_media = quoted.member("uri").text();
  return without_media ? without_media : quoted.member("record").member("uri").text();
}

// Each has a key of its own, so that the reposts of a post do not cost the blocks of its likes.
constexpr std::array k_indexed_references{
    ReferenceColumn{"app.bsky.feed.like", "subject_uri", 6, subject_post},
    ReferenceColumn{"app.bsky.feed.repost", "subject_uri", 7, subject_post},
    ReferenceColumn{"app.bsky.graph.follow", "subject_did", 8, subject_account},
    ReferenceColumn{"app.bsky.graph.block", "subject_did", 9, subject_account},
    ReferenceColumn{k_indexed_posts, "reply_parent_uri", 10, parent_post},
    ReferenceColumn{k_indexed_posts, "quoted_uri", 11, quoted_post},
};

}  // namespace

void append_reference_keys(const BlockColumns& block, std::size_t row,
                           std::vector<IndexKey>& keys) {
  if (!is_materialization(block.kind[row])) {
    return;
  }
  const std::string_view collection = block.collection.at(row);
  for (const ReferenceColumn& column : k_indexed_references) {
    if (column.collection != collection) {
      continue;
    }
    if (const auto target = column.target(CborItem(base::as_bytes(block.payload.at(row))))) {
      keys.push_back(IndexKey::numbered(column.key_number, *target));
    }
  }
}

WantedReferences::WantedReferences(const ScanRequest& request) {
  const std::vector<std::string> collections =
      model::filter_values(request.predicate, "collection");
  for (const ReferenceColumn& column : k_indexed_references) {
    if (collections.size() != 1 || collections.front() != column.collection) {
      continue;
    }
    const auto targets = model::wanted_uris(request, model::reference_option(column.name).c_str());
    if (!targets.empty()) {
      conditions_.push_back({&column, {targets.begin(), targets.end()}});
    }
  }
}

bool WantedReferences::contains(std::string_view record) const {
  return std::ranges::all_of(conditions_, [&](const Condition& condition) {
    const auto target = condition.column->target(CborItem(base::as_bytes(record)));
    return target && condition.targets.contains(*target);
  });
}

std::vector<IndexKey> WantedReferences::keys() const {
  std::vector<IndexKey> keys;
  if (!conditions_.empty()) {
    const Condition& first = conditions_.front();
    for (const std::string& target : first.targets) {
      keys.push_back(IndexKey::numbered(first.column->key_number, target));
    }
  }
  return keys;
}

}  // namespace varve::jss
