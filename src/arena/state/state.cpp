// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/state/state.hpp"

#include <algorithm>
#include <utility>

#include "arena/codec/json_text.hpp"
#include "base/interrupt.hpp"

namespace varve::arena {

namespace {

// Collects the bytes that identify a thing, each part with its length.
class Identity {
 public:
  explicit Identity(std::string_view kind) { add(kind); }
  Identity& add(std::string_view text) {
    number(text.size());
    bytes_ += text;
    return *this;
  }
  Identity& number(std::uint64_t value) {
    char raw[8];
    base::store_le(raw, value);
    bytes_.append(raw, sizeof raw);
    return *this;
  }
  Identity& add(const base::Hash128& hash) { return number(hash.high).number(hash.low); }
  base::Hash128 hash() const { return base::xxh3_128(base::as_bytes(bytes_)); }

 private:
  std::string bytes_;
};

// A sum of hashes does not depend on their order.
void accumulate(base::Hash128& sum, const base::Hash128& item) {
  sum.low += item.low;
  sum.high += item.high + (sum.low < item.low ? 1 : 0);
}

VectorPtr make_composed(std::shared_ptr<const Composition> from, bool created_atom,
                        std::string_view atom) {
  VectorValue value;
  Identity identity(created_atom ? "created atom" : "composed");
  identity.add(from->id);
  for (std::size_t i = 0; i < 3; ++i) {
    identity.add(from->parts[i]);
    identity.add(from->inputs[i] ? from->inputs[i]->digest : base::Hash128{});
  }
  identity.add(atom).add(from->extra);
  value.digest = identity.hash();
  value.composed = std::move(from);
  value.created_atom = created_atom;
  return std::make_shared<const VectorValue>(std::move(value));
}

std::string compact(std::string_view token) {
  std::string out;
  append_compact(out, token);
  return out;
}

std::string body_of(const Mutation& mutation) {
  if (mutation.kind == MutationKind::unknown) {
    return compact(mutation.values[1]);
  }
  std::string json;
  encode_mutation(mutation, json);
  const std::size_t begin = json.find(':') + 1;
  return json.substr(begin, json.size() - 1 - begin);
}

// Whether the mutation's unknown keys end up on something in the state.
bool leaves_entity(MutationKind kind, bool meaning_enabled) {
  switch (kind) {
    case MutationKind::atom:
      return meaning_enabled;
    case MutationKind::delete_document:
    case MutationKind::delete_id:
    case MutationKind::remove_relation:
    case MutationKind::encode_document:
    case MutationKind::delete_atom:
    case MutationKind::delete_composite:
    case MutationKind::refresh_meaning_indices:
    case MutationKind::audit_acknowledged:
      return false;
    default:
      return true;
  }
}

std::uint64_t mix(std::uint64_t a, std::uint64_t b) {
  std::uint64_t z = a * 0x9E3779B97F4A7C15U + b;
  z = (z ^ (z >> 30)) * 0xBF58476D1CE4E5B9U;
  z = (z ^ (z >> 27)) * 0x94D049BB133111EBU;
  return z ^ (z >> 31);
}

std::uint64_t mix_text(std::uint64_t hash, std::string_view text) {
  for (const char c : text) {
    hash = mix(hash, static_cast<unsigned char>(c));
  }
  return hash;
}

}  // namespace

std::uint64_t document_fingerprint(std::string_view version, std::span<const Chunk> chunks) {
  std::uint64_t hash = mix_text(0x5EEDD0C5F1A60001U, version);
  for (const Chunk& chunk : chunks) {
    hash = mix(hash, unsigned_integer(chunk.value(ChunkField::start_byte)).value_or(0));
    hash = mix(hash, unsigned_integer(chunk.value(ChunkField::end_byte)).value_or(0));
    hash = mix_text(hash, text_of(chunk.value(ChunkField::text)));
  }
  return hash;
}

// The outermost destructor lets go of what the ones within it hand over, one after the other.
Composition::~Composition() {
  thread_local std::vector<VectorPtr>* waiting = nullptr;
  std::vector<VectorPtr> own;
  const bool outermost = waiting == nullptr;
  if (outermost) {
    waiting = &own;
  }
  for (VectorPtr& input : inputs) {
    if (input && input->composed) {
      base::best_effort([&] { waiting->push_back(std::move(input)); });  // else it recurses
    }
  }
  if (!outermost) {
    return;
  }
  while (!own.empty()) {
    const VectorPtr next = std::move(own.back());
    own.pop_back();
  }
  waiting = nullptr;
}

VectorPtr make_vector(SparseVector vector, std::string extra) {
  VectorValue value;
  Identity identity("vector");
  identity.number(vector.dim).add(vector.extra).add(extra);
  value.extra = std::move(extra);
  for (const std::uint32_t index : vector.indices) {
    identity.number(index);
  }
  value.digest = identity.hash();
  value.vector = std::move(vector);
  return std::make_shared<const VectorValue>(std::move(value));
}

// Removes what carries this id as a vector, atom or composite.
void LiveState::remove_everything(const std::string& id) {
  vectors.erase(id);
  atoms.erase(id);
  composites.erase(id);
  triples.erase(id);
}

void LiveState::drop_children(const std::string& id) {
  const auto node = derived.extract(id);
  if (node.empty()) {
    return;
  }
  for (const std::string& child : node.mapped().children) {
    remove_everything(child);
  }
}

void LiveState::remove_document(const std::string& id) {
  const auto node = documents.extract(id);
  if (node.empty()) {
    return;
  }
  for (const std::string& chunk : node.mapped().chunk_ids) {
    vectors.erase(chunk);
  }
}

void LiveState::add_chunk_vector(LiveDocument& document, const Chunk& chunk) {
  const std::string& id = document.chunk_ids.emplace_back(text_of(chunk.value(ChunkField::id)));
  vectors[id] = {make_vector(vector_of(chunk.value(ChunkField::vector))), true};
}

void LiveState::set_document(const Mutation& mutation, std::string extra) {
  const std::string id = text_of(mutation.values[0]);
  remove_document(id);
  LiveDocument document;
  document.source_uri = mutation.values[1];
  document.version = mutation.values[2];
  document.metadata = compact(mutation.values[3]);
  document.extra = std::move(extra);
  const std::vector<Chunk> chunks = chunks_of(mutation.values[4]);
  for (const Chunk& chunk : chunks) {
    if (vector_state_of(chunk.value(ChunkField::vector_state)) == VectorState::encoded) {
      add_chunk_vector(document, chunk);
    }
    document.has_null_text |= chunk.value(ChunkField::text) == "null";
  }
  document.chunks = chunks_text(chunks);
  document.chunks.shrink_to_fit();
  documents[id] = std::move(document);
}

// Gives the pending chunks their vectors, unless the document has changed since they were computed.
void LiveState::encode_document(const Mutation& mutation) {
  const auto found = documents.find(text_of(mutation.values[0]));
  const std::string version = text_of(mutation.values[1]);
  if (found == documents.end() || text_of(found->second.version) != version) {
    return;
  }
  LiveDocument& document = found->second;
  std::vector<Chunk> chunks = chunks_of(document.chunks);
  const std::vector<std::string_view> encodings = elements_of(mutation.values[3]);
  const auto is_pending = [](const Chunk& chunk) {
    return vector_state_of(chunk.value(ChunkField::vector_state)) == VectorState::pending;
  };
  if (encodings.size() != chunks.size() || std::ranges::none_of(chunks, is_pending)) {
    return;
  }
  if (document.has_null_text) {  // the fingerprint covers the text
    keep_uninterpreted(mutation);
    return;
  }
  if (unsigned_integer(mutation.values[2]) != document_fingerprint(version, chunks)) {
    return;
  }
  for (std::size_t i = 0; i < chunks.size(); ++i) {
    if (is_pending(chunks[i])) {
      chunks[i].set(ChunkField::vector, encodings[i]);
      chunks[i].set(ChunkField::vector_state, {});
      add_chunk_vector(document, chunks[i]);
    }
  }
  document.chunks = chunks_text(chunks);
}

const char* LiveState::apply_audit(const Mutation& mutation) {
  constexpr std::size_t k_max_audit_entries = 1024;
  if (mutation.kind == MutationKind::audit_pending) {
    if (audit_queue.size() == k_max_audit_entries) {
      return "more than 1024 pending audit entries";
    }
    audit_queue.push_back({compact(mutation.values[4]), body_of(mutation)});
    return nullptr;
  }
  if (audit_queue.empty() || audit_queue.front().effect_id != compact(mutation.values[0])) {
    return "an AuditAcknowledged that does not name the head of the audit queue";
  }
  audit_queue.pop_front();
  return nullptr;
}

void LiveState::keep_uninterpreted(const Mutation& mutation) {
  uninterpreted.push_back({mutation.kind == MutationKind::unknown
                               ? text_of(mutation.values[0])
                               : std::string(to_text(mutation.kind)),
                           body_of(mutation)});
}

// Triplet: what the engine would compute, as where it comes from.
void LiveState::compose(const Mutation& mutation, std::string extra) {
  auto composition = std::make_shared<Composition>();
  composition->id = text_of(mutation.values[0]);
  composition->order = order_;
  composition->extra = std::move(extra);
  drop_children(composition->id);
  for (std::size_t i = 0; i < 3; ++i) {
    composition->parts[i] = text_of(mutation.values[i + 1]);
    const auto atom = atoms.find(composition->parts[i]);
    composition->inputs[i] = atom == atoms.end() ? nullptr : atom->second;
  }
  const std::shared_ptr<const Composition> from = composition;
  for (std::size_t i = 0; i < 3; ++i) {
    VectorPtr& atom = atoms[from->parts[i]];
    if (!atom) {
      atom = make_composed(from, true, from->parts[i]);
    }
  }
  const VectorPtr composed = make_composed(from, false, {});
  composites[from->id] = composed;
  vectors[from->id] = {composed, false};
  triples[from->id] = {{from->parts[0], from->parts[1], from->parts[2], from, from->extra}};
}

// A rule takes the place of an earlier one of its name.
void LiveState::set_rule(LiveRule rule) {
  const auto [place, is_new] = rule_places_.try_emplace(rule.name, rules.size());
  (is_new ? rules.emplace_back() : rules[place->second]) = std::move(rule);
}

std::vector<const std::pair<const LiveState::Edge, LiveRelation>*> LiveState::ordered_relations()
    const {
  std::vector<const std::pair<const Edge, LiveRelation>*> ordered;
  ordered.reserve(relations.size());
  for (const auto& entry : relations) {
    ordered.push_back(&entry);
  }
  std::ranges::sort(ordered, {}, [](const auto* entry) { return entry->second.order; });
  return ordered;
}

const char* LiveState::apply(const Mutation& mutation) {
  ++order_;
  std::string extra;
  if (!mutation.source.empty()) {
    extra = unknown_members(mutation.source, keys_of(mutation.kind));
    if (!leaves_entity(mutation.kind, meaning_enabled_)) {
      keep_uninterpreted(mutation);
    }
  }
  const auto& values = mutation.values;
  switch (mutation.kind) {
    case MutationKind::vector: {
      const std::string id = text_of(values[0]);
      drop_children(id);
      composites.erase(id);
      triples.erase(id);
      const VectorPtr value = make_vector(vector_of(values[1]), std::move(extra));
      vectors[id] = {value, false};
      if (meaning_enabled_) {
        atoms[id] = value;
      }
      break;
    }
    case MutationKind::atom:
      if (meaning_enabled_) {
        atoms[text_of(values[0])] = make_vector(vector_of(values[1]), std::move(extra));
      }
      break;
    case MutationKind::composite: {
      const std::string id = text_of(values[0]);
      const VectorPtr value = make_vector(vector_of(values[1]), std::move(extra));
      if (meaning_enabled_) {
        composites[id] = value;
      }
      vectors[id] = {value, false};
      break;
    }
    case MutationKind::stored_triple:
      triples[text_of(values[3])].push_back(
          {text_of(values[0]), text_of(values[1]), text_of(values[2]), nullptr, std::move(extra)});
      break;
    case MutationKind::document:
      set_document(mutation, std::move(extra));
      break;
    case MutationKind::derived:
      derived[text_of(values[0])] = {ids_of(values[1]), std::move(extra)};
      break;
    case MutationKind::delete_document:
      remove_document(text_of(values[0]));
      break;
    case MutationKind::delete_id: {
      const std::string id = text_of(values[0]);
      drop_children(id);
      remove_everything(id);
      break;
    }
    case MutationKind::triplet:
      compose(mutation, std::move(extra));
      break;
    case MutationKind::relation:
      relations[{text_of(values[0]), text_of(values[1]), text_of(values[2])}] = {
          std::string(values[3]), std::string(values[4]), std::string(values[5]), std::move(extra),
          order_};
      break;
    case MutationKind::remove_relation:
      relations.erase({text_of(values[0]), text_of(values[1]), text_of(values[2])});
      break;
    case MutationKind::relation_type:
      relation_types[text_of(values[0])] = {values[1] == "true", values[2] == "true",
                                            std::move(extra)};
      break;
    case MutationKind::rule:
      set_rule({text_of(values[0]), ids_of(values[1]), text_of(values[2]), std::move(extra)});
      break;
    case MutationKind::encode_document:
      encode_document(mutation);
      break;
    case MutationKind::delete_atom:
    case MutationKind::delete_composite:
      (mutation.kind == MutationKind::delete_atom ? atoms : composites).erase(text_of(values[0]));
      has_partial_deletes_ = true;
      break;
    case MutationKind::refresh_meaning_indices:
      break;
    case MutationKind::audit_pending:
    case MutationKind::audit_acknowledged:
      return apply_audit(mutation);
    case MutationKind::bookmark:
      bookmark = bookmark_of(values[0]);
      break;
    case MutationKind::unknown:
      keep_uninterpreted(mutation);
      break;
  }
  return nullptr;
}

base::Hash128 LiveState::digest() const {
  base::Hash128 sum;
  for (const auto& [id, vector] : vectors) {
    accumulate(sum, Identity("vector").add(id).add(vector.value->digest).hash());
  }
  for (const auto& [id, value] : atoms) {
    accumulate(sum, Identity("atom").add(id).add(value->digest).hash());
  }
  for (const auto& [id, value] : composites) {
    accumulate(sum, Identity("composite").add(id).add(value->digest).hash());
  }
  for (const auto& [id, document] : documents) {
    accumulate(sum, Identity("document")
                        .add(id)
                        .add(document.source_uri)
                        .add(document.version)
                        .add(document.metadata)
                        .add(document.chunks)
                        .add(document.extra)
                        .hash());
  }
  for (const auto& [id, entry] : derived) {
    Identity identity("derived");
    identity.add(id).add(entry.extra);
    for (const std::string& child : entry.children) {
      identity.add(child);
    }
    accumulate(sum, identity.hash());
  }
  for (const auto& [id, list] : triples) {
    Identity identity("triples");
    identity.add(id);
    for (const LiveTriple& triple : list) {
      identity.add(triple.subject_id)
          .add(triple.relation_id)
          .add(triple.object_id)
          .add(triple.extra);
    }
    accumulate(sum, identity.hash());
  }
  std::uint64_t position = 0;
  for (const auto* entry : ordered_relations()) {
    const auto& [edge, relation] = *entry;
    accumulate(sum, Identity("relation")
                        .number(position++)
                        .add(std::get<0>(edge))
                        .add(std::get<1>(edge))
                        .add(std::get<2>(edge))
                        .add(relation.properties)
                        .add(relation.valid_from)
                        .add(relation.valid_to)
                        .add(relation.extra)
                        .hash());
  }
  for (const auto& [name, type] : relation_types) {
    accumulate(sum, Identity("relation type")
                        .add(name)
                        .number(type.transitive ? 1 : 0)
                        .number(type.symmetric ? 1 : 0)
                        .add(type.extra)
                        .hash());
  }
  for (const LiveRule& rule : rules) {
    Identity identity("rule");
    identity.number(position++).add(rule.name).add(rule.output_relation).add(rule.extra);
    for (const std::string& relation : rule.input_relations) {
      identity.add(relation);
    }
    accumulate(sum, identity.hash());
  }
  for (const AuditEntry& entry : audit_queue) {
    accumulate(sum, Identity("audit").number(position++).add(entry.body).hash());
  }
  if (bookmark) {
    accumulate(sum, Identity("bookmark").add(*bookmark).hash());
  }
  return sum;
}

}  // namespace varve::arena
