// The parser of Boost.Beast. It is slow to compile, so only source files include this, and no other header of Boost.
#pragma once

#define BOOST_ENABLE_ASSERT_HANDLER
#include <boost/beast/http/basic_parser.hpp>

namespace vnetfs::http {

// Thrown by a failed assertion of Boost: a mistake of the parser must fail one message, and not end the process.
struct FailedAssertion {};

}  // namespace vnetfs::http
