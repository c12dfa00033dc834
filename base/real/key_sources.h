// Obtains the administrator's encryption keys, and with them the cipher of a node's directory. All functions block.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/data_key.h"

namespace vnetfs {

class Settings;

struct KeySources {
  struct Source {
    std::string file, command;  // if both are empty, the systemd credential is used, if it exists
  };
  Source current, old;

  // This object must outlive `settings`.
  void declare(Settings& settings);
  // Runs the commands, and waits for them without a limit, since they may ask a person. Fails with `bad_config`, or
  // with `failed` if a command does: that may pass.
  Result<UserKeys> load() const;
};

Result<UserKeys> read_key_files(const std::vector<std::string>& paths);

// For reading a data directory or a metadata directory; null if it has no data key. Fails like unwrap_data_key().
Result<std::shared_ptr<const Cipher>> cipher_of_directory(const std::string& directory, const UserKeys& keys);

}  // namespace vnetfs
