// A log file that can be rotated.
#pragma once

#include <string>
#include <string_view>

#include "base/result.h"

namespace vnetfs {

// The descriptor stays valid through reopen(), so writers can keep it.
class LogFile {
 public:
  static Result<LogFile> open(std::string path);
  LogFile(LogFile&& other) noexcept;
  LogFile& operator=(LogFile&&) = delete;
  ~LogFile();

  int descriptor() const { return descriptor_; }
  // Can be called from any thread. What cannot be written is lost: a full disk must not stop the node.
  void append(std::string_view line) const;
  // Creates a new file after the old one was renamed.
  Status reopen();

 private:
  LogFile(std::string path, int descriptor) : path_(std::move(path)), descriptor_(descriptor) {}
  std::string path_;
  int descriptor_;
};

}  // namespace vnetfs
