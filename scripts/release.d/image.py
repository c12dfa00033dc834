"""Writes a container image for several architectures as an archive in the OCI image layout."""

import hashlib
import json
import time

from archive import Entry, compress, epoch, tar

LAYER_BYTES_MAX = 25_000_000
USER = 1000
FROM_PACKAGE = ["usr/bin/vortex", "usr/bin/vortex-node", "usr/share/doc/vortex/copyright", "usr/share/doc/vortex/third-party"]
SYSTEM = {
    "data": Entry(mode=0o700, owner=USER),
    "tmp": Entry(mode=0o1777),
    "etc/passwd": Entry(f"root:x:0:0::/:/sbin/nologin\nvortex:x:{USER}:{USER}::/tmp:/sbin/nologin\n".encode()),
    "etc/group": Entry(f"root:x:0:\nvortex:x:{USER}:\n".encode()),
}
SETTINGS = {
    "User": f"{USER}:{USER}",
    "Entrypoint": ["/usr/bin/vortex-node"],
    "Cmd": ["--standalone"],
    "Env": ["PATH=/usr/bin", "VORTEX_NODE_DATA=/data", "VORTEX_NODE_HTTP=0.0.0.0:9000"],
    "Volumes": {"/data": {}},
    "ExposedPorts": {"7400/tcp": {}, "9000/tcp": {}},
}
MEDIA = "application/vnd.oci.image."


def encode(value):
    return json.dumps(value, sort_keys=True, separators=(",", ":")).encode()


def document(kind, **fields):
    return encode({"schemaVersion": 2, "mediaType": MEDIA + kind, **fields})


def digest(content):
    return "sha256:" + hashlib.sha256(content).hexdigest()


def path_of(descriptor):
    return "blobs/" + descriptor["digest"].replace(":", "/")


def add_blob(layout, kind, content):
    descriptor = {"mediaType": MEDIA + kind, "digest": digest(content), "size": len(content)}
    layout[path_of(descriptor)] = Entry(content)
    return descriptor


def add_platform(layout, version, architecture, files):
    root = tar(SYSTEM | {path: files[path] for path in FROM_PACKAGE})
    layer = add_blob(layout, "layer.v1.tar+gzip", compress(root))
    if layer["size"] > LAYER_BYTES_MAX:
        raise SystemExit(f"scripts/release: the image for {architecture} has {layer['size']} bytes; "
                         f"the limit is {LAYER_BYTES_MAX}")
    platform = {"os": "linux", "architecture": architecture}
    created = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(epoch()))
    labels = {"org.opencontainers.image.title": "VortexNetFS", "org.opencontainers.image.version": version}
    config = add_blob(layout, "config.v1+json", encode({
        **platform, "created": created, "config": {**SETTINGS, "Labels": labels},
        "rootfs": {"type": "layers", "diff_ids": [digest(root)]},
        "history": [{"created": created, "created_by": "scripts/release"}]}))
    manifest = add_blob(layout, "manifest.v1+json", document("manifest.v1+json", config=config, layers=[layer]))
    return {**manifest, "platform": platform}, config, layer


def image(version, packages):
    """`packages` maps each architecture to the files of its package."""
    name = f"localhost/vortex:{version}"
    layout = {"oci-layout": Entry(encode({"imageLayoutVersion": "1.0.0"}))}
    manifests, configs, layers = zip(*(add_platform(layout, version, *each) for each in sorted(packages.items())))
    index = add_blob(layout, "index.v1+json", document("index.v1+json", manifests=manifests))
    index["annotations"] = {"org.opencontainers.image.ref.name": name, "io.containerd.image.name": name}
    layout["index.json"] = Entry(document("index.v1+json", manifests=[index]))
    # Docker without the image store of containerd reads only this file, in which a name has one architecture.
    layout["manifest.json"] = Entry(encode([
        {"Config": path_of(configs[0]), "Layers": [path_of(layers[0])], "RepoTags": [name]}]))
    return tar(layout)
