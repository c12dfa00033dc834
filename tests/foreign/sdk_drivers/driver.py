"""The commands of sdk_cases.py, through the Python SDK."""

import contextlib
import os
import shutil
import sys

import vortexnetfs

client = vortexnetfs.Client(os.environ["VORTEX_ADDRESSES"], os.environ["VORTEX_ACCESS_KEY"], plaintext="VORTEX_TLS" not in os.environ)
locks = contextlib.ExitStack()


def text(word):
    return bytes.fromhex(word).decode()


def execute(command, path="", *words):
    path = text(path)
    match command, *words:
        case "store", local, condition:
            version = int(condition) if condition.isdigit() else None
            with open(text(local), "rb") as source:
                return [client.store(path, source, if_absent=condition == "absent", if_version=version).version]
        case "fetch", local:
            with client.open(path) as source, open(text(local), "wb") as sink:
                shutil.copyfileobj(source, sink, 1 << 20)
        case "read", offset, length:
            with client.open(path) as source:
                source.seek(int(offset))
                return [source.read(int(length)).hex()]
        case "stat",:
            info = client.stat(path)
            return ["directory" if info.type == vortexnetfs.messages.FILE_TYPE_DIRECTORY else "file", info.size, info.version]
        case "list",: return [entry.name.encode().hex() for entry in client.list(path)]
        case "append", data: client.append(path, bytes.fromhex(data))
        case "write", offset, data: client.write_at(path, int(offset), bytes.fromhex(data))
        case "resize", size: client.resize(path, int(size))
        case "mkdir",: client.make_directory(path)
        case "rename", to, "exchange": client.exchange(path, text(to))
        case "rename", to, mode: client.rename(path, text(to), replace=mode == "replace")
        case "copy", to: client.copy(path, text(to))
        case "remove",: client.remove(path)
        case "rmdir",: client.remove_directory(path)
        case "rmtree",: client.remove_tree(path)
        case "snapshot", name: client.create_snapshot(path, text(name))
        case "trylock",: locks.enter_context(client.lock(path, wait=False))
        case "unlock",: locks.close()
        case _: raise ValueError(command)
    return []


for line in sys.stdin:
    try:
        print("ok", *execute(*line.split()), flush=True)
    except vortexnetfs.VortexError as error:
        print("error", error.code, flush=True)
