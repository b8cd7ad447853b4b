// SPDX-License-Identifier: MIT OR Apache-2.0
// Decoding of HMS-TXN-3. Encoding is in txn3_encode.cpp.
#include "arena/payload/txn3.hpp"

#include <bit>
#include <charconv>
#include <cmath>

#include "arena/codec/json_text.hpp"
#include "arena/payload/mutation_table.hpp"
#include "arena/payload/record_reader.hpp"
#include "arena/payload/value_rules.hpp"
#include "base/json_writer.hpp"

namespace varve::arena {

namespace {

constexpr std::uint64_t k_max_term_bytes = std::uint64_t{50} << 20;  // the format's limit
// A few bytes can stand for a long chunk id, so the JSON needs a limit of its own.
constexpr std::uint64_t k_max_decoded_bytes = std::uint64_t{512} << 20;

// The shortest digits that identify a finite f32, laid out as the engine's JSON library does.
void append_f32(std::string& out, float value) {
  char buffer[64];
  const auto print = [&](std::chars_format format) {
    return std::string_view(buffer, std::to_chars(buffer, std::end(buffer), value, format).ptr);
  };
  const std::string_view scientific = print(std::chars_format::scientific);
  const std::size_t e = scientific.find('e');
  int exponent = 0;
  std::from_chars(buffer + e + (buffer[e + 1] == '+' ? 2 : 1), buffer + scientific.size(),
                  exponent);
  if (exponent < -6 || exponent > 12) {
    out += scientific.substr(0, e + 1);
    base::append_integer(out, exponent);
    return;
  }
  std::string digits(scientific.substr(0, e));
  std::erase_if(digits, [](char c) { return c == '-' || c == '.'; });
  out += std::signbit(value) ? "-" : "";
  if (exponent < 0) {
    out.append("0.").append(static_cast<std::size_t>(-exponent - 1), '0').append(digits);
    return;
  }
  const std::size_t point = static_cast<std::size_t>(exponent) + 1;
  digits.resize(std::max(digits.size(), point + 1), '0');
  out.append(digits, 0, point).append(".").append(digits, point);
}

class BinaryDecoder : public RecordReader {
 public:
  BinaryDecoder(base::ByteSpan payload, const PayloadRules& rules, DecodedText& text)
      : RecordReader(payload), rules_(rules), text_(text) {}

  void transaction(std::vector<Mutation>& out) {
    bytes(k_txn3_magic.size());
    const std::uint64_t mutations = number();
    check(mutations >= 1 && mutations <= k_max_mutations + 1, "not 1 to 4096 mutations");
    dictionary();
    while (good() && out.size() < mutations) {
      Mutation& mutation = out.emplace_back();
      const std::uint8_t tag = byte();
      if (tag == txn3::k_json_tag) {
        json_element(mutation);
      } else if (tag == txn3::k_document_tag) {
        document(mutation);
      } else if (tag == txn3::k_bookmark_tag) {
        bookmark(mutation);
      } else if (check_known(tag == txn3::k_delete_tag, "an unknown record tag")) {
        mutation.kind = MutationKind::delete_document;
        base::append_json_text(text_.emplace_back(), id());
        mutation.values[0] = text_.back();
      }
    }
    check(mutations <= k_max_mutations || sets_bookmark(out), "not 1 to 4096 mutations");
    check(at_end(), "bytes after the last mutation");
  }

  std::optional<PayloadFault> fault() const {
    if (good()) {
      return std::nullopt;
    }
    return PayloadFault{is_newer() ? k_unsupported_payload : word_, fault_offset() + inner_offset_,
                        fault_text()};
  }

 private:
  void require(const char* broken_rule) { check(broken_rule == nullptr, broken_rule); }

  std::string_view id() {
    const std::string_view out = utf8();
    require(id_fault(out));
    return out;
  }

  void dictionary() {
    std::string term;
    std::uint64_t total = 0;
    term_ends_.push_back(0);
    for (std::uint64_t left = count(); left > 0 && good(); --left) {
      next_term(term, term_ends_.size() == 1);
      total += term.size();
      if (check(total <= k_max_term_bytes, "more than 50 MiB of terms")) {
        base::append_json_text(quoted_terms_, term);
        term_ends_.push_back(quoted_terms_.size());
      }
    }
  }

  void json_element(Mutation& out) {
    const std::string_view json = text();
    if (!good()) {
      return;
    }
    if (const auto inner = decode_mutation(json, rules_, out)) {
      out = {};
      fail_at(position() - json.size(), inner->what);
      word_ = inner->word;
      inner_offset_ = inner->offset;
    }
  }

  void bookmark(Mutation& out) {
    const std::string_view content = text();
    if (check(content.size() <= k_max_bookmark_bytes, "a bookmark of more than 1024 bytes")) {
      out.kind = MutationKind::bookmark;
      out.values[0] = text_.emplace_back(bookmark_text(content));
    }
  }

  void document(Mutation& out) {
    std::string& json = text_.emplace_back();
    const std::string_view document_id = id();
    const unsigned flags = byte();
    check_known(flags <= (txn3::k_has_source | txn3::k_vector_record), "unknown document flags");
    const bool vector_record = (flags & txn3::k_vector_record) != 0;
    json += '{';
    if (vector_record) {
      require(vector_record_fault(rules_));
      json.append(k_vector_record_member).append(",");
    }
    std::array<std::pair<std::size_t, std::size_t>, 5> spans;
    const auto member = [&](std::size_t index, const auto& append) {
      json.append("\"").append(keys_of(MutationKind::document)[index]).append("\":");
      const std::size_t begin = json.size();
      append();
      spans[index] = {begin, json.size() - begin};
      json += index + 1 < spans.size() ? ',' : '}';
    };
    member(0, [&] { base::append_json_text(json, document_id); });
    member(1, [&] { text_or_null(json, (flags & txn3::k_has_source) != 0); });
    member(2, [&] { base::append_json_text(json, utf8()); });
    member(3, [&] { append_compact(json, json_value()); });
    member(4, [&] { chunks(json, document_id, vector_record); });
    decoded_bytes_ += json.size();
    out.kind = MutationKind::document;
    for (std::size_t i = 0; i < spans.size(); ++i) {
      out.values[i] = std::string_view(json).substr(spans[i].first, spans[i].second);
    }
    out.source = vector_record ? std::string_view(json) : std::string_view();
  }

  std::optional<std::uint64_t> text_or_null(std::string& json, bool present) {
    if (!present) {
      json += "null";
      return std::nullopt;
    }
    const std::string_view value = utf8();
    base::append_json_text(json, value);
    return value.size();
  }

  // Appends an array of `size` elements.
  template <class Element>
  void array(std::string& json, std::uint64_t size, Element element) {
    json += '[';
    for (std::uint64_t i = 0; i < size && good(); ++i) {
      if (i > 0) {
        json += ',';
      }
      element(i);
    }
    json += ']';
  }

  void chunks(std::string& json, std::string_view document_id, bool vector_record) {
    const std::uint64_t size = number();
    check(size >= 1 && size <= k_max_chunks, "not 1 to 4096 chunks");
    array(json, size, [&](std::uint64_t index) {
      const std::size_t begin = position();
      const ChunkFacts facts = chunk(json, document_id, index);
      if (const char* broken_rule = chunk_fault(facts, vector_record, rules_)) {
        fail_at(begin, broken_rule);
      }
      if (good() && !check(decoded_bytes_ + json.size() <= k_max_decoded_bytes,
                           "mutations that decode to more than 512 MiB")) {
        word_ = "limit";
      }
    });
  }

  std::uint64_t integer_member(std::string& json, std::string_view prefix) {
    const std::uint64_t value = number();
    json += prefix;
    base::append_integer(json, value);
    return value;
  }

  ChunkFacts chunk(std::string& json, std::string_view document_id, std::uint64_t index) {
    ChunkFacts facts;
    const unsigned flags = byte();
    const unsigned state = (flags >> txn3::k_state_shift) & 3U;
    if (check_known(state < k_vector_states.size(), "an unknown vector state")) {
      facts.state = static_cast<VectorState>(state);
    }
    facts.analyzed = (flags & txn3::k_analyzed) != 0;
    json += "{\"id\":";
    if ((flags & txn3::k_has_id) != 0) {
      base::append_json_text(json, id());
    } else {
      const std::string chunk_id = default_chunk_id(document_id, index);
      require(id_fault(chunk_id));
      base::append_json_text(json, chunk_id);
    }
    json += ",\"text\":";
    facts.text_bytes = text_or_null(json, (flags & txn3::k_has_text) != 0);
    facts.begin = integer_member(json, ",\"start_byte\":");
    facts.end = integer_member(json, ",\"end_byte\":");
    const std::uint64_t words = number();
    facts.vector.dim = integer_member(json, ",\"vector\":{\"dim\":");
    json += ",\"indices\":";
    std::uint64_t at = 0;
    array(json, count(), [&](std::uint64_t) {
      at += number();  // a sum that wraps does not ascend
      require(facts.vector.add(at));
      base::append_integer(json, at);
    });
    json += "},\"embedding\":";
    if ((flags & txn3::k_has_embedding) != 0) {
      embedding(json, facts);
    } else {
      json += "null";
    }
    terms(json, (flags & txn3::k_has_positions) != 0, facts);
    json += ",\"word_count\":";
    base::append_integer(json, words);
    json += (flags & txn3::k_stemmed) != 0 ? ",\"stemmed\":true" : ",\"stemmed\":false";
    json += facts.analyzed ? ",\"analyzed\":true" : "";
    if (facts.state != VectorState::encoded) {
      json.append(",\"vector_state\":\"").append(k_vector_states[state]).append("\"");
    }
    json += '}';
    return facts;
  }

  void embedding(std::string& json, ChunkFacts& facts) {
    array(json, facts.embedding_size.emplace(count()), [&](std::uint64_t) {
      const auto value = std::bit_cast<float>(word());
      if (check(std::isfinite(value), "an embedding that is not finite")) {
        facts.embedding_is_zero = facts.embedding_is_zero && value == 0.0F;
        append_f32(json, value);
      }
    });
  }

  // The positions follow the terms in the record, and precede them in the JSON.
  void terms(std::string& json, bool has_positions, ChunkFacts& facts) {
    facts.terms = count();
    numbers_.clear();
    for (std::uint64_t i = 0; i < facts.terms && good(); ++i) {
      const std::uint64_t gap = number();
      const std::uint64_t previous = i == 0 ? 0 : numbers_.back();
      check((i == 0 || gap > 0) && gap < term_ends_.size() - 1 - previous,
            "term numbers that do not ascend within the dictionary");
      numbers_.push_back(previous + gap);
    }
    json += ",\"terms\":{";
    const std::size_t first = json.size();
    for (std::size_t i = 0; i < numbers_.size() && good(); ++i) {
      const std::size_t begin = term_ends_[numbers_[i]];
      const std::size_t length = term_ends_[numbers_[i] + 1] - begin;
      used_term_bytes_ += length - 2;  // without the quotes
      check(used_term_bytes_ <= k_max_term_bytes, "more than 50 MiB of terms");
      if (i > 0) {
        json += ',';
      }
      json.append(quoted_terms_, begin, length);
      integer_member(json, ":");
    }
    if (has_positions) {
      json.insert(first, positions(facts.positions.emplace()) + (facts.terms > 0 ? "," : ""));
    }
    json += '}';
  }

  std::string positions(PositionFacts& facts) {
    facts.version = byte();
    check(facts.version != 0, "malformed word positions");
    check_known(facts.version <= PositionFacts::k_whole_document,
                "word positions of an unknown version");
    std::string json = "\"" + std::string(k_positions_key) + "\":{\"version\":";
    base::append_integer(json, facts.version);
    json += ",\"offsets\":";
    array(json, count(), [&](std::uint64_t) { require(facts.add(integer_member(json, ""))); });
    const std::string_view data = text();
    facts.data_bytes = data.size();
    json += ",\"data\":";
    array(json, data.size(), [&](std::uint64_t i) {
      base::append_integer(json, unsigned{static_cast<unsigned char>(data[i])});
    });
    return json + '}';
  }

  const PayloadRules& rules_;
  DecodedText& text_;
  std::string quoted_terms_;            // the dictionary as JSON strings, back to back
  std::vector<std::size_t> term_ends_;  // in quoted_terms_, after a leading 0
  std::vector<std::uint64_t> numbers_;  // of the current chunk's terms
  std::uint64_t used_term_bytes_ = 0;
  std::uint64_t decoded_bytes_ = 0;
  const char* word_ = k_bad_payload;
  std::uint64_t inner_offset_ = 0;  // of a fault within a JSON element
};

}  // namespace

std::string default_chunk_id(std::string_view document_id, std::uint64_t index) {
  std::string out = "hms:chunk:";
  base::append_integer(out, document_id.size());
  out.append(":").append(document_id).append(":");
  base::append_integer(out, index);
  return out;
}

std::optional<PayloadFault> decode_txn3(base::ByteSpan payload, const PayloadRules& rules,
                                        std::vector<Mutation>& out, DecodedText& text) {
  out.clear();
  BinaryDecoder decoder(payload, rules, text);
  decoder.transaction(out);
  // An unknown mutation may have changed the rules for those that follow it.
  auto unknown = unknown_mutation_fault(payload, rules, out);
  auto fault = decoder.fault();
  if (fault) {
    out.clear();
  }
  return unknown ? unknown : fault;
}

}  // namespace varve::arena
