// SPDX-License-Identifier: MIT OR Apache-2.0
// The format's entry in the registration table: detection, options, filters, opening.
#include "kladde/format.hpp"

#include <string>

#include "base/text_coding.hpp"
#include "engine/writable_format.hpp"
#include "kladde/admin/convert.hpp"
#include "kladde/commands/append.hpp"
#include "kladde/commands/view.hpp"
#include "kladde/detect.hpp"
#include "model/descriptor.hpp"

namespace varve::kladde {

namespace {

constexpr FilterSpec k_filters[] = {
    {"id",
     "ID",
     "only records or rows of this allocation",
     true,
     "cat state export follow sql",
     {}},
};

constexpr OptionSpec k_options[] = {
    {"dialect", "D", "the revision of the address table (default a); the file does not record it",
     "info verify cat state get explain stats export sql init append recover compact backup "
     "salvage repair convert diff follow",
     "a b"},
    {"world", "W", "read the state that the newer or the older header describes (default newer)",
     "info verify cat state get explain stats export sql salvage diff follow", "newer older"},
    {"full",
     "",
     "first print the header fields and the flushed state, as transaction -1",
     "cat",
     {}},
    {"drop-damaged", "", "", "salvage", {}},  // without effect; the manual of 0.9 shows it
    {"root", "", "print the root value, decoded by its type descriptor", "get", {}},
};

class KladdeFormat final : public model::WritableFormat<init_store, append_to_store, recover_store,
                                                        backup_store, salvage_store> {
 public:
  std::string_view name() const override { return "kladde"; }
  std::string_view summary() const override {
    return "transactional store of allocations in one file";
  }
  std::span<const FilterSpec> filters() const override { return k_filters; }
  std::span<const OptionSpec> options() const override { return k_options; }
  bool has_seq() const override { return false; }
  bool has_time() const override { return false; }
  const model::FormatDescriptor& descriptor() const override {
    static constexpr std::string_view k_state_key[] = {"id"};
    // These are faults of table pages that match their checksums, so no corruption explains them.
    constexpr std::string_view k_wrong_dialect =
        "malformed-table-page byte-without-statement conflicting-sizes content-without-size";
    static constexpr model::OtherReading k_readings[] = {
        {"dialect", "b", k_wrong_dialect}, {"dialect", "a", k_wrong_dialect}, {"world"}};
    static const model::FormatDescriptor described{
        .may_be_one_file = true,
        .sql = {.queries = {}, .prefix_filters = {}, .state_key = k_state_key},
        .explain_backup_differences = explain_backup_differences,
        .other_readings = k_readings,
        .compare_copies = compare_copies,
        .fill = &fill_rules(),
        .convert = convert_document,
        .repair = {.counts_entries = true}};
    return described;
  }
  std::string_view key_help() const override {
    return "an allocation's ID, @OFFSET, a /PATH in the root value, or --root";
  }
  std::string_view advice(Verdict verdict) const override {
    return verdict == Verdict::damaged
               ? "The format refuses this file as a whole. `varve state --partial` prints the "
                 "allocations whose pages are intact; `--world older` reads the state before the "
                 "last flush."
               : std::string_view();
  }

  Confidence detect(io::FileSystem& files, const std::string& path) const override {
    return detect_store(files, path);
  }

  Result<std::unique_ptr<StoreView>> open(io::FileSystem& files, const std::string& path,
                                          const OpenOptions& options) const override {
    return View::open(files, path, options);
  }

  std::optional<ProbeRecord> probe_record(std::uint64_t number,
                                          std::string_view text) const override {
    const std::string bytes = R"({"$bytes":")" + base::to_base64(base::as_bytes(text)) + "\"}";
    const std::string id = std::to_string(number + 1);
    return ProbeRecord{
        R"({"op":"write","id":)" + id + R"(,"offset":0,"bytes":)" + bytes + "}", Face::state,
        "\"id\":" + id + ",\"size\":" + std::to_string(text.size()) + ",\"bytes\":" + bytes,
        "recover compact"};
  }

  Result<WriteReport> compact(io::FileSystem& files, const std::string& path,
                              const WriteRequest& request) const override {
    return compact_store(files, path, request);
  }
};

}  // namespace

Result<Dialect> dialect_option(const std::map<std::string, std::string>& options) {
  const auto found = options.find("dialect");
  if (found == options.end() || found->second == "a") {
    return Dialect::a;
  }
  if (found->second != "b") {
    return fail(ErrorCode::invalid_argument, "dialect", "the dialect must be a or b");
  }
  return Dialect::b;
}

Result<Generation> generation_option(const std::map<std::string, std::string>& options) {
  const auto found = options.find("world");
  if (found == options.end() || found->second == "newer") {
    return Generation::newer;
  }
  if (found->second != "older") {
    return fail(ErrorCode::invalid_argument, "world", "the world must be newer or older");
  }
  return Generation::older;
}

const Format& format() {
  static const KladdeFormat instance;
  return instance;
}

}  // namespace varve::kladde
