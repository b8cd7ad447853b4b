// SPDX-License-Identifier: MIT OR Apache-2.0
// A file of the span revision with matching checksums, made of a schema, a value, further table
// entries and one transaction. Each of the first three follows a byte that gives its length.
#include "base/cursor.hpp"
#include "fuzz/require.hpp"
#include "kladde/state/span_world.hpp"
#include "kladde/write/journal_writer.hpp"
#include "tests/sim/simulated.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace varve;
  using namespace varve::kladde;
  base::ByteCursor input(
      {reinterpret_cast<const std::byte*>(data), std::min<std::size_t>(size, 4000)});
  const auto piece = [&] {
    return input.bytes(input.u8().value_or(0) % 127U).value_or(base::ByteSpan());
  };
  Header header;
  base::Bytes table;
  base::ByteWriter out(table);
  out.u8(0);
  const base::ByteSpan schema = piece();
  const base::ByteSpan value = piece();
  for (const base::ByteSpan bytes : {schema, value}) {
    out.u8(1);
    out.u8(static_cast<std::uint8_t>(2 * (bytes.size() + 1)));
    out.bytes(bytes);
    out.u8(0);
  }
  const base::ByteSpan entries = piece();
  out.bytes(entries);
  header.schema_table = 1;
  header.root_allocation = entries.empty() ? 2 : 3;
  header.root_fingerprint = decode_span_types(schema).value_or(SpanTypes()).fingerprint;
  std::array<std::byte, k_page_bytes> slot{};
  encode_slot(slot, header, table);

  io::SimulatedFileSystem files({nullptr, false});
  fuzz::require(files.put("/spans", slot).has_value());
  const auto file = files.open_file("/spans", io::OpenMode::read_write).value();
  JournalWriter journal;
  journal.begin(1, header.journal_pointer);
  std::vector<Extent> extents;
  fuzz::require(journal.append(*file, input.rest(), {}, extents).has_value());

  LoadRequest request;
  request.max_memory_bytes = 1 << 20;
  SpanWorld world;
  if (load_span_world(*file, request, {}, world)) {
    fuzz::require(is_typed_span_file(*file, request.max_memory_bytes).value());
    const base::ByteSpan bytes = base::as_bytes(world.value);
    const bool valid = read_span_value(world.schema, bytes, std::nullopt, 1 << 20).has_value();
    const auto json = read_span_value(world.schema, bytes, "", 1 << 20);
    fuzz::require(json ? valid : !valid || json.error().code == ErrorCode::limit);
  }
  return 0;
}
