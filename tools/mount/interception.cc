#include "tools/mount/interception.h"

#include <fcntl.h>
#include <linux/fuse.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>

#include "base/decrease.h"
#include "tools/mount/fuse_requests.h"
#include "tools/mount/privileges.h"

namespace vnetfs::mount {

namespace {

using preload::Call;
using preload::Operation;
using preload::Outcome;

// The reservations of all grants leave a third of the memory for changes to other programs.
constexpr std::size_t kAttachmentsMax = 64, kAttachmentsOfUserMax = 48;
constexpr Duration kAttachmentIdle = seconds(10);
constexpr Duration kGrantTime = std::chrono::nanoseconds(preload::kGrantNanoseconds);
// A grant may outlast the time for which the lease is trusted. It uses a small part of the margin until a revocation.
static_assert(kGrantTime * 20 < node::kSessionSilent - std::max(node::kSessionTrusted, node::kWriteLeaseTrusted));

bool is_in_process_of(pid_t thread, pid_t other) {
  const std::string path = "/proc/" + std::to_string(thread) + "/task/" + std::to_string(other);
  return thread == other || ::access(path.c_str(), F_OK) == 0;
}

template <class Part>
Part part_of_request(ByteView bytes) {
  Part part{};
  std::memcpy(&part, bytes.data(), std::min(bytes.size(), sizeof(part)));
  return part;
}

Task<void> reply_to_call(FuseServer& server, fuse_req_t request, Interception::Caller caller, Call call) {
  const auto reply = co_await server.interception().serve(caller, call);
  if (!reply.ok()) co_return fail(request, reply.error());
  fuse_reply_ioctl(request, 0, &*reply, sizeof(Call));
}

void on_ioctl(fuse_req_t request, fuse_ino_t number, unsigned command, void*, fuse_file_info* info, unsigned flags,
              const void* argument, std::size_t size, std::size_t reply_size) {
  if (command != preload::kCallNumber || (flags & FUSE_IOCTL_DIR) != 0 || size != sizeof(Call) || reply_size != size)
    return refuse(request, ENOTTY);
  FuseServer& server = server_of(request);
  const fuse_ctx& program = *fuse_req_ctx(request);
  const auto call = part_of_request<Call>(ByteView(static_cast<const std::uint8_t*>(argument), size));
  server.start(request,
               reply_to_call(server, request, {use_of(request, *info), number, program.pid, program.uid}, call));
}

}  // namespace

void add_interception_operation(fuse_lowlevel_ops& operations) { operations.ioctl = on_ioctl; }

Interception::Interception(Env& env, FuseServer& server)
    : env_(env), server_(server), open_files_(server.open_files()), group_(env.loop()) {
  open_files_.leases().before_end = [this](node::MountedInode& inode) {
    revoke_if([&inode](const Grant& each) { return &each.attachment.use->inode() == &inode; });
  };
}

Task<void> Interception::stop() {
  detach_if([](const Attachment&) { return true; });
  open_files_.leases().before_end = nullptr;
  co_await group_.stop();
}

void Interception::before_request(ByteView request) {
  if (attachments_.empty() || request.size() < sizeof(fuse_in_header)) return;
  for (auto& [number, each] : grants_) each.writes.take(consumer_for(each));
  const auto header = part_of_request<fuse_in_header>(request);
  const ByteView argument = request.subspan(sizeof(header));
  if (header.opcode == FUSE_IOCTL || header.opcode == FUSE_FSYNC) return;
  // The writer has the reply before it writes again. That to another thread could undo a later size in the kernel.
  const auto granted = grants_.find(header.nodeid);
  const bool is_stat = header.opcode == FUSE_GETATTR &&
                       (part_of_request<fuse_getattr_in>(argument).getattr_flags & FUSE_GETATTR_FH) == 0;
  if (is_stat && granted != grants_.end() && granted->second.thread == pid_t(header.pid)) return;
  note_request(header.nodeid);
  if (header.opcode == FUSE_READ && files_.contains(header.nodeid)) files_.at(header.nodeid).read = true;
  if (header.opcode == FUSE_COPY_FILE_RANGE)
    note_request(part_of_request<fuse_copy_file_range_in>(argument).nodeid_out);
  if (header.opcode == FUSE_RELEASE) {
    const auto* released = server_.descriptors().find<node::FileUse>(part_of_request<fuse_release_in>(argument).fh);
    detach_if([released](const Attachment& each) { return each.use == released; });
  }
  node::MountedInode* directory = header.opcode == FUSE_LOOKUP ? server_.inodes().find(header.nodeid) : nullptr;
  if (directory == nullptr || argument.empty()) return;
  const std::string_view name(reinterpret_cast<const char*>(argument.data()), argument.size() - 1);
  note_request(server_.inodes().number_at(*directory, name));
}

void Interception::note_request(std::uint64_t number) {
  const auto found = files_.find(number);
  if (found == files_.end()) return;
  revoke(number);
  ++found->second.requests;
  found->second.uncached = false;
}

// mmap() and splice() go by the size that the kernel has. So does lseek(), if it ignores a reply because of another
// one.
Task<void> Interception::tell_size(node::MountedInode& inode) {
  node::FileUse use(open_files_, inode);
  co_await server_.drop_pages(inode);
  use->interception.grown = use->watch.grown && use->descriptors > 0 && use->shown_size() > 0;
}

AreaWrites::Consumer Interception::consumer_for(Grant& grant) {
  return [this, &grant](std::uint64_t offset, ByteView bytes) {
    node::FileUse& use = *grant.attachment.use;
    // Otherwise the program has told the kernel.
    const bool untold = (use.open_flags & O_ACCMODE) == O_WRONLY;
    if (untold && offset + bytes.size() > use->size()) use->interception.grown = use->watch.grown = true;
    open_files_.write_acknowledged(use, offset, bytes, grant.reservation);
    server_.counts().bytes_written += bytes.size();
  };
}

void Interception::revoke(std::uint64_t number) {
  auto taken = grants_.extract(number);
  if (taken.empty()) return;
  Grant& ended = taken.mapped();
  ended.writes.close(consumer_for(ended));
  (*ended.attachment.use)->interception.granted = false;
}

void Interception::revoke_if(const std::function<bool(const Grant&)>& matches) {
  std::vector<std::uint64_t> numbers;
  for (const auto& [number, each] : grants_)
    if (matches(each)) numbers.push_back(number);
  for (const std::uint64_t number : numbers) revoke(number);
}

void Interception::detach_if(const std::function<bool(const Attachment&)>& matches) {
  revoke_if([&matches](const Grant& each) { return matches(each.attachment); });
  std::erase_if(attachments_, [&](const auto& entry) {
    if (!matches(entry.second)) return false;
    if (decrease(files_.at(entry.second.number).attachments) == 0) files_.erase(entry.second.number);
    return true;
  });
}

Task<void> Interception::expire_grants() {
  while (!grants_.empty()) {
    const Status slept = co_await sleep_for(env_, kGrantTime / 2);
    if (!slept.ok()) break;
    revoke_if([now = env_.now()](const Grant& each) { return now >= each.until; });
  }
  expiring_ = false;
}

Task<Result<Call>> Interception::serve(Caller caller, Call call) {
  call.outcome = Outcome::refused;
  if (call.operation == Operation::attach) {
    attach(caller, call);
  } else if (call.operation == Operation::confirm) {
    if (!open_files_.leases().has_lease(*caller.use))
      CO_RETURN_IF_ERROR(co_await open_files_.write_back().store(caller.use.inode()));
    call.outcome = Outcome::done;
  } else if (find(caller, call.attachment) == nullptr) {
    call.outcome = Outcome::detached;
  } else if (call.operation == Operation::grant) {
    CO_RETURN_IF_ERROR(co_await grant(caller, call));
  } else if (call.operation == Operation::read) {
    CO_RETURN_IF_ERROR(co_await read(caller, call));
  }
  co_return call;
}

void Interception::attach(const Caller& caller, Call& call) {
  if (call.memory < 0) return;
  auto is_full = [&] {
    auto is_own = [&caller](const auto& entry) { return entry.second.user == caller.user; };
    const auto own = static_cast<std::size_t>(std::ranges::count_if(attachments_, is_own));
    return attachments_.size() >= kAttachmentsMax || own >= kAttachmentsOfUserMax;
  };
  if (is_full()) detach_if([now = env_.now()](const Attachment& each) { return now >= each.used + kAttachmentIdle; });
  const std::uint64_t id = env_.random().next();
  if (is_full() || attachments_.contains(id)) return;
  SharedAreas::Mapping area = areas_.map(caller.thread, caller.user, call.memory);
  if (!area) return;
  attachments_.emplace(id, Attachment{&caller.use, caller.number, caller.user, std::move(area), env_.now()});
  ++files_[caller.number].attachments;
  call.attachment = id;
  call.is_opener = is_in_process_of(caller.thread, caller.use.opener);
  call.outcome = Outcome::done;
}

Interception::Attachment* Interception::find(const Caller& caller, std::uint64_t id) {
  const auto found = attachments_.find(id);
  if (found == attachments_.end() || found->second.use != &caller.use) return nullptr;
  found->second.used = env_.now();
  return &found->second;
}

Task<bool> Interception::uncache(const Caller& caller, bool eager) {
  auto found = files_.find(caller.number);
  if (found == files_.end()) co_return false;
  if (found->second.uncached) co_return true;
  // Programs would lose the pages that they use, again and again.
  if (caller.use->descriptors > 1 || (found->second.read && !eager)) co_return false;
  const std::uint64_t requests = found->second.requests;
  co_await server_.drop_pages_from(caller.use.inode(), 0);
  found = files_.find(caller.number);
  if (found == files_.end() || found->second.requests != requests) co_return false;
  found->second.uncached = true;
  co_return true;
}

bool Interception::may_grant(node::FileUse& use) {
  constexpr Writer kOrdinaryUser{.user = 1};
  const int access = use.open_flags & O_ACCMODE;
  return (access == O_WRONLY || access == O_RDWR) && !use.direct && use->descriptors == 1 &&
         open_files_.leases().has_lease(*use) && !use->has_unacknowledged() && !use->write_back.failing() &&
         !without_privileges(*use, kOrdinaryUser);
}

Task<Status> Interception::grant(const Caller& caller, Call& call) {
  revoke(caller.number);
  // A new file gets its lease when its entry is stored. A small one is better off in the buffer.
  node::BufferedEntries& entries = server_.files().entries();
  if (!entries.may_change(caller.use.inode(), caller.use->size()))
    CO_RETURN_IF_ERROR(co_await entries.store(caller.use.inode()));
  if (!may_grant(caller.use)) co_return Status();
  CO_ASSIGN_OR_RETURN(Permit reservation, co_await open_files_.reserve(caller.use, preload::kAreaBytes));
  const bool uncached = co_await uncache(caller, call.eager != 0);
  Attachment* attachment = find(caller, call.attachment);
  if (!uncached || attachment == nullptr || !may_grant(caller.use) || grants_.contains(caller.number))
    co_return Status();
  grants_.emplace(caller.number, Grant{*attachment, AreaWrites(*attachment->area), std::move(reservation),
                                       caller.thread, env_.now() + kGrantTime});
  caller.use->interception.granted = true;
  if (!std::exchange(expiring_, true)) group_.spawn(expire_grants());
  call.outcome = Outcome::done;
  co_return Status();
}

Task<Status> Interception::read(const Caller& caller, Call& call) {
  node::FileUse& use = caller.use;
  const int access = use.open_flags & O_ACCMODE;
  if ((access != O_RDONLY && access != O_RDWR) || call.length > preload::kAreaBytes) co_return Status();
  if (call.offset > chunker::kFileSizeMax) co_return Status();
  revoke(caller.number);
  // The kernel may have pages that a program has changed through a mapping.
  if (use->interception.mappable) {
    const bool uncached = co_await uncache(caller, call.eager != 0);
    if (!uncached) co_return Status();
  }
  CO_RETURN_IF_ERROR(co_await open_files_.validate(use.inode()));
  CO_ASSIGN_OR_RETURN(const std::vector<Buffer> parts, co_await open_files_.read(use, call.offset, call.length));
  Attachment* attachment = find(caller, call.attachment);
  if (attachment == nullptr) co_return Status();
  call.offset = use->shown_size();
  call.length = 0;
  for (const Buffer& part : parts) {
    CHECK(part.size() <= preload::kAreaBytes - call.length);
    std::copy_n(part.data(), part.size(), attachment->area->bytes + call.length);
    call.length += static_cast<std::uint32_t>(part.size());
  }
  server_.counts().bytes_read += call.length;
  if (server_.options().access_times && (use.open_flags & O_NOATIME) == 0)
    server_.files().access_times().note_read(use.inode());
  call.outcome = Outcome::done;
  co_return Status();
}

}  // namespace vnetfs::mount
