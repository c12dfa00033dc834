#!/usr/bin/env python3
"""/_/openapi.json is valid, the node does what it describes, and it describes what the node does.

usage: openapi_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import contextlib
import json
import os
import pathlib
import re
import subprocess
import sys
from urllib.parse import quote, urlencode

from cluster import Cluster, until
from http_test import expect
from s3_client import Connection

SOURCE = pathlib.Path(__file__).resolve().parents[2]
METHODS = ("get", "put", "post", "patch", "delete")
# Of the packages openapi-specification and python3-jsonschema, which other Pythons in the PATH do not see.
SPECIFICATION = pathlib.Path("/usr/share/openapi-specification/schemas/v3.0/schema.json")
VALIDATOR = ["/usr/bin/python3", "-c", "import json, jsonschema, sys\nfor value, schema in json.load(sys.stdin): jsonschema.Draft4Validator(schema).validate(value)"]


class Api:
    """Compares each request and its response with the description."""

    def __init__(self, address, key):
        self.address, self.key = address, {"Authorization": "Bearer " + key}
        self.document = json.loads(self.send("get", "/_/openapi.json", {}).body)
        self.paths, self.schemas = self.resolved(self.document["paths"]), self.resolved(self.document["components"]["schemas"])
        self.to_validate = [(self.document, json.loads(SPECIFICATION.read_text()))]
        self.seen = set()  # (id of an operation, status or parameter)

    def resolved(self, value):
        """Without references, and with the types of JSON Schema."""
        if not isinstance(value, dict):
            return [self.resolved(each) for each in value] if isinstance(value, list) else value
        if "$ref" in value:
            kind, name = value["$ref"].split("/")[2:]
            return self.resolved(self.document["components"][kind][name])
        return {name: [each, "null"] if name == "type" and value.get("nullable") else self.resolved(each) for name, each in value.items()}

    def send(self, method, target, headers, body=None):
        with contextlib.closing(Connection(self.address)) as connection:
            connection.request(method.upper(), target, body, headers)
            response = connection.getresponse()
            response.body = b"" if response.headers.get_content_type() == "text/event-stream" else response.read()
            return response

    def call(self, status, method, path, query=None, body=None, headers=None):
        query, headers, of_node = query or {}, headers or {}, path.startswith("/_/")
        operation = self.paths[path if of_node else "/{path}"][method]
        expect({*query, *headers} - {"Accept"} <= {each["name"] for each in operation.get("parameters", [])}, f"the parameters of {method} {path}")
        # Generated clients encode slashes.
        target = (path if of_node else "/" + quote(path[1:], safe="")) + "?" + urlencode(query, doseq=True)
        response = self.send(method, target, {**self.key, **headers}, body)
        what = f"{method} {target}: {response.status} {response.body[:300]}"
        described = operation["responses"].get(str(response.status), response.status >= 400 and operation["responses"].get("default"))
        expect(described and status in (None, response.status), what)
        content, kind = described.get("content", {}), response.headers.get_content_type()
        expect(not response.body or kind in content or "*/*" in content, f"the type {kind} of {what}")
        if "application/json" in content:
            self.to_validate.append((json.loads(response.body), content[kind]["schema"]))
        self.seen |= {(operation["operationId"], each) for each in (str(response.status), *query)}
        return response

    def operations(self):
        return [(path, method, item[method]) for path, item in self.paths.items() for method in item if method != "parameters"]


def files(api):
    path, large, append = "/d/a +%ü", os.urandom(700_000), {"append": "true"}
    api.call(409, "put", path)
    api.call(200, "post", "/_/api/mkdir", {"arg": "/d/below", "parents": "true"})
    api.call(404, "patch", path, append, b"x")
    api.call(201, "put", path, headers={"If-None-Match": "*"})
    first = {"If-Match": api.call(204, "put", path, body=b"one").headers["ETag"]}
    appended = api.call(204, "patch", path, append, b"two", first).headers
    expect(appended["X-Vortex-Size"] == "6" and appended["ETag"] == api.call(200, "head", path).headers["ETag"], "the result of an append")
    for method in ("get", "head"):
        api.call(304, method, path, headers={"If-None-Match": appended["ETag"]})
        api.call(301, method, "/d")
    for method in ("get", "head", "put", "delete"):
        api.call(412, method, path, headers=first)
    for query in (append, {"offset": 0}, {"size": 0}, {"move-to": "/d/b"}, {"copy-to": "/d/b"}):
        api.call(412, "patch", path, query, headers=first)
    for query in ({}, {"append": "false"}, {"offset": -1}, {"offset": 2**64 - 1}, {"size": 1}, {**append, "offset": 1}):
        api.call(400, "patch", path, query, b"x")
    api.call(400, "patch", "/d", append, b"x")
    api.call(204, "patch", path, {"offset": 8}, large)
    api.call(204, "patch", path, {"offset": 1}, b"N")
    expect(api.call(200, "get", path).body == b"oNetwo\0\0" + large, "writes in place")
    latest = {"If-Match": api.call(204, "patch", path, {"size": 4}).headers["ETag"]}
    api.call(412, "patch", path, {"move-to": "/d/below"})
    api.call(201, "patch", "/d/below", {"copy-to": "/d/other"})
    api.call(204, "patch", "/d/other", {"move-to": "/d/below"}, headers={"Overwrite": "T"})
    api.call(201, "patch", path, {"copy-to": "/d/f"})
    api.call(412, "patch", path, {"move-to": "/d/f"}, headers={"Overwrite": "F"})
    api.call(204, "patch", path, {"move-to": "/d/f"}, headers=latest)
    expect(api.call(206, "get", "/d/f", headers={"Range": "bytes=1-"}).body == b"Net", "the renamed file")
    api.call(204, "delete", "/d/below/")
    attributes = json.loads(api.call(200, "get", "/d/f", {"stat": "true"}).body)
    listing = json.loads(api.call(200, "get", "/d/", headers={"Accept": "application/json"}).body)
    expect(listing["entries"] == [attributes] and set(attributes) <= set(api.schemas["File"]["properties"]), listing)
    api.to_validate.append((listing, api.schemas["Listing"]))
    for _, method, operation in (each for each in api.operations() if each[0] == "/{path}"):
        described = {*operation["responses"], *(each["name"] for each in operation["parameters"] if each["in"] == "query")} - {"default"}
        expect({(operation["operationId"], each) for each in described} <= api.seen, f"all of {described} occurred with {method}")


def changes(api):
    pages = [json.loads(api.call(200, "get", "/_/api/changes", {"path": "/d"}).body)]
    api.call(201, "put", "/d/new")

    def is_reported():
        pages.append(json.loads(api.call(200, "get", "/_/api/changes", {"path": "/d", "since": pages[-1]["cursor"]}).body))
        return ("created", "/d/new") in [(each["kind"], each["path"]) for each in pages[-1]["changes"]]

    until("a new file is not among the changes", is_reported)


def unreadable_file(cluster, api):
    os.mkdir(cluster.file("tier"))
    cluster.run("tier", "add", "nas", cluster.file("tier"))
    cluster.run("mkdir", "/cold")
    cluster.run("policy", "set", "/cold", "class=nas")
    api.call(201, "put", "/cold/f", body=os.urandom(100_000))
    cluster.run("policy", "apply", "/cold", "--wait")
    os.rename(cluster.file("tier"), cluster.file("unmounted"))
    until("the file can still be read", lambda: api.call(None, "get", "/cold/f").status == 503)
    os.rename(cluster.file("unmounted"), cluster.file("tier"))


def is_missing(response):
    return response.status == 405 or b"there is no such page" in response.body


def described_operations_exist(api):
    api.call(200, "post", "/_/api/key/create", {"arg": "r:/d"})
    api.call(200, "post", "/_/api/share", {"path": "/d/f"})
    ids = [operation["operationId"] for _, _, operation in api.operations()]
    expect(len(ids) == len(set(ids)), "the ids are unique")
    for path, method, operation in api.operations():
        needs_key = all(operation.get("security", api.document["security"]) or [{}])
        expect((api.send(method, quote(path), {}).status == 401) == needs_key, f"the credentials of {method} {path}")
        if path.startswith("/_/"):
            value = "/d" if method == "get" else "/none/none"
            query = {each["name"]: [value] * each["schema"].get("minItems", 1) for each in operation.get("parameters", []) if each.get("required")}
            response = api.call(None, method, path, query)
            expect(not is_missing(response) and b"wrong number of" not in response.body, f"{method} {path}: {response.body}")
    for name in filter(str.islower, api.schemas):
        expect((name, "200") in api.seen, f"the schema {name} was compared with a result")


def served_operations_are_described(api):
    """Tries each command of `vortex` with each of its flags, and each word in the sources that route requests."""
    sections = (SOURCE / "docs/reference/commands.md").read_text().split("\n### vortex ")[1:]
    flags = {"/_/api/" + text.split("\n")[0].replace(" ", "/"): set(re.findall(r"--([a-z][-\w]*)", text)) for text in sections}
    routers = "".join((SOURCE / name).read_text() for name in ("tools/console/console.cc", "node/gateway/http_service.cc"))
    words = set(re.findall(r'"(?:[A-Z]+ )?([a-z]+(?:/[a-z]+|\.json)?)"', routers))
    candidates = {*flags, *(prefix + word for word in words for prefix in ("/_/", "/_/api/"))}
    expect(set(api.paths) - candidates == {"/{path}"}, f"the search finds the known paths: {set(api.paths) - candidates}")
    # Without an identity provider, its page refuses all methods alike.
    for path in sorted({*candidates, "/{path}"} - {"/_/api/provider"}):
        for method in set(METHODS) - set(api.paths.get(path, {})):
            expect(is_missing(api.send(method, quote(path), api.key)), f"{method} {path} is not described")
    for path, method, operation in api.operations():
        described = {each["name"] for each in operation.get("parameters", []) if each["in"] == "query"}
        for flag in (flags[path] | described) if path in flags and "path" not in described else ():
            accepted = b"no parameter 'stop-here'" in api.send(method, f"{path}?{flag}=true&stop-here", api.key).body
            expect(accepted == (flag in described), f"the parameter {flag} of {path}")


def main(programs):
    with Cluster(programs, 1, flags=("--partitions", "4")) as cluster:
        cluster.wait_healthy()
        api = Api(cluster.json("dev", "status")["nodes"][0]["http"], cluster.json("key", "create", "rwa:/")["key"])
        files(api)
        changes(api)
        unreadable_file(cluster, api)
        served_operations_are_described(api)
        described_operations_exist(api)
    subprocess.run(VALIDATOR, input=json.dumps(api.to_validate), text=True, check=True)
    print(f"{len(api.operations())} operations agree with their description")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(os.path.abspath(sys.argv[1]))
