// How commands are told about an S3 store: by flags, and by the variables that the tools of AWS use.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "net/s3/location.h"
#include "tools/cli/command.h"

namespace vnetfs::cli {

inline constexpr std::size_t kS3RequestsAtOnce = 32;

// The flags for an S3 store, behind `others`.
std::vector<Flag> s3_options(std::vector<Flag> others = std::vector<Flag>());

inline bool is_s3_url(std::string_view text) { return text.starts_with("s3://"); }
// Reads "s3://BUCKET[/PREFIX]", the flags and the variables. Fails with `invalid_argument` or `bad_config`.
Result<s3_client::Location> s3_location(const Invocation& invocation, std::string_view url);
Result<s3_client::Credentials> s3_credentials();

// The content of a file with certificates or a secret. Fails with `bad_config`.
Result<std::string> read_option_file(const std::string& path);

}  // namespace vnetfs::cli
