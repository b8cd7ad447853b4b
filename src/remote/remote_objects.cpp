// SPDX-License-Identifier: MIT OR Apache-2.0
#include "remote/remote_objects.hpp"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <utility>

#include "base/whole_number.hpp"
#include "remote/bucket_route.hpp"
#include "remote/remote_xml.hpp"

namespace varve::serve {

namespace {

constexpr std::uint64_t k_max_listing_page_bytes = std::uint64_t{16} << 20;
constexpr std::size_t k_max_objects = std::size_t{1} << 20;
constexpr std::size_t k_max_listing_pages = std::size_t{1} << 16;
// Opening a store lists its directory several times in a row.
constexpr std::chrono::seconds k_listing_lifetime{2};

// Gives files identities that change whenever the server is seen to have another version.
class ObjectSource : public RemoteSource {
 public:
  io::FileIdentity identify(const std::string& name, const RangeAnswer& start) override {
    return note(name, start.generation);
  }

 protected:
  using RemoteSource::RemoteSource;

  // An empty ETag stands for an unknown one.
  io::FileIdentity note(const std::string& name, const Generation& now) {
    const std::lock_guard lock(versions_mutex_);
    auto& [known, version] = versions_.try_emplace(name, now, 0).first->second;
    if (known.size_bytes != now.size_bytes ||
        (!known.etag.empty() && !now.etag.empty() && known.etag != now.etag)) {
      known = now;
      ++version;
    } else if (known.etag.empty()) {
      known.etag = now.etag;
    }
    return remote_file_identity(std::hash<std::string>()(name) + version, now.size_bytes, version);
  }

  std::string validator(const RemoteAnswer& answer) const override {
    const std::string etag = answer.strong_etag();
    // Some gateways send an empty tag for an object whose hash they do not know.
    return etag.empty() || etag == "\"\"" ? answer.text_of("Last-Modified") : etag;
  }

 private:
  std::mutex versions_mutex_;
  std::map<std::string, std::pair<Generation, std::uint64_t>> versions_;
};

class PlainFile final : public ObjectSource {
 public:
  PlainFile(std::string shown, std::string target, std::unique_ptr<HttpClient> client)
      : ObjectSource(std::move(shown), std::move(client)), target_(std::move(target)) {}

  Result<bool> is_directory(const std::string&) override { return false; }
  bool may_be_file(const std::string& name) override { return name.empty(); }
  Result<std::vector<io::DirectoryEntry>> entries(const std::string&) override {
    return fail_errno(ENOTDIR, "list", url());
  }

 private:
  RemoteRequest file_request(const std::string&) const override {
    RemoteRequest request;
    request.target = target_;
    request.is_secret = target_.contains('?');
    return request;
  }

  std::string target_;
};

// Keys are paths, and a directory exists if a key begins with its name and a slash.
class Bucket final : public ObjectSource {
 public:
  Bucket(std::string shown, std::string base_path, std::unique_ptr<HttpClient> client)
      : ObjectSource(std::move(shown), std::move(client)), base_path_(std::move(base_path)) {}

  Result<bool> is_directory(const std::string& name) override {
    if (const auto type = listed_type(name)) {
      return *type == io::FileType::directory;
    }
    // Only one page: the parent of a store may hold any number of other objects.
    VARVE_ASSIGN(const auto listing, list(name, false));
    return name.empty() || listing->exists;
  }

  bool may_be_file(const std::string& name) override {
    return !name.empty() &&
           listed_type(name).value_or(io::FileType::regular) == io::FileType::regular;
  }

  Result<std::vector<io::DirectoryEntry>> entries(const std::string& directory) override {
    VARVE_ASSIGN(const auto listing, list(directory, true));
    std::vector<io::DirectoryEntry> out;
    out.reserve(listing->entries.size());
    for (const auto& [name, identity] : listing->entries) {
      out.push_back({name, identity});
    }
    return out;
  }

  void forget() override {
    const std::lock_guard lock(mutex_);
    listings_.clear();
  }

 private:
  struct Listing {
    std::map<std::string, io::FileIdentity> entries;
    bool exists = false;
    std::chrono::steady_clock::time_point time;
  };

  RemoteRequest file_request(const std::string& name) const override {
    RemoteRequest request;
    request.target = base_path_ + "/";
    for (const char c : name) {
      request.target += c == '/' ? "/" : encode_in_query({&c, 1});
    }
    return request;
  }

  std::shared_ptr<const Listing> cached(const std::string& directory) {
    const std::lock_guard lock(mutex_);
    const auto found = listings_.find(directory);
    return found == listings_.end() ? nullptr : found->second;
  }

  // What the last listing of its parent says of a name; FileType::other if it was absent.
  std::optional<io::FileType> listed_type(const std::string& name) {
    const std::size_t slash = name.rfind('/');
    const auto parent =
        name.empty() ? nullptr : cached(name.substr(0, slash == name.npos ? 0 : slash));
    if (parent == nullptr) {
      return std::nullopt;
    }
    const auto entry = parent->entries.find(name.substr(slash + 1));
    return entry == parent->entries.end() ? io::FileType::other : entry->second.type;
  }

  Result<ObjectPage> page(const std::string& prefix, const std::string& token) {
    RemoteRequest request;
    request.target = (base_path_.empty() ? "/" : base_path_) + "?" +
                     (token.empty() ? "" : "continuation-token=" + encode_in_query(token) + "&") +
                     "delimiter=%2F&list-type=2&prefix=" + encode_in_query(prefix);
    request.max_bytes = k_max_listing_page_bytes;
    request.if_denied = "the key must be allowed to list this prefix (s3:ListBucket)";
    request.check = [](const RemoteAnswer& answer) -> Result<void> {
      if (answer.ends_by_close) {
        VARVE_TRY(parse_object_page(answer.body));
      }
      return {};
    };
    VARVE_ASSIGN(const RemoteAnswer answer, http().send(request));
    return parse_object_page(answer.body);
  }

  void add_entries(const ObjectPage& found, const std::string& prefix, Listing& listing) {
    const auto add = [&](const std::string& key, const io::FileIdentity& identity) {
      const std::string name = key.starts_with(prefix) ? key.substr(prefix.size()) : "";
      if (!name.empty() && name != "." && name != ".." && !name.contains('/')) {
        listing.entries[name] = identity;
      }
    };
    for (const ObjectPage::Object& object : found.objects) {
      add(object.key, note(object.key, {"", object.size_bytes}));
    }
    for (std::string key : found.prefixes) {
      key.resize(key.size() - (key.ends_with('/') ? 1 : 0));
      add(key, remote_directory_identity(key));
    }
    listing.exists = listing.exists || !found.objects.empty() || !found.prefixes.empty();
  }

  // Unless `complete`, it stops as soon as the directory is known to exist.
  Result<std::shared_ptr<const Listing>> list(const std::string& directory, bool complete) {
    if (auto known = cached(directory);
        known != nullptr && std::chrono::steady_clock::now() - known->time < k_listing_lifetime) {
      return known;
    }
    const std::string prefix = directory.empty() ? "" : directory + "/";
    auto listing = std::make_shared<Listing>();
    std::set<std::string> tokens;
    for (std::string token;;) {
      auto found = page(prefix, token);
      if (found && (!tokens.insert(token).second || tokens.size() > k_max_listing_pages ||
                    listing->entries.size() > k_max_objects)) {
        found = invalid_reply("the listing does not end");
      }
      if (!found) {
        return std::unexpected(at(std::move(found).error(), directory, 0));
      }
      add_entries(*found, prefix, *listing);
      token = std::move(found->token);
      if (token.empty()) {
        break;
      }
      if (!complete && listing->exists) {
        return listing;
      }
    }
    listing->time = std::chrono::steady_clock::now();
    const std::lock_guard lock(mutex_);
    return listings_[directory] = std::move(listing);
  }

  std::string base_path_;
  std::mutex mutex_;
  std::map<std::string, std::shared_ptr<const Listing>> listings_;  // complete ones
};

Result<std::shared_ptr<RemoteSource>> connect_bucket(const std::string& url,
                                                     RemoteOptions options) {
  const std::size_t start = url.find("://") + 3;
  const std::string bucket = url.substr(start, url.find('/', start) - start);
  auto access = bucket_access(bucket, std::move(options), [](const char* name) {
    const char* const value = std::getenv(name);
    return std::string(value != nullptr ? value : "");
  });
  if (!access) {
    access.error().path = shown_address(url);
    return std::unexpected(std::move(access).error());
  }
  VARVE_ASSIGN(auto client, HttpClient::create(access->endpoint, std::move(access->options)));
  return std::make_shared<Bucket>("s3://" + bucket, access->endpoint.base_path, std::move(client));
}

}  // namespace

Result<BucketAccess> bucket_access(const std::string& bucket, RemoteOptions options,
                                   const VariableLookup& variable) {
  VARVE_ASSIGN(AwsSettings settings, read_aws_settings(variable));
  options.api_key.clear();
  if (options.ca_file.empty()) {
    options.ca_file = settings.ca_file;
  }
  options.attempts = settings.attempts.value_or(options.attempts);
  VARVE_ASSIGN(options.bucket, BucketRoute::create(bucket, std::move(settings)));
  return BucketAccess{options.bucket->endpoint(), options};
}

Result<ObjectPage> parse_object_page(std::string_view xml) {
  const auto content = next_xml_element(xml, "ListBucketResult");
  if (!content) {
    return invalid_reply("it is not the listing of a bucket");
  }
  ObjectPage out;
  std::string_view rest = *content;
  while (const auto object = next_xml_element(rest, "Contents")) {
    auto key = xml_text(*object, "Key");
    const auto size = base::whole_number<std::uint64_t>(xml_text(*object, "Size").value_or(""));
    if (!key || !size) {
      return invalid_reply("a listed object has no key or no size");
    }
    out.objects.push_back({*std::move(key), *size});
  }
  rest = *content;
  while (auto common = next_xml_element(rest, "CommonPrefixes")) {
    out.prefixes.push_back(xml_text(*common, "Prefix").value_or(""));
  }
  if (xml_text(*content, "IsTruncated") == "true") {
    out.token = xml_text(*content, "NextContinuationToken").value_or("");
    if (out.token.empty()) {
      return invalid_reply("a truncated listing has no continuation token");
    }
  }
  return out;
}

Result<std::shared_ptr<RemoteSource>> connect_objects(const std::string& url,
                                                      RemoteOptions options) {
  if (url.starts_with("s3://")) {
    return connect_bucket(url, std::move(options));
  }
  const std::string shown = shown_address(url);
  const std::size_t path = std::min(url.find_first_of("/?#", url.find("://") + 3), url.size());
  VARVE_ASSIGN(const RemoteAddress address, RemoteAddress::parse(url.substr(0, path)));
  std::string target = url.substr(path, url.find('#', path) - path);
  if (!is_visible_ascii(target)) {
    return fail(ErrorCode::invalid_argument, "usage",
                "percent-encode spaces and non-ASCII characters in an address", shown);
  }
  target.insert(0, target.starts_with('/') ? "" : "/");
  const auto connect = [&](RemoteOptions with) -> Result<std::shared_ptr<RemoteSource>> {
    VARVE_ASSIGN(auto client, HttpClient::create(address, std::move(with)));
    return std::make_shared<PlainFile>(shown, target, std::move(client));
  };
  RemoteOptions anonymous = options;
  anonymous.api_key.clear();
  VARVE_ASSIGN(auto source, connect(std::move(anonymous)));
  if (options.api_key.empty() || target.contains('?')) {
    return source;
  }
  // A bucket rejects a bearer token that it did not ask for.
  const auto start = source->probe("", 1, 0);
  if (!start && start.error().system_errno == EACCES) {
    return connect(std::move(options));
  }
  return source;
}

}  // namespace varve::serve
