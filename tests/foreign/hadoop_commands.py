"""Clients of WebHDFS, set up as in docs/guides/hadoop.md, and a validator for OpenAPI. SPARK_ROWS sets the size of the job."""

import os
import subprocess

from commands import Commands, download
from webhdfs_test import ENABLED, token_for

HERE = os.path.dirname(os.path.abspath(__file__))


class SparkCommands(Commands):
    program = "spark-submit"

    def check_job(self, cluster):
        """One check for all, since Spark takes long to start."""
        addresses = [node["http"] for node in cluster.json("dev", "status")["nodes"]]
        versioned = self.bucket + "-versions"
        self.s3.ask("PUT", "/" + versioned)
        self.s3.ask("PUT", "/" + versioned, {"versioning": ""}, body=ENABLED)
        key = cluster.json("key", "create", "rw:/" + self.bucket, "rw:/" + versioned)["key"]
        # The client begins with the third node, which the job kills.
        settings = {"nameservices": "vortex", "ha.namenodes.vortex": "n3,n2,n1",
                    "client.failover.proxy.provider.vortex": "org.apache.hadoop.hdfs.server.namenode.ha.ConfiguredFailoverProxyProvider",
                    **{f"namenode.http-address.vortex.n{number}": address for number, address in enumerate(addresses, 1)}}
        properties = self.settings("spark.conf", "".join(f"spark.hadoop.dfs.{name} {value}\n" for name, value in settings.items()))
        environment = {**cluster.environment, **self.environment, "SPARK_LOCAL_IP": "127.0.0.1",
                       "HADOOP_TOKEN": token_for(addresses[0], key, service="ha-webhdfs:vortex")}
        try:
            subprocess.run([self.program, "--master", "local[2,4]", "--properties-file", properties, HERE + "/spark_job.py", self.bucket,
                            versioned, cluster.vortex_program, os.environ.get("SPARK_ROWS", "200000")], env=environment, cwd=self.folder, check=True)
        finally:
            for node in cluster.json("dev", "status")["nodes"]:
                if not node["alive"]:
                    cluster.run("dev", "start", str(node["index"]))
            cluster.wait_healthy()
            cluster.run("rm", "-r", "/" + versioned)


class FsspecCommands(Commands):
    program = "python3"
    probe = ["-c", "import fsspec.implementations.webhdfs"]

    def check_files(self, cluster):
        token = token_for(self.s3.address, cluster.json("key", "create", "rw:/" + self.bucket)["key"])
        self.run(HERE + "/fsspec_calls.py", *self.s3.address.split(":"), "/" + self.bucket, token)


class OpenApiCommands(Commands):
    program = "openapi-spec-validator"

    def check_description(self, _):
        self.expect_output("OK", self.local("openapi.json", download(self.url + "/_/openapi.json")))
