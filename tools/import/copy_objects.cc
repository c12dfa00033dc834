// Compares the listings of both sides, so that a key that has not changed costs no request.
#include <algorithm>

#include "base/bounded_tasks.h"
#include "node/gateway/objects/implied_directories.h"
#include "node/gateway/objects/key_walk.h"
#include "tools/import/key_import.h"
#include "tools/import/source_object.h"

namespace vnetfs::importer {

namespace {

// So many keys in a row that cannot be reached mean that a side has failed, not the keys.
constexpr unsigned kOutagesInRowMax = 16;
// A large transfer has much data in flight, and counts as several.
constexpr std::uint64_t kBytesInSlot = 4 * kMiB, kSlotsOfTransferMax = 8;

gateway::ReadAhead read_ahead_for(const Job& job) {
  gateway::ReadAhead ahead;
  ahead.below = node::Below::read_ahead;
  ahead.prefix = job.options.prefix;
  return ahead;
}

bool is_folder(const Versions& versions) {
  const s3_client::ListedObject& only = versions.back();
  return versions.size() == 1 && only.key.ends_with('/') && only.size == 0 && !only.delete_marker &&
         only.version == gateway::kNullVersion;
}

class BucketImport {
 public:
  explicit BucketImport(Job& job)
      : job_(job),
        directories_(job.cluster, "/" + job.options.bucket, read_ahead_for(job)),
        walk_(directories_, {.prefix = job.options.prefix, .versions = job.with_versions}),
        tasks_(job.cluster.env.loop(), job.options.parallel) {}

  Task<Status> run() {
    const Status compared = co_await compare();
    if (!compared.ok()) tasks_.fail(compared.error());
    co_return co_await tasks_.join();
  }

 private:
  Task<Status> compare() {
    CO_RETURN_IF_ERROR(co_await advance());
    SourceKeys keys(job_, "");
    for (std::string greatest; tasks_.ok();) {
      CO_ASSIGN_OR_RETURN(Versions versions, co_await keys.next());
      while (present_ && tasks_.ok() && (versions.empty() || present_->key < versions.back().key)) {
        if (job_.options.deletes && !present_->key.empty()) {
          // A mistyped prefix looks like this.
          if (versions.empty() && greatest.empty())
            co_return Error(
                Code::not_empty,
                "the source has no objects, so --delete would remove all; check its URL, or use 'vortex rm -r'");
          co_await tasks_.start(noting_failure(present_->key, remove_if_gone(present_->key)));
        }
        CO_RETURN_IF_ERROR(co_await advance());
      }
      job_.totals.source_is_empty = versions.empty() && greatest.empty();
      if (versions.empty()) break;
      const std::string key = versions.back().key;
      const bool known = present_ && present_->key == key, is_new = !known && key > greatest;
      greatest = std::max(greatest, key);
      if (known && is_unchanged(versions)) {
        ++job_.totals.unchanged;
      } else {
        const std::uint64_t largest = std::ranges::max_element(versions, {}, &s3_client::ListedObject::size)->size;
        const std::size_t slots = std::min(1 + largest / kBytesInSlot, kSlotsOfTransferMax);
        co_await tasks_.start(noting_failure(key, update(key, std::move(versions), is_new)), slots);
      }
      if (known) CO_RETURN_IF_ERROR(co_await advance());
    }
    co_return Status();
  }

  Task<Status> advance() {
    CO_ASSIGN_OR_RETURN(present_, co_await walk_.next());
    if (present_) present_->key.erase(0, job_.options.prefix.size());
    co_return Status();
  }

  bool is_unchanged(const Versions& versions) const {
    if (!present_->inode || present_->has_versions || versions.size() > 1 || !versions.back().latest) return false;
    if (present_->inode->type == node::FileType::directory) return is_folder(versions);
    return !job_.options.refreshes && is_copy_of(job_, versions.back(), *present_->inode);
  }

  // A listing in an unusual order must not cost an object, so the source is asked for this key itself.
  Task<Status> remove_if_gone(std::string key) {
    SourceKeys keys(job_, key);
    CO_ASSIGN_OR_RETURN(const Versions first, co_await keys.next());
    if (!first.empty() && first.back().key == key) co_return Status();
    const s3_client::Request request = job_.source.for_object("HEAD", key);
    const Result<http::Response> found = co_await job_.source.client().send(request);
    if (found.is(Code::not_found)) co_return co_await update(key, Versions(), false);
    CO_RETURN_IF_ERROR(found);
    co_return Status();
  }

  Task<Status> update(std::string key, Versions versions, bool is_new) {
    CO_ASSIGN_OR_RETURN(gateway::KeyPaths paths, gateway::paths_of(job_.options.bucket, job_.options.prefix + key));
    if (!paths.directory.empty() && versions.empty()) {
      CO_RETURN_IF_ERROR(co_await gateway::remove_directory_key(job_.cluster, paths.directory));
    } else if (!paths.directory.empty() && is_folder(versions)) {
      SourceObject folder(job_, versions.back());
      // Some stores list folders that are no objects.
      const Status opened = co_await folder.open("HEAD");
      if (!opened.ok() && !opened.is(Code::failed)) co_return opened;
      CO_RETURN_IF_ERROR(co_await gateway::make_directory_key(job_.cluster, paths.directory, folder.metadata()));
      ++job_.totals.copied;
      co_return Status();
    }
    KeyImport one(job_, std::move(paths), std::move(versions));
    co_return co_await one.run(is_new);
  }

  Task<Status> noting_failure(std::string key, Task<Status> task) {
    const Status done = co_await std::move(task);
    if (done.ok()) outages_ = 0;
    if (done.ok() || done.is(Code::cancelled) || done.is(Code::no_space)) co_return done;
    if (code_info(done.error().code()).retry_may_help && ++outages_ >= kOutagesInRowMax) co_return done;
    job_.totals.problems.add(std::move(key), done.error());
    co_return Status();
  }

  Job& job_;
  gateway::BucketReader directories_;
  gateway::KeyWalk walk_;
  std::optional<gateway::WalkedKey> present_;  // the least key of the cluster that the source has not reached
  unsigned outages_ = 0;
  BoundedTasks tasks_;
};

}  // namespace

Task<Status> copy_objects(Job& job) {
  BucketImport bucket(job);
  co_return co_await bucket.run();
}

}  // namespace vnetfs::importer
