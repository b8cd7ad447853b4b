// SPDX-License-Identifier: MIT OR Apache-2.0
// Memory set aside so that `append` can save its pending records when the rest runs out.
#pragma once

#include <cstddef>
#include <new>

namespace varve::cli {

// While one exists, the first allocation that fails frees the reserve and is retried. The reserve
// is never touched, so it costs address space only. At most one may exist at a time.
class MemoryReserve {
 public:
  MemoryReserve();
  ~MemoryReserve();
  MemoryReserve(const MemoryReserve&) = delete;
  MemoryReserve& operator=(const MemoryReserve&) = delete;

  // Whether the reserve is in place and large enough to process a document of that size.
  bool covers(std::size_t document_bytes) const;
  // Sets memory aside again if the reserve was used; less of it each time.
  void renew();

 private:
  std::new_handler previous_;
  std::size_t bytes_;
};

}  // namespace varve::cli
