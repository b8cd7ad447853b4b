// SPDX-License-Identifier: MIT OR Apache-2.0
// The side index of a small archive. The input is one byte, which says whether the checksums are
// made right, and then bytes that are XORed into the real index or replace it. Whatever the file
// says, a lookup names only blocks that exist, a prefix lies within its frame, and an index that
// verifies answers every lookup.
#include <algorithm>

#include "base/checksum.hpp"
#include "fuzz/require.hpp"
#include "jss/index/index_upkeep.hpp"
#include "jss/index/side_index.hpp"
#include "tests/sim/simulated.hpp"
#include "varve/jss.hpp"

namespace {

using namespace varve;
using fuzz::require;

constexpr const char* k_index_path = "/a/varve-index/seg_0000000000.idx";

constexpr std::string_view k_inactive =
    "\xa1"
    "factive\xf4";  // {"active": false}

struct IndexedArchive {
  IndexedArchive() {
    require(jss::Writer::create(files, "/a").has_value());
    const auto writer = jss::Writer::open(files, "/a", {.threads = 1, .block_rows = 100}).value();
    for (int row = 0; row < 900; ++row) {
      const std::string did = "did:plc:" + std::to_string(row);
      jss::Event event;
      event.kind = row % 30 == 0 ? 5 : 4;
      event.payload = event.kind == 5 ? base::as_bytes(k_inactive) : base::ByteSpan();
      event.did = did;
      require(writer->append(event).has_value());
      keys.push_back(jss::IndexKey::account(did));
    }
    require(writer->seal() && jss::update_index(files, "/a", {.threads = 1}));
    archive = jss::Archive::open(files, "/a").value();
    segment = archive->open_segment(0, {}).value();
    good = files.get(k_index_path).value();
  }

  io::SimulatedFileSystem files{{.record = false}};
  std::vector<jss::IndexKey> keys;
  std::unique_ptr<jss::Archive> archive;
  std::shared_ptr<jss::OpenSegment> segment;
  base::Bytes good;
};

// Takes all bytes after the header for as many pages as fit, and their directory.
void make_checksums_right(base::Bytes& file, jss::IndexHeader header) {
  constexpr std::size_t k_entry = jss::k_index_directory_entry_bytes;
  constexpr std::size_t k_page = jss::k_index_page_bytes;
  file.resize(std::max(file.size(), jss::k_index_header_bytes));
  const auto body = std::span(file).subspan(jss::k_index_header_bytes);
  header.page_count = static_cast<std::uint32_t>((body.size() + k_page) / (k_page + k_entry));
  const auto directory = body.last(header.page_count * k_entry);
  const auto pages = body.first(body.size() - directory.size());
  for (std::size_t page = 0; page < header.page_count; ++page) {
    const auto rest = pages.subspan(page * k_page);
    base::store_le(&directory[page * k_entry + 8],
                   base::crc32c(rest.first(std::min(rest.size(), k_page))));
  }
  std::ranges::copy(header.encode(directory), file.begin());
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  static IndexedArchive made;
  if (size == 0) {
    return 0;
  }
  base::Bytes file = (data[0] & 2) != 0 ? made.good : base::Bytes();
  file.resize(std::max(file.size(), size - 1));
  for (std::size_t at = 1; at < size; ++at) {
    // From the start, where the annex is, or from the end, where the directory is.
    const std::size_t place =
        (data[0] & 4) != 0 ? (jss::k_index_header_bytes + at - 1) % file.size() : file.size() - at;
    file[place] ^= std::byte{data[at]};
  }
  if ((data[0] & 1) != 0) {
    make_checksums_right(file, jss::IndexHeader::load(made.good.data()));
  }
  require(made.files.put(k_index_path, file).has_value());
  const auto index = jss::SideIndex::open(*jss::open_index_folder(*made.archive), *made.archive, 0);
  const bool verifies = index && index->verify(*made.segment);
  require(verifies == !jss::check_index(*made.archive, 0, *made.segment, false));
  require((data[0] & 1) != 0 || verifies == (file == made.good));
  if (index) {
    const auto blocks = index->blocks(made.keys);
    require(blocks || !verifies);
    require(!blocks || blocks->empty() || blocks->back() < made.segment->head.header.block_count);
    const bool has_statuses = index->read_statuses([](std::string_view, bool) {}).has_value();
    require(has_statuses || !verifies || index->status_list_form() != jss::StatusListForm::listed);
    const auto checksums = index->block_checksums(*made.segment);
    require(checksums || !verifies || !index->has_annex());
    for (std::size_t block = 0; checksums && block < made.segment->footer->index->size(); ++block) {
      for (const jss::FramePrefix prefix : checksums->at(block).prefixes) {
        require(prefix.bytes < made.segment->entry(block).compressed_size);
      }
    }
  }
  return 0;
}
