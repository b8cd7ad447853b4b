// SPDX-License-Identifier: MIT OR Apache-2.0
#include "exports/clickhouse_history.hpp"

#include <algorithm>
#include <sstream>

#include "base/bytes.hpp"
#include "base/format.hpp"
#include "engine/function_sink.hpp"
#include "exports/export_resume.hpp"

namespace varve::exports {

Result<bool> has_rows(const output::ClickHousePost& post, const std::string& table) {
  VARVE_ASSIGN(const std::string quoted, output::quoted_clickhouse_name(table));
  VARVE_ASSIGN(const std::string rows,
               post("SELECT count() FROM " + quoted + " FORMAT TabSeparated", ""));
  return rows != "0\n";
}

Result<LoadHistory> LoadHistory::read(const ExportJob& job, const ScanRequest& request,
                                      const output::ClickHousePost& post, bool create) {
  LoadHistory history(job, request, post);
  VARVE_ASSIGN(history.table_, output::quoted_clickhouse_name(job.options.table));
  VARVE_ASSIGN(history.history_,
               output::quoted_clickhouse_name(job.options.table + "_varve_loads"));
  ScanRequest filters;
  filters.predicate.terms = request.predicate.terms;
  const std::string identity =
      export_identity(job.format.name(), filters, {job.options.key ? job.source : std::string()});
  history.load_ = base::format("{:016x}", base::xxh3_64(base::as_bytes(identity)));
  VARVE_ASSIGN(history.extent_, model::read_extent(job.view));
  if (create) {
    VARVE_TRY(history.create_history());
  }
  VARVE_TRY(history.read_last());
  return history;
}

Result<void> LoadHistory::create_history() {
  VARVE_TRY(post_("CREATE TABLE IF NOT EXISTS " + history_ +
                      " (`load` String, `entry` UInt64, `cursor` String, `numbering` String, "
                      "`gap` String) ENGINE = ReplacingMergeTree() ORDER BY (`load`, `entry`)",
                  ""));
  return {};
}

Result<void> LoadHistory::read_last() {
  // The user may lack the table, or the right to read it.
  const auto described = post_("DESCRIBE TABLE " + history_, "");
  exists_ = described && described->contains("numbering\t");
  if (!exists_) {
    return {};
  }
  VARVE_ASSIGN(
      const std::string reply,
      post_(base::format("SELECT `entry`, `cursor`, `numbering` FROM {} WHERE `load` = '{}' "
                         "ORDER BY `entry` DESC LIMIT 1 FORMAT TabSeparated",
                         history_, load_),
            ""));
  std::string cursor;
  std::istringstream(reply) >> entry_ >> cursor >> numbering_;
  cursor_ = model::Cursor::parse(cursor);
  if (cursor_) {
    // The table may have been emptied or made again since.
    VARVE_ASSIGN(const bool is_filled, has_rows(post_, job_.options.table));
    cursor_ = is_filled ? cursor_ : std::nullopt;
  }
  return {};
}

std::string LoadHistory::numbering() const {
  return base::format("{:x}-{:x}", extent_.epoch, job_.format.has_seq() ? 0 : extent_.first);
}

Result<void> LoadHistory::refuse_overwrite(const std::string& why) {
  cursor_.reset();
  if (job_.options.force) {
    return {};
  }
  return fail(ErrorCode::invalid_argument, std::string(k_changed),
              why + ", so this load could replace other records in " + job_.options.table +
                  "; load a new table, choose a --key that does not repeat, or pass --force",
              job_.source);
}

Result<void> LoadHistory::check_without_cursor() {
  const bool numbered = job_.format.has_seq();
  const bool keys_repeat =
      !job_.options.key && (extent_.restarted || (!numbered && extent_.first != 0));
  const bool may_lack = numbered && !job_.options.key && extent_.first > 1;
  if (!keys_repeat && !may_lack) {
    return {};
  }
  VARVE_ASSIGN(const std::string reply,
               post_(base::format("SELECT count(), {} FROM {} FORMAT TabSeparated",
                                  may_lack ? "max(`seq`)" : "0", table_),
                     ""));
  std::uint64_t rows = 0;
  std::uint64_t last = 0;
  const bool answered = static_cast<bool>(std::istringstream(reply) >> rows >> last);
  if (answered && rows == 0) {
    return {};
  }
  if (keys_repeat) {
    return refuse_overwrite(
        "the log has been compacted, and the table's rows may be from before that");
  }
  const model::Continuity how = model::check_cursor({.last = last}, extent_);
  if (!answered || how.kind != model::Continuity::Kind::missing ||
      !how.gap.may_hold(request_.predicate)) {
    return {};
  }
  if (!request_.predicate.terms.empty()) {
    job_.observer.warn(base::format(
        "the table ends at seq {} and the log starts at {}; pass --create once, so that later "
        "loads can determine whether they lack rows",
        last, extent_.first));
    return {};
  }
  return pass(how);
}

Result<void> LoadHistory::check() {
  using enum model::Continuity::Kind;
  if (!cursor_) {
    return check_without_cursor();
  }
  VARVE_ASSIGN(const model::Continuity how,
               model::check_cursor(*cursor_, extent_, job_.format, job_.view, request_));
  is_last_hidden_ = how.kind == continues && how.gap.first;
  const bool renumbered = numbering_ != numbering();
  if (how.kind == went_back || how.kind == another_store) {
    return refuse_overwrite(how.text());
  }
  if (renumbered && !job_.options.key) {
    VARVE_TRY(refuse_overwrite("the log was compacted since the last load, and its keys restart"));
  }
  if (how.kind == missing && (renumbered || how.gap.may_hold(request_.predicate))) {
    VARVE_TRY(pass(how));
  }
  cursor_ = how.next;
  return pass_holes_before_start();
}

// The load's scan begins at the log's first record, so it does not meet them.
Result<void> LoadHistory::pass_holes_before_start() {
  for (model::Gap gap : extent_.holes) {
    if (gap.last && *gap.last < extent_.first && !has_passed(gap) &&
        gap.may_hold(request_.predicate)) {
      gap.first = std::max(gap.first.value_or(0), last().value_or(0) + 1);
      VARVE_TRY(pass({model::Continuity::Kind::hole, gap}));
    }
  }
  return {};
}

bool LoadHistory::has_passed(const model::Gap& gap) const {
  return cursor_ && gap.last && gap.last <= cursor_->last;
}

Result<void> LoadHistory::pass(const model::Continuity& how) {
  VARVE_TRY(pass_gap(job_, how));
  if (!std::exchange(exists_, true)) {
    VARVE_TRY(create_history());
  }
  return insert(how.gap.text());
}

Result<bool> LoadHistory::is_last_unreadable(FindingList& findings) const {
  if (!last() || !job_.format.has_seq()) {
    return is_last_hidden_;
  }
  ScanRequest request;
  request.threads = request_.threads;
  request.max_memory_bytes = request_.max_memory_bytes;
  request.predicate.seq_first = request.predicate.seq_last = last();
  bool is_there = false;
  model::FunctionSink sink([&](const Batch& batch) -> Result<bool> {
    is_there = batch.rows != 0;
    return !is_there;
  });
  VARVE_TRY(job_.view.scan(request, sink, findings));
  return !is_there && findings.verdict() > Verdict::torn;
}

Result<void> LoadHistory::advance(const model::Cursor& cursor) {
  if (exists_) {
    VARVE_ASSIGN(const auto listed, source_gaps(job_, request_.predicate, last().value_or(0),
                                                cursor.last.value_or(0)));
    for (const model::Gap& gap : listed) {
      VARVE_TRY(insert(gap.text()));
    }
  }
  if (!cursor_ || cursor.last >= cursor_->last) {
    cursor_ = cursor;
  }
  numbering_ = numbering();
  return exists_ ? insert("") : Result<void>();
}

Result<void> LoadHistory::insert(const std::string& gap) {
  std::string text = gap;
  std::ranges::replace_if(text, [](char c) { return c == '\\' || c == '\t' || c == '\n'; }, ' ');
  VARVE_TRY(post_("INSERT INTO " + history_ + " FORMAT TabSeparated",
                  base::format("{}\t{}\t{}\t{}\t{}\n", load_, ++entry_,
                               cursor_ ? cursor_->text() : "none", numbering_, text)));
  return {};
}

}  // namespace varve::exports
