// SPDX-License-Identifier: MIT OR Apache-2.0
// The readers of the archive's life: a database, `follow --table` and a dataset.
#pragma once

#include <format>

#include "base/format.hpp"
#include "base/interrupt.hpp"
#include "database/drivers/database.hpp"
#include "database/export_database.hpp"
#include "exports/dataset/part.hpp"
#include "jss/write/record_note.hpp"
#include "tests/life/archive/copies.hpp"
#include "tests/support.hpp"

namespace varve::test {

inline constexpr const char* k_life_archive = "/data/feed";

// What a reader meets.
struct ArchiveNow {
  ProductLife& life;
  Repositories truth{life};
  ArchiveRows rows = {};
  bool is_current = false;  // it is intact, and its recorder has caught up
};

inline std::uint64_t seq_of_cursor(std::string text) {
  std::erase(text, '\n');
  return model::Cursor::parse(text).value_or(model::Cursor()).last.value_or(0);
}

// The exporter of a feed. The life's operator records and repairs the archive, and this keeper
// fetches nothing, so each load meets open gaps.
class LifeDatabase final : database::ArchiveKeeper, database::DatabaseObserver {
 public:
  using Trust = database::Trust;

  // An empty `url` means SQLite.
  LifeDatabase(ArchiveNow& archive, const std::string& url) : now_(archive), life_(archive.life) {
    if (url.empty()) {
      const std::string path = scratch_ / "app.db";
      // Each new directory ticks the clock, which must not depend on the depth of TMPDIR.
      const std::int64_t start_ns = life_.environment.now_ns();
      must(life_.disk.add_directory(fs::path(path).parent_path()));
      life_.environment.set_now_ns(start_ns + 4'000'000);
      must(life_.disk.put(path, {}));  // for the lock next to it
      life_.disk.settle();
      sql_ = must(database::open_sqlite(life_.disk, path, "life_"));
      run("pragma synchronous = off");
      options_.sqlite_path = path;
    } else {
      sql_ = must(database::open_postgres(url, "life_"));
      run("drop schema public cascade");
      run("create schema public");
      options_.postgres_url = url;
    }
    options_.source.path = k_life_archive;
    options_.source.idle_exit = options_.resync_wait = std::chrono::seconds(0);
    options_.source.open.threads = options_.source.scan.threads = 1;
    options_.keeper = this;
  }

  Printed follow(Trust trust, bool reconciles = false) {
    database::DatabaseCounters counters;
    const Printed done = call(trust, reconciles, counters);
    if (columns_of("varve_place").empty()) {
      return done;
    }
    const bool has_committed = counters.transactions != 0;
    const bool has_finished =
        done.exit_code == 0 && has_committed && run("select 1 from varve_unconfirmed").empty();
    const auto cursor = model::Cursor::parse(run("select cursor from varve_place").at(0)).value();
    const std::uint64_t last = cursor.last.value_or(0);
    // A reconcile is committed before the run follows the archive, where damage may stop it.
    const bool has_reconciled = reconciles && has_committed;
    const bool undoes = has_reconciled && trust == Trust::archive;
    const bool undoes_unlisted =
        (has_reconciled || fills_column_) && now_.truth.unlisted_until_us != 0;
    // A reconcile takes all rows again, except those that it names and the database had read.
    std::uint64_t after = has_reconciled ? 0 : has_committed ? last_read_seq() : last;
    if (const std::size_t at = done.err.find("lacks after seq "); at != std::string::npos) {
      after = has_reconciled ? std::stoull(done.err.substr(at + 16)) : after;
      life_.note("guarded reconcile");
    }
    if (undoes || undoes_unlisted) {
      undone_until_us_ = std::max(undone_until_us_, time_us_);
    }
    if (has_committed) {
      last_row_ = now_.rows.contains(last) ? now_.rows.at(last) : ArchiveRow{last, 0, {}, {}, {}};
      time_us_ = cursor.time_us.value_or(0);
      read_us_ = std::max(read_us_, time_us_);
    }
    const std::size_t gaps = run("select 1 from varve_gaps").size();
    for (Table& table : tables_) {
      const bool existed = std::exchange(table.exists, !columns_of(table.name).empty());
      if (!table.exists) {
        continue;
      }
      if (!existed) {
        table.kept.start(now_.rows);
      } else if (undoes) {
        table.kept.allow_return();
      } else if (undoes_unlisted) {
        table.kept.expect_return_of_unlisted();
      }
      table.kept.allow_return_after(time_us_ < undone_until_us_ ? time_us_ : INT64_MAX);
      table.kept.pass(now_.rows, existed ? after : 0, last);
      table.kept.judge(values(table), gaps, has_finished, now_.is_current, done);
    }
    return done;
  }

  // An ordinary run may have passed the gaps first, so that only the database's notes show them.
  Printed reconcile(Trust trust) {
    if (tables_[0].exists && !life_.one_in(2)) {
      follow(Trust::neither);
    }
    return follow(trust, true);
  }

  void add_column(Trust trust) {
    if (!tables_[0].exists) {
      return;
    }
    if (std::ranges::count(columns_of("posts"), "record") != 0) {
      run("drop view active_posts");
      run("alter table posts drop column record");
    }
    has_column_ = fills_column_ = true;
    const Printed done = follow(trust);
    fills_column_ = false;
    has_column_ = std::ranges::count(columns_of("posts"), "record") != 0 &&
                  run("select 1 from varve_columns where definition like ' %' "
                      "and definition not like ' unchecked %'")
                      .empty();
    if (!has_column_) {
      return;
    }
    life_.note("filled column");
    for (const std::string& row :
         run("select text || coalesce(cast(record as text), text) from posts")) {
      const std::string text = row.substr(0, row.find('>') + 1);
      VARVE_RULE(one_meaning, row.rfind(text) != 0,
                 "the columns differ: " + row + '\n' + done.text());
    }
  }

  void add_table(Trust trust) {
    run("drop view if exists active_profiles");
    run("drop table if exists profiles");
    tables_[1].exists = false;
    has_table_ = true;
    follow(trust);
    has_table_ = tables_[1].exists;
  }

  bool is_true() {
    return std::ranges::all_of(
        now_.truth.versions, [&, rows = values(tables_[0])](const auto& one) {
          return !tables_[0].kept.has(one.first) ||
                 (rows.contains(one.first) ? rows.at(one.first) : "") == one.second.back().value;
        });
  }

 private:
  struct Table {
    std::string name;
    const char* subject_and_value;
    KeptTable kept;
    bool exists = false;
  };

  // The cursor's row, or else the last one of a time that the database has read. A repair or a
  // restore can give the events other seqs.
  std::uint64_t last_read_seq() const {
    std::uint64_t seq = last_row_.seq;
    if (time_us_ >= read_us_ && now_.rows.contains(seq) &&
        now_.rows.at(seq).identity() == last_row_.identity()) {
      return seq;
    }
    for (const auto& [own, row] : now_.rows) {
      seq = row.time_us <= read_us_ ? std::max(seq, own) : seq;
    }
    return seq;
  }

  std::optional<std::int64_t> complete_us() override {
    return now_.is_current ? std::optional(now_.truth.events.back().time_us) : std::nullopt;
  }
  std::uint64_t history_seq() override { return UINT64_MAX; }  // no application deletes rows
  Result<database::FetchedRows> fetched_rows() override {
    VARVE_ASSIGN(const auto directory, life_.disk.open_directory(k_life_archive));
    const jss::RecordNote note = jss::read_record_note(*directory).value_or(jss::RecordNote());
    database::FetchedRows rows;
    for (const jss::SeqRange& range : note.unplaced) {
      rows.last_by_first[range.first] = range.last;
    }
    return rows;
  }
  void lacks(const std::vector<database::MissedTime>&, bool) override {}
  std::optional<database::FetchedTimes> fetched() override { return std::nullopt; }
  void add(Finding finding) override { say(finding.message); }
  void warn(const std::string& text) override { say("warning: " + text); }
  void say(const std::string& text) override { said_ += text + '\n'; }

  database::Database::Texts run(const std::string& text) {
    return must(sql_->run(text), text.c_str());
  }
  database::Database::Texts columns_of(const std::string& table) {
    return must(sql_->run(std::string(sql_->dialect().columns_of), {table}));
  }
  TableValues values(const Table& table) {
    TableValues found;
    for (const std::string& row :
         run(std::format("select {} from {}", table.subject_and_value, table.name))) {
      found[row.substr(0, row.find(' '))] = row.substr(row.find(' ') + 1);
    }
    return found;
  }
  // The exit code is 0 or 2.
  Printed call(Trust trust, bool reconciles, database::DatabaseCounters& counters) {
    options_.trust = trust;
    options_.reconcile = reconciles;
    options_.choice.tables = {"posts"};
    if (has_table_) {
      options_.choice.tables.emplace_back("profiles");
    }
    options_.choice.columns = {"*"};
    if (has_column_) {
      options_.choice.columns.emplace_back("posts.record");
    }
    Result<void> kept;
    try {
      const base::InterruptScope scope([&] { return counters.retries != 0; });
      kept = database::keep_database(jss::format(), life_.disk, options_, *this, counters);
    } catch (const base::Interrupted&) {
      kept = fail(ErrorCode::locked, "retry", "the exporter waits");
    }
    say(kept ? "" : kept.error().text());
    Printed done{{"feed"}, kept ? 0 : 2, {}, std::exchange(said_, {})};
    life_.tell(std::format("trust {} -> {}", std::to_underlying(trust), done.exit_code));
    VARVE_RULE(model, kept || kept.error().code == ErrorCode::damaged || life_.during("damage"),
               done.text());
    return done;
  }

  ArchiveNow& now_;
  ProductLife& life_;
  ScratchDirectory scratch_;
  std::unique_ptr<database::Database> sql_;
  database::DatabaseOptions options_;
  std::string said_;
  std::array<Table, 3> tables_{
      Table{"posts", "uri || ' ' || text", {"posts", now_.truth, k_life_posts}},
      Table{"profiles", "uri || ' ' || display_name", {"profiles", now_.truth, k_life_profiles}},
      Table{"accounts",
            "did || ' ' || coalesce(status, 'active')",
            {"accounts", now_.truth, "did:"}}};
  bool has_column_ = false;
  bool fills_column_ = false;
  bool has_table_ = false;
  ArchiveRow last_row_;               // of the cursor; only its seq if the archive lacked it
  std::int64_t time_us_ = 0;          // of the cursor
  std::int64_t read_us_ = 0;          // the latest that the cursor has had
  std::int64_t undone_until_us_ = 0;  // a reconcile has announced that
};

// A reader that cannot repair its table, and so starts again when the archive has gone back.
class RestartingReader {
 public:
  RestartingReader(ArchiveNow& archive, const char* name)
      : now_(archive), life_(archive.life), kept_(name, archive.truth, k_life_posts) {}

 protected:
  void judge(const TableValues& values, std::uint64_t last, bool has_finished,
             const Printed& done) {
    life_.tell(std::format("-> {}", done.exit_code));
    if (seq_ == 0) {
      kept_.start(now_.rows);
    }
    kept_.pass(now_.rows, seq_, last);
    kept_.judge(values, gaps_, has_finished, now_.is_current, done);
    seq_ = last;
  }

  ArchiveNow& now_;
  ProductLife& life_;
  KeptTable kept_;
  std::uint64_t seq_ = 0;
  std::size_t gaps_ = 0;
};

class LifeFollower : RestartingReader {
 public:
  explicit LifeFollower(ArchiveNow& archive) : RestartingReader(archive, "follow") {}

  void follow() {
    Printed done = call({});
    if (done.says("went back") || done.says("not the store")) {
      must(life_.disk.erase("/follow.cursor"));
      values_.clear();
      seq_ = 0;
      life_.note("follow starts again");
      done = call({});
    }
    if (done.says("pass --allow-gap")) {
      done = call({"--allow-gap"});
    }
    const auto bytes = life_.disk.get("/follow.cursor").value_or(std::vector<std::byte>());
    judge(values_, seq_of_cursor(std::string(base::as_text(bytes))), done.exit_code == 0, done);
  }

 private:
  Printed call(Printed::Command words) {
    words.insert(words.begin(), {"follow", k_life_archive, "--table=posts", "--idle-exit=0",
                                 "--cursor-file=/follow.cursor"});
    Printed done = life_.varve(words);
    VARVE_RULE(model,
               done.exit_code == 0 || done.exit_code == 2 || done.exit_code == 66 ||
                   life_.during("damage"),
               done.text());
    gaps_ += done.says("missing") || done.exit_code == 2 ? 1U : 0U;
    for (const Json& line : done.json_lines()) {
      const std::string kind = text_at(line, "kind");
      if (kind == "sync" || kind == "account") {
        std::erase_if(values_,
                      [&](const auto& one) { return one.first.contains(text_at(line, "did")); });
      } else if (kind == "delete") {
        values_.erase(text_at(line, "uri"));
      } else if (kind != "status") {
        values_[text_at(line, "uri")] = text_at(line, "text");
      }
    }
    return done;
  }

  TableValues values_;
};

class LifeDataset : RestartingReader {
 public:
  explicit LifeDataset(ArchiveNow& archive) : RestartingReader(archive, "the dataset") {}

  void follow() {
    Printed::Command words{
        "export",          k_life_archive, "--table=posts",    "--partition-by=did",
        "--apply-deletes", "--allow-gap",  "--include-hidden", "-o",
        "/dataset"};
    Printed done = life_.varve(words);
    if (done.exit_code == 64 || (done.says("--force") && !life_.during("damage"))) {
      words.emplace_back("--force");
      done = life_.varve(words);
      if (done.exit_code != 0) {
        must(life_.disk.erase("/dataset"));
      }
      rows_.clear();
      seq_ = 0;
      life_.note("rebuilt dataset");
    }
    const auto summary = output::read_dataset_summary(life_.disk, "/dataset");
    // The operator leaves a torn end to the recorder.
    const bool is_torn = done.exit_code == 1 && !life_.during("damage") &&
                         life_.varve({"verify", k_life_archive}).exit_code == 1;
    VARVE_RULE(model, done.exit_code == 0 || is_torn || life_.during("damage"), done.text());
    if (!summary || !summary->state.cursor) {
      return;
    }
    const std::uint64_t last = summary->state.cursor->last.value_or(0);
    rows_.insert(now_.rows.upper_bound(std::min(seq_, last)), now_.rows.upper_bound(last));
    // An unreadable sector ends a scan, but the dataset may start after it, even in its segment.
    for (const std::string& path :
         life_.during("damage") ? life_.files_below(k_life_archive) : std::vector<std::string>()) {
      const ArchiveRows own =
          path.ends_with(".jss") ? read_archive(life_.disk, path, seq_ + 1) : ArchiveRows();
      rows_.insert(own.upper_bound(std::min(seq_, last)), own.upper_bound(last));
    }
    gaps_ += summary->gaps.size() > std::exchange(listed_, summary->gaps.size()) || seq_ == 0
                 ? summary->gaps.size()
                 : 0;
    // A dataset notes a gap without numbers only once, however many lines the list has lost.
    const bool has_unbounded_gap =
        done.says("gaps is not understood") &&
        std::ranges::any_of(summary->gaps, [](const auto& gap) { return !gap.first && !gap.last; });
    gaps_ += summary->state.has_gaps || has_unbounded_gap ? 1U : 0U;
    life_.note("judged dataset");
    judge(values(), last, done.exit_code == 0, done);
  }

 private:
  TableValues values() {
    duckdb_ = duckdb_ ? std::move(duckdb_) : must(exports::open_part_database());
    std::set<std::uint64_t> seqs;
    for (const output::DatasetFile& file :
         must(output::list_dataset_files(life_.disk, "/dataset"))) {
      const std::string path = "/dataset/" + file.partition + '/' + file.name;
      const auto own = must(
          must(exports::DatasetPart::open(*duckdb_, life_.disk.open_file(path, io::OpenMode::read)))
              .seqs());
      seqs.insert(own.begin(), own.end());
    }
    TableValues found;
    for (const std::uint64_t seq : seqs) {
      VARVE_RULE(one_meaning, rows_.contains(seq), std::format("the dataset invents seq {}", seq));
      found[rows_[seq].subject] = rows_[seq].value;
    }
    return found;
  }

  ArchiveRows rows_;  // that it has passed
  std::size_t listed_ = 0;
  std::unique_ptr<output::DuckdbDatabase> duckdb_;
};

}  // namespace varve::test
