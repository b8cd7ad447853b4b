// SPDX-License-Identifier: MIT OR Apache-2.0
// Encoding of HMS-TXN-3.
#include <algorithm>
#include <bit>
#include <charconv>

#include "arena/codec/json_text.hpp"
#include "arena/payload/mutation_table.hpp"
#include "arena/payload/txn3.hpp"

namespace varve::arena {

namespace {

// Calls visit(key, value_token) for each member of a well-formed object.
template <class Visit>
void visit_members(std::string_view object_token, Visit visit) {
  JsonReader reader(object_token);
  std::string scratch;
  reader.object([&](std::string_view key) {
    std::string_view token;
    const bool good = reader.value(token);
    visit(unescape(key, scratch), token);
    return good;
  });
}

std::uint64_t count_in(std::string_view token) { return unsigned_integer(token).value_or(0); }

class BinaryEncoder {
 public:
  // `binary[i]`: mutations[i] gets a binary record.
  base::Bytes encode(std::span<const Mutation> mutations, const std::vector<bool>& binary) {
    out_.text(sets_bookmark(mutations) ? k_txn4_magic : k_txn3_magic);
    out_.varint(mutations.size());
    for (std::size_t i = 0; i < mutations.size(); ++i) {
      if (binary[i] && mutations[i].kind == MutationKind::document) {
        collect_terms(mutations[i]);
      }
    }
    dictionary();
    for (std::size_t i = 0; i < mutations.size(); ++i) {
      if (!binary[i]) {
        std::string json;
        encode_mutation(mutations[i], json);
        out_.u8(txn3::k_json_tag);
        text(json);
      } else if (mutations[i].kind == MutationKind::document) {
        document(mutations[i]);
      } else if (mutations[i].kind == MutationKind::bookmark) {
        out_.u8(txn3::k_bookmark_tag);
        text(bookmark_of(mutations[i].values[0]));
      } else {
        out_.u8(txn3::k_delete_tag);
        string(mutations[i].values[0]);
      }
    }
    return std::move(bytes_);
  }

 private:
  void text(std::string_view value) {
    out_.varint(value.size());
    out_.text(value);
  }

  void string(std::string_view token) { text(unescape(token, scratch_)); }

  void collect_terms(const Mutation& mutation) {
    for (const Chunk& item : chunks_of(mutation.values[4])) {
      visit_members(item.value(ChunkField::terms),
                    [&](std::string_view key, std::string_view token) {
                      if (!token.starts_with('{')) {
                        terms_.emplace_back(key);
                      }
                    });
    }
  }

  void dictionary() {
    std::ranges::sort(terms_);
    terms_.erase(std::unique(terms_.begin(), terms_.end()), terms_.end());
    out_.varint(terms_.size());
    std::string_view previous;
    for (const std::string_view term : terms_) {
      const auto shared =
          static_cast<std::size_t>(std::ranges::mismatch(term, previous).in1 - term.begin());
      out_.varint(shared);
      text(term.substr(shared));
      previous = term;
    }
  }

  void document(const Mutation& mutation) {
    const std::string id = text_of(mutation.values[0]);
    const bool has_source = mutation.values[1] != "null";
    out_.u8(txn3::k_document_tag);
    text(id);
    // Any other key than vector_record fails the round trip in fits_binary().
    out_.u8(static_cast<std::uint8_t>((has_source ? txn3::k_has_source : 0) |
                                      (mutation.source.empty() ? 0 : txn3::k_vector_record)));
    if (has_source) {
      string(mutation.values[1]);
    }
    string(mutation.values[2]);
    std::string metadata;
    append_compact(metadata, mutation.values[3]);
    text(metadata);
    const std::vector<Chunk> chunks = chunks_of(mutation.values[4]);
    out_.varint(chunks.size());
    for (std::size_t i = 0; i < chunks.size(); ++i) {
      chunk(chunks[i], default_chunk_id(id, i));
    }
  }

  void chunk(const Chunk& item, const std::string& default_id) {
    std::vector<std::uint64_t> numbers;
    std::vector<std::uint64_t> counts;
    std::string_view positions_token;
    visit_members(item.value(ChunkField::terms), [&](std::string_view key, std::string_view token) {
      if (token.starts_with('{')) {
        positions_token = token;
        return;
      }
      numbers.push_back(static_cast<std::uint64_t>(
          std::lower_bound(terms_.begin(), terms_.end(), key) - terms_.begin()));
      counts.push_back(count_in(token));
    });
    const bool has_id = text_of(item.value(ChunkField::id)) != default_id;
    const bool has_text = item.value(ChunkField::text) != "null";
    const bool has_embedding = item.value(ChunkField::embedding) != "null";
    const auto state = vector_state_of(item.value(ChunkField::vector_state));
    out_.u8(static_cast<std::uint8_t>(
        (has_id ? txn3::k_has_id : 0) | (has_text ? txn3::k_has_text : 0) |
        (item.value(ChunkField::stemmed) == "true" ? txn3::k_stemmed : 0) |
        (has_embedding ? txn3::k_has_embedding : 0) |
        static_cast<unsigned>(state.value_or(VectorState::encoded)) << txn3::k_state_shift |
        (positions_token.empty() ? 0 : txn3::k_has_positions) |
        (item.value(ChunkField::analyzed) == "true" ? txn3::k_analyzed : 0)));
    if (has_id) {
      string(item.value(ChunkField::id));
    }
    if (has_text) {
      string(item.value(ChunkField::text));
    }
    for (const ChunkField field :
         {ChunkField::start_byte, ChunkField::end_byte, ChunkField::word_count}) {
      out_.varint(count_in(item.value(field)));
    }
    const SparseVector vector = vector_of(item.value(ChunkField::vector));
    out_.varint(vector.dim);
    gaps(vector.indices);
    if (has_embedding) {
      list(item.value(ChunkField::embedding), [&](std::string_view token) {
        float value = 0;
        std::from_chars(token.data(), token.data() + token.size(), value);
        out_.u32le(std::bit_cast<std::uint32_t>(value));
      });
    }
    gaps(numbers);
    for (const std::uint64_t count : counts) {
      out_.varint(count);
    }
    if (!positions_token.empty()) {
      positions(positions_token);
    }
  }

  template <class Number>
  void gaps(const std::vector<Number>& ascending) {
    out_.varint(ascending.size());
    Number previous = 0;
    for (const Number value : ascending) {
      out_.varint(value - previous);
      previous = value;
    }
  }

  // Writes the length of an array, then each element through `write`.
  template <class Write>
  void list(std::string_view array_token, Write write) {
    const std::vector<std::string_view> elements = elements_of(array_token);
    out_.varint(elements.size());
    std::ranges::for_each(elements, write);
  }

  // Members in any other order than the record's fail the round trip in fits_binary().
  void positions(std::string_view object_token) {
    const auto write_byte = [&](std::string_view token) {
      out_.u8(static_cast<std::uint8_t>(count_in(token)));
    };
    visit_members(object_token, [&](std::string_view key, std::string_view token) {
      if (key == "version") {
        write_byte(token);
      } else if (key == "offsets") {
        list(token, [&](std::string_view offset) { out_.varint(count_in(offset)); });
      } else if (key == "data") {
        list(token, write_byte);
      }
    });
  }

  base::Bytes bytes_;
  base::ByteWriter out_{bytes_};
  std::vector<std::string> terms_;
  std::string scratch_;
};

// Whether the mutation's binary record decodes to exactly the same JSON.
bool fits_binary(const Mutation& mutation) {
  if (mutation.kind != MutationKind::document && mutation.kind != MutationKind::delete_document) {
    return mutation.kind == MutationKind::bookmark;
  }
  const base::Bytes payload = BinaryEncoder().encode({&mutation, 1}, {true});
  std::vector<Mutation> decoded;
  DecodedText text;
  if (decode_txn3(payload, {}, decoded, text)) {
    return false;
  }
  std::string before;
  std::string after;
  encode_mutation(mutation, before);
  encode_mutation(decoded.front(), after);
  return before == after;
}

}  // namespace

void encode_txn3(std::span<const Mutation> mutations, std::string& out) {
  std::vector<bool> binary(mutations.size());
  std::transform(mutations.begin(), mutations.end(), binary.begin(), fits_binary);
  out += base::as_text(BinaryEncoder().encode(mutations, binary));
}

}  // namespace varve::arena
