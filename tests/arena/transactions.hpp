// SPDX-License-Identifier: MIT OR Apache-2.0
// Random HMS-TXN-2 transactions of all 13 kinds over a small set of ids, so that things are
// replaced, deleted and made again.
#pragma once

#include <format>
#include <random>
#include <string>
#include <vector>

#include "arena/payload/transaction.hpp"

namespace varve::arena::test {

inline std::string txn(const std::string& mutations) {
  return std::string(k_txn2_magic) + "[" + mutations + "]";
}
inline std::string vector_json(std::uint32_t first, std::uint32_t second) {
  return std::format(R"({{"dim":4096,"indices":[{},{}]}})", first, second);
}

// A Document of one chunk with the text "cats cats". `chunk_keys` and `keys` are further members,
// each with a leading comma.
inline std::string cats_document(const std::string& id, const std::string& chunk_keys = "",
                                 const std::string& keys = "") {
  return std::format(
      R"({{"Document":{{"id":"{0}","source_uri":null,"version":"1","metadata":{{}},"chunks":[)"
      R"({{"id":"hms:chunk:{1}:{0}:0","text":"cats cats","start_byte":0,"end_byte":9,)"
      R"("vector":{{"dim":4096,"indices":[]}},"embedding":null,"terms":{{"cat":2}},)"
      R"("word_count":2{2}}}]{3}}}}})",
      id, id.size(), chunk_keys, keys);
}

class Transactions {
 public:
  // With `shared_ids` the same few ids serve as vectors, atoms, composites and triplets in turn;
  // without, each kind has its own.
  Transactions(std::uint32_t seed, bool shared_ids) : random_(seed), shared_(shared_ids) {}

  std::string next() {
    std::string mutations;
    for (std::uint32_t count = 1 + below(3); count > 0; --count) {
      mutations += (mutations.empty() ? "" : ",") + mutation(below(k_schema_2_kinds));
    }
    return txn(mutations);
  }

 private:
  static constexpr std::uint32_t k_schema_2_kinds = 13;

  std::uint32_t below(std::uint32_t limit) { return static_cast<std::uint32_t>(random_() % limit); }
  std::string id(const char* kind) {
    return std::format("\"{}{}\"", shared_ ? "x" : kind, below(6));
  }
  std::string vec() {
    const std::uint32_t first = below(4000);
    return vector_json(first, first + 1 + below(90));
  }
  const char* truth() { return below(2) == 0 ? "false" : "true"; }

  std::string document() {
    const std::string name = std::format("doc{}", below(4));
    std::string chunks;
    std::uint32_t at = 0;
    for (std::uint32_t i = 0, count = 1 + below(3); i < count; ++i) {
      const std::string text(3 + below(20), static_cast<char>('a' + below(26)));
      chunks += std::format(
          R"({}{{"id":"hms:chunk:{}:{}:{}","text":"{}","start_byte":{},"end_byte":{},"vector":{},)"
          R"("embedding":null,"terms":{{"{}":1}},"word_count":1}})",
          i == 0 ? "" : ",", name.size(), name, i, text, at, at + text.size(), vec(), text);
      at += static_cast<std::uint32_t>(text.size());
    }
    return std::format(
        R"({{"Document":{{"id":"{}","source_uri":null,"version":"{}","metadata":{{"n":{}}},)"
        R"("chunks":[{}]}}}})",
        name, below(9), below(9), chunks);
  }

  std::string mutation(std::uint32_t kind) {
    switch (static_cast<MutationKind>(kind)) {
      case MutationKind::vector:
        return std::format(R"({{"Vector":{{"id":{},"vector":{}}}}})", id("v"), vec());
      case MutationKind::atom:
        return std::format(R"({{"Atom":{{"id":{},"vector":{}}}}})", id("a"), vec());
      case MutationKind::composite:
        return std::format(R"({{"Composite":{{"id":{},"vector":{}}}}})", id("c"), vec());
      case MutationKind::stored_triple:
        return std::format(R"({{"StoredTriple":{{"subject_id":{},"relation_id":{},"object_id":{},)"
                           R"("composite_id":{},"deleted":false}}}})",
                           id("v"), id("r"), id("v"), id("c"));
      case MutationKind::document:
        return document();
      case MutationKind::derived:
        return derived();
      case MutationKind::delete_document:
        return std::format(R"({{"DeleteDocument":{{"id":"doc{}"}}}})", below(4));
      case MutationKind::delete_id:
        return std::format(R"({{"Delete":{{"id":{}}}}})", id(below(2) == 0 ? "v" : "t"));
      case MutationKind::triplet:
        return std::format(R"({{"Triplet":{{"id":{},"subject":{},"relation":{},"object":{}}}}})",
                           id("t"), id("a"), id("a"), id("a"));
      case MutationKind::relation:
        return std::format(
            R"({{"Relation":{{"sourceId":{},"relationType":{},"targetId":{},"properties":null,)"
            R"("validFrom":{}.5,"validTo":0.0}}}})",
            id("v"), id("r"), id("v"), below(100));
      case MutationKind::remove_relation:
        return std::format(R"({{"RemoveRelation":{{"source":{},"relation":{},"target":{}}}}})",
                           id("v"), id("r"), id("v"));
      case MutationKind::relation_type:
        return std::format(R"({{"RelationType":{{"name":{},"transitive":{},"symmetric":{}}}}})",
                           id("r"), truth(), truth());
      default:
        break;
    }
    return std::format(R"({{"Rule":{{"name":{},"input_relations":[{}],"output_relation":{}}}}})",
                       id("q"), id("r"), id("r"));
  }

  // The children's vectors, and that they belong together.
  std::string derived() {
    const std::string owner = std::format("{}{}", shared_ ? "x" : "v", below(6));
    const std::string child = std::format("\"hms:meaning:{}:{}:0\"", owner.size(), owner);
    return std::format(
        R"({{"Atom":{{"id":{},"vector":{}}}}},{{"Derived":{{"id":"{}","children":[{}]}}}})", child,
        vec(), owner, child);
  }

  std::mt19937 random_;
  bool shared_;
};

}  // namespace varve::arena::test
