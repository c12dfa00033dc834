// Part of static programs only. They cannot load the modules that the configuration of a system names, since these
// belong to another C library and another OpenSSL.
#include <nss.h>
#include <openssl/crypto.h>

namespace {

// Runs before the constructors of global objects.
[[gnu::constructor(101)]] void use_builtin_modules_only() {
  ::__nss_configure_lookup("hosts", "files dns");
  ::__nss_configure_lookup("passwd", "files");
  ::__nss_configure_lookup("group", "files");
  ::OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, nullptr);
}

}  // namespace
