#include "base/real/key_sources.h"

#include <openssl/crypto.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>

#include "base/real/os_random.h"
#include "base/settings.h"

namespace vnetfs {

namespace {

constexpr std::size_t kKeyTextMax = 4096;

// Without a buffer, which would keep a copy.
ByteVector read_key_stream(std::FILE* stream, std::size_t bytes_max) {
  std::setvbuf(stream, nullptr, _IONBF, 0);
  ByteVector bytes(bytes_max);
  bytes.resize(std::fread(bytes.data(), 1, bytes.size(), stream));
  return bytes;
}

Status add_parsed_key(ByteVector bytes, const std::string& source, UserKeys& keys) {
  const auto key = UserKey::from_key_file(bytes);
  OPENSSL_cleanse(bytes.data(), bytes.size());
  if (!key.ok())
    return Error(
        Code::bad_config,
        source +
            " is not an encryption key: expected 32 bytes or 64 hexadecimal digits, as from 'openssl rand -hex 32'");
  keys.push_back(*key);
  return Status();
}

Status add_key_of_file(const std::string& path, UserKeys& keys) {
  std::FILE* file = std::fopen(path.c_str(), "re");
  if (file == nullptr) {
    const std::string why = std::strerror(errno);
    // A key in place of a file name must not appear in logs.
    const bool is_key = path.size() == 2 * SecretKey::kSize && UserKey::from_key_file(as_bytes(path)).ok();
    return Error(Code::bad_config, "cannot read the encryption key file" + (is_key ? "" : " " + path) + ": " + why);
  }
  ByteVector bytes = read_key_stream(file, kKeyTextMax);
  std::fclose(file);
  return add_parsed_key(std::move(bytes), path, keys);
}

// Errors do not quote the command, which may contain a secret.
Status add_key_of_command(const std::string& command, const std::string& option, UserKeys& keys) {
  std::FILE* output = ::popen(command.c_str(), "re");
  if (output == nullptr) return Error(Code::failed, "cannot run " + option + ": " + std::strerror(errno));
  ByteVector bytes = read_key_stream(output, kKeyTextMax);
  const int status = ::pclose(output);  // -1 if the program ignores SIGCHLD
  const Status added = add_parsed_key(std::move(bytes), "the output of " + option, keys);
  if (status <= 0) return added;
  const int number = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
  return Error(Code::failed, option + " failed with exit status " + std::to_string(number));
}

Status add_key_of_source(const KeySources::Source& source, const std::string& name, UserKeys& keys) {
  if (!source.file.empty() && !source.command.empty())
    return Error(Code::bad_config, "setting \"" + name + "\": cannot be combined with \"" + name + "-command\"");
  if (!source.file.empty()) return add_key_of_file(source.file, keys);
  if (!source.command.empty()) return add_key_of_command(source.command, "--" + name + "-command", keys);
  const char* credentials = std::getenv("CREDENTIALS_DIRECTORY");
  if (credentials == nullptr) return Status();
  const std::string path = credentials + ("/" + name);
  return ::access(path.c_str(), F_OK) != 0 && errno == ENOENT ? Status() : add_key_of_file(path, keys);
}

}  // namespace

void KeySources::declare(Settings& settings) {
  settings.path("encryption-key", current.file, "FILE",
                "encrypt the disks with this key (default: the systemd credential encryption-key, if any)");
  settings.path("encryption-key-command", current.command, "CMD", "run this shell command, which prints the key");
  settings.path("old-encryption-key", old.file, "FILE", "change from this key to the one of --encryption-key");
  settings.path("old-encryption-key-command", old.command, "CMD", "run this shell command, which prints the old key");
}

Result<UserKeys> KeySources::load() const {
  UserKeys keys;
  RETURN_IF_ERROR(add_key_of_source(current, "encryption-key", keys));
  const bool has_current = !keys.empty();
  RETURN_IF_ERROR(add_key_of_source(old, "old-encryption-key", keys));
  if (!has_current && !keys.empty())
    return Error(Code::bad_config, "setting \"old-encryption-key\": give the new key as \"encryption-key\"");
  return keys;
}

Result<UserKeys> read_key_files(const std::vector<std::string>& paths) {
  UserKeys keys;
  for (const std::string& path : paths) RETURN_IF_ERROR(add_key_of_file(path, keys));
  return keys;
}

Result<std::shared_ptr<const Cipher>> cipher_of_directory(const std::string& directory, const UserKeys& keys) {
  std::vector<ByteVector> files;
  for (const std::string& path : {directory + kDataKeyFile, directory + "/meta" + kDataKeyFile}) {
    std::FILE* file = std::fopen(path.c_str(), "re");
    if (file == nullptr && errno == EACCES) return Error(Code::io_error, "cannot read " + path + ": permission denied");
    if (file == nullptr) continue;
    files.push_back(read_key_stream(file, 2 * kDataKeyBlockBytes));
    std::fclose(file);
  }
  if (files.empty()) return std::shared_ptr<const Cipher>();
  ASSIGN_OR_RETURN(const SecretKey data_key, unwrap_data_key(files, keys, directory));
  OsRandom random;
  return std::make_shared<const Cipher>(data_key, random);
}

}  // namespace vnetfs
