#include "node/server/tiers/backend.h"

#include "base/semaphore.h"
#include "net/s3/bucket.h"

namespace vnetfs::node {

namespace {

class DirectoryBackend final : public Backend {
 public:
  DirectoryBackend(Env& env, std::string root)
      : env_(env), disk_(env.disk()), root_(std::move(root)), calls_(env.loop(), kCallsAtOnce) {}

  Task<Status> put(std::string name, Buffer bytes) override {
    CO_ASSIGN_OR_RETURN(const Permit call, co_await calls_.acquire(1));
    const std::string folder = path(name.substr(0, name.find('/')));
    // A missing root is not created: its file system may not be mounted.
    const auto space = co_await disk_.space(root_);
    if (space.is(Code::not_found)) co_return Error(Code::not_found, "the directory " + root_ + " does not exist");
    CO_RETURN_IF_ERROR(space);
    CO_RETURN_IF_ERROR(co_await disk_.make_directories(folder));
    OpenOptions options;
    options.create = true;
    CO_ASSIGN_OR_RETURN(const auto file, co_await disk_.open(path(name), options));
    const std::vector<ByteView> pieces(1, bytes.view());
    CO_RETURN_IF_ERROR(co_await file->write_durable(0, pieces));
    progress_ = env_.now();
    CO_RETURN_IF_ERROR(co_await disk_.sync_directory(folder));
    co_return co_await disk_.sync_directory(root_);
  }

  Task<Result<Buffer>> get(std::string name, std::uint64_t offset, std::size_t length) override {
    CO_ASSIGN_OR_RETURN(const Permit call, co_await calls_.acquire(1));
    OpenOptions options;
    options.read_only = true;
    CO_ASSIGN_OR_RETURN(const auto file, co_await disk_.open(path(name), options));
    Buffer bytes = Buffer::allocate(length);
    for (std::size_t at = 0; at < length; at += kReadAtOnce) {
      const MutableBytes piece = bytes.writable().subspan(at, std::min(kReadAtOnce, length - at));
      CO_ASSIGN_OR_RETURN(const std::size_t read, co_await file->read_at(offset + at, piece));
      if (read < piece.size()) co_return bytes.slice(0, at + read);
      if (length >= kReadAtOnce) progress_ = env_.now();
    }
    co_return bytes;
  }

  Instant last_progress() const override { return progress_; }

  Task<Status> erase(std::string name) override {
    CO_ASSIGN_OR_RETURN(const Permit call, co_await calls_.acquire(1));
    Status erased = co_await disk_.remove(path(name));
    if (erased.ok()) erased = co_await disk_.sync_directory(path(name.substr(0, name.find('/'))));
    co_return erased.is(Code::not_found) ? Status() : erased;
  }

  Task<Result<ObjectNames>> list(std::string prefix, std::string token) override {
    CO_ASSIGN_OR_RETURN(const Permit call, co_await calls_.acquire(1));
    std::vector<DirectoryEntry> folders(1, DirectoryEntry{prefix.substr(0, prefix.find('/')), true});
    if (prefix.empty()) {
      CO_ASSIGN_OR_RETURN(folders, co_await disk_.list(root_));
    }
    ObjectNames page;
    for (const DirectoryEntry& folder : folders) {
      if (!folder.directory || folder.name < token || folder.name == "lost+found") continue;
      if (page.names.size() >= kNamesAtOnce) page.next = folder.name;
      if (!page.next.empty()) break;
      const auto files = co_await disk_.list(path(folder.name));
      if (files.is(Code::not_found)) continue;
      if (!files.ok()) co_return files.error();
      for (const DirectoryEntry& file : *files)
        if (std::string name = folder.name + "/" + file.name; name.starts_with(prefix)) page.names.push_back(name);
    }
    co_return page;
  }

 private:
  // A file server that hangs must not take all threads that the node has for its own disk.
  static constexpr std::size_t kCallsAtOnce = 4;
  static constexpr std::size_t kNamesAtOnce = 1000;
  static constexpr std::size_t kReadAtOnce = 512 * kKiB;  // so that a slow file server shows progress

  std::string path(const std::string& name) const { return root_ + "/" + name; }

  Env& env_;
  Disk& disk_;
  const std::string root_;
  Semaphore calls_;
  Instant progress_;
};

class S3Backend final : public Backend {
 public:
  explicit S3Backend(std::unique_ptr<s3_client::Bucket> bucket) : bucket_(std::move(bucket)) {}

  Task<Status> put(std::string name, Buffer bytes) override { co_return co_await bucket_->put(name, bytes.view()); }
  Task<Result<Buffer>> get(std::string name, std::uint64_t offset, std::size_t length) override {
    return bucket_->get_range(std::move(name), offset, length);
  }
  Task<Status> erase(std::string name) override { return bucket_->erase(std::move(name)); }
  Task<Result<ObjectNames>> list(std::string prefix, std::string token) override {
    CO_ASSIGN_OR_RETURN(s3_client::Listing listing, co_await bucket_->list(prefix, token));
    ObjectNames page{.next = listing.next};
    for (s3_client::ListedObject& object : listing.objects) page.names.push_back(std::move(object.key));
    co_return page;
  }
  Instant last_progress() const override { return bucket_->client().last_progress(); }

 private:
  const std::unique_ptr<s3_client::Bucket> bucket_;
};

}  // namespace

Result<std::unique_ptr<Backend>> open_backend(Env& env, const std::string& url, ByteView access,
                                              const BackendPlugins& plugins) {
  std::unique_ptr<Backend> backend;
  if (url.starts_with('/')) {
    backend = std::make_unique<DirectoryBackend>(env, url);
  } else if (url.starts_with("s3://")) {
    const auto location = decode<s3_client::Location>(access);
    if (!location.ok() || location->url() != url) return Error(Code::invalid_argument, "the access is not for " + url);
    // Readers try another member, and the managers try again later.
    s3_client::ClientOptions options;
    options.retry_for = seconds(3);
    ASSIGN_OR_RETURN(auto bucket, s3_client::Bucket::open(env, *location, options));
    backend = std::make_unique<S3Backend>(std::move(bucket));
  } else if (plugins) {
    backend = plugins(env, url);
  }
  if (!backend) return Error(Code::bad_config, "this program has no backend for " + url);
  return backend;
}

}  // namespace vnetfs::node
