#include "tools/cli/s3_options.h"

#include <fstream>

#include "base/limits.h"
#include "net/http/uri.h"
#include "tools/cli/connection.h"

namespace vnetfs::cli {

std::vector<Flag> s3_options(std::vector<Flag> others) {
  others.push_back({"--endpoint", "URL", "use this S3 server (default: AWS_ENDPOINT_URL)"});
  others.push_back({"--ca-file", "FILE", "trust these certificates (default: AWS_CA_BUNDLE, or those of the system)"});
  return others;
}

Result<std::string> read_option_file(const std::string& path) {
  std::ifstream file(path);
  std::string text(kMiB, '\0');
  text.resize(static_cast<std::size_t>(file.read(text.data(), kMiB).gcount()));
  if (text.empty() || !file.eof())
    return Error(Code::bad_config, "cannot read " + path + ": it is missing, unreadable, empty or larger than 1 MiB");
  return text;
}

Result<s3_client::Credentials> s3_credentials() {
  const Environment variable = process_environment();
  const auto key = variable("AWS_ACCESS_KEY_ID"), secret = variable("AWS_SECRET_ACCESS_KEY");
  if (!key || !secret)
    return Error(Code::bad_config, "no S3 credentials given (set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY)");
  return s3_client::Credentials{*key, *secret,
                                variable("AWS_REGION").value_or(variable("AWS_DEFAULT_REGION").value_or("us-east-1")),
                                variable("AWS_SESSION_TOKEN").value_or("")};
}

Result<s3_client::Location> s3_location(const Invocation& invocation, std::string_view url) {
  std::string_view rest = is_s3_url(url) ? url.substr(5) : "";
  s3_client::Location location{.bucket = std::string(http::take_until(rest, '/'))};
  if (location.bucket.empty() || location.bucket.find_first_of(":@") != std::string::npos)
    return Error(Code::invalid_argument, "invalid address of a bucket: expected s3://BUCKET or s3://BUCKET/PREFIX");
  location.prefix = std::string(rest) + (rest.empty() || rest.ends_with('/') ? "" : "/");
  const Environment variable = process_environment();
  location.endpoint = invocation.text("--endpoint").value_or(variable("AWS_ENDPOINT_URL").value_or(""));
  if (location.endpoint.empty())
    return Error(Code::bad_config, "no S3 server given (use --endpoint or set AWS_ENDPOINT_URL)");
  ASSIGN_OR_RETURN(location.credentials, s3_credentials());
  const std::string file = invocation.text("--ca-file").value_or(variable("AWS_CA_BUNDLE").value_or(""));
  if (!file.empty() && location.endpoint.starts_with("https:")) {
    ASSIGN_OR_RETURN(location.authorities, read_option_file(file));
  }
  return location;
}

}  // namespace vnetfs::cli
