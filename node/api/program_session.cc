#include "node/api/program_session.h"

#include <algorithm>

#include "node/model/access/link_rights.h"

namespace vnetfs::node {

namespace {

constexpr unsigned kOpenTries = 8, kLinksFollowed = 40;

MountOptions mount_options(const Path& directory, Duration timeout) {
  MountOptions options;
  options.path = directory.to_string();
  options.timeout = timeout;
  return options;
}

}  // namespace

// Resolves a path as the kernel does for a mount, but observes the rights of symbolic links as nodes do. Its inodes
// stay known as long as it exists.
class ProgramSession::Walk {
 public:
  explicit Walk(ProgramSession& session)
      : session_(session), mount_(session.mount_), directories_(1, &mount_.root()), path_(session.directory_) {}
  ~Walk() {
    for (MountedInode* inode : known_) mount_.forget(*inode, 1);
  }
  Walk(const Walk&) = delete;
  Walk& operator=(const Walk&) = delete;

  // Null if only the last name is missing.
  Task<Result<MountedInode*>> find(std::vector<std::string> names) {
    todo_.assign(names.rbegin(), names.rend());
    Path requested = path_;
    requested.names.insert(requested.names.end(), names.begin(), names.end());
    while (!todo_.empty()) {
      name_ = std::move(todo_.back());
      todo_.pop_back();
      if (name_ == "..") {
        if (directories_.size() == 1 && !session_.directory_.root()) co_return outside();
        CO_RETURN_IF_ERROR(co_await leave_directories(std::max<std::size_t>(directories_.size() - 1, 1)));
        continue;
      }
      if (!rights_.may_enter(named())) co_return LinkRights::denied(requested);
      auto entry = co_await mount_.look_up(directory(), name_);
      // An open file can be read and changed.
      const bool ends = todo_.empty() && (!entry.ok() || entry->inode->type != FileType::symlink);
      const bool permitted = rights_.permit(Permission::read, named()) && rights_.permit(Permission::write, named());
      if (entry.ok()) known_.push_back(entry->inode);
      if (ends && !permitted) co_return LinkRights::denied(requested);
      if (entry.is(Code::not_found) && todo_.empty()) co_return static_cast<MountedInode*>(nullptr);
      if (!entry.ok()) co_return entry.error();
      MountedInode* inode = entry->inode;
      if (inode->type == FileType::symlink) {
        CO_RETURN_IF_ERROR(co_await follow(*inode));
        continue;
      }
      if (todo_.empty()) co_return inode;
      if (!inode->directory()) co_return Code::not_directory;
      directories_.push_back(inode);
      path_.names.push_back(name_);
    }
    co_return &directory();
  }
  // Creates the missing name.
  Task<Result<OpenFiles::Descriptor>> create(const Opening& how) {
    auto created = co_await mount_.create(directory(), name_, how.made);
    if (created.is(Code::exists) && !how.exclusive) co_return Code::stale;
    if (!created.ok()) co_return created.error();
    known_.push_back(created->entry.inode);
    co_return std::move(created->descriptor);
  }
  static Error outside() { return Error(Code::invalid_path, "the path leads out of the directory of the session"); }

 private:
  MountedInode& directory() { return *directories_.back(); }
  Path named() const {
    Path path = path_;
    path.names.push_back(name_);
    return path;
  }
  Task<Status> leave_directories(std::size_t depth) {
    for (; directories_.size() > depth; directories_.pop_back()) {
      Attributes attributes;
      CO_ASSIGN_OR_RETURN(attributes.xattrs, co_await mount_.xattrs(directory()));
      rights_.leave(path_, attributes);
      path_.names.pop_back();
    }
    co_return Status();
  }
  Task<Status> follow(MountedInode& link) {
    if (++links_ > kLinksFollowed) co_return Error(Code::invalid_path, "too many levels of symbolic links");
    CO_ASSIGN_OR_RETURN(const std::string text, co_await mount_.read_link(link));
    CO_ASSIGN_OR_RETURN(LinkTarget target, LinkTarget::parse(text));
    Attributes attributes;
    CO_ASSIGN_OR_RETURN(attributes.xattrs, co_await mount_.xattrs(link));
    CO_RETURN_IF_ERROR(rights_.follow(named(), attributes, target));
    if (target.absolute) {
      CO_RETURN_IF_ERROR(session_.enter(target.names));
      CO_RETURN_IF_ERROR(co_await leave_directories(1));
    }
    todo_.insert(todo_.end(), target.names.rbegin(), target.names.rend());
    co_return Status();
  }

  ProgramSession& session_;
  Mount& mount_;
  std::vector<MountedInode*> directories_, known_;
  Path path_;  // of the last of `directories_`
  LinkRights rights_;
  std::vector<std::string> todo_;  // in reverse order
  std::string name_;
  unsigned links_ = 0;
};

ProgramSession::ProgramSession(ClientParts& parts, Path directory, ClientDescription program)
    : parts_(parts),
      directory_(std::move(directory)),
      session_(parts.env, parts.session, parts.files, std::move(program)),
      mount_(parts.env, parts.files, parts.names, session_, parts.holders, *this,
             mount_options(directory_, parts.timeout)),
      calls_(parts.env.loop()) {}

Task<Status> ProgramSession::start() {
  CO_RETURN_IF_ERROR(co_await mount_.start());
  co_return co_await session_.secure(parts_.timeout);
}

Task<Status> ProgramSession::stop() {
  co_await calls_.stop();
  Status last;
  for (auto& open : files_) {
    Status stored = co_await files().sync(*open.second);
    if (!stored.ok()) last = std::move(stored);
  }
  files_.clear();
  Status stopped = co_await mount_.stop();
  co_await session_.stop();
  co_return last.ok() ? stopped : last;
}

Status ProgramSession::enter(std::vector<std::string>& names) const {
  const auto ends = std::ranges::mismatch(directory_.names, names);
  if (ends.in1 != directory_.names.end()) return Walk::outside();
  names.erase(names.begin(), ends.in2);
  return Status();
}

Task<Result<Inode>> ProgramSession::stat(std::string path) {
  CO_ASSIGN_OR_RETURN(Path parsed, Path::parse(path));
  CO_RETURN_IF_ERROR(enter(parsed.names));
  auto cached = mount_.find_cached(parsed.names);
  if (cached.is(Code::not_found)) co_return cached.error();
  if (cached.ok() && cached->type != FileType::symlink && !parsed.directory) co_return cached;
  co_return co_await parts_.names.stat(std::move(path), true, parts_.timeout);
}

Task<Result<OpenFiles::Descriptor>> ProgramSession::try_open(std::vector<std::string> names, const Opening& how) {
  Walk walk(*this);
  CO_ASSIGN_OR_RETURN(MountedInode * inode, co_await walk.find(std::move(names)));
  OpenFiles::Descriptor file;
  if (inode == nullptr) {
    if (!how.create) co_return Code::not_found;
    CO_ASSIGN_OR_RETURN(file, co_await walk.create(how));
  } else {
    if (how.exclusive) co_return Code::exists;
    if (inode->directory()) co_return Code::is_directory;
    if (inode->type != FileType::regular) co_return Error(Code::invalid_argument, "not a regular file");
    CO_ASSIGN_OR_RETURN(OpenFiles::Opened opened, co_await files().open(*inode, how.truncate));
    file = std::move(opened.descriptor);
  }
  co_return file;
}

Task<Result<ProgramSession::FileNumber>> ProgramSession::open(std::string path, Opening how) {
  CO_ASSIGN_OR_RETURN(Path parsed, Path::parse(path));
  if (parsed.directory) co_return Code::is_directory;
  CO_RETURN_IF_ERROR(enter(parsed.names));
  for (unsigned tries = 0; tries < kOpenTries; ++tries) {
    auto file = co_await try_open(parsed.names, how);
    if (file.is(Code::stale)) continue;
    if (!file.ok()) co_return file.error();
    files_.emplace(++last_file_, std::move(*file));
    co_return last_file_;
  }
  co_return Error(Code::busy, "other clients keep replacing the file");
}

Task<Status> ProgramSession::close(FileNumber number) {
  const OpenFiles::Descriptor closed = std::move(files_.extract(number).mapped());
  Status stored = co_await files().sync(*closed);
  Status unlocked = co_await files().locks().unlock_all(*closed);
  co_return stored.ok() ? unlocked : stored;
}

}  // namespace vnetfs::node
