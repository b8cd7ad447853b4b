// SPDX-License-Identifier: MIT OR Apache-2.0
// https archives: only a certificate that is for the host, and signed by whom the user trusts, will
// do.
#include <cstdio>

#include "tests/remote/remote_support.hpp"

namespace varve::serve::test {
namespace {

using varve::test::run_command;
using varve::test::run_tool;
using varve::test::RunOptions;
using varve::test::RunResult;

// TLS in front of a server on loopback.
class TlsProxy {
 public:
  TlsProxy(const std::filesystem::path& certificate, const std::string& url) {
    const std::string command = "python3 " VARVE_TEST_SOURCE_DIR "/tests/remote/tls_proxy.py " +
                                certificate.string() + " " + certificate.string() + ".key " +
                                url.substr(url.rfind(':') + 1) + " </dev/fd/" +
                                std::to_string(read_end_);
    process_ = ::popen(command.c_str(), "r");
    ::close(read_end_);
    if (process_ == nullptr || std::fscanf(process_, "%d", &port_) != 1) {
      throw std::runtime_error("no TLS proxy");
    }
  }
  TlsProxy(const TlsProxy&) = delete;
  TlsProxy& operator=(const TlsProxy&) = delete;
  ~TlsProxy() {
    ::close(write_end_);  // it ends with its input
    ::pclose(process_);
  }
  std::string url(const std::string& host = "127.0.0.1") const {
    return "https://" + host + ":" + std::to_string(port_);
  }

 private:
  static std::array<int, 2> make_pipe() {
    std::array<int, 2> ends{};
    if (::pipe(ends.data()) != 0) {
      throw std::runtime_error("no pipe");
    }
    ::fcntl(ends[1], F_SETFD, FD_CLOEXEC);
    return ends;
  }

  std::array<int, 2> pipe_ = make_pipe();
  int read_end_ = pipe_[0];
  int write_end_ = pipe_[1];
  std::FILE* process_ = nullptr;
  int port_ = 0;
};

class RemoteTls : public ::testing::Test {
 protected:
  void SetUp() override {
    if (std::string_view(VARVE_TEST_TOOL).empty()) {
      GTEST_SKIP() << "the program is not built";
    }
  }
  // A certificate that signs itself; its key lies beside it.
  std::filesystem::path make_certificate(const std::string& name, const std::string& hosts) {
    const std::filesystem::path path = scratch_ / name;
    const RunResult made = run_command(
        {"openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1",
         "-nodes", "-days", "2", "-subj", "/CN=" + name, "-addext", "subjectAltName=" + hosts,
         "-keyout", path.string() + ".key", "-out", path.string()});
    EXPECT_EQ(made.exit_code, 0) << made.err;
    return path;
  }
  static void expect_refused(const RunResult& result, const std::string& why) {
    EXPECT_EQ(result.exit_code, 74) << why;
    EXPECT_EQ(result.out, "") << why;
    EXPECT_NE(result.err.find("certificate"), std::string::npos) << why << ": " << result.err;
  }

  ScratchDirectory scratch_;
  std::filesystem::path archive_ = make_archive(scratch_ / "archive");
  ArchiveServer server_{archive_};
};

TEST_F(RemoteTls, ReadsFromAHostThatItsCertificateNames) {
  const auto certificate = make_certificate("ours", "IP:127.0.0.1,DNS:localhost");
  const TlsProxy proxy(certificate, server_.url());
  const std::string here = run_tool({"cat", archive_.string()}).out;
  for (const char* const host : {"127.0.0.1", "localhost"}) {
    const RunResult there = run_tool({"cat", "--ca-file", certificate.string(), proxy.url(host)});
    EXPECT_EQ(there.exit_code, 0) << there.err;
    EXPECT_EQ(there.out, here);
  }
  RunOptions options;
  options.environment = {{"SSL_CERT_FILE", certificate.string()}};
  const std::string copy = (scratch_ / "copy").string();
  EXPECT_EQ(run_tool({"mirror", proxy.url(), copy}, options).exit_code, 0);
  EXPECT_EQ(run_tool({"mirror", "--ca-file", certificate.string(), proxy.url(), copy}).exit_code,
            0);
  EXPECT_EQ(run_tool({"diff", archive_.string(), copy}).exit_code, 0);
}

TEST_F(RemoteTls, RefusesARedirectToPlainHttp) {
  const auto certificate = make_certificate("ours", "IP:127.0.0.1");
  const TlsProxy proxy(certificate, server_.url());
  const ArchiveServer plain(archive_);
  server_.tamper([&](const Asked& asked, Answer& answer) {
    answer = Answer::redirect(307, plain.url() + asked.target);
  });
  const RunResult result = run_tool({"cat", "--ca-file", certificate.string(), proxy.url()});
  EXPECT_EQ(result.exit_code, 74);
  EXPECT_NE(result.err.find("insecure"), std::string::npos) << result.err;
  EXPECT_EQ(plain.requests("listSegments"), 0U);
}

TEST_F(RemoteTls, RefusesEveryOtherCertificate) {
  const auto ours = make_certificate("ours", "IP:127.0.0.1");
  const auto other = make_certificate("other", "IP:127.0.0.1");
  const auto elsewhere = make_certificate("elsewhere", "DNS:archive.example.org");
  const TlsProxy proxy(ours, server_.url());
  expect_refused(run_tool({"cat", proxy.url()}), "signed by nobody known");
  expect_refused(run_tool({"cat", "--ca-file", other.string(), proxy.url()}), "signed by another");
  expect_refused(run_tool({"cat", "--ca-file", ours.string(), proxy.url("localhost")}),
                 "for another name");
  const TlsProxy stranger(elsewhere, server_.url());
  expect_refused(run_tool({"mirror", "--ca-file", elsewhere.string(), stranger.url(),
                           (scratch_ / "copy").string()}),
                 "for another host");
  const auto common = make_certificate("localhost", "DNS:other.test");
  const TlsProxy named(common, server_.url());
  expect_refused(run_tool({"cat", "--ca-file", common.string(), named.url("localhost")}),
                 "a common name does not count beside alternative names");
  EXPECT_EQ(server_.requests("listSegments"), 0U) << "nothing was asked before that was certain";

  EXPECT_EQ(run_tool({"cat", "--ca-file", (scratch_ / "none").string(), proxy.url()}).exit_code,
            66);
  varve::test::write_file(scratch_ / "text", "no certificate\n");
  expect_refused(run_tool({"cat", "--ca-file", (scratch_ / "text").string(), proxy.url()}),
                 "a file without certificates");
}

}  // namespace
}  // namespace varve::serve::test
