// SPDX-License-Identifier: MIT OR Apache-2.0
// The program in this process, with stdout on a pseudo-terminal.
#pragma once

#include <sys/ioctl.h>

#include <thread>

#include "cli/session.hpp"
#include "tests/support.hpp"

namespace varve::test {

// `out` is what a terminal of `columns` received. Stdin is empty, and stderr must fit a pipe.
inline RunResult on_terminal(unsigned short columns, const std::vector<std::string>& words) {
  int master = ::posix_openpt(O_RDWR | O_NOCTTY | O_CLOEXEC);
  EXPECT_TRUE(master >= 0 && ::grantpt(master) == 0 && ::unlockpt(master) == 0);
  const winsize size{50, columns, 0, 0};
  EXPECT_EQ(::ioctl(master, TIOCSWINSZ, &size), 0);
  const int screen = ::open(::ptsname(master), O_WRONLY | O_NOCTTY | O_CLOEXEC);
  detail::Pipe in;
  detail::Pipe err;
  detail::Pipe::close_end(in.write_end);
  RunResult result;
  std::thread reader([&] {
    while (master >= 0) {
      detail::drain(master, result.out);
    }
  });
  result.exit_code = cli::run({formats(), io::posix_file_system(), io::system_environment(),
                               in.read_end, screen, err.write_end},
                              words);
  ::close(screen);
  reader.join();
  detail::Pipe::close_end(err.write_end);
  while (err.read_end >= 0) {
    detail::drain(err.read_end, result.err);
  }
  std::erase(result.out, '\r');
  return result;
}

}  // namespace varve::test
