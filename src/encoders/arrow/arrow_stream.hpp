// SPDX-License-Identifier: MIT OR Apache-2.0
// The general form of varve::export_arrow_stream, for bindings.
#pragma once

#include <functional>
#include <memory>

#include "encoders/arrow/arrow_layout.hpp"
#include "store/complete_scan.hpp"
#include "varve/arrow.hpp"

namespace varve::output {

struct ArrowStreamOptions {
  ArrowText text = ArrowText::dictionaries;
  bool schema_only = false;  // the stream has no rows, and the store is not scanned
  // Called in get_next, after the findings that precede a batch or the end have been delivered. An
  // error ends the stream.
  std::function<Result<void>()> after_findings = {};
  // Polled during get_next, as by base::InterruptScope. True ends the stream with EINTR.
  std::function<bool()> interrupted = {};
  // For the error of an incomplete answer.
  std::string path = {};
  store::OptionNames option_names = store::k_library_option_names;
};

Result<void> make_arrow_stream(std::shared_ptr<StoreView> view, ScanRequest request,
                               std::shared_ptr<FindingSink> findings, ArrowStreamOptions options,
                               ArrowArrayStream* out);

}  // namespace varve::output
