"""The rows of the comparison, in the order in which they are measured."""

from dataclasses import dataclass

BUCKETS = 24


@dataclass
class Row:
    label: str  # {large}, {parts} and {keys} depend on the options, here and in `words`
    unit: str
    goal: float = None  # for our result, as a multiple of the best peer's
    words: str = ""  # of `vortex bench`
    source: str = None  # the row whose objects this one uses
    listed: float = 0  # the keys that it finds in the cluster for listings, as a share of --listed
    coded_goal: float = None  # with the code 2+1
    single_goal: float = None  # for one node beside one MinIO
    delay_ms: float = 0  # the round trip between any two programs, including the client

    @property
    def less_is_better(self):
        return "/s" not in self.unit

    def value_of(self, run):
        return run["latency_ms"]["p99"] if self.unit == "ms" else run["mb_s" if self.unit == "MB/s" else "ops_s"]


ROWS = {
    "start": Row("start to first PUT", "s", 1),
    "idle": Row("processor when idle", "% of a core"),
    "put-1": Row("PUT 4 KiB × 1", "ops/s", 4, "s3-put --clients 1"),
    "put-p99": Row("PUT 4 KiB × 1, 99th percentile", "ms", 1.5, "s3-put --clients 1"),
    "put": Row("PUT 4 KiB × 64", "ops/s", 8, "s3-put", single_goal=6),
    "put-own": Row("PUT 4 KiB × 64, a prefix for each", "ops/s", 6, "s3-put --keys own", single_goal=4),
    "put-deep": Row("PUT 4 KiB × 64, deep prefixes", "ops/s", 4, "s3-put --keys deep", single_goal=3),
    "get-1": Row("GET 4 KiB × 1", "ops/s", 3, "s3-get --clients 1", "put"),
    "get": Row("GET 4 KiB × 64", "ops/s", 5, "s3-get", "put", single_goal=6),
    "get-deep": Row("GET 4 KiB × 64, deep prefixes", "ops/s", None, "s3-get --keys deep", "put-deep"),
    "head": Row("HEAD × 64", "ops/s", 2, "s3-head", "put", single_goal=6),
    "overwrite": Row("overwrite 4 KiB × 64", "ops/s", None, "s3-overwrite", "put"),
    "versioned": Row("overwrite 4 KiB × 64, with versions", "ops/s", None, "s3-overwrite --versioned"),
    "put-buckets": Row(f"PUT 4 KiB × 64, {BUCKETS} buckets", "ops/s", None, f"s3-put --buckets {BUCKETS}"),
    "get-buckets": Row(f"GET 4 KiB × 64, {BUCKETS} buckets", "ops/s", None, f"s3-get --buckets {BUCKETS}", "put-buckets"),
    "put-256k": Row("PUT 256 KiB × 32", "MB/s", 3, "s3-put --size 256KiB --clients 32", single_goal=2),
    "get-256k": Row("GET 256 KiB × 32", "MB/s", 2, "s3-get --size 256KiB --clients 32", "put-256k"),
    "put-256k-signed": Row("PUT 256 KiB × 32, signed bodies", "MB/s", None, "s3-put --size 256KiB --clients 32 --signed"),
    "put-1m": Row("PUT 1 MiB × 16", "MB/s", 0.8, "s3-put --size 1MiB --clients 16", coded_goal=1.5, single_goal=1.5),
    "get-1m": Row("GET 1 MiB × 16", "MB/s", 1.5, "s3-get --size 1MiB --clients 16", "put-1m"),
    "put-8m-signed": Row("PUT 8 MiB × 4, signed bodies", "MB/s", None, "s3-put --size 8MiB --clients 4 --signed"),
    "put-large": Row("PUT {large} MiB × 1", "MB/s", 0.8, "s3-put --size {large}MiB --clients 1 --count 1", coded_goal=1.5, single_goal=1.1),
    "get-large": Row("GET {large} MiB × 1", "MB/s", 1.5, "s3-get --size {large}MiB --clients 1 --count 1", "put-large"),
    "multipart": Row("upload {parts} MiB in parts × 4", "MB/s", 0.8, "s3-multipart --size {parts}MiB", coded_goal=1.5, single_goal=1.3),
    "mixed": Row("mixed, 1 KiB to 4 MiB × 32", "ops/s", None, "s3-mixed"),
    "memory": Row("memory after load", "MiB", 1.5),
    "get-1ms": Row("GET 4 KiB × 1, 1 ms apart", "ops/s", None, "s3-get --clients 1", "put", delay_ms=1),
    "put-1ms": Row("PUT 4 KiB × 1, 1 ms apart", "ops/s", None, "s3-put --clients 1", delay_ms=1),
    "get-20ms": Row("GET 4 KiB × 3, 20 ms apart", "ops/s", None, "s3-get --clients 3", "put", delay_ms=20),
    "put-20ms": Row("PUT 4 KiB × 3, 20 ms apart", "ops/s", None, "s3-put --clients 3", delay_ms=20),
    "put-256k-20ms": Row("PUT 256 KiB × 3, 20 ms apart", "MB/s", None, "s3-put --size 256KiB --clients 3", delay_ms=20),
    "delete": Row("DELETE × 64", "ops/s", 6, "s3-delete", "put"),
    "delete-own": Row("DELETE × 64, a prefix for each", "ops/s", 3, "s3-delete --keys own", "put-own", single_goal=3),
    "list-cold": Row("list {keys:,} keys, cold cache", "keys/s", None, "s3-list --count 1 --keys tens", listed=0.4),
    "get-cold": Row("GET 4 KiB × 64, cold cache", "ops/s", None, "s3-get --count 5000 --keys flat", listed=1),
    "list": Row("list {keys:,} keys of one prefix", "keys/s", 8, "s3-list --keys flat", listed=1),
    "list-tens": Row("list {keys:,} keys, ten for each prefix", "keys/s", 2, "s3-list --keys tens", listed=0.4),
    "list-own": Row("list {keys:,} keys ID/data", "keys/s", 2, "s3-list --keys own", listed=0.1),
    "list-delimiter": Row("list {keys:,} keys ID/data, delimiter", "keys/s", 1, "s3-list-delimiter --keys own", listed=0.1),
    "list-deep": Row("list {keys:,} keys, deep prefixes", "keys/s", 0.5, "s3-list --keys deep", listed=0.02),
    "list-20ms": Row("list {keys:,} keys ID/data, 20 ms apart", "keys/s", None, "s3-list --keys own", listed=0.1, delay_ms=20),
}
