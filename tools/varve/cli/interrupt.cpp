// SPDX-License-Identifier: MIT OR Apache-2.0
#include "cli/interrupt.hpp"

#include <dirent.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <csignal>
#include <cstdlib>
#include <exception>
#include <string_view>
#include <tuple>
#include <utility>

#include "cli/exit_codes.hpp"
#include "engine/files/staging_directory.hpp"

namespace varve::cli {

namespace {

// Read and written by the handler: lock-free atomics only.
std::atomic<bool> g_guarded{false};
std::atomic<int> g_pending{0};
std::atomic<const char*> g_doomed{nullptr};  // a staging file or directory
static_assert(std::atomic<int>::is_always_lock_free);
static_assert(std::atomic<const char*>::is_always_lock_free);

pthread_t g_main_thread;  // set before the handler is installed

constexpr std::array k_ending_signals = {SIGINT, SIGTERM, SIGHUP};

// Removes a file or a tree with system calls alone, as a signal handler must.
void remove_in_handler(int parent, const char* name) {
  if (::unlinkat(parent, name, 0) == 0) {
    return;
  }
  const int directory = ::openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW);
  if (directory < 0) {
    return;
  }
  static_assert(sizeof(dirent::d_off) == 8, "dirent must have the layout of getdents64");
  alignas(dirent) std::array<char, 2048> buffer;
  for (ssize_t size = 0;
       (size = ::syscall(SYS_getdents64, directory, buffer.data(), buffer.size())) > 0;) {
    for (ssize_t at = 0; at < size;) {
      const auto* entry = reinterpret_cast<const dirent*>(buffer.data() + at);
      at += entry->d_reclen;
      if (const std::string_view found = entry->d_name; found != "." && found != "..") {
        remove_in_handler(directory, entry->d_name);
      }
    }
  }
  ::close(directory);
  ::unlinkat(parent, name, AT_REMOVEDIR);
}

void on_signal(int number) {
  if (g_guarded && g_pending == 0) {
    g_pending = number;
    return;
  }
  if (const char* doomed = g_doomed; doomed != nullptr) {
    // The main thread creates and publishes these files: it must stand still while they go.
    if (::pthread_equal(::pthread_self(), g_main_thread) == 0) {
      ::pthread_kill(g_main_thread, number);
      return;
    }
    // The walk needs descriptors, and NFS cannot remove a directory that contains an open file.
    for (int descriptor = 3; descriptor < 256; ++descriptor) {
      ::close(descriptor);
    }
    remove_in_handler(AT_FDCWD, doomed);
  }
  constexpr char k_message[] = "\nvarve: interrupted\n";
  // A write to a full pipe would block, with these signals masked.
  if (pollfd error{STDERR_FILENO, POLLOUT, 0}; ::poll(&error, 1, 0) > 0) {
    std::ignore = ::write(STDERR_FILENO, k_message, sizeof k_message - 1);
  }
  ::_exit(128 + number);
}

}  // namespace

void exit_when_memory_runs_out() {
  static const std::terminate_handler previous = std::get_terminate();
  std::set_terminate([] {
    try {
      if (const std::exception_ptr thrown = std::current_exception()) {
        std::rethrow_exception(thrown);
      }
    } catch (const std::bad_alloc&) {
      std::ignore = ::write(STDERR_FILENO, k_out_of_memory.data(), k_out_of_memory.size());
      std::_Exit(k_system_error);
    } catch (...) {
      previous();
    }
    previous();
  });
}

void set_up_signals() {
  struct sigaction action{};
  action.sa_handler = on_signal;  // without SA_RESTART: a blocking read returns
  ::sigemptyset(&action.sa_mask);
  for (const int number : k_ending_signals) {
    ::sigaddset(&action.sa_mask, number);
  }
  g_main_thread = ::pthread_self();
  for (const int number : k_ending_signals) {
    struct sigaction before{};
    ::sigaction(number, nullptr, &before);
    if (number != SIGHUP || before.sa_handler != SIG_IGN) {  // nohup keeps its effect
      ::sigaction(number, &action, nullptr);
    }
  }
  model::watch_staging([](const char* path) { g_doomed = path; });
  std::signal(SIGPIPE, SIG_IGN);
  std::signal(SIGXFSZ, SIG_IGN);  // a write beyond the limit of file sizes is an error instead
}

SignalGuard::SignalGuard() {
  g_pending = 0;
  g_guarded = true;
}
SignalGuard::~SignalGuard() { g_guarded = false; }
int SignalGuard::pending() { return g_pending; }

RemoveWhenInterrupted::RemoveWhenInterrupted(std::string path) : path_(std::move(path)) {
  g_doomed = path_.c_str();
}
RemoveWhenInterrupted::~RemoveWhenInterrupted() { g_doomed = nullptr; }

}  // namespace varve::cli
