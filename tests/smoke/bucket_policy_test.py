#!/usr/bin/env python3
"""Bucket policies through each interface, the public access block, websites, and the buckets of tenants.

usage: bucket_policy_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import json
import os
import sys

from cluster import Cluster, until
from mounts import expect, read, write
from people import Holder, can_mount
from s3_test import form

VERSIONING = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"


def ask(holder, status, method, path, query=None, headers=None, body=b""):
    answer = holder.s3.ask(method, path, query, headers, body)
    expect(answer.status == status, f"{method} {path} {query}: {answer.status} instead of {status}: {answer.body}")
    return answer


def anonymous(holder, status, path, method="GET", body=None, **headers):
    answer = holder.s3.send(method, path, {}, headers, body)
    expect(answer.status == status, f"anonymous {method} {path}: {answer.status} instead of {status}: {answer.body}")
    return answer


def statement(effect, principal, actions, resources, **conditions):
    return {"Effect": effect, "Principal": {"AWS": "*" if principal == "*" else "arn:aws:iam:::" + principal},
            "Action": ["s3:" + action for action in actions.split()],
            "Resource": ["arn:aws:s3:::" + resource for resource in resources.split()], "Condition": conditions}


def set_policy(holder, bucket, *statements, status=204):
    return ask(holder, status, "PUT", "/" + bucket, {"policy": ""}, body=json.dumps({"Statement": statements}).encode())


def fill(holder, bucket, *keys):
    ask(holder, 200, "PUT", "/" + bucket)
    for key in keys:
        ask(holder, 200, "PUT", f"/{bucket}/{key}", body=key.encode())


def delete_all(holder, bucket, *keys):
    """Returns the number of refusals."""
    body = "<Delete>" + "".join(f"<Object><Key>{key}</Key></Object>" for key in keys) + "</Delete>"
    return len(ask(holder, 200, "POST", "/" + bucket, {"delete": ""}, body=body.encode()).texts("Code"))


def refused_in_mount(call, *arguments):
    try:
        call(*arguments)
    except PermissionError:
        return
    raise AssertionError(f"{call.__name__}{arguments} succeeds in a mount")


def warns(cluster, text):
    return all(text.encode() in cluster.start(command).communicate()[0] for command in ("status", "doctor"))


def denials(cluster, boss):
    fill(boss, "team", "open", "a/secret/x", "a/secret//y", "b/kept/x", "c/hidden/x")
    cluster.run("snapshot", "create", "/team", "then")
    cluster.run("ln", "-s", "a/secret/x", "/team/link")
    eve = Holder(cluster, "rw:/")
    set_policy(eve, "team", statement("Deny", "*", "*", "team"), status=403)
    who = "key/" + eve.id
    set_policy(boss, "team", statement("Deny", who, "GetObject", "team/a/secret/*"), statement("Deny", who, "PutObject DeleteObject", "team/b/kept/*"),
               statement("Deny", who, "ListBucket", "team", StringLike={"s3:prefix": "c/hidden/*"}),
               statement("Deny", who, "PutObject", "team/tagged/*", Null={"s3:RequestObjectTag/by": True}))
    expect(ask(eve, 200, "GET", "/team/open").body == eve.run("cat", "/team/open"), "the rest stays readable")
    for key, status in (("a/secret/x", 403), ("link", 403), (".snapshots/then/a/secret/x", 404)):
        ask(eve, status, "GET", "/team/" + key)
        ask(eve, status, "PUT", "/team/copy", headers={"x-amz-copy-source": "team/" + key})
        eve.refused("cat", "/team/" + key)
        expect(eve.dav("GET", "/team/" + key) == 403, f"{key} through WebDAV")
    for words in ("cat /team/a/secret/.vortex-keys/=.~y", "cp /team/a/secret/x /x", "mv /team/a/secret/x /x", "ln /team/a/secret/x /x",
                  "mv /team/a /a", "mv /team /mine", "mv /team/b /b", "rm /team/b/kept/x", "rm -r /team/b", "store - /team/b/kept/x",
                  "ls /team/c/hidden", "store - /team/tagged/x", f"fetch -r /team/a {cluster.file('a')}", f"fetch -r /team/c {cluster.file('c')}"):
        eve.refused(*words.split())
    expect(not os.path.exists(cluster.file("a/secret/x")), "a listing of the tree has no denied content")
    eve.run("ln", "-s", "/team/a/secret/x", "/bait")
    boss.refused("cat", "/bait", because="symbolic link")
    eve.run("rm", "/bait")
    expect(eve.dav("DELETE", "/team/b/") == 403, "removing the directory above through WebDAV")
    expect(form(eve.s3, {"key": "b/kept/x"}, b"", [{"bucket": "team"}, {"key": "b/kept/x"}], bucket="team").status == 403, "a form")
    ask(eve, 403, "GET", "/team/a/secret/x", {"versionId": "null"})
    ask(eve, 403, "DELETE", "/team/b/kept/x", {"versionId": "null"})
    ask(eve, 403, "GET", "/team", {"versions": "", "prefix": "c/hidden/"})
    ask(eve, 403, "PUT", "/team/tagged/x")
    expect(eve.upload_in_parts("/team/tagged/x", os.urandom(300000), {"x-amz-tagging": "by=eve"}).status == 200, "the condition holds")
    expect(len(ask(eve, 200, "GET", "/team/tagged/x").body) == 300000, "an object in chunks")
    expect(delete_all(eve, "team", "tagged/x", "b/kept/x") == 1, "each key of a list is decided by itself")
    if can_mount():
        with eve.mount("/team") as top:
            for number in range(20):
                write(f"{top}/b/{number}", b"new")
            refused_in_mount(read, top + "/a/secret/x")
            refused_in_mount(os.remove, top + "/b/kept/x")
            refused_in_mount(write, top + "/b/kept/new", b"new")
            refused_in_mount(os.listdir, top + "/c/hidden")
    expect(boss.run("cat", "/team/b/kept/x") == b"b/kept/x", "the object is unchanged")
    set_policy(boss, "team", statement("Deny", "*", "*", "team team/*"))
    boss.refused("cat", "/team/open")
    ask(boss, 204, "DELETE", "/team", {"policy": ""})
    expect(eve.run("cat", "/team/a/secret/x") == b"a/secret/x", "without the policy")


def grants(cluster, boss):
    fill(boss, "shared", "ada/x", "other/x", "x.pdf")
    ask(boss, 200, "PUT", "/shared", {"versioning": ""}, body=VERSIONING)
    cluster.run("snapshot", "create", "/shared/ada", "then")
    cluster.run("group", "create", "staff", "c:/shared/other")
    cluster.run("user", "create", "ada", "--groups", "staff")
    ada, limited = Holder(cluster, "--user", "ada"), Holder(cluster, "--user", "ada", "r:/shared")
    set_policy(boss, "shared", statement("Allow", "group/staff", "GetObject PutObject DeleteObject", "shared/${aws:username}/*"),
               statement("Allow", "group/staff", "ListBucket", "shared", StringLike={"s3:prefix": "${aws:username}/*"}),
               statement("Allow", "user/ada", "GetObject", "shared/*.pdf", IpAddress={"aws:SourceIp": "127.0.0.0/8"}))
    ask(ada, 200, "PUT", "/shared/ada/own")
    ada.run("store", "-", "/shared/ada/own", stdin=b"1")
    old = ask(ada, 200, "PUT", "/shared/ada/x", headers={"x-amz-copy-source": "shared/x.pdf"}).headers["x-amz-version-id"]
    expect(ada.upload_in_parts("/shared/ada/x", b"new").status == 200, "an upload in parts")
    expect(ask(ada, 200, "GET", "/shared", {"prefix": "ada/"}).texts("ID") == ["ada", "boss"], "an object belongs to the user who created it")
    expect(ada.dav("GET", "/shared/ada/x") == 200, "the grant holds for WebDAV")
    for path in ("x.pdf", "ada/.vortex-versions/=x/" + old, "ada/.snapshots/then/x"):
        ada.refused("cat", "/shared/" + path)
    ask(ada, 403, "GET", "/shared")
    ask(ada, 403, "GET", "/shared/ada/x", {"versionId": old})
    ask(ada, 403, "PUT", "/shared/ada/y", headers={"x-amz-copy-source": "shared/other/x"})
    ask(ada, 403, "PUT", "/shared/other/x", headers={"x-amz-copy-source": "shared/ada/x"})
    expect(delete_all(ada, "shared", "ada/own", "other/x") == 1, "only the granted key is deleted")
    ask(limited, 200, "GET", "/shared/ada/x")
    ask(limited, 403, "PUT", "/shared/ada/x")
    cluster.run("user", "set", "boss", "--disable")
    ada.refused("cat", "/shared/ada/x")
    ask(ada, 403, "GET", "/shared/x.pdf")
    until("the policy is reported", lambda: warns(cluster, "the policy of /shared grants less than it says: its author, the user boss"))
    expect(b"/shared" not in ada.run("status"), "but not to a limited key")
    cluster.run("user", "set", "boss", "--enable")
    until("the warning ends", lambda: not warns(cluster, "/shared"))


def tenants(cluster, acme, rival, admin):
    fill(acme, "data", "a/x")
    fill(rival, "data")
    expect(cluster.run("cat", "/tenants/acme/data/a/x") == ask(admin, 200, "GET", "/acme:data/a/x").body, "one file")
    ask(rival, 404, "GET", "/data/a/x")
    buckets = ask(acme, 200, "GET", "/")
    expect((buckets.texts("Name"), buckets.texts("ID")) == (["data"], ["acme/boss"]), "its own buckets")
    expect(ask(acme, 200, "GET", "/data").texts("ID") == ["acme/boss"], "the owner of an object")
    expect("tenants" not in ask(admin, 200, "GET", "/").texts("Name"), "the directory of the tenants is no bucket")
    ask(admin, 404, "PUT", "/tenants/acme/data/a/x")
    ask(acme, 404, "PUT", "/missing/a/b/x")
    set_policy(acme, "data", statement("Allow", "user/boss", "*", "data data/*"), statement("Deny", "*", "DeleteObject", "data/*"))
    for method in ("GET", "PUT", "DELETE"):
        answers = {ask(rival, 403, method, f"/{name}/a/x").texts("Message")[0] for name in ("acme:data", "acme:none", "none:data", ":team")}
        expect(len(answers) == 1, f"errors reveal what exists: {answers}")
    ask(rival, 403, "PUT", "/data/x", headers={"x-amz-copy-source": "acme:data/a/x"})
    ask(acme, 200, "PUT", "/vault", headers={"x-amz-bucket-object-lock-enabled": "true"})
    held = ask(acme, 200, "PUT", "/vault/x", headers={"x-amz-copy-source": "data/a/x", "x-amz-object-lock-legal-hold": "ON"})
    expect(acme.upload_in_parts("/vault/x", b"next").texts("Bucket") == ["vault"], "a locked object gets a successor")
    ask(acme, 403, "DELETE", "/vault/x", {"versionId": held.headers["x-amz-version-id"]})
    cors = b"<CORSConfiguration><CORSRule><AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET</AllowedMethod></CORSRule></CORSConfiguration>"
    ask(acme, 200, "PUT", "/data", {"cors": ""}, body=cors)
    expect("access-control-allow-origin" in ask(acme, 200, "GET", "/data/a/x", headers={"origin": "http://a"}).headers, "CORS")
    preflight = {"origin": "http://a", "access-control-request-method": "GET"}
    methods = {anonymous(rival, 200, f"/{name}/x", "OPTIONS", **preflight).headers["access-control-allow-methods"] for name in ("acme:data", "none:none")}
    expect(len(methods) == 1, f"preflights reveal what exists: {methods}")
    for answer in (ask(rival, 403, "GET", "/acme:data/a/x", headers={"origin": "http://a"}), anonymous(rival, 403, "/acme:data/a/x", origin="http://a")):
        expect("access-control-allow-origin" not in answer.headers, "nor does a refusal")
    set_policy(acme, "vault", statement("Allow", "*", "PutObject", "vault/*", IpAddress={"aws:SourceIp": "127.0.0.0/8"}))
    anonymous(acme, 200, "/acme:vault/y", "PUT", b"1")
    anonymous(acme, 403, "/acme:vault/y", "PUT", b"1", origin="http://a")
    expect(b"as in arn:aws:iam:::user/bob" in set_policy(acme, "data", statement("Allow", "user/acme/bob", "*", "data"), status=400).body, "the hint")
    session = Holder(cluster, "--user", "acme/boss")
    rule = b"<Rule><Status>Enabled</Status><Prefix></Prefix><Expiration><Days>1</Days></Expiration></Rule>"
    ask(session, 200, "PUT", "/data", {"lifecycle": ""}, body=b"<LifecycleConfiguration>" + rule + b"</LifecycleConfiguration>")
    cluster.run("key", "revoke", session.id)
    ask(acme, 200, "PUT", "/data/later")
    until("the objects expire", lambda: not ask(acme, 200, "GET", "/data").texts("Key"))
    key, = (key["id"] for key in acme.json("key", "list")["keys"] if key["label"] == "lifecycle rules")
    expect(not acme.json("key", "show", key)["s3_secret_access_key"], "the key of the rules is not handed out")
    acme.refused("key", "set", key, "--expires", "1s", status=2)
    acme.run("key", "revoke", key)
    until("the rules are reported", lambda: warns(cluster, "the lifecycle rules of /tenants/acme/data are not applied"))
    ask(acme, 204, "DELETE", "/data", {"lifecycle": ""})
    until("the warning ends", lambda: not warns(cluster, "lifecycle"))


def websites(cluster, acme, rival):
    fill(acme, "www", "index.html", "docs/index.html", "error.html", "private")
    ask(acme, 200, "PUT", "/www", {"website": ""}, body=b"""<WebsiteConfiguration>
        <IndexDocument><Suffix>index.html</Suffix></IndexDocument><ErrorDocument><Key>error.html</Key></ErrorDocument>
        <RoutingRules><RoutingRule><Condition><KeyPrefixEquals>old/</KeyPrefixEquals></Condition>
        <Redirect><ReplaceKeyPrefixWith></ReplaceKeyPrefixWith></Redirect></RoutingRule></RoutingRules></WebsiteConfiguration>""")
    host = {"host": "acme_www.sites.test"}
    anonymous(acme, 404, "/", **host)
    public = statement("Allow", "*", "GetObject", "www/*.html"), statement("Allow", "*", "PutObject", "www/inbox/*")
    set_policy(acme, "www", *public)
    for path, status, body in (("/", 200, b"index.html"), ("/docs/", 200, b"docs/index.html"), ("/no.html", 404, b"error.html"),
                               ("/private", 403, b"error.html"), ("/_/", 404, b"error.html")):
        page = anonymous(acme, status, path, **host)
        expect((page.body, page.headers["content-type"]) == (body, "text/html"), f"the page for {path}")
    for path, status, location in (("/docs", 302, "/docs/"), ("/old/a", 301, "/a"), ("/old//evil.test", 301, "/%2Fevil.test")):
        expect(anonymous(acme, status, path, **host).headers["location"] == location, f"the redirect of {path}")
    anonymous(acme, 404, "/_/", host="acme_www.sites.test.")
    sandbox = anonymous(acme, 200, "/_/sites/acme:www/").headers["content-security-policy"].split()
    expect(sandbox[0] == "sandbox" and "allow-same-origin" not in sandbox, "a page does not get the origin of the console")
    ask(rival, 200, "GET", "/acme:www/index.html")
    anonymous(acme, 200, "/acme:www/inbox/x", "PUT", b"1")
    anonymous(acme, 401, "/acme:www/inbox/x")
    anonymous(acme, 401, "/acme:www/inbox/y", "PUT", **{"x-amz-copy-source": "acme:www/private"})
    block = b"<BlockPublicPolicy>true</BlockPublicPolicy><RestrictPublicBuckets>true</RestrictPublicBuckets>"
    ask(acme, 200, "PUT", "/www", {"publicAccessBlock": ""}, body=b"<PublicAccessBlockConfiguration>" + block + b"</PublicAccessBlockConfiguration>")
    for path in ("/", "/old/a"):
        anonymous(acme, 404, path, **host)
    set_policy(acme, "www", *public, status=403)
    ask(acme, 204, "DELETE", "/www", {"publicAccessBlock": ""})
    expect(ask(acme, 200, "GET", "/www", {"policyStatus": ""}).texts("IsPublic") == ["true"], "public again")
    cluster.run("mv", "/tenants/acme/www/docs", "/tenants/acme/docs")
    cluster.run("rm", "-r", "/tenants/acme/www")
    cluster.run("mv", "/tenants/acme/docs", "/tenants/acme/www")
    until("another directory with the name is private", lambda: rival.s3.ask("GET", "/acme:www/index.html").status == 403)


def renames(cluster, acme):
    root, bucket = Holder(cluster, "rwa:/"), "/tenants/acme/safe-1"
    fill(acme, "safe-1", "in/x")
    fill(acme, "safe")
    set_policy(acme, "safe-1", statement("Deny", "user/eve", "GetObject", "safe-1/*"))
    for holder, path in (acme, bucket), (root, bucket), (root, "/tenants/acme"), (root, "/tenants"):
        holder.refused("mv", path, path + "-moved", because="would no longer apply")
    expect(acme.dav("MOVE", bucket + "/", Destination=bucket + "-moved/") == 403, "moving the bucket through WebDAV")
    acme.run("mv", bucket + "/in", bucket + "/within")
    acme.run("mv", "/tenants/acme/safe", "/tenants/acme/neighbour")
    ask(acme, 204, "DELETE", "/safe-1", {"policy": ""})
    acme.run("mv", bucket, bucket + "-moved")


def expensive_input(boss):
    fill(boss, "costly", "x")
    variables = "${aws:userid}" * 70
    set_policy(boss, "costly", statement("Allow", "root", "*", f"costly/{variables * 20}/* costly/*{variables}x"), status=400)
    set_policy(boss, "costly", statement("Deny", "root", "GetObject", "costly/*", StringLike={"aws:Referer": "*.evil.test/*"}))
    ask(boss, 200, "GET", "/costly/x", headers={"referer": "a" * 2000, "user-agent": "a" * 3000})
    ask(boss, 403, "GET", "/costly/x", headers={"referer": "a" * 3000})


def host_like_a_bucket(boss):
    """Without --http-domain, these would be read as requests about the bucket `empty`, and for the list of buckets."""
    host = {"host": "team.s3.test"}
    ask(boss, 400, "PUT", "/empty", headers=host)
    ask(boss, 200, "PUT", "/empty", headers={"host": "s3.example.test"})
    ask(boss, 400, "PUT", "/empty", {"acl": ""}, {**host, "x-amz-acl": "public-read"})
    ask(boss, 400, "DELETE", "/empty", headers=host)
    ask(boss, 400, "GET", "/", {"encoding-type": "url"}, host)
    ask(boss, 200, "GET", "/team/open", headers=host)


def main(programs):
    with Cluster(programs, 3, flags=("--http-website-domain", "sites.test", "--http-lifecycle-day", "1s")) as cluster:
        cluster.run("user", "create", "boss", "rwm:/")
        for name in ("acme", "rival"):
            cluster.run("tenant", "create", name)
            cluster.run("user", "create", name + "/boss", "--groups", name + "/admins")
        boss, acme, rival = (Holder(cluster, "--user", user) for user in ("boss", "acme/boss", "rival/boss"))
        denials(cluster, boss)
        expensive_input(boss)
        host_like_a_bucket(boss)
        grants(cluster, boss)
        tenants(cluster, acme, rival, Holder(cluster, "rwa:/"))
        websites(cluster, acme, rival)
        renames(cluster, acme)
    print("bucket policies, websites and the buckets of tenants work")


if __name__ == "__main__":
    main(sys.argv[1])
