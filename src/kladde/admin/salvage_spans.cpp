// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/admin/salvage_spans.hpp"

#include <algorithm>
#include <memory>
#include <utility>

#include "engine/salvage_output.hpp"
#include "engine/tree_copy.hpp"
#include "kladde/commands/append.hpp"
#include "kladde/commands/view.hpp"
#include "kladde/state/span_world.hpp"
#include "model/consequences.hpp"
#include "model/effect.hpp"

namespace varve::kladde {

Result<SalvageReport> salvage_span_file(io::FileSystem& files, const std::string& path,
                                        const SalvageRequest& request, Verdict verdict,
                                        FindingSink& findings) {
  if (verdict == Verdict::damaged) {
    return fail(ErrorCode::damaged, word::needs_backup,
                "a damaged file of the span revision can be repaired only from a backup", path);
  }
  if (request.options.contains("world")) {
    return fail(ErrorCode::unsupported, word::revision,
                "a file of the span revision is salvaged only as a whole; omit --world", path);
  }
  VARVE_ASSIGN(const std::shared_ptr<const io::File> file,
               files.open_file(path, io::OpenMode::read));
  VARVE_ASSIGN(const io::FileIdentity identity, file->identity());
  LoadRequest load;
  load.max_memory_bytes = request.max_memory_bytes;
  SpanWorld world;
  VARVE_TRY(load_span_world(*file, load, {}, world));
  model::CopyMember copy{.path = {}, .length = identity.size_bytes, .content = {}, .identity = {}};
  // A journal ends where its page continues with zeros.
  copy.blank_begin = world.torn_at.value_or(copy.length);
  copy.blank_end = std::min((copy.blank_begin / k_page_bytes + 1) * k_page_bytes, copy.length);
  const auto pass = [&](model::SalvageOutput* output, FindingSink&) -> Result<SalvageReport> {
    SalvageReport report;
    report.path = path;
    report.format = "kladde";
    report.verdict = verdict;
    SalvageRange kept = model::make_range({}, 0, copy.blank_begin, "pages");
    kept.records = world.records;
    report.add(std::move(kept));
    if (world.torn_at) {
      ++report.unknown_records;
      VARVE_TRY(model::save_range(
          output, report, model::reader_of(*file), "journal-end",
          model::make_range({}, copy.blank_begin, copy.blank_end - copy.blank_begin, "journal end",
                            Fate::lost, word::torn_tail)));
      model::add_consequence(
          report, model::consequence_of("changes_undone", model::Bound::at_least, 0,
                                        "an unknown number of the latest changes may be lost"));
    }
    if (copy.blank_end < copy.length) {
      report.add(model::make_range({}, copy.blank_end, copy.length - copy.blank_end, "pages"));
    }
    if (output != nullptr) {
      model::Omissions omissions;
      VARVE_TRY(model::TreeCopy(output->staging(), omissions)
                    .copy(file, copy, io::split_path(output->store_path()).name));
      VARVE_ASSIGN(const auto governing, governing_epoch(*file));
      if (governing != world.header.value_or(Header()).epoch) {
        return changed_while_read(*file, 0);
      }
    }
    return report;
  };
  return model::salvage_with(files, request, model::LostAndFound::beside, {}, findings, pass);
}

}  // namespace varve::kladde
