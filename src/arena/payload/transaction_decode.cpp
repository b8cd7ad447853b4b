// SPDX-License-Identifier: MIT OR Apache-2.0
// Decoding of HMS-TXN-2 with every rule of section 10.1.
#include <algorithm>
#include <charconv>

#include "arena/codec/json_text.hpp"
#include "arena/payload/mutation_table.hpp"
#include "arena/payload/transaction.hpp"
#include "arena/payload/value_rules.hpp"
#include "base/text_coding.hpp"
#include "engine/line_fields.hpp"

namespace varve::arena {

namespace {

// One pass over a payload's JSON. The first rule that does not hold is kept.
class Decoder {
 public:
  Decoder(std::string_view json, const PayloadRules& rules) : reader_(json), rules_(rules) {}

  bool transaction(std::vector<Mutation>& out) {
    const bool good = reader_.array([&] {
      Mutation next;
      if (!mutation(next)) {
        return false;
      }
      out.push_back(next);
      return out.size() <= k_max_mutations + (sets_bookmark(out) ? 1 : 0) ||
             refuse("more than 4096 mutations");
    });
    if (!good) {
      return refuse("not a JSON array of mutations");
    }
    if (out.empty()) {
      return refuse("an empty array of mutations");
    }
    return reader_.at_end() || refuse("bytes after the array");
  }

  bool single(Mutation& out) {
    return mutation(out) && (reader_.at_end() || refuse("bytes after the mutation"));
  }

  PayloadFault fault() const {
    PayloadFault out = fault_;
    // A new key may relax the rules for its mutation, as vector_record did.
    if (has_unknown_key_ && rules_.of_store()) {
      out.word = k_unsupported_payload;
    }
    return out;
  }

 private:
  bool refuse(const char* what, const char* word = k_bad_payload) {
    if (!refused_) {
      refused_ = true;
      fault_ = {word, reader_.position(),
                reader_.is_too_deep() ? "a value that is nested too deeply" : what};
    }
    return false;
  }

  bool refuse_as(const PayloadFault& inner) {
    if (!refused_) {
      refuse(inner.what, inner.word);
      fault_.names = inner.names;
    }
    return false;
  }

  bool refuse_missing(const char* what, std::string_view key,
                      std::span<const std::string_view> keys) {
    return refuse_as(
        {.what = what,
         .names = ": " + model::quoted_key(key) + " is required" + model::accepted("keys", keys)});
  }

  // Takes the result of a check in value_rules.hpp.
  bool require(const char* broken_rule) { return broken_rule == nullptr || refuse(broken_rule); }

  bool unknown_member() {
    has_unknown_key_ = true;
    std::string_view ignored;
    return reader_.value(ignored);
  }

  bool mutation(Mutation& out) {
    std::size_t variants = 0;
    has_unknown_key_ = false;
    const bool good = reader_.object([&](std::string_view key) {
      if (++variants > 1) {
        return refuse("a mutation with more than one key");
      }
      const std::string_view name = unescape(key, scratch_);
      const auto spec = std::ranges::find(k_mutations, name, &MutationSpec::name);
      if (spec == k_mutations.end() || spec == k_mutations.end() - 1) {
        out.kind = MutationKind::unknown;
        out.values[0] = key;
        return reader_.value(out.values[1]);
      }
      out.kind = static_cast<MutationKind>(spec - k_mutations.begin());
      if (spec->needs_meaning && !rules_.meaning_enabled) {
        return refuse("a mutation that needs meaning_enabled");
      }
      if (rules_.schema && *rules_.schema < spec->first_schema) {
        return refuse("a mutation that needs a newer schema than the store's");
      }
      return out.kind == MutationKind::bookmark ? spanned(out.values[0], [&] { return bookmark(); })
                                                : body(*spec, out);
    });
    out.has_unknown_key = has_unknown_key_;
    if (!good) {
      return refuse("not a mutation object");
    }
    return variants == 1 || refuse("a mutation without a key");
  }

  bool bookmark() {
    std::size_t size = 0;
    std::uint64_t byte = 0;
    return reader_.array([&] {
      return ++size <= k_max_bookmark_bytes && integer(byte) && byte <= UINT8_MAX;
    }) || refuse("a bookmark that is not an array of at most 1024 byte values");
  }

  bool body(const MutationSpec& spec, Mutation& out) {
    bool has_unknown = false;
    vector_record_ = false;
    reader_.peek();
    const std::size_t begin = reader_.position();
    const bool good = reader_.object([&](std::string_view key) {
      const std::string_view name = unescape(key, scratch_);
      for (std::size_t i = 0; i < spec.key_count; ++i) {
        if (spec.keys[i].key == name) {
          if (!out.values[i].empty()) {
            return refuse("a duplicate key");
          }
          return value(spec.keys[i].type, out.values[i]);
        }
      }
      has_unknown = true;
      std::string_view token;
      if (out.kind == MutationKind::document && name == k_vector_record_key) {
        const bool is_boolean = value(ValueType::boolean, token);
        vector_record_ = token == "true";
        return is_boolean && (!vector_record_ || require(vector_record_fault(rules_)));
      }
      return unknown_member();
    });
    if (!good) {
      return refuse("not a mutation body");
    }
    if (has_unknown) {
      out.source = reader_.text().substr(begin, reader_.position() - begin);
    }
    for (std::size_t i = 0; i < spec.key_count; ++i) {
      if (out.values[i].empty() && !spec.keys[i].may_be_absent) {
        if (spec.keys[i].type != ValueType::optional_text) {
          std::vector<std::string_view> keys(spec.key_count);
          std::ranges::transform(std::span(spec.keys).first(keys.size()), keys.begin(),
                                 &KeySpec::key);
          return refuse_missing("a key is missing", keys[i], keys);
        }
        out.values[i] = "null";
      }
    }
    return derived_ids(spec, out) && times(out) && encodings(out);
  }

  bool value(ValueType type, std::string_view& token) {
    switch (type) {
      case ValueType::id:
        return id(token);
      case ValueType::text:
        return reader_.string(token) || refuse("not a string");
      case ValueType::optional_text:
        return optional(token, [&] { return reader_.string(token) || refuse("not a string"); });
      case ValueType::boolean:
        return reader_.boolean(token) || refuse("neither true nor false");
      case ValueType::vector:
        return spanned(token, [&] { return checked_vector(); });
      case ValueType::time:
        return time(token);
      case ValueType::any:
        return reader_.value(token) || refuse("not JSON");
      case ValueType::chunks:
      case ValueType::children:
      case ValueType::ids:
        // Their elements are looked at when all keys are known.
        return array_of_any(token) || refuse("not an array");
    }
    return false;
  }

  bool array_of_any(std::string_view& token) {
    return reader_.peek() == '[' && reader_.value(token);
  }

  // Takes a null, or calls `take`.
  template <class Take>
  bool optional(std::string_view& token, Take take) {
    if (reader_.peek() == 'n') {
      token = "null";
      return reader_.null() || refuse("not JSON");
    }
    return take();
  }

  // Gives the text that `take` went over.
  template <class Take>
  bool spanned(std::string_view& token, Take take) {
    reader_.peek();
    const std::size_t begin = reader_.position();
    if (!take()) {
      return false;
    }
    token = reader_.text().substr(begin, reader_.position() - begin);
    return true;
  }

  bool id(std::string_view& token) {
    if (!reader_.string(token)) {
      return refuse("not a string");
    }
    return check_id(unescape(token, scratch_));
  }
  bool check_id(std::string_view id) { return require(id_fault(id)); }

  bool integer(std::uint64_t& out) {
    std::string_view token;
    if (!reader_.number(token)) {
      return refuse("not a number");
    }
    const auto value = unsigned_integer(token);
    out = value.value_or(0);
    return value.has_value() || refuse("not an unsigned integer");
  }

  bool time(std::string_view& token) {
    if (!reader_.number(token)) {
      return refuse("not a number");
    }
    const auto value = real(token);
    return (value && *value >= 0) || refuse("a time that is negative or not finite");
  }

  bool checked_vector() {
    VectorFacts facts;
    return vector(facts) && require(vector_fault(facts, rules_));
  }

  bool vector(VectorFacts& facts) {
    bool has_dim = false;
    bool has_indices = false;
    const bool good = reader_.object([&](std::string_view key) {
      const std::string_view name = unescape(key, scratch_);
      if (name == "dim" && !has_dim) {
        has_dim = true;
        return integer(facts.dim);
      }
      if (name == "indices" && !has_indices) {
        has_indices = true;
        return reader_.array([&] {
          std::uint64_t index = 0;
          return integer(index) && require(facts.add(index));
        });
      }
      return name != "dim" && name != "indices" ? unknown_member() : refuse("a duplicate key");
    });
    if (good && !(has_dim && has_indices)) {
      constexpr std::array<std::string_view, 2> k_keys = {"dim", "indices"};
      return refuse_missing("not a vector", k_keys[has_dim ? 1 : 0], k_keys);
    }
    return good || refuse("not a vector");
  }

  // The fingerprint and the vectors of an EncodeDocument.
  bool encodings(const Mutation& out) {
    if (out.kind != MutationKind::encode_document) {
      return true;
    }
    if (!unsigned_integer(out.values[2])) {
      return refuse("a fingerprint that is not an unsigned integer");
    }
    Decoder inner(out.values[3], rules_);
    std::size_t count = 0;
    const bool good =
        inner.reader_.array([&] { return ++count <= k_max_chunks && inner.checked_vector(); });
    has_unknown_key_ = has_unknown_key_ || inner.has_unknown_key_;
    return (good && count > 0) ||
           (inner.refused_ ? refuse_as(inner.fault_) : refuse("not an array of 1 to 4096 vectors"));
  }

  bool times(const Mutation& out) {
    if (out.kind != MutationKind::relation) {
      return true;
    }
    const double from = real(out.values[4]).value_or(0);
    const double to = real(out.values[5]).value_or(0);
    return to == 0 || to >= from || refuse("validTo before validFrom");
  }

  // Rules that tie a list to the mutation's own id. The lists' texts were already read once, so
  // that they are well-formed.
  bool derived_ids(const MutationSpec& spec, const Mutation& out) {
    for (std::size_t i = 0; i < spec.key_count; ++i) {
      JsonReader list(out.values[i]);
      const ValueType type = spec.keys[i].type;
      if (type == ValueType::ids && !id_list(list)) {
        return false;
      }
      if (type == ValueType::children && !children(list, out.values[0])) {
        return false;
      }
      if (type == ValueType::chunks && !chunks(list)) {
        return false;
      }
    }
    return true;
  }

  bool id_list(JsonReader& list) {
    return list.array([&] {
      std::string_view token;
      return list.string(token) ? check_id(unescape(token, scratch_)) : refuse("not a string");
    });
  }

  // "hms:<word>:<byte length of the id>:<id>:"
  static std::string prefix(std::string_view word, std::string_view id_token) {
    const std::string id = text_of(id_token);
    return "hms:" + std::string(word) + ":" + std::to_string(id.size()) + ":" + id + ":";
  }

  bool children(JsonReader& list, std::string_view id_token) {
    const std::string expected = prefix("meaning", id_token);
    std::size_t count = 0;
    return list.array([&] {
      std::string_view token;
      if (!list.string(token)) {
        return refuse("not a string");
      }
      if (++count > k_max_children) {
        return refuse("more than 4094 derived children");
      }
      return unescape(token, scratch_).starts_with(expected) ||
             refuse("a derived child whose id does not name its parent");
    });
  }

  bool chunks(const JsonReader& list) {
    Decoder inner(list.text(), rules_);
    std::size_t count = 0;
    const bool good = inner.reader_.array([&] {
      return ++count <= k_max_chunks ? inner.chunk(vector_record_)
                                     : inner.refuse("more than 4096 chunks");
    });
    has_unknown_key_ = has_unknown_key_ || inner.has_unknown_key_;
    if (inner.refused_) {
      return refuse_as(inner.fault_);
    }
    return (good && count > 0) || refuse("a document without chunks");
  }

  bool chunk(bool vector_record) {
    Chunk tokens;
    ChunkFacts facts;
    const bool good = reader_.object([&](std::string_view key) {
      const auto at = std::ranges::find(k_chunk_keys, unescape(key, scratch_));
      if (at == k_chunk_keys.end()) {
        return unknown_member();
      }
      const auto index = static_cast<std::size_t>(at - k_chunk_keys.begin());
      if (!tokens.values[index].empty()) {
        return refuse("a duplicate key");
      }
      return spanned(tokens.values[index],
                     [&] { return chunk_value(static_cast<ChunkField>(index), facts); });
    });
    if (!good) {
      return refuse("not a chunk");
    }
    for (std::size_t i = 0; i < k_required_chunk_fields; ++i) {
      const bool nullable = i == static_cast<std::size_t>(ChunkField::text) ||
                            i == static_cast<std::size_t>(ChunkField::embedding);
      if (tokens.values[i].empty() && !nullable) {
        return refuse_missing("a chunk lacks a required key", k_chunk_keys[i], k_chunk_keys);
      }
    }
    return require(chunk_fault(facts, vector_record, rules_));
  }

  bool chunk_value(ChunkField field, ChunkFacts& facts) {
    std::string_view token;
    std::uint64_t words = 0;
    switch (field) {
      case ChunkField::id:
        return id(token);
      case ChunkField::text:
        if (!value(ValueType::optional_text, token)) {
          return false;
        }
        if (token != "null") {
          facts.text_bytes = unescape(token, scratch_).size();
        }
        return true;
      case ChunkField::start_byte:
        return integer(facts.begin);
      case ChunkField::end_byte:
        return integer(facts.end);
      case ChunkField::vector:
        return vector(facts.vector);
      case ChunkField::embedding:
        return optional(token, [&] { return embedding(facts); });
      case ChunkField::terms:
        return terms(facts);
      case ChunkField::word_count:
        return integer(words);
      case ChunkField::stemmed:
        return value(ValueType::boolean, token);
      case ChunkField::analyzed:
        facts.analyzed = reader_.peek() == 't';
        return value(ValueType::boolean, token);
      case ChunkField::vector_state:
        break;
    }
    if (!value(ValueType::text, token)) {
      return false;
    }
    const auto state = vector_state_of(token);
    facts.state = state.value_or(VectorState::encoded);
    return state.has_value() || refuse("an unknown vector_state", k_unsupported_payload);
  }

  bool embedding(ChunkFacts& facts) {
    std::uint64_t& size = facts.embedding_size.emplace(0);
    return reader_.array([&] {
      std::string_view token;
      if (!reader_.number(token)) {
        return refuse("not a number");
      }
      const auto number = real(token);
      ++size;
      facts.embedding_is_zero = facts.embedding_is_zero && number == 0.0;
      return number.has_value() || refuse("a number out of range");
    });
  }

  bool terms(ChunkFacts& facts) {
    return reader_.object([&](std::string_view key) {
      if (reader_.peek() == '{' && !facts.positions && unescape(key, scratch_) == k_positions_key) {
        return positions(facts.positions.emplace());
      }
      std::uint64_t count = 0;
      ++facts.terms;
      return integer(count);
    });
  }

  bool positions(PositionFacts& facts) {
    std::uint64_t number = 0;
    const bool good = reader_.object([&](std::string_view key) {
      const std::string_view name = unescape(key, scratch_);
      if (name == "version") {
        return integer(facts.version);
      }
      if (name == "offsets") {
        return reader_.array([&] { return integer(number) && require(facts.add(number)); });
      }
      if (name == "data") {
        return reader_.array([&] {
          ++facts.data_bytes;
          return integer(number) && number <= UINT8_MAX;
        });
      }
      return unknown_member();
    });
    if (facts.version > PositionFacts::k_whole_document) {
      return refuse("word positions of an unknown version", k_unsupported_payload);
    }
    return (good && facts.version != 0) || refuse("malformed word positions");
  }

  JsonReader reader_;
  const PayloadRules& rules_;
  std::string scratch_;
  PayloadFault fault_;
  bool refused_ = false;
  bool vector_record_ = false;    // of the body that was read last
  bool has_unknown_key_ = false;  // in the mutation that was read last
};

}  // namespace

std::optional<PayloadFault> unknown_mutation_fault(base::ByteSpan payload,
                                                   const PayloadRules& rules,
                                                   std::span<const Mutation> mutations) {
  const auto found = std::ranges::find(mutations, MutationKind::unknown, &Mutation::kind);
  if (found == mutations.end() || !rules.of_store()) {
    return std::nullopt;
  }
  const auto offset = found->values[0].data() - base::as_text(payload).data();
  std::array<std::string_view, k_mutation_kinds - 1> kinds;  // the last stands for unknown ones
  std::ranges::transform(std::span(k_mutations).first(kinds.size()), kinds.begin(),
                         &MutationSpec::name);
  return PayloadFault{
      k_unsupported_payload, static_cast<std::uint64_t>(offset), "a mutation of an unknown kind",
      ": " + model::quoted_key(text_of(found->values[0])) + model::accepted("kinds", kinds)};
}

std::optional<PayloadFault> unknown_key_fault(std::span<const Mutation> mutations) {
  if (std::ranges::none_of(mutations, &Mutation::has_unknown_key)) {
    return std::nullopt;
  }
  return PayloadFault{k_unsupported_payload, 0, "a mutation with an unknown key"};
}

std::optional<PayloadFault> decode_transaction(base::ByteSpan payload, const PayloadRules& rules,
                                               std::vector<Mutation>& out) {
  out.clear();
  const std::string_view json = base::as_text(payload).substr(k_txn2_magic.size());
  if (!base::is_utf8(json)) {
    return PayloadFault{"bad-payload", k_txn2_magic.size(), "not UTF-8"};
  }
  Decoder decoder(json, rules);
  if (decoder.transaction(out)) {
    return unknown_mutation_fault(payload, rules, out);
  }
  PayloadFault fault = decoder.fault();
  fault.offset += k_txn2_magic.size();
  // An unknown mutation may have changed the rules for those that follow it.
  fault = unknown_mutation_fault(payload, rules, out).value_or(fault);
  out.clear();
  return fault;
}

std::optional<PayloadFault> decode_mutation(std::string_view json, const PayloadRules& rules,
                                            Mutation& out) {
  out = {};
  if (!base::is_utf8(json)) {
    return PayloadFault{"bad-payload", 0, "not UTF-8"};
  }
  Decoder decoder(json, rules);
  if (decoder.single(out)) {
    return std::nullopt;
  }
  return decoder.fault();
}

}  // namespace varve::arena
