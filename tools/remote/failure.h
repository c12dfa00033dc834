// Explains errors of a cluster to users: what failed, why, and the next step. The next step depends on the error and on
// what was attempted; where no advice is known to be right, there is none.
#pragma once

#include <string>

#include "base/error.h"
#include "net/secure_handshaker.h"

namespace vnetfs::remote {

enum class Attempt { read, list, store, create, create_directory, remove, change, rename, copy, link, restore };

struct Failure {
  Error error;
  std::string hint;  // may be empty
};

// Explains the failure of a request about files. `path` is the path it concerned, or "SOURCE to TARGET". `nodes_down`:
// some members do not respond.
Failure explain(Attempt attempt, const std::string& path, const Error& error, bool nodes_down);
// Explains the failure of an attempt to connect. The message of `error` starts with the address.
Failure explain_connection(const Error& error, net::Transport transport);
// The next step after an error of a request about the cluster itself.
std::string administration_hint(const Error& error);

// The directory that contains `path`: "/a" for "/a/b/".
std::string parent_of(const std::string& path);

}  // namespace vnetfs::remote
