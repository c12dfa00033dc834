#!/usr/bin/env python3
"""Checks the Helm chart and the compose file, and starts nodes with the arguments and variables that they contain.

usage: deploy.py PROGRAMS   (uses helm, kube-apiserver, etcd and docker-compose from the PATH)
"""

import base64
import contextlib
import json
import os
import shutil
import ssl
import subprocess
import sys
import tempfile
import urllib.request
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "tests/netns"))

from netns_world import enter, run
from pods import Platform, until
from s3_client import S3

CHART = str(ROOT / "scripts/deploy/chart")
API = "https://127.0.0.1:6443"
IMAGE_VARIABLES = {"VORTEX_NODE_DATA": "/data", "VORTEX_NODE_HTTP": "0.0.0.0:9000"}
OTHER_VALUES = ("--set=existingSecret=mine,onePodPerHost=false,persistence.storageClass=fast,service.type=NodePort,"
                "podSecurityContext=null,extraEnv[0].name=A,tolerations[0].operator=Exists,nodeSelector.a=b,"
                "extraVolumes[0].name=more,extraVolumeMounts[0].name=more,extraVolumeMounts[0].mountPath=/more")
COLLECTIONS = {"Secret": "api/v1", "Service": "api/v1", "Pod": "api/v1", "StatefulSet": "apis/apps/v1",
               "PodDisruptionBudget": "apis/policy/v1"}


def api(kind, suffix="", manifest=None):
    url = f"{API}/{COLLECTIONS[kind]}/namespaces/default/{kind.lower()}s{suffix}"
    headers = {"Authorization": "Bearer token", "Content-Type": "application/yaml"}
    request = urllib.request.Request(url, manifest and manifest.encode(), headers)
    try:
        return json.load(urllib.request.urlopen(request, timeout=60, context=ssl._create_unverified_context()))
    except urllib.error.HTTPError as error:
        raise OSError(error.read().decode()) from None


def validate(kind, manifest):
    return api(kind, "?dryRun=All&fieldValidation=Strict", manifest)


def accepts(kind, manifest):
    with contextlib.suppress(OSError):
        return validate(kind, manifest)
    return None


@contextlib.contextmanager
def api_server():
    """Kubernetes without controllers and kubelets: it validates and stores objects."""
    with tempfile.TemporaryDirectory() as base, contextlib.ExitStack() as running:
        run("openssl", "genrsa", "-out", f"{base}/key", "2048")
        Path(base, "tokens").write_text("token,admin,1,system:masters\n")
        server = ["kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", "--cert-dir=.", "--token-auth-file=tokens",
                  "--service-account-key-file=key", "--service-account-signing-key-file=key", "--service-account-issuer=test",
                  "--advertise-address=10.77.0.254", "--disable-admission-plugins=ServiceAccount"]
        for command in (["etcd", "--unsafe-no-fsync"], server):
            process = running.enter_context(subprocess.Popen(command, cwd=base, stderr=subprocess.DEVNULL))
            running.callback(process.kill)
        until("the API server does not start", lambda: accepts("Service", "metadata: {name: a}\nspec: {ports: [port: 1]}"))
        yield


def install(replicas):
    """The StatefulSet and the secrets, as Kubernetes has stored them."""
    run("helm", "upgrade", "--install", "vortex", CHART, f"--kube-apiserver={API}", "--kube-token=token",
        "--kube-insecure-skip-tls-verify", "--kubeconfig=/dev/null", "--namespace=default",
        f"--set=replicaCount={replicas},buckets={{data}},extraArgs={{--partitions=4}}")
    secrets = {name: base64.b64decode(value).decode() for name, value in api("Secret", "/vortex")["data"].items()}
    return api("StatefulSet", "/vortex")["spec"], secrets


def start_container(pod, arguments, variables, secrets, mounted_at):
    directory = pod.platform.directory
    for name, text in secrets.items():
        (directory / name).write_text(text)

    def local(text):
        return text.replace("$(POD_NAME)", pod.name.split(".")[0]).replace("/data", str(pod.volume)).replace(mounted_at, str(directory))

    pod.arguments = [local(each) for each in arguments]
    pod.environment.update({name: local(value) for name, value in (IMAGE_VARIABLES | variables).items()})
    pod.start()


def start_pod(pod, spec, secrets):
    container = spec["template"]["spec"]["containers"][0]
    variables = {each["name"]: each["value"] for each in container["env"] if "value" in each}
    start_container(pod, container["args"], variables, secrets, container["volumeMounts"][1]["mountPath"])
    for probe in ("startupProbe", "livenessProbe"):
        until(f"the {probe} fails", lambda: pod.probe(container[probe]["httpGet"]["path"]) == 200)
    return lambda: pod.probe(container["readinessProbe"]["httpGet"]["path"]) == 200


def expect_s3(platform, key, secret):
    assert S3(f"{platform.pods[1].machine.address}:9000", key, secret).ask("PUT", "/data/moon", body=b"is up").status == 200
    assert platform.pods[2].vortex("cat", "/data/moon").stdout == "is up"


def check_lint(_programs):
    run("helm", "lint", "--strict", CHART)
    run("helm", "lint", "--strict", CHART, OTHER_VALUES, "--set=monitor.enabled=true,monitor.labels.a=b")
    for wrong in ("replicaCount=0", "replicas=3", "buckets={A}"):
        assert "schema" in run("helm", "template", CHART, "--set", wrong, check=False).stderr, wrong


def check_manifests(*values):
    for manifest in run("helm", "template", CHART, "--namespace=default", *values).stdout.split("---\n")[1:]:
        kind = manifest.split("\nkind: ")[1].split()[0]
        stored = validate(kind, manifest)
        assert not accepts(kind, manifest + "\nunknown: 1\n")
        if kind == "StatefulSet":
            pod = stored["spec"]["template"]["spec"]
            pod["volumes"].append({"name": "data"})
            validate("Pod", json.dumps({"metadata": {"name": "pod"}, "spec": pod}))


def check_chart(programs):
    with api_server():
        check_manifests()
        check_manifests(OTHER_VALUES)
        (three, secrets), (four, kept) = install(3), install(4)
        assert kept == secrets, "an upgrade has changed the secrets"
        assert api("Service", "/" + three["serviceName"])["spec"]["publishNotReadyAddresses"]
    with Platform(programs, [f"vortex-{i}.{three['serviceName']}.default.svc.cluster.local" for i in range(4)]) as platform:
        first, second, third, added = platform.pods
        is_ready = start_pod(first, three, secrets)
        start_pod(third, three, secrets)
        assert not is_ready()
        start_pod(second, three, secrets)
        until("the readinessProbe fails", is_ready)
        start_pod(added, four, secrets)
        platform.wait_one_cluster(4)
        first.lose_volume()
        start_pod(first, four, secrets)
        platform.wait_one_cluster(4)
        assert first.probe("/_/metrics") == 200
        expect_s3(platform, secrets["root-access-key"], secrets["root-secret-key"])


def check_compose(programs):
    config = run("docker-compose", "-f", str(ROOT / "scripts/deploy/compose.yaml"), "config", "--format=json")
    services = json.loads(config.stdout)["services"]
    secrets = {each["source"]: os.urandom(20).hex() + "\n" for each in services["vortex1"]["secrets"]}
    with Platform(programs, list(services)) as platform:
        for pod, service in zip(platform.pods, services.values()):
            start_container(pod, service["command"], service["environment"], secrets, "/run/secrets")
        platform.wait_one_cluster(3)
        pod.vortex(*service["healthcheck"]["test"][2:])
        expect_s3(platform, service["environment"]["VORTEX_ROOT_ACCESS_KEY"], secrets["root-secret-key"].strip())


def main(programs):
    enter()
    run("ip", "link", "set", "lo", "up")
    os.environ["no_proxy"] = os.environ["NO_PROXY"] = "*"
    for check, *needed in ((check_lint, "helm"), (check_chart, "helm", "kube-apiserver", "etcd", "openssl"),
                           (check_compose, "docker-compose")):
        if missing := [name for name in needed if not shutil.which(name)]:
            print(f"{check.__name__}: not installed:", *missing)
            continue
        check(programs)
        print(f"{check.__name__} passed", flush=True)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(sys.argv[1])
