// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/backup/catalogue_check.hpp"

#include <simdjson.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "base/bytes.hpp"
#include "base/checksum.hpp"
#include "base/json/json_parsed.hpp"
#include "base/reasons.hpp"
#include "base/text_coding.hpp"
#include "engine/backup/backed_up_store.hpp"
#include "engine/backup/copy_catalogue.hpp"
#include "engine/backup/hashing_files.hpp"
#include "engine/replace/event_journal.hpp"
#include "engine/replace/legacy_notes.hpp"
#include "engine/tree_copy.hpp"
#include "io/join.hpp"

namespace varve::model {

namespace {

using CatalogueValue = simdjson::simdjson_result<simdjson::ondemand::value>;

constexpr const char* k_catalogue_missing = "catalogue-missing";
constexpr const char* k_catalogue_invalid = "catalogue-invalid";
constexpr std::uint64_t k_max_catalogue_bytes = std::uint64_t{256} << 20;

std::optional<simdjson::padded_string> catalogue_bytes(io::FileSystem& files,
                                                       const std::string& directory) {
  const auto file =
      files.open_file(io::join(directory, k_backup_catalogue_name), io::OpenMode::read);
  if (!file) {
    return std::nullopt;
  }
  const auto identity = (*file)->identity();
  if (!identity || identity->size_bytes > k_max_catalogue_bytes) {
    return std::nullopt;
  }
  simdjson::padded_string text(static_cast<std::size_t>(identity->size_bytes));
  const auto got = (*file)->read_at(
      {reinterpret_cast<std::byte*>(base::allocated(text.data())), text.size()}, 0);
  if (!got || *got != text.size()) {
    return std::nullopt;
  }
  return text;
}

// A string, or {"$bytes": BASE64} for a name that is not UTF-8. Empty for anything else.
std::string catalogue_string(CatalogueValue value) {
  std::string_view text;
  simdjson::ondemand::json_type type{};
  if (value.type().get(type) != simdjson::SUCCESS) {
    return {};
  }
  if (type == simdjson::ondemand::json_type::string) {
    return value.get_string().get(text) == simdjson::SUCCESS ? std::string(text) : std::string();
  }
  if (value["$bytes"].get_string().get(text) != simdjson::SUCCESS) {
    return {};
  }
  return std::string(base::as_text(base::from_base64(text).value_or(base::Bytes())));
}

// Whether no component is empty, "." or "..".
bool leads_downwards(const std::string& path) {
  const std::string framed = '/' + path + '/';
  return !framed.contains("//") && !framed.contains("/./") && !framed.contains("/../") &&
         !framed.contains('\0');
}

// False unless `list` is an array of objects, and `read` returns true for each.
template <class Read>
bool read_objects(CatalogueValue list, Read read) {
  simdjson::ondemand::array entries;
  if (list.get_array().get(entries) != simdjson::SUCCESS) {
    return false;
  }
  for (CatalogueValue element : entries) {
    simdjson::ondemand::object entry;
    if (element.get_object().get(entry) != simdjson::SUCCESS || !read(entry)) {
      return false;
    }
  }
  return true;
}

bool read_listed_files(CatalogueValue list, Catalogue& out) {
  return read_objects(list, [&out](simdjson::ondemand::object& entry) {
    ListedFile file;
    const std::string path = catalogue_string(entry["path"]);
    if (!leads_downwards(path) || !(path + '/').starts_with(out.store + '/') ||
        entry["bytes"].get_uint64().get(file.bytes) != simdjson::SUCCESS) {
      return false;
    }
    file.path = path.substr(std::min(path.size(), out.store.size() + 1));
    file.sha256 = catalogue_string(entry["sha256"]);
    if (file.sha256.size() != 64) {
      return false;
    }
    file.mark = catalogue_string(entry["mark"]);
    file.stamp = catalogue_string(entry["stamp"]);
    const auto read_optional = [&entry](const char* key, auto& to) {
      const auto outcome = entry[key].get(to);
      return outcome == simdjson::SUCCESS || outcome == simdjson::NO_SUCH_FIELD;
    };
    file.copied_us = out.created_us;
    if (!read_optional("hole_bytes", file.hole_bytes) || file.hole_bytes > UINT32_MAX ||
        !read_optional("copied_us", file.copied_us) ||
        !read_optional("before_compaction", file.before_compaction)) {
      return false;
    }
    out.files.push_back(std::move(file));
    return true;
  });
}

// Notes in `access` if the catalogue has a list that cannot be decoded.
std::optional<io::Permissions> listed_permissions(CatalogueValue value, io::Access& access) {
  if (value.error() == simdjson::NO_SUCH_FIELD) {
    return std::nullopt;
  }
  const base::Bytes attribute = base::from_hex(catalogue_string(value)).value_or(base::Bytes());
  auto list = io::Permissions::of_attribute(base::as_text(attribute));
  access.lacks_list = access.lacks_list || !list;
  return list;
}

void read_access(CatalogueValue list, Catalogue& out) {
  read_objects(list, [&out](simdjson::ondemand::object& entry) {
    const auto read = [&entry](const char* key, std::uint32_t& to) {
      std::uint64_t value = 0;
      const bool valid =
          entry[key].get_uint64().get(value) == simdjson::SUCCESS && value < UINT32_MAX;
      to = static_cast<std::uint32_t>(value);
      return valid;
    };
    const std::string path = catalogue_string(entry["entry"]);
    io::Access access;
    std::uint32_t mode = 0;
    if (!read("user", access.user) || !read("group", access.group) || !read("mode", mode)) {
      return false;
    }
    access.permissions =
        listed_permissions(entry["acl"], access).value_or(io::Permissions::of_mode(mode));
    access.special_bits = mode & io::k_special_mode_bits;
    access.defaults = listed_permissions(entry["default_acl"], access);
    out.access.emplace(path, access);
    return true;
  });
}

// The store's own comes first, and then those of its tenants.
void read_histories(CatalogueValue list, StoreHistory& out) {
  read_objects(list, [&out](simdjson::ondemand::object& entry) {
    const std::string path = catalogue_string(entry["entry"]);
    StoreHistory& history = path.empty() ? out : out.tenants.emplace_back();
    history.entry = path;
    history.is_partial = entry["birth"].get_uint64().get(history.birth) != simdjson::SUCCESS;
    history.events = parse_journal(catalogue_string(entry["journal"])).events;
    return true;
  });
}

Result<std::unique_ptr<io::File>> open_listed(io::FileSystem& files, const std::string& store,
                                              const ListedFile& listed) {
  if (listed.path.empty()) {
    return files.open_file(store, io::OpenMode::read);
  }
  VARVE_ASSIGN(const auto root, files.open_directory(store));
  return open_file_below(*root, listed.path, io::OpenMode::read);
}

Result<std::optional<Difference>> compare_listed(io::FileSystem& files, const std::string& store,
                                                 const ListedFile& listed, bool quick) {
  const auto file = open_listed(files, store, listed);
  if (!file) {
    const int number = file.error().system_errno;
    if (number == ENOENT || number == ENOTDIR || number == ELOOP ||
        file.error().reason == reasons::k_file_type) {
      return Difference{listed, Difference::missing};
    }
    return std::unexpected(file.error());
  }
  VARVE_ASSIGN(const io::FileIdentity identity, (*file)->identity());
  const std::uint64_t bytes = identity.size_bytes;
  if (bytes < listed.bytes) {
    return Difference{listed, Difference::shorter, bytes};
  }
  if (!quick) {
    VARVE_ASSIGN(const std::string sha256, sha256_after_reading(**file, listed.bytes));
    if (sha256 != listed.sha256) {
      return Difference{listed, Difference::rewritten, bytes};
    }
  }
  if (bytes > listed.bytes) {
    return Difference{listed, Difference::extended, bytes};
  }
  return std::nullopt;
}

Finding difference_finding(const Difference& difference) {
  Finding finding;
  finding.file = difference.listed.path;
  finding.unit = "file";
  const bool missing = difference.kind == Difference::missing;
  if (difference.by_writer) {
    finding.severity = Severity::note;
    finding.verdict = Verdict::clean;
    finding.code = "catalogue-outdated";
    finding.message =
        std::string("the store appears to have been written to since the backup, which ") +
        (missing ? "removed" : "changed") + " this file";
    return finding;
  }
  finding.code = missing ? k_catalogue_missing : "catalogue-mismatch";
  if (!missing && difference.bytes != difference.listed.bytes) {
    finding.expected = Number::decimal(difference.listed.bytes);
    finding.actual = Number::decimal(difference.bytes);
  }
  finding.message = catalogue_fault(finding) +
                    "; use another backup, or remove backup.json if the change was intended";
  return finding;
}

std::optional<std::string> store_named_in(simdjson::ondemand::document& document) {
  if (catalogue_string(document["schema"]) != "varve.backup/1") {
    return std::nullopt;
  }
  std::string store = catalogue_string(document["store"]);
  if (!leads_downwards(store) || store.contains('/')) {
    return std::nullopt;
  }
  return store;
}

}  // namespace

std::string catalogue_fault(const Finding& finding) {
  if (finding.code == k_catalogue_invalid) {
    return "the list of files in backup.json is malformed";
  }
  if (finding.code == k_catalogue_missing) {
    return "backup.json lists this file, but it is missing";
  }
  return finding.expected.present() ? "the file's length does not match backup.json"
                                    : "the file's SHA-256 does not match backup.json";
}

std::optional<std::string> backed_up_store(io::FileSystem& files, const std::string& directory) {
  const auto text = catalogue_bytes(files, directory);
  simdjson::ondemand::parser parser;
  simdjson::ondemand::document document;
  if (!text || base::parsed(parser.iterate(*text).get(document)) != simdjson::SUCCESS) {
    return std::nullopt;
  }
  return store_named_in(document);
}

std::optional<Catalogue> read_catalogue(io::FileSystem& files, const std::string& directory) {
  const auto text = catalogue_bytes(files, directory);
  simdjson::ondemand::parser parser;
  simdjson::ondemand::document document;
  // Not rewind(): a syntax error abandons the document, and rewinding it then crashes.
  const auto restart = [&] {
    return base::parsed(parser.iterate(*text).get(document)) == simdjson::SUCCESS;
  };
  const auto store = text && restart() ? store_named_in(document) : std::nullopt;
  if (!store) {
    return std::nullopt;
  }
  Catalogue out;
  out.store = *store;
  if (restart()) {
    out.format = catalogue_string(document["format"]);
  }
  if (restart() && document["created_us"].get_uint64().get(out.created_us) != simdjson::SUCCESS) {
    out.created_us = 0;
  }
  out.valid = restart() && read_listed_files(document["files"], out);
  if (std::uint64_t epoch = 0;
      out.valid && document["detail"]["epoch"].get_uint64().get(epoch) == simdjson::SUCCESS) {
    out.epoch = epoch;
  }
  if (out.valid && restart()) {
    out.origin = catalogue_string(document["origin"]);
  }
  if (out.valid && restart()) {
    read_access(document["access"], out);
  }
  if (std::uint64_t earlier = 0;
      out.valid && restart() &&
      document["continues"].get_uint64_in_string().get(earlier) == simdjson::SUCCESS) {
    out.continues = earlier;
  }
  if (!restart() || document["origin_seen_us"].get_uint64().get(out.seen_us) != simdjson::SUCCESS) {
    out.seen_us = out.created_us;
  }
  StoreHistory& history = out.history;
  history = {.backup = base::xxh3_64(base::as_bytes(std::string_view(*text))),
             .backup_us = static_cast<std::int64_t>(out.created_us),
             .is_partial = true};
  if (out.valid && restart()) {
    read_histories(document["history"], history);
  }
  if (std::uint64_t birth = 0;
      out.valid && restart() &&
      document["origin_birth"].get_uint64().get(birth) == simdjson::SUCCESS) {
    history.birth = birth;
    if (history.is_partial) {
      const std::string lossy_time = catalogue_string(document["origin_last_repair"]);
      history.events = events_of_marks(birth, lossy_time,
                                       catalogue_string(document["origin_last_lossless_repair"]));
    }
  }
  return out;
}

Result<std::vector<Finding>> check_catalogue(io::FileSystem& files, const std::string& path,
                                             const Catalogue& catalogue, bool quick,
                                             ExplainDifferences explain) {
  std::vector<Finding> findings;
  if (!catalogue.valid) {
    Finding& finding = findings.emplace_back();
    finding.code = k_catalogue_invalid;
    finding.unit = "file";
    finding.message =
        catalogue_fault(finding) + "; check the backup with `sha256sum -c SHA256SUMS`";
    return findings;
  }
  ChangedBackup backup{files, path, catalogue, {}};
  for (const ListedFile& listed : catalogue.files) {
    VARVE_ASSIGN(auto difference, compare_listed(files, path, listed, quick));
    if (difference) {
      backup.differences.push_back(*std::move(difference));
    }
  }
  if (!backup.differences.empty() && explain != nullptr) {
    VARVE_TRY(explain(backup));
  }
  for (const Difference& difference : backup.differences) {
    findings.push_back(difference_finding(difference));
  }
  return findings;
}

}  // namespace varve::model
