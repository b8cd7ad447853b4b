// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/read/engine_files.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "arena/codec/entries.hpp"
#include "arena/codec/json_text.hpp"
#include "arena/payload/transaction.hpp"
#include "arena/read/findings.hpp"
#include "base/bytes.hpp"
#include "base/checksum.hpp"
#include "base/text_coding.hpp"
#include "model/beyond_salvage.hpp"

namespace varve::arena {

namespace {

constexpr std::string_view k_indices_name = "indices.json";
constexpr std::uint64_t k_signing_key_bytes = 32;
constexpr std::uint64_t k_audit_entry_bytes = 105;
constexpr std::string_view k_text_encoders[] = {"multiscale-words-v1", "multiscale-words-v2",
                                                "multiscale-capped-union-v1", "local-embed-v1"};

constexpr int k_verifier_recoverable = 10;
constexpr int k_verifier_corrupt = 20;
constexpr int k_verifier_unsupported = 30;

// The findings that the engine's verifier grades differently from their verdict here.
constexpr std::pair<std::string_view, int> k_verifier_codes[] = {
    {"trimmed-copy", k_verifier_recoverable},
    {"index-cache-invalid", k_verifier_recoverable},
    {"audit-torn-tail", k_verifier_recoverable},
    {"shard-meta-invalid", k_verifier_recoverable},
    {"segment-length", k_verifier_corrupt},
    {"bad-signing-key", k_verifier_corrupt},
    {"log-outside-arena", k_verifier_corrupt},
    {"decrypt-failed", k_verifier_corrupt},
    {"key-missing", k_verifier_corrupt},
    {"no-schema", k_verifier_unsupported},
    {"log-shorter-than-index", 0},
    {"audit-effects-torn-tail", k_verifier_recoverable},
};

int verifier_code_of(Verdict verdict) {
  return verdict == Verdict::torn      ? k_verifier_recoverable
         : verdict == Verdict::damaged ? k_verifier_corrupt
         : verdict == Verdict::unknown ? k_verifier_unsupported
                                       : 0;
}

// The token of a member of a small JSON file in the store. nullopt if the file is missing or
// unreadable; empty if it is not an object or lacks the key.
std::optional<std::string> member_of_file(const StoreMap& map, std::string_view name,
                                          std::string_view key) {
  const auto text = read_small_file(*map.store, name);
  if (!text || !*text) {
    return std::nullopt;
  }
  std::string found;
  JsonReader reader(**text);
  const bool good = base::is_utf8(**text) && reader.object([&](std::string_view key_token) {
    std::string_view token;
    const bool has_value = reader.value(token);
    if (text_of(key_token) == key) {
      found = token;
    }
    return has_value;
  });
  return good && reader.at_end() ? found : std::string();
}

// The generation and the length in a "checkpoint" of indices.json.
std::optional<std::pair<std::string, std::uint64_t>> parse_index_mark(std::string_view token) {
  const std::vector<std::string_view> parts = elements_of(token);
  const auto end = parts.size() == 2 ? unsigned_integer(parts[1]) : std::nullopt;
  if (!end || !parts[0].starts_with('"')) {
    return std::nullopt;
  }
  return std::pair(text_of(parts[0]), *end);
}

// Only the engine writes caches, and only after it has created store.json and a segment.
bool engine_has_used(const StoreMap& map) {
  const auto entries = map.store->list();
  return entries && std::ranges::any_of(*entries, [](const io::DirectoryEntry& entry) {
           return model::kind_of(k_entries, entry.name) == model::EntryKind::cache;
         });
}

void check_schema_for_engine(const StoreMap& map, std::vector<Finding>& out) {
  const std::string file = map.store_file(k_schema_name);
  if (!map.schema_present) {
    if (engine_has_used(map)) {  // else it may be a bare arena
      out.push_back(error_finding("no-schema", file,
                                  "the engine does not open its store without this file; run "
                                  "`varve repair` with its backups",
                                  Verdict::unknown));
    }
    return;
  }
  // With a checksum, an unfamiliar name is that of a newer engine and not a corrupt one.
  const std::string sidecar = std::string(k_schema_name).append(k_sidecar_suffix);
  if (!map.schema || map.store->identity_of(sidecar)) {
    return;
  }
  const bool known =
      std::ranges::find(k_text_encoders, map.schema->text_encoder) != std::end(k_text_encoders) &&
      map.schema->vector_encoder == "signed-projection-v2" && map.schema->metric == "jaccard";
  if (!known) {
    out.push_back(error_finding("unsupported-schema", file,
                                "an encoder or the metric is missing or unknown: the file is "
                                "corrupt, or comes from a newer engine",
                                Verdict::unknown));
  }
}

// The magic, then records of an id, a time, an operation, a hash, a signature and their CRC-32.
constexpr std::string_view k_effects_name = "audit.effects.bin";
constexpr std::string_view k_effects_magic = "WARMAU02";
constexpr std::size_t k_effect_bytes = 125;
constexpr std::size_t k_effect_operation_at = 24;
constexpr std::uint32_t k_first_effects_schema = 6;

constexpr unsigned k_last_effect_operation = 3;

bool is_valid_effect(base::ByteSpan record) {
  constexpr std::uint32_t k_crc32_residue = 0x2144DF1C;  // of any bytes followed by their CRC
  return base::u8(record[k_effect_operation_at]) != 0 && base::crc32(record) == k_crc32_residue;
}

Result<void> check_audit_effects(const StoreMap& map, std::vector<Finding>& out) {
  const auto refuse = [&](const char* code, const std::string& fault, std::uint64_t offset) {
    Finding finding = error_finding(
        code, map.store_file(k_effects_name),
        fault + ", so the engine does not open the store; run `varve repair` with its backups");
    finding.unit = model::k_required_file_unit;
    finding.offset = offset;
    out.push_back(model::beyond_salvage(std::move(finding)));
    return Result<void>();
  };
  const auto file = map.store->open_file(k_effects_name, io::OpenMode::read);
  if (!file && is_missing(file.error())) {
    return refuse("audit-effects-missing", "this file is missing", 0);
  }
  VARVE_TRY(file);
  base::Bytes buffer(k_effects_magic.size());
  VARVE_ASSIGN(std::size_t got, (*file)->read_at(buffer, 0));
  if (base::as_text(buffer) != k_effects_magic) {
    return refuse("audit-effects-invalid", "the file's header is corrupt", 0);
  }
  constexpr std::size_t k_effects_per_read = 2048;
  buffer.resize(k_effects_per_read * k_effect_bytes);
  bool has_newer = false;
  for (std::uint64_t at = got;; at += got) {
    VARVE_ASSIGN(got, (*file)->read_at(buffer, at));
    for (std::size_t i = 0; i + k_effect_bytes <= got; i += k_effect_bytes) {
      if (!is_valid_effect(base::ByteSpan(buffer).subspan(i, k_effect_bytes))) {
        return refuse("audit-effects-invalid", "a record is corrupt", at + i);
      }
      if (base::u8(buffer[i + k_effect_operation_at]) > k_last_effect_operation &&
          !std::exchange(has_newer, true)) {
        out.push_back(
            as_newer(error_finding("audit-effects-unsupported", map.store_file(k_effects_name),
                                   "a record has an unknown operation")));
        out.back().offset = at + i;
      }
    }
    if (got < buffer.size()) {
      break;
    }
  }
  if (got % k_effect_bytes != 0) {
    out.push_back(warning_finding("audit-effects-torn-tail", map.store_file(k_effects_name),
                                  "the last record is incomplete; the engine drops it"));
  }
  return {};
}

void check_side_data(const StoreMap& map, std::vector<Finding>& out) {
  const auto warn = [&](const char* code, std::string_view name, const char* message) {
    out.push_back(warning_finding(code, map.store_file(name), message));
  };
  if (const auto mark = member_of_file(map, k_indices_name, "checkpoint");
      mark && !parse_index_mark(*mark)) {
    warn("index-cache-invalid", k_indices_name, "the cache is invalid; the engine rebuilds it");
  }
  if (const auto count = member_of_file(map, "shard_meta.json", "shard_count");
      count && !unsigned_integer(*count)) {
    warn("shard-meta-invalid", "shard_meta.json",
         "the file has no shard_count; the engine starts with one shard");
  }
  if (const auto key = map.store->identity_of("hms_signing.key");
      key && key->type == io::FileType::regular && key->size_bytes != k_signing_key_bytes) {
    warn("bad-signing-key", "hms_signing.key",
         "the key is not 32 bytes long, so the engine cannot sign; run `varve repair` with its "
         "backups");
  }
  if (const auto audit = map.store->identity_of("audit.bin");
      audit && audit->type == io::FileType::regular &&
      audit->size_bytes % k_audit_entry_bytes != 0) {
    warn("audit-torn-tail", "audit.bin", "the last entry is incomplete; the engine drops it");
  }
}

}  // namespace

std::optional<std::uint64_t> indexed_log_end(const StoreMap& map) {
  const auto token =
      map.store_is_arena ? std::nullopt : member_of_file(map, k_indices_name, "checkpoint");
  const auto mark = token ? parse_index_mark(*token) : std::nullopt;
  return mark && mark->first == map.live_name ? std::optional(mark->second) : std::nullopt;
}

Finding log_shorter_than_index(const StoreMap& map, std::uint64_t indexed_end, std::uint64_t end,
                               bool has_marker) {
  Finding finding = warning_finding(
      "log-shorter-than-index", map.segment_path(map.segments.back()),
      "the log ends before the length in indices.json: records were lost, or the store was copied "
      "while it was written; run `varve repair`");
  if (!has_marker) {
    finding.severity = Severity::error;
    finding.verdict = Verdict::torn;  // the engine opens such a store
  }
  finding.offset = end % map.geometry.segment_bytes;
  finding.unit = "tail";
  finding.expected = Number::decimal(indexed_end);
  finding.actual = Number::decimal(end);
  return finding;
}

std::vector<Finding> check_engine_files(const StoreMap& map, bool as_verifier) {
  std::vector<Finding> out;
  if (!map.store_is_arena) {
    check_schema_for_engine(map, out);
    check_side_data(map, out);
    if (map.schema && map.schema->version >= k_first_effects_schema) {
      if (const auto checked = check_audit_effects(map, out); !checked) {
        out.push_back(error_finding(checked.error().reason, map.store_file(k_effects_name),
                                    checked.error().message, Verdict::unknown));
      }
    }
    if (map.fresh() && !map.refusal && (as_verifier || engine_has_used(map))) {
      Finding finding = error_finding("segments-missing", map.live_prefix,
                                      "there is no segment, so the engine would start an empty "
                                      "log; run `varve repair` with --backups DIR");
      finding.unit = model::k_required_file_unit;
      out.push_back(model::beyond_salvage(std::move(finding)));
    }
  } else if (map.schema_present) {
    out.push_back(warning_finding("log-outside-arena", std::string(k_schema_name),
                                  "the engine would start an empty log here; move the segments, "
                                  "format.json, CURRENT and gen-* into vectors_data.bin/"));
  }
  // Where the index shows records in it, `log-shorter-than-index` reports more.
  if (!map.refusal && !map.segments.empty() && map.segments.back().file_bytes == 0 &&
      indexed_log_end(map).value_or(0) <=
          map.geometry.global_offset(map.segments.back().number, 0)) {
    out.push_back(error_finding("segment-empty", map.segment_path(map.segments.back()),
                                "the last segment is an empty file: its creation was interrupted, "
                                "or it has lost its records; run `varve repair`",
                                Verdict::torn));
  }
  for (std::size_t i = 0; as_verifier && i < map.segments.size(); ++i) {
    const SegmentFile& segment = map.segments[i];
    if (segment.file_bytes == 0 ||
        (!map.is_final(i) && segment.file_bytes < map.geometry.segment_bytes)) {
      out.push_back(warning_finding("segment-length", map.segment_path(segment),
                                    "the engine's verifier rejects a segment of this length; "
                                    "`varve recover` extends it"));
    }
  }
  return out;
}

int verifier_exit_code(const VerifyReport& report, std::span<const Finding> findings) {
  int code = 0;
  Verdict listed = Verdict::clean;
  for (const Finding& finding : findings) {
    const Verdict verdict = finding.severity == Severity::error ? finding.verdict : Verdict::clean;
    listed = worse(listed, verdict);
    const auto graded = std::ranges::find_if(
        k_verifier_codes, [&](const auto& entry) { return entry.first == finding.code; });
    code = std::max(
        code, graded != std::end(k_verifier_codes) ? graded->second : verifier_code_of(verdict));
  }
  // The list may have been cut short.
  return listed == report.verdict ? code : std::max(code, verifier_code_of(report.verdict));
}

}  // namespace varve::arena
