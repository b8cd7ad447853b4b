// SPDX-License-Identifier: MIT OR Apache-2.0
// Each allocation of an operation fails in turn: alone, and together with all later ones.
#include "tests/process/failing_allocations.hpp"
#include "tests/process/writers.hpp"
#include "tests/store/probe_stores.hpp"

namespace varve::test {
namespace {

// Calls `trial(successes, lasting)` until it gets through without a failed allocation. A small run,
// and a lasting failure late in a long operation, take ever longer strides.
void for_each_failure(const std::function<void(std::int64_t, bool)>& trial) {
  if (!FailingAllocations::available()) {
    GTEST_SKIP() << "operator new cannot be replaced in this build";
  }
  for (const bool lasting : {false, true}) {
    std::int64_t successes = 0;
    const std::int64_t growth = small_run() ? 3 : lasting ? 100 : INT64_MAX;
    for (;; successes += 1 + successes / growth) {
      SCOPED_TRACE("allocation " + std::to_string(successes) + (lasting ? " and later" : ""));
      trial(successes, lasting);
      if (::testing::Test::HasFailure() || !FailingAllocations::struck()) {
        break;
      }
    }
    EXPECT_TRUE(successes > 0 || ::testing::Test::HasFailure()) << "nothing was allocated";
  }
}

template <class Call>
bool succeeds(Call call) {
  try {
    return call().has_value();
  } catch (const std::bad_alloc&) {
    return false;
  }
}

// Thousands of stores are synced, which is free in a file system in memory.
ScratchDirectory scratch_in_memory() {
  if (::access("/dev/shm", W_OK) == 0) {
    ::setenv("TMPDIR", "/dev/shm", 0);
  }
  return {};
}

class WriterWithoutMemory : public ::testing::TestWithParam<WriterKind> {
 protected:
  // `operation` gets a writer with record 0, and returns whether record 1 was acknowledged.
  void survives(const std::function<bool(std::unique_ptr<AnyWriter>&)>& operation) {
    for_each_failure([&](std::int64_t successes, bool lasting) {
      fs::remove_all(path);
      ASSERT_TRUE(kind.create(path));  // a copy would fill the holes of an arena's segment
      auto writer = kind.open(path).value();
      ASSERT_TRUE(writer->add(0));
      bool acknowledged = false;
      {
        const FailingAllocations failing(successes, lasting);
        acknowledged = operation(writer);
      }
      RecordNumbers expected{0};
      if (writer && writer->is_open()) {
        const auto added = writer->add(2);
        if (added) {
          expected.insert(2);
        } else {
          EXPECT_EQ(added.error().code, ErrorCode::poisoned) << added.error().text();
        }
        std::ignore = writer->close();
      }
      ASSERT_EQ(reason_of(kind.open(path)), "(success)");
      RecordNumbers found = kind.stored(path);
      EXPECT_TRUE(found.erase(1) == 1 || !acknowledged);
      EXPECT_EQ(found, expected);
      EXPECT_EQ(verdict_of_store(path), Verdict::clean);
    });
  }

  const WriterKind& kind = GetParam();
  ScratchDirectory scratch = scratch_in_memory();
  const std::string path = scratch / "store";
};

TEST_P(WriterWithoutMemory, Adding) {
  survives([](auto& writer) { return succeeds([&] { return writer->add(1); }); });
}

TEST_P(WriterWithoutMemory, UpkeepAndClosing) {
  survives([](auto& writer) {
    succeeds([&] { return writer->upkeep(); });
    const bool acknowledged = succeeds([&] { return writer->add(1); });
    if (!FailingAllocations::struck()) {
      succeeds([&] { return writer->close(); });
      writer.reset();
    }
    return acknowledged;
  });
}

INSTANTIATE_TEST_SUITE_P(All, WriterWithoutMemory, ::testing::ValuesIn(writer_kinds()),
                         [](const auto& tested) { return tested.param.name; });

class ViewWithoutMemory : public ::testing::TestWithParam<std::string> {};

TEST_P(ViewWithoutMemory, NeverReportsDamageOrLosesARow) {
  const ScratchDirectory scratch;
  const std::string path = scratch / "store";
  const Format& format = *find_format(GetParam());
  make_probe_store(format, io::posix_file_system(), path);
  const Face face = format.probe_record(0, "0")->face;
  const std::string rows = rendered_rows(*open_store(path).value(), face).value();
  for_each_failure([&](std::int64_t successes, bool lasting) {
    const auto view = open_store(path).value();
    VerifyRequest request;
    request.threads = 2;
    FindingList findings;
    std::optional<Result<std::string>> read;
    try {
      const FailingAllocations failing(successes, lasting);
      read = rendered_rows(*view, face, 2);
      std::ignore = view->verify(request, findings);
    } catch (const std::bad_alloc&) {
      EXPECT_TRUE(FailingAllocations::struck());
    }
    EXPECT_EQ(findings.errors(), 0U);
    EXPECT_EQ(read.value_or(rows).value_or("an error"), rows);
    EXPECT_EQ(rendered_rows(*view, face).value_or("an error"), rows);
  });
}

INSTANTIATE_TEST_SUITE_P(All, ViewWithoutMemory, ::testing::ValuesIn(k_format_names),
                         [](const auto& tested) { return tested.param; });

}  // namespace
}  // namespace varve::test
