// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/admin/explain_checkpoint.hpp"

#include <algorithm>

#include "arena/state/checkpoint.hpp"

namespace varve::arena {

namespace {

constexpr model::FieldSpec k_checkpoint_fields[] = {
    {"magic", 0, 8, model::FieldType::opaque, "HMSCKP, a zero and the version"},
    {"crc32", 8, 8, model::FieldType::hex64, "CRC-32 of the file from byte 16"},
    {"generation", 16, 8, model::FieldType::hex64, "CRC-32 of the generation's name"},
    {"dimensions", 24, 8, model::FieldType::u64, "of the store's vectors"},
    {"features", 32, 8, model::FieldType::hex64,
     "bit 0: text in compressed blocks; bit 1: derived tables"},
    {"reserved", 40, 32, model::FieldType::opaque, "flags and hints of later versions"},
    {"slots", 72, 8, model::FieldType::u64, "used and free"},
    {"chunks", 80, 8, model::FieldType::u64, "of all documents"},
    {"words", 88, 8, model::FieldType::u64, "of all chunks"},
    {"documents", 96, 8, model::FieldType::u64, "in this file"},
    {"unstemmed_terms", 104, 8, model::FieldType::u64, "in the first dictionary"},
    {"stemmed_terms", 112, 8, model::FieldType::u64, "in the second dictionary"},
    {"sections", 120, 208, model::FieldType::opaque, "offset and length of each section"},
};

constexpr const char* k_checkpoint_sections[] = {"unstemmed terms", "unstemmed term blocks",
                                                 "stemmed terms",   "stemmed term blocks",
                                                 "postings",        "slots",
                                                 "id offsets",      "ids",
                                                 "record offsets",  "records"};

std::string section_name(const Checkpoint& checkpoint, std::size_t number) {
  std::vector<std::string> names(std::begin(k_checkpoint_sections),
                                 std::end(k_checkpoint_sections));
  if (checkpoint.has_text_blocks()) {
    names.insert(names.end(), {"text dictionary", "text block table", "text blocks"});
  } else if (checkpoint.version >= 4) {
    names.insert(names.end(), {"skip tables", "word positions", "derived tables"});
  }
  return number < names.size() ? names[number] : "section " + std::to_string(number);
}

}  // namespace

Result<Verdict> explain_checkpoint(const StoreMap& map, const PayloadContext& payloads,
                                   std::uint64_t max_bytes, model::ExplainRows& rows,
                                   FindingSink& findings) {
  VARVE_ASSIGN(const base::Bytes file, read_checkpoint_file(map, max_bytes));
  VARVE_ASSIGN(const CheckpointOutcome outcome, check_checkpoint(map, payloads, max_bytes));
  const auto check = outcome.fault    ? ExplainRow::Check::fails
                     : outcome.locked ? ExplainRow::Check::none
                                      : ExplainRow::Check::holds;
  const auto range = [&](std::uint64_t offset, std::uint64_t length, std::string name,
                         std::string meaning) {
    if (rows.wants(offset, offset + length)) {
      rows.bytes(offset, base::ByteSpan(file).subspan(offset), length, 0, std::move(name), "",
                 std::move(meaning), check, ExplainRow::Class::payload);
    }
  };
  const std::string problem = outcome.fault ? outcome.fault->message : "";
  const auto checkpoint = decode_checkpoint(file, map.live_name, payloads);
  if (checkpoint && checkpoint->encrypted) {
    range(0, file.size(), "checkpoint",
          outcome.fault ? problem : "encrypted: header of 40 bytes, nonce, ciphertext, tag");
  } else {
    const std::size_t header = std::min(file.size(), k_checkpoint_header_bytes);
    if (rows.wants(0, header)) {
      rows.container(0, header, 0, "checkpoint header", "", problem, check, file);
      rows.fields(k_checkpoint_fields, 0, base::ByteSpan(file).first(header), 1,
                  std::endian::little);
    }
    if (!checkpoint) {
      range(header, file.size() - header, "sections", "not located because the header is invalid");
    }
    for (std::size_t i = 0; checkpoint && i < checkpoint->sections.size(); ++i) {
      range(checkpoint->sections[i].offset, checkpoint->sections[i].length,
            section_name(*checkpoint, i), "");
    }
  }
  if (!outcome.fault) {
    return Verdict::clean;
  }
  findings.add(*outcome.fault);
  return outcome.fault->verdict;
}

}  // namespace varve::arena
