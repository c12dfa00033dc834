// The progress of a transfer on a terminal: one line per large file, and a line with totals that is updated in place.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/clock.h"
#include "node/client/transfer/stream.h"

namespace vnetfs::remote {

class Progress {
 public:
  // Shown only if `wanted` and stderr is a terminal.
  Progress(Clock& clock, bool wanted);
  ~Progress() { end(); }
  Progress(const Progress&) = delete;
  Progress& operator=(const Progress&) = delete;

  bool shown() const { return shown_; }
  // Adds to the total size. If it is never called, neither a percentage nor the remaining time is shown.
  void expect(std::uint64_t bytes) { expected_ += bytes; }
  void moved(std::uint64_t bytes);
  void copies(std::uint64_t count) { copies_ += count; }
  // A file is complete.
  void file(const std::string& name, std::uint64_t bytes);
  // Leaves the final line and shows nothing more.
  void end();

 private:
  void draw();
  std::string line() const;

  Clock& clock_;
  bool shown_;
  const Instant begun_;
  Instant drawn_{};
  std::uint64_t expected_ = 0, moved_ = 0, copies_ = 0, files_ = 0;
};

// Sources and sinks that report their bytes to a Progress, if there is one, and remember their own failure: a transfer
// may fail on either side.
class CountedSource final : public node::ByteSource {
 public:
  CountedSource(node::ByteSource& source, Progress* progress) : source_(source), progress_(progress) {}
  Task<Result<node::Piece>> read(MutableBytes into) override;
  const Status& status() const { return status_; }

 private:
  node::ByteSource& source_;
  Progress* const progress_;
  Status status_;
};

class CountedSink final : public node::ByteSink {
 public:
  CountedSink(node::ByteSink& sink, Progress* progress) : sink_(sink), progress_(progress) {}
  Task<Status> write(std::uint64_t offset, Buffer bytes) override;
  Task<Status> hole(std::uint64_t offset, std::uint64_t length) override;
  const Status& status() const { return status_; }

 private:
  node::ByteSink& sink_;
  Progress* const progress_;
  Status status_;
};

}  // namespace vnetfs::remote
