// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/lexicon/lexicon_input.hpp"

#include <algorithm>
#include <cstdint>
#include <map>
#include <utility>

#include "base/format.hpp"
#include "base/mutex.hpp"
#include "io/text/text_file.hpp"
#include "model/option_values.hpp"
#include "model/table_names.hpp"

namespace varve::jss {

namespace {

constexpr const char* k_pin_option = "lexicon-pin";
constexpr unsigned k_max_search_depth = 12;
constexpr std::size_t k_max_searched_entries = 100'000;
constexpr std::size_t k_max_named_folders = 5;

struct LexiconPins {
  base::Mutex mutex;
  std::uint64_t count VARVE_GUARDED_BY(mutex) = 0;
  std::map<std::string, std::weak_ptr<const LexiconInput>> inputs VARVE_GUARDED_BY(mutex);
};

LexiconPins& lexicon_pins() {
  static LexiconPins pins;
  return pins;
}

struct SearchedFolder {
  bool has_other_json = false;       // or a part that the search has left out
  bool has_own_lexicons = false;     // not only in its folders
  std::vector<std::string> folders;  // the largest ones that have only lexicons
};

// It only improves a message, so it skips what it cannot read. `budget` counts entries down.
SearchedFolder search_lexicons(io::FileSystem& files, const std::string& path, unsigned depth,
                               std::size_t& budget) {
  const auto directory = files.open_directory(path);
  auto entries = directory ? (*directory)->list() : std::unexpected(directory.error());
  if (!entries || depth == k_max_search_depth || path.ends_with("/node_modules") ||
      entries->size() > budget) {
    return {true, false, {}};
  }
  budget -= entries->size();
  std::ranges::sort(*entries, {}, &io::DirectoryEntry::name);
  SearchedFolder found;
  for (const io::DirectoryEntry& entry : *entries) {
    const std::string child = path + (path.ends_with('/') ? "" : "/") + entry.name;
    const auto identity = files.identity_of(child);
    if (entry.name.starts_with('.') || !identity) {
      continue;
    }
    if (identity->type == io::FileType::directory) {
      const SearchedFolder below = search_lexicons(files, child, depth + 1, budget);
      found.has_other_json |= below.has_other_json;
      found.folders.insert(found.folders.end(), below.folders.begin(), below.folders.end());
    } else if (child.ends_with(".json")) {
      // A lexicon with a syntax error counts too, or its siblings would be advised without it.
      const auto text = io::read_text_file(files, child, k_max_lexicon_bytes);
      const bool is_lexicon = text && text->contains(R"("lexicon")") && text->contains(R"("defs")");
      (is_lexicon ? found.has_own_lexicons : found.has_other_json) = true;
    }
  }
  const bool leads_to_named_folder = !found.has_own_lexicons && found.folders.size() == 1 &&
                                     found.folders.front().ends_with("/lexicons");
  if (!found.has_other_json && !leads_to_named_folder &&
      (found.has_own_lexicons || !found.folders.empty())) {
    found.folders = {path};
  }
  return found;
}

std::unexpected<Error> with_folder_advice(Error error, const std::string& path) {
  std::size_t budget = k_max_searched_entries;
  SearchedFolder root = search_lexicons(io::posix_file_system(), path, 0, budget);
  if (root.has_other_json && !root.has_own_lexicons && !root.folders.empty()) {
    root.folders.resize(std::min(root.folders.size(), k_max_named_folders));
    error.message +=
        base::format("; if it is not a lexicon, pass only {} the lexicons: {}",
                     root.folders.size() == 1 ? "the folder that has" : "the folders that have",
                     base::join(root.folders, " and "));
  }
  return std::unexpected(std::move(error));
}

Result<std::vector<LexiconPath>> read_lexicon_paths(std::span<const std::string> given,
                                                    std::span<const std::string> excluded) {
  std::vector<LexiconPath> paths;
  for (const std::string& path : given) {
    auto files = read_lexicon_files(io::posix_file_system(), path, excluded);
    if (!files) {
      return with_folder_advice(std::move(files).error(), path);
    }
    paths.push_back(*std::move(files));
  }
  return paths;
}

}  // namespace

Result<std::shared_ptr<const LexiconInput>> read_lexicon_input(
    const model::TypedTables::Options& options) {
  if (const auto pin = options.find(k_pin_option); pin != options.end()) {
    LexiconPins& pins = lexicon_pins();
    const base::MutexLock lock(pins.mutex);
    if (auto pinned = pins.inputs[pin->second].lock()) {
      return pinned;
    }
  }
  LexiconInput input;
  const std::vector<std::string> others = model::option_values(options, model::k_also_valid_option);
  VARVE_ASSIGN(input.current, read_lexicon_paths(model::option_values(options, "lexicon"), others));
  VARVE_ASSIGN(input.also_valid, read_lexicon_paths(others, {}));
  return std::make_shared<const LexiconInput>(std::move(input));
}

Result<std::shared_ptr<const LexiconInput>> pin_lexicons(model::TypedTables::Options& options) {
  VARVE_ASSIGN(const auto input, read_lexicon_input(options));
  return pin_lexicons(options, *input);
}

std::shared_ptr<const LexiconInput> pin_lexicons(model::TypedTables::Options& options,
                                                 LexiconInput input) {
  auto pinned = std::make_shared<const LexiconInput>(std::move(input));
  LexiconPins& pins = lexicon_pins();
  const base::MutexLock lock(pins.mutex);
  std::erase_if(pins.inputs, [](const auto& pin) { return pin.second.expired(); });
  pins.inputs[options[k_pin_option] = std::to_string(++pins.count)] = pinned;
  return pinned;
}

Result<void> parse_lexicon_path(const LexiconPath& given, LexiconDocuments& documents) {
  for (const LexiconFile& file : given.files) {
    if (auto parsed = parse_lexicons(file.text, file.path, documents); !parsed) {
      parsed.error().message += "; correct the file, because its rules would otherwise be missing";
      return with_folder_advice(std::move(parsed).error(), given.path);
    }
  }
  return {};
}

}  // namespace varve::jss
