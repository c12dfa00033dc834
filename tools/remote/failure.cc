#include "tools/remote/failure.h"

#include <array>

#include "node/model/schema/path.h"
#include "node/model/schema/quota.h"
#include "tools/remote/file_text.h"

namespace vnetfs::remote {

namespace {

constexpr const char* kUseOtherKey = "use an access key with this right; see 'vortex help key create'";

// The verbs are in the order of Attempt.
constexpr std::array kVerbs = {"read",   "list", "store", "create", "create", "remove",
                               "change", "move", "copy",  "link",   "restore"};
static_assert(kVerbs.size() == static_cast<std::size_t>(Attempt::restore) + 1);

std::string verb_of(Attempt attempt) { return kVerbs[static_cast<std::size_t>(attempt)]; }

// What creates a new name fails with not_found only if the directory for it is missing.
bool needs_parent(Attempt attempt) {
  return attempt == Attempt::store || attempt == Attempt::create || attempt == Attempt::create_directory;
}

std::string shown(const std::string& path) { return path.empty() ? "\"\"" : printable(path); }

std::string reason(Attempt attempt, const std::string& path, const Error& error) {
  if (error.is(Code::not_directory) && attempt != Attempt::remove) return "a part of the path is not a directory";
  if (!error.is(Code::not_found) || !needs_parent(attempt)) return printable(std::string(error.message()));
  std::string text = printable(parent_of(path)) + " does not exist";
  return attempt == Attempt::create_directory ? text + " (use -p)" : text;
}

std::string hint_for(Attempt attempt, const std::string& path, const Error& error, bool nodes_down) {
  const bool reads = attempt == Attempt::read || attempt == Attempt::list;
  switch (error.code()) {
    case Code::not_found:
      if (attempt != Attempt::store && attempt != Attempt::create) return "";
      return "'vortex mkdir -p " + printable(parent_of(path)) + "' creates it";
    case Code::permission_denied:
      if (error.is(Reason::object_lock) || error.is(Reason::directory_lock))
        return "'vortex help retention set' explains object lock";
      if (error.is(Reason::mirror_target)) return "change it at the source";
      return error.is(Reason::customer_key) || error.is(Reason::bucket_policy) ? "" : kUseOtherKey;
    case Code::no_space:
      if (node::is_quota_exceeded(error))
        return "remove files there, or have an administrator raise the quota; 'vortex quota get' shows the usage";
      if (error.is(Reason::tenant_overuse)) return "see 'vortex help trash empty'";
      if (error.is(Reason::index_full))
        return "restart the nodes with a larger --metadata-memory, or add machines; 'vortex doctor' names them";
      return reads ? "" : "remove files or add a node; 'vortex df' shows the free space";
    case Code::unreachable:
    case Code::too_few_nodes:
      return nodes_down ? "'vortex nodes' shows which nodes are down" : "";
    case Code::damaged:
      return reads ? "'vortex where " + printable(path) + "' shows which nodes should have the data" : "";
    case Code::outcome_unknown:
      return "the change may have been made; check before repeating the command";
    case Code::timed_out:
      return "'vortex status' shows whether the cluster is healthy; use --timeout to wait longer";
    default:
      return "";
  }
}

}  // namespace

std::string parent_of(const std::string& path) {
  auto parsed = node::Path::parse(path);
  if (!parsed.ok() || parsed->root()) return "/";
  parsed->names.pop_back();
  return parsed->to_string();
}

Failure explain(Attempt attempt, const std::string& path, const Error& error, bool nodes_down) {
  // A denial names the key, the right and the path itself.
  constexpr std::string_view kDenied = "permission denied: ";
  std::string text = printable(std::string(error.message()));
  if (!text.starts_with(kDenied))
    text = "cannot " + verb_of(attempt) + " " + shown(path) + ": " + reason(attempt, path, error);
  return Failure{Error(error.code(), error.reason(), std::move(text)), hint_for(attempt, path, error, nodes_down)};
}

Failure explain_connection(const Error& error, net::Transport transport) {
  // "ADDRESS: connect to ADDRESS: Connection refused" names the address twice.
  std::string text(error.message());
  const std::size_t end = text.find(": ");
  const std::size_t again = end == std::string::npos ? end : text.find(text.substr(0, end + 2), end + 2);
  if (again != std::string::npos) text.erase(0, again);
  Failure failure{Error(error.code(), error.reason(), "cannot connect to " + text), ""};
  switch (error.code()) {
    case Code::unreachable:
    case Code::closed:
      failure.hint = "check the address, and that a node is running there";
      break;
    case Code::timed_out:
      // A node cannot check access keys while the cluster has no majority, and then does not answer either.
      failure.hint = "check the address, and that a majority of the nodes is running";
      break;
    case Code::unauthenticated:
      // A connection without TLS may also be refused because the cluster requires TLS; the message has the reason.
      if (transport == net::Transport::tls)
        failure.hint = "the access key may have been revoked; choose another one with --key or VORTEX_KEY";
      break;
    case Code::wrong_cluster:
      failure.hint = "the access key is for another cluster; choose the right one with --key or VORTEX_KEY";
      break;
    default:
      break;
  }
  return failure;
}

std::string administration_hint(const Error& error) {
  if (error.is(Code::timed_out)) return "use --timeout to wait longer";
  if (!error.is(Code::permission_denied)) return "";
  // A denial names the missing right if that is less than administration.
  if (error.is(Reason::needs_read_all)) return "an administrator can create such a key: vortex key create r:/";
  if (error.is(Reason::missing_right)) return kUseOtherKey;
  if (error.is(Reason::other_tenant)) return "write the name as TENANT/NAME";
  if (error.is(Reason::not_owner)) return "an administrator can do it for you";
  return "use an administration key, such as root.key of the first node";
}

}  // namespace vnetfs::remote
