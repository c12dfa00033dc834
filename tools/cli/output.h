// The output of a command: text, or one JSON object with --json.
#pragma once

#include <iosfwd>
#include <map>
#include <memory>
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <string_view>

#include "base/result.h"

namespace vnetfs::cli {

class Output {
 public:
  Output(bool json, std::ostream& out, std::ostream& err);
  ~Output();
  Output(const Output&) = delete;
  Output& operator=(const Output&) = delete;

  // With --json: text() prints nothing, and put() collects members of the object.
  bool json() const { return json_; }
  void text(std::string_view lines);
  // Reports a problem that does not end the command, on stderr. Nothing with --json.
  void warn(std::string_view problem);
  // Adds a member to the object that finish() prints. Nothing without --json.
  void put(const std::string& name, nlohmann::json value);
  // Adds all members of an object.
  void put_all(const nlohmann::json& members);
  // The command writes the contents of files to standard output: with --json, only a failure prints an object.
  void reserve_for_contents() { contents_ = true; }
  // Sets the next step for the user, printed below the error that the command returns.
  void hint(std::string text) { hint_ = std::move(text); }
  bool has_hint() const { return !hint_.empty(); }

  // Prints the collected object, and on failure the error and the hint. Returns the exit status. Must be the last call.
  int finish(const Status& status);

 private:
  bool json_;
  bool contents_ = false;
  std::ostream& out_;
  std::ostream& err_;
  std::string hint_;
  std::unique_ptr<nlohmann::json> object_;
};

}  // namespace vnetfs::cli
