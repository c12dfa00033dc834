#!/usr/bin/env python3
"""Builds the Debian package, installs it in a temporary copy of this machine's file system, runs the program of the service as
the service's user, and removes the package again.

usage: test_package.py BUILD_FOLDER   (requires root and overlay mounts; otherwise exits with status 77, skipped)
"""

import os
import shutil
import subprocess
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "smoke"))

from ports import reserve_ports  # noqa: E402

# Runs inside the copy; the first command that fails ends it.
INSIDE = r"""
set -eux
test ! -e /usr/bin/vortex-node
dpkg -i /package.deb
vortex version
vortex-node --version
getent passwd vortex
test "$(stat -c '%U %a' /var/lib/vortex)" = "vortex 700"
test -s /usr/share/bash-completion/completions/vortex
gzip -cd /usr/share/man/man1/vortex.1.gz 2>/dev/null | grep -q VORTEX || grep -q VORTEX /usr/share/man/man1/vortex.1
if command -v systemd-analyze >/dev/null; then systemd-analyze verify --man=no /lib/systemd/system/vortex-node.service; fi
grep -q Type=vortex /lib/systemd/system/mnt-vortex.mount

cat >/etc/vortex/node.json <<JSON
{"data": "/var/lib/vortex", "listen": "$ADDRESS", "partitions": 4, "log-file": "/var/lib/vortex/log"}
JSON
node="setpriv --reuid=vortex --regid=vortex --clear-groups vortex-node --config /etc/vortex/node.json"
$node --create >/tmp/ready &
pid=$!
for i in $(seq 3000); do grep -q ready /tmp/ready && break; sleep 0.1; done
grep ready /tmp/ready
client="vortex --connect $ADDRESS --key /var/lib/vortex/root.key"
echo installed | $client store - /it
test "$($client cat /it)" = installed
mv /var/lib/vortex/log /var/lib/vortex/log.1
kill -HUP $pid
for i in $(seq 3000); do test -e /var/lib/vortex/log && break; sleep 0.1; done
test -e /var/lib/vortex/log
kill -TERM $pid
wait $pid

# Two new disks that belong to root, with the user and the capabilities of the unit.
rm /etc/vortex/node.json
mkdir -p /srv/disk1 /srv/disk2
for disk in /srv/disk1 /srv/disk2; do mount -t tmpfs -o mode=755 tmpfs $disk; mkdir $disk/lost+found; done
vortex-node setup --data /srv/disk1 --data /srv/disk2/vortex --listen $ADDRESS --partitions 4 --nodes-per-disk 1 --create
caps=$(sed -n 's/^AmbientCapabilities=//p' /lib/systemd/system/vortex-node.service | sed 's/CAP_/+/g' | tr 'A-Z ' a-z,)
setpriv --reuid=vortex --regid=vortex --clear-groups --inh-caps=$caps --ambient-caps=$caps \
  vortex-node --config /etc/vortex/node.json >/tmp/machine &
pid=$!
trap 'kill $pid' EXIT
for i in $(seq 3000); do grep -q ready /tmp/machine && break; kill -0 $pid; sleep 0.1; done
grep nodes=2/2 /tmp/machine
test ! -e /var/lib/vortex/create
vortex nodes | grep /disk2
trap - EXIT
kill -TERM $pid
wait $pid

dpkg -L vortexnetfs >/tmp/files
dpkg -r vortexnetfs
while read -r file; do test ! -f "$file" || { echo "$file stayed"; exit 1; }; done </tmp/files
test -d /var/lib/vortex/chunks
dpkg -P vortexnetfs
test -d /var/lib/vortex/chunks
rm -r /var/lib/vortex /etc/vortex
dpkg -i /package.deb
dpkg -P vortexnetfs
test ! -e /var/lib/vortex
! getent passwd vortex
"""

# Mounts a writable copy of the file system and enters it. The mounts end with their namespace.
OUTSIDE = r"""
set -eu
mount -t tmpfs tmpfs "$1"
mkdir "$1/upper" "$1/work" "$1/root"
mount -t overlay overlay -o "lowerdir=$4,upperdir=$1/upper,workdir=$1/work" "$1/root" 2>/dev/null || exit 77
mount -t proc proc "$1/root/proc" 2>/dev/null || mount --bind /proc "$1/root/proc"
mount --bind /dev "$1/root/dev"
mount -t tmpfs tmpfs "$1/root/tmp"
chmod 1777 "$1/root/tmp"
cp "$2" "$1/root/package.deb"
PATH=/usr/sbin:/usr/bin:/sbin:/bin exec chroot "$1/root" sh -c "$3"
"""


def try_package(package, root):
    """Tests the package in a copy of the system at `root`. Returns an exit status."""
    with tempfile.TemporaryDirectory(prefix="vortex-copy-") as copy:
        done = subprocess.run(["unshare", "-m", "sh", "-c", OUTSIDE, "sh", copy, package, INSIDE, root],
                              env=dict(os.environ, ADDRESS=f"127.0.0.1:{reserve_ports()}"), check=False, timeout=1500,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    if done.returncode not in (0, 77):
        print(done.stdout.decode(errors="replace"))
    print({0: "the package can be installed, used and removed", 77: "skipped: no overlay mounts here"}.get(done.returncode, "FAILED"))
    return done.returncode


def main(build):
    can = os.geteuid() == 0 and subprocess.run(["unshare", "-m", "true"], check=False).returncode == 0
    if not can or shutil.which("dpkg-deb") is None:
        print("skipped: this needs root, mount namespaces and dpkg")
        return 77
    base = tempfile.mkdtemp(prefix="vortex-package-")
    try:
        subprocess.run(["cpack", "--config", f"{build}/CPackConfig.cmake", "-B", f"{base}/made"], check=True,
                       stdout=subprocess.DEVNULL)
        packages = [name for name in os.listdir(f"{base}/made") if name.endswith(".deb")]
        if len(packages) != 1:
            print(f"expected one package, not {packages}")
            return 1
        return try_package(f"{base}/made/{packages[0]}", "/")
    finally:
        shutil.rmtree(base, ignore_errors=True)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    sys.exit(main(os.path.abspath(sys.argv[1])))
