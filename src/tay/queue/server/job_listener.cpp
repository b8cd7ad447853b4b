// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/queue/server/job_listener.hpp"

#include <poll.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <tuple>
#include <utility>

#include "base/interrupt.hpp"
#include "base/start_thread.hpp"
#include "io/disk_reserve.hpp"
#include "io/range_lock.hpp"
#include "io/system_file.hpp"

namespace varve::tay {

namespace {

constexpr std::size_t k_receive_bytes = 65'536;  // per connection and round
// For the unfinished frames of all connections.
constexpr std::size_t k_max_total_input_bytes = std::size_t{32} << 20;
constexpr std::size_t k_kept_input_bytes = 4096;  // of an idle connection's buffer
// The time of day is read again this often, in case the clock was set.
constexpr std::uint64_t k_max_poll_ms = 1000;
constexpr std::chrono::seconds k_hello_timeout(10);
// When a producer's idle connection is closed, and when it already makes way for a new one.
constexpr std::chrono::seconds k_idle_timeout(60);
constexpr std::chrono::seconds k_crowded_idle_timeout(1);
constexpr std::chrono::milliseconds k_path_check_interval(500);
constexpr std::chrono::milliseconds k_accept_pause(100);
constexpr std::chrono::microseconds k_longest_producer_wait(2000);

// As send(2). The peer gets a copy of the `attached` descriptor with the first byte.
ssize_t send_with_descriptor(int socket, std::string& bytes, std::optional<int> attached) {
  iovec data{bytes.data(), bytes.size()};
  msghdr message{};
  message.msg_iov = &data;
  message.msg_iovlen = 1;
  alignas(cmsghdr) std::array<char, CMSG_SPACE(sizeof(int))> control{};
  if (attached) {
    cmsghdr header{};
    header.cmsg_len = CMSG_LEN(sizeof(int));
    header.cmsg_level = SOL_SOCKET;
    header.cmsg_type = SCM_RIGHTS;
    std::memcpy(control.data(), &header, sizeof header);
    std::memcpy(&control[CMSG_LEN(0)], &*attached, sizeof(int));
    message.msg_control = control.data();
    message.msg_controllen = control.size();
  }
  return ::sendmsg(socket, &message, MSG_NOSIGNAL);
}

}  // namespace

JobListener::JobListener(std::unique_ptr<JobProtocol> protocol, Transact transact,
                         io::Directory& root, ListenOptions options)
    : protocol_(std::move(protocol)),
      transact_(std::move(transact)),
      root_(root),
      options_(std::move(options)),
      buffer_(k_receive_bytes) {
  // The store needs descriptors too: a rotation that cannot open a file poisons it.
  if (rlimit limit{}; ::getrlimit(RLIMIT_NOFILE, &limit) == 0) {
    options_.max_connections =
        static_cast<std::uint32_t>(std::min<rlim_t>(options_.max_connections, limit.rlim_cur / 2));
  }
}

JobListener::~JobListener() {
  if (thread_.joinable()) {
    thread_.request_stop();
    wake();
    thread_.join();
  }
}

Result<void> JobListener::open() {
  VARVE_ASSIGN(const io::FileIdentity store, root_.identity());
  wake_ = io::Descriptor(::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC));
  if (!wake_.valid()) {
    return fail_errno(errno, "eventfd", "");
  }
  ListeningSocket& socket = socket_.emplace();
  VARVE_TRY(socket.open(options_, store));
  path_ = socket.path();
  std::ignore = remove_stale_socket(inner_socket_path(root_));  // of an owner that was killed
  if (const std::string adjacent = adjacent_socket_path(root_.path());
      admitted_group(path_) && !socket.is_at(adjacent)) {
    open_further(adjacent, "next to the store for other users");
  }
  // Workers must be able to drain a queue that has filled its disk.
  return io::with_reserve(root_, path_.size(), [this] { return write_socket_note(root_, path_); });
}

// Without a `place`, a failure is not noted.
void JobListener::open_further(std::string path, std::string_view place) {
  if (const auto opened = further_sockets_.emplace_back().open_like(*socket_, std::move(path));
      !opened) {
    further_sockets_.pop_back();
    if (place.empty()) {
      return;
    }
    note("there is no socket " + std::string(place) + " (" + opened.error().text() +
         "); such clients need `socket=` with the path " + path_);
  }
}

Result<void> JobListener::start() {
  // Made in advance, because a thread that has run out of memory could not.
  Error no_memory = fail_errno(ENOMEM, "serve", path_).error();
  auto work = [this, error = std::move(no_memory)](const std::stop_token& stop) mutable {
    Result<void> served = std::unexpected(std::move(error));
    base::best_effort([&] { served = serve(stop); });
    shut_down(std::move(served));
  };
  VARVE_ASSIGN(thread_, base::start_thread(std::move(work)));
  return {};
}

void JobListener::shut_down(Result<void> served) {
  io::RangeLocks(root_).release_all();
  further_sockets_.clear();
  socket_.reset();
  const auto give_jobs_back = [this] {
    for (Connection& connection : connections_) {
      protocol_->disconnect(connection.peer, false);
    }
  };
  base::best_effort([&] { return transact_(give_jobs_back); });
  connections_.clear();
  if (!served) {
    const base::MutexLock lock(mutex_);
    failure_ = std::move(served).error();
  }
}

void JobListener::wake() const { ::eventfd_write(wake_.get(), 1); }

void JobListener::note(std::string sentence) {
  const base::MutexLock lock(mutex_);
  notes_.push_back(std::move(sentence));
}

std::optional<Error> JobListener::failure() const {
  const base::MutexLock lock(mutex_);
  return failure_;
}

void JobListener::write_log() {
  base::MutexLock lock(mutex_);
  const std::vector<std::string> notes = std::exchange(notes_, {});
  lock.unlock();
  for (const std::string& sentence : notes) {
    try {
      if (options_.log) {
        options_.log(sentence);
      }
    } catch (...) {
      continue;
    }
  }
}

bool JobListener::close_idlest() {
  Connection* idlest = nullptr;
  for (Connection& connection : connections_) {
    if (connection.is_dispensable(k_crowded_idle_timeout) &&
        (idlest == nullptr || connection.read_at < idlest->read_at)) {
      idlest = &connection;
    }
  }
  return idlest != nullptr && !std::exchange(idlest->closing, true);
}

void JobListener::accept_all(int listening) {
  for (;;) {
    io::Descriptor accepted(::accept4(listening, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
    if (!accepted.valid()) {
      accept_from_ = errno == EAGAIN ? accept_from_ : Clock::now() + k_accept_pause;
      return;
    }
    if (connections_.size() >= options_.max_connections && !close_idlest()) {
      note("refused a connection: " + std::to_string(connections_.size()) + " are open");
      return;
    }
    connections_.emplace_back(std::move(accepted));
  }
}

// Closes the connections whose unfinished frames have made no progress for the longest time.
void JobListener::limit_input() {
  std::vector<Connection*> waiting;
  std::size_t total = 0;
  for (Connection& connection : connections_) {
    if (!connection.input.empty() && !connection.closing) {
      waiting.push_back(&connection);
      total += connection.input.size();
    }
  }
  std::ranges::sort(waiting, {}, &Connection::read_at);
  for (auto next = waiting.begin(); total > k_max_total_input_bytes; ++next) {
    Connection& connection = **next;
    total -= connection.input.size();
    connection.closing = true;
    protocol_->disconnect(connection.peer, false);
    note("closed a connection: the unfinished requests of all connections exceed 32 MiB");
  }
}

void JobListener::wait_and_read(std::optional<std::uint64_t> idle_ms) {
  const bool accepts = Clock::now() >= accept_from_;
  std::vector<pollfd> sockets = {{wake_.get(), POLLIN, 0},
                                 {accepts ? socket_->get() : -1, POLLIN, 0}};
  for (const ListeningSocket& further : further_sockets_) {
    sockets.push_back({accepts ? further.get() : -1, POLLIN, 0});
  }
  const std::size_t first_connection = sockets.size();
  for (const Connection& connection : connections_) {
    const std::size_t unsent = connection.peer.output.size();
    // A complete frame always fits, so input above the limit only waits to be answered.
    const bool reads = unsent < k_max_unsent_bytes &&
                       connection.input.size() < k_max_frame_bytes + k_receive_bytes;
    const int events = (reads ? POLLIN : 0) | (unsent != 0 ? POLLOUT : 0);
    sockets.push_back({connection.socket.get(), static_cast<short>(events), 0});
  }
  const std::uint64_t longest_ms = accepts ? k_max_poll_ms : std::uint64_t{k_accept_pause.count()};
  const auto timeout_ms = static_cast<int>(std::min(idle_ms.value_or(longest_ms), longest_ms));
  if (::poll(sockets.data(), sockets.size(), timeout_ms) < 0) {
    return;
  }
  if (eventfd_t count = 0; sockets[0].revents != 0) {
    ::eventfd_read(wake_.get(), &count);
  }
  const Clock::time_point now = Clock::now();
  auto polled = sockets.begin() + static_cast<std::ptrdiff_t>(first_connection);
  for (Connection& connection : connections_) {
    if (((polled++)->revents & ~POLLOUT) == 0) {
      connection.closing =
          connection.closing || connection.is_dispensable(k_idle_timeout) ||
          (!connection.peer.greeted && now - connection.accepted_at > k_hello_timeout);
      continue;
    }
    const ssize_t count = ::recv(connection.socket.get(), buffer_.data(), buffer_.size(), 0);
    if (count > 0) {
      connection.read_at = now;
      connection.input.append(buffer_.data(), static_cast<std::size_t>(count));
    } else if (count == 0 || (errno != EAGAIN && errno != EINTR)) {
      connection.closing = true;
    }
  }
  for (std::size_t i = 1; i < first_connection; ++i) {
    if (sockets[i].revents != 0) {
      accept_all(sockets[i].fd);
    }
  }
}

// Cleaners of temporary directories remove sockets that are in use.
void JobListener::stay_reachable() {
  if (Clock::now() < check_path_at_) {
    return;
  }
  check_path_at_ = Clock::now() + k_path_check_interval;
  Result<void> reachable;
  if (!socket_->is_reachable()) {
    reachable = socket_->bind();
    if (reachable) {
      note("the socket " + path_ + " was removed, and has been created again");
    }
  }
  if (reachable) {
    reachable = write_socket_note(root_, path_);
  }
  if (!std::exchange(reported_unreachable_, !reachable) && !reachable) {
    note("new clients cannot connect: " + reachable.error().text());
  }
  further_sockets_.remove_if(
      [](ListeningSocket& further) { return !further.is_reachable() && !further.bind(); });
  const io::RangeLocks signals(root_);
  signals.hold(k_listening_signal);
  const std::string inner = inner_socket_path(root_);
  if (signals.held_elsewhere(k_inner_socket_signal, k_inner_socket_signal + 1) &&
      std::ranges::none_of(further_sockets_, [&](const auto& one) { return one.is_at(inner); })) {
    const bool again = std::exchange(tried_inner_socket_, true);
    open_further(inner, again ? "" : "in the store's `epochs` for other containers");
  }
}

void JobListener::answer(Connection& connection) {
  std::string_view rest = connection.input;
  connection.closing = connection.closing || connection.peer.is_evicted;
  while (!connection.peer.is_evicted && !connection.peer.awaits_reply() &&
         connection.peer.output.size() < k_max_unsent_bytes) {
    const auto frame = take_frame(rest, k_max_frame_bytes);
    if (frame && !*frame) {
      break;
    }
    const auto handled =
        frame ? protocol_->handle(connection.peer, **frame) : std::unexpected(frame.error());
    if (!handled) {
      note("closed a connection: " + handled.error().text());
      connection.closing = true;
      break;
    }
  }
  connection.input.erase(0, connection.input.size() - rest.size());
  if (connection.input.capacity() > 2 * connection.input.size() + k_kept_input_bytes) {
    connection.input.shrink_to_fit();
  }
  if (connection.closing) {
    protocol_->disconnect(connection.peer, true);
  } else if (std::exchange(connection.peer.wants_lease_lock, false)) {
    prepare_lease_lock(connection);
  }
}

// Without the file, the worker runs its jobs without a lease.
void JobListener::prepare_lease_lock(Connection& connection) {
  if (auto file = open_lease_lock(root_)) {
    connection.lease_lock = *std::move(file);
  } else if (!std::exchange(reported_missing_lease_lock_, true)) {
    note("a worker got no lease, so a restart of the server may repeat its jobs: " +
         file.error().text());
  }
}

bool JobListener::send_output(Connection& connection) {
  std::string& output = connection.peer.output;
  const bool was_blocked = output.size() >= k_max_unsent_bytes;
  if (!output.empty()) {
    const ssize_t count = send_with_descriptor(
        connection.socket.get(), output,
        connection.lease_lock ? io::descriptor_of(*connection.lease_lock) : std::nullopt);
    if (count >= 0) {
      connection.lease_lock.reset();  // or the worker's lease would outlive the worker
      output.erase(0, static_cast<std::size_t>(count));
    } else if (errno != EAGAIN && errno != EINTR) {
      // The peer is gone or going. Its last reports are still read, up to the end of its input.
      output.clear();
      ::shutdown(connection.socket.get(), SHUT_RDWR);
    }
  }
  return was_blocked && output.size() < k_max_unsent_bytes;
}

// Busy producers come back at once. Waiting for them, at most as long as the round took, lets them
// share the next sync, and lets the workers compute during that sync instead of delaying it.
void JobListener::serve_producers_first(Clock::duration round_time) {
  std::vector<pollfd> awaited;
  for (Connection& connection : connections_) {
    const std::size_t unsent = connection.peer.output.size();
    if (connection.peer.capacity == 0 && unsent != 0 && unsent < k_max_unsent_bytes) {
      send_output(connection);
      awaited.push_back({connection.socket.get(), POLLIN, 0});
    }
  }
  if (awaited.size() < 2) {
    return;
  }
  const auto until = Clock::now() + std::min<Clock::duration>(round_time, k_longest_producer_wait);
  for (auto now = Clock::now(); now < until && !awaited.empty(); now = Clock::now()) {
    const timespec left{0, std::chrono::nanoseconds(until - now).count()};
    ::ppoll(awaited.data(), awaited.size(), &left, nullptr);
    std::erase_if(awaited, [](const pollfd& socket) { return socket.revents != 0; });
  }
}

Result<void> JobListener::serve(const std::stop_token& stop) {
  std::optional<std::uint64_t> idle_ms = 0;
  std::vector<JobPeer*> peers;
  const std::function<void()> round = [&] {
    stay_reachable();
    peers.clear();
    for (Connection& connection : connections_) {
      answer(connection);
      peers.push_back(&connection.peer);
    }
    limit_input();
    idle_ms = protocol_->dispatch(peers);
    for (std::string& sentence : protocol_->take_notes()) {
      note(std::move(sentence));
    }
  };
  for (;;) {
    wait_and_read(idle_ms);
    if (stop.stop_requested()) {
      return {};
    }
    const Clock::time_point begun = Clock::now();
    VARVE_TRY(transact_(round));
    serve_producers_first(Clock::now() - begun);
    for (Connection& connection : connections_) {
      if (send_output(connection)) {
        idle_ms = 0;
      }
    }
    connections_.remove_if([](const Connection& connection) { return connection.closing; });
    write_log();
  }
}

}  // namespace varve::tay
