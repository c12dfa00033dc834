// The parts of net/http/ that the gateway uses without their namespace.
#pragma once

#include "net/http/dates.h"
#include "net/http/digest.h"
#include "net/http/http_message.h"
#include "net/http/https_stream.h"
#include "net/http/signature.h"
#include "net/http/uri.h"

namespace vnetfs::gateway {

using http::basic_date;
using http::decode_parameter;
using http::Digest;
using http::headers_in_query;
using http::hmac_sha1;
using http::http_date;
using http::HttpField;
using http::HttpFields;
using http::HttpRequest;
using http::HttpResponse;
using http::HttpsStream;
using http::is_checksum;
using http::is_signed;
using http::iso_date;
using http::join_crcs;
using http::kContentPolicy;
using http::log_date;
using http::lower_case;
using http::make_checksum;
using http::make_md5;
using http::parse_basic_date;
using http::parse_http_date;
using http::parse_iso_date;
using http::parse_number;
using http::parse_query;
using http::parse_target;
using http::read_credential;
using http::read_signature;
using http::reason_phrase;
using http::sign;
using http::Signature;
using http::signing_key;
using http::Slashes;
using http::split_at;
using http::take_until;
using http::TlsCertificate;
using http::trimmed;
using http::uri_decode;
using http::uri_encode;
using http::verify;

}  // namespace vnetfs::gateway
