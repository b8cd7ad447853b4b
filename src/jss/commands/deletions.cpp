// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/commands/deletions.hpp"

#include <string>

#include "jss/codec/layout.hpp"
#include "jss/commands/table_view.hpp"
#include "jss/payload/dag_cbor.hpp"
#include "jss/payload/log_schema.hpp"
#include "jss/payload/marker_body.hpp"
#include "jss/read/log_order.hpp"
#include "jss/state/fold_scan.hpp"
#include "model/deletion_keys.hpp"

namespace varve::jss {

namespace {

model::Change::Kind change_kind_of(Kind kind, base::ByteSpan payload) {
  using To = model::Change::Kind;
  switch (kind) {
    case Kind::create:
      return To::create;
    case Kind::update:
      return To::update;
    case Kind::create_resync:
      return To::restate;
    case Kind::remove:
      return To::remove;
    case Kind::sync:
      return To::reset;
    case Kind::account:
      return is_account_deletion(payload) ? To::end : To::status;
    case Kind::identity:
      break;
  }
  return To::identity;
}

// Nullopt for a change that is not reported.
std::optional<std::string_view> key_prefix_of(const model::Change& change, bool wants_statuses) {
  using enum model::Change::Kind;
  if (wants_statuses ? !change.active.has_value()
                     : change.kind == status || change.kind == identity) {
    return std::nullopt;
  }
  if (wants_statuses) {
    return change.hidden ? model::k_hidden_key : model::k_shown_key;
  }
  return change.is_put() ? model::k_renewed_key : change.kind == reset ? model::k_reset_key : "";
}

}  // namespace

std::vector<model::Change> read_changes(const Batch& log) {
  const std::vector<Column>& c = log.columns;
  const Column& first_times = c[k_log_indexed_at];
  const bool has_first_times = first_times.layout != Column::Layout::absent;
  std::vector<model::Change> changes;
  changes.reserve(log.rows);
  for (const std::size_t row : rows_by_seq(log)) {
    const auto kind = static_cast<Kind>(c[k_log_kind].value<std::uint8_t>(row));
    const base::ByteSpan payload = base::as_bytes(c[k_log_payload].bytes(row));
    model::Change change{.kind = change_kind_of(kind, payload),
                         .log_row = static_cast<std::uint32_t>(row),
                         .seq = c[k_log_seq].value<std::uint64_t>(row),
                         .witnessed_at = c[k_log_witnessed_at].value<std::int64_t>(row),
                         .indexed_at = has_first_times && !first_times.is_null(row)
                                           ? first_times.value<std::int64_t>(row)
                                           : 0,
                         .did = c[k_log_did].bytes(row),
                         .collection = c[k_log_collection].bytes(row),
                         .rkey = c[k_log_rkey].bytes(row),
                         .revision = c[k_log_rev].bytes(row),
                         .payload_bytes = payload.size()};
    if (kind == Kind::identity) {
      change.handle = MarkerBody::read(payload).handle;
    } else if (kind == Kind::account) {
      const MarkerBody body = MarkerBody::read(payload);
      change.active = body.active;
      change.status = body.status;
      change.hidden = body.is_hidden();
    }
    changes.push_back(change);
  }
  return changes;
}

Result<ScanSummary> scan_deletions(StoreView& view, const ScanRequest& request,
                                   const model::OnDeletion& found, FindingSink& findings) {
  const bool wants_statuses = request.options.contains(model::k_statuses_option);
  ScanRequest log = fold_request(request);
  log.options[k_source_rows_option] = log.options[k_with_deletes_option] = "1";
  std::string key;
  return scan_batches(view, log, findings, [&](const Batch& batch) -> Result<bool> {
    for (const model::Change& change : read_changes(batch)) {
      if (const auto prefix = key_prefix_of(change, wants_statuses)) {
        key.assign(*prefix).append("at://").append(change.did);
        if (change.is_of_record()) {
          key.append("/").append(change.collection).append("/").append(change.rkey);
        }
        VARVE_TRY(found(key, change.seq));
      }
    }
    return true;
  });
}

}  // namespace varve::jss
