"""The WebHDFS client of fsspec, with a password and with a token. Arguments: HOST PORT DIRECTORY TOKEN"""

import os
import sys

import fsspec

host, port, top, token = sys.argv[1:]
content = os.urandom(9 * 2**20)
for credentials in ({"user": os.environ["AWS_ACCESS_KEY_ID"], "password": os.environ["AWS_SECRET_ACCESS_KEY"]}, {"token": token}):
    fs = fsspec.filesystem("webhdfs", host=host, port=int(port), **credentials)
    fs.tempdir = top + "/a"
    path, moved = top + "/a/b c+%20ü=1", top + "/a/b/moved"
    with fs.open(path, "wb") as file:
        for offset in range(0, len(content), 2**20):
            file.write(content[offset:offset + 2**20])
    assert fs.cat(path) == content and fs.cat_file(path, 5, 9) == content[5:9]
    fs.makedirs(top + "/a/b")
    fs.mv(path, moved)
    assert not fs.exists(path) and fs.glob(top + "/**/mov*") == [moved]
    fs.copy(moved, path)
    assert fs.ukey(path) == fs.ukey(moved) and fs.du(top) == fs.content_summary(top)["length"] == 2 * len(content)
    fs.chmod(path, "600")
    assert fs.info(path)["permission"] == "600"
    with fs.transaction:
        fs.pipe(top + "/a/late", b"late")
        assert not fs.exists(top + "/a/late")
    assert fs.cat(top + "/a/late") == b"late"
    fs.rm(top + "/a", recursive=True)
    assert fs.ls(top) == []
