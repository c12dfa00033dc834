#include "tools/mount/fuse_server.h"

#include <fcntl.h>
#include <linux/fuse.h>
#include <sched.h>
#include <sys/uio.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <fstream>
#include <sstream>

#include "base/log.h"
#include "base/real/readable.h"
#include "base/time.h"
#include "base/yield.h"
#include "node/client/mount/mount.h"
#include "tools/mount/mount_point.h"

namespace vnetfs::mount {

namespace {

// Requests that are read from the kernel before other work gets its turn.
constexpr int kRequestsAtOnce = 64;
constexpr Duration kFusePollPeriod = milliseconds(100);
constexpr Duration kExpireAgain = milliseconds(1);
// A process that takes longer for a reply was probably suspended.
constexpr Duration kReplyMax = milliseconds(50);
// How long a program that was killed waits until each of its files is stored. That continues without it.
constexpr Duration kKilledCloseMax = seconds(1);
// FUSE_DIRECT_IO_ALLOW_MMAP of protocol 7.39, as a bit of `flags2`.
constexpr std::uint32_t kDirectFilesMapped = 1 << 4;

// True if the thread has a pending SIGKILL. The kernel adds it for every signal that ends the process.
bool is_being_killed(int thread) {
  std::ifstream file("/proc/" + std::to_string(thread) + "/status");
  if (!file) return true;
  const std::string title = "SigPnd:\t";
  for (std::string line; std::getline(file, line);)
    if (line.starts_with(title))
      return (std::strtoull(line.c_str() + title.size(), nullptr, 16) >> (SIGKILL - 1) & 1) != 0;
  return false;
}

// True if the thread has received a signal that ends it. See "flags" in proc_pid_stat(5).
bool was_killed(int thread) {
  constexpr unsigned kSignaled = 0x400;  // PF_SIGNALED
  constexpr int kFieldsBefore = 6;       // behind the name
  std::ifstream file("/proc/" + std::to_string(thread) + "/stat");
  std::string line, skipped;
  std::getline(file, line, '\0');
  std::istringstream fields(line.substr(line.rfind(')') + 1));
  for (int i = 0; i < kFieldsBefore; ++i) fields >> skipped;
  unsigned flags = 0;
  fields >> flags;
  return (flags & kSignaled) != 0;
}

// libfuse 3.14 does not know FUSE_TMPFILE of protocol 7.37. It is FUSE_CREATE with the name "/".
ssize_t read_request(int device, void* bytes, std::size_t size, void*) {
  constexpr std::uint32_t kTemporaryFile = 51;
  const ssize_t got = ::read(device, bytes, size);
  auto* header = static_cast<fuse_in_header*>(bytes);
  if (got >= ssize_t(sizeof(*header)) && header->opcode == kTemporaryFile) header->opcode = FUSE_CREATE;
  return got;
}

// Escapes a value for a comma-separated list of mount options.
std::string escaped(std::string_view value) {
  std::string out;
  for (const char c : value) {
    if (c == ',' || c == '\\') out.push_back('\\');
    out.push_back(c);
  }
  return out;
}

constexpr Duration kPolledFor = std::chrono::microseconds(100), kRequestsClose = std::chrono::microseconds(300);
constexpr Duration kLoadChecked = milliseconds(2);

// True if this thread and the program that it serves can both run, besides all others that want to.
bool has_idle_processor() {
  cpu_set_t allowed;
  if (::sched_getaffinity(0, sizeof(allowed), &allowed) != 0) return false;
  std::ifstream load("/proc/loadavg");
  double average = 0;
  int runnable = 0;
  load >> average >> average >> average >> runnable;
  return load && CPU_COUNT(&allowed) > 1 && runnable <= CPU_COUNT(&allowed);
}

// Decides whether the mount polls for the kernel's next request instead of sleeping. A program that handles many small
// files waits for a dozen requests for each, and waking an idle processor takes longer than answering one.
// It polls only briefly, while requests follow each other closely and a processor would be idle otherwise.
class RequestPolling {
 public:
  // After requests were received.
  void note_requests(Instant now) {
    if (now < last_ + kRequestsClose) until_ = now + kPolledFor;
    last_ = now;
  }

  // False at least every few milliseconds.
  bool polls(Instant now) {
    if (now >= until_) return false;
    if (now < checked_ + kLoadChecked) return idle_processor_;
    checked_ = now;
    idle_processor_ = has_idle_processor();
    return false;
  }

 private:
  Instant last_{}, until_{};  // the last request, and the end of polling for the next one
  Instant checked_{};
  bool idle_processor_ = false;  // at that time
};

// With more inodes, the kernel is asked to forget all but so many.
constexpr std::size_t kInodesMax = 60'000, kInodesAfterPruning = 45'000;
constexpr Duration kPruneCheck = milliseconds(250), kPruneInVain = seconds(10);

// FUSE_NOTIFY_PRUNE of protocol 7.45, which libfuse 3.14 does not have. The numbers of the inodes follow it.
struct PruneNotice {
  std::uint32_t length = 0;
  std::int32_t code = 9;
  std::uint64_t request = 0;
  std::uint32_t count = 0, padding = 0;
  std::uint64_t spare = 0;
};
static_assert(sizeof(PruneNotice) == 32);

// Returns false if the kernel does not know the message.
bool send_prune_notice(int device, std::vector<std::uint64_t>& numbers) {
  const std::size_t bytes = numbers.size() * sizeof(std::uint64_t);
  PruneNotice notice;
  notice.length = static_cast<std::uint32_t>(sizeof(notice) + bytes);
  notice.count = static_cast<std::uint32_t>(numbers.size());
  const std::array<iovec, 2> parts = {{{&notice, sizeof(notice)}, {numbers.data(), bytes}}};
  return ::writev(device, parts.data(), parts.size()) >= 0 || errno != EINVAL;
}

// Limits the memory for inodes. By itself, the kernel forgets them only when the whole machine is short of memory.
// Asks the kernel to forget the inodes that were not used for the longest time, until the task is cancelled. It keeps
// those that programs use. Ends if the kernel does not support this (before Linux 6.18).
Task<void> prune_inodes(Env& env, FuseServer& server, int device) {
  Notifier notifier(env.loop());
  Duration pause = kPruneCheck;
  for (bool supported = true; supported;) {
    Status slept = co_await sleep_for(env, pause);
    if (!slept.ok()) co_return;
    pause = kPruneCheck;
    const std::size_t known = server.files().inodes();
    if (known <= kInodesMax) continue;
    std::vector<std::uint64_t> numbers;
    for (node::MountedInode* inode : server.files().least_used(known - kInodesAfterPruning))
      numbers.push_back(server.inodes().number_of(*inode));
    // The others are open, or are directories with names that the kernel knows.
    if (numbers.size() < kInodesMax - kInodesAfterPruning) pause = kPruneInVain;
    std::function<void()> work = [&] { supported = send_prune_notice(device, numbers); };
    co_await notifier.run(std::move(work));
  }
}

}  // namespace

FuseServer::FuseServer(Env& env, FuseOptions options)
    : env_(env), options_(std::move(options)), notifier_(env.loop()), expirer_(env.loop()), group_(env.loop()) {}

FuseServer::~FuseServer() {
  unmount();
  if (session_ != nullptr) fuse_session_destroy(session_);
}

Status FuseServer::mount() {
  if (options_.handles) RETURN_IF_ERROR(handles_.open(*options_.handles));
  std::string settings = "fsname=" + escaped(options_.source) + ",subtype=vortex,default_permissions";
  if (::geteuid() == 0 || options_.allows_others) settings += ",allow_other";
  if (options_.read_only) settings += ",ro";
  if (!options_.executes) settings += ",noexec";
  if (!options_.access_times) settings += ",noatime";
  std::string program = "vortex", option = "-o";
  char* words[] = {program.data(), option.data(), settings.data(), nullptr};
  fuse_args arguments = FUSE_ARGS_INIT(3, words);
  session_ = fuse_session_new(&arguments, &fuse_operations(), sizeof(fuse_lowlevel_ops), this);
  fuse_opt_free_args(&arguments);
  if (session_ == nullptr) return Error(Code::failed, "cannot initialize FUSE");
  if (fuse_session_mount(session_, options_.mountpoint.c_str()) != 0)
    return Error(Code::failed, "cannot mount at " + options_.mountpoint);
  mounted_ = true;
  if (const Status guarded = guard_.start(options_.mountpoint); !guarded.ok())
    env_.log().warn("mount", "if this process is killed, programs may wait until 'vortex unmount --force'",
                    Field("why", guarded.error()));
  const int device = fuse_session_fd(session_);
  ::fcntl(device, F_SETFL, ::fcntl(device, F_GETFL) | O_NONBLOCK);
  fuse_custom_io io{};
  io.read = read_request;
  io.writev = write_reply;
  if (fuse_session_custom_io(session_, &io, device) != 0) return Error(Code::failed, "cannot initialize FUSE");
  return Status();
}

ssize_t FuseServer::write_reply(int device, iovec* parts, int count, void* server) {
  bool& to_init = static_cast<FuseServer*>(server)->replies_to_init_;
  if (to_init && count == 2 && parts[1].iov_len == sizeof(fuse_init_out)) {
    auto& reply = *static_cast<fuse_init_out*>(parts[1].iov_base);
    // libfuse 3.14 sets none of these. Older kernels ignore those that they do not know.
    reply.flags |= FUSE_PARALLEL_DIROPS | FUSE_HANDLE_KILLPRIV_V2;
    reply.flags2 |= kDirectFilesMapped;
  }
  if (to_init) to_init = false;  // other threads read it later
  return ::writev(device, parts, count);
}

void FuseServer::unmount() {
  if (std::exchange(mounted_, false)) fuse_session_unmount(session_);
  guard_.abort();
}

net::MountActivity FuseServer::activity() const {
  net::MountActivity activity{.total = counts_, .waiting = running_.size()};
  if (mount_ == nullptr) return activity;
  activity.total.losses = mount_->files().write_back().losses() + mount_->entries().losses();
  activity.buffered = mount_->files().buffered() + mount_->entries().bytes();
  return activity;
}

node::MountedInode& FuseServer::inode(fuse_ino_t number) {
  node::MountedInode* known = inodes_->find(number);
  CHECK(known != nullptr);
  return *known;
}

Listing FuseServer::open_listing(node::MountedInode& directory) {
  Listing listing{.stream = mount_->open_directory(directory)};
  if (options_.handles)
    listing.base = static_cast<std::int64_t>(1 + env_.random().below(INT32_MAX)) << Listing::kPositionBits;
  return listing;
}

void FuseServer::start(fuse_req_t request, Task<void> task, std::function<void()> interrupt) {
  const std::uint64_t number = ++last_;
  Running& running = running_[number];
  running.thread = fuse_req_ctx(request)->pid;
  running.interrupt = std::move(interrupt);
  fuse_req_interrupt_func(request, on_interrupt, reinterpret_cast<void*>(number));
  group_.spawn(run(number, std::move(task)), running.handle);
}

void FuseServer::start_close(fuse_req_t request, Task<void> task) {
  running_[last_ + 1].closes_since = env_.now();
  start(request, std::move(task));
}

Task<void> FuseServer::watch_closes() {
  while (true) {
    Status slept = co_await sleep_for(env_, kKilledCloseMax / 2);
    if (!slept.ok()) co_return;
    std::vector<std::uint64_t> slow;
    for (const auto& [number, running] : running_)
      if (running.closes_since != Instant() && env_.now() >= running.closes_since + kKilledCloseMax)
        slow.push_back(number);
    for (const std::uint64_t number : slow) {
      auto found = running_.find(number);
      if (found != running_.end() && was_killed(found->second.thread)) group_.cancel(found->second.handle);
    }
  }
}

Task<void> FuseServer::run(std::uint64_t number, Task<void> task) {
  co_await std::move(task);
  running_.erase(number);
}

// Called for every signal of the waiting thread. Like on a local file system, only those that end it matter.
void FuseServer::on_interrupt(fuse_req_t request, void* number) {
  auto& server = *static_cast<FuseServer*>(fuse_req_userdata(request));
  auto found = server.running_.find(reinterpret_cast<std::uint64_t>(number));
  if (found == server.running_.end()) return;
  server.group_.spawn(server.watch_interrupted(found->first));
}

Task<void> FuseServer::watch_interrupted(std::uint64_t number) {
  const Instant withdrawn_by = env_.now() + kKilledCloseMax;
  while (true) {
    auto found = running_.find(number);
    if (found != running_.end() && found->second.interrupt) found->second.interrupt();
    Status slept = co_await sleep_for(env_, kFusePollPeriod);
    found = running_.find(number);
    if (!slept.ok() || found == running_.end()) co_return;
    // Without the cluster, a request for a lock cannot be withdrawn.
    if (found->second.interrupt && env_.now() < withdrawn_by) continue;
    if (!is_being_killed(found->second.thread)) continue;
    group_.cancel(found->second.handle);
    co_return;
  }
}

Task<Status> FuseServer::receive() {
  Readable device(env_.loop(), fuse_session_fd(session_));
  fuse_buf buffer{};
  RequestPolling polling;
  Status status;
  while (status.ok() && fuse_session_exited(session_) == 0) {
    if (running_.empty() && polling.polls(env_.now())) {
      co_await yield(env_.loop());
    } else {
      status = co_await device.wait();
    }
    const std::uint64_t before = counts_.operations;
    for (int i = 0; status.ok() && i < kRequestsAtOnce; ++i) {
      const int got = fuse_session_receive_buf(session_, &buffer);
      if (got == -EAGAIN || got == 0) break;
      if (got > 0) {
        ++counts_.operations;
        interception_->before_request(ByteView(static_cast<const std::uint8_t*>(buffer.mem), std::size_t(got)));
        fuse_session_process_buf(session_, &buffer);
      }
      if (got < 0 && got != -EINTR)
        status = Error(Code::io_error, std::string("cannot read requests of the kernel: ") + std::strerror(-got));
    }
    if (counts_.operations != before) polling.note_requests(env_.now());
  }
  std::free(buffer.mem);
  co_return status;
}

void FuseServer::initialized() {
  replies_to_init_ = true;
  if (ready_) group_.spawn(begin_serving());
}

Task<void> FuseServer::begin_serving() {
  // The reply that follows would undo the setting.
  co_await yield(env_.loop());
  raise_read_ahead(options_.mountpoint);
  std::exchange(ready_, nullptr)();
  co_await prune_inodes(env_, *this, fuse_session_fd(session_));
}

Task<Status> FuseServer::serve(node::Mount& mount, std::function<void()> ready) {
  mount_ = &mount;
  inodes_.emplace(env_, mount, *options_.trash, handles_);
  attributes_.emplace(env_, mount.access_times(), options_.attributes);
  own_calls_.emplace(env_, mount.files(), options_.mountpoint);
  interception_.emplace(env_, *this);
  ready_ = std::move(ready);
  group_.spawn(watch_closes());
  Status received = co_await receive();
  if (fuse_session_exited(session_) != 0) received = Status();
  // Tasks may wait for pages that are locked by requests which are not read any more.
  fuse_session_exit(session_);
  unmount();
  co_await group_.stop();
  co_await own_calls_->stop();
  co_await interception_->stop();
  descriptors_.clear();
  closed_listings_.clear();
  co_return received;
}

Task<void> FuseServer::notify(node::MountedInode& inode, off_t offset) {
  return notifier_.run([session = session_, number = inodes_->number_of(inode), offset] {
    fuse_lowlevel_notify_inval_inode(session, number, offset, 0);
  });
}

void FuseServer::outdate_request(node::MountedInode& inode) {
  fuse_lowlevel_notify_inval_inode(session_, inodes_->number_of(inode), -1, 0);
}

void FuseServer::check_suspended(Instant began, node::MountedInode& told) {
  if (env_.now() >= began + kReplyMax) group_.spawn(expire(std::vector<node::MountedInode*>(1, &told)));
}

// Names cannot be made to expire like this. A message about a single name waits for locks that the kernel holds during
// requests. The one about all names (FUSE_NOTIFY_INC_EPOCH) detaches whatever is mounted below them.
Task<void> FuseServer::expire(std::vector<node::MountedInode*> inodes) {
  fuse_session* session = session_;
  while (!inodes.empty()) {
    std::vector<std::pair<fuse_ino_t, Id>> left;
    for (node::MountedInode* inode : inodes) left.emplace_back(inodes_->number_of(*inode), inode->id);
    auto tell = [session](const auto& one) {
      return fuse_lowlevel_notify_inval_inode(session, one.first, -1, 0) != -ENOENT;
    };
    std::function<void()> work = [&left, tell] { std::erase_if(left, tell); };
    co_await expirer_.run(std::move(work));
    // The kernel does not have the others. It may have forgotten them, which it will say; or the program that has
    // looked one up has not got the reply yet.
    inodes.clear();
    if (left.empty()) break;
    const Status slept = co_await sleep_for(env_, kExpireAgain);
    for (const auto& [number, id] : left) {
      node::MountedInode* inode = mount_->find(id);
      if (slept.ok() && inode != nullptr && inode->known > 0 && env_.now() < inode->told_until) inodes.push_back(inode);
    }
  }
}

// The kernel ignores the replies that it is waiting for, so a read would end at the old size. Storing the last byte is
// the only other way to tell it the new one.
Task<void> FuseServer::drop_pages(node::MountedInode& inode) {
  node::FileUse use(open_files(), inode);
  co_await notify(inode, 0);
  if (!use->watch.grown || use->descriptors == 0 || use->shown_size() == 0) co_return;
  const std::uint64_t offset = use->shown_size() - 1;
  const auto last = co_await open_files().read(use, offset, 1);
  if (!last.ok() || last->empty() || last->front().size() == 0) co_return;
  std::function<void()> work = [&, number = inodes_->number_of(inode), byte = *last->front().data()]() mutable {
    fuse_bufvec buffer{.count = 1, .buf = {{.size = 1, .mem = &byte}}};
    fuse_lowlevel_notify_store(session_, number, static_cast<off_t>(offset), &buffer, FUSE_BUF_NO_SPLICE);
    // A program may have overwritten the byte meanwhile.
    fuse_lowlevel_notify_inval_inode(session_, number, static_cast<off_t>(offset), 1);
  };
  co_await notifier_.run(std::move(work));
  if (use->shown_size() == offset + 1) use->watch.grown = false;
}

Task<void> FuseServer::drop_ranges(node::MountedInode& inode, std::vector<node::FileRange> ranges) {
  node::FileUse use(open_files(), inode);
  if (use->watch.grown) co_return co_await drop_pages(inode);
  std::function<void()> work = [&, number = inodes_->number_of(inode)] {
    fuse_lowlevel_notify_inval_inode(session_, number, -1, 0);
    for (const auto& [offset, length] : ranges)
      fuse_lowlevel_notify_inval_inode(session_, number, static_cast<off_t>(offset), static_cast<off_t>(length));
  };
  attributes_->note_dropped(inode, use->shown_size());
  co_await notifier_.run(std::move(work));
}

// Without an offset, the pages stay.
Task<void> FuseServer::drop_attributes(node::MountedInode& inode) { return notify(inode, -1); }

}  // namespace vnetfs::mount
