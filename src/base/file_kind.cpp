#include "base/file_kind.h"

#include <fstream>
#include <utility>

#include "base/text.h"

namespace parajoule::base {

FileFormat file_format(std::string_view head) {
  using enum FileKind;
  using namespace std::string_view_literals;
  static constexpr std::pair<std::string_view, FileFormat> signatures[] = {
      {"version https://git-lfs",
       {lfs_pointer, "a pointer of Git LFS", "is a pointer of Git LFS; run `git lfs pull`"}},
      {"\x1f\x8b\x08", {compressed, "a gzip file", "is compressed: unpack it first (gunzip)"}},
      {"\3757zXZ", {compressed, "an xz file", "is compressed: unpack it first (unxz)"}},
      {"\x28\xb5\x2f\xfd", {compressed, "a zstd file", "is compressed: unpack it first (unzstd)"}},
      {"PK\3\4", {zip, "a zip archive"}},
      {"\x89PJC", {checkpoint, "a checkpoint of Parajoule"}},
      {"GGUF", {gguf, "a GGUF file"}},
      {"\x93NUMPY", {npy, "a .npy file"}},
      {"\x89HDF\r\n\x1a\n", {hdf5, "an HDF5 file"}},
      {"CDF", {netcdf, "a NetCDF file"}},
      {"GRIB", {grib, "a GRIB file"}},
      {"SQLite format 3\0"sv, {sqlite, "an SQLite file"}},
      {"PAR1\x15", {columns, "a Parquet file"}},
      {"ARROW1\0"sv, {columns, "an Arrow file"}},
      {"\xff\xff\xff\xff", {columns, "an Arrow stream"}},
      {"\x88\xd8\x34\x01", {llmc_tokens, "a token file of llm.c"}},  // 20240520
      {"\xa1\xd9\x34\x01", {llmc_tokens, "a token file of llm.c"}},  // 20240801
      {"LITPKDS", {lit_tokens, "a token file of lit-gpt"}},
      {"MMIDIDX\0"sv, {megatron_index, "an index of Megatron"}},
      {"\xff\xd8\xff", {jpeg, "a JPEG image"}},
      {"\x89PNG\r\n\x1a\n", {png, "a PNG image"}}};
  const auto begins_object = [](std::string_view text) {
    return text.starts_with('{') && trimmed(text.substr(1)).starts_with('"');
  };
  // The 64-bit length of a safetensors header can look like a signature, so it is tested first.
  if (head.size() > 10 && head.substr(6, 2) == "\0\0"sv && head[10] != '\0' &&
      begins_object(head.substr(8)))
    return {safetensors, "a safetensors file"};
  for (const auto& [signature, format] : signatures)
    if (head.starts_with(signature)) return format;
  if (head.starts_with("BZh") && head.find("1AY&SY") == 4)  // the first block, after its size
    return {compressed, "a bzip2 file", "is compressed: unpack it first (bunzip2)"};
  if (head.size() >= 2 && head[0] == '\x80' && head[1] >= 2 && head[1] <= 5)
    return {pickle, "a Python pickle"};
  head = trimmed(head.substr(head.starts_with("\xef\xbb\xbf") ? 3 : 0));
  if (begins_object(trimmed(head.substr(head.starts_with('[') ? 1 : 0))))
    return {json_lines, "JSON"};
  return {};
}

FileKind file_kind(const std::filesystem::path& file) {
  if (std::error_code none; !std::filesystem::is_regular_file(file, none)) return FileKind::unknown;
  std::string head(format_bytes, ' ');
  std::ifstream(file, std::ios::binary).read(head.data(), std::ssize(head));
  return file_format(head).kind;
}

}  // namespace parajoule::base
