// SPDX-License-Identifier: MIT OR Apache-2.0
// The moderation service of a feed's life. Nothing here opens a socket.
#pragma once

#include <format>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.hpp"
#include "jss/payload/dag_cbor_encode.hpp"
#include "tests/life/archive/network.hpp"

namespace varve::test {

class LifeLabeler {
 public:
  static constexpr const char* k_host = "labeler.test";
  static constexpr const char* k_did = "did:web:labeler.test";

  struct Label {
    std::string uri;
    std::string val;
    bool is_negation = false;
    bool is_foreign = false;
    std::int64_t created_us = 0;
    std::optional<std::int64_t> expires_us = {};
  };

  LifeLabeler(ProductLife& life, const Repositories& truth) : life_(life), truth_(truth) {}

  // About a record or an account, which need not exist at present.
  void issue() {
    Label label{life_.one_of(truth_.versions).first, life_.one_in(3) ? "!hide" : "!takedown"};
    if (!log_.empty() && life_.one_in(3)) {
      const Label& earlier = life_.one_of(log_);
      label = {earlier.uri, earlier.val, true, life_.one_in(4)};
    }
    label.created_us = life_.environment.now_us();
    if (life_.one_in(4)) {
      label.expires_us = label.created_us + serve::in_us(std::chrono::minutes(1 + life_.below(90)));
    }
    life_.tell(std::format("{} {}", label.is_negation ? "lift" : "ban", label.uri));
    log_.push_back(std::move(label));
  }

  // It loses some labels. Its new seqs are below every cursor, so that a subscriber can notice.
  void reset() {
    std::erase_if(log_, [&](const Label&) { return life_.one_in(2); });
    first_seq_ -= 1000;
  }

  // Each label that applies, as "URI VAL", with its end.
  std::map<std::string, std::int64_t> bans() const {
    std::map<std::string, std::int64_t> ends_us;
    for (const Label& label : log_) {
      if (!label.is_foreign) {
        ends_us[label.uri + ' ' + label.val] =
            label.is_negation ? 0 : label.expires_us.value_or(INT64_MAX);
      }
    }
    return ends_us;
  }

  serve::HttpCall client(const serve::RemoteOptions& remote) const {
    VARVE_RULE(model, remote.api_key.empty(), "the key goes to the labeler");
    return [](const serve::RemoteRequest&) {
      serve::RemoteAnswer answer;
      answer.status = 200;
      answer.body = std::format(R"({{"id": "{}", "service": [{{"id": "#atproto_labeler",
          "type": "AtprotoLabeler", "serviceEndpoint": "https://{}"}}]}})",
                                k_did, k_host);
      return Result<serve::RemoteAnswer>(answer);
    };
  }
  std::unique_ptr<serve::MessageStream> connect(const std::string& target) {
    return std::make_unique<Stream>(*this, std::stoll(target.substr(target.find('=') + 1)));
  }

  bool is_up = true;

 private:
  class Stream final : public serve::MessageStream {
   public:
    Stream(LifeLabeler& labeler, std::int64_t cursor)
        : labeler_(labeler), first_seq_(labeler.first_seq_), cursor_(cursor) {}

    // Its pauses split a replay over several transactions.
    Result<void> receive(serve::SocketMessages& out, std::chrono::milliseconds) override {
      if (!labeler_.is_up || first_seq_ != labeler_.first_seq_) {
        return fail(ErrorCode::io, "network", "the server closed the connection");
      }
      const std::int64_t end_seq = first_seq_ + std::ssize(labeler_.log_);
      const std::int64_t seq = std::max(cursor_ + 1, first_seq_);
      if (cursor_ >= end_seq) {
        labeler_.life_.note("reset cursor");
        send(out, R"({"op": -1})", R"({"error": "FutureCursor"})");
      } else if (seq < end_seq && ++reads_ % 3 != 0) {
        const Label& label = labeler_.log_[static_cast<std::size_t>(seq - first_seq_)];
        send(out, R"({"op": 1, "t": "#labels"})",
             std::format(R"({{"seq": {}, "labels": [{}]}})", cursor_ = seq, json_of(label)));
      }
      return {};
    }

   private:
    static std::string json_of(const Label& label) {
      const auto time = [](std::int64_t time_us) {
        std::string text;
        base::append_rfc3339(text, time_us);
        return '"' + text + '"';
      };
      return std::format(
          R"({{"src": "{}", "uri": "{}", "val": "{}", "neg": {}, "cts": {}, "exp": {}}})",
          label.is_foreign ? "did:web:stranger.test" : k_did, label.uri, label.val,
          label.is_negation, time(label.created_us),
          label.expires_us ? time(*label.expires_us) : "null");
    }
    static void send(serve::SocketMessages& out, std::string_view header, std::string_view body) {
      base::Bytes frame;
      for (const std::string_view part : {header, body}) {
        VARVE_RULE(model, jss::encode_dag_cbor(part, frame) == nullptr, std::string(part));
      }
      out.entries.push_back({out.bytes.size(), frame.size(), true});
      out.bytes += base::as_text(frame);
    }

    LifeLabeler& labeler_;
    const std::int64_t first_seq_;
    std::int64_t cursor_;
    unsigned reads_ = 0;
  };

  ProductLife& life_;
  const Repositories& truth_;
  std::vector<Label> log_;
  std::int64_t first_seq_ = 1'000'000;
};

}  // namespace varve::test
