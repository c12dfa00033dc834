// The functions of c_streams.h.
#include "node/api/c/call.h"

using namespace vortex;
using namespace vortex::c;

namespace {

LockMode lock_mode(bool exclusive) { return exclusive ? LockMode::exclusive : LockMode::shared; }

}  // namespace

vortex_error* vortex_reader_open(vortex_client* client, const char* path, uint64_t offset, uint64_t length,
                                 vortex_reader** reader) {
  auto open = [&] { return client->self.open_reader(path, {offset, length}); };
  return call({client, path}, reader, open, client);
}

vortex_error* vortex_reader_info(vortex_reader* reader, vortex_info** info) {
  return call({reader}, info, [&] { return Result<FileInfo>(reader->self.info()); });
}

vortex_error* vortex_reader_read(vortex_reader* reader, void* buffer, size_t size, size_t* count) {
  return call({reader, unless_empty(buffer, size)}, count, [&] { return reader->self.read(bytes_at(buffer, size)); });
}

vortex_error* vortex_writer_open(vortex_client* client, const char* path, const vortex_store_options* options,
                                 vortex_writer** writer) {
  auto open = [&] {
    const auto how = read_store_options(options);
    return how ? client->self.open_writer(path, *how) : how.error();
  };
  return call({client, path}, writer, open, client);
}

vortex_error* vortex_writer_write(vortex_writer* writer, const void* data, size_t size) {
  return call({writer, unless_empty(data, size)}, [&] { return writer->self.write(bytes_at(data, size)); });
}

vortex_error* vortex_writer_commit(vortex_writer* writer, uint64_t* version) {
  return call({writer}, version, [&] { return writer->self.commit(); });
}

vortex_error* vortex_session_open(vortex_client* client, const char* directory, const char* name,
                                  vortex_session** session) {
  auto open = [&] {
    SessionOptions options{.directory = directory};
    if (name != nullptr) options.name = name;
    return client->self.open_session(std::move(options));
  };
  return call({client, directory}, session, open, client);
}

vortex_error* vortex_session_close(vortex_session* session) {
  return call({session}, [&] { return session->self.close(); });
}

vortex_error* vortex_file_open(vortex_session* session, const char* path, uint32_t flags, uint32_t mode,
                               vortex_file** file) {
  auto open = [&]() -> Result<File> {
    if (flags >= 2 * VORTEX_OPEN_TRUNCATE) return invalid_argument("`flags` has an unknown bit");
    return session->self.open(path, {.create = (flags & VORTEX_OPEN_CREATE) != 0,
                                     .if_absent = (flags & VORTEX_OPEN_IF_ABSENT) != 0,
                                     .truncate = (flags & VORTEX_OPEN_TRUNCATE) != 0,
                                     .mode = mode});
  };
  return call({session, path}, file, open, session);
}

vortex_error* vortex_file_stat(vortex_file* file, vortex_info** info) {
  return call({file}, info, [&] { return file->self.stat(); });
}

vortex_error* vortex_file_read_at(vortex_file* file, uint64_t offset, void* buffer, size_t size, size_t* count) {
  return call({file, unless_empty(buffer, size)}, count,
              [&] { return file->self.read_at(offset, bytes_at(buffer, size)); });
}

vortex_error* vortex_file_write_at(vortex_file* file, uint64_t offset, const void* data, size_t size) {
  return call({file, unless_empty(data, size)}, [&] { return file->self.write_at(offset, bytes_at(data, size)); });
}

vortex_error* vortex_file_append(vortex_file* file, const void* data, size_t size) {
  return call({file, unless_empty(data, size)}, [&] { return file->self.append(bytes_at(data, size)); });
}

vortex_error* vortex_file_resize(vortex_file* file, uint64_t size) {
  return call({file}, [&] { return file->self.resize(size); });
}

vortex_error* vortex_file_sync(vortex_file* file) {
  return call({file}, [&] { return file->self.sync(); });
}

vortex_error* vortex_file_close(vortex_file* file) {
  return call({file}, [&] { return file->self.close(); });
}

vortex_error* vortex_file_lock(vortex_file* file, bool exclusive, uint64_t offset, uint64_t length) {
  return call({file}, [&] { return file->self.lock(lock_mode(exclusive), {offset, length}); });
}

vortex_error* vortex_file_try_lock(vortex_file* file, bool exclusive, uint64_t offset, uint64_t length, bool* locked) {
  return call({file}, locked, [&] { return file->self.try_lock(lock_mode(exclusive), {offset, length}); });
}

vortex_error* vortex_file_unlock(vortex_file* file, uint64_t offset, uint64_t length) {
  return call({file}, [&] { return file->self.unlock({offset, length}); });
}
