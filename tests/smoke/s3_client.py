"""A small S3 client for tests, with signatures of its own: they must not come from the code that verifies them."""

import functools
import hashlib
import hmac
import http.client
import time
import urllib.parse
import xml.etree.ElementTree

NAMESPACE = "{http://s3.amazonaws.com/doc/2006-03-01/}"


def digest(data):
    return hashlib.sha256(data).hexdigest()


def encoded(text, safe="-._~"):
    return urllib.parse.quote(text, safe=safe)


class Connection(http.client.HTTPConnection):
    """Connects again after a pause, since nodes close connections that are not used for a minute."""

    def __init__(self, address):
        super().__init__(address, timeout=300)
        self.used = time.monotonic()

    def putrequest(self, *arguments, **options):
        if time.monotonic() - self.used > 30:
            self.close()
        self.used = time.monotonic()
        super().putrequest(*arguments, **options)


class Answer:
    def __init__(self, response):
        self.status = response.status
        self.headers = {name.lower(): value for name, value in response.getheaders()}
        self.body = response.read()

    def xml(self):
        return xml.etree.ElementTree.fromstring(self.body)

    def texts(self, name):
        """The texts of all elements with this name, whether they are in the namespace of S3 or not."""
        return [element.text or "" for element in self.xml().iter() if element.tag in (name, NAMESPACE + name)]

    def code(self):
        return self.texts("Code")[0]


class S3:
    """One connection, which is kept open."""

    def __init__(self, address, key, secret):
        self.address, self.key, self.secret = address, key, secret
        self.connection = Connection(address)

    @functools.cache
    def signing_key(self, date):
        key = ("AWS4" + self.secret).encode()
        for part in (date, "us-east-1", "s3", "aws4_request"):
            key = hmac.new(key, part.encode(), hashlib.sha256).digest()
        return key

    def signature(self, method, path, query, headers, payload, now):
        names = ";".join(sorted(headers))
        lines = "".join(f"{name}:{headers[name]}\n" for name in sorted(headers))
        # Like minio-go, it does not sort a list of values.
        values = [(n, one) for n, v in sorted(query.items()) for one in (v if isinstance(v, list) else [v])]
        wanted = "&".join(f"{encoded(n)}={encoded(v)}" for n, v in values)
        canonical = "\n".join((method, encoded(path, "/-._~"), wanted, lines, names, payload))
        scope = f"{now[:8]}/us-east-1/s3/aws4_request"
        text = "\n".join(("AWS4-HMAC-SHA256", now, scope, digest(canonical.encode())))
        return scope, names, hmac.new(self.signing_key(now[:8]), text.encode(), hashlib.sha256).hexdigest()

    def send(self, method, path, query, headers, body):
        target = encoded(path, "/-._~") + "?" + urllib.parse.urlencode(query, doseq=True, quote_via=urllib.parse.quote)
        self.connection.request(method, target, body=body, headers=headers)
        return Answer(self.connection.getresponse())

    def ask(self, method, path, query=None, headers=None, body=b"", payload=None, now=None):
        """Signs the request with headers. `payload`: what x-amz-content-sha256 says, if not the truth."""
        query = query or {}
        now = now or time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
        payload = payload or digest(body)
        signed = {"host": self.address, "x-amz-date": now, "x-amz-content-sha256": payload, **(headers or {})}
        scope, names, signature = self.signature(method, path, query, signed, payload, now)
        signed["Authorization"] = (f"AWS4-HMAC-SHA256 Credential={self.key}/{scope}, SignedHeaders={names}, "
                                   f"Signature={signature}")
        return self.send(method, path, query, signed, body)

    def presigned(self, method, path, valid_s=60, now=None, query=None):
        """Returns the target of a URL that needs no further credentials. `query`: headers that it contains."""
        now = now or time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
        query = {**(query or {}), "X-Amz-Algorithm": "AWS4-HMAC-SHA256", "X-Amz-Date": now, "X-Amz-Expires": str(valid_s),
                 "X-Amz-Credential": f"{self.key}/{now[:8]}/us-east-1/s3/aws4_request", "X-Amz-SignedHeaders": "host"}
        _, _, signature = self.signature(method, path, query, {"host": self.address}, "UNSIGNED-PAYLOAD", now)
        query["X-Amz-Signature"] = signature
        return encoded(path, "/-._~") + "?" + urllib.parse.urlencode(query, quote_via=urllib.parse.quote)

    def put_in_chunks(self, path, chunks, spoil=False, trailer=None, altered=None):
        """Stores an object in signed chunks, as restic does. `spoil`: with a wrong signature, of the trailer if there is one.
        `altered`: the index of a chunk whose bytes are changed after signing."""
        now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
        payload = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD" + ("-TRAILER" if trailer else "")
        size = sum(map(len, chunks))
        headers = {"host": self.address, "x-amz-date": now, "x-amz-content-sha256": payload,
                   "x-amz-decoded-content-length": str(size)}
        if trailer:
            headers["x-amz-trailer"] = ",".join(trailer)
        scope, names, signature = self.signature("PUT", path, {}, headers, payload, now)
        headers["Authorization"] = (f"AWS4-HMAC-SHA256 Credential={self.key}/{scope}, SignedHeaders={names}, "
                                    f"Signature={signature}")
        body = b""
        for index, chunk in enumerate([*chunks, b""]):
            text = "\n".join(("AWS4-HMAC-SHA256-PAYLOAD", now, scope, signature, digest(b""), digest(chunk)))
            signature = hmac.new(self.signing_key(now[:8]), text.encode(), hashlib.sha256).hexdigest()
            shown = signature[::-1] if spoil and not trailer else signature
            body += f"{len(chunk):x};chunk-signature={shown}\r\n".encode() + (chunk[::-1] if index == altered else chunk) + b"\r\n"
        if trailer:
            lines = "".join(f"{name}:{value}\n" for name, value in trailer.items())
            text = "\n".join(("AWS4-HMAC-SHA256-TRAILER", now, scope, signature, digest(lines.encode())))
            signature = hmac.new(self.signing_key(now[:8]), text.encode(), hashlib.sha256).hexdigest()
            lines += f"x-amz-trailer-signature:{signature[::-1] if spoil else signature}\n\n"
            body = body[:-2] + lines.replace("\n", "\r\n").encode()
        return self.send("PUT", path, {}, headers, body)
