// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/state/state_rows.hpp"

#include <algorithm>

#include "arena/codec/json_text.hpp"
#include "base/json_writer.hpp"
#include "engine/json_line.hpp"
#include "engine/row_batcher.hpp"

namespace varve::arena {

namespace {

enum StateColumn : std::size_t {
  k_kind,
  k_id,
  k_dim,
  k_indices,
  k_source_uri,
  k_version,
  k_metadata,
  k_chunks,
  k_children,
  k_composite_id,
  k_subject_id,
  k_relation_id,
  k_object_id,
  k_source,
  k_relation,
  k_target,
  k_properties,
  k_valid_from,
  k_valid_to,
  k_name,
  k_transitive,
  k_symmetric,
  k_input_relations,
  k_output_relation,
  k_body,
  k_extra,
};

constexpr std::size_t k_batch_rows = 1024;

std::string json_list(const std::vector<std::string>& texts) {
  std::string out = "[";
  for (std::size_t i = 0; i < texts.size(); ++i) {
    if (i > 0) {
      out += ',';
    }
    base::append_json_text_or_bytes(out, texts[i]);
  }
  return out + ']';
}

class RowWriter {
 public:
  RowWriter(const ScanRequest& request, BatchSink& sink)
      : ids_(model::filter_values(request.predicate, "id")),
        batcher_(state_schema(), request, sink, k_batch_rows) {}

  // Whether a row with these names is wanted.
  bool wanted(std::initializer_list<std::string_view> names) const {
    return ids_.empty() || std::ranges::any_of(names, [&](std::string_view name) {
             return std::ranges::find(ids_, name) != ids_.end();
           });
  }

  RowWriter& begin(std::string_view kind) { return text(k_kind, kind); }
  RowWriter& text(StateColumn column, std::string_view value) {
    builder_.add_bytes(column, value);
    return *this;
  }
  // A JSON string or null, as text.
  RowWriter& token(StateColumn column, const std::string& json) {
    if (json != "null") {
      builder_.add_bytes(column, text_of(json));
    }
    return *this;
  }
  // The unknown keys of the mutation that made the row, if any.
  RowWriter& extra(const std::string& members) {
    return members.empty() ? *this : text(k_extra, "{" + members + "}");
  }
  RowWriter& number(StateColumn column, std::uint64_t value) {
    builder_.add_u64(column, value);
    return *this;
  }
  // False if the consumer has enough.
  Result<bool> end() {
    builder_.end_row();
    return batcher_.row_added();
  }
  Result<std::uint64_t> finish() { return batcher_.finish(); }

 private:
  std::vector<std::string> ids_;
  model::RowBatcher batcher_;
  BatchBuilder& builder_ = batcher_.builder();
};

Result<bool> write_vector(RowWriter& rows, std::string_view kind, const std::string& id,
                          const VectorValue& value, std::uint64_t dimensions) {
  if (!rows.wanted({id})) {
    return true;
  }
  std::string extra = value.extra;
  if (!value.vector.extra.empty()) {
    extra += (extra.empty() ? "\"vector\":{" : ",\"vector\":{") + value.vector.extra + "}";
  }
  rows.begin(kind).text(k_id, id).extra(extra);
  if (value.composed) {
    rows.number(k_dim, dimensions);
  } else {
    std::string indices = "[";
    for (std::size_t i = 0; i < value.vector.indices.size(); ++i) {
      if (i > 0) {
        indices += ',';
      }
      base::append_integer(indices, value.vector.indices[i]);
    }
    rows.number(k_dim, value.vector.dim).text(k_indices, indices + ']');
  }
  return rows.end();
}

Result<bool> write_vectors(RowWriter& rows, const LiveState& state) {
  for (const auto& [id, vector] : state.vectors) {
    VARVE_ASSIGN(const bool go_on,
                 write_vector(rows, "vector", id, *vector.value, state.dimensions()));
    if (!go_on) return false;
  }
  for (const auto& [id, value] : state.atoms) {
    VARVE_ASSIGN(const bool go_on, write_vector(rows, "atom", id, *value, state.dimensions()));
    if (!go_on) return false;
  }
  for (const auto& [id, value] : state.composites) {
    VARVE_ASSIGN(const bool go_on, write_vector(rows, "composite", id, *value, state.dimensions()));
    if (!go_on) return false;
  }
  return true;
}

Result<bool> write_documents(RowWriter& rows, const LiveState& state) {
  for (const auto& [id, document] : state.documents) {
    if (!rows.wanted({id})) {
      continue;
    }
    rows.begin("document").text(k_id, id).token(k_source_uri, document.source_uri);
    rows.token(k_version, document.version).text(k_metadata, document.metadata);
    VARVE_ASSIGN(const bool go_on,
                 rows.text(k_chunks, document.chunks).extra(document.extra).end());
    if (!go_on) return false;
  }
  for (const auto& [id, entry] : state.derived) {
    if (!rows.wanted({id})) {
      continue;
    }
    VARVE_ASSIGN(const bool go_on, rows.begin("derived")
                                       .text(k_id, id)
                                       .text(k_children, json_list(entry.children))
                                       .extra(entry.extra)
                                       .end());
    if (!go_on) return false;
  }
  return true;
}

Result<bool> write_relations(RowWriter& rows, const LiveState& state) {
  for (const auto& [composite, list] : state.triples) {
    for (const LiveTriple& triple : list) {
      if (!rows.wanted({composite, triple.subject_id, triple.relation_id, triple.object_id})) {
        continue;
      }
      rows.begin("triple")
          .extra(triple.extra)
          .text(k_composite_id, composite)
          .text(k_subject_id, triple.subject_id);
      VARVE_ASSIGN(
          const bool go_on,
          rows.text(k_relation_id, triple.relation_id).text(k_object_id, triple.object_id).end());
      if (!go_on) return false;
    }
  }
  for (const auto* entry : state.ordered_relations()) {
    const auto& [edge, relation] = *entry;
    const auto& [source, name, target] = edge;
    if (!rows.wanted({source, name, target})) {
      continue;
    }
    rows.begin("relation")
        .extra(relation.extra)
        .text(k_source, source)
        .text(k_relation, name)
        .text(k_target, target);
    VARVE_ASSIGN(const bool go_on, rows.token(k_properties, relation.properties)
                                       .text(k_valid_from, relation.valid_from)
                                       .text(k_valid_to, relation.valid_to)
                                       .end());
    if (!go_on) return false;
  }
  for (const auto& [name, type] : state.relation_types) {
    if (!rows.wanted({name})) {
      continue;
    }
    rows.begin("relation_type")
        .extra(type.extra)
        .text(k_name, name)
        .number(k_transitive, type.transitive ? 1 : 0);
    VARVE_ASSIGN(const bool go_on, rows.number(k_symmetric, type.symmetric ? 1 : 0).end());
    if (!go_on) return false;
  }
  for (const LiveRule& rule : state.rules) {
    if (!rows.wanted({rule.name})) {
      continue;
    }
    rows.begin("rule").extra(rule.extra).text(k_name, rule.name);
    VARVE_ASSIGN(const bool go_on, rows.text(k_input_relations, json_list(rule.input_relations))
                                       .text(k_output_relation, rule.output_relation)
                                       .end());
    if (!go_on) return false;
  }
  return true;
}

// The rows that have no id: an id filter leaves them out.
Result<bool> write_queues(RowWriter& rows, const LiveState& state) {
  if (!rows.wanted({})) {
    return true;
  }
  for (const AuditEntry& entry : state.audit_queue) {
    VARVE_ASSIGN(const bool go_on, rows.begin("audit").text(k_body, entry.body).end());
    if (!go_on) return false;
  }
  if (state.bookmark) {
    std::string body;
    base::append_json_text_or_bytes(body, *state.bookmark);
    VARVE_ASSIGN(const bool go_on, rows.begin("bookmark").text(k_body, body).end());
    if (!go_on) return false;
  }
  for (const UninterpretedMutation& mutation : state.uninterpreted) {
    VARVE_ASSIGN(
        const bool go_on,
        rows.begin("mutation").text(k_name, mutation.name).text(k_body, mutation.body).end());
    if (!go_on) return false;
  }
  return true;
}

// How a column's value stands in a line.
enum class Shape : std::uint8_t { plain, json, real };

struct LineKey {
  StateColumn column;
  Shape shape = Shape::plain;
};

// The keys of each kind's line, behind `kind`.
std::span<const LineKey> keys_of_line(std::string_view kind) {
  static constexpr LineKey k_vector[] = {{k_id}, {k_dim}, {k_indices, Shape::json}};
  static constexpr LineKey k_document[] = {
      {k_id}, {k_source_uri}, {k_version}, {k_metadata, Shape::json}, {k_chunks, Shape::json}};
  static constexpr LineKey k_derived[] = {{k_id}, {k_children, Shape::json}};
  static constexpr LineKey k_triple[] = {
      {k_composite_id}, {k_subject_id}, {k_relation_id}, {k_object_id}};
  static constexpr LineKey k_edge[] = {{k_source},
                                       {k_relation},
                                       {k_target},
                                       {k_properties},
                                       {k_valid_from, Shape::real},
                                       {k_valid_to, Shape::real}};
  static constexpr LineKey k_type[] = {{k_name}, {k_transitive}, {k_symmetric}};
  static constexpr LineKey k_rule[] = {
      {k_name}, {k_input_relations, Shape::json}, {k_output_relation}};
  static constexpr LineKey k_mutation[] = {{k_name}, {k_body, Shape::json}};
  if (kind == "mutation") return k_mutation;
  if (kind == "audit" || kind == "bookmark") return std::span(k_mutation).last(1);
  if (kind == "document") return k_document;
  if (kind == "derived") return k_derived;
  if (kind == "triple") return k_triple;
  if (kind == "relation") return k_edge;
  if (kind == "relation_type") return k_type;
  if (kind == "rule") return k_rule;
  return k_vector;
}

}  // namespace

const Schema& state_schema() {
  static const Schema schema{{
      {"kind", ColumnType::text, false, true},
      {"id", ColumnType::text, true, false},
      {"dim", ColumnType::uint64, true, false},
      {"indices", ColumnType::text, true, false},
      {"source_uri", ColumnType::text, true, false},
      {"version", ColumnType::text, true, false},
      {"metadata", ColumnType::text, true, false},
      {"chunks", ColumnType::text, true, false},
      {"children", ColumnType::text, true, false},
      {"composite_id", ColumnType::text, true, false},
      {"subject_id", ColumnType::text, true, false},
      {"relation_id", ColumnType::text, true, false},
      {"object_id", ColumnType::text, true, false},
      {"source", ColumnType::text, true, false},
      {"relation", ColumnType::text, true, false},
      {"target", ColumnType::text, true, false},
      {"properties", ColumnType::text, true, false},
      {"valid_from", ColumnType::text, true, false},
      {"valid_to", ColumnType::text, true, false},
      {"name", ColumnType::text, true, false},
      {"transitive", ColumnType::boolean, true, false},
      {"symmetric", ColumnType::boolean, true, false},
      {"input_relations", ColumnType::text, true, false},
      {"output_relation", ColumnType::text, true, false},
      {"body", ColumnType::text, true, false},
      {"extra", ColumnType::text, true, false},
  }};
  return schema;
}

Result<std::uint64_t> scan_live_state(const LiveState& state, const ScanRequest& request,
                                      BatchSink& sink) {
  RowWriter rows(request, sink);
  for (const auto part : {write_vectors, write_documents, write_relations, write_queues}) {
    VARVE_ASSIGN(const bool go_on, part(rows, state));
    if (!go_on) {
      break;
    }
  }
  return rows.finish();
}

void append_state_line(std::string& out, const Batch& batch, std::size_t row) {
  const std::string_view kind = batch.columns[k_kind].bytes(row);
  const RenderOptions options;  // `dim` is always a number
  model::JsonLine line(out, options);
  line.text("kind", kind);
  for (const LineKey& key : keys_of_line(kind)) {
    const std::string_view json =
        key.shape == Shape::plain ? "" : batch.columns[key.column].bytes(row);
    if (json.empty()) {
      line.column(batch, key.column, row);
      continue;
    }
    line.key(state_schema().fields[key.column].name) += json;
    if (key.shape == Shape::real && json.find_first_of(".eE") == std::string_view::npos) {
      out += ".0";
    }
  }
  if (!batch.columns[k_extra].is_null(row)) {
    line.key("extra") += batch.columns[k_extra].bytes(row);
  }
  line.end_line();
}

}  // namespace varve::arena
