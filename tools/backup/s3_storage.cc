// Backups in an S3 store. The client has a thread of its own, since the callers block.
#include <array>
#include <future>
#include <map>
#include <mutex>

#include "base/real/loop_thread.h"
#include "base/task_group.h"
#include "tools/backup/s3_lock.h"
#include "tools/cli/s3_options.h"

namespace vnetfs::backup {
namespace {

class S3Storage final : public Storage {
 public:
  using Storage::Storage;
  ~S3Storage() override {
    if (!started_) return;
    thread_.post([this] {
      stopping_ = true;
      stop_.wake();
    });
    thread_.join();
  }

  Status start(const s3_client::Location& location, Duration timeout) {
    ASSIGN_OR_RETURN(bucket_, s3_client::Bucket::open(thread_.env(), location, {{timeout}, timeout}));
    lock_.emplace(thread_.env(), *bucket_);
    started_ = true;
    thread_.start(serve());
    return Status();
  }

  Status open(Use use, const MakeSettings& settings) override {
    ASSIGN_OR_RETURN(const bool initialized, has_settings());
    if (!initialized && use != Use::add) return has_no_settings();
    RETURN_IF_ERROR(call<void>([&] { return lock_->acquire(use); }));
    return initialized ? Status() : initialize(settings);
  }

  std::size_t parallelism() const override { return cli::kS3RequestsAtOnce; }

  Result<ByteVector> read(const std::string& file, std::size_t bytes_max) override {
    const Result<Buffer> bytes = get(file, bytes_max);
    if (bytes.ok()) return to_vector(*bytes);
    Code code = bytes.error().code();
    // A doubtful response says nothing about the file.
    if (code == Code::damaged) code = Code::failed;
    if (code == Code::not_found || code == Code::too_large) code = Code::damaged;
    return Error(code, std::string(bytes.error().message()));
  }

  Status list(const std::string& folder, const VisitName& visit) override {
    if (folder == kStagedDirectory) return Status();  // stage() gives objects their names at once
    return visit_keys(folder + "/",
                      [&](const s3_client::ListedObject& file) { return visit(file.key.substr(folder.size() + 1)); });
  }

  Status write_durably(const std::string& file, ByteView bytes) override {
    RETURN_IF_ERROR(call<void>([&] { return lock_->confirm(); }));
    return put(file, bytes);
  }

  Status remove(const std::string& file) override {
    if (const std::optional<Id> name = object_in(file)) {
      Group& group = groups_[name->bytes[0]];
      const std::lock_guard guard(group.mutex);
      group.sizes.erase(*name);
    }
    return call<void>([&] { return while_locked(bucket_->erase(file)); });
  }

  Result<std::uint64_t> size_of(const Id& name) override {
    {
      Group& group = groups_[name.bytes[0]];
      const std::lock_guard guard(group.mutex);
      if (!group.listed) RETURN_IF_ERROR(list_group(name.bytes[0]));
      if (const auto known = group.sizes.find(name); known != group.sizes.end()) return known->second;
      if (group.complete) return Code::not_found;
    }
    const s3_client::Request request = bucket_->for_object("HEAD", object_file(name));
    ASSIGN_OR_RETURN(const auto response, call<http::Response>([&] { return bucket_->client().send(request); }));
    return response.length.value_or(0);
  }

  Status stage(const Id& name, ByteView bytes) override {
    RETURN_IF_ERROR(put(object_file(name), bytes));
    Group& group = groups_[name.bytes[0]];
    const std::lock_guard guard(group.mutex);
    group.add(name, bytes.size());
    return Status();
  }

 private:
  // One request lists a thousand objects. Only those that do not fit here cost a request each.
  struct Group {
    static constexpr std::size_t kObjectsMax = 8192;
    std::mutex mutex;
    std::map<Id, std::uint64_t> sizes;
    bool listed = false, complete = true;

    void add(const Id& name, std::uint64_t size) {
      complete = complete && sizes.size() < kObjectsMax;
      if (complete) sizes[name] = size;
    }
  };

  Status initialize(const MakeSettings& settings) {
    auto ours = [this](const s3_client::ListedObject& file) {
      return file.key.empty() || file.key.starts_with(S3Lock::kPrefix) ? Status() : has_other_files();
    };
    const Status empty = visit_keys("", ours);
    if (empty.is(Code::not_empty)) {
      // Another command may have been faster.
      ASSIGN_OR_RETURN(const bool initialized, has_settings());
      if (initialized) return Status();
    }
    RETURN_IF_ERROR(empty);
    // No other command can add objects while this one has the lock.
    for (Group& group : groups_) group.listed = true;
    ASSIGN_OR_RETURN(const ByteVector bytes, settings());
    return write_durably(kSettingsName, bytes);
  }

  static std::optional<Id> object_in(const std::string& file) {
    const std::optional<Id> name = Id::from_hex(file.substr(file.rfind('/') + 1));
    return name && object_file(*name) == file ? name : std::nullopt;
  }

  Status list_group(unsigned number) {
    Group& group = groups_[number];
    const Status listed = visit_keys(group_directory(number) + "/", [&group](const s3_client::ListedObject& file) {
      if (const std::optional<Id> name = object_in(file.key)) group.add(*name, file.size);
      return group.complete ? Status() : Status(Code::too_large);
    });
    group.listed = listed.ok() || !group.complete;
    return group.listed ? Status() : listed;
  }

  Status visit_keys(const std::string& prefix, const std::function<Status(const s3_client::ListedObject&)>& visit) {
    s3_client::Listing page;
    do {
      ASSIGN_OR_RETURN(page, call<s3_client::Listing>([&] { return bucket_->list(prefix, page.next); }));
      for (const s3_client::ListedObject& file : page.objects)
        if (file.key.starts_with(prefix)) RETURN_IF_ERROR(visit(file));
    } while (!page.next.empty());
    return Status();
  }

  Status put(const std::string& file, ByteView bytes) {
    return call<void>([&] { return while_locked(bucket_->put(file, bytes)); });
  }

  Result<Buffer> get(const std::string& file, std::size_t bytes_max) {
    return call<Buffer>([&] { return bucket_->get(file, bytes_max); });
  }

  Result<bool> has_settings() {
    const Result<Buffer> settings = get(kSettingsName, kMiB);
    if (!settings.ok() && !settings.is(Code::not_found)) return settings.error();
    return settings.ok();
  }

  // Runs a task on the thread, and waits for it.
  template <class T>
  Result<T> call(const std::function<Task<Result<T>>()>& make) {
    std::promise<Result<T>> promise;
    std::future<Result<T>> result = promise.get_future();
    thread_.post([&] { tasks_.spawn(fulfil<T>(make(), std::move(promise))); });
    return result.get();
  }

  template <class T>
  Task<void> fulfil(Task<Result<T>> task, std::promise<Result<T>> promise) {
    if (outage_) co_return promise.set_value(*outage_);
    Result<T> result = co_await std::move(task);
    if (!result.ok() && code_info(result.error().code()).retry_may_help) outage_ = result.error();
    promise.set_value(std::move(result));
  }

  Task<Status> while_locked(Task<Status> change) {
    CO_RETURN_IF_ERROR(lock_->check());
    co_return co_await std::move(change);
  }

  Task<int> serve() {
    tasks_.spawn(lock_->keep_renewed());
    while (!stopping_) co_await stop_.wait();
    co_await tasks_.stop();
    co_await lock_->release();
    bucket_.reset();
    co_return 0;
  }

  std::array<Group, kGroups> groups_;
  bool started_ = false;
  LoopThread thread_{RealOptions()};
  // Used on the thread.
  std::unique_ptr<s3_client::Bucket> bucket_;
  std::optional<S3Lock> lock_;
  std::optional<Error> outage_;  // then the command ends, and its other requests need not wait
  bool stopping_ = false;
  WaitPoint stop_{thread_.env().loop()};
  TaskGroup tasks_{thread_.env().loop()};
};

}  // namespace

Result<std::unique_ptr<Storage>> s3_storage(const s3_client::Location& location, Duration timeout) {
  auto storage = std::make_unique<S3Storage>(location.url().substr(0, location.url().size() - 1));
  RETURN_IF_ERROR(storage->start(location, std::min(timeout, S3Lock::kRequestTimeMax)));
  return std::unique_ptr<Storage>(std::move(storage));
}

}  // namespace vnetfs::backup
