// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve record` compared with `varve append` on the same events, and its peak memory across a
// failover.
//
// The events are those of VARVE_BENCH_DATA (bench/record.data), repeated with other accounts. For
// the rate, a loopback server sends frames that were rendered beforehand, so that it takes little
// time from the recorder.
#include <fcntl.h>
#include <netinet/in.h>
#include <spawn.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <mutex>

#include "bench/harness.hpp"
#include "http/web_socket.hpp"
#include "jss/codec/block_builder.hpp"
#include "jss/commands/view.hpp"
#include "jss/payload/render_streams.hpp"
#include "jss/read/scan_events.hpp"
#include "varve/jss.hpp"

namespace {

using namespace varve;
using bench::must;
namespace fs = std::filesystem;

constexpr std::uint64_t k_events = 1'000'000;

// An endless feed.
class Feed {
 public:
  explicit Feed(const std::string& sample) {
    const auto view = jss::format().open(io::posix_file_system(), sample, {});
    must(view.has_value(), "opening the sample");
    FindingList findings;
    const auto keep = [&](std::span<const jss::Event> events) -> Result<bool> {
      for (const jss::Event& event : events) {
        must(!rows_.append(event), "keeping the sample");
      }
      return true;
    };
    must(jss::scan_events(**view, {}, findings, keep).has_value(), "reading the sample");
    columns_ = rows_.columns();
  }

  // Valid until the next call.
  jss::Event at(std::uint64_t seq) {
    jss::Event event = jss::event_at(columns_, seq % columns_.rows);
    const std::string round = std::to_string(seq / columns_.rows);
    did_ = event.did;
    did_.replace(did_.size() - round.size(), round.size(), round);
    event.did = did_;
    event.seq = seq;
    event.witnessed_at = 1'783'000'000'000'000 + 2000 * static_cast<std::int64_t>(seq);
    event.indexed_at = 0;
    return event;
  }

  // The events as WebSocket text frames of the v2 stream, from a server whose seqs are `ahead`.
  std::string frames(std::uint64_t first, std::uint64_t count, std::uint64_t ahead = 0) {
    const std::scoped_lock lock(rendering_);
    std::string out;
    for (std::uint64_t seq = first; seq < first + count; ++seq) {
      const std::size_t head = out.size();
      out += "\x81\x7e..";
      jss::Event event = at(seq);
      event.seq += ahead;
      jss::append_stream_v2(out, event);
      const std::size_t size = out.size() - head - 4;
      must(size >= 126 && size < 65536, "framing");
      out[head + 2] = static_cast<char>(size >> 8);
      out[head + 3] = static_cast<char>(size & 255);
    }
    return out;
  }

 private:
  jss::BlockBuilder rows_;
  jss::BlockColumns columns_;
  std::mutex rendering_;  // guards did_, since each connection has a thread
  std::string did_;
};

// Runs the program and returns its peak resident memory in MiB. That is read from /proc while it
// runs, because a child's ru_maxrss starts from its parent's.
double run_program(std::vector<std::string> words, const std::string& output = "/dev/null") {
  words.insert(words.begin(), VARVE_BENCH_TOOL);
  std::vector<char*> arguments;
  for (std::string& word : words) {
    arguments.push_back(word.data());
  }
  arguments.push_back(nullptr);
  posix_spawn_file_actions_t files;
  ::posix_spawn_file_actions_init(&files);
  ::posix_spawn_file_actions_addopen(&files, 1, output.c_str(), O_WRONLY | O_CREAT, 0600);
  ::posix_spawn_file_actions_addopen(&files, 2, "/dev/null", O_WRONLY, 0);
  pid_t child = 0;
  must(::posix_spawn(&child, arguments[0], &files, nullptr, arguments.data(), environ) == 0,
       "spawn");
  ::posix_spawn_file_actions_destroy(&files);
  double peak_kib = 0;
  int status = 0;
  while (::waitpid(child, &status, WNOHANG) == 0) {
    std::ifstream lines("/proc/" + std::to_string(child) + "/status");
    for (std::string line; std::getline(lines, line);) {
      peak_kib = line.starts_with("VmHWM:") ? std::strtod(line.c_str() + 6, nullptr) : peak_kib;
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  }
  must(status == 0, words[1].c_str());
  return peak_kib / 1024;
}

// False once the client has left.
using Send = std::function<bool(std::string_view)>;

// The number is the seq that the client has asked for, or 0.
using Script = std::function<void(const Send&, std::uint64_t)>;

std::uint64_t wanted_seq(const std::string& request) {
  constexpr std::string_view k_cursor = "cursor=";
  constexpr std::uint64_t k_min_time_cursor = 1'000'000'000'000'000;
  const std::size_t at = request.find(k_cursor);
  if (at == std::string::npos) {
    return 0;
  }
  const std::uint64_t cursor = std::stoull(request.substr(at + k_cursor.size()));
  return cursor < k_min_time_cursor ? cursor : 0;
}

// Runs `script` for each stream, because a recorder also opens some to sample a standby's log.
// With `fails`, the server goes down after the first.
class ScriptedServer {
 public:
  explicit ScriptedServer(Script script, bool fails = false) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof address;
    auto* const generic = reinterpret_cast<sockaddr*>(&address);
    must(::bind(listener_, generic, size) == 0 && ::listen(listener_, 1) == 0 &&
             ::getsockname(listener_, generic, &size) == 0,
         "listen");
    url = "http://127.0.0.1:" + std::to_string(ntohs(address.sin_port));
    thread_ = std::jthread([this, run = std::move(script), fails] { accept_all(run, fails); });
  }
  ~ScriptedServer() {
    ::shutdown(listener_, SHUT_RDWR);
    thread_.join();
    ::close(listener_);
  }

  std::string url;

 private:
  void accept_all(const Script& script, bool fails) const {
    std::vector<std::jthread> connections;
    while (true) {
      const int client = ::accept4(listener_, nullptr, nullptr, SOCK_CLOEXEC);
      if (client < 0) {
        return;
      }
      connections.emplace_back([&, client] {
        answer(client, script, fails);
        ::close(client);
      });
    }
  }

  void answer(int client, const Script& script, bool fails) const {
    const Send send = [&](std::string_view bytes) {
      return ::send(client, bytes.data(), bytes.size(), MSG_NOSIGNAL) == std::ssize(bytes);
    };
    std::array<char, 4096> buffer{};
    must(::recv(client, buffer.data(), buffer.size() - 1, 0) > 0, "recv");
    constexpr std::string_view k_key = "Sec-WebSocket-Key: ";
    const std::string head(buffer.data());
    if (!head.contains(k_key)) {
      send("HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\nConnection: close\r\n\r\n");
      return;
    }
    serve::HttpRequest request;
    request.method = "GET";
    request.headers = {{"Connection", "Upgrade"},
                       {"Upgrade", "websocket"},
                       {"Sec-WebSocket-Version", "13"},
                       {"Sec-WebSocket-Key", head.substr(head.find(k_key) + k_key.size(), 24)}};
    std::string reply = "HTTP/1.1 101 Switching Protocols\r\n";
    for (const auto& [name, value] : serve::web_socket_answer(request, "").headers) {
      reply.append(name).append(": ").append(value).append("\r\n");
    }
    send(reply + "\r\n");
    script(send, wanted_seq(head));
    if (fails) {
      ::shutdown(listener_, SHUT_RDWR);
      ::shutdown(client, SHUT_WR);
    }
    while (::recv(client, buffer.data(), buffer.size(), 0) > 0) {
    }
  }

  int listener_ = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  std::jthread thread_;
};

// Records `count` events from these servers. Returns the peak memory in MiB.
double record(const std::string& archive, std::uint64_t count, std::vector<std::string> urls) {
  urls.insert(urls.begin(), {"record", "--limit", std::to_string(count)});
  urls.push_back(archive);
  return run_program(std::move(urls));
}

void compare_rates(bench::Runner& runner, Feed& feed, const std::string& directory) {
  const std::string name = "a million events";
  if (!runner.wants(name)) {
    return;
  }
  const std::string archive = directory + "/archive";
  const std::string frames = feed.frames(1, k_events);
  const Script send_all = [&](const Send& send, std::uint64_t) { send(frames); };
  const auto record_all = [&] { record(archive, k_events, {ScriptedServer(send_all).url}); };
  const auto record_with_standby = [&] {
    record(archive, k_events, {ScriptedServer(send_all).url, ScriptedServer(send_all).url});
  };
  const auto start_over = [&] {
    fs::remove_all(archive);
    must(jss::Writer::create(io::posix_file_system(), archive).has_value(), "init");
  };
  record_all();
  const std::string rows = directory + "/rows.jsonl";
  const std::string lines = directory + "/v2.jsonl";
  run_program({"cat", archive}, rows);
  run_program({"cat", "--as", "v2", archive}, lines);
  const auto append = [&](const std::string& file) { run_program({"append", archive, file}); };
  runner.compare(
      {name, "events", k_events},
      {{"append, rows", bench::k_limit, [&] { append(rows); }, 1, start_over},
       {"append, stream lines", bench::k_ours, [&] { append(lines); }, 1, start_over},
       {"record", bench::k_ours, record_all, 1, start_over},
       {"record, failover configured", bench::k_ours, record_with_standby, 1, start_over}});
}

void measure_memory(bench::Runner& runner, Feed& feed, const std::string& directory) {
  if (!runner.wants("peak memory")) {
    return;
  }
  const auto peak = [&](std::uint64_t count) {
    fs::remove_all(directory + "/archive");
    const auto sender = [&](std::uint64_t first, std::uint64_t last, std::uint64_t ahead) {
      return [&feed, first, last, ahead](const Send& send, std::uint64_t wanted) {
        constexpr std::uint64_t k_batch = 1000;
        const std::uint64_t start = std::max(first + ahead, wanted) - ahead;
        for (std::uint64_t seq = start; seq <= last; seq += k_batch) {
          if (!send(feed.frames(seq, k_batch, ahead))) {
            return;
          }
        }
      };
    };
    // The first server fails halfway. The second has other seqs and replays the last minute.
    constexpr std::uint64_t k_replayed = 30'000;
    const ScriptedServer first(sender(1, count / 2, 0), true);
    const ScriptedServer second(sender(count / 2 - k_replayed + 1, count, 7 * k_events));
    return record(directory + "/archive", count, {first.url, second.url});
  };
  // The peak is reached when the second segment is sealed.
  const double once = peak(2 * k_events);
  const double tenfold = peak(20 * k_events);
  runner.note("peak memory, 2 million events", once, "MiB");
  runner.note("peak memory, 20 million events", tenfold, "MiB");
  runner.note("peak memory, growth over ten times the run", tenfold / once, "times");
}

}  // namespace

int main(int argc, char** argv) {
  bench::Runner runner("record", argc, argv);
  const char* data = std::getenv("VARVE_BENCH_DATA");
  Feed feed(data == nullptr ? "." : data);
  const std::string directory = bench::scratch_directory();
  compare_rates(runner, feed, directory);
  measure_memory(runner, feed, directory);
  fs::remove_all(directory);
  return runner.finish();
}
