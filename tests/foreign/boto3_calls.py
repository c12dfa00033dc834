"""Run by aws_commands.py with a Python that has boto3.

usage: boto3_calls.py FUNCTION '[URL, BUCKET, KEY]'
"""

import io
import json
import os
import sys

import boto3
import boto3.s3.transfer
import botocore.exceptions
import botocore.httpchecksum
import urllib3

URL, BUCKET, KEY = json.loads(sys.argv[2])
S3 = boto3.client("s3", endpoint_url=URL)
OBJECT = {"Bucket": BUCKET, "Key": KEY}
PART = 5 << 20
IN_PARTS = boto3.s3.transfer.TransferConfig(multipart_threshold=PART, multipart_chunksize=PART)
LARGE = os.urandom(PART + 17)


def refused(call, **arguments):
    try:
        call(**arguments)
    except botocore.exceptions.ClientError as error:
        return error.response["Error"]["Code"]
    return None


def content(**arguments):
    return S3.get_object(**{**OBJECT, **arguments})["Body"].read()


def objects():
    etag = S3.put_object(**OBJECT, Body=b"one", Metadata={"a": "b c"}, Tagging="d=e+f", IfNoneMatch="*")["ETag"]
    assert refused(S3.put_object, **OBJECT, IfNoneMatch="*") == "PreconditionFailed"
    assert S3.head_object(**OBJECT)["Metadata"] == {"a": "b c"}
    assert S3.get_object_tagging(**OBJECT)["TagSet"] == [{"Key": "d", "Value": "e f"}]
    S3.put_object_tagging(**OBJECT, Tagging={"TagSet": [{"Key": "g", "Value": "h"}]})
    S3.delete_object_tagging(**OBJECT)
    assert content(Range="bytes=1-", IfMatch=etag) == b"ne"
    for operation in ("list_objects", "list_objects_v2"):
        pages = S3.get_paginator(operation).paginate(Bucket=BUCKET, PaginationConfig={"PageSize": 1})
        keys = list(pages.search("Contents[].Key"))
        assert len(set(keys)) == len(keys) == 4 and KEY in keys, keys
    web = urllib3.PoolManager()
    assert web.request("PUT", S3.generate_presigned_url("put_object", OBJECT), body=b"two").status == 200
    assert web.request("GET", S3.generate_presigned_url("get_object", OBJECT)).data == b"two"
    form = S3.generate_presigned_post(BUCKET, "form " + KEY)
    assert web.request("POST", form["url"], fields={**form["fields"], "file": ("file", b"one\ntwo\n")}).status == 204
    S3.upload_fileobj(io.BytesIO(LARGE), BUCKET, KEY, Config=IN_PARTS)
    S3.copy(OBJECT, BUCKET, "copy", Config=IN_PARTS)
    assert content(Key="copy") == LARGE and content(Key="copy", PartNumber=2) == LARGE[PART:]
    upload = {**OBJECT, "UploadId": S3.create_multipart_upload(**OBJECT)["UploadId"]}
    S3.upload_part(**upload, PartNumber=3, Body=b"part")
    assert [part["Size"] for part in S3.list_parts(**upload)["Parts"]] == [4]
    assert [one["Key"] for one in S3.list_multipart_uploads(Bucket=BUCKET)["Uploads"]] == [KEY]
    S3.abort_multipart_upload(**upload)
    assert refused(S3.delete_object, **OBJECT, IfMatch=etag) == "PreconditionFailed"
    assert S3.delete_objects(Bucket=BUCKET, Delete={"Objects": [{"Key": KEY}]})["Deleted"] == [{"Key": KEY}]


def checksums():
    """With each algorithm that boto3 can compute: a checksum is verified and returned, or refused."""
    for algorithm in map(str.upper, botocore.httpchecksum._SUPPORTED_CHECKSUM_ALGORITHMS):
        if algorithm.startswith("XXHASH"):
            assert refused(S3.put_object, **OBJECT, Body=b"one", ChecksumAlgorithm=algorithm) == "InvalidRequest"
            continue
        field = "Checksum" + algorithm
        value = S3.put_object(**OBJECT, Body=b"one", ChecksumAlgorithm=algorithm)[field]
        assert refused(S3.put_object, **OBJECT, Body=b"two", **{field: value}) == "BadDigest"
        assert S3.copy_object(Bucket=BUCKET, Key="copy", CopySource=OBJECT)["CopyObjectResult"].get(field) == value
        copied = S3.copy_object(Bucket=BUCKET, Key="other", CopySource={**OBJECT, "Key": KEY.replace("+", " ")}, ChecksumAlgorithm=algorithm)
        assert copied["CopyObjectResult"].get(field) == S3.put_object(**OBJECT, Body=b"decoy", ChecksumAlgorithm=algorithm)[field]
        S3.upload_fileobj(io.BytesIO(LARGE), BUCKET, KEY, {"ChecksumAlgorithm": algorithm}, Config=IN_PARTS)
        assert content(ChecksumMode="ENABLED") == LARGE
        attributes = S3.get_object_attributes(**OBJECT, ObjectAttributes=["Checksum", "ObjectParts"])
        assert field in attributes["Checksum"] and attributes["ObjectParts"]["TotalPartsCount"] == 2, attributes


def buckets():
    bucket = {"Bucket": BUCKET}
    S3.head_bucket(**bucket)
    S3.get_bucket_location(**bucket)
    assert BUCKET in [one["Name"] for one in S3.list_buckets()["Buckets"]]
    statement = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{BUCKET}/*"}
    rule = {"ID": "a b", "Status": "Enabled", "Filter": {"Prefix": KEY}, "Expiration": {"Days": 30}}
    for setting, value, wanted in (
            ("tagging", {"Tagging": {"TagSet": [{"Key": "a", "Value": "b+c"}]}}, "b+c"),
            ("cors", {"CORSConfiguration": {"CORSRules": [{"AllowedOrigins": ["*"], "AllowedMethods": ["PUT"]}]}}, "PUT"),
            ("policy", {"Policy": json.dumps({"Statement": [statement]})}, "s3:GetObject"),
            ("lifecycle_configuration", {"LifecycleConfiguration": {"Rules": [rule]}}, KEY)):
        getattr(S3, "put_bucket_" + setting)(**bucket, **value)
        assert wanted in str(getattr(S3, "get_bucket_" + setting)(**bucket)), setting
        getattr(S3, "delete_bucket_" + setting.removesuffix("_configuration"))(**bucket)
        assert refused(getattr(S3, "get_bucket_" + setting), **bucket).startswith("NoSuch"), setting
    for acl, grants in (("public-read", 2), ("private", 1)):
        S3.put_bucket_acl(**bucket, ACL=acl)
        assert len(S3.get_bucket_acl(**bucket)["Grants"]) == grants
    S3.put_bucket_versioning(**bucket, VersioningConfiguration={"Status": "Enabled"})
    first = S3.put_object(**OBJECT, Body=b"one")["VersionId"]
    S3.delete_object(**OBJECT)
    listed = S3.list_object_versions(**bucket, Prefix=KEY)
    assert [one["Key"] for one in listed["Versions"] + listed["DeleteMarkers"]] == [KEY, KEY]
    S3.copy_object(**OBJECT, CopySource={**OBJECT, "VersionId": first})
    assert content() == content(VersionId=first) == b"one"
    boto3.resource("s3", endpoint_url=URL).Bucket(BUCKET).object_versions.delete()
    assert "Versions" not in S3.list_object_versions(**bucket)


if __name__ == "__main__":
    globals()[sys.argv[1]]()
