// SPDX-License-Identifier: MIT OR Apache-2.0
// What the tests of `convert` share: a file system with a source and a target, and their types.
#pragma once

#include <gmock/gmock.h>

#include "kladde/admin/convert.hpp"
#include "kladde/format.hpp"
#include "tests/kladde/convert/typed_open.hpp"
#include "tests/kladde/helpers.hpp"
#include "varve/kladde_document.hpp"

namespace varve::kladde::test::converting {

using Inventory = std::map<std::string, std::uint32_t>;

inline std::string hex_of(std::string_view bytes) { return base::to_hex(base::as_bytes(bytes)); }

class Convert : public ::testing::Test {
 protected:
  template <class T>
  void store(const T& value) {
    std::ignore = files.erase(k_path);
    must(must(Document<T>::create(files, k_path, value)).close());
  }
  // For what Document does not write. The root is allocation 1, and the others follow it.
  void store_raw(const TypeTable& table, const std::vector<std::string>& allocations_in_hex) {
    std::ignore = files.erase(k_path);
    must(Store::create(files, k_path));
    const auto raw = must(Store::open(files, k_path));
    Transaction change;
    Id id = 0;
    for (const std::string& bytes : allocations_in_hex) {
      change.write(++id, 0, hex(bytes));
    }
    change.write(100, 0, must(encode_type_table(table)));
    must(raw->commit(change));
    raw->set_roots({1, 100, 0, type_fingerprint(table)});
    must(raw->close());
  }

  // Converts the source, which must stay as it is, and reads the copy without Varve's readers.
  typed_open::File converted() {
    std::ignore = files.erase("/new");
    const base::Bytes before = must(files.get(k_path));
    report = must(convert_document(files, k_path, "/new", request));
    EXPECT_TRUE(must(files.get(k_path)) == before);
    FindingList findings;
    const auto view = must(format().open(files, "/new", {}));
    EXPECT_EQ(must(view->verify({}, findings)).verdict, Verdict::clean);
    EXPECT_EQ(findings.total(), 0U);
    const base::Bytes bytes = must(files.get("/new"));
    EXPECT_EQ(report.actions.at(0).length, bytes.size());
    return typed_open::File(base::as_text(bytes));
  }
  template <class T>
  typed_open::File converted(const T& value) {
    store(value);
    typed_open::File file = converted();
    EXPECT_TRUE(typed_open::value_of<T>(file) == value);
    return file;
  }
  // The error of a conversion, which must change nothing.
  Error refusal() {
    const auto before = std::pair(files.paths(), must(files.get(k_path)));
    const auto result = convert_document(files, k_path, "/refused", request);
    EXPECT_EQ(files.paths(), before.first);
    EXPECT_TRUE(must(files.get(k_path)) == before.second);
    return result ? throw std::logic_error("it was converted") : result.error();
  }
  std::string warnings() const { return report.detail.find("warnings")->text(); }

  io::SimulatedFileSystem files{{nullptr, false}};
  WriteRequest request;
  WriteReport report;
};

}  // namespace varve::kladde::test::converting
