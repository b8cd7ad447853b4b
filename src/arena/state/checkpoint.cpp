// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/state/checkpoint.hpp"

#include <algorithm>
#include <utility>

#include "arena/payload/mutation_table.hpp"
#include "arena/payload/value_rules.hpp"
#include "arena/read/findings.hpp"
#include "arena/state/checkpoint_parts.hpp"
#include "base/checksum.hpp"
#include "base/format.hpp"
#include "base/json_writer.hpp"
#include "base/reasons.hpp"

namespace varve::arena {

namespace {

constexpr std::string_view k_checkpoint_magic{"HMSCKP\0", 7};
constexpr unsigned k_newest_checkpoint = 4;

// Offsets of the header's words.
constexpr std::size_t k_checksum_word = 8;
constexpr std::size_t k_generation_word = 16;
constexpr std::size_t k_dimensions_word = 24;
constexpr std::size_t k_features_word = 32;
constexpr std::size_t k_flags_word = 40;
constexpr std::size_t k_slots_word = 72;
constexpr std::size_t k_chunks_word = 80;
constexpr std::size_t k_documents_word = 96;
constexpr std::size_t k_section_table = 120;

// Bits of the feature word, and of the flags of version 4.
constexpr std::uint64_t k_text_blocks_feature = 1;     // before version 4
constexpr std::uint64_t k_derived_tables_feature = 2;  // version 4
constexpr std::uint64_t k_positions_flag = 1;
constexpr std::uint64_t k_positive_counts_flag = 2;

// Section numbers.
constexpr std::size_t k_slots_section = 5;
constexpr std::size_t k_ids_section = 7;      // after its offsets
constexpr std::size_t k_records_section = 9;  // after its offsets
constexpr std::size_t k_slot_bytes = 12;
constexpr std::uint32_t k_free_slot = UINT32_MAX;

// A newer version may compute its checksum differently, so the file may or may not be intact.
std::unexpected<Error> unverifiable_checkpoint() {
  auto error = fail(ErrorCode::unsupported, "checkpoint-unsupported",
                    "the document checkpoint has an unknown version, and cannot be verified");
  error.error().offset = k_checkpoint_magic.size();
  return error;
}

std::uint64_t header_word(base::ByteSpan file, std::size_t offset) {
  return base::u64le(file.data() + offset);
}

Result<void> require_word(base::ByteSpan file, std::size_t offset, std::uint64_t computed,
                          const char* what) {
  const std::uint64_t stored = header_word(file, offset);
  if (stored != computed) {
    return bad_checkpoint(offset, what, Number::hex64(stored), Number::hex64(computed));
  }
  return {};
}

Result<void> check_checksum(base::ByteSpan file) {
  if (file.size() < k_checkpoint_header_bytes) {
    return bad_checkpoint(0, "an invalid or truncated header");
  }
  return require_word(file, k_checksum_word, base::crc32(file.subspan(k_generation_word)),
                      "a checksum mismatch");
}

Result<void> check_features(const Checkpoint& checkpoint) {
  const bool has_flags = checkpoint.version == k_newest_checkpoint;
  const std::uint64_t known = has_flags ? k_derived_tables_feature : k_text_blocks_feature;
  if ((checkpoint.word(k_features_word) & ~known) != 0) {
    return newer_checkpoint(k_features_word, "unknown feature bits");
  }
  if (has_flags && checkpoint.word(k_flags_word) > (k_positions_flag | k_positive_counts_flag)) {
    return newer_checkpoint(k_flags_word, "unknown flags");
  }
  return {};
}

Result<void> check_binding(base::ByteSpan file, std::string_view generation,
                           const PayloadRules& rules) {
  VARVE_TRY(require_word(file, k_generation_word, base::crc32(base::as_bytes(generation)),
                         "the checksum of another generation's name (was the directory renamed?)"));
  return require_word(file, k_dimensions_word,
                      rules.dimensions.value_or(header_word(file, k_dimensions_word)),
                      "dimensions that differ from the store's");
}

// The sections of the table, which must cover the rest of the file.
Result<std::vector<Checkpoint::Section>> read_section_table(base::ByteSpan file) {
  std::vector<Checkpoint::Section> sections;
  for (std::size_t at = k_section_table; at < k_checkpoint_header_bytes; at += 16) {
    if (sections.size() > k_records_section && header_word(file, at) == 0) {
      break;
    }
    sections.push_back({header_word(file, at), header_word(file, at + 8)});
  }
  std::vector<Checkpoint::Section> ordered = sections;
  std::ranges::sort(ordered, {}, [](const Checkpoint::Section& section) {
    return std::pair(section.offset, section.length);
  });
  std::uint64_t end = k_checkpoint_header_bytes;
  for (const Checkpoint::Section& section : ordered) {
    if (section.offset != end || section.length > file.size() - end) {
      return bad_checkpoint(k_section_table,
                            "sections that overlap, leave a gap or exceed the file");
    }
    end += section.length;
  }
  if (end != file.size()) {
    return bad_checkpoint(end, "bytes after its last section");
  }
  return sections;
}

class CheckpointDocuments {
 public:
  CheckpointDocuments(const Checkpoint& checkpoint, const PayloadRules& rules,
                      std::uint64_t max_bytes)
      : checkpoint_(checkpoint), rules_(rules), budget_{max_bytes}, text_(checkpoint) {}

  Result<CheckpointSummary> run(const std::function<void(const Mutation&)>& visit) {
    summary_.documents = word(k_documents_word);
    for (const std::size_t offsets : {k_ids_section - 1, k_records_section - 1}) {
      const std::size_t size = section(offsets).size();
      if (size == 0 || size % 4 != 0 || size / 4 - 1 != summary_.documents) {
        return bad_checkpoint(start(offsets),
                              "an offset table that does not fit its number of documents");
      }
    }
    VARVE_TRY(read_slots());
    auto terms = read_checkpoint_terms(checkpoint_, word(k_slots_word), visit != nullptr, budget_);
    if (terms) {
      terms_ = *std::move(terms);
    } else if (checkpoint_.version == 1 || terms.error().code == ErrorCode::limit) {
      return std::unexpected(std::move(terms).error());
    } else {
      summary_.terms_fault = std::move(terms).error();
    }
    std::string_view previous;
    for (std::uint64_t i = 0; i < summary_.documents; ++i) {
      VARVE_ASSIGN(const base::ByteSpan id_bytes, entry(k_ids_section, i));
      const std::string_view id = base::as_text(id_bytes);
      if (id_fault(id) != nullptr || !base::is_utf8(id) || id <= previous) {
        return bad_checkpoint(offset_of(id_bytes), "a document id that is invalid or out of order");
      }
      previous = id;
      VARVE_TRY(document(i, id, visit));
    }
    if (next_slot_ != slots_.size()) {
      return bad_checkpoint(start(k_slots_section), "a slot that belongs to no chunk");
    }
    return summary_;
  }

 private:
  struct Slot {
    std::uint32_t document = 0;
    std::uint32_t chunk = 0;
    std::uint32_t words = 0;
    std::size_t number = 0;
  };

  std::uint64_t word(std::size_t offset) const { return checkpoint_.word(offset); }
  std::uint64_t start(std::size_t number) const { return checkpoint_.sections[number].offset; }
  base::ByteSpan section(std::size_t number) const { return checkpoint_.section(number); }
  std::uint64_t offset_of(base::ByteSpan part) const { return checkpoint_.offset_of(part); }

  // An entry of a section that follows a table of u32 offsets.
  Result<base::ByteSpan> entry(std::size_t number, std::uint64_t index) const {
    const base::ByteSpan pair = section(number - 1).subspan(index * 4, 8);
    const std::uint32_t begin = base::u32le(pair.data());
    const std::uint32_t end = base::u32le(pair.data() + 4);
    if (begin > end || end > section(number).size()) {
      return bad_checkpoint(offset_of(pair), "an offset outside its section");
    }
    return section(number).subspan(begin, end - begin);
  }

  // Keeps the slots in use, in the order of their chunks.
  Result<void> read_slots() {
    const base::ByteSpan table = section(k_slots_section);
    if (table.size() % k_slot_bytes != 0 || table.size() / k_slot_bytes != word(k_slots_word)) {
      return bad_checkpoint(k_slots_word, "a slot table that does not fit its number of slots");
    }
    for (std::size_t i = 0; i < table.size() / k_slot_bytes; ++i) {
      const std::byte* const slot = table.data() + i * k_slot_bytes;
      if (base::u32le(slot + 4) != k_free_slot) {
        slots_.push_back({base::u32le(slot + 4), base::u32le(slot + 8), base::u32le(slot), i});
      }
    }
    std::ranges::sort(slots_, {},
                      [](const Slot& slot) { return std::pair(slot.document, slot.chunk); });
    return require_word(checkpoint_.bytes, k_chunks_word, slots_.size(),
                        "a chunk count that differs from its used slots");
  }

  Result<void> document(std::uint64_t number, std::string_view id,
                        const std::function<void(const Mutation&)>& visit) {
    VARVE_ASSIGN(const base::ByteSpan record, entry(k_records_section, number));
    RecordReader reader(record);
    std::array<std::string, 5> values = {"", "null", "", "", "["};
    base::append_json_text(values[0], id);
    base::append_json_text(values[2], reader.utf8());
    const std::uint8_t has_source = reader.byte();
    if (reader.check(has_source <= 1, "an invalid source flag") && has_source == 1) {
      values[1].clear();
      base::append_json_text(values[1], reader.utf8());
    }
    values[3] = reader.json_value();
    const std::uint64_t chunks = reader.number();
    reader.check(chunks >= 1 && chunks <= k_max_chunks, "a document without 1 to 4096 chunks");
    for (std::uint64_t i = 0; i < chunks && reader.good(); ++i) {
      if (next_slot_ == slots_.size() || slots_[next_slot_].document != number ||
          slots_[next_slot_].chunk != i) {
        return bad_checkpoint(offset_of(record) + reader.position(),
                              "a chunk without exactly one slot");
      }
      VARVE_TRY(budget_.spend(id.size()));  // repeated in the chunk's id
      VARVE_TRY(chunk(reader, id, slots_[next_slot_++], values[4]));
      values[4] += i + 1 < chunks ? ',' : ']';
    }
    reader.check(reader.at_end(), "bytes after a document's last chunk");
    VARVE_TRY(checkpoint_outcome(checkpoint_, reader, record));
    if (visit) {
      visit({MutationKind::document, {values[0], values[1], values[2], values[3], values[4]}});
    }
    return {};
  }

  // A chunk's text; nullopt if it has none, or if it does not decode.
  Result<std::optional<std::string_view>> text(RecordReader& reader, std::uint64_t length) {
    constexpr std::uint8_t k_no_text = 0;
    constexpr std::uint8_t k_inline_text = 2;
    constexpr std::uint8_t k_block_text = 3;
    const std::uint8_t form = reader.byte();
    if (form == k_inline_text) {
      return reader.utf8();
    }
    if (form == k_no_text || !reader.check_known(form == k_block_text, "an unknown form of text")) {
      return std::nullopt;
    }
    const std::uint64_t block = reader.number();
    const std::uint64_t offset = reader.number();
    if (summary_.text_fault || !reader.good()) {
      return std::nullopt;
    }
    auto found = text_.read(block, offset, length, budget_);
    if (found) {
      return *found;
    }
    if (found.error().code == ErrorCode::limit) {
      return std::unexpected(std::move(found).error());
    }
    summary_.text_fault = std::move(found).error();
    return std::nullopt;
  }

  std::string terms_json(const Slot& slot, bool whole_document) {
    if (terms_.empty()) {
      return "null";
    }
    const SlotTerms terms = std::exchange(terms_[slot.number], {});
    std::string json = "{";
    if (checkpoint_.has_positions()) {
      json += base::format(R"("{}":{{"version":{},"offsets":[0{}],"data":[)", k_positions_key,
                           whole_document ? PositionFacts::k_whole_document : 1, terms.offsets);
      for (const char byte : terms.positions) {
        json += json.back() == '[' ? "" : ",";
        base::append_integer(json, unsigned{static_cast<unsigned char>(byte)});
      }
      json += terms.members.empty() ? "]}" : "]},";
    }
    return json.append(terms.members).append("}");
  }

  Result<void> chunk(RecordReader& reader, std::string_view document_id, const Slot& slot,
                     std::string& json) {
    constexpr unsigned k_own_id = 1;
    constexpr unsigned k_is_stemmed = 2;
    constexpr unsigned k_is_analyzed = 4;
    constexpr unsigned k_is_whole = 8;
    const std::size_t begin = reader.position();
    const unsigned flags = reader.byte();
    reader.check_known(flags < 2 * k_is_whole, "unknown chunk flags");
    const std::string id = (flags & k_own_id) != 0 ? std::string(reader.utf8())
                                                   : default_chunk_id(document_id, slot.chunk);
    reader.check(id_fault(id) == nullptr, "an invalid chunk id");
    ChunkFacts facts;
    facts.state = VectorState::lexical;
    facts.analyzed = (flags & k_is_analyzed) != 0;
    if ((flags & k_is_whole) != 0) {
      facts.positions = PositionFacts{PositionFacts::k_whole_document, 1, 0, 0};
    }
    facts.begin = reader.number();
    facts.end = reader.number();
    json += "{\"id\":";
    base::append_json_text(json, id);
    json += ",\"text\":";
    VARVE_ASSIGN(const auto content, text(reader, facts.end - facts.begin));
    if (content) {
      facts.text_bytes = content->size();
      base::append_json_text(json, *content);
    } else {
      json += "null";
    }
    if (const char* broken_rule = chunk_fault(facts, false, rules_)) {
      reader.fail_at(begin, broken_rule);
    }
    json += base::format(
        R"(,"start_byte":{},"end_byte":{},"vector":{{"dim":{},"indices":[]}},"embedding":null,)"
        R"("terms":{},"word_count":{},"stemmed":{}{},"vector_state":"lexical"}})",
        facts.begin, facts.end, word(k_dimensions_word),
        terms_json(slot, (flags & k_is_whole) != 0), slot.words, (flags & k_is_stemmed) != 0,
        facts.analyzed ? ",\"analyzed\":true" : "");
    return {};
  }

  const Checkpoint& checkpoint_;
  const PayloadRules& rules_;
  DecodeBudget budget_;
  CheckpointText text_;
  CheckpointSummary summary_;
  std::vector<Slot> slots_;
  std::size_t next_slot_ = 0;
  std::vector<SlotTerms> terms_;  // by slot number
};

Finding checkpoint_finding(const StoreMap& map, const Error& error, std::string_view advice) {
  Finding finding = to_finding(error);
  finding.file = map.checkpoint_path();
  finding.unit = "checkpoint";
  finding.message += advice;
  if (error.reason != reasons::k_newer_data) {
    return finding;
  }
  finding.code = "checkpoint-unsupported";
  return as_newer(std::move(finding));
}

std::optional<Finding> omission(const StoreMap& map, const std::optional<Error>& fault,
                                Severity severity, const char* code, std::string_view advice) {
  if (!fault) {
    return std::nullopt;
  }
  Finding finding = checkpoint_finding(map, *fault, advice);
  finding.code = code;
  finding.severity = severity;
  finding.verdict = Verdict::unknown;
  finding.is_newer = severity == Severity::error;
  return finding;
}

}  // namespace

std::uint64_t Checkpoint::word(std::size_t offset) const { return header_word(bytes, offset); }

base::ByteSpan Checkpoint::section(std::size_t number) const {
  const Section range = number < sections.size() ? sections[number] : Section{bytes.size(), 0};
  return base::ByteSpan(bytes).subspan(range.offset, range.length);
}

bool Checkpoint::has_positions() const {
  return version >= 4 && (word(k_flags_word) & k_positions_flag) != 0;
}

bool Checkpoint::has_text_blocks() const {
  return (word(k_features_word) & k_text_blocks_feature) != 0;
}

Result<Checkpoint> decode_checkpoint(base::Bytes file, std::string_view generation,
                                     const PayloadContext& payloads) {
  Checkpoint out;
  const bool may_be_encrypted = payloads.encrypted || !payloads.rules_apply;
  if (base::as_text(file).starts_with(k_sealed_checkpoint_magic) &&
      file.size() >= k_sealed_checkpoint_header_bytes && may_be_encrypted) {
    if (base::u8(file[k_sealed_checkpoint_magic.size()]) != 1) {
      return unverifiable_checkpoint();
    }
    VARVE_TRY(check_binding(file, generation, payloads.rules));
    out.encrypted = true;
    if (!payloads.key) {
      return out;
    }
    const base::ByteSpan sealed = file;
    if (!open_envelope(*payloads.key, sealed.subspan(k_sealed_checkpoint_header_bytes), out.bytes,
                       sealed.first(k_sealed_checkpoint_header_bytes))) {
      return payloads.key_verified
                 ? bad_checkpoint(k_sealed_checkpoint_header_bytes,
                                  "an envelope that the store's key does not open")
                 : fail(ErrorCode::unsupported, "decrypt-failed",
                        "the checkpoint does not open with this passphrase");
    }
  } else {
    out.bytes = std::move(file);
  }
  const base::ByteSpan bytes = out.bytes;
  if (bytes.size() <= k_checkpoint_magic.size() ||
      !base::as_text(bytes).starts_with(k_checkpoint_magic)) {
    return bad_checkpoint(0, "a wrong magic");
  }
  out.version = base::u8(bytes[k_checkpoint_magic.size()]);
  if (out.version > k_newest_checkpoint) {
    return out.encrypted || check_checksum(bytes)
               ? newer_checkpoint(k_checkpoint_magic.size(), "an unknown version")
               : unverifiable_checkpoint();
  }
  if (out.version == 0 || bytes.size() < k_checkpoint_header_bytes) {
    return bad_checkpoint(0, "an invalid or truncated header");
  }
  // The tag covers an encrypted file, whose plain form need not carry a checksum.
  if (!out.encrypted) {
    VARVE_TRY(check_checksum(bytes));
  }
  VARVE_TRY(check_binding(bytes, generation, payloads.rules));
  VARVE_TRY(check_features(out));
  VARVE_ASSIGN(out.sections, read_section_table(bytes));
  return out;
}

Result<base::Bytes> rebind_checkpoint(const base::Bytes& file, std::string_view from,
                                      std::string_view to, const PayloadContext& payloads) {
  VARVE_ASSIGN(Checkpoint checkpoint, decode_checkpoint(file, from, payloads));
  base::Bytes plain = std::move(checkpoint.bytes);
  if (plain.empty()) {
    return plain;
  }
  const std::uint64_t name = base::crc32(base::as_bytes(to));
  base::store_le(plain.data() + k_generation_word, name);
  base::store_le(plain.data() + k_checksum_word,
                 std::uint64_t{base::crc32(base::ByteSpan(plain).subspan(k_generation_word))});
  if (!checkpoint.encrypted || !payloads.key) {
    return plain;
  }
  base::Bytes sealed(file.begin(), file.begin() + k_sealed_checkpoint_header_bytes);
  base::store_le(sealed.data() + k_generation_word, name);
  VARVE_ASSIGN(const base::Bytes envelope, seal_envelope(*payloads.key, plain, sealed));
  sealed.insert(sealed.end(), envelope.begin(), envelope.end());
  return sealed;
}

Result<CheckpointSummary> read_checkpoint_documents(
    const Checkpoint& checkpoint, const PayloadRules& rules, std::uint64_t max_bytes,
    const std::function<void(const Mutation&)>& visit) {
  return CheckpointDocuments(checkpoint, rules, max_bytes).run(visit);
}

Result<base::Bytes> read_checkpoint_file(const StoreMap& map, std::uint64_t max_bytes) {
  auto file = map.live->open_file(k_document_checkpoint_name, io::OpenMode::read);
  if (!file) {
    return is_missing(file.error())
               ? fail(ErrorCode::locked, reasons::k_changing,
                      "a compaction removed the checkpoint meanwhile", map.path)
               : std::unexpected(std::move(file).error());
  }
  VARVE_ASSIGN(const io::FileIdentity identity, (*file)->identity());
  if (identity.size_bytes > max_bytes) {
    return fail(ErrorCode::limit, "limit",
                "the checkpoint exceeds the memory limit; raise --max-memory", (*file)->path());
  }
  base::Bytes bytes(identity.size_bytes);
  VARVE_ASSIGN(const std::size_t size, (*file)->read_at(bytes, 0));
  bytes.resize(size);
  return bytes;
}

Result<CheckpointOutcome> check_checkpoint(const StoreMap& map, const PayloadContext& payloads,
                                           std::uint64_t max_bytes,
                                           const std::function<void(const Mutation&)>& visit) {
  CheckpointOutcome out;
  auto checked = [&]() -> Result<void> {
    VARVE_ASSIGN(base::Bytes file, read_checkpoint_file(map, max_bytes));
    out.file_bytes = file.size();
    VARVE_ASSIGN(const Checkpoint checkpoint,
                 decode_checkpoint(std::move(file), map.live_name, payloads));
    out.locked = checkpoint.bytes.empty();
    if (!out.locked) {
      VARVE_ASSIGN(const CheckpointSummary summary,
                   read_checkpoint_documents(checkpoint, payloads.rules, max_bytes, visit));
      out.terms_omitted =
          omission(map, summary.terms_fault, Severity::warning, "checkpoint-terms-omitted",
                   ", or an unknown form of term index; its chunks get \"terms\":null");
      out.text_omitted =
          omission(map, summary.text_fault, Severity::error, "checkpoint-unsupported",
                   ", or an unknown form of compressed text; `state --partial` omits that text");
    }
    return {};
  }();
  if (!checked) {
    const ErrorCode code = checked.error().code;
    if (code != ErrorCode::damaged && code != ErrorCode::unsupported && code != ErrorCode::limit) {
      return std::unexpected(std::move(checked).error());
    }
    out.fault = checkpoint_finding(
        map, checked.error(),
        code == ErrorCode::damaged ? "; run `varve repair` with its backups" : "");
  }
  return out;
}

}  // namespace varve::arena
