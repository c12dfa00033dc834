// Local files, pipes and terminals as sources and sinks of transfers.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "base/env.h"
#include "node/client/transfer/stream.h"
#include "node/model/schema/inode.h"

namespace vnetfs::remote {

// A file descriptor; closed by the destructor if owned.
class Descriptor {
 public:
  // `name`: of the file in error messages.
  Descriptor(int number, bool owned, std::string name) : number_(number), owned_(owned), name_(std::move(name)) {}
  Descriptor(Descriptor&& other) noexcept;
  Descriptor& operator=(Descriptor&&) = delete;
  ~Descriptor();
  int number() const { return number_; }
  const std::string& name() const { return name_; }

 private:
  int number_;
  bool owned_;
  std::string name_;
};

// "local file PATH": in messages, as opposed to a file of the cluster.
std::string local_file(const std::string& path);
// The error of a system call: "cannot ACTION OBJECT: No such file or directory".
Error local_error(int number, std::string_view action, std::string_view object);

// Blocks.
Status write_all_at(const Descriptor& descriptor, std::uint64_t offset, ByteView bytes);

// "-" is standard input.
Result<Descriptor> open_to_read(const std::string& path);

// Reports the holes of sparse files as holes. Blocking calls run on the thread pool.
class DescriptorSource final : public node::ByteSource {
 public:
  DescriptorSource(Env& env, Descriptor descriptor);
  Task<Result<node::Piece>> read(MutableBytes into) override;

 private:
  Result<node::Piece> read_now(MutableBytes into);

  Env& env_;
  Descriptor descriptor_;
  bool regular_ = false, sparse_ = false;
  std::uint64_t offset_ = 0, size_ = 0;
};

// A pipe or terminal. Writes in order, with zeros for holes.
class PipeSink final : public node::ByteSink {
 public:
  PipeSink(Env& env, Descriptor descriptor) : env_(env), descriptor_(std::move(descriptor)) {}
  Task<Status> write(std::uint64_t offset, Buffer bytes) override;
  Task<Status> hole(std::uint64_t offset, std::uint64_t length) override;

 private:
  Env& env_;
  Descriptor descriptor_;
};

// A local file that is written under a temporary name in the same directory and renamed by finish(). The destructor
// removes the temporary file if finish() was not called.
class FileSink final : public node::ByteSink {
 public:
  static Result<std::unique_ptr<FileSink>> create(Env& env, std::string path);
  // Writes to the file `partial` instead of a new one, and keeps it until finish() or discard().
  static Result<std::unique_ptr<FileSink>> resume(Env& env, std::string path, std::string partial);
  ~FileSink() override;
  // The number of bytes that a resumed file already has.
  std::uint64_t size() const { return end_; }
  void discard() { keep_ = false; }
  // The offset in the source that becomes the start of the file.
  void begin_at(std::uint64_t offset) { base_ = offset; }

  Task<Status> write(std::uint64_t offset, Buffer bytes) override;
  Task<Status> hole(std::uint64_t offset, std::uint64_t length) override;
  // Writes all the content of a small file, for which a thread of the pool would take longer.
  Status write_whole(ByteView bytes);
  // `incomplete`: as for set_attributes().
  Status finish(const node::Attributes& attributes, std::uint64_t& incomplete);

 private:
  FileSink(Env& env, std::string path, std::string temporary, Descriptor descriptor);
  Env& env_;
  std::string path_, temporary_;
  Descriptor descriptor_;
  std::uint64_t base_ = 0, end_ = 0;
  bool keep_ = false;  // the temporary file, if the transfer fails
  bool finished_ = false;
};

}  // namespace vnetfs::remote
