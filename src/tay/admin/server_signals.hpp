// SPDX-License-Identifier: MIT OR Apache-2.0
// Shows a job server and its rank to other processes; see write/owner_signals.hpp.
#pragma once

#include <memory>
#include <string>

#include "io/join.hpp"
#include "io/range_lock.hpp"
#include "model/job_queue_format.hpp"
#include "tay/queue/files/server_note.hpp"
#include "tay/write/owner_signals.hpp"

namespace varve::tay {

using ServerRank = model::JobService::Rank;

// The signals are on the directory that has the store's path at the construction.
class ServerSignals {
 public:
  ServerSignals(io::FileSystem& files, const std::string& path, ServerRank rank)
      : files_(&files), path_(path), root_(files.open_directory(path)), rank_(rank) {
    if (root_) {  // opening the store reports a failure
      locks_ = io::RangeLocks(**root_);
    }
    locks_.hold(k_serving_signal);
    locks_.hold(own_signal());
  }

  void announce_exit() const { locks_.hold(k_draining_signal); }
  // Whether any other such object has the same rank.
  bool has_rival() const { return is_held(own_signal()); }
  bool sees_stand_in() const { return is_held(k_stand_in_signal); }
  // Whether a server of a later rank has started.
  bool is_outranked() const {
    const std::uint64_t lowest =
        rank_ == ServerRank::stand_in ? k_producer_server_signal : own_signal() + 1;
    return locks_.held_elsewhere(lowest, k_permanent_server_signal + 1);
  }
  bool has_server_note() const { return root_ && (*root_)->identity_of(k_server_note_name); }
  // Whether a temporary server is to leave: for one of a later rank, because its store is gone, or
  // as a stand-in for the reasons in stand_in.hpp.
  bool must_yield() const {
    if (rank_ == ServerRank::permanent || !root_) {
      return false;
    }
    const auto own = (*root_)->identity();
    const auto named = files_->identity_of(io::join(path_, "."));
    if (!own || !named || !own->same_object(*named)) {
      return true;
    }
    return is_outranked() || (rank_ == ServerRank::stand_in &&
                              (is_held(k_store_wanted_signal) || !has_server_note()));
  }

 private:
  bool is_held(std::uint64_t signal) const { return locks_.held_elsewhere(signal, signal + 1); }
  std::uint64_t own_signal() const {
    switch (rank_) {
      case ServerRank::stand_in:
        return k_stand_in_signal;
      case ServerRank::for_producer:
        return k_producer_server_signal;
      case ServerRank::for_worker:
        return k_worker_server_signal;
      default:
        return k_permanent_server_signal;
    }
  }

  io::FileSystem* files_;
  std::string path_;
  Result<std::unique_ptr<io::Directory>> root_;
  ServerRank rank_;
  io::RangeLocks locks_;
};

}  // namespace varve::tay
