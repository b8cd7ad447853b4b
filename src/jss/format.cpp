// SPDX-License-Identifier: MIT OR Apache-2.0
// The format's entry in the registration table: detection, options, filters, opening.
#include "jss/format.hpp"

#include <span>
#include <utility>

#include "engine/writable_format.hpp"
#include "jss/admin/backup.hpp"
#include "jss/admin/fill.hpp"
#include "jss/commands/append.hpp"
#include "jss/commands/deletions.hpp"
#include "jss/commands/removed_rows.hpp"
#include "jss/commands/table_view.hpp"
#include "jss/commands/view.hpp"
#include "jss/detect.hpp"
#include "jss/index/index_layout.hpp"
#include "jss/read/archive_memory.hpp"
#include "jss/read/server_directory.hpp"
#include "jss/state/census.hpp"
#include "model/descriptor.hpp"

namespace varve::jss {

namespace {

constexpr FilterSpec k_filters[] = {
    {"did",
     "DID",
     "only rows of this account",
     true,
     "cat state export feed plan follow sql diff",
     {}},
    {"collection",
     "NSID",
     "only commits of this collection; NSID.* matches a prefix; marker rows always match",
     true,
     "cat state export plan follow sql diff",
     {}},
    {"kind", "KIND",
     "only rows of this kind; commit stands for create, update, delete and "
     "create_resync",
     true, "cat state export plan follow sql",
     "commit create update delete create_resync identity account sync"},
    {"partition",
     "I/N",
     "only accounts whose DID has a CRC-32 of I modulo N; I counts from 0",
     false,
     "cat state export feed sql",
     {}},
};

constexpr OptionSpec k_options[] = {
    {"as", "FORM", "print rows in the format of the v1 or v2 public stream", "cat follow", "v1 v2"},
    {"block-rows", "N", "rows per block, 1 to 262144 (default 4096)", "append", {}},
    {"active-only",
     "",
     "omit the records of hidden accounts from the log too, as live tables do",
     "export follow sql",
     {}},
    {"active-only", "", "", "state", {}},  // it has become the default there
    {"include-hidden",
     "",
     "live tables also have the records that a label or the status of their account hides",
     "state export sql",
     {}},
    {"allow-gap", "", "answer although an open gap may hold records that matter", "state sql", {}},
    {"unordered",
     "",
     "produce the state in no particular order, with far less scratch space",
     "state export sql",
     {}},
    {"scratch-dir",
     "DIR",
     "where a large state is sorted (default: $TMPDIR, else /var/tmp)",
     "state export feed sql diff",
     {}},
    {"rotation-bytes",
     "SIZE",
     "seal an archive's segment and start the next after this many bytes of frames (default "
     "256M)",
     "append",
     {}},
    {"max-entries", "N", "maximum entries per page; 0 for no limit (default 100000)", "plan", {}},
    {"whole-segment-share",
     "X",
     "list an entire segment when this fraction of its blocks matches (default 0.75)",
     "plan",
     {}},
    {"full",
     "",
     "compact the entire archive, ignoring the progress recorded by the last pass",
     "compact",
     {}},
    {"merge-blocks", "WHICH",
     "segments whose tiny blocks are merged (default active); all also renumbers the blocks of "
     "sealed segments, so use it only while no client is downloading them",
     "compact", "active all none"},
    {"watermark", "N", "apply only updates and deletions above this seq", "compact", {}},
    {"max-tombstones",
     "N",
     "maximum tombstones that a pass keeps in memory (default 4194304)",
     "compact",
     {}},
    {"reuse-compacted",
     "DURATION",
     "link the earlier backup's copy of a segment that was only compacted since, until that copy "
     "is this old",
     "backup",
     {}},
    {"lexicon",
     "PATH...",
     "a lexicon or a directory of them; adds a table for each record type",
     "export follow sql",
     {}},
    // For the bindings; `export` has a --table of its own.
    {model::k_table_option,
     "NAME",
     "show this typed table instead of the log and the state",
     "",
     {}},
    {k_with_deletes_option,
     "",
     "a typed table's log includes the rows that end its records",
     "",
     {}},
    {k_with_statuses_option, "", "with-deletes also includes the accounts' statuses", "", {}},
    {"next-seq", "N", "the lowest seq that the next row may be assigned", "append", {}},
    {"set-aside",
     "FILE",
     "save invalid lines in FILE and continue; ignore a collector's extra keys in a stream's lines",
     "append",
     {}},
};

constexpr model::NamedQuery k_queries[] = {
    {"records",
     "select seq, witnessed_at, kind, did, collection, rkey, rev, cid, record, "
     "'at://' || did || '/' || collection || '/' || rkey as uri "
     "from log where kind in ('create', 'update', 'create_resync')"},
};
constexpr std::string_view k_prefix_filters[] = {"collection"};
constexpr std::string_view k_state_key[] = {"did", "collection", "rkey"};
// Not indexed_at, which a patch can change.
constexpr std::string_view k_fingerprint[] = {"witnessed_at", "kind", "did",    "collection",
                                              "rkey",         "rev",  "payload"};

// Its views share at most 192 MiB of what they learn about an archive.
std::unique_ptr<const Format> remembering_format();

class JssFormat final : public model::WritableFormat<init_store, open_store_appender, recover_store,
                                                     backup_store, salvage_store> {
 public:
  // `memory`: for its views; may be null.
  explicit JssFormat(std::shared_ptr<ArchiveMemory> memory = nullptr)
      : memory_(std::move(memory)) {}

  std::string_view name() const override { return "jss"; }
  std::string_view summary() const override {
    return "event segments of an AT Protocol archive (seg_*.jss)";
  }
  std::span<const FilterSpec> filters() const override { return k_filters; }
  std::span<const OptionSpec> options() const override { return k_options; }
  bool has_seq() const override { return true; }
  bool has_time() const override { return true; }
  const model::FormatDescriptor& descriptor() const override {
    static const model::FormatDescriptor described{
        .may_be_one_file = true,
        .entries = k_entries,
        .sql = {k_queries, k_prefix_filters, k_state_key},
        .typed_tables = {list_tables, open_table},
        .scan_deletions = scan_deletions,
        .log = {.fingerprint_columns = k_fingerprint, .sparse = true},
        .make_census = make_census,
        .make_remembering = remembering_format,
        .explain_backup_differences = explain_backup_differences,
        .compare_copies = judge_removed_rows,
        .fill = &fill_rules(),
        .index_folder = k_index_folder,
        .repair = {.lists_gaps = true}};
    return described;
  }
  std::string_view key_help() const override { return "SEQ, at://DID/COLLECTION/RKEY or @OFFSET"; }

  Confidence detect(io::FileSystem& files, const std::string& path) const override {
    return detect_store(files, path);
  }

  Result<std::unique_ptr<StoreView>> open(io::FileSystem& files, const std::string& path,
                                          const OpenOptions& options) const override {
    VARVE_ASSIGN(auto archive, Archive::open(files, path, memory_));
    return std::make_unique<View>(std::move(archive), options);
  }

  std::optional<ProbeRecord> probe_record(std::uint64_t number,
                                          std::string_view text) const override {
    const std::string shows = R"("record":{"text":")" + std::string(text) + "\"}";
    return ProbeRecord{R"({"kind":"create","did":"did:plc:aaaaaaaaaaaaaaaaaaaaaaaa",)"
                       R"("collection":"org.example.probe","rkey":")" +
                           std::to_string(number) + "\"," + shows + "}",
                       Face::log, shows};
  }

  Result<WriteReport> seal(io::FileSystem& files, const std::string& path,
                           const WriteRequest& request) const override {
    return seal_store(files, path, request);
  }
  Result<WriteReport> compact(io::FileSystem& files, const std::string& path,
                              const WriteRequest& request) const override {
    return compact_store(files, path, request);
  }

 private:
  std::shared_ptr<ArchiveMemory> memory_;
};

constexpr std::uint64_t k_memory_bytes = std::uint64_t{64} << 20;

std::unique_ptr<const Format> remembering_format() {
  return std::make_unique<JssFormat>(std::make_shared<ArchiveMemory>(k_memory_bytes));
}

}  // namespace

const Format& format() {
  static const JssFormat instance;
  return instance;
}

}  // namespace varve::jss
