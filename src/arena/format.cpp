// SPDX-License-Identifier: MIT OR Apache-2.0
// The format's entry in the registration table.
#include "arena/format.hpp"

#include <span>
#include <string>

#include "arena/admin/durable_note.hpp"
#include "arena/admin/restored_consumers.hpp"
#include "arena/admin/tenants.hpp"
#include "arena/codec/entries.hpp"
#include "arena/commands/append.hpp"
#include "arena/commands/view.hpp"
#include "arena/detect.hpp"
#include "arena/log/disk_space.hpp"
#include "arena/read/engine_files.hpp"
#include "engine/backup/succession.hpp"
#include "engine/writable_format.hpp"
#include "io/join.hpp"
#include "model/descriptor.hpp"

namespace varve::arena {

namespace {

constexpr FilterSpec k_filters[] = {
    {"id",
     "ID",
     "only transactions or state rows that name this id",
     true,
     "cat state export follow sql",
     {}},
    {"number",
     "N|A..B",
     "only the record with this number, or those of an inclusive range with an optional start and "
     "end",
     true,
     "cat get export sql",
     {}},
};

constexpr OptionSpec k_options[] = {
    {"generation",
     "NAME",
     "read this generation instead of the live one: gen-..., or vectors_data.bin for the segments "
     "in the arena directory itself",
     "info verify cat state get explain stats export sql salvage diff",
     {}},
    {"passphrase-file",
     "FILE",
     "read and write an encrypted store with the passphrase in FILE",
     "info verify cat state get explain stats map export sql follow diff serve append compact "
     "salvage repair",
     {}},
    {"key-file",
     "FILE",
     "the master key of an encrypted store, if it is not the store's own master.key",
     "info verify cat state get explain stats export sql follow map diff append recover "
     "compact backup salvage repair serve",
     {}},
    {"from",
     "POSITION",
     "start at this record number, or at GENERATION@OFFSET, from `info` and a row's at.global",
     "cat",
     {}},
    {"numbers",
     "",
     "add each record's number, which survives drops; `cat` and `follow` always add it in a log",
     "cat follow export",
     {}},
    {"durable",
     "",
     "print a record only once it is on disk, syncing it if its writer has not",
     "cat follow",
     {}},
    {"format-version",
     "N",
     "format of the new store: 2 (segments of 1 GiB), 3 (64 MiB) or 4 (growing to 1 GiB; the "
     "default)",
     "init",
     {}},
    {"bare", "", "create an arena without store.json, whose payloads may be any bytes", "init", {}},
    {"standalone", "", "create a bare log that only Varve uses, as `--as log` does", "init", {}},
    {"dimensions",
     "N",
     "dimensions of the store's vectors, 1 to 1000000 (default 4096)",
     "init",
     {}},
    {"no-meaning", "", "create a store without atoms, composites, triples and rules", "init", {}},
    {"embedding-dimensions",
     "N",
     "let chunks have embeddings of this length, 1 to 65536; for a tenant of warm-server, its "
     "--input-dim",
     "init",
     {}},
    {"embedding-model",
     "NAME",
     "the model of the embeddings (default client-supplied)",
     "init",
     {}},
    {"embedding-revision", "NAME", "the revision of that model (default unversioned)", "init", {}},
    {"lines",
     "",
     "store each line of the input as one record of a log, without its line feed; an empty line "
     "ends the run with an error, except at the end of the input",
     "append",
     {}},
    {"skip-engine-checks",
     "",
     "store records that Varve can read but that stop the format's own engine from opening the "
     "store",
     "append",
     {}},
    {"discard-frames-behind-end",
     "",
     "clear valid frames past the end of the log, after saving a copy",
     "append recover compact",
     {}},
    {"keep-valid-prefix",
     "",
     "after a power failure, end the log at its first bad frame and save the rest, unless that is "
     "known to have been durable",
     "append recover",
     {}},
    {"rewind-consumer",
     "NAME",
     "only move this consumer to the log's first record; the writer may be running",
     "recover",
     {}},
    {"remove-consumer",
     "NAME",
     "only remove this consumer, so that the log no longer keeps records for it; the writer may be "
     "running",
     "recover",
     {}},
    {"keep-frames-behind-end",
     "",
     "keep valid frames past the end of the log, as after a zeroed page; they may be of an older "
     "log",
     "salvage",
     {}},
    {"exit-codes", "SET",
     "exit as the format's original verifier does: 0 ok, 10 recoverable, 20 corrupt, 30 "
     "unsupported",
     "verify", "hms"},
};

constexpr std::uint64_t k_probe_dimensions = 4096;

Result<std::unique_ptr<Appender>> append_to_one_store(io::FileSystem& files,
                                                      const std::string& path,
                                                      const WriteRequest& request) {
  VARVE_TRY(refuse_tenants(files, path));
  return open_store_appender(files, path, request);
}

Result<SalvageReport> salvage_one_store(io::FileSystem& files, const std::string& path,
                                        const SalvageRequest& request, FindingSink& findings) {
  VARVE_TRY(refuse_tenants(files, path));
  return salvage_store(files, path, request, findings);
}

Result<WriteReport> recover_each_store(io::FileSystem& files, const std::string& path,
                                       const WriteRequest& request) {
  return write_each_tenant(files, path, request, recover_store);
}

// Warm renumbers its store in every compaction, but in a bare log only a salvage does so without
// saying how many records it replaced.
Result<model::Succession> compare_copies(const model::CopyPair& pair) {
  constexpr std::uint64_t k_renumbering_jump = std::uint64_t{1} << 36;
  const bool is_bare = !pair.files.identity_of(io::join(pair.later, k_schema_name));
  return is_bare && !pair.now.predecessor && pair.now.first >= pair.then.first + k_renumbering_jump
             ? model::Succession::renumbered
             : model::Succession::undecided;
}

class ArenaFormat final
    : public model::WritableFormat<init_store, append_to_one_store, recover_each_store,
                                   backup_store, salvage_one_store> {
 public:
  std::string_view name() const override { return "arena"; }
  std::string_view summary() const override {
    return "transaction journal of the Warm store (vectors_data.bin/seg_*.bin)";
  }
  std::span<const FilterSpec> filters() const override { return k_filters; }
  std::span<const OptionSpec> options() const override { return k_options; }
  bool has_seq() const override { return false; }
  bool has_time() const override { return false; }
  const model::FormatDescriptor& descriptor() const override {
    static constexpr model::OtherReading k_readings[] = {{"generation"}};
    static const model::FormatDescriptor described{
        .entries = k_entries,
        .log = {.index_column = "frame"},
        .explain_backup_differences = explain_backup_differences,
        .other_readings = k_readings,
        .outside_key = {k_master_key_name, "key-file"},
        .compare_copies = compare_copies,
        .fill = &fill_rules(),
        .note_durable_end = note_durable_end,
        .make_reserve = make_reserve,
        .intent = &intent_rules()};
    return described;
  }
  std::string_view key_help() const override {
    return "an ID in the state, a FRAME index (in a standalone log: a NUMBER), @number:NUMBER, or "
           "@OFFSET (global)";
  }
  std::string_view advice(Verdict verdict) const override;

  Confidence detect(io::FileSystem& files, const std::string& path) const override {
    return detect_store(files, path);
  }

  Result<std::unique_ptr<StoreView>> open(io::FileSystem& files, const std::string& path,
                                          const OpenOptions& options) const override {
    auto view = model::open_pinning_view(files, path, options,
                                         [&anchored = files.anchored(), path, options] {
                                           return ArenaView::open(anchored, path, options);
                                         });
    if (!view && view.error().code == ErrorCode::not_a_store) {
      if (auto tenants = find_tenants(files, path); !tenants.empty()) {
        return open_tenants(files, path, std::move(tenants), options);
      }
    }
    return view;
  }

  Confidence detect_member(io::FileSystem& files, const std::string& path) const override {
    return arena::detect_member(files, path);
  }
  Result<ScanSummary> explain_member(io::FileSystem& files, const std::string& path,
                                     const ExplainRequest& request, const OpenOptions& options,
                                     ExplainSink& sink, FindingSink& findings) const override {
    return arena::explain_member(files, path, request, options, sink, findings);
  }

  std::optional<ProbeRecord> probe_record(std::uint64_t number,
                                          std::string_view text) const override {
    const std::string quoted = "\"" + std::string(text) + "\"";
    return ProbeRecord{R"({"payload":{"mutations":[{"Atom":{"id":)" + quoted +
                           R"(,"vector":{"dim":4096,"indices":[)" +
                           std::to_string(number % k_probe_dimensions) + "]}}}]}}",
                       Face::state, quoted, "recover compact"};
  }

  Result<WriteReport> compact(io::FileSystem& files, const std::string& path,
                              const WriteRequest& request) const override {
    return write_each_tenant(files, path, request, compact_store);
  }

  std::optional<int> verify_exit_code(
      const VerifyReport& report, std::span<const Finding> findings,
      const std::map<std::string, std::string>& options) const override {
    const auto set = options.find("exit-codes");
    if (set == options.end() || set->second != "hms") {
      return std::nullopt;
    }
    return verifier_exit_code(report, findings);
  }
};

std::string_view ArenaFormat::advice(Verdict verdict) const {
  switch (verdict) {
    case Verdict::torn:
      return "The format's own engine opens this store and drops the torn tail.";
    case Verdict::damaged:
      return "The format's own engine refuses this store.";
    case Verdict::clean:
    case Verdict::unknown:
      break;
  }
  return {};
}

}  // namespace

const Format& format() {
  static const ArenaFormat instance;
  return instance;
}

}  // namespace varve::arena
