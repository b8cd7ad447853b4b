// SPDX-License-Identifier: MIT OR Apache-2.0
#include "exports/dataset/hidden.hpp"

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <iomanip>
#include <sstream>
#include <utility>

#include "base/checksum.hpp"
#include "base/format.hpp"
#include "base/words.hpp"
#include "engine/files/tree_walk.hpp"
#include "io/publish.hpp"
#include "io/small_file.hpp"
#include "model/deletion_keys.hpp"
#include "model/descriptor.hpp"

namespace varve::exports {

namespace {

constexpr std::string_view k_hidden_note = "hidden.";
// Lines of a hash of the rest, the seq, and each DID in quotes.
constexpr const char* k_hidden_accounts = "accounts";

std::string_view did_in_uri(std::string_view uri) {
  uri.remove_prefix(std::min(uri.find('/') + 2, uri.size()));
  return uri.substr(0, uri.find('/'));
}

// Absolute, and without a slash at its end.
std::string normal_directory(const std::string& path) {
  std::error_code ignored;
  return (std::filesystem::absolute(path, ignored) / "").lexically_normal().parent_path().string();
}

std::string with_hash_line(std::string_view text) {
  return base::format("{}\n{}", base::xxh3_64(base::as_bytes(text)), text);
}

}  // namespace

std::string HiddenRows::id_of(const std::optional<output::DatasetSummary>& dataset) {
  for (const std::string& note : dataset ? dataset->notes : std::vector<std::string>()) {
    if (note.starts_with(k_hidden_note) && note.rfind('.') < k_hidden_note.size()) {
      return note.substr(k_hidden_note.size());
    }
  }
  return {};
}

std::string HiddenRows::path_of(const ExportJob& job, const std::string& id) {
  const std::string& chosen = job.options.hidden_dir;
  return (chosen.empty() ? normal_directory(job.options.output) + ".hidden"
                         : normal_directory(chosen)) +
         "/" + id;
}

Result<void> HiddenRows::check_place(const ExportJob& job, bool active_only) {
  if (job.options.hidden_dir.empty()) {
    return {};
  }
  if (!active_only) {
    return usage_error("--hidden-dir applies only to a dataset that omits hidden accounts");
  }
  const auto resolved = [](const std::string& path) {
    std::error_code ignored;
    return normal_directory(std::filesystem::weakly_canonical(normal_directory(path), ignored)) +
           "/";
  };
  if (resolved(job.options.hidden_dir).starts_with(resolved(job.options.output))) {
    return usage_error("--hidden-dir must be outside the dataset, or its readers find the rows");
  }
  return {};
}

Result<std::string> HiddenRows::create(const ExportJob& job) {
  std::uint64_t number = 0;
  job.environment.random(std::as_writable_bytes(std::span(&number, 1)));
  std::string id = base::format("{:016x}", number);
  VARVE_ASSIGN(const auto made, job.files.make_directories(path_of(job, id)));
  VARVE_TRY(io::publish_bytes(*made, k_hidden_accounts, base::as_bytes(with_hash_line("0\n")),
                              io::Replace::yes, job.environment));
  return id;
}

void HiddenRows::remove(const ExportJob& job, const std::string& id) {
  if (const auto all = job.files.open_directory(path_of(job, "")); all && !id.empty()) {
    model::remove_tree(**all, id);
  }
}

Result<void> HiddenRows::read_accounts(const std::string& id) {
  const std::string path = path_of(job_, id) + "/" + k_hidden_accounts;
  VARVE_ASSIGN(const auto file, job_.files.open_file(path, io::OpenMode::read));
  VARVE_ASSIGN(const std::string text, io::read_up_to(*file, UINT64_MAX));
  std::istringstream lines(text.substr(text.find('\n') + 1));
  if (with_hash_line(lines.view()) != text) {
    return fail(ErrorCode::damaged, "checksum", "the list of hidden accounts is corrupt", path);
  }
  lines >> seq_;
  for (std::string did; lines >> std::quoted(did);) {
    accounts_.apply({.did = did, .active = false, .hidden = true});
  }
  return {};
}

Result<void> HiddenRows::write_accounts() {
  std::ostringstream lines;
  lines << std::to_string(seq_) << '\n';
  for (const std::string& did : accounts_.dids()) {
    lines << std::quoted(did) << '\n';
  }
  VARVE_ASSIGN(const auto root, job_.files.open_directory(path_));
  return io::publish_bytes(*root, k_hidden_accounts, base::as_bytes(with_hash_line(lines.view())),
                           io::Replace::yes, job_.environment);
}

Result<void> HiddenRows::open(const std::string& id, ScanRequest request) {
  VARVE_ASSIGN(labels_, model::labels_of(job_.view));
  if (labels_ && labels_->fault) {
    return std::unexpected(to_error(*labels_->fault));  // hidden rows would return
  }
  path_ = path_of(job_, id);
  // A rebuild starts from the old dataset's list, since a takedown may have expired from the store.
  std::string known = id_of(output::read_dataset_summary(job_.files, job_.options.output));
  known = known.empty() ? id : known;
  if (auto read = read_accounts(known); !read) {
    read.error().message += base::format(
        "; this directory has the rows of the dataset's hidden accounts, so put it back, or remove "
        "the dataset's file _varve.{}{} to continue without them; if it was moved, name its parent "
        "with --hidden-dir",
        k_hidden_note, known);
    return read;
  }
  VARVE_TRY(directory_.attach_hidden(path_));
  job_.report.hidden_dir = path_of(job_, "");
  VARVE_TRY(directory_.set_note(std::string(k_hidden_note) + id, true));
  const bool has_rows = directory_.state().commits != 0;
  must_move_ = labels_ && has_rows;
  if (!has_rows) {  // such a dataset may have had other filters
    seq_ = 0;
  }
  VARVE_ASSIGN(const model::LogExtent extent, model::read_extent(job_.view));
  if (has_rows && extent.first_segment > 0U && extent.first > seq_ + 1) {
    job_.observer.warn(
        base::format("the store starts at seq {}, so the dataset may have missed "
                     "takedowns and returns before that",
                     extent.first));
  }
  request.predicate.seq_first = seq_ + 1;
  request.options[model::k_statuses_option] = "1";
  const auto note = [&](std::string_view key, std::uint64_t) {
    const bool hides = key.starts_with(model::k_hidden_key);
    const bool turns = accounts_.apply({.did = did_in_uri(key), .active = !hides, .hidden = hides});
    must_move_ = must_move_ || (turns && has_rows);
    return Result<void>();
  };
  FindingList repeated(0);  // the export's other scans meet the same findings
  VARVE_ASSIGN(const ScanSummary read,
               job_.format.descriptor().scan_deletions(job_.view, request, note, repeated));
  is_complete_ = read.verdict <= Verdict::torn;
  return {};
}

bool HiddenRows::hides(const Batch& batch, std::size_t row) const {
  const auto text = [&](std::string_view name) {
    const int at = batch.schema->find(name);
    return at < 0 ? std::string_view("create")
                  : batch.columns[static_cast<std::size_t>(at)].bytes(row);
  };
  const auto is_labeled = [&] {
    return batch.schema->find("uri") >= 0
               ? labels_->hides(text("uri"))
               : labels_->hides(text("did"), text("collection"), text("rkey"));
  };
  return (accounts_.contains(text("did")) || (labels_ && is_labeled())) &&
         base::lists_word("create update create_resync", text("kind"));
}

Result<void> HiddenRows::move_rows(output::DuckdbDatabase& database,
                                   const output::DatasetLayout& layout,
                                   const output::DatasetFile& from) {
  std::vector<std::uint64_t> seqs;
  const auto moves = [&](std::string_view uri, std::uint64_t seq, bool is_delete) {
    const bool is_version = !is_delete && !uri.ends_with('/');
    const bool is_hidden = accounts_.contains(did_in_uri(uri)) || (labels_ && labels_->hides(uri));
    const bool is_misplaced = is_hidden ? is_version && !from.hidden : from.hidden;
    if (is_misplaced) {
      seqs.push_back(seq);
    }
    return is_misplaced;
  };
  VARVE_ASSIGN(auto source, DatasetPart::open(database, directory_.open_file(from)));
  VARVE_ASSIGN(const auto moved,
               source.select(job_.view.schema(job_.face), layout, from.partition, moves));
  if (seqs.empty()) {
    return {};
  }
  VARVE_ASSIGN(const std::string whole, source.table());
  std::string query =
      base::format("SELECT * FROM {} WHERE {}", whole, is_among("file_row_number", moved.rows));
  std::uint64_t rows = seqs.size();
  const output::DatasetFile to{from.partition, from.name, !from.hidden};
  auto target = DatasetPart::open(database, directory_.open_file(to));
  if (target) {
    // An interrupted run may have left some of the rows in both files.
    VARVE_ASSIGN(auto others, target->seqs());
    std::ranges::sort(seqs);
    std::erase_if(others, [&](std::uint64_t seq) { return std::ranges::binary_search(seqs, seq); });
    rows += others.size();
    VARVE_ASSIGN(const std::string existing, target->table());
    query +=
        base::format(" UNION ALL SELECT * FROM {} WHERE NOT {}", existing, is_among("seq", seqs));
  } else if (target.error().system_errno != ENOENT) {
    return std::unexpected(target.error());
  }
  VARVE_ASSIGN(const std::string joined,
               encode_part(database, query + " ORDER BY seq", rows, layout));
  VARVE_TRY(directory_.replace(to, joined));
  (from.hidden ? job_.report.returned_rows : job_.report.hidden_rows) += seqs.size();
  return source.drop(moved, layout, directory_, from);
}

Result<void> HiddenRows::settle(const output::DatasetLayout& layout) {
  if (must_move_) {
    VARVE_ASSIGN(const auto database, open_part_database());
    VARVE_ASSIGN(const auto files, directory_.files());
    for (const output::DatasetFile& file : files) {
      VARVE_TRY(move_rows(*database, layout, file));
    }
  }
  if (!is_complete_) {
    job_.observer.warn(
        "the store is damaged, so the dataset may have missed takedowns and returns");
    job_.report.verdict = worse(job_.report.verdict, Verdict::damaged);
  } else if (const auto& cursor = directory_.state().cursor) {
    seq_ = cursor->last.value_or(0);
  }
  return write_accounts();
}

}  // namespace varve::exports
