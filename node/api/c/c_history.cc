// The functions of c_history.h.
#include "node/api/c/call.h"

using namespace vortex;
using namespace vortex::c;

vortex_error* vortex_changes_read(vortex_client* client, const char* path, const char* cursor, uint32_t wait_ms,
                                  vortex_changes** changes) {
  const std::chrono::milliseconds wait(wait_ms);
  return call({client, path}, changes, [&] { return Changes(client->self).read(path, or_empty(cursor), wait); });
}

vortex_error* vortex_snapshot_create(vortex_client* client, const char* path, const char* name,
                                     vortex_snapshot** snapshot) {
  return call({client, path, name}, snapshot, [&] { return Snapshots(client->self).create(path, name); });
}

vortex_error* vortex_snapshot_list(vortex_client* client, const char* path, vortex_snapshots** snapshots) {
  return call({client, path}, snapshots, [&] { return Snapshots(client->self).list(path); });
}

vortex_error* vortex_snapshot_remove(vortex_client* client, const char* path, const char* name) {
  return call({client, path, name}, [&] { return Snapshots(client->self).remove(path, name); });
}

vortex_error* vortex_trash_list(vortex_client* client, const char* path, vortex_trash** trash) {
  return call({client, path}, trash, [&] { return Trash(client->self).list(path); });
}

vortex_error* vortex_trash_restore(vortex_client* client, const char* path, uint64_t id, const char* to,
                                   vortex_restored** restored) {
  return call({client, path}, restored,
              [&] { return Trash(client->self).restore(path, {.to = or_empty(to), .id = unless_zero(id)}); });
}

vortex_error* vortex_trash_empty(vortex_client* client, const char* path, uint64_t* deleted) {
  return call({client, path}, deleted, [&] { return Trash(client->self).empty(path); });
}
