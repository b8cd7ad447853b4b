// SPDX-License-Identifier: MIT OR Apache-2.0
#include "cli/output_place.hpp"

#include "store/output_place.hpp"

namespace varve::cli {

namespace {

bool writes_a_directory(const Session& session, const std::string& store) {
  if (session.command().name != "salvage") {
    return session.command().name == "backup" || session.command().name == "convert" ||
           session.has("partition-by") || session.arguments().values("table").size() > 1;
  }
  const auto source = session.context().files.identity_of(store);
  return source && source->type == io::FileType::directory;
}

}  // namespace

Result<void> keep_outputs_outside(const Session& session, const std::string& store) {
  const Context& context = session.context();
  for (const std::string& name : split_words(k_output_options)) {
    const std::string output = session.arguments().value(name);
    if (output.ends_with('/') && !context.files.identity_of(output) &&
        !writes_a_directory(session, store)) {
      return usage_error("the output is a file, but this names a directory; add a file name",
                         output);
    }
    if (!output.empty() && output != "-") {
      VARVE_TRY(store::keep_output_outside(context.formats, context.files, store, output));
    }
  }
  return {};
}

Result<void> keep_out_of_stores(const Session& session, const std::string& path) {
  return store::keep_out_of_stores(session.context().formats, session.context().files, path);
}

}  // namespace varve::cli
