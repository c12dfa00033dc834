#include "tools/cli/output.h"

#include <nlohmann/json.hpp>
#include <ostream>

#include "base/check.h"

namespace vnetfs::cli {

Output::Output(bool json, std::ostream& out, std::ostream& err)
    : json_(json), out_(out), err_(err), object_(std::make_unique<nlohmann::json>(nlohmann::json::object())) {}

Output::~Output() = default;

void Output::text(std::string_view lines) {
  if (!json_) out_ << lines;
}

void Output::warn(std::string_view problem) {
  if (json_) return;
  out_.flush();
  err_ << "vortex: " << problem << "\n";
}

void Output::put(const std::string& name, nlohmann::json value) {
  if (json_) (*object_)[name] = std::move(value);
}

void Output::put_all(const nlohmann::json& members) {
  CHECK(members.is_object());
  if (json_) object_->update(members);
}

int Output::finish(const Status& status) {
  if (!status.ok()) {
    const Error& error = status.error();
    if (json_) {
      nlohmann::json members = {{"code", code_info(error.code()).name}, {"message", error.message()}};
      if (!hint_.empty()) members["hint"] = hint_;
      (*object_)["error"] = std::move(members);
    } else {
      warn(error.message());
      if (!hint_.empty()) err_ << "hint: " << hint_ << "\n";
    }
  }
  // File names may not be valid UTF-8.
  if (json_ && !(contents_ && status.ok()))
    out_ << object_->dump(2, ' ', false, nlohmann::json::error_handler_t::replace) << "\n";
  out_.flush();
  if (!out_.good()) {
    err_ << "vortex: cannot write to standard output\n";
    return 1;
  }
  return status.ok() ? 0 : code_info(status.error().code()).exit_status;
}

}  // namespace vnetfs::cli
