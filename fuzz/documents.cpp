// SPDX-License-Identifier: MIT OR Apache-2.0
// The JSON documents that Varve reads back: receipts of `verify`, catalogues of backups, notes of a
// compaction. The first byte says which; of a receipt the digest is made right, so that what lies
// behind it is reached.
#include <simdjson.h>

#include "base/checksum.hpp"
#include "base/text_coding.hpp"
#include "fuzz/store_fuzz.hpp"
#include "jss/write/compaction_note.hpp"
#include "store/backup/backup_directory.hpp"
#include "varve/verify_receipt.hpp"

namespace {

using namespace varve;
using fuzz::require;

void check_receipt(std::string_view text) {
  auto receipt = parse_verify_receipt(text);
  if (!receipt) {
    require(receipt.error().code == ErrorCode::invalid_argument);
    return;
  }
  const std::string written = to_json(*receipt).text();
  const auto again = parse_verify_receipt(written);
  require(again.has_value() && to_json(*again).text() == written);
}

// The document with a "sha256" member over what is before it, as a receipt has it.
std::string with_digest(std::string_view body) {
  std::string out(body);
  if (!out.ends_with('}')) {
    return out;
  }
  const std::string digest = base::to_hex(base::sha256(base::as_bytes(out)));
  out.pop_back();
  return out + ",\"sha256\":\"" + digest + "\"}";
}

void check_in_directory(std::string_view text) {
  io::SimulatedFileSystem files({nullptr, false});
  for (const char* name : {"/store/backup.json", "/store/varve-compaction.json"}) {
    require(files.put(name, base::as_bytes(text)).has_value());
  }
  if (const auto inner = store::store_in_backup(files, "/store")) {
    require(inner->starts_with("/store/"));
    const std::string name = inner->substr(7);
    require(!name.empty() && name != "." && name != ".." && name.find('/') == std::string::npos);
  }
  const auto directory = files.open_directory("/store");
  require(directory.has_value() && jss::read_compaction_note(**directory).has_value());
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size == 0) {
    return 0;
  }
  const std::string_view text = fuzz::text_of(data + 1, size - 1);
  if ((data[0] & 3) == 0) {
    check_in_directory(text);
  } else {
    check_receipt((data[0] & 3) == 1 ? std::string(text) : with_digest(text));
  }
  return 0;
}
