#include "tools/backup/s3_lock.h"

#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "base/deadline.h"
#include "base/hash.h"
#include "net/http/uri.h"
#include "tools/cli/s3_options.h"

namespace vnetfs::backup {
namespace {

constexpr Duration kLockRenewedEvery = seconds(20), kLockValidFor = seconds(150), kLockExpiresAfter = seconds(300);
static_assert(kLockValidFor + 2 * S3Lock::kRequestTimeMax < kLockExpiresAfter);
constexpr Duration kLockReleasedWithin = seconds(5);

// Equal for processes that see each other's ids. Empty if it is unknown.
std::string process_space() {
  const auto boot = cli::read_option_file("/proc/sys/kernel/random/boot_id");
  struct stat space{};
  if (!boot.ok() || ::stat("/proc/self/ns/pid", &space) != 0) return std::string();
  return sha256(as_bytes(*boot + std::to_string(space.st_ino))).hex().substr(0, 16);
}

bool owner_has_ended(std::string_view key) {
  const std::vector<std::string_view> parts = http::split_at(key, '-');
  if (parts.size() != 4 || parts[1].empty() || parts[1] != process_space()) return false;
  const std::uint64_t process = http::parse_number(parts[2]).value_or(0);
  return process > 0 && process <= INT32_MAX && ::kill(static_cast<pid_t>(process), 0) != 0 && errno == ESRCH;
}

std::string lock_prefix(Storage::Use use) {
  return std::string(S3Lock::kPrefix) + (use == Storage::Use::read  ? "read-"
                                         : use == Storage::Use::add ? "add-"
                                                                    : "remove-");
}

bool can_share(Storage::Use use, std::string_view other) {
  if (other.starts_with(lock_prefix(Storage::Use::read))) return use != Storage::Use::remove;
  return use == Storage::Use::read && other.starts_with(lock_prefix(Storage::Use::add));
}

}  // namespace

Task<Status> S3Lock::write() {
  const Instant begun = env_.now();
  CO_RETURN_IF_ERROR(co_await bucket_.put(key_, ByteView()));
  // A lock that was lost stays lost, since another command may have come and gone.
  if (!renewed_ || check().ok()) renewed_ = begun;
  co_return Status();
}

// Of two commands that write and then list, at least one sees the other. Ages are measured by the clock of the store.
Task<Status> S3Lock::acquire(Storage::Use use) {
  key_ = lock_prefix(use) + process_space() + "-" + std::to_string(::getpid()) + "-" + env_.random().id().short_hex();
  const Status written = co_await write();
  // A restore must be possible with a key that may only read, and from a full store.
  if (!written.ok()) co_return use == Storage::Use::read ? Status() : written;
  CO_ASSIGN_OR_RETURN(const s3_client::Listing locks, co_await bucket_.list(kPrefix, ""));
  const auto own = std::ranges::find(locks.objects, key_, &s3_client::ListedObject::key);
  if (own == locks.objects.end() || !locks.next.empty())
    co_return Error(Code::failed, "cannot lock the backups: the store does not list what was just written");
  for (const s3_client::ListedObject& other : locks.objects) {
    if (other.key == key_ || other.key == kPrefix) continue;
    if (Duration(own->modified_ns - other.modified_ns) > kLockExpiresAfter || owner_has_ended(other.key)) {
      // This tells an owner that is still alive.
      const Status erased = co_await bucket_.erase(other.key);
      if (!erased.ok() && use == Storage::Use::remove) co_return erased;
    } else if (!can_share(use, other.key)) {
      co_return Error(Code::in_use,
                      "the backups are in use by another command; try again when it has ended, or 5 minutes after "
                      "its machine has failed");
    }
  }
  co_return Status();
}

Task<void> S3Lock::keep_renewed() {
  while (true) {
    const Status slept = co_await sleep_for(env_, kLockRenewedEvery);
    if (!slept.ok()) co_return;
    const Status held = co_await confirm();
    if (held.ok()) (void)(co_await write()).ok();
  }
}

Task<Status> S3Lock::confirm() {
  CO_RETURN_IF_ERROR(check());
  const Result<Buffer> own = co_await bucket_.get(key_, 0);
  if (own.is(Code::not_found)) taken_ = true;
  co_return own.ok() || taken_ ? check() : own.error();
}

Status S3Lock::check() const {
  if (taken_) return Error(Code::failed, "another command has taken over the lock on the backups");
  if (renewed_ && env_.now() - *renewed_ < kLockValidFor) return Status();
  return Error(Code::failed, "the lock on the backups could not be renewed in time");
}

Task<void> S3Lock::release() {
  if (renewed_) (void)(co_await with_timeout(env_, kLockReleasedWithin, bucket_.erase(key_))).ok();
}

}  // namespace vnetfs::backup
