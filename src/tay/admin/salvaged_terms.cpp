// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/admin/salvaged_terms.hpp"

#include <algorithm>
#include <cerrno>
#include <memory>
#include <optional>

#include "io/join.hpp"
#include "model/effect.hpp"
#include "tay/admin/affected_jobs.hpp"
#include "tay/codec/record.hpp"

namespace varve::tay {

namespace {

// Has an entry of any length, even after an unfinished one.
constexpr std::uint64_t k_terms_end_bytes = 1024;

// Up to k_terms_end_bytes of a store's file of terms.
struct TermsPiece {
  std::uint64_t offset = 0;
  std::string bytes = {};  // empty if the file is missing

  // Of the intact entries in it.
  std::vector<std::uint64_t> sequences() const {
    std::vector<std::uint64_t> out;
    for (auto at = bytes.find(k_record_magic); at != std::string::npos;
         at = bytes.find(k_record_magic, at + 1)) {
      const DecodedRecord record = decode_record(base::as_bytes(bytes).subspan(at));
      if (record.status == RecordStatus::record) {
        out.push_back(record.header.sequence);
      }
    }
    return out;
  }
};

// Without `offset`, the file's end.
Result<TermsPiece> read_terms_piece(io::FileSystem& files, const std::string& store,
                                    std::optional<std::uint64_t> offset) {
  const auto file = files.open_file(io::join(store, k_terms_name), io::OpenMode::read);
  if (!file && file.error().system_errno == ENOENT) {
    return TermsPiece();
  }
  VARVE_TRY(file);
  VARVE_ASSIGN(const io::FileIdentity identity, (*file)->identity());
  TermsPiece out{
      offset.value_or(identity.size_bytes - std::min(identity.size_bytes, k_terms_end_bytes)),
      std::string(k_terms_end_bytes, '\0')};
  VARVE_ASSIGN(const std::size_t got,
               (*file)->read_at(std::as_writable_bytes(std::span(out.bytes)), out.offset));
  out.bytes.resize(got);
  return out;
}

// A writer appends to the file, or writes it again with sequences that follow the old ones. Only a
// file that was deleted and created again starts over.
Result<bool> continues_terms(io::FileSystem& files, const std::string& store,
                             const std::string& copy) {
  VARVE_ASSIGN(const TermsPiece saved_end, read_terms_piece(files, copy, std::nullopt));
  if (saved_end.bytes.empty()) {
    return true;
  }
  VARVE_ASSIGN(const TermsPiece same_place, read_terms_piece(files, store, saved_end.offset));
  if (same_place.bytes.starts_with(saved_end.bytes)) {
    return true;
  }
  VARVE_ASSIGN(const TermsPiece start, read_terms_piece(files, store, 0));
  const std::vector<std::uint64_t> saved = saved_end.sequences();
  const std::vector<std::uint64_t> own = start.sequences();
  return !saved.empty() && !own.empty() && own.front() > saved.back();
}

}  // namespace

bool has_damaged_terms(io::Directory& root) {
  TermsFile terms(root);
  return terms.load() && (!terms.check() || terms.relies_on_copy());
}

Result<void> SalvagedTerms::add_from_backup(io::FileSystem& files, io::Directory& store,
                                            const std::string& backup, const Examination& found) {
  VARVE_ASSIGN(const auto root, files.open_directory(backup));
  TermsFile saved(*root);
  TermsFile own(store);
  VARVE_TRY(saved.load());
  VARVE_TRY(own.load());
  // True if the files hide that they lack this entry. Their damage has its own consequences.
  const auto add = [&](const Id& id, std::uint64_t inserted_at) {
    const JobTerms* const terms = saved.find(id, inserted_at);
    return terms != nullptr && own.find(id, inserted_at) == nullptr &&
           added_.emplace(std::pair(id, inserted_at), *terms).second && own.check();
  };
  for (std::size_t index = 0; index < found.jobs.size(); ++index) {
    const Job& job = found.jobs.jobs()[index];
    if (add(job.id, job.inserted_at) && !is_terminal(job.state)) {
      ++lacking_;
    }
  }
  for (const auto& [name, schedule] : found.epoch.schedules()) {
    if (schedule.cancelled_at == k_nil && add(derived_job_id("terms", name), k_of_schedule)) {
      ++lacking_;
    }
  }
  if (lacking_from_.empty() && lacking_ != 0) {
    lacking_from_ = backup;
  }
  return {};
}

Result<std::vector<Consequence>> SalvagedTerms::consequences(io::FileSystem& files,
                                                             io::Directory& store,
                                                             const Examination& found) const {
  VARVE_ASSIGN(const Snapshot backup, take_snapshot(files, lacking_from_, k_no_limit));
  VARVE_ASSIGN(const Examination saved, examine(backup, {.threads = 0}));
  TermsFile own(store);
  VARVE_TRY(own.load());
  const auto has_terms = [&](const Id& id, std::uint64_t inserted_at) {
    return own.find(id, inserted_at) != nullptr || added_.contains({id, inserted_at});
  };
  // One that never had any looks the same.
  Json::Array doubtful;
  for (std::size_t index = 0; index < found.jobs.size(); ++index) {
    const Job& job = found.jobs.jobs()[index];
    const Job* const earlier = saved.jobs.find(job.id);
    const bool is_newer = earlier == nullptr || earlier->inserted_at != job.inserted_at;
    if (is_newer && !is_terminal(job.state) && !has_terms(job.id, job.inserted_at)) {
      doubtful.push_back(affected_job(job.id, job.state, found.jobs.text(job.worker)));
    }
  }
  for (const auto& [name, schedule] : found.epoch.schedules()) {
    if (schedule.cancelled_at == k_nil && !saved.epoch.schedules().contains(name) &&
        !has_terms(derived_job_id("terms", name), k_of_schedule)) {
      doubtful.emplace_back(name);
    }
  }
  const auto amount = [](std::uint64_t count) {
    return model::count_of(count, "job or schedule", "jobs or schedules");
  };
  std::vector<Consequence> out = {
      model::consequence_of("terms_from_backup", model::Bound::exact, lacking_,
                            "the queue has lost the locks, expiries or timeouts of " +
                                amount(lacking_) + ", and gets them back from the backup")};
  if (const std::uint64_t count = doubtful.size(); count != 0) {
    out.push_back(model::consequence_of(
        "terms_lost", model::Bound::at_most, count,
        amount(count) + " that the backup lacks may have lost a lock, an expiry or a timeout, and "
                        "would run without it; --list names them",
        std::move(doubtful)));
  }
  return out;
}

Result<void> SalvagedTerms::write(io::Directory& store, io::Directory& salvaged) const {
  if (!has_additions() && !has_damaged_terms(store)) {
    return {};
  }
  TermsFile own(store);
  VARVE_TRY(own.load());
  VARVE_TRY(own.copy_to(salvaged));
  TermsFile written(salvaged);
  for (const auto& [job, terms] : added_) {
    VARVE_TRY(written.put(job.first, job.second, terms));
  }
  return written.sync();
}

model::LostIntent watch_for_lost_terms(io::FileSystem& files, const std::string& store) {
  const auto found = std::make_shared<std::optional<Examination>>();
  return [&files, store, found](const std::string& copy) -> Result<std::string> {
    VARVE_ASSIGN(const bool continues, continues_terms(files, store, copy));
    if (continues) {
      return std::string();
    }
    VARVE_ASSIGN(const Snapshot snapshot, take_pinned_snapshot(files, store, k_no_limit));
    if (!*found) {
      VARVE_ASSIGN(*found, examine(snapshot, {.threads = 0}));
    }
    SalvagedTerms terms;
    VARVE_TRY(terms.add_from_backup(files, *snapshot.root, copy, **found));
    return std::string(terms.lost_terms_from().empty() ? ""
                                                       : "copy of the jobs' locks and expiries");
  };
}

}  // namespace varve::tay
