// SPDX-License-Identifier: MIT OR Apache-2.0
// `get`: an allocation, the root value by its descriptor, or whatever owns a byte.

#include "engine/get.hpp"
#include "base/reasons.hpp"
#include "base/text_coding.hpp"
#include "base/whole_number.hpp"
#include "engine/json_line.hpp"
#include "kladde/commands/view.hpp"
#include "kladde/payload/resolved_value.hpp"
#include "kladde/read/contents.hpp"
#include "kladde/read/lost_header.hpp"
#include "kladde/read/owners.hpp"
#include "kladde/read/reach.hpp"

namespace varve::kladde {

namespace {

constexpr std::size_t k_shown_fragments = 1000;

const char* kind_text(FragmentKind kind) {
  switch (kind) {
    case FragmentKind::ref:
      return "Ref";
    case FragmentKind::in_line:
      return "Inline";
    case FragmentKind::zero:
      return "Zero";
    case FragmentKind::denied:
      break;
  }
  return "Shrink or Tombstone";
}

// What decides the committed bytes of an allocation, stretch by stretch.
Json fragments_json(const Allocation& allocation) {
  Json out = Json::array();
  std::size_t count = 0;
  allocation.fragments.for_each([&](const Fragment& fragment) {
    if (++count > k_shown_fragments) {
      return;
    }
    Json row = Json::object();
    row.set("offset", fragment.start)
        .set("size", fragment.size)
        .set("by", kind_text(fragment.kind));
    row.set("table_page", fragment.table);
    if (fragment.has_bytes()) {
      row.set("address", fragment.address);
    }
    out.push(std::move(row));
  });
  return out;
}

Json owner_json(const DataOwner& owner) {
  return Json::object()
      .set("id", owner.id)
      .set("offset", owner.start)
      .set("size", owner.size)
      .set("offset_in_page", owner.offset);
}

std::unexpected<Error> no_root_type(const std::string& store) {
  return fail(ErrorCode::invalid_argument, reasons::k_not_found,
              "a path needs a schema table that matches the root's fingerprint; see `get --root`",
              store);
}

}  // namespace

Result<std::string> View::bytes_of(const Snapshot& snapshot, Id id) const {
  const std::uint32_t size = snapshot.state.size(id);
  if (size > options_.max_memory_bytes) {
    return fail(
        ErrorCode::limit, word::limit,
        "allocation " + std::to_string(id) + " is larger than the memory limit; raise --max-memory",
        path_);
  }
  std::string bytes;
  VARVE_TRY(append_contents(snapshot.pages, snapshot.state, id, 0, size, bytes));
  return bytes;
}

Result<Json> View::get_allocation(const Snapshot& snapshot, Id id, const RenderOptions& options,
                                  std::string& bytes) const {
  const World& world = snapshot.world;
  const State& state = snapshot.state;
  VARVE_ASSIGN(bytes, bytes_of(snapshot, id));
  std::string payload;
  model::JsonLine(payload, options).payload("bytes", base::as_bytes(bytes));
  Json out = Json::object();
  out.set("id", id).set("size", state.size(id));
  // The text is `{"KEY":VALUE`, or empty if no payload is shown.
  if (const std::size_t colon = payload.find("\":"); colon != std::string::npos) {
    out.set(payload.substr(2, colon - 2), Json::raw(payload.substr(colon + 2)));
  }
  out.set("changed_since_flush", state.touched().contains(id));
  const auto committed = world.allocations.find(id);
  if (committed != world.allocations.end() && committed->second.exists) {
    out.set("committed", Json::object()
                             .set("size", committed->second.size)
                             .set("statements", committed->second.present)
                             .set("fragments", std::uint64_t{committed->second.fragments.count()})
                             .set("stands_in", fragments_json(committed->second)));
  }
  return out;
}

Result<GetResult> View::get_root(const Snapshot& snapshot, const std::string& path,
                                 const RenderOptions& options, FindingSink& findings) const {
  const Header& header = snapshot.world.header;
  if (header.root_allocation == 0) {
    return fail(ErrorCode::invalid_argument, reasons::k_not_found,
                "the header names no root allocation", path_);
  }
  if (const auto dangling = dangling_roots(snapshot.world, snapshot.state); !dangling.empty()) {
    Error error = to_error(dangling.front());
    error.path = path_;
    return std::unexpected(std::move(error));
  }
  GetResult out;
  out.raw.emplace();
  VARVE_ASSIGN(out.document, get_allocation(snapshot, header.root_allocation, options, *out.raw));
  out.document.set("root_fingerprint", base::to_hex(header.root_fingerprint));
  VARVE_ASSIGN(const std::string table_bytes, bytes_of(snapshot, header.schema_table));
  const auto table = decode_type_table(base::as_bytes(table_bytes));
  const bool known = table && type_fingerprint(*table) == header.root_fingerprint;
  if (!known && !path.empty()) {
    return no_root_type(path_);
  }
  if (header.schema_table == 0 || !table) {
    out.document.set("type", Json())
        .set("type_missing", header.schema_table == 0 ? Json("the header names no "
                                                             "schema table")
                                                      : Json(table.error().message));
    return out;
  }
  out.document.set("type", table->front().name).set("fingerprint_holds", known);
  if (!known) {
    return out;  // a value is never interpreted by another type
  }
  const auto source = [&](Id id) -> Result<std::optional<std::string>> {
    if (!snapshot.state.exists(id)) {
      return std::nullopt;
    }
    VARVE_ASSIGN(std::string bytes, bytes_of(snapshot, id));
    return bytes;
  };
  if (const auto place = requested_outline(options_)) {
    VARVE_ASSIGN(Json outline, outline_value(*table, header.root_allocation, source, path, *place,
                                             options_.max_memory_bytes, findings));
    out.document.set("outline", std::move(outline));
    return out;
  }
  auto value = ValueReader(*table).read_root(base::as_bytes(*out.raw), true);
  if (value) {
    out.document.set("value", std::move(value->json));
  } else {
    out.document.set("value", Json())
        .set("value_fault",
             std::string(value.error().what) + ", at byte " + std::to_string(value.error().offset));
  }
  VARVE_ASSIGN(Json resolved, resolve_value(*table, header.root_allocation, source, path,
                                            options_.max_memory_bytes, findings));
  if (!path.empty()) {
    out.raw = resolved.text(options.int64_as_string) + '\n';
    out.document.set("path", path);
  }
  out.document.set("resolved", std::move(resolved));
  return out;
}

Result<GetResult> View::get_once(const std::string& key, const RenderOptions& options,
                                 FindingSink& findings) {
  const Policy policy = Policy::strict(path_);
  if (key.starts_with('/')) {  // spares an untyped store the load
    VARVE_ASSIGN(const Slots slots, read_slots(*file_));
    const auto typed = [](const Slot& slot) { return slot.header.schema_table != 0; };
    if (slots.governing && std::ranges::none_of(slots.slot, typed)) {
      VARVE_TRY(refuse_span_revision(*file_, dialect_));
      return no_root_type(path_);
    }
  }
  LoadRequest request = load_request(true);
  request.sum_journal_pages = true;
  VARVE_ASSIGN(const auto world, load(request, policy));
  State state(world->allocations, max_pieces());
  VARVE_ASSIGN(const Journal journal, replay_journal(*file_, *world, request, policy, state));
  VARVE_TRY(note_hidden_state(*file_, *world, journal, findings));
  CheckedPages pages(*file_, *world, journal.sums);
  const Snapshot snapshot{*world, state, pages};
  if (options_.options.contains("root") || key.starts_with('/')) {
    return get_root(snapshot, key, options, findings);
  }
  const bool by_place = key.starts_with('@');
  const auto number =
      base::whole_number<std::uint64_t>(std::string_view(key).substr(by_place ? 1 : 0));
  if (!number) {
    return fail(ErrorCode::invalid_argument, "key",
                "not an allocation id, @OFFSET or /PATH: " + key);
  }
  GetResult out;
  if (!by_place) {
    if (*number > k_max_u32 || !state.exists(static_cast<Id>(*number))) {
      return model::nothing_under(key, path_);
    }
    out.raw.emplace();
    VARVE_ASSIGN(out.document,
                 get_allocation(snapshot, static_cast<Id>(*number), options, *out.raw));
    return out;
  }
  const std::uint64_t page = *number / k_page_bytes;
  if (page >= world->page_count) {
    return model::nothing_under(key, path_);
  }
  const PageOwners owners(*world, journal);
  const auto offset = static_cast<std::uint32_t>(*number % k_page_bytes);
  out.document = Json::object()
                     .set("page", page)
                     .set("offset_in_page", offset)
                     .set("use", to_text(owners.use(page)))
                     .set("owner", owners.words(page));
  Json bytes_of = Json::array();
  for (const DataOwner& owner : owners.data(static_cast<PageNumber>(page))) {
    if (offset >= owner.offset && offset - owner.offset < owner.size) {
      bytes_of.push(owner_json(owner));
    }
  }
  out.document.set("bytes_of", std::move(bytes_of));
  out.raw.emplace(k_page_bytes, '\0');
  VARVE_TRY(file_->read_at({reinterpret_cast<std::byte*>(out.raw->data()), k_page_bytes},
                           page * k_page_bytes));
  return out;
}

}  // namespace varve::kladde
