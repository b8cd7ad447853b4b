// SPDX-License-Identifier: MIT OR Apache-2.0
// `info`, `verify`, `cat` and `get --root` for typed files of the span revision.
#include <algorithm>

#include "base/text_coding.hpp"
#include "engine/row_batcher.hpp"
#include "engine/verdict_sink.hpp"
#include "kladde/commands/rows.hpp"
#include "kladde/commands/view.hpp"
#include "kladde/payload/value_outline.hpp"
#include "kladde/read/journal_repair.hpp"
#include "kladde/state/span_world.hpp"

namespace varve::kladde {

namespace {

struct SpanRow {
  RowPlace place;
  SpanEdit edit;
  std::string bytes;
};

// The columns of the log, without ids: the file has one sequence of bytes.
void add_span_row(BatchBuilder& out, const SpanRow& row) {
  using Kind = SpanRecord::Kind;
  const auto column = [](LogColumn name) { return static_cast<std::size_t>(name); };
  const SpanRecord& record = row.edit.record;
  out.add_i64(column(LogColumn::txn), row.place.txn);
  out.add_u64(column(LogColumn::index), row.place.index);
  out.add_bytes(column(LogColumn::op), to_text(record.kind));
  out.add_u64(column(LogColumn::page), row.place.at.page);
  out.add_u64(column(LogColumn::page_offset), row.place.at.offset);
  if (record.kind == Kind::move) {
    out.add_u64(column(LogColumn::src_offset), row.edit.position);
    out.add_u64(column(LogColumn::dst_offset),
                row.edit.position + static_cast<std::uint64_t>(record.distance));
  } else if (record.kind != Kind::seal) {
    out.add_u64(column(LogColumn::offset), row.edit.position);
  }
  if (record.kind != Kind::seal) {
    out.add_u64(column(LogColumn::len), record.length);
  }
  if (record.kind == Kind::splice || record.kind == Kind::paste) {
    out.add_u64(column(LogColumn::old_len), record.removed);
  }
  if (record.kind == Kind::write || record.kind == Kind::splice) {
    out.add_bytes(column(LogColumn::bytes), row.bytes);
  }
  out.end_row();
}

}  // namespace

Result<bool> View::reads_spans() const {
  return keeps_world_ ? Result<bool>(false) : is_typed_span_file(*file_, options_.max_memory_bytes);
}

Result<Verdict> View::check_spans(const SpanObserver& observer, SpanWorld& world,
                                  FindingSink& findings) const {
  model::VerdictSink judged(&findings);
  const auto loaded = load_span_world(*file_, load_request(true), observer, world);
  if (!loaded &&
      (loaded.error().code == ErrorCode::io || loaded.error().code == ErrorCode::locked)) {
    return std::unexpected(loaded.error());
  }
  if (loaded) {
    const auto checked =
        read_span_value(world.schema, base::as_bytes(world.value), std::nullopt, UINT64_MAX);
    if (!checked) {
      judged.add(to_finding(checked.error()));
    }
  }
  for (const Finding& finding : world.findings) {
    judged.add(finding);
  }
  return judged.verdict();
}

Result<void> View::describe_spans(StoreInfo& info) const {
  SpanWorld world;
  FindingList findings;
  VARVE_ASSIGN(const Verdict verdict, check_spans({}, world, findings));
  const auto worst = std::ranges::find_if(findings.findings(), [verdict](const Finding& finding) {
    return finding.severity == Severity::error && finding.verdict == verdict;
  });
  if (verdict == Verdict::unknown) {
    Error error = to_error(worst != findings.findings().end() ? *worst : Finding());
    error.path = path_;
    return std::unexpected(std::move(error));
  }
  info.records = world.records;
  info.units = 1 + world.pages.size();
  info.tail = std::to_string(world.transactions) + " transactions to fold" +
              (world.torn_at ? ", then a torn one" : "");
  info.detail.set("revision", "span")
      .set("governing_slot", world.slot)
      .set("journal_epoch", world.journal_epoch)
      .set("journal_transactions", world.transactions);
  if (verdict == Verdict::damaged && worst != findings.findings().end()) {
    info.detail.set("refused", worst->code);
  } else {
    info.detail.set("value_bytes", std::uint64_t{world.value.size()});
  }
  return {};
}

Result<VerifyReport> View::verify_spans(FindingSink& findings) const {
  SpanWorld world;
  VerifyReport report;
  report.path = path_;
  report.format = "kladde";
  VARVE_ASSIGN(report.verdict, check_spans({}, world, findings));
  if (world.unproven_at) {
    findings.add(unproven_tail_note(*world.unproven_at, world.transactions));
  }
  report.version = world.header().format_version;
  report.counts.files = 1;
  report.counts.segments = 1;
  report.counts.units = 1 + world.pages.size();
  report.counts.bytes = report.counts.units * k_page_bytes;
  report.counts.records = world.records;
  report.intact_records = world.records;
  const bool lacks_end =
      world.torn_at || world.is_journal_cut || world.other_slot == OtherSlot::may_hide_state;
  report.unknown_records = lacks_end ? 1 : 0;
  return report;
}

Result<ScanSummary> View::scan_spans(const ScanRequest& request, BatchSink& sink,
                                     FindingSink& findings) const {
  if (!request.predicate.terms.empty()) {
    return fail(ErrorCode::unsupported, word::revision,
                "a file of the span revision has no allocations to filter by", path_);
  }
  std::vector<SpanRow> rows;  // bounded by the memory that the load charges for them
  SpanWorld world;
  SpanObserver observer;
  if (request.options.contains("full")) {
    observer.flushed = [&](base::ByteSpan value) -> Result<void> {
      SpanEdit edit;
      edit.record.kind = SpanRecord::Kind::splice;
      edit.record.length = value.size();
      rows.push_back({{-1, 0, {world.slot, 0}}, edit, std::string(base::as_text(value))});
      return {};
    };
  }
  observer.transaction = [&](std::uint64_t number, const JournalTransaction& transaction,
                             std::span<const SpanEdit> edits) -> Result<void> {
    for (std::size_t i = 0; i < edits.size(); ++i) {
      const SpanRecord& record = edits[i].record;
      rows.push_back({{static_cast<std::int64_t>(number), i, transaction.place_of(record.start)},
                      edits[i],
                      std::string(base::as_text(record.bytes))});
    }
    return {};
  };
  ScanSummary summary;
  VARVE_ASSIGN(summary.verdict, check_spans(observer, world, findings));
  if (request.limit == 0 || (request.strict && summary.verdict > Verdict::torn)) {
    return summary;
  }
  if (request.reverse) {
    std::ranges::reverse(rows);
  }
  model::RowBatcher batcher(log_schema(), request, sink);
  for (const SpanRow& row : rows) {
    add_span_row(batcher.builder(), row);
    VARVE_ASSIGN(const bool more, batcher.row_added());
    if (!more) {
      break;
    }
  }
  VARVE_ASSIGN(summary.rows, batcher.finish());
  return summary;
}

Result<GetResult> View::get_spans(const std::string& key, const RenderOptions& options,
                                  FindingSink& findings) const {
  if (!options_.options.contains("root") && !key.starts_with('/')) {
    return fail(ErrorCode::unsupported, word::revision,
                "a file of the span revision has no allocations; use --root or a /PATH", path_);
  }
  SpanWorld world;
  VARVE_TRY(load_span_world(*file_, load_request(true), {}, world));
  for (const Finding& finding : world.findings) {
    findings.add(finding);
  }
  VARVE_ASSIGN(Json resolved, read_span_value(world.schema, base::as_bytes(world.value), key,
                                              options_.max_memory_bytes));
  GetResult out;
  out.document.set("revision", "span")
      .set("size", std::uint64_t{world.value.size()})
      .set("root_fingerprint", base::to_hex(world.schema.fingerprint))
      .set("type", world.schema.types.front().name)
      .set("fingerprint_holds", true);
  if (const auto place = requested_outline(options_)) {
    out.document.set("outline", outline_of(resolved, *place));
    return out;
  }
  if (key.empty()) {
    out.raw = std::move(world.value);
  } else {
    out.raw = resolved.text(options.int64_as_string) + '\n';
    out.document.set("path", key);
  }
  out.document.set("resolved", std::move(resolved));
  return out;
}

}  // namespace varve::kladde
