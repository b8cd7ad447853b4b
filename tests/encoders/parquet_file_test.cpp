// SPDX-License-Identifier: MIT OR Apache-2.0
// Parquet files put together from others. That readers take them is tests/handing_on's matter.
#include "encoders/parquet/parquet_file.hpp"

#include "base/bytes.hpp"
#include "tests/support.hpp"

namespace varve::test {
namespace {

using output::decode_thrift;
using output::decode_thrift_integer;
using output::decode_thrift_list;
using output::encode_thrift;
using output::encode_thrift_bytes;
using output::encode_thrift_integer;
using output::encode_thrift_list;
using output::ThriftStruct;
using output::ThriftType;

output::ThriftField integer_field(int id, std::int64_t value) {
  return {id, ThriftType::int64, encode_thrift_integer(value)};
}

std::string file_of(std::string_view rows, const std::string& metadata) {
  base::Bytes bytes;
  base::ByteWriter writer(bytes);
  writer.text("PAR1");
  writer.text(rows);
  writer.text(metadata);
  writer.u32le(static_cast<std::uint32_t>(metadata.size()));
  writer.text("PAR1");
  return std::string(base::as_text(bytes));
}

// One row group with one column, whose page begins with the rows; its dictionary is one byte on.
std::string part(std::string_view rows, std::int64_t count) {
  const std::string column =
      encode_thrift({integer_field(5, count),
                     integer_field(9, 4),
                     integer_field(11, 5),
                     {12, ThriftType::structure,
                      encode_thrift({{5, ThriftType::bytes, encode_thrift_bytes("z")}})}});
  const std::string chunk =
      encode_thrift({integer_field(2, 0), {3, ThriftType::structure, column}});
  const std::string group = encode_thrift({{1, ThriftType::list, encode_thrift_list(1, chunk)},
                                           integer_field(3, count),
                                           integer_field(5, 4),
                                           {7, ThriftType::int16, encode_thrift_integer(0)}});
  return file_of(rows, encode_thrift({{1, ThriftType::int32, encode_thrift_integer(1)},
                                      integer_field(3, count),
                                      {4, ThriftType::list, encode_thrift_list(1, group)},
                                      {6, ThriftType::bytes, encode_thrift_bytes("maker")}}));
}

class Collected final : public output::ByteSink {
 public:
  Result<bool> write(std::string_view bytes) override {
    all += bytes;
    return true;
  }
  std::string all;
};

ThriftStruct metadata_of(const std::string& file) {
  EXPECT_TRUE(file.starts_with("PAR1") && file.ends_with("PAR1"));
  const std::size_t length = base::u32le(file.data() + file.size() - 8);
  return decode_thrift(std::string_view(file).substr(file.size() - 8 - length, length)).value();
}

std::int64_t integer(ThriftStruct& fields, int id) {
  return decode_thrift_integer(output::find_field(fields, id)->value).value();
}

TEST(ParquetFile, PlacesFollowTheirRowGroups) {
  Collected out;
  output::ParquetFile file(out);
  ASSERT_TRUE(file.add(part("first rows", 2), 3));
  ASSERT_TRUE(file.add(part("more", 5)));
  ASSERT_TRUE(file.finish({{"key", "value"}}));
  EXPECT_EQ(file.rows(), 7U);
  EXPECT_TRUE(out.all.starts_with("PAR1first rowsmore"));
  ThriftStruct metadata = metadata_of(out.all);
  EXPECT_EQ(integer(metadata, 3), 7);
  EXPECT_EQ(output::find_field(metadata, 6)->value, encode_thrift_bytes("maker"));
  const auto groups = decode_thrift_list(output::find_field(metadata, 4)->value).value();
  ASSERT_EQ(groups.size(), 2U);
  for (std::size_t i = 0; i < groups.size(); ++i) {
    const std::int64_t begin = i == 0 ? 4 : 4 + 10;
    ThriftStruct group = decode_thrift(groups[i]).value();
    EXPECT_EQ(integer(group, 5), begin);
    EXPECT_EQ(integer(group, 7), static_cast<std::int64_t>(i));
    const output::ThriftField* sorting = output::find_field(group, 4);
    ASSERT_EQ(sorting != nullptr, i == 0) << "only the first was said to be sorted";
    if (sorting != nullptr) {
      ThriftStruct sorted = decode_thrift(decode_thrift_list(sorting->value).value()[0]).value();
      EXPECT_EQ(integer(sorted, 1), 3);
    }
    ThriftStruct chunk =
        decode_thrift(decode_thrift_list(output::find_field(group, 1)->value).value()[0]).value();
    EXPECT_EQ(integer(chunk, 2), 0) << "a place that was not given";
    ThriftStruct column = decode_thrift(output::find_field(chunk, 3)->value).value();
    EXPECT_EQ(integer(column, 9), begin);
    EXPECT_EQ(integer(column, 11), begin + 1);
  }
}

TEST(ParquetFile, GoesOnWhereAnotherOneWas) {
  Collected whole;
  output::ParquetFile all(whole);
  Collected out;
  output::ParquetFile first(out);
  for (output::ParquetFile* file : {&all, &first}) {
    ASSERT_TRUE(file->add(part("first", 2)));
  }
  output::ParquetFile second(out);
  ASSERT_TRUE(second.go_on_from(first.state()));
  for (output::ParquetFile* file : {&all, &second}) {
    ASSERT_TRUE(file->add(part("second", 3)));
    ASSERT_TRUE(file->finish({}));
  }
  EXPECT_EQ(out.all, whole.all);
  EXPECT_FALSE(second.go_on_from(""));
  EXPECT_FALSE(second.go_on_from("no state"));
  EXPECT_FALSE(second.go_on_from(first.state() + "x"));
}

TEST(ParquetFile, WhatIsNoParquetFileIsRefused) {
  const std::string good = part("rows", 1);
  Collected out;
  output::ParquetFile file(out);
  for (std::size_t size = 0; size < good.size(); ++size) {
    EXPECT_FALSE(file.add(good.substr(0, size))) << size;
  }
  EXPECT_FALSE(file.add(file_of("rows", "")));
  EXPECT_FALSE(file.add(file_of("rows", encode_thrift({}))));
  EXPECT_FALSE(file.add(file_of("", encode_thrift({integer_field(3, 1), integer_field(4, 1)}))));
  EXPECT_EQ(out.all, "");
}

TEST(Thrift, EndsWhatNeverEnds) {
  // Structs in structs, and a list of more items than there are bytes.
  EXPECT_FALSE(decode_thrift(std::string(1000, '\x1C')));
  EXPECT_FALSE(decode_thrift(std::string("\x19\xF1\xFF\xFF\xFF\xFF\x0F", 7)));
  EXPECT_FALSE(decode_thrift_list(std::string("\xFC\xFF\xFF\xFF\xFF\x0F", 6)));
  // Ids ascend, also those that are written in full.
  const ThriftStruct far{integer_field(1, -5), integer_field(1000, 6)};
  ThriftStruct back = decode_thrift(encode_thrift(far)).value();
  EXPECT_EQ(integer(back, 1000), 6);
  EXPECT_FALSE(decode_thrift(encode_thrift({integer_field(5, 0), integer_field(2, 0)})));
}

}  // namespace
}  // namespace varve::test
