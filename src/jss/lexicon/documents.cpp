// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/lexicon/documents.hpp"

#include <simdjson.h>

#include <algorithm>
#include <utility>

#include "base/json/json_parsed.hpp"
#include "base/json/json_path.hpp"
#include "io/text/text_file.hpp"
#include "jss/lexicon/json_parts.hpp"
#include "jss/payload/identifiers.hpp"

namespace varve::jss {

namespace {

constexpr unsigned k_max_directory_depth = 16;

Result<void> add_document(const NoteValue& document, const std::string& path,
                          LexiconDocuments& documents) {
  std::string id = document["id"].text();
  if (!is_nsid(id)) {
    return bad_lexicon("not a lexicon: \"id\" is missing or not an NSID", path);
  }
  documents.push_back({std::move(id), json_of(document), path,
                       document["defs"]["main"]["type"].text() == "record"});
  return {};
}

// `depth` counts directories, so that a loop of links ends.
Result<void> read_below(io::FileSystem& files, const std::string& path, unsigned depth,
                        std::vector<LexiconFile>& found) {
  const auto identity = files.identity_of(path);
  if (identity && identity->type == io::FileType::directory) {
    if (depth == k_max_directory_depth) {
      return bad_lexicon("directories are nested too deeply", path);
    }
    VARVE_ASSIGN(const auto directory, files.open_directory(path));
    VARVE_ASSIGN(auto entries, directory->list());
    std::ranges::sort(entries, {}, &io::DirectoryEntry::name);
    for (const io::DirectoryEntry& entry : entries) {
      if (!entry.name.starts_with('.')) {
        VARVE_TRY(read_below(files, path + "/" + entry.name, depth + 1, found));
      }
    }
    return {};
  }
  if (depth != 0 && !path.ends_with(".json")) {
    return {};
  }
  VARVE_ASSIGN(std::string text, io::read_text_file(files, path, k_max_lexicon_bytes));
  found.push_back({path, std::move(text)});
  return {};
}

}  // namespace

std::unexpected<Error> bad_lexicon(std::string why, const std::string& path) {
  return fail(ErrorCode::invalid_argument, "lexicon", std::move(why), path);
}

Result<void> parse_lexicons(std::string_view json, const std::string& path,
                            LexiconDocuments& documents) {
  simdjson::dom::parser parser;
  const simdjson::padded_string padded = base::padded_json(json);
  const NoteValue::Element parsed = parser.parse(padded);
  if (const auto error = base::parsed(parsed.error()); error != simdjson::SUCCESS) {
    return bad_lexicon(
        "not JSON: " + base::place_of_syntax_error(json) + ": " + simdjson::error_message(error),
        path);
  }
  const NoteValue root(parsed);
  for (const NoteValue& document : root.is_array() ? root.items() : std::vector{root}) {
    VARVE_TRY(add_document(document, path, documents));
  }
  return {};
}

Result<std::vector<LexiconFile>> read_lexicon_files(io::FileSystem& files,
                                                    const std::string& path) {
  std::vector<LexiconFile> found;
  VARVE_TRY(read_below(files, path, 0, found));
  return found;
}

}  // namespace varve::jss
