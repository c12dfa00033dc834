#include "tools/remote/transfer.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>

#include <algorithm>

#include "base/hash.h"
#include "node/client/transfer/fetcher.h"
#include "node/client/transfer/storer.h"
#include "tools/remote/file_text.h"
#include "tools/remote/local_attributes.h"
#include "tools/remote/local_io.h"

namespace vnetfs::remote {

namespace {

constexpr std::uint32_t kNewFileMode = 0644;

class DiscardingSink final : public node::ByteSink {
 public:
  Task<Status> write(std::uint64_t, Buffer) override { co_return Status(); }
  Task<Status> hole(std::uint64_t, std::uint64_t) override { co_return Status(); }
};

Task<Result<node::Inode>> read_file(Remote& from, std::string path, node::ByteSink& sink, Range range, bool verify) {
  node::FetchOptions options;
  options.read.verify_shards = verify;
  options.accept_ciphertext = verify;
  options.record_timeout = from.timeout;
  options.offset = range.offset;
  options.length = range.length;
  if (range.from_end) {
    CO_ASSIGN_OR_RETURN(node::Inode inode, co_await from.names.stat(path, true, from.timeout));
    options.offset = inode.size - std::min(inode.size, *range.from_end);
    options.length = *range.from_end;
  }
  node::Fetcher fetcher(from.env, from.files, from.holders);
  co_return co_await fetcher.fetch(path, sink, options);
}

// A missing chunk also fails with not_found, though the file exists.
Task<Error> explain_fetch(Remote& from, std::string path, Error error) {
  if (error.message() == node::kChangedWhileFetched) error = Error(Code::failed, std::string(error.message()));
  if (error.is(Code::not_found)) {
    auto found = co_await from.names.stat(path, true, from.timeout);
    if (found.ok()) error = Error(Code::damaged, "some of its data is missing");
  }
  co_return from.failed(Attempt::read, path, error);
}

// Reads the file into the sink, and explains errors, whichever side failed.
Task<Result<node::Inode>> fetch_to(Remote& from, std::string path, node::ByteSink& to, Range range,
                                   Progress* progress) {
  CountedSink sink(to, progress);
  auto fetched = co_await read_file(from, path, sink, range, false);
  if (fetched.ok()) co_return fetched;
  if (!sink.status().ok()) co_return sink.status().error();
  co_return co_await explain_fetch(from, path, fetched.error());
}

// Where an interrupted transfer of this version is kept.
std::string partial_file(const std::string& target, const node::Inode& inode) {
  const std::string version = last_name(target) + to_hex(inode.etag);
  return target.substr(0, target.rfind('/') + 1) + ".vortex-part-" + sha256(as_bytes(version)).hex().substr(0, 16);
}

// Continues where an earlier attempt was interrupted. `there`: the file as it was just found.
Task<Status> fetch_rest(Remote& from, std::string path, std::string target, node::Inode there, Transfer& done) {
  struct stat here{};
  if (::lstat(target.c_str(), &here) == 0 && unchanged(there, here, std::string())) {
    ++done.skipped;
    co_return Status();
  }
  CO_ASSIGN_OR_RETURN(std::unique_ptr<FileSink> sink, FileSink::resume(from.env, target, partial_file(target, there)));
  const Range rest{.offset = sink->size()};
  if (done.progress) done.progress->moved(rest.offset);
  CO_ASSIGN_OR_RETURN(node::Inode fetched, co_await fetch_to(from, path, *sink, rest, done.progress));
  if (fetched.etag != there.etag) {
    sink->discard();
    co_return Error(Code::stale, "cannot fetch " + printable(path) + ": it has changed meanwhile; try again");
  }
  CO_RETURN_IF_ERROR(sink->finish(done.local_attributes(fetched), done.xattrs_left_out));
  done.add_file(target, fetched.size);
  done.bytes -= rest.offset;  // an earlier attempt has fetched these
  co_return Status();
}

}  // namespace

Status Transfer::unreadable(const Error& error) {
  if (!keep_going || error.is(Code::cancelled)) return error;
  failures.emplace_back(error.message());
  return Status();
}

node::Attributes Transfer::local_attributes(const node::Inode& file) {
  node::Attributes attributes = exported_attributes(file);
  if (!privileged && drop_set_id_bits(attributes)) ++set_id_left_out;
  return attributes;
}

void Transfer::add_file(const std::string& name, std::uint64_t size) {
  ++files;
  bytes += size;
  if (progress) progress->file(name, size);
}

Task<Status> store_file(Remote& to, std::string source, std::string path, StoreParameters parameters, Transfer& done) {
  auto descriptor = open_to_read(source);
  if (!descriptor.ok()) co_return done.unreadable(descriptor.error());
  node::StoreOptions options;
  options.attributes = new_attributes(to.env, kNewFileMode);
  struct stat about{};
  if (source != "-" && ::fstat(descriptor->number(), &about) == 0) {
    auto xattrs = xattrs_of(source);
    if (!xattrs.ok()) co_return done.unreadable(xattrs.error());
    options.attributes = imported_attributes(about, std::move(*xattrs), path);
    if (S_ISREG(about.st_mode) && about.st_size > 0) options.expected_bytes = static_cast<std::uint64_t>(about.st_size);
  }
  DescriptorSource file(to.env, std::move(*descriptor));
  CountedSource bytes(file, done.progress);
  options.replicas = parameters.replicas;
  if (parameters.resume && source != "-") {
    auto there = co_await to.names.stat(path, true, to.timeout);
    if (there.ok() && unchanged(*there, about, std::string())) {
      ++done.skipped;
      co_return Status();
    }
  }
  options.record_timeout = to.timeout;
  options.change = to.names.change(to.timeout);
  options.change.only_if.absent = parameters.if_absent;
  options.change.only_if.version = parameters.if_version;
  node::Storer storer(to.env, to.files, to.holders);
  Result<node::Inode> stored(Code::internal);
  if (parameters.offset) {
    stored = co_await storer.write(path, *parameters.offset, bytes, options);
  } else {
    stored = co_await storer.store(path, bytes, options);
  }
  if (!stored.ok() && !bytes.status().ok()) co_return done.unreadable(bytes.status().error());
  if (!stored.ok()) co_return to.failed(parameters.offset ? Attempt::change : Attempt::store, path, stored.error());
  done.bytes_sent += storer.stats().bytes_sent;
  done.copies_found += storer.stats().copies_found;
  if (done.progress) done.progress->copies(storer.stats().copies_sent + storer.stats().copies_found);
  done.add_file(path, stored->size);
  done.last = std::move(*stored);
  co_return Status();
}

bool is_stream(const std::string& target) {
  std::error_code error;
  return target == "-" || target.starts_with("/dev/std") || target.starts_with("/dev/fd/") ||
         std::filesystem::is_other(target, error);
}

Task<Status> fetch_to_stream(Remote& from, std::string path, std::string target, Range range, Transfer& done) {
  const bool opens = target != "-" && target != "/dev/stdout";
  const int number = opens ? ::open(target.c_str(), O_WRONLY | O_APPEND | O_NOCTTY | O_CLOEXEC) : STDOUT_FILENO;
  if (number < 0) co_return local_error(errno, "write", local_file(target));
  PipeSink sink(from.env, Descriptor(number, opens, opens ? local_file(target) : "standard output"));
  CO_RETURN_IF_ERROR(co_await fetch_to(from, path, sink, range, nullptr));
  ++done.files;
  co_return Status();
}

Task<Status> fetch_file(Remote& from, std::string path, std::string target, FetchParameters parameters,
                        Transfer& done) {
  Range& range = parameters.range;
  if (range.from_end || parameters.resume) {
    CO_ASSIGN_OR_RETURN(node::Inode inode, co_await from.lookup(path));
    if (parameters.resume) co_return co_await fetch_rest(from, path, target, std::move(inode), done);
    range.offset = inode.size - std::min(inode.size, *range.from_end);
    range.from_end.reset();
  }
  CO_ASSIGN_OR_RETURN(std::unique_ptr<FileSink> sink, FileSink::create(from.env, target));
  sink->begin_at(range.offset);
  CO_ASSIGN_OR_RETURN(node::Inode fetched, co_await fetch_to(from, path, *sink, range, done.progress));
  CO_RETURN_IF_ERROR(sink->finish(done.local_attributes(fetched), done.xattrs_left_out));
  done.add_file(target, fetched.size);
  co_return Status();
}

Task<Result<node::Inode>> read_and_discard(Remote& from, std::string path, Progress* progress) {
  DiscardingSink discarded;
  CountedSink sink(discarded, progress);
  co_return co_await read_file(from, path, sink, Range(), true);
}

}  // namespace vnetfs::remote
