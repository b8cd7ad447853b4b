// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/backup/backup_directory.hpp"

#include <algorithm>
#include <utility>

#include "engine/backup/catalogue_check.hpp"
#include "engine/forwarding_view.hpp"
#include "io/join.hpp"
#include "model/descriptor.hpp"

namespace varve::store {

namespace {

struct BackupPlace {
  std::string store_path;
  std::string prefix;  // from the path that was opened to `store_path`, for findings
  model::Catalogue catalogue;
};

std::optional<BackupPlace> backup_around(io::FileSystem& files, const std::string& path) {
  const io::SplitPath split = io::split_path(path);
  auto catalogue = model::read_catalogue(files, split.parent);
  if (catalogue && catalogue->store == split.name) {
    return BackupPlace{path, "", *std::move(catalogue)};
  }
  // A format claims the backup directory itself if the copy is named like a part of its stores.
  catalogue = model::read_catalogue(files, path);
  if (catalogue && files.identity_of(io::join(path, catalogue->store))) {
    return BackupPlace{io::join(path, catalogue->store), catalogue->store, *catalogue};
  }
  return std::nullopt;
}

class BackupView final : public model::ForwardingView {
 public:
  BackupView(std::unique_ptr<StoreView> store, io::FileSystem& files, BackupPlace place,
             model::ExplainDifferences rule)
      : ForwardingView(std::move(store)),
        files_(files.anchored()),
        place_(std::move(place)),
        rule_(rule) {}

  Result<VerifyReport> verify(const VerifyRequest& request, FindingSink& findings) override {
    VARVE_ASSIGN(VerifyReport report, inner().verify(request, findings));
    VARVE_ASSIGN(auto found, model::check_catalogue(files_, place_.store_path, place_.catalogue,
                                                    request.quick, rule_));
    for (Finding& finding : found) {
      if (!place_.prefix.empty()) {
        finding.file = place_.prefix + (finding.file.empty() ? "" : "/") + finding.file;
      }
      report.verdict = worse(report.verdict, finding.verdict);
      for (SegmentVerdict& segment : report.segments) {
        if (segment.name == finding.file) {
          segment.verdict = worse(segment.verdict, finding.verdict);
        }
      }
      findings.add(std::move(finding));
    }
    return report;
  }

 private:
  io::FileSystem& files_;
  BackupPlace place_;
  model::ExplainDifferences rule_;
};

}  // namespace

Result<model::Catalogue> read_valid_catalogue(io::FileSystem& files, const std::string& place) {
  auto catalogue = model::read_catalogue(files, place);
  if (!catalogue || !catalogue->valid) {
    return fail(ErrorCode::damaged, "catalogue-invalid", "a catalogue cannot be read", place);
  }
  return *std::move(catalogue);
}

Result<bool> has_rotted(const Format& format, io::FileSystem& files, const std::string& place) {
  VARVE_ASSIGN(const model::Catalogue catalogue, read_valid_catalogue(files, place));
  VARVE_ASSIGN(const auto differences,
               model::check_catalogue(files, io::join(place, catalogue.store), catalogue, false,
                                      format.descriptor().explain_backup_differences));
  return std::ranges::count(differences, Severity::error, &Finding::severity) != 0;
}

std::string store_id_of(const Format& format, io::FileSystem& files, const std::string& path) {
  const auto view = format.open(files, path, {});
  const auto info = view ? (*view)->info() : std::unexpected(view.error());
  return info ? info->store_id : std::string();
}

Result<std::unique_ptr<StoreView>> open_view(const Format& format, io::FileSystem& files,
                                             const std::string& path, const OpenOptions& options) {
  if (const auto open_table = format.descriptor().typed_tables.open;
      open_table != nullptr && options.options.contains(model::k_table_option)) {
    OpenOptions whole = options;
    whole.options.erase(model::k_table_option);
    VARVE_ASSIGN(auto store, open_view(format, files, path, whole));
    return open_table(std::move(store), options);
  }
  VARVE_ASSIGN(auto view, format.open(files, path, options));
  auto place = backup_around(files, path);
  if (!place) {
    return view;
  }
  return std::make_unique<BackupView>(std::move(view), files, *std::move(place),
                                      format.descriptor().explain_backup_differences);
}

}  // namespace varve::store
