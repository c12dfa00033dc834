"""Clients of WebHDFS, set up as in docs/guides/hadoop.md, and a validator for OpenAPI. SPARK_ROWS sets the size of the job."""

import http.client
import json
import os
import ssl
import subprocess

from cluster import Cluster
from commands import Commands, download
from webhdfs_retry_test import with_trap
from webhdfs_test import ENABLED, token_for

HERE = os.path.dirname(os.path.abspath(__file__))


class SparkCommands(Commands):
    program = "spark-submit"

    def submit(self, cluster, protocol, token, *words):
        # The client begins with the third node, which the job kills.
        settings = {"nameservices": "vortex", "ha.namenodes.vortex": "n3,n2,n1",
                    "client.failover.proxy.provider.vortex": "org.apache.hadoop.hdfs.server.namenode.ha.ConfiguredFailoverProxyProvider",
                    **{f"namenode.{protocol}-address.vortex.n{node['index']}": node["http"] for node in cluster.json("dev", "status")["nodes"]}}
        properties = self.settings("spark.conf", "".join(f"spark.hadoop.dfs.{name} {value}\n" for name, value in settings.items()))
        environment = {**cluster.environment, **self.environment, "SPARK_LOCAL_IP": "127.0.0.1", "HADOOP_TOKEN": token}
        subprocess.run([self.program, "--master", "local[2,4]", "--properties-file", properties, *words], env=environment, cwd=self.folder, check=True)

    def check_commit_over_tls(self, plain):
        programs, certificate, trusted = os.path.dirname(plain.vortex_program), HERE + "/../smoke/localhost.pem", self.folder + "/trusted.jks"
        cluster = Cluster(programs, 3, flags=("--http-cert", certificate, "--http-key", certificate))
        subprocess.run(["keytool", "-importcert", "-noprompt", "-keystore", trusted, "-storetype", "jks", "-storepass", "changeit"],
                       input=subprocess.check_output(["openssl", "x509", "-in", certificate]), check=True)
        with with_trap(cluster, programs + "/../tests/libend_at_point.so"):
            cluster.wait_healthy()
            address, key = cluster.json("dev", "status")["nodes"][0]["http"], cluster.json("key", "create", "rw:/")["key"]
            connection = http.client.HTTPSConnection(address, context=ssl.create_default_context(cafile=certificate))
            connection.request("GET", "/webhdfs/v1/?op=GETDELEGATIONTOKEN&service=ha-swebhdfs:vortex", headers={"Authorization": "Bearer " + key})
            self.submit(cluster, "https", json.load(connection.getresponse())["Token"]["urlString"], "--driver-java-options",
                        "-Djavax.net.ssl.trustStore=" + trusted, HERE + "/spark_commit.py", cluster.file("trap"))

    def check_job(self, cluster):
        addresses = [node["http"] for node in cluster.json("dev", "status")["nodes"]]
        versioned = self.bucket + "-versions"
        self.s3.ask("PUT", "/" + versioned)
        self.s3.ask("PUT", "/" + versioned, {"versioning": ""}, body=ENABLED)
        key = cluster.json("key", "create", "rw:/" + self.bucket, "rw:/" + versioned)["key"]
        try:
            self.submit(cluster, "http", token_for(addresses[0], key, service="ha-webhdfs:vortex"), HERE + "/spark_job.py", self.bucket,
                        versioned, cluster.vortex_program, os.environ.get("SPARK_ROWS", "200000"))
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
