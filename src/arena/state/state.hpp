// SPDX-License-Identifier: MIT OR Apache-2.0
// The live state of a log of transactions. Each `extra` holds the unknown_members() of the mutation
// that made the entity. Vectors
// that only the engine can compose are kept as where they came from: the Triplet mutation and the
// atoms that it met.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "arena/payload/transaction.hpp"
#include "base/checksum.hpp"

namespace varve::arena {

struct VectorValue;
using VectorPtr = std::shared_ptr<const VectorValue>;

// A Triplet mutation that made something which is still alive, or led to it.
struct Composition {
  Composition() = default;
  // Compositions lead to others in chains as long as the log, which no recursion may follow.
  ~Composition();
  Composition(const Composition&) = delete;
  Composition& operator=(const Composition&) = delete;

  std::string id;
  std::array<std::string, 3> parts;  // subject, relation, object
  // The atoms it composed; null for those it created itself.
  std::array<VectorPtr, 3> inputs;
  std::uint64_t order = 0;  // of the mutation in the log
  std::string extra;
};

// A sparse vector, or the composition that the engine made (`composed` set, no indices).
// Compared by address: a value that was set twice is two values.
struct VectorValue {
  SparseVector vector;
  std::shared_ptr<const Composition> composed;
  bool created_atom = false;  // composed: an atom that the Triplet created, not its composite
  base::Hash128 digest;       // of what it is, wherever it stands
  std::string extra;
};

struct LiveVector {
  VectorPtr value;
  bool of_chunk = false;  // set by a document for one of its chunks
};

struct LiveDocument {
  std::string source_uri;  // JSON: a string or null
  std::string version;     // JSON string
  std::string metadata;    // JSON
  std::string chunks;      // JSON array, compact
  std::string extra;
  std::vector<std::string> chunk_ids;  // of the chunks that are among the vectors
  bool has_null_text = false;
};

struct LiveDerived {
  std::vector<std::string> children;
  std::string extra;
};

struct AuditEntry {
  std::string effect_id;  // JSON
  std::string body;       // JSON, of the AuditPending
};

// A mutation whose effect is not fully known: an unknown kind, or unknown keys on a kind that
// leaves no entity to carry them.
struct UninterpretedMutation {
  std::string name;
  std::string body;  // JSON
};

struct LiveTriple {
  std::string subject_id;
  std::string relation_id;
  std::string object_id;
  std::shared_ptr<const Composition> from;  // set if a Triplet made it
  std::string extra;
};

struct LiveRelation {
  std::string properties;  // JSON: a string or null
  std::string valid_from;  // JSON number
  std::string valid_to;
  std::string extra;
  std::uint64_t order = 0;  // of the mutation in the log
};

struct LiveRelationType {
  bool transitive = false;
  bool symmetric = false;
  std::string extra;
};

struct LiveRule {
  std::string name;
  std::vector<std::string> input_relations;
  std::string output_relation;
  std::string extra;
};

class LiveState {
 public:
  // `dimensions` of the store, for vectors that the engine composed; 0 if unknown.
  explicit LiveState(bool meaning_enabled = true, std::uint64_t dimensions = 0)
      : meaning_enabled_(meaning_enabled), dimensions_(dimensions) {}

  // Applies a decoded mutation. Returns null, or the rule that it breaks in this state; it then has
  // no effect.
  const char* apply(const Mutation& mutation);

  // Equal for equal states, whatever the order of mutations that led there (edges, rules and the
  // triples of one composite keep theirs).
  base::Hash128 digest() const;

  bool meaning_enabled() const { return meaning_enabled_; }
  std::uint64_t dimensions() const { return dimensions_; }
  // Whether the log used DeleteAtom or DeleteComposite, so that a snapshot may use them too.
  bool has_partial_deletes() const { return has_partial_deletes_; }

  std::map<std::string, LiveVector> vectors;
  std::map<std::string, VectorPtr> atoms;
  std::map<std::string, VectorPtr> composites;
  std::map<std::string, LiveDocument> documents;
  std::map<std::string, LiveDerived> derived;
  std::map<std::string, std::vector<LiveTriple>> triples;          // by composite id
  using Edge = std::tuple<std::string, std::string, std::string>;  // source, relation, target
  std::map<Edge, LiveRelation> relations;
  // In the order of their last writing, which decides the paths of the engine's traversals.
  std::vector<const std::pair<const Edge, LiveRelation>*> ordered_relations() const;
  std::map<std::string, LiveRelationType> relation_types;
  std::vector<LiveRule> rules;
  std::deque<AuditEntry> audit_queue;
  std::optional<std::string> bookmark;  // its bytes; an empty one differs from none
  std::vector<UninterpretedMutation> uninterpreted;

 private:
  void drop_children(const std::string& id);
  void remove_everything(const std::string& id);
  void set_document(const Mutation& mutation, std::string extra);
  void add_chunk_vector(LiveDocument& document, const Chunk& chunk);
  void encode_document(const Mutation& mutation);
  const char* apply_audit(const Mutation& mutation);
  void keep_uninterpreted(const Mutation& mutation);
  void set_rule(LiveRule rule);
  void remove_document(const std::string& id);
  void compose(const Mutation& mutation, std::string extra);

  bool meaning_enabled_;
  std::uint64_t dimensions_;
  std::uint64_t order_ = 0;
  std::map<std::string, std::size_t> rule_places_;  // by name, in `rules`
  bool has_partial_deletes_ = false;
};

// A value for indices that are known.
VectorPtr make_vector(SparseVector vector, std::string extra = {});

// What ties an EncodeDocument to one version of a document. Every chunk must have its text.
std::uint64_t document_fingerprint(std::string_view version, std::span<const Chunk> chunks);

}  // namespace varve::arena
