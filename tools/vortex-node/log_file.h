// A log file that can be rotated.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/real/log_sink.h"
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

struct LogFiles {
  std::optional<LogFile> node, access;

  // Either path may be empty.
  Status open(const std::string& node_path, const std::string& access_path);
  void reopen(Log& log);
  std::vector<int> descriptors() const;
};

// Writes to the node's log file, or else to stderr. Adds the field `source` to each record, unless that is empty.
class SourceLogSink final : public LogSink {
 public:
  SourceLogSink(const LogFiles& files, LogFormat format, std::string source);
  void write(const LogRecord& record) override;

 private:
  DescriptorLogSink sink_;
  const std::string source_;
};

}  // namespace vnetfs
