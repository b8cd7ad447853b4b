// SPDX-License-Identifier: MIT OR Apache-2.0
// The readers of the archive's life: a database, `follow --table` and a dataset.
#pragma once

#include <format>

#include "base/format.hpp"
#include "database/drivers/database.hpp"
#include "exports/dataset/part.hpp"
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

class LifeDatabase {
 public:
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
      target_ = {"-o", path};
    } else {
      sql_ = must(database::open_postgres(url, "life_"));
      run("drop schema public cascade");
      run("create schema public");
      target_ = {"--to", "postgres", "--url", url};
    }
  }

  Printed follow(const Printed::Command& more = {}) {
    const Printed done = call(more);
    const bool reconciles = std::ranges::count(more, "--reconcile") != 0;
    if (columns_of("varve_place").empty()) {
      return done;
    }
    const bool has_finished = done.says("the database is at seq");
    const auto cursor = model::Cursor::parse(run("select cursor from varve_place").at(0)).value();
    const std::uint64_t last = cursor.last.value_or(0);
    const bool has_reconciled = reconciles && has_finished;
    // A reconcile is committed before the run follows the archive, where a gap may stop it.
    const bool has_announced = has_reconciled || done.says("--reconcile will remove");
    const bool undoes = has_announced && (done.says("undoes the later changes") ||
                                          std::ranges::count(more, "--trust-archive") != 0);
    const bool undoes_unlisted =
        (fills_column_ && has_unseen_gap_) || (has_announced && now_.truth.unlisted_until_us != 0);
    if (has_finished) {
      seen_gaps_ = base::as_text(life_.disk.get(std::string(k_life_archive) + "/varve-gaps.jsonl")
                                     .value_or(std::vector<std::byte>()));
    }
    // A reconcile takes all rows again, except those that it names and the database had read.
    std::uint64_t after = has_reconciled ? 0 : seq_;
    if (const std::size_t at = done.err.find("lacks after seq "); at != std::string::npos) {
      after = last_kept_seq(std::stoull(done.err.substr(at + 16)), done).value_or(after);
      life_.note("guarded reconcile");
    }
    if (undoes || undoes_unlisted) {
      undone_until_us_ = std::max(undone_until_us_, time_us_);
    }
    seq_ = last;
    time_us_ = cursor.time_us.value_or(0);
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

  Printed reconcile(Printed::Command more) {
    more.emplace_back("--reconcile");
    if (!tables_[0].exists || life_.one_in(2)) {
      return follow(more);
    }
    const TableValues before = values(tables_[0]);
    Printed::Command dry = more;
    dry.emplace_back("--dry-run");
    const Printed foretold = call(dry);
    VARVE_RULE(model, values(tables_[0]) == before, "a dry run wrote\n" + foretold.text());
    const auto open = run("select uri from varve_unconfirmed");
    const Printed done = follow(more);
    const TableValues after = values(tables_[0]);
    for (const auto& [uri, value] : before) {
      VARVE_RULE(told_beforehand,
                 foretold.out.contains('"' + uri + '"') == !after.contains(uri) ||
                     std::ranges::count(open, uri) != 0,
                 uri + '\n' + foretold.text() + '\n' + done.text());
      if (!after.contains(uri)) {
        life_.note("foretold removal");
      }
    }
    return done;
  }

  void add_column(const Printed::Command& more) {
    if (!tables_[0].exists) {
      return;
    }
    if (std::ranges::count(columns_of("posts"), "record") != 0) {
      run("drop view active_posts");
      run("alter table posts drop column record");
    }
    has_column_ = fills_column_ = true;
    const Printed done = follow(more);
    fills_column_ = false;
    has_column_ = std::ranges::count(columns_of("posts"), "record") != 0 &&
                  run("select 1 from varve_columns where definition like ' %'").empty();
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

  void add_table(const Printed::Command& more) {
    run("drop view if exists active_profiles");
    run("drop table if exists profiles");
    tables_[1].exists = false;
    has_table_ = true;
    follow(more);
    has_table_ = tables_[1].exists;
  }

  // If the exporter has never run with that list, nothing on disk shows its gaps. A deletion in one
  // then looks like the application's own, which a new column undoes.
  void after_silent_loss_of(const std::string& gaps) {
    has_unseen_gap_ = has_unseen_gap_ || gaps != seen_gaps_;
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

  // The last row up to `guarded_seq` that the database has read. If a compaction has dropped the
  // cursor's row, a restore can go unnoticed, and the newer rows under its seqs pass for read ones.
  std::optional<std::uint64_t> last_kept_seq(std::uint64_t guarded_seq, const Printed& done) {
    const bool misses_restore =
        !now_.rows.contains(seq_) && !done.says("went back") && !done.says("not the store");
    std::optional<std::uint64_t> kept;
    for (const auto& [seq, row] : now_.rows) {
      if (seq <= guarded_seq && row.time_us <= time_us_) {
        kept = seq;
      } else if (seq <= std::min(guarded_seq, seq_) && misses_restore) {
        kept = seq;
        for (Table& table : tables_) {
          table.kept.expect_stale_until(row.time_us, "unnoticed restore");
        }
      }
    }
    return kept;
  }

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
  Printed call(const Printed::Command& more) {
    Printed::Command words{"export",
                           k_life_archive,
                           "--follow",
                           "--idle-exit=0",
                           "--resync-wait=0",
                           "--table=posts",
                           has_column_ ? "--columns=*,posts.record" : "--columns=*"};
    if (has_table_) {
      words.emplace_back("--table=profiles");
    }
    words.insert(words.end(), target_.begin(), target_.end());
    words.insert(words.end(), more.begin(), more.end());
    Printed done = life_.varve(words);
    life_.tell(std::format("{} -> {}", base::join(more, " "), done.exit_code));
    VARVE_RULE(model,
               done.exit_code == 0 || done.exit_code == 66 || done.exit_code == 2 ||
                   life_.during("damage"),
               done.text());
    return done;
  }

  ArchiveNow& now_;
  ProductLife& life_;
  ScratchDirectory scratch_;
  std::unique_ptr<database::Database> sql_;
  Printed::Command target_;
  std::array<Table, 3> tables_{
      Table{"posts", "uri || ' ' || text", {"posts", now_.truth, k_life_posts}},
      Table{"profiles", "uri || ' ' || display_name", {"profiles", now_.truth, k_life_profiles}},
      Table{"accounts",
            "did || ' ' || coalesce(status, 'active')",
            {"accounts", now_.truth, "did:"}}};
  bool has_column_ = false;
  bool fills_column_ = false;
  bool has_table_ = false;
  bool has_unseen_gap_ = false;
  std::string seen_gaps_;  // the archive's list during the last finished run
  std::uint64_t seq_ = 0;  // of the cursor
  std::int64_t time_us_ = 0;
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
        "export",      k_life_archive, "--table=posts", "--partition-by=did", "--apply-deletes",
        "--allow-gap", "-o",           "/dataset"};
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
