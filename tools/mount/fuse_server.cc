#include "tools/mount/fuse_server.h"

#include <fcntl.h>
#include <linux/fuse.h>
#include <sys/uio.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstring>
#include <fstream>
#include <sstream>

#include "base/log.h"
#include "base/real/readable.h"
#include "base/yield.h"
#include "tools/mount/inode_pruner.h"
#include "tools/mount/mount_point.h"
#include "tools/mount/request_polling.h"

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
// FUSE_DIRECT_IO_ALLOW_MMAP of protocol 7.39, as a bit of `flags2`. libfuse 3.14 cannot set it.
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

// In a list of options.
std::string escaped(std::string_view value) {
  std::string out;
  for (const char c : value) {
    if (c == ',' || c == '\\') out.push_back('\\');
    out.push_back(c);
  }
  return out;
}

class Arguments {
 public:
  explicit Arguments(std::vector<std::string> words) : words_(std::move(words)) {
    for (std::string& word : words_) pointers_.push_back(word.data());
    arguments_.argc = static_cast<int>(pointers_.size());
    pointers_.push_back(nullptr);
    arguments_.argv = pointers_.data();
  }
  ~Arguments() { fuse_opt_free_args(&arguments_); }
  Arguments(const Arguments&) = delete;
  Arguments& operator=(const Arguments&) = delete;
  fuse_args* get() { return &arguments_; }

 private:
  std::vector<std::string> words_;
  std::vector<char*> pointers_;
  fuse_args arguments_{};
};

}  // namespace

FuseServer::FuseServer(Env& env, FuseOptions options)
    : env_(env), options_(std::move(options)), notifier_(env.loop()), expirer_(env.loop()), group_(env.loop()) {}

FuseServer::~FuseServer() {
  unmount();
  if (session_ != nullptr) fuse_session_destroy(session_);
}

Status FuseServer::mount() {
  std::string settings = "fsname=" + escaped(options_.source) + ",subtype=vortex,default_permissions";
  if (::geteuid() == 0) settings += ",allow_other";
  if (options_.read_only) settings += ",ro";
  if (!options_.executes) settings += ",noexec";
  if (!options_.access_times) settings += ",noatime";
  Arguments arguments({"vortex", "-o", settings});
  session_ = fuse_session_new(arguments.get(), &fuse_operations(), sizeof(fuse_lowlevel_ops), this);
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
  io.read = [](int from, void* bytes, std::size_t size, void*) { return ::read(from, bytes, size); };
  io.writev = write_reply;
  if (fuse_session_custom_io(session_, &io, device) != 0) return Error(Code::failed, "cannot initialize FUSE");
  return Status();
}

ssize_t FuseServer::write_reply(int device, iovec* parts, int count, void* server) {
  bool& to_init = static_cast<FuseServer*>(server)->replies_to_init_;
  if (to_init && count == 2 && parts[1].iov_len == sizeof(fuse_init_out))
    static_cast<fuse_init_out*>(parts[1].iov_base)->flags2 |= kDirectFilesMapped;
  if (to_init) to_init = false;  // other threads read it later
  return ::writev(device, parts, count);
}

void FuseServer::unmount() {
  if (std::exchange(mounted_, false)) fuse_session_unmount(session_);
  guard_.abort();
}

net::MountActivity FuseServer::activity() const {
  net::MountActivity activity;
  activity.total = counts_;
  activity.waiting = running_.size();
  if (mount_ == nullptr) return activity;
  activity.total.losses = mount_->files().write_back().losses() + mount_->entries().losses();
  activity.buffered = mount_->files().buffered() + mount_->entries().bytes();
  return activity;
}

node::MountedInode& FuseServer::inode(fuse_ino_t number) {
  if (number == FUSE_ROOT_ID) return mount_->root();
  return *reinterpret_cast<node::MountedInode*>(number);
}

fuse_ino_t FuseServer::number_of(node::MountedInode& inode) {
  if (&inode == &mount_->root()) return FUSE_ROOT_ID;
  return reinterpret_cast<fuse_ino_t>(&inode);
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
  while (true) {
    auto found = running_.find(number);
    if (found != running_.end() && found->second.interrupt) found->second.interrupt();
    Status slept = co_await sleep_for(env_, kFusePollPeriod);
    found = running_.find(number);
    if (!slept.ok() || found == running_.end()) co_return;
    if (found->second.interrupt) continue;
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
      if (got > 0) ++counts_.operations;
      if (got > 0) fuse_session_process_buf(session_, &buffer);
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
  ready_ = std::move(ready);
  group_.spawn(watch_closes());
  Status received = co_await receive();
  if (fuse_session_exited(session_) != 0) received = Status();
  // Tasks may wait for pages that are locked by requests which are not read any more.
  fuse_session_exit(session_);
  unmount();
  co_await group_.stop();
  co_return received;
}

Task<void> FuseServer::notify(node::MountedInode& inode, off_t offset) {
  fuse_session* session = session_;
  const fuse_ino_t number = number_of(inode);
  std::function<void()> work = [session, number, offset] {
    fuse_lowlevel_notify_inval_inode(session, number, offset, 0);
  };
  co_await notifier_.run(std::move(work));
}

double FuseServer::validity(Instant leased_until) const {
  if (leased_until == Instant()) return to_seconds(options_.valid);
  return to_seconds(std::max(leased_until - env_.now(), Duration(0)));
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
    for (node::MountedInode* inode : inodes) left.emplace_back(number_of(*inode), inode->id);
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

Task<void> FuseServer::drop_pages(node::MountedInode& inode) { return notify(inode, 0); }

// Without an offset, the pages stay.
Task<void> FuseServer::drop_attributes(node::MountedInode& inode) { return notify(inode, -1); }

}  // namespace vnetfs::mount
