// The functions of c_admin.h.
#include "node/api/c/call.h"

using namespace vortex;
using namespace vortex::c;

namespace {

std::vector<std::string> texts_at(const char* const* texts, size_t count) {
  std::vector<std::string> all;
  for (const char* text : std::span(texts, count)) all.emplace_back(or_empty(text));
  return all;
}

}  // namespace

vortex_error* vortex_quota_set(vortex_client* client, const char* path, uint64_t bytes_max, uint64_t files_max) {
  return call({client, path}, [&] { return client->self.set_quota(path, {bytes_max, files_max}); });
}

vortex_error* vortex_quota_list(vortex_client* client, const char* path, vortex_quotas** quotas) {
  return call({client}, quotas,
              [&] { return path == nullptr ? client->self.list_quotas() : client->self.get_quotas(path); });
}

vortex_error* vortex_get_space(vortex_client* client, const char* path, vortex_space** space) {
  return call({client, path}, space, [&] { return client->self.space(path); });
}

vortex_error* vortex_get_status(vortex_client* client, vortex_status** status) {
  return call({client}, status, [&] { return Admin(client->self).status(); });
}

vortex_error* vortex_drain(vortex_client* client, const char* const* nodes, size_t count, bool force) {
  return call({client, nodes}, [&] { return Admin(client->self).drain(texts_at(nodes, count), force); });
}

vortex_error* vortex_undrain(vortex_client* client, const char* const* nodes, size_t count) {
  return call({client, nodes}, [&] { return Admin(client->self).undrain(texts_at(nodes, count)); });
}

vortex_error* vortex_set_maintenance(vortex_client* client, const char* const* nodes, size_t count, bool maintenance,
                                     bool force) {
  return call({client, nodes},
              [&] { return Admin(client->self).set_maintenance(texts_at(nodes, count), maintenance, force); });
}

vortex_error* vortex_token_create(vortex_client* client, uint32_t uses, int64_t expires_after_s, vortex_token** token) {
  return call({client}, token,
              [&] { return Admin(client->self).create_token(uses, std::chrono::seconds(expires_after_s)); });
}

vortex_error* vortex_key_create(vortex_client* client, const vortex_key_options* options, vortex_new_key** key) {
  return call({client}, key, [&]() -> Result<NewKey> {
    const auto given = read_options(options);
    if (!given) return given.error();
    if (given->rules == nullptr && given->rule_count > 0) return invalid_argument("`rules` is NULL");
    return Admin(client->self)
        .create_key({.rules = texts_at(given->rules, given->rule_count),
                     .label = or_empty(given->label),
                     .user = or_empty(given->user),
                     .expires_after = std::chrono::seconds(given->expires_after_s)});
  });
}

vortex_error* vortex_key_list(vortex_client* client, vortex_keys** keys) {
  return call({client}, keys, [&] { return Admin(client->self).list_keys(); });
}

vortex_error* vortex_key_revoke(vortex_client* client, const char* id) {
  return call({client, id}, [&] { return Admin(client->self).revoke_key(id); });
}
