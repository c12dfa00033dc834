// A change of the feed, as commands and the API show it.
#pragma once

#include <nlohmann/json.hpp>

#include "node/model/protocol/feed_messages.h"
#include "node/model/schema/file_description.h"

namespace vnetfs {

inline nlohmann::json change_json(const node::FeedChange& change) {
  nlohmann::json fields = {{"kind", to_string(change.kind)},
                           {"path", change.path},
                           {"type", node::type_text(change.file.type)},
                           {"time", node::time_text(change.time)}};
  if (!change.from.empty()) fields["from"] = change.from;
  if (change.present_path != change.path) fields["present_path"] = change.present_path;
  if (change.present_from != change.from) fields["present_from"] = change.present_from;
  if (change.file.type == node::FileType::regular && change.kind != node::ChangeKind::removed)
    fields.update({{"size", change.file.size},
                   {"version", std::to_string(change.file.version)},
                   {"etag", to_hex(change.file.etag)}});
  return fields;
}

}  // namespace vnetfs
