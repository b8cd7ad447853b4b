// SPDX-License-Identifier: MIT OR Apache-2.0
// Encoding, and reading of accepted tokens. Decoding is in transaction_decode.cpp.
#include "arena/payload/transaction.hpp"

#include <algorithm>

#include "arena/codec/json_text.hpp"
#include "arena/payload/mutation_table.hpp"
#include "base/json_writer.hpp"

namespace varve::arena {

std::string_view to_text(MutationKind kind) { return spec_of(kind).name; }

std::span<const std::string_view> keys_of(MutationKind kind) {
  static const auto table = [] {
    std::array<std::array<std::string_view, k_max_mutation_fields>, k_mutation_kinds> keys{};
    for (std::size_t i = 0; i < k_mutation_kinds; ++i) {
      for (std::size_t k = 0; k < k_mutations[i].key_count; ++k) {
        keys[i][k] = k_mutations[i].keys[k].key;
      }
    }
    return keys;
  }();
  const auto index = static_cast<std::size_t>(kind);
  return std::span(table[index]).first(k_mutations[index].key_count);
}

namespace {

// Vectors and chunks have a key order of their own.
void append_value(std::string& out, std::string_view key, std::string_view token) {
  if (key == "chunks") {
    out += chunks_text(chunks_of(token));
  } else if (key == "vector" && !token.starts_with("{\"dim\":") &&
             unknown_members(token, k_vector_keys).empty()) {
    append_vector(out, vector_of(token));
  } else {
    append_compact(out, token);
  }
}

// Appends an object. The members of `source`, if there is one, come first and keep their order.
void append_members(std::string& out, std::span<const std::string_view> keys,
                    std::span<const std::string_view> values, std::string_view source) {
  out += '{';
  std::uint32_t written = 0;  // one bit per key
  const auto append_known = [&](std::size_t i) {
    written |= 1U << i;
    if (!values[i].empty()) {
      out += '"';
      out += keys[i];
      out += "\":";
      append_value(out, keys[i], values[i]);
      out += ',';
    }
  };
  if (!source.empty()) {
    JsonReader reader(source);
    std::string scratch;
    reader.object([&](std::string_view key) {
      std::string_view token;
      const bool good = reader.value(token);
      const auto known = std::ranges::find(keys, unescape(key, scratch));
      if (known != keys.end()) {
        append_known(static_cast<std::size_t>(known - keys.begin()));
      } else {
        out.append(key).append(":");
        append_compact(out, token);
        out += ',';
      }
      return good;
    });
  }
  for (std::size_t i = 0; i < keys.size(); ++i) {
    if ((written & (1U << i)) == 0 && (source.empty() || values[i] != "null")) {
      append_known(i);
    }
  }
  if (out.back() == ',') {
    out.pop_back();
  }
  out += '}';
}

}  // namespace

void encode_mutation(const Mutation& mutation, std::string& out) {
  if (mutation.kind == MutationKind::unknown) {
    out.append("{").append(mutation.values[0]).append(":");
    append_compact(out, mutation.values[1]);
  } else if (mutation.kind == MutationKind::bookmark) {
    out.append("{\"").append(to_text(mutation.kind)).append("\":");
    append_compact(out, mutation.values[0]);
  } else {
    out.append("{\"").append(to_text(mutation.kind)).append("\":");
    append_members(out, keys_of(mutation.kind), mutation.values, mutation.source);
  }
  out += '}';
}

void encode_chunk(const Chunk& chunk, std::string& out) {
  append_members(out, k_chunk_keys, chunk.values, chunk.source);
}

std::string chunks_text(std::span<const Chunk> chunks) {
  std::string out = "[";
  for (const Chunk& chunk : chunks) {
    if (out.size() > 1) {
      out += ',';
    }
    encode_chunk(chunk, out);
  }
  out += ']';
  return out;
}

void encode_transaction(std::span<const Mutation> mutations, std::string& out) {
  out += k_txn2_magic;
  out += '[';
  for (std::size_t i = 0; i < mutations.size(); ++i) {
    if (i > 0) {
      out += ',';
    }
    encode_mutation(mutations[i], out);
  }
  out += ']';
}

bool is_canonical(base::ByteSpan payload, std::span<const Mutation> mutations,
                  std::string& scratch) {
  scratch.clear();
  encode_transaction(mutations, scratch);
  return scratch == base::as_text(payload);
}

std::string unknown_members(std::string_view object_token,
                            std::span<const std::string_view> known) {
  std::string out;
  std::string scratch;
  JsonReader reader(object_token);
  reader.object([&](std::string_view key) {
    std::string_view token;
    const bool good = reader.value(token);
    if (std::ranges::find(known, unescape(key, scratch)) == known.end()) {
      out.append(out.empty() ? "" : ",").append(key).append(":");
      append_compact(out, token);
    }
    return good;
  });
  return out;
}

std::optional<VectorState> vector_state_of(std::string_view token) {
  if (token.empty()) {
    return VectorState::encoded;
  }
  std::string scratch;
  const auto found = std::ranges::find(k_vector_states, unescape(token, scratch));
  if (found == k_vector_states.end()) {
    return std::nullopt;
  }
  return static_cast<VectorState>(found - k_vector_states.begin());
}

SparseVector vector_of(std::string_view vec_token) {
  bool has_unknown = false;
  SparseVector out;
  JsonReader reader(vec_token);
  reader.object([&](std::string_view key) {
    std::string_view token;
    std::string scratch;
    const std::string_view name = unescape(key, scratch);
    if (name == "dim") {
      reader.number(token);
      out.dim = unsigned_integer(token).value_or(0);
      return true;
    }
    if (name == "indices") {
      return reader.array([&] {
        reader.number(token);
        out.indices.push_back(static_cast<std::uint32_t>(unsigned_integer(token).value_or(0)));
        return true;
      });
    }
    has_unknown = true;
    return reader.value(token);
  });
  if (has_unknown) {
    out.extra = unknown_members(vec_token, k_vector_keys);
  }
  return out;
}

std::vector<std::string> ids_of(std::string_view array_token) {
  std::vector<std::string> out;
  JsonReader reader(array_token);
  reader.array([&] {
    std::string_view token;
    reader.string(token);
    out.push_back(text_of(token));
    return true;
  });
  return out;
}

std::vector<Chunk> chunks_of(std::string_view array_token) {
  std::vector<Chunk> out;
  JsonReader reader(array_token);
  reader.array([&] {
    Chunk chunk;
    std::fill_n(chunk.values.begin(), k_required_chunk_fields, "null");
    bool has_unknown = false;
    reader.peek();
    const std::size_t begin = reader.position();
    const bool good = reader.object([&](std::string_view key) {
      std::string scratch;
      std::string_view token;
      const auto at = std::ranges::find(k_chunk_keys, unescape(key, scratch));
      if (!reader.value(token)) {
        return false;
      }
      if (at != k_chunk_keys.end()) {
        chunk.values[static_cast<std::size_t>(at - k_chunk_keys.begin())] = token;
      } else {
        has_unknown = true;
      }
      return true;
    });
    if (has_unknown) {
      chunk.source = array_token.substr(begin, reader.position() - begin);
    }
    out.push_back(chunk);
    return good;
  });
  return out;
}

std::string bookmark_of(std::string_view array_token) {
  std::string bytes;
  for (const std::string_view token : elements_of(array_token)) {
    bytes += static_cast<char>(unsigned_integer(token).value_or(0));
  }
  return bytes;
}

std::string bookmark_text(std::string_view bytes) {
  std::string out = "[";
  for (const char byte : bytes) {
    out += out.size() > 1 ? "," : "";
    base::append_integer(out, unsigned{static_cast<unsigned char>(byte)});
  }
  return out + ']';
}

void append_vector(std::string& out, const SparseVector& vector) {
  out += "{\"dim\":";
  base::append_integer(out, vector.dim);
  out += ",\"indices\":[";
  for (std::size_t i = 0; i < vector.indices.size(); ++i) {
    if (i > 0) {
      out += ',';
    }
    base::append_integer(out, vector.indices[i]);
  }
  out += vector.extra.empty() ? "]" : "],";
  out += vector.extra;
  out += '}';
}

}  // namespace varve::arena
