"""OpenTofu, with its state and the lock of that in a bucket."""

import json

from commands import AWKWARD, Commands
from http_test import expect


class TofuCommands(Commands):
    program = "tofu"

    def configure(self):
        checks = {f"skip_{name}": True for name in ("credentials_validation", "requesting_account_id", "metadata_api_check")}
        backend = {"bucket": self.bucket, "key": AWKWARD, "endpoints": {"s3": self.url}, "use_path_style": True, "use_lockfile": True,
                   "encrypt": True, **checks}
        # The resource is built in, so nothing is downloaded.
        self.settings("main.tf.json", json.dumps({"terraform": {"backend": {"s3": backend}},
                                                  "resource": {"terraform_data": {"moon": {"input": "full"}}}}))
        self.environment["TF_CLI_ARGS"] = "-no-color"
        self.command += ["-chdir=" + self.folder]

    def check_state(self, _):
        self.run("init")
        self.run("apply", "-auto-approve")
        expect(self.keys() == [AWKWARD], f"the state, without a lock: {self.keys()}")
        expect(self.ask("HEAD", AWKWARD).headers.get("x-amz-server-side-encryption") == "AES256", "the state has SSE-S3")
        self.expect_output("full", "state", "pull")
        self.ask("PUT", AWKWARD + ".tflock", body=b'{"ID": "other"}')
        self.expect_failure("Error acquiring the state lock", "plan")
        self.run("force-unlock", "-force", "other")
        self.run("workspace", "new", "second")
        self.run("apply", "-auto-approve")
        self.run("destroy", "-auto-approve")
        self.run("workspace", "select", "default")
        self.expect_output("second", "workspace", "list")
        self.run("workspace", "delete", "second")
        self.expect_output("No changes", "plan")
