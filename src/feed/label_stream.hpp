// SPDX-License-Identifier: MIT OR Apache-2.0
// Follows one labeler in the background, and keeps its news until the exporter takes them.
//
// 1. Resolve the DID under the rules for hosts, and subscribe after the cursor.
// 2. Queue the labels that hide. If the labeler does not know the cursor, replay its stream.
// 3. No message says that the stream has caught up. A label of the present does, or a silence.
// 4. Between two reads, ask about a history's subjects. The answer is queued before whatever the
//    stream has sent since the request, so it never undoes a newer label.
//
// Any failure ends the connection, and step 1 follows after a growing pause.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/mutex.hpp"
#include "feed/label_messages.hpp"
#include "record/accounts/host_queue.hpp"

namespace varve::feed {

struct LabelerHealth {
  // Since when its labels may be missing; nullopt while its stream is current.
  std::optional<std::int64_t> behind_since_us = {};
  bool has_failed = false;  // several times in a row
};

// Thread-safe.
class LabelStream {
 public:
  // All outlive the object. The functions are called on its own thread.
  struct Parts {
    serve::RecordWorld& world;
    const serve::AccountOptions& hosts;  // with its defaults
    const serve::RemoteOptions& remote;  // as for serve::HostAccess
    std::chrono::milliseconds silence;   // after which a connection counts as dead
    const std::function<void(const std::string&)>& notify;
    std::function<void(const LabelerHealth&)> report;
  };
  static Result<std::unique_ptr<LabelStream>> start(Parts parts, database::FollowedLabeler labeler);
  ~LabelStream() { is_closing_ = true; }

  // These are as in database::LabelSource.
  bool has_news();
  std::vector<database::LabelNews> take_news();
  bool takes_subjects();
  void ask(std::vector<std::string> subjects);
  // Whether the news that were taken end at this position.
  bool continues(const database::LabelPosition& stored);
  // Whether it has yet to catch up or to answer, and has not failed.
  bool is_busy();

 private:
  LabelStream(Parts parts, database::FollowedLabeler labeler);

  void advance();
  Result<serve::RemoteAnswer> request(const serve::Inquiry::Question& question);
  Result<serve::RemoteAddress> resolve();
  Result<void> connect();
  Result<void> receive();
  Result<void> take(LabelFrame frame);
  void warn_of_skipped(const DecodedLabels& decoded);
  void start_over();
  void catch_up();
  Result<void> ask_next();
  bool is_full();
  void queue(database::LabelNews news);
  void warn(const std::string& topic, const std::string& text);
  std::int64_t end_of_pause_us(unsigned failures);

  const Parts parts_;
  serve::RecordWorld& world_ = parts_.world;
  const std::string did_;
  std::atomic<bool> is_closing_ = false;
  const serve::HostAccess access_;

  // Only for its own thread. The times are steady ones, unless they are compared with a label's.
  database::LabelPosition position_;
  std::optional<serve::RemoteAddress> server_;
  std::map<std::string, serve::HttpCall> clients_;  // by origin
  std::unique_ptr<serve::MessageStream> connection_;
  LabelerHealth health_;
  unsigned failures_ = 0;  // in a row
  unsigned failed_requests_ = 0;
  std::int64_t connected_us_ = 0;
  std::int64_t heard_us_ = 0;
  std::int64_t next_connection_us_ = 0;
  std::int64_t next_request_us_ = 0;
  std::size_t max_asked_ = SIZE_MAX;  // smaller after an answer that may have been cut
  std::map<std::string, std::int64_t> next_warning_us_;

  base::Mutex mutex_;
  std::vector<database::LabelNews> news_ VARVE_GUARDED_BY(mutex_);
  database::LabelPosition taken_ VARVE_GUARDED_BY(mutex_);
  std::size_t queued_labels_ VARVE_GUARDED_BY(mutex_) = 0;
  std::deque<std::string> subjects_ VARVE_GUARDED_BY(mutex_);
  bool is_settled_ VARVE_GUARDED_BY(mutex_) = false;  // it has caught up, or has failed
  bool answers_ VARVE_GUARDED_BY(mutex_) = true;      // false once its requests keep failing

  std::shared_ptr<void> task_;  // last, so that it ends first
};

}  // namespace varve::feed
