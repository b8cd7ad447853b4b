// SPDX-License-Identifier: MIT OR Apache-2.0
// A program that changes its types over eleven releases, and opens the files of all earlier ones.
#include "kladde/format.hpp"
#include "tests/kladde/counting.hpp"
#include "tests/kladde/document/shop_releases.hpp"
#include "tests/kladde/scripted.hpp"

namespace varve::kladde::test::shop {
namespace {

template <class T>
constexpr bool k_in_cents = std::derived_from<T, Release9>;
template <class T>
using CustomerOf = typename decltype(T::customers)::mapped_type;
template <class T>
using CardOf = std::conditional_t<std::same_as<CustomerOf<T>, Customer6>, later::Card, Card>;

template <class T>
Result<Document<T>> start(io::FileSystem& files, const StoreOptions& options = {}) {
  if constexpr (k_in_cents<T>) {
    return Document<T>::open_evolving(files, k_path, steps_to_cents<T>(), {}, options);
  } else {
    return Document<T>::open_evolving(files, k_path, {}, options);
  }
}

// The same shop in every release.
template <class T>
T sample() {
  using Tier = decltype(CustomerOf<T>::tier);
  T value;
  value.price = k_in_cents<T> ? 4200 : 42;
  value.customers[7].tier = Tier::basic;
  value.customers[7].payment = Cash();
  value.customers[300].tier = Tier::gold;
  value.customers[300].address.street = "Elm";
  value.customers[300].payment.template emplace<CardOf<T>>().number = "4111";
  value.sales = {-300, 5};
  value.motto = "fresh";
  return value;
}

// A file with a journal, and with an erased entry whose slot points to freed allocations.
template <class T>
void write_sample(io::FileSystem& files) {
  auto document = must(start<T>(files));
  T value = sample<T>();
  value.customers[1] = value.customers[300];
  must(document.root().set(value));
  must(document.root().field(&T::customers).erase(1));
}

// The value as the command line shows it, with the customers in order.
std::string shown(io::FileSystem& files) {
  const auto view = must(format().open(files, k_path, {}));
  std::string text;
  for (const char* part : {"/price", "/customers/7", "/customers/300", "/customers/1", "/sales",
                           "/motto", "/hours", "/tax"}) {
    FindingList findings;
    const auto got = view->get(part, {}, findings);
    text += got ? got->document.find("resolved")->text() + "\n" : "nothing\n";
  }
  return text;
}

template <class T>
std::string shown_when_created(const T& value) {
  io::SimulatedFileSystem files{{nullptr, false}};
  must(Document<T>::create(files, k_path, value));
  return shown(files);
}

// First as a reader, which changes nothing, and then as the writer.
template <class T>
void expect_sample(io::SimulatedFileSystem& files) {
  static const std::string expected = shown_when_created(sample<T>());
  const base::Bytes before = must(files.get(k_path));
  const auto read = must(must(start<T>(files, {.read_only = true})).root().get());
  EXPECT_EQ(shown_when_created(read), expected);
  EXPECT_EQ(must(files.get(k_path)), before);
  must(must(start<T>(files)).close());
  EXPECT_EQ(shown(files), expected);
  EXPECT_TRUE(Document<T>::open(files, k_path, {}, k_in_cents<T> ? 2 : 1));
  FindingList findings;
  EXPECT_EQ(must(must(format().open(files, k_path, {}))->verify({}, findings)).verdict,
            Verdict::clean);
}

template <class T>
std::string reason_to_refuse(io::FileSystem& files) {
  const auto document = start<T>(files);
  return document ? "" : document.error().reason;
}

struct Release {
  void (*write)(io::FileSystem&);
  void (*expect)(io::SimulatedFileSystem&);
  std::string (*refusal)(io::FileSystem&);
};
template <class... T>
constexpr std::array<Release, sizeof...(T)> k_releases_of{
    Release{write_sample<T>, expect_sample<T>, reason_to_refuse<T>}...};
constexpr auto k_releases =
    k_releases_of<Release0, Release1, Release2, Release3, Release4, Release5, Release6, Release7,
                  Release8, Release9, Release10>;

// The sample as Varve 0.5 wrote it for Release0: without a version, and with an erase in its
// journal. The rest is zeros.
base::Bytes file_of_varve_0_5() {
  const std::pair<std::size_t, const char*> runs[] = {
      {0,
       "i0tMQURERQ0KGgoMAAAAAAYAAAAHAAAAAAAAACTWTRT08BgT1m4/GyJSRfMFAAAAAQIAAAAAAAAAdQAAAQgAZ29u"
       "ZQEFADABNAABAQAAAQAAAAEAAAACAAAAAQcAAAAAAAAAAAAAAAAAAAEsAQEIAAAAAQAAAAkAAAABCADU/gUAAQkA"
       "ZnJlc2gBFAAqAAAAAwAAAAQAAAAFAAAAAQAAwQGLYAEHAEVsbQEIADQxMTFaUz1KAAAAAAAAAAAKAAAAAAAAAJYp"
       "ll0="},
      {4096,
       "i0tMQURERQ0KGgoMAAAAAAYAAAAHAAAAAAAAACTWTRT08BgT1m4/GyJSRfMEAAAAAQEAAAAAAAAAWAAAAQgAZ29u"
       "ZQEFADABJAABAQAAAQAAAAEAAAACAAAAAQcAAAAAAAAAAAAAAAAAAAEIANT+BQABCQBmcmVzaAEUACoAAAADAAAA"
       "BAAAAAUAAAABAADBAYtgl9ca1AAAAAAAAAAABwAAAAAAAAAzboul"},
      {8192,
       "nAIDAQAEZ29uZQMCAAEwAwMAIAEBAAABAAAAAQAAAAIAAAABBwAAAAAAAAAAAAAAAAAAAwQABNT+BQADBQAFZnJl"
       "c2gDBgAQKgAAAAMAAAAEAAAABQAAAAMHAMEBEoAEU2hvcAQFcHJpY2UBCWN1c3RvbWVycwIFc2FsZXMPBW1vdHRv"
       "CAaEDgoBgAhDdXN0b21lcgMEdGllcgYHYWRkcmVzcwcHcGF5bWVudAyBBFRpZXIBAgAFYmFzaWMAAQRnb2xkAIAH"
       "QWRkcmVzcwEGc3RyZWV0CIQLC4UJhgqBB1ZhcmlhbnQEAgAEQ2FzaAABBENhcmQBBm51bWJlcgiABFNsb3QDBGxp"
       "dmUDA2tleQQFdmFsdWUFhQ2EEQWFEMMdkdk="},
      {12288,
       "AgEAAAAAAAAAwQASgARTaG9wBAVwcmljZQEJY3VzdG9tZXJzAgVzYWxlcw8FbW90dG8IBoQOCgGACEN1c3RvbWVy"
       "AwR0aWVyBgdhZGRyZXNzBwdwYXltZW50DIEEVGllcgECAAViYXNpYwABBGdvbGQAgAdBZGRyZXNzAQZzdHJlZXQI"
       "hAsLhQmGCoEHVmFyaWFudAQCAARDYXNoAAEEQ2FyZAEGbnVtYmVyCIAEU2xvdAMEbGl2ZQMDa2V5BAV2YWx1ZQWF"
       "DYQRBYUQAGdkHA=="},
      {16384, "IwMIAANFbG0DCQAENDExMQMDIBABLAEBCAAAAAEAAAAJAAAAVm6daQ=="},
      {20480, "CQECAQEDAwABAJ+R1I0="},
  };
  base::Bytes bytes(24576);
  for (const auto& [offset, text] : runs) {
    std::ranges::copy(base::from_base64(text).value(), bytes.data() + offset);
  }
  return bytes;
}

TEST(DocumentEvolution, EachReleaseOpensTheFileOfEveryEarlierOne) {
  for (std::size_t writer = 0; writer < k_releases.size(); ++writer) {
    for (std::size_t opener = writer; opener < k_releases.size(); ++opener) {
      SCOPED_TRACE(std::to_string(writer) + " to " + std::to_string(opener));
      io::SimulatedFileSystem files{{nullptr, false}};
      k_releases[writer].write(files);
      k_releases[opener].expect(files);
    }
  }
}

TEST(DocumentEvolution, AFileOfVarve05PassesEveryReleaseOrSkipsToIt) {
  const auto aged = memory(file_of_varve_0_5());
  for (const Release& release : k_releases) {
    release.expect(*aged);
    release.expect(*memory(file_of_varve_0_5()));
  }
  EXPECT_EQ(shown(*aged), R"(4200
{"payment":"Cash","address":{"street":"","country":"DE"},"tier":"basic"}
{"payment":{"Card":{"months":12,"number":"4111"}},"address":{"street":"Elm","country":"DE"},)"
                          R"("tier":"gold"}
nothing
[-300,5]
{"Some":{"0":"fresh"}}
["9-17"]
0.19
)");
}

TEST(DocumentEvolution, AnOlderReleaseRefusesTheFileAndLeavesItUnchanged) {
  constexpr std::size_t k_reordering = 4;  // which loses nothing in either direction
  constexpr std::size_t k_step = 9;
  for (std::size_t writer = 1; writer < k_releases.size(); ++writer) {
    io::SimulatedFileSystem files{{nullptr, false}};
    k_releases[writer].write(files);
    const base::Bytes before = must(files.get(k_path));
    for (std::size_t opener = 0; opener < writer - (writer == k_reordering ? 1 : 0); ++opener) {
      EXPECT_EQ(k_releases[opener].refusal(files),
                writer >= k_step && opener < k_step ? "unknown-version" : "schema-mismatch")
          << writer << " to " << opener;
      EXPECT_EQ(must(files.get(k_path)), before);
    }
  }
}

TEST(DocumentEvolution, AFileThatIsUpToDateIsNotRewritten) {
  const auto files = memory(file_of_varve_0_5());
  must(must(start<Release10>(*files)).close());
  const io::FileIdentity converted = must(files->identity_of(k_path));
  CountingFiles counted(*files);
  must(must(start<Release10>(counted)).close());
  EXPECT_EQ(counted.take().written_bytes, 0U);
  EXPECT_TRUE(must(files->identity_of(k_path)).same_object(converted));
}

TEST(DocumentEvolution, AReaderFollowsAnOlderWriterAndThenItsUpgrade) {
  const auto files = memory(file_of_varve_0_5());
  auto reader = must(start<Release10>(*files, {.read_only = true}));
  const auto price = reader.root().field(&Release10::price);
  EXPECT_FALSE(must(reader.refresh()));
  EXPECT_EQ(price.set(1).error().reason, "read_only");
  EXPECT_FALSE(reader.root().field(&Release10::hours).push_back("never"));
  {
    auto writer = must(start<Release0>(*files));
    for (const int euros : {43, 44}) {
      must(writer.root().field(&Release0::price).set(euros));
      must(writer.root().field(&Release0::customers).put(static_cast<std::uint16_t>(euros), {}));
      EXPECT_TRUE(must(reader.refresh()));
      EXPECT_EQ(must(price.get()), 100 * euros);
      EXPECT_TRUE(must(reader.root().field(&Release10::customers).contains(euros)));
      EXPECT_FALSE(must(reader.refresh()));
    }
  }
  auto older = must(start<Release2>(*files, {.read_only = true}));
  auto writer = must(start<Release10>(*files));
  for (const int cents : {1, 2}) {
    must(writer.root().field(&Release10::price).set(cents));
    EXPECT_TRUE(must(reader.refresh()));
    EXPECT_EQ(must(reader.root().field(&Release10::price).get()), cents);
    EXPECT_EQ(older.refresh().error().reason, "unknown-version");
    EXPECT_EQ(must(older.root().field(&Release2::price).get()), 44);
  }
}

TEST(DocumentEvolution, TheChangeIsAtomicAcrossEveryCrashAndFailingCall) {
  io::SimulatedFileSystem before;
  must(before.put(k_path, file_of_varve_0_5()));
  before.settle();
  const std::string old_value = shown_when_created(sample<Release0>());
  const std::string new_value = shown_when_created(sample<Release10>());
  const auto run = [](io::SimulatedFileSystem& files, Promises& promises) {
    if (start<Release10>(files)) {
      promises.acknowledge(1);
    }
  };
  const auto check = [&](io::SimulatedFileSystem& files, const Claim& claim) -> std::string {
    if (const std::string found = shown(files);
        found != new_value && (found != old_value || claim.owed() > 0)) {
      return "the crash left " + found;
    }
    if (const auto again = start<Release10>(files); !again) {
      return again.error().text();
    }
    return shown(files) == new_value ? "" : "the next start made " + shown(files);
  };
  io::CrashOptions options;
  options.max_candidates = small_run() ? 3 : 10;
  const auto crashes = varve::test::every_crash(before.image(), run, check, options);
  EXPECT_EQ(crashes.problems, 0U) << crashes.first_problem;
  EXPECT_GT(crashes.report.states, 5U);
  varve::test::CallOptions call_options;
  call_options.crash_candidates = 0;
  const auto calls = varve::test::every_call(before.image(), run, check, call_options);
  EXPECT_EQ(calls.problems, 0U) << calls.first_problem;
  EXPECT_TRUE(varve::test::publish_row("kladde: documents", "open_evolving", crashes));
  EXPECT_TRUE(varve::test::publish_row("kladde: documents", "open_evolving", calls));
}

}  // namespace
}  // namespace varve::kladde::test::shop
