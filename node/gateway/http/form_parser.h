// Parses the body with which a browser uploads a file, multipart/form-data: some fields, and then the field "file".
#pragma once

#include <optional>
#include <string>

#include "base/bytes.h"
#include "base/limits.h"
#include "base/result.h"
#include "node/gateway/http/shared_names.h"

namespace vnetfs::gateway {

// The maximum size of everything before the content of the file.
inline constexpr std::size_t kFormFieldsMax = 32 * kKiB;

// The boundary in this value of Content-Type; nothing if it is not that of a form.
std::optional<std::string> form_boundary(std::string_view type);

class FormParser {
 public:
  struct Step {
    std::size_t used = 0;  // 0: more input is needed
    ByteView data;         // of the file, in the input
  };
  explicit FormParser(const std::string& boundary) : delimiter_("\r\n--" + boundary) {}

  // The input begins with the first byte that was not used. Fails with `bad_message` or `too_large`.
  Result<Step> parse(ByteView input);
  bool has_fields() const { return state_ >= State::file; }
  // What follows the file is ignored.
  bool ended() const { return state_ == State::ended; }
  // With names in lower case, each once.
  const HttpFields& fields() const { return fields_; }
  const std::string& file_name() const { return file_name_; }

 private:
  enum class State { begin, fields, file, ended };
  Result<std::size_t> parse_field(std::string_view text);

  const std::string delimiter_;
  State state_ = State::begin;
  std::size_t used_ = 0;  // before the file
  HttpFields fields_;
  std::string file_name_;
};

}  // namespace vnetfs::gateway
