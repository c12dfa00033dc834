// The functions of c_client.h.
#include <sstream>

#include "node/api/c/call.h"

using namespace vortex;
using namespace vortex::c;

vortex_error* vortex_connect(const vortex_connect_options* options, vortex_client** client) {
  return call({options}, client, [&]() -> Result<Client> {
    const auto given = read_options(options);
    if (!given) return given.error();
    ConnectOptions how{.key_file = or_empty(given->key_file), .key = or_empty(given->key)};
    std::istringstream addresses(or_empty(given->addresses));
    for (std::string address; std::getline(addresses >> std::ws, address, ',');) how.addresses.push_back(address);
    if (given->plain != 0) how.transport = Transport::plain;
    if (given->timeout_ms != 0) how.timeout = std::chrono::milliseconds(given->timeout_ms);
    return Client::connect(std::move(how));
  });
}

vortex_error* vortex_store(vortex_client* client, const char* path, const void* data, size_t size,
                           const vortex_store_options* options, uint64_t* version) {
  return call({client, path, unless_empty(data, size)}, version, [&] {
    const auto how = read_store_options(options);
    return how ? client->self.store(path, bytes_at(data, size), *how) : how.error();
  });
}

vortex_error* vortex_fetch(vortex_client* client, const char* path, uint64_t offset, void* buffer, size_t size,
                           size_t* count) {
  return call({client, path, unless_empty(buffer, size)}, count, [&]() -> Result<size_t> {
    auto reader = client->self.open_reader(path, {offset, size});
    if (!reader) return reader.error();
    for (size_t filled = 0;;) {
      const Result<size_t> read = reader->read(bytes_at(buffer, size).subspan(filled));
      if (!read) return read;
      if (*read == 0) return filled;
      filled += *read;
    }
  });
}

vortex_error* vortex_write_at(vortex_client* client, const char* path, uint64_t offset, const void* data, size_t size,
                              uint64_t if_version, uint64_t* version) {
  return call({client, path, unless_empty(data, size)}, version,
              [&] { return client->self.write_at(path, offset, bytes_at(data, size), {unless_zero(if_version)}); });
}

vortex_error* vortex_append(vortex_client* client, const char* path, const void* data, size_t size, uint64_t if_version,
                            uint64_t* version) {
  return call({client, path, unless_empty(data, size)}, version,
              [&] { return client->self.append(path, bytes_at(data, size), {unless_zero(if_version)}); });
}

vortex_error* vortex_resize(vortex_client* client, const char* path, uint64_t size, uint64_t if_version,
                            uint64_t* version) {
  return call({client, path}, version,
              [&] { return client->self.resize(path, size, false, {unless_zero(if_version)}); });
}

vortex_error* vortex_punch_hole(vortex_client* client, const char* path, uint64_t offset, uint64_t length,
                                uint64_t if_version, uint64_t* version) {
  return call({client, path}, version,
              [&] { return client->self.punch_hole(path, offset, length, {unless_zero(if_version)}); });
}

vortex_error* vortex_seek(vortex_client* client, const char* path, uint64_t offset, bool hole, uint64_t* found) {
  return call({client, path}, found, [&]() -> Result<uint64_t> {
    const auto next = client->self.seek(path, offset, hole ? Seek::hole : Seek::data);
    if (!next) return next.error();
    return next->value_or(UINT64_MAX);
  });
}

vortex_error* vortex_copy(vortex_client* client, const char* path, const char* to, uint64_t* version) {
  return call({client, path, to}, version, [&] { return client->self.copy(path, to); });
}

vortex_error* vortex_stat(vortex_client* client, const char* path, bool follow, vortex_info** info) {
  return call({client, path}, info, [&] { return client->self.stat(path, follow); });
}

vortex_error* vortex_set_attributes(vortex_client* client, const char* path, const vortex_attributes* attributes,
                                    uint64_t if_version) {
  return call({client, path, attributes}, [&]() -> Status {
    const auto given = read_options(attributes);
    if (!given) return given.error();
    if (given->set >= 2 * VORTEX_SET_MODIFIED) return invalid_argument("`set` has an unknown bit");
    AttributeChange change;
    if (given->set & VORTEX_SET_MODE) change.mode = given->mode;
    if (given->set & VORTEX_SET_UID) change.uid = given->uid;
    if (given->set & VORTEX_SET_GID) change.gid = given->gid;
    if (given->set & VORTEX_SET_MODIFIED) change.modified = Time(std::chrono::nanoseconds(given->modified));
    return client->self.set_attributes(path, std::move(change), {unless_zero(if_version)});
  });
}

vortex_error* vortex_set_xattr(vortex_client* client, const char* path, const char* name, const void* data, size_t size,
                               uint64_t if_version) {
  return call({client, path, name, unless_empty(data, size)}, [&] {
    AttributeChange change;
    Bytes& value = change.set_xattrs[name] = Bytes(size);
    std::copy_n(static_cast<const std::byte*>(data), size, value.begin());
    return client->self.set_attributes(path, std::move(change), {unless_zero(if_version)});
  });
}

vortex_error* vortex_remove_xattr(vortex_client* client, const char* path, const char* name, uint64_t if_version) {
  return call({client, path, name},
              [&] { return client->self.set_attributes(path, {.remove_xattrs = {name}}, {unless_zero(if_version)}); });
}

vortex_error* vortex_list(vortex_client* client, const char* path, const char* after, uint32_t max,
                          vortex_listing** listing) {
  return call({client, path}, listing, [&] { return client->self.list(path, or_empty(after), max); });
}

vortex_error* vortex_make_directory(vortex_client* client, const char* path, bool parents) {
  return call({client, path}, [&] { return client->self.make_directory(path, parents); });
}

vortex_error* vortex_make_symlink(vortex_client* client, const char* target, const char* path) {
  return call({client, target, path}, [&] { return client->self.make_symlink(target, path); });
}

vortex_error* vortex_link(vortex_client* client, const char* path, const char* to) {
  return call({client, path, to}, [&] { return client->self.link(path, to); });
}

vortex_error* vortex_rename(vortex_client* client, const char* path, const char* to, bool no_replace,
                            uint64_t if_version) {
  return call({client, path, to}, [&] { return client->self.rename(path, to, no_replace, {unless_zero(if_version)}); });
}

vortex_error* vortex_exchange(vortex_client* client, const char* path, const char* to) {
  return call({client, path, to}, [&] { return client->self.exchange(path, to); });
}

vortex_error* vortex_remove(vortex_client* client, const char* path, uint64_t if_version) {
  return call({client, path}, [&] { return client->self.remove(path, {unless_zero(if_version)}); });
}

vortex_error* vortex_remove_directory(vortex_client* client, const char* path) {
  return call({client, path}, [&] { return client->self.remove_directory(path); });
}

vortex_error* vortex_remove_tree(vortex_client* client, const char* path, uint64_t* removed) {
  return call({client, path}, removed, [&] { return client->self.remove_tree(path); });
}
