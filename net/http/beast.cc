#include "net/http/beast.h"

void boost::assertion_failed(const char*, const char*, const char*, long) { throw vnetfs::http::FailedAssertion(); }

void boost::assertion_failed_msg(const char*, const char*, const char*, const char*, long) {
  throw vnetfs::http::FailedAssertion();
}
