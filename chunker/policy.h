// Storage policy of a file: how it is divided into chunks, compressed and erasure-coded. Policies
// are stored in inodes and sent in requests; every receiver must validate them.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/codec.h"
#include "base/limits.h"
#include "base/result.h"

namespace vnetfs::chunker {

enum class Cutting : std::uint8_t { fixed = 0, content = 1 };
constexpr Cutting max_enum_value(Cutting) { return Cutting::content; }

enum class Compression : std::uint8_t { none = 0, lz4 = 1, lz4_high = 2 };
constexpr Compression max_enum_value(Compression) { return Compression::lz4_high; }

// fixed: all chunks but the last have `average` bytes; minimum and maximum are ignored.
// content: content-defined chunks with a mean size of `average`. All but the last have at least `minimum` bytes, and
// none has more than `maximum`.
struct CutPolicy {
  Cutting kind = Cutting::fixed;
  std::uint32_t minimum = kChunkSizeDefault;
  std::uint32_t average = kChunkSizeDefault;
  std::uint32_t maximum = kChunkSizeDefault;

  static CutPolicy fixed(std::uint32_t size) { return {Cutting::fixed, size, size, size}; }
  // The bounds are a quarter of the average and four times the average, within kChunkSizeMax.
  static CutPolicy content(std::uint32_t average);

  bool operator==(const CutPolicy&) const = default;
  VORTEX_FIELDS(kind, minimum, average, maximum)
};

// Numbers of shards. 0 + 0: whole copies instead.
struct CodePolicy {
  std::uint8_t data = 0;
  std::uint8_t parity = 0;

  bool coded() const { return data != 0; }
  int shards() const { return data + parity; }
  bool operator==(const CodePolicy&) const = default;
  VORTEX_FIELDS(data, parity)
};

inline constexpr int kShardsMax = 16;
// "4+2" or "none".
std::string to_string(const CodePolicy& code);

struct Policy {
  CutPolicy cut;
  Compression compression = Compression::lz4;
  CodePolicy code;

  bool operator==(const Policy&) const = default;
  VORTEX_FIELDS(cut, compression, code, kExtensions)
};

Status validate(const CutPolicy& cut);
Status validate(const CodePolicy& code);
// Returns `bad_config`, with the setting and its valid values.
Status validate(const Policy& policy);

// Changes a setting given as text:
//   cut=fixed|content
//   chunk=4MiB                      size, or average size for cut=content
//   chunk-min=1MiB, chunk-max=8MiB  only for cut=content; reset by cut and chunk
//   compression=none|lz4|lz4-high
//   code=none|4+2                   data and parity shards
// Returns a valid policy, or an error that explains what is wrong.
Result<Policy> with_setting(Policy policy, std::string_view name, std::string_view value);
// For example "cut=content chunk=1MiB compression=lz4 code=none". chunk-min and chunk-max are included if
// they are not the defaults. Applying these settings in order gives an equivalent policy.
std::string to_string(const Policy& policy);
const char* name_of(Cutting cutting);
const char* name_of(Compression compression);

}  // namespace vnetfs::chunker
