#include "tools/vortex-node/log_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <utility>

namespace vnetfs {

namespace {
Result<int> open_log(const std::string& path) {
  int descriptor = ::open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0640);
  if (descriptor < 0)
    return Error(Code::bad_config, "cannot open log file " + path + ": " + std::strerror(errno) +
                                       " (the packaged service can write to /var/log/vortex)");
  return descriptor;
}
}  // namespace

Result<LogFile> LogFile::open(std::string path) {
  ASSIGN_OR_RETURN(int descriptor, open_log(path));
  return LogFile(std::move(path), descriptor);
}

LogFile::LogFile(LogFile&& other) noexcept
    : path_(std::move(other.path_)), descriptor_(std::exchange(other.descriptor_, -1)) {}

LogFile::~LogFile() {
  if (descriptor_ >= 0) ::close(descriptor_);
}

void LogFile::append(std::string_view line) const {
  while (::write(descriptor_, line.data(), line.size()) < 0 && errno == EINTR) {
  }
}

Status LogFile::reopen() {
  ASSIGN_OR_RETURN(int fresh, open_log(path_));
  int moved = ::dup3(fresh, descriptor_, O_CLOEXEC);
  int why = errno;
  ::close(fresh);
  if (moved < 0) return Error(Code::io_error, std::string("cannot reopen the log file: ") + std::strerror(why));
  return Status();
}

Status LogFiles::open(const std::string& node_path, const std::string& access_path) {
  for (auto [file, path] : {std::pair(&node, node_path), std::pair(&access, access_path)}) {
    if (path.empty()) continue;
    ASSIGN_OR_RETURN(LogFile opened, LogFile::open(path));
    file->emplace(std::move(opened));
  }
  return Status();
}

void LogFiles::reopen(Log& log) {
  for (std::optional<LogFile>* file : {&node, &access}) {
    const Status reopened = *file ? (*file)->reopen() : Status();
    if (!reopened.ok()) log.error("node", "cannot reopen the log file", Field("error", reopened.error()));
  }
}

std::vector<int> LogFiles::descriptors() const {
  std::vector<int> all;
  for (const std::optional<LogFile>* file : {&node, &access})
    if (*file) all.push_back((*file)->descriptor());
  return all;
}

SourceLogSink::SourceLogSink(const LogFiles& files, LogFormat format, std::string source)
    : sink_(files.node ? files.node->descriptor() : STDERR_FILENO, format), source_(std::move(source)) {}

void SourceLogSink::write(const LogRecord& record) {
  if (source_.empty()) return sink_.write(record);
  std::vector<Field> fields(record.fields.begin(), record.fields.end());
  fields.emplace_back("source", source_);
  LogRecord named = record;
  named.fields = fields;
  sink_.write(named);
}

}  // namespace vnetfs
