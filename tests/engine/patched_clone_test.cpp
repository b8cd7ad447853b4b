// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/patched_clone.hpp"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "io/forwarding.hpp"
#include "tests/sim/simulated.hpp"

namespace varve::test {
namespace {

constexpr std::uint64_t k_block = model::PatchedClone::k_block_bytes;

class WatchedClone final : public io::ForwardingFile {
 public:
  using ForwardingFile::ForwardingFile;
  Result<std::size_t> read_at(std::span<std::byte> buffer, std::uint64_t offset) const override {
    if (offset <= bad_offset && bad_offset < offset + buffer.size()) {
      return fail_errno(EIO, "read", path());
    }
    return inner().read_at(buffer, offset);
  }
  Result<void> write_at(base::ByteSpan bytes, std::uint64_t offset) override {
    written.emplace_back(offset, bytes.size());
    return inner().write_at(bytes, offset);
  }

  std::uint64_t bad_offset = UINT64_MAX;
  std::vector<std::pair<std::uint64_t, std::uint64_t>> written;  // offset and length
};

class PatchedClones : public ::testing::Test {
 protected:
  using Ranges = decltype(WatchedClone::written);

  // Turns `earlier` into `later`, in pieces that are no multiple of a block. Returns the writes.
  Ranges patch(const std::string& later, std::uint64_t bad_offset = UINT64_MAX) {
    EXPECT_TRUE(disk.put("/clone", base::as_bytes(earlier)));
    WatchedClone file(disk.open_file("/clone", io::OpenMode::read_write).value());
    file.bad_offset = bad_offset;
    model::PatchedClone clone(file, later.size());
    const base::ByteSpan bytes = base::as_bytes(later);
    EXPECT_TRUE(clone.add(bytes.first(100)));
    EXPECT_TRUE(clone.add(bytes.subspan(100)));
    EXPECT_EQ(base::as_text(disk.get("/clone").value()), later);
    EXPECT_EQ(clone.has_written(), !file.written.empty());
    return file.written;
  }

  io::SimulatedFileSystem disk;
  const std::string earlier = std::string(8 * k_block + 10, 'e');
};

TEST_F(PatchedClones, OnlyTheBlocksThatDifferAreWritten) {
  EXPECT_EQ(patch(earlier), Ranges());
  std::string later = earlier;
  later[2 * k_block - 1] = later[2 * k_block] = later[5 * k_block + 7] = later.back() = '\0';
  EXPECT_EQ(patch(later),
            (Ranges{{k_block, 2 * k_block}, {5 * k_block, k_block}, {8 * k_block, 10}}));
}

TEST_F(PatchedClones, AnUnreadableCloneIsGivenUp) {
  std::string later = earlier;
  later.replace(3 * k_block, k_block, k_block, '\0');
  EXPECT_EQ(patch(later, 3 * k_block),
            (Ranges{{100, 3 * k_block - 100}, {4 * k_block, 4 * k_block + 10}}));
}

}  // namespace
}  // namespace varve::test
