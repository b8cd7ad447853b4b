// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/state/snapshot.hpp"

#include <algorithm>
#include <set>
#include <utility>

#include "arena/codec/json_text.hpp"
#include "base/format.hpp"
#include "base/json_writer.hpp"

namespace varve::arena {

namespace {

using Write = std::function<Result<void>(std::string_view payload)>;

// The payload of one mutation, its values added in the key order of the table.
class PayloadText {
 public:
  explicit PayloadText(MutationKind kind) : keys_(keys_of(kind)) {
    text_ = k_txn2_magic;
    text_ += "[{\"";
    text_ += to_text(kind);
    text_ += "\":{";
  }
  PayloadText& token(std::string_view json) {
    text_ += text_.back() == '{' ? "\"" : ",\"";
    text_ += keys_[next_++];
    text_ += "\":";
    text_ += json;
    return *this;
  }
  PayloadText& members(std::string_view json) {
    text_ += json.empty() || text_.back() == '{' ? "" : ",";
    text_ += json;
    return *this;
  }

  PayloadText& text(std::string_view value) {
    std::string quoted;
    base::append_json_text(quoted, value);
    return token(quoted);
  }
  PayloadText& boolean(bool value) { return token(value ? "true" : "false"); }
  PayloadText& vector(const SparseVector& value) {
    std::string json;
    append_vector(json, value);
    return token(json);
  }
  PayloadText& texts(const std::vector<std::string>& values) {
    std::string json = "[";
    for (const std::string& value : values) {
      json += json.size() > 1 ? "," : "";
      base::append_json_text(json, value);
    }
    return token(json + "]");
  }
  std::string_view done() {
    text_ += "}}]";
    return text_;
  }

 private:
  std::span<const std::string_view> keys_;
  std::size_t next_ = 0;
  std::string text_;
};

bool same_value(const VectorPtr& a, const VectorPtr& b) {
  return a && b && a->digest.high == b->digest.high && a->digest.low == b->digest.low;
}

// Follows what the new log sets so far, as far as Triplets need it, and writes the rest.
class Snapshot {
 public:
  Snapshot(const LiveState& state, const Write& write) : state_(state), write_(write) {}

  Result<void> run() {
    VARVE_TRY(compositions());
    VARVE_TRY(vectors());
    VARVE_TRY(documents());
    VARVE_TRY(relations());
    VARVE_TRY(atoms());
    VARVE_TRY(composites());
    VARVE_TRY(triples());
    VARVE_TRY(rules());
    VARVE_TRY(derived());
    VARVE_TRY(audit_queue());
    return bookmark();
  }

 private:
  Result<void> put(PayloadText& text) { return write_(text.done()); }
  Result<void> put_vector(MutationKind kind, const std::string& id, const VectorPtr& value) {
    PayloadText text(kind);
    return put(text.text(id).vector(value->vector).members(value->extra));
  }
  Result<void> put_removal(MutationKind kind, const std::string& id) {
    PayloadText text(kind);
    return put(text.text(id));
  }

  Result<void> put_delete(const std::string& id) {
    atoms_.erase(id);
    composed_.erase(id);
    return put_removal(MutationKind::delete_id, id);
  }

  // The compositions that something alive came from, directly or through an atom.
  void collect(const VectorPtr& from) {
    std::vector<const VectorValue*> open{from.get()};
    while (!open.empty()) {
      const VectorValue* value = open.back();
      open.pop_back();
      if (value == nullptr || !value->composed || !needed_.insert(value->composed.get()).second) {
        continue;
      }
      for (const VectorPtr& input : value->composed->inputs) {
        open.push_back(input.get());
      }
    }
  }

  Result<void> set_input(const std::string& atom, const VectorPtr& input) {
    const auto now = atoms_.find(atom);
    if (!input) {
      return now == atoms_.end() ? Result<void>() : put_delete(atom);
    }
    if ((now != atoms_.end() && same_value(now->second, input)) || input->composed) {
      return {};
    }
    atoms_[atom] = input;
    return put_vector(MutationKind::atom, atom, input);
  }

  Result<void> compositions() {
    for (const auto& [id, vector] : state_.vectors) {
      collect(vector.value);
    }
    for (const auto& [id, value] : state_.composites) {
      collect(value);
    }
    for (const auto& [id, value] : state_.atoms) {
      collect(value);
    }
    std::vector<const Composition*> ordered(needed_.begin(), needed_.end());
    std::ranges::sort(ordered, {}, &Composition::order);
    for (const Composition* from : ordered) {
      for (std::size_t i = 0; i < from->parts.size(); ++i) {
        VARVE_TRY(set_input(from->parts[i], from->inputs[i]));
      }
      PayloadText text(MutationKind::triplet);
      VARVE_TRY(put(text.text(from->id)
                        .text(from->parts[0])
                        .text(from->parts[1])
                        .text(from->parts[2])
                        .members(from->extra)));
      composed_[from->id] = from;
      for (const std::string& part : from->parts) {
        atoms_.try_emplace(part, nullptr);  // created by it: whatever the engine composes
      }
    }
    return remove_helpers();
  }

  // What the Triplets needed or made, and is not alive.
  Result<void> remove_helpers() {
    std::vector<std::string> dead;
    for (const auto& [id, from] : composed_) {
      const auto alive = state_.composites.find(id);
      if (alive != state_.composites.end() && alive->second->composed.get() == from) {
        continue;
      }
      const auto vector = state_.vectors.find(id);
      if (state_.has_partial_deletes() && vector != state_.vectors.end() &&
          vector->second.value->composed.get() == from) {
        VARVE_TRY(put_removal(MutationKind::delete_composite, id));
      } else {
        dead.push_back(id);
      }
    }
    for (const auto& [id, value] : atoms_) {
      if (!state_.atoms.contains(id) && !state_.has_partial_deletes()) {  // else see atoms()
        dead.push_back(id);
      }
    }
    for (const std::string& id : dead) {
      VARVE_TRY(put_delete(id));
    }
    return {};
  }

  Result<void> vectors() {
    for (const auto& [id, vector] : state_.vectors) {
      if (vector.of_chunk || vector.value->composed || state_.composites.contains(id)) {
        continue;
      }
      VARVE_TRY(put_vector(MutationKind::vector, id, vector.value));
      atoms_[id] = vector.value;
    }
    return {};
  }

  Result<void> documents() {
    for (const auto& [id, document] : state_.documents) {
      PayloadText text(MutationKind::document);
      VARVE_TRY(put(text.members(document.extra)
                        .text(id)
                        .token(document.source_uri)
                        .token(document.version)
                        .token(document.metadata)
                        .token(document.chunks)));
      // A chunk's vector that was replaced or deleted on its own afterwards.
      for (const std::string& chunk : document.chunk_ids) {
        const auto now = state_.vectors.find(chunk);
        if (now == state_.vectors.end()) {
          VARVE_TRY(put_delete(chunk));
        } else if (!now->second.of_chunk && !now->second.value->composed) {
          VARVE_TRY(put_vector(MutationKind::vector, chunk, now->second.value));
          atoms_[chunk] = now->second.value;
        }
      }
    }
    return {};
  }

  Result<void> relations() {
    for (const auto* entry : state_.ordered_relations()) {
      const auto& [edge, relation] = *entry;
      PayloadText text(MutationKind::relation);
      VARVE_TRY(put(text.text(std::get<0>(edge))
                        .text(std::get<1>(edge))
                        .text(std::get<2>(edge))
                        .token(relation.properties)
                        .token(relation.valid_from)
                        .token(relation.valid_to)
                        .members(relation.extra)));
    }
    for (const auto& [name, type] : state_.relation_types) {
      PayloadText text(MutationKind::relation_type);
      VARVE_TRY(put(
          text.text(name).boolean(type.transitive).boolean(type.symmetric).members(type.extra)));
    }
    return {};
  }

  Result<void> atoms() {
    for (const auto& [id, value] : state_.atoms) {
      const auto now = atoms_.find(id);
      if (value->composed || (now != atoms_.end() && same_value(now->second, value))) {
        continue;
      }
      VARVE_TRY(put_vector(MutationKind::atom, id, value));
    }
    // Vector and Triplet also set atoms, which may have been deleted since.
    for (const auto& [id, value] : atoms_) {
      if (state_.has_partial_deletes() && !state_.atoms.contains(id)) {
        VARVE_TRY(put_removal(MutationKind::delete_atom, id));
      }
    }
    return {};
  }

  Result<void> composites() {
    for (const auto& [id, value] : state_.composites) {
      if (!value->composed) {
        VARVE_TRY(put_vector(MutationKind::composite, id, value));
      }
    }
    return {};
  }

  Result<void> triples() {
    for (const auto& [id, list] : state_.triples) {
      const auto made = composed_.find(id);
      for (const LiveTriple& triple : list) {
        if (made != composed_.end() && triple.from.get() == made->second) {
          continue;
        }
        PayloadText text(MutationKind::stored_triple);
        VARVE_TRY(put(text.text(triple.subject_id)
                          .text(triple.relation_id)
                          .text(triple.object_id)
                          .text(id)
                          .boolean(false)
                          .members(triple.extra)));
      }
    }
    return {};
  }

  Result<void> rules() {
    for (const LiveRule& rule : state_.rules) {
      PayloadText text(MutationKind::rule);
      VARVE_TRY(put(text.text(rule.name)
                        .texts(rule.input_relations)
                        .text(rule.output_relation)
                        .members(rule.extra)));
    }
    return {};
  }

  Result<void> derived() {
    for (const auto& [id, entry] : state_.derived) {
      PayloadText text(MutationKind::derived);
      VARVE_TRY(put(text.text(id).texts(entry.children).members(entry.extra)));
    }
    return {};
  }

  Result<void> audit_queue() {
    for (const AuditEntry& entry : state_.audit_queue) {
      PayloadText text(MutationKind::audit_pending);
      VARVE_TRY(put(text.members(std::string_view(entry.body).substr(1, entry.body.size() - 2))));
    }
    return {};
  }

  // Last, so that no start of the new log has the bookmark without its documents.
  Result<void> bookmark() {
    if (!state_.bookmark) {
      return {};
    }
    const std::string body = bookmark_text(*state_.bookmark);
    const Mutation mutation{MutationKind::bookmark, {body}};
    std::string payload;
    encode_transaction({&mutation, 1}, payload);
    return write_(payload);
  }

  const LiveState& state_;
  const Write& write_;
  std::set<const Composition*> needed_;
  std::map<std::string, const Composition*> composed_;  // composites that stand in the new log
  std::map<std::string, VectorPtr> atoms_;              // the same; null: made by a Triplet
};

}  // namespace

Result<void> write_snapshot(const LiveState& state,
                            const std::function<Result<void>(std::string_view payload)>& write) {
  return Snapshot(state, write).run();
}

Result<std::optional<std::string>> document_inline(std::string_view document_id,
                                                   std::string_view chunks_token,
                                                   const ChunkText& chunk_text) {
  std::vector<Chunk> chunks = chunks_of(chunks_token);
  std::vector<std::string> texts(chunks.size());
  bool changed = false;
  for (std::size_t i = 0; i < chunks.size(); ++i) {
    std::string_view& token = chunks[i].values[static_cast<std::size_t>(ChunkField::text)];
    if (token != "null") {
      continue;
    }
    const std::string id = text_of(chunks[i].value(ChunkField::id));
    const auto number = [&](ChunkField field) {
      return unsigned_integer(chunks[i].value(field)).value_or(0);
    };
    const std::uint64_t start = number(ChunkField::start_byte);
    const std::uint64_t end = number(ChunkField::end_byte);
    const auto text =
        chunk_text && start < end ? chunk_text(document_id, id, start, end) : std::nullopt;
    if (!text) {
      continue;  // the document is stored without text
    }
    if (text->size() != end - start) {
      return fail(
          ErrorCode::unsupported, "document-text-missing",
          base::format("document {}: the text supplied for chunk {} has {} bytes instead of {}",
                       document_id, id, text->size(), end - start));
    }
    base::append_json_text(texts[i], *text);
    token = texts[i];
    changed = true;
  }
  if (!changed) {
    return std::optional<std::string>();
  }
  return std::optional(chunks_text(chunks));
}

}  // namespace varve::arena
