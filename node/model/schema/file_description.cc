#include "node/model/schema/file_description.h"

#include <array>
#include <cstdio>
#include <ctime>
#include <nlohmann/json.hpp>

#include "base/bytes.h"

namespace vnetfs::node {

std::string time_text(FileTime time) {
  constexpr std::int64_t kSecond = 1'000'000'000;
  std::time_t whole = static_cast<std::time_t>(time >= 0 ? time / kSecond : (time - kSecond + 1) / kSecond);
  std::tm parts{};
  gmtime_r(&whole, &parts);
  std::array<char, 64> text{};
  std::strftime(text.data(), text.size(), "%Y-%m-%d %H:%M:%S", &parts);
  return text.data();
}

std::string mode_text(const Inode& inode) {
  static constexpr std::string_view kTypeLetters = "-dlpscb";  // by FileType
  std::string text = "-rwxrwxrwx";
  text[0] = kTypeLetters[static_cast<std::size_t>(inode.type)];
  for (std::size_t bit = 0; bit < 9; ++bit)
    if ((inode.attributes.mode >> (8 - bit) & 1) == 0) text[bit + 1] = '-';
  return text;
}

std::string_view type_text(FileType type) {
  static constexpr std::array kNames = {"file",   "directory",        "symlink",     "fifo",
                                        "socket", "character device", "block device"};
  return kNames.at(static_cast<std::size_t>(type));
}

nlohmann::json file_json(const std::string& path, const Inode& inode) {
  std::array<char, 8> mode{};
  std::snprintf(mode.data(), mode.size(), "%04o", inode.attributes.mode & kModeMask);
  nlohmann::json json = {{"path", path},
                         {"type", type_text(inode.type)},
                         {"size", inode.size},
                         {"version", std::to_string(inode.version)},
                         {"etag", to_hex(inode.etag)},
                         {"mtime", static_cast<double>(inode.attributes.modified) / 1e9},
                         {"mode", mode.data()},
                         {"uid", inode.attributes.uid},
                         {"gid", inode.attributes.gid},
                         {"links", inode.links}};
  if (inode.type == FileType::symlink) json["target"] = inode.target;
  if (inode.lock && (inode.lock->legal_hold || inode.lock->retention.mode != RetentionMode::none)) {
    const RetentionTerm& retention = inode.lock->retention;
    json["lock"] = {{"mode", to_string(retention.mode)},
                    {"until", retention.until == 0 ? nlohmann::json() : nlohmann::json(time_text(retention.until))},
                    {"legal_hold", inode.lock->legal_hold}};
  }
  std::uint64_t chunks = 0;
  if (inode.manifest)
    for (const chunker::Record& record : inode.manifest->records)
      chunks += chunker::record_extents(inode.manifest->level, record);
  json["chunks"] = chunks;
  if (inode.policy)
    json["policy"] = {{"replicas", inode.policy->replicas},
                      {"min_replicas", inode.policy->replicas_min},
                      {"inline_max", inode.policy->inline_max}};
  else
    json["policy"] = nullptr;
  return json;
}

}  // namespace vnetfs::node
