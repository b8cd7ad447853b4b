// SPDX-License-Identifier: MIT OR Apache-2.0
// The export target `sqlite`: a table with indexes in a database of its own.
#include "encoders/sqlite/sqlite_file.hpp"
#include "exports/export_target.hpp"
#include "exports/staged_output.hpp"
#include "model/typed_tables.hpp"
#include "query/store_tables.hpp"

namespace varve::exports {

namespace {

// The notes of a database that is not finished.
constexpr const char* k_rows = "rows";
constexpr const char* k_digest = "digest";
constexpr const char* k_identity = "identity";
// One that only a finished database has.
constexpr const char* k_all_rows = "varve.rows";

std::uint64_t number_of(const std::map<std::string, std::string>& notes, const char* name) {
  const auto at = notes.find(name);
  return at == notes.end() ? 0 : std::strtoull(at->second.c_str(), nullptr, 10);
}
std::string text_of(const std::map<std::string, std::string>& notes, const char* name) {
  const auto at = notes.find(name);
  return at == notes.end() ? std::string() : at->second;
}

class SqliteExport final : public Exporter {
 public:
  SqliteExport(const ExportJob& job, std::vector<std::size_t> columns)
      : job_(job), columns_(std::move(columns)) {}

  Result<ExportMark> take_up(const std::string& identity) override {
    identity_ = identity;
    VARVE_TRY(open(true));
    const ExportMark mark{number_of(file_->notes(), k_rows), text_of(file_->notes(), k_digest)};
    // Finished, but killed before it had its name: it says no longer whose rows it has, so it is
    // made anew.
    const bool finished = file_->notes().contains(k_all_rows);
    if (!finished && (mark.rows == 0 || text_of(file_->notes(), k_identity) == identity)) {
      return mark;
    }
    if (!finished && !job_.file->force()) {
      return fail(ErrorCode::invalid_argument, "resume",
                  "--resume: the partial export used other options; pass --force to start again",
                  job_.file->path());
    }
    file_.reset();
    VARVE_TRY(job_.file->file().truncate(0));
    VARVE_TRY(open(true));
    return ExportMark{};
  }
  Result<std::uint64_t> keep(const ExportMark& mark) override {
    VARVE_TRY(file_->commit(
        {{k_rows, std::to_string(mark.rows)}, {k_digest, mark.digest}, {k_identity, identity_}}));
    return mark.rows;
  }

  Result<void> begin(ScanRequest& request) override {
    for (const std::size_t at : columns_) {
      request.columns.push_back(job_.view.schema(job_.face).fields[at].name);
    }
    if (const auto table = request.options.find(model::k_table_option);
        table != request.options.end()) {
      typed_table_ = table->second;
    }
    return file_ ? Result<void>() : open(false);
  }
  BatchSink& sink() override { return *file_; }
  Result<void> finish(const ScanSummary& summary) override {
    auto notes = provenance(job_);
    notes[k_all_rows] = std::to_string(summary.rows);
    notes["varve.verdict"] = to_text(summary.verdict);
    VARVE_TRY(file_->finish(notes, typed_table_));
    return job_.file->refuse_sqlite_journal();
  }

 private:
  Result<void> open(bool durable) {
    output::SqliteFileRequest request;
    request.schema = &job_.view.schema(job_.face);
    request.columns = columns_;
    request.path = job_.file->path();
    request.table = job_.face == Face::state ? "state" : "log";
    // What a scan can be narrowed by is what people ask for.
    const query::TableShape shape = query::face_shape(job_.format, job_.face, *request.schema);
    for (const std::size_t at : columns_) {
      const query::Pushdown pushdown = shape.columns[at].pushdown;
      if (pushdown != query::Pushdown::nothing && pushdown != query::Pushdown::uri &&
          pushdown != query::Pushdown::thread && pushdown != query::Pushdown::reference) {
        request.indexed.push_back(shape.columns[at].name);
      }
    }
    request.durable = durable;
    VARVE_ASSIGN(file_, output::SqliteFile::open(std::move(request)));
    return {};
  }

  ExportJob job_;
  std::vector<std::size_t> columns_;
  std::unique_ptr<output::SqliteFile> file_;
  std::string identity_;
  std::string typed_table_;
};

}  // namespace

Result<std::unique_ptr<Exporter>> make_sqlite(const ExportJob& job) {
  if (job.file == nullptr) {
    return usage_error("--to sqlite needs a file: -o FILE");
  }
  VARVE_TRY(typed_columns(job, "sqlite"));
  VARVE_ASSIGN(auto columns, export_columns(job.options, job.view.schema(job.face)));
  return std::make_unique<SqliteExport>(job, std::move(columns));
}

}  // namespace varve::exports
