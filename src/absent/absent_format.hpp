// SPDX-License-Identifier: MIT OR Apache-2.0
// The entry in the registration table for a format that the program lacks.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "model/missing_product.hpp"
#include "varve/salvage.hpp"

namespace varve::absent {

// It recognises the format's stores exactly as the format does, so that they are never taken for
// damaged or missing ones, and no output is written into them. Every other call names the product.
class AbsentFormat final : public Format {
 public:
  using Detect = Confidence (*)(io::FileSystem& files, const std::string& path);

  // `layout` has the missing product, and the format's own members of the section "Layout".
  AbsentFormat(std::string_view name, Detect detector, model::FormatDescriptor layout)
      : name_(name), detect_(detector), layout_(std::move(layout)) {}

  std::string_view name() const override { return name_; }
  std::string_view summary() const override { return {}; }
  std::span<const FilterSpec> filters() const override { return {}; }
  std::span<const OptionSpec> options() const override { return {}; }
  bool has_seq() const override { return false; }
  bool has_time() const override { return false; }
  const model::FormatDescriptor& descriptor() const override { return layout_; }
  Confidence detect(io::FileSystem& files, const std::string& path) const override {
    return detect_(files, path);
  }

  Result<std::unique_ptr<StoreView>> open(io::FileSystem&, const std::string& path,
                                          const OpenOptions&) const override {
    return refuse(path);
  }
  Result<ScanSummary> explain_member(io::FileSystem&, const std::string& path,
                                     const ExplainRequest&, const OpenOptions&, ExplainSink&,
                                     FindingSink&) const override {
    return refuse(path);
  }
  Result<std::unique_ptr<Appender>> open_appender(io::FileSystem&, const std::string& path,
                                                  const WriteRequest&) const override {
    return refuse(path);
  }
  Result<WriteReport> init(io::FileSystem&, const std::string& path,
                           const WriteRequest&) const override {
    return refuse(path);
  }
  Result<WriteReport> seal(io::FileSystem&, const std::string& path,
                           const WriteRequest&) const override {
    return refuse(path);
  }
  Result<WriteReport> recover(io::FileSystem&, const std::string& path,
                              const WriteRequest&) const override {
    return refuse(path);
  }
  Result<WriteReport> compact(io::FileSystem&, const std::string& path,
                              const WriteRequest&) const override {
    return refuse(path);
  }
  Result<WriteReport> backup(io::FileSystem&, const std::string& path, const std::string&,
                             const WriteRequest&) const override {
    return refuse(path);
  }
  Result<SalvageReport> salvage(io::FileSystem&, const std::string& path, const SalvageRequest&,
                                FindingSink&) const override {
    return refuse(path);
  }

 private:
  std::unexpected<Error> refuse(const std::string& path) const {
    return std::unexpected(model::require_built(*this, path).error());
  }

  std::string_view name_;
  Detect detect_;
  model::FormatDescriptor layout_;
};

}  // namespace varve::absent
