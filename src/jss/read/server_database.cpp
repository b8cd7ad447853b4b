// SPDX-License-Identifier: MIT OR Apache-2.0
// A write-ahead log of the database consists of blocks of 32 KiB, and those of chunks:
//
//   u32 masked CRC-32C of all after the length | u16 length | type | u32 log number | payload
//
// Types 1 to 4 have no log number. A reused file has chunks of an older log after its own.
#include "jss/read/server_database.hpp"

#include <algorithm>
#include <bit>
#include <charconv>
#include <string_view>
#include <utility>

#include "base/bytes.hpp"
#include "base/checksum.hpp"
#include "base/endian.hpp"
#include "base/format.hpp"
#include "io/join.hpp"
#include "jss/read/note_file.hpp"
#include "jss/read/segment_gap.hpp"
#include "jss/read/server_directory.hpp"

namespace varve::jss {

namespace {

constexpr std::size_t k_wal_block_bytes = 32768;
constexpr std::size_t k_wal_type_offset = 6;
constexpr std::size_t k_wal_header_bytes = 7;
constexpr std::size_t k_numbered_wal_header_bytes = 11;
constexpr unsigned k_last_unnumbered_wal_type = 4;
constexpr int k_wal_crc_rotation = 15;
constexpr std::uint32_t k_wal_crc_delta = 0xa282ead8;
// The server starts a new log after a few megabytes.
constexpr std::size_t k_max_wal_bytes = std::size_t{256} << 20;
// The operation "set", the key with its length, and the length of the value.
constexpr std::string_view k_set_next_seq = "\x01\x08seq/next\x08";
constexpr std::string_view k_set_reserved_seq = "\x01\x10seq/max_reserved\x08";

// The payloads of the chunks up to the first that is corrupt or belongs to an older log.
std::string wal_payloads(std::string_view wal, std::uint32_t number) {
  std::string out;
  for (std::size_t at = 0; at + k_numbered_wal_header_bytes <= wal.size();) {
    const std::size_t left = k_wal_block_bytes - at % k_wal_block_bytes;
    const base::ByteSpan chunk = base::as_bytes(wal.substr(at, left));
    if (left < k_numbered_wal_header_bytes) {  // padding
      at += left;
      continue;
    }
    const bool numbered =
        std::to_integer<unsigned>(chunk[k_wal_type_offset]) > k_last_unnumbered_wal_type;
    const std::size_t header = numbered ? k_numbered_wal_header_bytes : k_wal_header_bytes;
    const std::size_t size = header + base::u16le(chunk.data() + sizeof(std::uint32_t));
    if (size > chunk.size() ||
        (numbered && base::u32le(chunk.data() + k_wal_header_bytes) != number)) {
      break;
    }
    const std::uint32_t crc = base::crc32c(chunk.first(size).subspan(k_wal_type_offset));
    if (std::rotr(crc, k_wal_crc_rotation) + k_wal_crc_delta != base::u32le(chunk.data())) {
      break;
    }
    out += wal.substr(at + header, size - header);
    at += size;
  }
  return out;
}

void read_wal(const io::Directory& directory, const io::DirectoryEntry& entry,
              ServerDatabase& database) {
  std::uint32_t number = 0;
  const char* const end = entry.name.data() + entry.name.size();
  if (std::string_view(std::from_chars(entry.name.data(), end, number).ptr, end) != ".log") {
    return;
  }
  const auto wal = read_note_file(directory, entry.name, k_max_wal_bytes);
  const std::string payloads = wal ? wal_payloads(*wal, number) : std::string();
  database.lists_gaps = database.lists_gaps || payloads.contains(k_set_reserved_seq);
  const std::size_t found = payloads.rfind(k_set_next_seq);
  if (found != std::string::npos &&
      payloads.size() - found >= k_set_next_seq.size() + sizeof(std::uint64_t)) {
    const std::uint64_t next =
        base::u64le(base::as_bytes(payloads).data() + found + k_set_next_seq.size());
    database.last_seq = std::max(database.last_seq, std::max<std::uint64_t>(next, 1) - 1);
  }
}

Finding server_warning(const char* code, const std::string& file, std::string message) {
  Finding finding = make_finding(code, k_stage_verify, file, 0, 0, "file", std::move(message));
  finding.severity = Severity::warning;
  return finding;
}

}  // namespace

std::optional<ServerDatabase> read_server_database(const Archive& archive) {
  const auto data = archive.is_directory()
                        ? server_of_archive(archive.files(), *archive.directory())
                        : std::nullopt;
  if (!data) {
    return std::nullopt;
  }
  ServerDatabase database;
  const auto directory = archive.files().open_directory(io::join(*data, k_server_database));
  if (!directory) {
    return database;
  }
  bool has_manifest = false;
  bool has_pointer = (*directory)->identity_of("CURRENT").has_value();
  for (const auto& entry : (*directory)->list().value_or(std::vector<io::DirectoryEntry>())) {
    has_manifest = has_manifest || entry.name.starts_with("MANIFEST-");
    has_pointer = has_pointer || entry.name.starts_with("marker.manifest.");
    if (entry.identity.type == io::FileType::regular) {
      read_wal(**directory, entry, database);
    }
  }
  database.lacks_pointer = has_manifest && !has_pointer;
  return database;
}

Result<std::optional<Finding>> check_server_position(const Archive& archive,
                                                     const ServerDatabase& database) {
  if (database.lists_gaps || database.last_seq == 0) {
    return std::nullopt;
  }
  VARVE_ASSIGN(const auto now, archive.as_it_is_now());
  VARVE_ASSIGN(const auto end, find_row_gap(*now, now->members().size()));
  if (!end || end->last_seq_before >= database.last_seq) {
    return std::nullopt;
  }
  return server_warning(
      "server-ahead", now->members().back().name,
      base::format("the server stored rows up to seq {}, but the archive ends at {}",
                   database.last_seq, end->last_seq_before));
}

Result<std::vector<Finding>> check_server_database(const Archive& archive) {
  std::vector<Finding> findings;
  const auto database = read_server_database(archive);
  if (!database) {
    return findings;
  }
  if (database->lacks_pointer) {
    findings.push_back(server_warning(
        "server-database", (archive.prefix().empty() ? "../" : "") + std::string(k_server_database),
        "CURRENT is missing, so the server cannot start; replace this directory with the one "
        "from a backup"));
  }
  VARVE_ASSIGN(auto ahead, check_server_position(archive, *database));
  if (ahead) {
    ahead->message +=
        "; the server does not fetch the others again, and its replay fails there; run `varve "
        "repair` on the whole data directory";
    findings.push_back(*std::move(ahead));
  }
  return findings;
}

}  // namespace varve::jss
