// SPDX-License-Identifier: MIT OR Apache-2.0
// The accounts' own servers, their DID documents and a relay, as functions of the true
// repositories. Nothing here opens a socket.
//
// The servers have the quirks of several programs in turn. The relay never removes an account, so
// it also lists some without records, and a tenth of its accounts was deleted long ago.
#pragma once

#include <algorithm>
#include <format>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/bytes.hpp"
#include "base/format.hpp"
#include "jss/payload/cid.hpp"
#include "tests/life/archive/network.hpp"

namespace varve::test {

class AccountServers {
 public:
  static constexpr std::uint64_t k_listed_accounts = 10;  // the last one is gone

  AccountServers(ProductLife& life, const Repositories& truth) : life_(life), truth_(truth) {}

  static serve::AccountOptions options() {
    serve::AccountOptions chosen;
    chosen.plc = "https://plc.test";
    chosen.relay = "https://relay.test";
    chosen.trusted_hosts = {"plc.test", "relay.test", "pds0.test", "pds1.test"};
    for (std::uint64_t number = 0; number < k_listed_accounts; ++number) {
      chosen.trusted_hosts.push_back(Repositories::did_at(number).substr(k_web_method.size()));
    }
    chosen.only_trusted = true;
    return chosen;
  }

  // For RecordWorld::http_client().
  serve::HttpCall client(const serve::RemoteAddress& server, const serve::RemoteOptions& remote) {
    VARVE_RULE(model, remote.api_key.empty(), "the key goes to " + server.host);
    return [this, host = server.host](const serve::RemoteRequest& request) {
      return answer(host, request.target);
    };
  }

  // The account's server takes no further change, until the account is deleted.
  void freeze(const std::string& did) { frozen_.try_emplace(did, truth_.events.size()); }
  void recover() {
    frozen_.clear();
    is_flaky = false;
    ++recoveries_;
  }

  bool is_flaky = false;  // some requests fail, or are cut
  std::function<void()> between_pages;
  std::function<void(const std::string& did, const std::string& rev)> on_stale_answer;

 private:
  static constexpr std::string_view k_web_method = "did:web:";
  static constexpr std::size_t k_page_records = 2;

  enum class Program : std::uint8_t { bluesky, rsky, millipds, cirrus, cocoon, arroba, count };
  Program program_of(const std::string& did) const {
    const auto number = static_cast<std::uint64_t>(did.at(k_web_method.size() + 1));
    return static_cast<Program>((number + recoveries_) % std::to_underlying(Program::count));
  }

  static serve::RemoteAnswer reply(std::string body, int status = 200) {
    serve::RemoteAnswer out;
    out.status = status;
    out.body = std::move(body);
    return out;
  }
  static serve::RemoteAnswer refuse(std::string_view error, int status = 400) {
    return reply(std::format(R"({{"error":"{}"}})", error), status);
  }
  static std::string parameter(const std::string& target, const std::string& name) {
    const std::size_t start =
        std::min(target.find('?' + name + '='), target.find('&' + name + '='));
    std::string value;
    if (start == std::string::npos) {
      return value;
    }
    for (std::size_t at = start + name.size() + 2; at < target.size() && target[at] != '&'; ++at) {
      if (target[at] == '%') {
        value += static_cast<char>(std::stoi(target.substr(at + 1, 2), nullptr, 16));
        at += 2;
      } else {
        value += target[at];
      }
    }
    return value;
  }
  static std::string cbor(const std::string& text) {
    return static_cast<char>(0x60 + text.size()) + text;
  }
  std::string record_text(const std::string& uri, const std::string& value) const {
    const std::string type = truth_.type_member(uri);
    const std::string block = (type.empty() ? "\xa2" : "\xa3") + cbor("text") + cbor(value) +
                              (type.empty() ? "" : cbor("$type") + cbor(k_life_posts)) +
                              cbor("displayName") + cbor(value);
    std::string cid;
    jss::append_record_cid(cid, base::as_bytes(block));
    return std::format(
        R"({{"uri":"{0}","cid":"{1}","value":{{"text":"{2}","displayName":"{2}"{3}}}}})", uri, cid,
        value, type);
  }

  // How many of the events the account's server has had.
  std::size_t known_events(const std::string& did) const {
    const auto frozen = frozen_.find(did);
    const auto thaws = [&](const Repositories::Version& status) {
      return status.value == "deleted" && status.event >= frozen->second;
    };
    const bool is_current =
        frozen == frozen_.end() ||
        (truth_.versions.contains(did) && std::ranges::any_of(truth_.versions.at(did), thaws));
    return is_current ? truth_.events.size() : frozen->second;
  }
  std::string revision(const std::string& did, std::size_t events) const {
    for (; events != 0; --events) {
      const auto& [time_us, members] = truth_.events[events - 1];
      if (members.contains(did) && (members.contains(R"("rev")") || members.contains("deleted"))) {
        return Repositories::tid_at(time_us);
      }
    }
    return Repositories::tid_at(1);
  }
  // By record key.
  std::map<std::string, std::string> records(const std::string& did,
                                             const std::string& collection) const {
    const std::size_t events = known_events(did);
    std::map<std::string, std::string> texts;
    for (const std::string& uri : truth_.records_of(did)) {
      std::string value;
      for (const Repositories::Version& version : truth_.versions.at(uri)) {
        value = version.event < events ? version.value : value;
      }
      if (uri.contains(collection) && !value.empty()) {
        texts[uri.substr(uri.rfind('/') + 1)] = record_text(uri, value);
      }
    }
    return texts;
  }

  serve::RemoteAnswer list_accounts(const std::string& collection) const {
    std::set<std::string> accounts;
    for (const auto& [uri, versions] : truth_.versions) {
      // It can omit an account that has long been silent.
      if (uri.contains(collection) && (!versions.back().value.empty() || recoveries_ % 2 == 0)) {
        accounts.insert(std::format(R"({{"did":"{}"}})", Repositories::did_of(uri)));
      }
    }
    for (std::uint64_t number = Repositories::k_accounts; number < k_listed_accounts; ++number) {
      accounts.insert(std::format(R"({{"did":"{}"}})", Repositories::did_at(number)));
    }
    return reply(std::format(R"({{"repos":[{}]}})", base::join(accounts, ",")));
  }

  // For getRepoStatus and getLatestCommit.
  serve::RemoteAnswer latest_commit(const std::string& did) {
    const std::string rev = revision(did, known_events(did));
    if (rev != revision(did, truth_.events.size())) {
      life_.note("stale server");
      on_stale_answer(did, rev);
    }
    return reply(std::format(R"({{"did":"{}","active":true,"rev":"{}"}})", did, rev));
  }

  serve::RemoteAnswer describe(const std::string& did) const {
    std::vector<std::string> names;
    for (const char* const collection : {k_life_posts, k_life_profiles}) {
      if (!records(did, collection).empty()) {
        names.push_back(std::format(R"("{}")", collection));
      }
    }
    return reply(std::format(R"({{"collections":[{}]}})", base::join(names, ",")));
  }

  serve::RemoteAnswer list_records(const std::string& did, const std::string& target) {
    const auto all = records(did, parameter(target, "collection"));
    const Program program = program_of(did);
    const std::string after = parameter(target, "cursor");
    if (program == Program::arroba && is_flaky && !after.empty()) {
      life_.note("refused page");
      return refuse("InvalidRequest");
    }
    std::vector<std::string> page;
    if ((program == Program::arroba || program == Program::cirrus) && all.contains(after)) {
      page.push_back(all.at(after));
    }
    std::string cursor;
    for (auto next = all.upper_bound(after); next != all.end() && page.size() < k_page_records;
         ++next) {
      page.push_back(next->second);
      cursor = std::format(R"(,"cursor":"{}")", next->first);
    }
    if (between_pages) {
      between_pages();
    }
    return reply(std::format(R"({{"records":[{}]{}}})", base::join(page, ","), cursor));
  }

  serve::RemoteAnswer refuse_inactive(const std::string& did, const std::string& status,
                                      const std::string& target) {
    life_.note(status == "deleted" ? "gone account" : "inactive account");
    const Program program = program_of(did);
    if (status == "deleted" && program == Program::millipds) {
      return reply("repo not found", 404);
    }
    if (target.contains("sync.getRepoStatus") &&
        (status != "deleted" || program == Program::rsky)) {
      return reply(std::format(R"({{"did":"{}","active":false,"status":"{}"}})", did, status));
    }
    if (program == Program::rsky) {
      return refuse("InternalError", 500);
    }
    const std::map<std::string, std::string> errors{{"deleted", "RepoNotFound"},
                                                    {"takendown", "RepoTakendown"},
                                                    {"deactivated", "RepoDeactivated"}};
    return refuse(target.contains("sync.") ? errors.at(status) : "InvalidRequest");
  }

  serve::RemoteAnswer get_record(const std::string& did, const std::string& target) const {
    const auto all = records(did, parameter(target, "collection"));
    const auto found = all.find(parameter(target, "rkey"));
    if (target.contains("sync.")) {
      const auto section = [](const std::string& block) {
        constexpr std::size_t k_cid_bytes = 36;
        return static_cast<char>(k_cid_bytes + block.size()) + std::string(k_cid_bytes, 'c') +
               block;
      };
      return reply("\x01\xa0" +
                   section("\xa2" + cbor("did") + cbor("") + cbor("version") + '\x03') +
                   (found == all.end() ? "" : section("\xa1" + cbor("text") + cbor(""))));
    }
    if (found != all.end()) {
      return reply(found->second);
    }
    const Program program = program_of(did);
    return program == Program::cirrus ? reply("Not Found", 404)
           : program == Program::cocoon || program == Program::millipds
               ? refuse("InvalidRequest")  // from another service
               : refuse("RecordNotFound");
  }

  serve::RemoteAnswer answer_for(const std::string& did, const std::string& target) {
    const Program program = program_of(did);
    if ((program == Program::cirrus && target.contains("sync.getLatestCommit")) ||
        (program == Program::cocoon && target.contains("sync.getRepoStatus"))) {
      return refuse("MethodNotImplemented", 501);
    }
    const std::string status =
        did == Repositories::did_at(k_listed_accounts - 1) ? "deleted" : truth_.latest(did);
    if (!status.empty() && status != "active") {
      return refuse_inactive(did, status, target);
    }
    if (target.contains("sync.getLatestCommit") || target.contains("sync.getRepoStatus")) {
      return latest_commit(did);
    }
    if (target.contains("repo.describeRepo")) {
      return describe(did);
    }
    if (target.contains("repo.listRecords")) {
      return list_records(did, target);
    }
    VARVE_RULE(model, target.contains(".getRecord"), "an unexpected request: " + target);
    return get_record(did, target);
  }

  Result<serve::RemoteAnswer> answer(const std::string& host, const std::string& target) {
    if (is_flaky && life_.one_in(8)) {
      life_.note("failed request");
      if (life_.one_in(3)) {
        return fail(ErrorCode::io, "network", "connection reset");
      }
      return life_.one_in(2) ? refuse("InternalServerError", 500) : reply(R"({"records":[)");
    }
    if (host == "relay.test") {
      return list_accounts(parameter(target, "collection"));
    }
    if (target.ends_with("did.json")) {
      return reply(std::format(R"({{"id":"{}{}","service":[{{"id":"#atproto_pds","type":)"
                               R"("AtprotoPersonalDataServer","serviceEndpoint":)"
                               R"("https://pds{}.test"}}]}})",
                               k_web_method, host, host.at(1) % 2));
    }
    return answer_for(parameter(target, "did") + parameter(target, "repo"), target);
  }

  ProductLife& life_;
  const Repositories& truth_;
  std::uint64_t recoveries_ = 0;
  std::map<std::string, std::size_t> frozen_;  // as known_events()
};

}  // namespace varve::test
