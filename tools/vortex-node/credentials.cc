#include "tools/vortex-node/credentials.h"

#include <filesystem>
#include <ostream>

#include "base/real/key_sources.h"
#include "base/real/os_random.h"
#include "base/settings.h"
#include "tools/cli/text.h"
#include "tools/vortex-node/disk_access.h"

namespace vnetfs {

namespace {
constexpr const char* kUnsealUsage =
    "usage: vortex-node unseal FILE (--encryption-key FILE | --encryption-key-command CMD)\n\n"
    "Print root.key.sealed, join.token.sealed or recovery.key.sealed of an encrypted data directory.";

Cipher spare_token_cipher(const UserKey& key) {
  OsRandom random;
  return Cipher(key.key().derive("vortex spare token", ByteView()), random);
}
}  // namespace

Status save_spare_token(const std::string& path, const std::string& token, const UserKeys& keys) {
  if (keys.empty()) return save_text_file(path, token);
  const Cipher cipher = spare_token_cipher(keys.front());
  return save_text_file(path, std::string(as_text(add_frame(kCredentialFrame, as_bytes(token), &cipher))));
}

std::string read_spare_token(const std::string& path, const UserKeys& keys) {
  const auto text = cli::read_text_file(path);
  if (!text.ok()) return "";
  for (const UserKey& key : keys) {
    const Cipher cipher = spare_token_cipher(key);
    const auto token = open_frame(kCredentialFrame, as_bytes(*text), &cipher);
    if (token.ok()) return std::string(as_text(*token));
  }
  return text->starts_with("vxjoin") ? *text : "";
}

Status run_unseal_command(const std::vector<std::string>& arguments, std::ostream& out) {
  KeySources sources;
  bool help = false;
  Settings settings;
  sources.declare(settings);
  settings.flag("help", help, "print the usage");
  ASSIGN_OR_RETURN(const std::vector<std::string> files, settings.read_arguments(arguments));
  if (help) {
    out << kUnsealUsage << std::endl;
    return Status();
  }
  if (files.size() != 1 || !files[0].ends_with(kSealedSuffix)) return Error(Code::bad_config, kUnsealUsage);
  ASSIGN_OR_RETURN(const std::string sealed, cli::read_text_file(files[0]));
  ASSIGN_OR_RETURN(const UserKeys keys, sources.load());
  const std::string directory = std::filesystem::path(normal_path(files[0])).parent_path();
  ASSIGN_OR_RETURN(const auto cipher, cipher_of_directory(directory, keys));
  ASSIGN_OR_RETURN(const ByteVector text, open_frame(kCredentialFrame, as_bytes(sealed), cipher.get()));
  out << as_text(text) << std::flush;
  return out ? Status() : Error(Code::io_error, "cannot write to standard output");
}

}  // namespace vnetfs
