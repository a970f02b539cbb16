"""S3 with buckets in the path. It checks signatures, regions, checksums of deletions and a policy."""

import base64
import hashlib
import time
import uuid
from collections.abc import Callable
from dataclasses import dataclass, field
from urllib.parse import quote, unquote
from xml.etree import ElementTree

from .objects import Stored, page
from .server import Answer, Mock, RefusalError, Request, as_xml, xml

# It gets the action, the key or the listed prefix, and the request.
Policy = Callable[[str, str, Request], bool]


def secret_of(key_id: str) -> str:
    return f"secret-of-{key_id}"


@dataclass
class Bucket:
    name: str
    objects: dict[str, Stored] = field(default_factory=dict)
    region: str = "us-east-1"
    allows: Policy = lambda _action, _key, request: bool(request.signer)
    honours_conditions: bool = True
    # Of listings.
    ignored_parameters: set[str] = field(default_factory=set)

    def __str__(self) -> str:
        return f"s3a://{self.name}"

    def put(self, files: dict[str, str]) -> None:
        self.objects |= {key: Stored(text.encode()) for key, text in files.items()}

    def require(self, action: str, key: str, request: Request) -> None:
        if not self.allows(action, key, request):
            raise RefusalError(403, "AccessDenied")

    def get(self, key: str, request: Request) -> Stored:
        self.require("GetObject", key, request)
        if key not in self.objects:
            # Only those who may list are told that a key is missing.
            self.require("ListBucket", key, request)
            raise RefusalError(404, "NoSuchKey")
        return self.objects[key]

    def create(self, key: str, stored: Stored, request: Request) -> None:
        old = self.objects.get(key)
        is_taken = request.headers["If-None-Match"] == "*" and old is not None
        is_other = "If-Match" in request.headers and (old is None or old.etag != request.headers["If-Match"])
        if self.honours_conditions and (is_taken or is_other):
            raise RefusalError(412, "PreconditionFailed")
        self.objects[key] = stored


@dataclass
class Upload:
    headers: dict[str, str]
    parts: dict[int, bytes] = field(default_factory=dict)


def content_of(request: Request) -> bytes:
    """AWS's SDK for Java sends signed chunks."""
    if not request.headers.get("x-amz-content-sha256", "").startswith("STREAMING"):
        return request.body
    content = b""
    rest = request.body
    while size := int(rest.partition(b"\r\n")[0].partition(b";")[0], 16):
        rest = rest.partition(b"\r\n")[2]
        content += rest[:size]
        rest = rest[size + 2 :]
    return content


class S3(Mock):
    """Each key id is valid with the secret that `secret_of` gives, unless it is among the `expired`."""

    buckets: dict[str, Bucket]
    uploads: dict[str, Upload]
    expired: set[str]

    def server_activate(self) -> None:
        super().server_activate()
        self.buckets = {}
        self.uploads = {}
        self.expired = set()

    def new_bucket(self) -> Bucket:
        bucket = Bucket(f"b{uuid.uuid4().hex[:12]}")
        self.buckets[bucket.name] = bucket
        return bucket

    def carry_out(self, request: Request) -> Answer:
        name, _, key = request.path[1:].partition("/")
        if name not in self.buckets:
            raise RefusalError(404, "NoSuchBucket")
        bucket = self.buckets[name]
        if request.signer:
            self.check_signature(bucket, request)

        if key and ("uploads" in request.query or "uploadId" in request.query):
            return self.of_upload(bucket, key, request)
        if key:
            return self.of_object(bucket, key, request)
        if request.method == "POST":
            return delete_objects(bucket, request)
        if "uploads" in request.query:
            return as_xml(xml("ListMultipartUploadsResult", IsTruncated="false"))
        return list_objects(bucket, request)

    def check_signature(self, bucket: Bucket, request: Request) -> None:
        if request.scope[2] != bucket.region:
            raise RefusalError(301, "PermanentRedirect", {"x-amz-bucket-region": bucket.region})
        if not request.is_signed_with(secret_of(request.signer)):
            raise RefusalError(403, "SignatureDoesNotMatch")
        if request.signer in self.expired:
            raise RefusalError(400, "ExpiredToken")

    def source_of(self, request: Request) -> Stored | None:
        source = request.headers["x-amz-copy-source"] or request.headers["x-goog-copy-source"]
        if not source:
            return None
        name, _, key = unquote(source).removeprefix("/").partition("/")
        return self.buckets[name].get(key, request)

    def of_object(self, bucket: Bucket, key: str, request: Request) -> Answer:
        if request.method in ("GET", "HEAD"):
            return bucket.get(key, request).read(request)
        if request.method == "DELETE":
            bucket.require("DeleteObject", key, request)
            bucket.objects.pop(key, None)
            return Answer(204)

        bucket.require("PutObject", key, request)
        source = self.source_of(request)
        stored = Stored(source.content if source else content_of(request), headers_of(request))
        bucket.create(key, stored, request)
        if source:
            return as_xml(xml("CopyObjectResult", ETag=stored.etag, LastModified=timestamp(stored)))
        return Answer(headers={"ETag": stored.etag})

    def of_upload(self, bucket: Bucket, key: str, request: Request) -> Answer:
        if "uploads" in request.query:
            bucket.require("PutObject", key, request)
            upload_id = uuid.uuid4().hex
            self.uploads[upload_id] = Upload(headers_of(request))
            return as_xml(xml("InitiateMultipartUploadResult", Bucket=bucket.name, Key=key, UploadId=upload_id))

        upload_id = request.query["uploadId"]
        if upload_id not in self.uploads:
            raise RefusalError(404, "NoSuchUpload")
        upload = self.uploads[upload_id]
        if request.method == "PUT":
            part = Stored(content_of(request))
            upload.parts[int(request.query["partNumber"])] = part.content
            return Answer(headers={"ETag": part.etag})
        if request.method == "DELETE":
            bucket.require("AbortMultipartUpload", key, request)
            del self.uploads[upload_id]
            return Answer(204)

        stored = Stored(b"".join(part for _, part in sorted(upload.parts.items())), upload.headers)
        bucket.create(key, stored, request)
        del self.uploads[upload_id]
        return as_xml(xml("CompleteMultipartUploadResult", Bucket=bucket.name, Key=key, ETag=stored.etag))


def headers_of(request: Request) -> dict[str, str]:
    return {name.lower(): value for name, value in request.headers.items()}


def timestamp(stored: Stored) -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%S.000Z", time.gmtime(stored.modified))


def list_objects(bucket: Bucket, request: Request) -> Answer:
    query = {name: value for name, value in request.query.items() if name not in bucket.ignored_parameters}
    prefix = query.get("prefix", "")
    bucket.require("ListBucket", prefix, request)

    after = bytes.fromhex(query.get("continuation-token", "")).decode() or query.get("start-after", "")
    size = min(1000, int(query.get("max-keys", 1000)))
    names, has_more = page(list(bucket.objects), prefix, query.get("delimiter", ""), query.get("marker", after), size)

    def entry(name: str) -> str:
        shown = quote(name) if "encoding-type" in query else name
        if names[name]:
            return xml("CommonPrefixes", Prefix=shown)
        stored = bucket.objects[name]
        return xml("Contents", Key=shown, LastModified=timestamp(stored), ETag=stored.etag, Size=len(stored.content))

    last = max(names) if has_more else None
    position = {"NextContinuationToken": last and last.encode().hex()} if "list-type" in query else {"NextMarker": last}
    fields = {"IsTruncated": str(has_more).lower(), "KeyCount": len(names), "EncodingType": query.get("encoding-type")}
    return as_xml(
        xml("ListBucketResult", *(entry(name) for name in sorted(names, key=names.__getitem__)), **fields, **position)
    )


def delete_objects(bucket: Bucket, request: Request) -> Answer:
    digest = base64.b64encode(hashlib.md5(request.body).digest()).decode()
    has_checksum = any(name.lower().startswith("x-amz-checksum-") for name in request.headers)
    if request.headers["Content-MD5"] != digest and not has_checksum:
        raise RefusalError(400, "MissingContentMD5")

    results = []
    for key in (element.text or "" for element in ElementTree.fromstring(request.body).findall(".//{*}Key")):
        if bucket.allows("DeleteObject", key, request):
            bucket.objects.pop(key, None)
            results.append(xml("Deleted", Key=key))
        else:
            results.append(xml("Error", Key=key, Code="AccessDenied", Message="Access Denied"))
    return as_xml(xml("DeleteResult", *results))
