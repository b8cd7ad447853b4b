// SPDX-License-Identifier: MIT OR Apache-2.0
// The markers are folded like records. A marker's path is what it states: a handle, a status or
// neither. Its `rev` carries its time.
#include "jss/state/account_table.hpp"

#include <array>

#include "jss/codec/layout.hpp"
#include "jss/payload/log_schema.hpp"
#include "jss/payload/marker_body.hpp"
#include "jss/read/select.hpp"
#include "jss/state/fold_scan.hpp"
#include "jss/state/live_records.hpp"
#include "model/table_options.hpp"

namespace varve::jss {

namespace {

constexpr std::string_view k_states_handle = "handle";
constexpr std::string_view k_states_status = "status";

struct AccountRow {
  std::string did;
  std::string handle = {};
  std::optional<bool> active = {};
  std::string status = {};
  std::uint64_t seq = 0;
  std::int64_t witnessed_at = 0;
  bool hidden = false;

  void take(const FoldFields& marker) {
    const MarkerBody body = MarkerBody::read(base::as_bytes(marker.payload));
    if (marker.collection == k_states_handle) {
      handle = body.handle;
    } else if (marker.collection == k_states_status) {
      active = body.active;
      status = body.status;
      hidden = body.is_hidden() || body.is_deleted();
    }
    if (marker.seq >= seq) {
      seq = marker.seq;
      witnessed_at = static_cast<std::int64_t>(base::u64le(marker.rev.data()));
    }
  }

  void write(BatchBuilder& to) const {
    to.add_bytes(0, did);
    if (!handle.empty()) {
      to.add_bytes(1, handle);
    }
    if (active) {
      to.add_u64(2, *active ? 1 : 0);
    }
    if (!status.empty()) {
      to.add_bytes(3, status);
    }
    to.add_u64(4, seq);
    to.add_i64(5, witnessed_at);
    to.end_row();
  }
};

Result<bool> fold_markers(const Batch& log, LiveRecords& markers) {
  const std::vector<Column>& c = log.columns;
  for (std::size_t row = 0; row < log.rows; ++row) {
    std::array<char, sizeof(std::uint64_t)> time{};
    base::store_le(time.data(), c[k_log_witnessed_at].value<std::uint64_t>(row));
    FoldFields marker{.seq = c[k_log_seq].value<std::uint64_t>(row),
                      .did = c[k_log_did].bytes(row),
                      .rev = {time.data(), time.size()},
                      .payload = c[k_log_payload].bytes(row)};
    const MarkerBody body = MarkerBody::read(base::as_bytes(marker.payload));
    if (c[k_log_kind].value<std::uint8_t>(row) == std::uint8_t(Kind::account)) {
      marker.collection = body.active ? k_states_status : "";
    } else {
      marker.collection = body.handle.empty() ? "" : k_states_handle;
    }
    VARVE_TRY(markers.add(marker));
  }
  return true;
}

}  // namespace

const Schema& account_schema() {
  static const Schema schema{{
      {.name = "did"},
      {.name = "handle", .nullable = true},
      {.name = "active", .type = ColumnType::boolean, .nullable = true},
      {.name = "status", .nullable = true, .repeated_text = true},
      {.name = "seq", .type = ColumnType::uint64},
      {.name = "witnessed_at", .type = ColumnType::timestamp_us},
  }};
  return schema;
}

ScanRequest account_events(const ScanRequest& request) {
  ScanRequest log = fold_request(request);
  log.predicate.seq_first.reset();  // an earlier row may have the handle
  log.predicate.terms.push_back({"kind", "identity"});
  log.predicate.terms.push_back({"kind", "account"});
  return log;
}

Result<ScanSummary> scan_accounts(StoreView& archive, const ScanRequest& request, BatchSink& sink,
                                  FindingSink& findings) {
  VARVE_TRY(model::check_columns(account_schema(), request.columns, "table accounts"));
  VARVE_ASSIGN(const RowQuery query, RowQuery::compile(request.predicate));
  if (request.reverse || query.filter.has_kinds() || !query.filter.collections().empty()) {
    return fail(ErrorCode::invalid_argument, "usage",
                "--reverse, --kind and --collection do not apply to the table accounts");
  }
  if (request.limit == 0) {
    return ScanSummary();
  }
  FoldWatch watch(findings);
  VARVE_ASSIGN(const ScanSummary checked, check_foldable(archive, request, watch));
  VARVE_ASSIGN(const FoldSettings settings, fold_settings(request));
  LiveRecords markers(settings);
  const ScanRequest log = account_events(request);
  VARVE_ASSIGN(const ScanSummary read, scan_batches(archive, log, watch, [&](const Batch& batch) {
                 return fold_markers(batch, markers);
               }));
  if (watch.refusal() && !request.partial) {
    return std::unexpected(*watch.refusal());
  }

  const bool active_only = request.options.contains(model::k_active_only_option);
  model::RowBatcher rows(account_schema(), request, sink);
  Result<bool> more = true;
  std::optional<AccountRow> account;
  const auto end_account = [&] {
    if (account && more.value_or(false) && !(active_only && account->hidden) &&
        query.wants(account->seq, account->witnessed_at, std::uint8_t(Kind::account), account->did,
                    {})) {
      account->write(rows.builder());
      more = rows.row_added();
    }
  };
  VARVE_TRY(markers.for_each([&](const FoldRow& row) {
    if (!account || account->did != row.did()) {
      end_account();
      account = AccountRow{std::string(row.did())};
    }
    account->take(row.fields());
  }));
  end_account();
  VARVE_TRY(more);
  VARVE_ASSIGN(const std::uint64_t count, rows.finish());
  return ScanSummary{count, worse(checked.verdict, read.verdict)};
}

}  // namespace varve::jss
