// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/salvage_output.hpp"

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>
#include <vector>

#include "base/bytes.hpp"
#include "base/checksum.hpp"
#include "base/reasons.hpp"
#include "base/text_coding.hpp"
#include "engine/long_holes.hpp"
#include "engine/piece.hpp"
#include "engine/salvage_context.hpp"
#include "engine/tree_copy.hpp"
#include "io/join.hpp"
#include "io/publish.hpp"

namespace varve::model {

namespace {

constexpr std::string_view k_store = "store";

}  // namespace

Result<SalvageOutput> SalvageOutput::begin(io::FileSystem& files, io::Environment& environment,
                                           const std::string& target, LostAndFound where) {
  SalvageOutput out;
  const io::SplitPath split = io::split_path(target);
  const bool beside = where == LostAndFound::beside;
  out.where_ = where;
  const std::string above = split.parent == "." || split.parent == "/" ? "" : split.parent;
  const std::string stem = above + (above.empty() && split.parent == "." ? "" : "/") + split.name;
  out.lost_and_found_ = stem + (beside ? "." : "/") + std::string(k_lost_and_found_name);
  VARVE_TRY(io::refuse_existing(files, target));
  if (beside) {
    VARVE_TRY(io::refuse_existing(files, out.lost_and_found_));
  }
  VARVE_ASSIGN(out.staging_, StagingDirectory::create(files, environment, target));
  VARVE_TRY(out.staging().make_directory(k_lost_and_found_name, 0700));
  VARVE_ASSIGN(out.lost_, out.staging().open_directory(k_lost_and_found_name));
  return out;
}

std::string SalvageOutput::store_path() const { return io::join(staging_->path(), k_store); }

Result<std::unique_ptr<io::File>> SalvageOutput::create(const std::string& name) {
  return lost_->open_file(name, io::OpenMode::create_exclusive);
}

Result<void> SalvageOutput::write_text(const std::string& name, const Json& json) {
  std::string text;
  json.write_pretty(text);
  text += '\n';
  VARVE_ASSIGN(const auto file, create(name));
  VARVE_TRY(file->write_at(base::as_bytes(text), 0));
  return file->sync();
}

Result<void> SalvageOutput::save(const ReadAt& read, std::uint64_t offset, std::uint64_t length,
                                 const std::string& name, Json about) {
  std::vector<std::byte> buffer(
      static_cast<std::size_t>(std::min<std::uint64_t>(length, k_piece_bytes)));
  VARVE_ASSIGN(const auto to, create(name));
  base::Sha256Stream hash;
  for (std::uint64_t done = 0; done < length;) {
    const auto piece = std::span(buffer).first(
        static_cast<std::size_t>(std::min<std::uint64_t>(length - done, buffer.size())));
    VARVE_TRY(read(piece, offset + done));
    hash.update(piece);
    VARVE_TRY(to->write_at(piece, done));
    done += piece.size();
  }
  VARVE_TRY(to->sync());
  about.set("sha256", base::to_hex(hash.digest()));
  return write_text(name + ".json", about);
}

Result<void> SalvageOutput::publish(const SalvageReport& report) {
  VARVE_TRY(write_text("salvage.json", to_json(report)));
  VARVE_TRY(lost_->sync());
  if (where_ == LostAndFound::inside) {
    VARVE_ASSIGN(const auto store, staging().open_directory(k_store));
    VARVE_TRY(staging().rename_no_replace(k_lost_and_found_name, *store, k_lost_and_found_name));
    VARVE_TRY(store->sync());
  } else {
    VARVE_TRY(staging_->move_out(k_lost_and_found_name, ".lost+found"));
  }
  return staging_->publish(k_store);
}

ReadAt reader_of(const io::File& file) {
  return [&file](std::span<std::byte> out, std::uint64_t offset) -> Result<void> {
    VARVE_ASSIGN(const std::size_t got, file.read_at(out, offset));
    if (got != out.size()) {
      return fail(ErrorCode::locked, reasons::k_changed,
                  "the file was truncated while it was being read", file.path());
    }
    return {};
  };
}

Result<void> read_all_data(const io::File& file) {
  base::Bytes piece(k_piece_bytes);
  for (std::uint64_t at = 0;;) {
    VARVE_ASSIGN(const auto data, file.next_data(at));
    if (!data) {
      return {};
    }
    VARVE_ASSIGN(const std::size_t count, file.read_at(piece, *data));
    if (count == 0) {
      return {};
    }
    at = *data + count;
  }
}

void allow_sharing(SalvageRequest& request, const std::string& file) {
  change_context(request).shareable.insert(file);
}

bool may_share(const SalvageRequest& request, const std::string& file) {
  return context_of(request).shareable.contains(file);
}

SalvageRange make_range(std::string file, std::uint64_t offset, std::uint64_t length,
                        std::string_view unit, Fate fate, std::string reason) {
  SalvageRange range;
  range.file = std::move(file);
  range.offset = offset;
  range.length = length;
  range.unit = unit;
  range.fate = fate;
  range.reason = std::move(reason);
  return range;
}

Result<void> save_range(SalvageOutput* output, SalvageReport& report, const ReadAt& read,
                        const std::string& stem, SalvageRange range) {
  range.alone = true;
  if (output != nullptr && range.length != 0 && range.unit != k_hole_unit) {
    range.saved_as = stem + ".bin";
    Json about = Json::object()
                     .set("file", range.file)
                     .set("offset", range.offset)
                     .set("length", range.length)
                     .set("unit", range.unit)
                     .set("reason", range.reason);
    if (range.first_seq) about.set("first_seq", *range.first_seq);
    if (range.last_seq) about.set("last_seq", *range.last_seq);
    VARVE_TRY(output->save(read, range.offset, range.length, range.saved_as, std::move(about)));
  }
  report.add(std::move(range));
  return {};
}

Result<void> save_sparse_range(SalvageOutput* output, SalvageReport& report, const io::File& file,
                               const ReadAt& read, const std::string& stem,
                               const SalvageRange& range) {
  VARVE_ASSIGN(const auto parts, split_at_long_holes(file, range));
  for (const SalvageRange& part : parts) {
    VARVE_TRY(save_range(output, report, read, stem + "-at-" + std::to_string(part.offset), part));
  }
  return {};
}

Result<void> LineFile::flush(SalvageOutput& output) {
  if (text_.empty()) {
    return {};
  }
  if (!file_) {
    VARVE_ASSIGN(file_, output.create(name_));
  }
  VARVE_TRY(file_->write_at(base::as_bytes(text_), size_));
  size_ += text_.size();
  text_.clear();
  return {};
}

Result<void> LineFile::finish(SalvageOutput& output) {
  VARVE_TRY(flush(output));
  return file_ ? file_->sync() : Result<void>();
}

namespace {

Result<void> check_loss(const SalvageReport& report, const MaxLoss& most) {
  if (report.absent_unknown && (most.bytes || most.percent.value_or(100) < 100)) {
    return fail(ErrorCode::damaged, "max_loss",
                "the size of the loss is unknown and may be more than --max-loss allows, so "
                "nothing was written",
                report.path);
  }
  const std::uint64_t all = report.all_bytes() + report.absent_bytes;
  const std::uint64_t missing = report.missing_bytes() + report.absent_bytes;
  const bool above = (most.bytes && missing > *most.bytes) ||
                     (most.percent && static_cast<double>(missing) * 100 >
                                          *most.percent * static_cast<double>(all));
  if (!above) {
    return {};
  }
  return fail(ErrorCode::damaged, "max_loss",
              "the new store would lack " + std::to_string(missing) + " of " + std::to_string(all) +
                  " bytes, more than --max-loss allows, so nothing was written",
              report.path);
}

// Copies the other files to the new store or its lost+found, and lists them in the report.
Result<void> carry_over(const OtherFiles& others, const SalvageRequest& request,
                        SalvageOutput* output, SalvageReport& report) {
  std::set<std::string_view> accounted;
  for (const SalvageRange& range : report.ranges) {
    accounted.insert(range.file);
  }
  Omissions omissions{others.survey.left_behind, {}};
  std::optional<TreeCopy> tree;
  if (output != nullptr) {
    tree.emplace(output->staging(), omissions);
  }
  Json::Array copied;
  Json::Array saved;
  for (const TreeSurvey::Item& item : others.survey.items) {
    const std::string& path = item.entry.path;
    if (accounted.contains(path)) {
      continue;
    }
    const bool aside = item.kind == Treatment::aside;
    const std::string to = io::join(
        aside ? std::string(k_lost_and_found_name) + "/files" : std::string(k_store), path);
    if (item.entry.is_directory()) {
      VARVE_TRY(tree ? tree->make_directories(to) : Result<void>());
      continue;
    }
    if (tree) {
      auto source = open_file_below(*others.root, path, io::OpenMode::read);
      VARVE_ASSIGN(const auto file, tree->copy(std::move(source), member_of(item), to));
      if (!file) {
        continue;
      }
    } else if (context_of(request).reads_other_files && item.entry.is_file()) {
      // The overlay notes unreadable sectors. A copy has its own rules for any other failure.
      if (const auto source = open_file_below(*others.root, path, io::OpenMode::read)) {
        std::ignore = read_all_data(**source);
      }
    }
    (aside ? saved : copied).emplace_back(path);
  }
  if (!copied.empty()) {
    report.detail.set("copied_files", std::move(copied));
  }
  if (!saved.empty()) {
    report.detail.set("saved_files", std::move(saved));
  }
  omissions.add_to(report.detail);
  return tree ? tree->sync() : Result<void>();
}

}  // namespace

Result<OtherFiles> OtherFiles::find(const io::Directory& root, const TreeRule& rule) {
  const auto with_lost_and_found = [&](const TreeEntry& entry) {
    return entry.path == k_lost_and_found_name ? Treatment{Treatment::aside} : rule(entry);
  };
  VARVE_ASSIGN(TreeSurvey found, survey_tree(root, with_lost_and_found, Unreadable::leave));
  return OtherFiles{&root, std::move(found)};
}

Result<SalvageReport> salvage_with(io::FileSystem& files, const SalvageRequest& request,
                                   LostAndFound where, const OtherFiles& others,
                                   FindingSink& findings, const SalvagePass& pass) {
  FindingList told_already(0);
  FindingSink* sink = &findings;
  if (request.target.empty() || request.max_loss.bytes || request.max_loss.percent) {
    VARVE_ASSIGN(SalvageReport report, pass(nullptr, *std::exchange(sink, &told_already)));
    VARVE_TRY(check_loss(report, request.max_loss));
    if (request.target.empty()) {
      VARVE_TRY(carry_over(others, request, nullptr, report));
      return report;
    }
  }
  io::Environment& environment =
      request.environment != nullptr ? *request.environment : io::system_environment();
  VARVE_ASSIGN(auto output, SalvageOutput::begin(files, environment, request.target, where));
  VARVE_ASSIGN(SalvageReport report, pass(&output, *sink));
  VARVE_TRY(carry_over(others, request, &output, report));
  report.target = request.target;
  report.lost_and_found = output.lost_and_found();
  VARVE_TRY(output.publish(context_of(request).defers_receipt ? SalvageReport() : report));
  return report;
}

}  // namespace varve::model
