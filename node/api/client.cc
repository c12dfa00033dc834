// The operations of Client on files and directories.
#include "node/api/core.h"
#include "node/api/operations.h"
#include "node/client/transfer/file_reader.h"
#include "node/client/transfer/storer.h"

namespace vortex {
namespace {

using node::ClientParts;
using node::Inode;
using Offset = std::optional<std::uint64_t>;

constexpr std::uint64_t kInMemoryMax = 16 * kGiB;

vnetfs::Result<node::SessionOptions> session_options(const ConnectOptions& options) {
  node::SessionOptions session;
  for (const std::string& text : options.addresses) {
    ASSIGN_OR_RETURN(Address address, Address::parse(text));
    session.addresses.push_back(std::move(address));
  }
  if (session.addresses.empty())
    return vnetfs::Error(vnetfs::Code::bad_config, "`addresses` must contain the address of at least one node");
  if (options.key.empty() == options.key_file.empty())
    return vnetfs::Error(vnetfs::Code::bad_config, "set either `key` or `key_file`");
  if (!options.key.empty()) {
    ASSIGN_OR_RETURN(session.key, node::AccessKeyText::parse(options.key));
  }
  if (options.transport == Transport::plain) session.transport = net::Transport::plain;
  if (options.timeout <= std::chrono::milliseconds(0))
    return vnetfs::Error(vnetfs::Code::bad_config, "`timeout` must be positive");
  return session;
}

// `bytes` must outlive the task.
Task<vnetfs::Result<Inode>> store_bytes(ClientParts& parts, std::string path, ByteView bytes, StoreOptions options) {
  node::MemorySource source(bytes);
  node::Storer storer(parts.env, parts.files, parts.holders);
  co_return co_await storer.store(std::move(path), source, store_options(parts, options));
}

Task<vnetfs::Result<Inode>> write_bytes(ClientParts& parts, std::string path, std::uint64_t offset, ByteView bytes,
                                        Condition only_if) {
  node::MemorySource source(bytes);
  node::Storer storer(parts.env, parts.files, parts.holders);
  const StoreOptions options{.if_version = only_if.if_version};
  co_return co_await storer.write(std::move(path), offset, source, store_options(parts, options));
}

Task<vnetfs::Result<Inode>> apply_edit(ClientParts& parts, std::string path, node::FileEdit edit, Condition only_if) {
  node::Storer storer(parts.env, parts.files, parts.holders);
  const StoreOptions options{.if_version = only_if.if_version};
  co_return co_await storer.apply(std::move(path), std::move(edit), store_options(parts, options));
}

class VectorSink final : public node::ByteSink {
 public:
  explicit VectorSink(std::size_t size) { bytes_.reserve(size); }
  Task<vnetfs::Status> write(std::uint64_t, Buffer bytes) override {
    auto view = std::as_bytes(std::span(bytes.data(), bytes.size()));
    bytes_.insert(bytes_.end(), view.begin(), view.end());
    co_return vnetfs::Status();
  }
  Task<vnetfs::Status> hole(std::uint64_t, std::uint64_t length) override {
    bytes_.resize(bytes_.size() + length);
    co_return vnetfs::Status();
  }
  Bytes take() { return std::move(bytes_); }

 private:
  Bytes bytes_;
};

Task<vnetfs::Result<Bytes>> fetch_bytes(ClientParts& parts, std::string path, FetchOptions range) {
  CO_ASSIGN_OR_RETURN(node::OpenedFile file, co_await parts.files.open(std::move(path), parts.timeout));
  const std::uint64_t size = std::min(range.length, file.inode.size - std::min(file.inode.size, range.offset));
  if (size > kInMemoryMax)
    co_return vnetfs::Error(vnetfs::Code::too_large,
                            std::to_string(size) + " bytes are too large for a single fetch; use a Reader");
  VectorSink sink(size);
  node::Fetcher fetcher(parts.env, parts.files, parts.holders);
  CO_RETURN_IF_ERROR(co_await fetcher.fetch(std::move(file), sink, fetch_options(parts, range)));
  co_return sink.take();
}

Listing listing_of(node::DetailedListing found) {
  Listing listing{.more = found.more};
  for (node::ListedInode& named : found.entries)
    listing.entries.push_back({std::move(named.name), info_of(named.inode)});
  return listing;
}

}  // namespace

Task<vnetfs::Status> apply_if(ClientParts& parts, std::string path, node::FileOperation operation, Condition only_if) {
  node::Change change = parts.names.change(parts.timeout);
  change.only_if.version = only_if.if_version;
  return parts.files.apply_for_status(std::move(path), std::move(operation), std::move(change));
}

Task<vnetfs::Result<Offset>> seek_in(node::ClientParts& parts, std::string path, std::uint64_t offset, Seek what) {
  CO_ASSIGN_OR_RETURN(node::OpenedFile file, co_await parts.files.open(std::move(path), parts.timeout));
  if (file.inode.type == node::FileType::directory) co_return vnetfs::Code::is_directory;
  node::FileReader reader(parts.env, parts.files, parts.holders, std::move(file));
  auto seeking = what == Seek::hole ? reader.find_hole(offset) : reader.find_data(offset);
  auto found = co_await std::move(seeking);
  if (found.is(vnetfs::Code::not_found)) co_return Offset();
  if (!found.ok()) co_return found.error();
  co_return Offset(*found);
}

Result<Client> Client::connect(ConnectOptions options) {
  auto session = session_options(options);
  if (!session.ok()) return to_public(session.error());
  auto engine = node::Engine::connect(std::move(*session), options.key_file, options.timeout);
  if (!engine.ok()) return to_public(engine.error());
  return Client(std::make_shared<Core>(std::move(*engine)));
}

Client::Client(std::shared_ptr<Core> core) : core_(std::move(core)) {}

Client& Client::operator=(Client&& other) noexcept {
  if (core_ && core_ != other.core_) core_->engine->stop();
  core_ = std::move(other.core_);
  return *this;
}

Client::~Client() {
  if (core_) core_->engine->stop();
}

// The blocking calls that take bytes do not use the asynchronous ones, which would need a copy.
Result<Version> Client::store(std::string path, std::span<const std::byte> bytes, StoreOptions options) {
  auto make = [=](ClientParts& parts) { return store_bytes(parts, path, view_of(bytes), options); };
  return public_result<Version>(core_->engine->run<Inode>(make), version_of);
}
Result<Version> Client::store(std::string path, std::string_view text, StoreOptions options) {
  return store(std::move(path), as_bytes(text), std::move(options));
}
void Client::store_async(std::string path, Bytes bytes, StoreOptions options, Done<Version> done) {
  auto shared = std::make_shared<Bytes>(std::move(bytes));
  auto make = [=](ClientParts& parts) { return store_bytes(parts, path, view_of(*shared), options); };
  core_->start(std::move(done), make, version_of);
}

Result<Version> Client::write_at(std::string path, std::uint64_t offset, std::span<const std::byte> bytes,
                                 Condition only_if) {
  auto make = [=](ClientParts& parts) { return write_bytes(parts, path, offset, view_of(bytes), only_if); };
  return public_result<Version>(core_->engine->run<Inode>(make), version_of);
}
void Client::write_at_async(std::string path, std::uint64_t offset, Bytes bytes, Done<Version> done,
                            Condition only_if) {
  auto shared = std::make_shared<Bytes>(std::move(bytes));
  auto make = [=](ClientParts& parts) { return write_bytes(parts, path, offset, view_of(*shared), only_if); };
  core_->start(std::move(done), make, version_of);
}

Result<Version> Client::append(std::string path, std::span<const std::byte> bytes, Condition only_if) {
  return write_at(std::move(path), node::Storer::kAtEnd, bytes, only_if);
}
void Client::append_async(std::string path, Bytes bytes, Done<Version> done, Condition only_if) {
  write_at_async(std::move(path), node::Storer::kAtEnd, std::move(bytes), std::move(done), only_if);
}

Result<Bytes> Client::fetch(std::string path, FetchOptions options) {
  return core_->wait<Bytes>([&](auto done) { fetch_async(path, options, done); });
}
void Client::fetch_async(std::string path, FetchOptions options, Done<Bytes> done) {
  core_->start(std::move(done), [=](ClientParts& parts) { return fetch_bytes(parts, path, options); });
}

Result<Version> Client::resize(std::string path, std::uint64_t size, bool only_extend, Condition only_if) {
  return core_->wait<Version>([&](auto done) { resize_async(path, size, only_extend, done, only_if); });
}
void Client::resize_async(std::string path, std::uint64_t size, bool only_extend, Done<Version> done,
                          Condition only_if) {
  node::FileEdit edit{.size_min = size};
  if (!only_extend) edit.size = size;
  core_->start(std::move(done), [=](ClientParts& parts) { return apply_edit(parts, path, edit, only_if); }, version_of);
}

Result<Version> Client::punch_hole(std::string path, std::uint64_t offset, std::uint64_t length, Condition only_if) {
  return core_->wait<Version>([&](auto done) { punch_hole_async(path, offset, length, done, only_if); });
}
void Client::punch_hole_async(std::string path, std::uint64_t offset, std::uint64_t length, Done<Version> done,
                              Condition only_if) {
  node::FileEdit edit;
  if (length > 0) edit.holes.push_back({offset, length});
  core_->start(std::move(done), [=](ClientParts& parts) { return apply_edit(parts, path, edit, only_if); }, version_of);
}

Result<Offset> Client::seek(std::string path, std::uint64_t offset, Seek what) {
  return core_->wait<Offset>([&](auto done) { seek_async(path, offset, what, done); });
}
void Client::seek_async(std::string path, std::uint64_t offset, Seek what, Done<Offset> done) {
  core_->start(std::move(done), [=](ClientParts& parts) { return seek_in(parts, path, offset, what); });
}

Result<FileInfo> Client::stat(std::string path, bool follow) {
  return core_->wait<FileInfo>([&](auto done) { stat_async(path, follow, done); });
}
void Client::stat_async(std::string path, bool follow, Done<FileInfo> done) {
  auto make = [=](ClientParts& parts) { return parts.names.stat(path, follow, parts.timeout); };
  core_->start(std::move(done), make, info_of);
}

Result<Listing> Client::list(std::string path, std::string after, std::uint32_t max) {
  return core_->wait<Listing>([&](auto done) { list_async(path, after, max, done); });
}
void Client::list_async(std::string path, std::string after, std::uint32_t max, Done<Listing> done) {
  auto make = [=](ClientParts& parts) { return parts.names.list(path, after, max, parts.timeout); };
  core_->start(std::move(done), make, listing_of);
}

Status Client::set_attributes(std::string path, AttributeChange change, Condition only_if) {
  return core_->wait<void>([&](auto done) { set_attributes_async(path, change, done, only_if); });
}
void Client::set_attributes_async(std::string path, AttributeChange change, Done<void> done, Condition only_if) {
  auto make = [=](ClientParts& parts) {
    return apply_if(parts, path, node::op::SetAttributes{change_of(change)}, only_if);
  };
  core_->start(std::move(done), make);
}

Status Client::make_directory(std::string path, bool parents) {
  return core_->wait<void>([&](auto done) { make_directory_async(path, parents, done); });
}
void Client::make_directory_async(std::string path, bool parents, Done<void> done) {
  auto make = [=](ClientParts& parts) {
    return parts.names.make_directory(path, parents, new_attributes(parts.env, 0755), parts.timeout);
  };
  core_->start(std::move(done), make);
}

Status Client::make_symlink(std::string target, std::string path) {
  return core_->wait<void>([&](auto done) { make_symlink_async(target, path, done); });
}
void Client::make_symlink_async(std::string target, std::string path, Done<void> done) {
  auto make = [=](ClientParts& parts) {
    return parts.names.make_symlink(target, path, new_attributes(parts.env, 0777), parts.timeout);
  };
  core_->start(std::move(done), make);
}

Status Client::make_special(std::string path, SpecialFile file) {
  return core_->wait<void>([&](auto done) { make_special_async(path, file, done); });
}
void Client::make_special_async(std::string path, SpecialFile file, Done<void> done) {
  auto make = [=](ClientParts& parts) {
    return parts.names.make_special(path, static_cast<node::FileType>(file.type), file.device,
                                    new_attributes(parts.env, file.mode, file.uid, file.gid), parts.timeout);
  };
  core_->start(std::move(done), make);
}

Status Client::link(std::string path, std::string to) {
  return core_->wait<void>([&](auto done) { link_async(path, to, done); });
}
void Client::link_async(std::string path, std::string to, Done<void> done) {
  core_->start(std::move(done), [=](ClientParts& parts) { return parts.names.link(path, to, parts.timeout); });
}

Result<Version> Client::copy(std::string path, std::string to) {
  return core_->wait<Version>([&](auto done) { copy_async(path, to, done); });
}
void Client::copy_async(std::string path, std::string to, Done<Version> done) {
  auto make = [=](ClientParts& parts) { return parts.names.copy(path, to, parts.timeout); };
  core_->start(std::move(done), make, version_of);
}

Status Client::rename(std::string path, std::string to, bool no_replace, Condition only_if) {
  return core_->wait<void>([&](auto done) { rename_async(path, to, no_replace, done, only_if); });
}
void Client::rename_async(std::string path, std::string to, bool no_replace, Done<void> done, Condition only_if) {
  const node::op::Rename operation{std::move(to),
                                   no_replace ? node::RenameMode::no_replace : node::RenameMode::replace};
  auto make = [=](ClientParts& parts) { return apply_if(parts, path, operation, only_if); };
  core_->start(std::move(done), make);
}

Status Client::exchange(std::string path, std::string to) {
  return core_->wait<void>([&](auto done) { exchange_async(path, to, done); });
}
void Client::exchange_async(std::string path, std::string to, Done<void> done) {
  core_->start(std::move(done), [=](ClientParts& parts) { return parts.names.exchange(path, to, parts.timeout); });
}

Status Client::remove(std::string path, Condition only_if) {
  return core_->wait<void>([&](auto done) { remove_async(path, done, only_if); });
}
void Client::remove_async(std::string path, Done<void> done, Condition only_if) {
  auto make = [=](ClientParts& parts) { return apply_if(parts, path, node::op::Remove(), only_if); };
  core_->start(std::move(done), make);
}

Status Client::remove_directory(std::string path) {
  return core_->wait<void>([&](auto done) { remove_directory_async(path, done); });
}
void Client::remove_directory_async(std::string path, Done<void> done) {
  auto make = [=](ClientParts& parts) { return parts.names.remove(path, node::RemoveWhat::directory, parts.timeout); };
  core_->start(std::move(done), make);
}

Result<std::uint64_t> Client::remove_tree(std::string path) {
  return core_->wait<std::uint64_t>([&](auto done) { remove_tree_async(path, done); });
}
void Client::remove_tree_async(std::string path, Done<std::uint64_t> done) {
  core_->start(std::move(done), [=](ClientParts& parts) { return parts.names.remove_tree(path, parts.timeout); });
}

}  // namespace vortex
