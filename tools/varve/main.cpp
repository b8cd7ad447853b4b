// SPDX-License-Identifier: MIT OR Apache-2.0
#include <fcntl.h>

#include <cerrno>
#include <string>
#include <tuple>
#include <vector>

#include "cli/interrupt.hpp"
#include "cli/session.hpp"
#include "io/descriptor_limit.hpp"

namespace {

// A file must never get the number of a standard stream that the caller closed (`>&-`): what is
// said there would be written into a store.
void occupy_closed_streams() {
  for (int stream = 0; stream < 3; ++stream) {
    if (::fcntl(stream, F_GETFD) == -1 && errno == EBADF) {
      // The other way round, so that to use it stays an error.
      std::ignore = ::open("/dev/null", stream == 0 ? O_WRONLY : O_RDONLY);
    }
  }
}

}  // namespace

int main(int argc, char** argv) {
  occupy_closed_streams();
  varve::cli::exit_when_memory_runs_out();
  varve::cli::set_up_signals();
  varve::io::may_raise_descriptor_limit = true;
  const varve::cli::Context context{varve::formats(), varve::io::posix_file_system(),
                                    varve::io::system_environment()};
  return varve::cli::run(context, std::vector<std::string>(argv + (argc > 0 ? 1 : 0), argv + argc));
}
