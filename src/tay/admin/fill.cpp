// SPDX-License-Identifier: MIT OR Apache-2.0
// A segment keeps its name and bytes for as long as its epoch lasts, and a compaction starts an
// epoch of another name. So only files of the same path are compared.
#include <algorithm>
#include <cerrno>
#include <set>

#include "engine/fill/fill_rules.hpp"
#include "io/join.hpp"
#include "io/take_after.hpp"
#include "tay/codec/objects.hpp"
#include "tay/codec/record.hpp"
#include "tay/commands/append.hpp"
#include "tay/queue/files/policy_file.hpp"
#include "tay/read/discovery.hpp"
#include "tay/read/v2_root.hpp"

namespace varve::tay {

namespace {

Result<std::optional<model::FillUnit>> segment_unit_at(model::FileWindow& file,
                                                       std::uint64_t offset) {
  using model::FillUnit;
  const auto unit = [&](FillUnit::Kind kind, std::uint64_t length, std::uint64_t records) {
    return FillUnit{kind, length, records, offset + length - k_record_trailer_bytes,
                    k_record_trailer_bytes};
  };
  VARVE_ASSIGN(const ByteSpan head, file.at(offset, offset == 0 ? k_header_bytes : k_footer_bytes));
  if (SegmentHeader header; offset == 0) {
    return decode_header(head, header) ? std::nullopt
                                       : std::optional(unit(FillUnit::plain, k_header_bytes, 0));
  }
  if (SegmentFooter footer;
      base::as_text(head).starts_with(k_footer_magic) && !decode_footer(head, footer)) {
    return unit(FillUnit::witness, k_footer_bytes, 0);
  }
  const DecodedRecord start = decode_record_header(head);
  VARVE_ASSIGN(const ByteSpan record,
               file.at(offset, start.header_proven ? start.header.frame_bytes() : 0));
  return decode_record(record).status == RecordStatus::record
             ? std::optional(unit(FillUnit::witness, record.size(), 1))
             : std::nullopt;
}

// The store's epochs as folders. An index may refer to earlier ones than the current.
Result<std::vector<std::string>> epoch_folders(const model::FillWork& work) {
  std::vector<std::string> out;
  if (const auto epochs = work.files.open_directory(io::join(work.store, k_epochs_name))) {
    VARVE_ASSIGN(const auto entries, (*epochs)->list());
    for (const io::DirectoryEntry& entry : entries) {
      if (const auto id = epoch_id_of(entry)) {
        out.push_back(epoch_path(*id) + '/');
      }
    }
  }
  return out;
}

// The folder of the epoch that CURRENT names; empty if that is damaged.
Result<std::string> current_folder(Result<model::FileWindow> pointer) {
  VARVE_TRY(pointer);
  VARVE_ASSIGN(const ByteSpan bytes, pointer->at(0, k_current_bytes));
  Current current;
  return decode_current(bytes, current) ? "" : epoch_path(current.epoch_id) + '/';
}

// Among several epochs, the folder of the one that has the log; empty if nothing identifies it.
Result<std::string> live_folder(const model::FillWork& work,
                                const std::vector<std::string>& epochs) {
  if (epochs.size() < 2) {
    return std::string();
  }
  VARVE_ASSIGN(const Snapshot snapshot, take_snapshot(work.files, work.store, k_no_limit));
  const Id id = snapshot.v2 ? snapshot.v2->current.epoch_id : Id{};
  return is_zero(id) ? "" : epoch_path(id) + '/';
}

// The engine removes from older epochs what its index does not name, such as their tails. A file
// there is therefore needed only if the survey has a fault in it.
bool may_be_needed(const model::FillWork& work, const std::string& live, const std::string& file) {
  return file.starts_with(live) || work.survey.has_fault_in(file);
}

// Empty if it is missing or damaged.
Result<Manifest> manifest_in(const model::FillWork& work, const std::string& epoch) {
  VARVE_ASSIGN(model::FileWindow file, work.in_store(epoch + std::string(k_manifest_name)));
  VARVE_ASSIGN(const ByteSpan bytes, file.at(0, k_max_manifest_bytes));
  Manifest manifest;
  return decode_manifest(bytes, manifest) ? Manifest() : manifest;
}

Result<std::vector<model::LogFile>> segments_in(const model::FillWork& work,
                                                const std::string& epoch) {
  const std::string folder = epoch + std::string(k_segments_name) + '/';
  return work.pair_by_name(folder, folder,
                           [](std::string_view name) { return segment_id_of(name).has_value(); });
}

Result<std::vector<model::LogFile>> segments_to_fill(const model::FillWork& work) {
  VARVE_ASSIGN(std::vector<std::string> folders, epoch_folders(work));
  // The current epoch comes last, as the end of the log.
  VARVE_ASSIGN(const std::string live, live_folder(work, folders));
  std::ranges::partition(folders, [&](const std::string& one) { return one != live; });
  if (folders.empty()) {
    folders.emplace_back();  // a Store v1
  }
  std::vector<model::LogFile> out;
  for (const std::string& epoch : folders) {
    VARVE_ASSIGN(const auto logs, segments_in(work, epoch));
    out.insert(out.end(), logs.begin(), logs.end());
  }
  std::erase_if(out,
                [&](const model::LogFile& log) { return !may_be_needed(work, live, log.file); });
  if (std::ranges::all_of(out, [](const model::LogFile& log) { return log.from.empty(); })) {
    return fail(ErrorCode::damaged, "fill-from",
                "the copy shares no segment with the queue, which may have been compacted since");
  }
  return out;
}

// Nullopt if the STORE is missing or damaged.
Result<std::optional<Id>> id_in_marker(Result<model::FileWindow> marker) {
  VARVE_TRY(marker);
  VARVE_ASSIGN(const ByteSpan bytes, marker->at(0, k_store_bytes));
  Id id{};
  return decode_store(bytes, id) ? std::nullopt : std::optional(id);
}

// A salvage can give a Store v1 a new id. If it has lost its STORE since, that of an earlier copy
// would make its intact segments foreign.
Result<void> refuse_copy_of_other_id(const model::FillWork& work) {
  VARVE_ASSIGN(const auto own, id_in_marker(work.in_store(std::string(k_store_name))));
  if (own) {
    return {};
  }
  VARVE_ASSIGN(const auto copied, id_in_marker(work.in_copy(std::string(k_store_name))));
  VARVE_ASSIGN(const auto logs, segments_in(work, ""));
  std::set<Id> named;
  for (const model::LogFile& log : logs) {
    VARVE_ASSIGN(model::FileWindow file, work.in_store(log.file));
    VARVE_ASSIGN(const ByteSpan bytes, file.at(0, k_header_bytes));
    if (SegmentHeader header; !decode_header(bytes, header)) {
      named.insert(header.store_id);
    }
  }
  if (copied && !named.empty() && !named.contains(*copied)) {
    return fail(ErrorCode::invalid_argument, "fill-from", "the copy is of another store");
  }
  return {};
}

Result<std::vector<model::SideFile>> queue_side_files(const model::FillWork& work) {
  using model::SideFile;
  VARVE_ASSIGN(const std::vector<std::string> epochs, epoch_folders(work));
  if (epochs.empty()) {
    VARVE_TRY(refuse_copy_of_other_id(work));
  }
  // Every segment has the store's id, and CURRENT has the manifest's digest.
  std::vector<SideFile> out = {
      {std::string(epochs.empty() ? k_store_name : k_store_v2_name), SideFile::identity}};
  // The copy's CURRENT must not lead back to an epoch that was superseded since.
  std::vector<std::string> latest = epochs;
  for (const std::string& epoch : epochs) {
    VARVE_ASSIGN(const Manifest manifest, manifest_in(work, epoch));
    std::erase(latest, epoch_path(manifest.source_epoch_id.value_or(Id{})) + '/');
  }
  VARVE_ASSIGN(const std::string copied, current_folder(work.in_copy(std::string(k_current_name))));
  if (latest == std::vector{copied}) {
    out.push_back({std::string(k_current_name), SideFile::checked});
    out.push_back({std::string(k_store_name), SideFile::constant});  // of an adopted Store v1
  }
  VARVE_ASSIGN(const std::string live, live_folder(work, epochs));
  for (const std::string& epoch : epochs) {
    for (const std::string_view name : {k_manifest_name, k_recovery_name}) {
      if (std::string file = epoch + std::string(name); may_be_needed(work, live, file)) {
        out.push_back({std::move(file), SideFile::checked});
      }
    }
  }
  return out;
}

// The manifest has the digest of each base segment, and the index that of each older segment that
// it needs. Neither ever changes, so they need no witness.
Result<void> prove_base_segments(model::FillWork& work) {
  VARVE_ASSIGN(const std::string epoch, current_folder(work.in_store(std::string(k_current_name))));
  VARVE_ASSIGN(const Manifest manifest, manifest_in(work, epoch));
  for (model::Offer& offer : work.offers) {
    const bool is_pinned =
        offer.file.starts_with(epoch)
            ? segment_id_of(io::split_path(offer.file).name).value_or(k_u64_max) <
                  manifest.tail_segment_id
            : !manifest.recovery_index.empty();
    if (offer.proof == model::Proof::no_witness && is_pinned) {
      offer.proof = model::Proof::proven;
    }
  }
  return {};
}

struct QueueFillRules final : model::LogFillRules {
  Result<std::vector<model::LogFile>> log_files(const model::FillWork& work) const override {
    return segments_to_fill(work);
  }
  Result<std::optional<model::FillUnit>> unit_at(model::FileWindow& file,
                                                 std::uint64_t offset) const override {
    return segment_unit_at(file, offset);
  }
  Result<std::vector<model::SideFile>> side_files(const model::FillWork& work) const override {
    return queue_side_files(work);
  }
  Result<void> fit_side_file(const model::FillWork& work, model::Offer& offer) const override {
    if (offer.file != k_policies_name) {
      return {};
    }
    VARVE_ASSIGN(const auto root, work.files.open_directory(work.store));
    const std::string second = offer.file + std::string(k_copy_suffix);
    VARVE_ASSIGN(const model::FileWindow own, work.in_store(second));
    if (own.file.read && !root->identity_of(offer.file) && read_policies(*root)) {
      // The store's second copy is the current one.
      offer = {
          offer.file, io::join(work.store, second), {0, own.file.size, own.file.read, 0, true}};
    } else {
      offer.note =
          "the policies are those of the copy, so a later pause or limit is lost; check them with "
          "`varve job policy` before you start a worker";
    }
    return {};
  }
  Result<void> make_offers(model::FillWork& work) const override {
    VARVE_TRY(LogFillRules::make_offers(work));
    return prove_base_segments(work);
  }
  // An intact queue does not get its lock file back, because a server may still hold the deleted
  // one.
  Result<void> prepare_for_writer(io::FileSystem& files, const std::string& path) const override {
    VARVE_ASSIGN(const auto root, files.open_directory(path));
    const auto lock = root->open_file(k_lock_name, io::OpenMode::create_exclusive);
    if (!lock && lock.error().system_errno == EEXIST) {
      return {};
    }
    VARVE_TRY(lock);
    VARVE_TRY(io::take_after(**lock, *root, io::replaced_or(*root, k_store_v2_name, k_store_name),
                             io::MadeFor::writing));
    VARVE_TRY((*lock)->sync());
    return root->sync();
  }
  bool covers_whole_file(const Finding& finding) const override {
    return finding.code == "mismatch_segment_crc" || finding.code == "store_id";
  }
  std::string_view blind_spots() const override {
    return "A queue cannot show that its policies, its locks or its holds were deleted, or its "
           "newest records together with .varve-end. Jobs then vanish or run again, and paused or "
           "limited queues run at full speed; `varve job policy` prints the policies that remain.";
  }
};

}  // namespace

const model::FillRules& fill_rules() {
  static const QueueFillRules rules;
  return rules;
}

}  // namespace varve::tay
