// The parts of the API about files that are no commands. The parameter `path` names the file or directory.
#pragma once

#include "node/gateway/http/shared_limit.h"
#include "tools/console/api.h"

namespace vnetfs::console {

// One page of a directory, from behind the name `after`: entries[] as of `vortex ls`, and `more`.
Task<gateway::Reply> list_files(ApiRequest& request);
// The files below a directory whose names contain `name`, in either case: entries[], and `more` if the search was
// given up because of a limit.
Task<gateway::Reply> search_files(ApiRequest& request);
// The content, with ranges. Only pictures, videos, sound and PDF are shown by browsers, unless there is a parameter
// `download`. What was stored with the file, such as its type, is not trusted.
Task<gateway::Reply> send_content(ApiRequest& request, gateway::SharedLimit& memory);
// A link that lets its holder read the file until `expires`: a presigned URL of S3, without scheme and host.
Task<gateway::Reply> share_file(ApiRequest& request);
// The same for any request of S3 about a bucket or an object, given by `method` and `query`. It is valid for minutes.
gateway::Reply presign_request(ApiRequest& request);
// One page of the change feed.
Task<gateway::Reply> list_changes(ApiRequest& request);

}  // namespace vnetfs::console
