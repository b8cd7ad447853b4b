// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/rows/delivered_records.hpp"

#include <algorithm>
#include <iterator>
#include <unordered_map>

#include "base/format.hpp"
#include "base/in_quotes.hpp"

namespace varve::database {

namespace {

constexpr std::string_view k_delivered_table = "varve_delivered";
// Such a URI is one that stored_key() has encoded. Any other begins with its account's DID.
constexpr std::string_view k_is_encoded_uri = "substr(uri, 1, 5) <> 'at://'";

}  // namespace

Result<void> DeliveredRecords::open() {
  VARVE_ASSIGN(exists_, layout_.has_own(database_, k_delivered_table));
  if (exists_) {
    VARVE_TRY(layout_.prepare_own(database_, k_revisions_table, "did text primary key, rev text",
                                  "(did)"));
  }
  return {};
}

Result<void> DeliveredRecords::create() {
  // A second index of all entries would cost another page for each account in a transaction.
  const std::string index = database_.dialect().sorts_bytewise
                                ? base::format("(did) where {}", k_is_encoded_uri)
                                : "(did)";
  VARVE_TRY(layout_.prepare_own(database_, k_delivered_table,
                                "uri text primary key, did text not null, cid text", index));
  return open();
}

Result<void> DeliveredRecords::add(const Table& table, std::span<const SqlRow> rows) {
  if (!exists_ || rows.empty()) {
    return {};
  }
  std::vector<SqlRow> indexable;
  std::ranges::copy_if(rows, std::back_inserter(indexable), [](const SqlRow& one) {
    return one.key().size() <= k_max_indexed_key_bytes;
  });
  const SqlTable entries{layout_.own_name(k_delivered_table),
                         {{"uri", SqlType::key, store::k_feed_uri},
                          {"did", SqlType::key, store::k_feed_did},
                          {"cid", SqlType::text, table.cid_field}}};
  const std::string differs = base::format("t.cid {} excluded.cid", database_.dialect().differs);
  return database_.insert(
      entries, indexable,
      {"on conflict (uri) do update set cid = excluded.cid where " + differs, differs});
}

Result<void> DeliveredRecords::add_revisions(
    const std::map<std::string, std::string, std::less<>>& revisions) {
  if (!exists_ || revisions.empty()) {
    return {};
  }
  const Schema schema{{{.name = "did"}, {.name = "rev"}}};
  BatchBuilder builder(schema);
  Batch batch;
  std::vector<SqlRow> rows;
  for (const auto& [did, rev] : revisions) {
    if (did.size() <= k_max_indexed_key_bytes) {
      builder.add_bytes(0, did);
      builder.add_bytes(1, rev);
      builder.end_row();
      rows.push_back({&batch, rows.size()});
    }
  }
  batch = builder.finish();
  return database_.insert(
      {layout_.own_name(k_revisions_table), {{"did", SqlType::key, 0}, {"rev", SqlType::key, 1}}},
      rows, {"on conflict (did) do update set rev = excluded.rev where t.rev < excluded.rev"});
}

Result<void> DeliveredRecords::start(const Table& table) {
  if (!exists_) {
    return {};
  }
  const std::string entries = layout_.own(k_delivered_table);
  const std::string folder = '/' + table.collection + '/';
  VARVE_TRY(database_.run(
      base::format("delete from {} where substr(uri, length('at://' || did) + 1, {}) = $1", entries,
                   folder.size()),
      {folder}));
  // Without a `where`, SQLite takes `on` for the condition of a join.
  VARVE_TRY(database_.run(
      base::format("insert into {} select uri, did, {} from {} where 1 = 1 on conflict do nothing",
                   entries, base::in_quotes(table.cid), base::in_quotes(table.name))));
  return {};
}

Result<void> DeliveredRecords::remove(std::string_view table, std::string_view before_keys,
                                      std::span<const std::string> keys) {
  if (exists_ && !keys.empty()) {
    VARVE_TRY(database_.for_keys(base::format("delete from {} where {} {}", layout_.own(table),
                                              before_keys, database_.dialect().is_key),
                                 keys));
  }
  return {};
}

Result<void> DeliveredRecords::remove_records(std::span<const std::string> uris) {
  return remove(k_delivered_table, "uri", uris);
}

Result<void> DeliveredRecords::remove_accounts(std::span<const std::string> dids) {
  VARVE_TRY(remove(k_revisions_table, "did", dids));
  if (!database_.dialect().sorts_bytewise) {
    return remove(k_delivered_table, "did", dids);
  }
  VARVE_TRY(remove(k_delivered_table, base::format("{} and did", k_is_encoded_uri), dids));
  return remove(k_delivered_table,
                "uri >= 'at://' || $1 || '/' and uri < 'at://' || $1 || '0' and did", dids);
}

Result<Database::Texts> DeliveredRecords::leave_out_deleted(const Table& table,
                                                            std::vector<SqlRow>& rows) {
  Database::Texts left_out;
  if (!exists_ || rows.empty()) {
    return left_out;
  }
  Database::Texts uris;
  std::ranges::transform(rows, std::back_inserter(uris), &SqlRow::key);
  // A row that the database has rejected is absent too, but is offered again.
  VARVE_ASSIGN(
      const auto found,
      database_.query_keys(
          base::format("select d.uri, d.cid from {} d where d.uri {} and d.cid is not null and "
                       "(select 1 from {} t where t.uri = d.uri) is null and "
                       "not exists (select 1 from {} r where r.uri = d.uri)",
                       layout_.own(k_delivered_table), database_.dialect().is_key,
                       base::in_quotes(table.name), layout_.own("varve_rejected")),
          uris));
  std::unordered_map<std::string, std::string> deleted;  // their CIDs
  for (const Database::Texts& row : found) {
    deleted.emplace(row[0], row[1]);
  }
  const auto is_wanted = [&](const SqlRow& one) {
    const auto entry = deleted.empty() ? deleted.end() : deleted.find(one.key());
    return entry == deleted.end() || entry->second != table.cid_of(one);
  };
  const auto others = std::ranges::partition(rows, is_wanted);
  std::ranges::transform(others, std::back_inserter(left_out), &SqlRow::key);
  rows.erase(others.begin(), others.end());
  return left_out;
}

}  // namespace varve::database
