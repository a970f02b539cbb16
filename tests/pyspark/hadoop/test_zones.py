"""Spark and Firesteel take turns in an encryption zone. The KMS is a mock, whose wrapped keys are the keys backwards."""

import base64
import json
import os
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
import servers
from engines import firesteel, real_spark

pytestmark = pytest.mark.long


def encoded(material):
    return base64.urlsafe_b64encode(material).decode().rstrip("=")


class Kms(BaseHTTPRequestHandler):
    def serve(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if self.command == "POST":
            wrapped = base64.urlsafe_b64decode(json.loads(body)["material"] + "==")
            answer = {"name": "team", "versionName": "EK", "material": encoded(wrapped[::-1])}
        elif "eek_op=generate" in self.path:
            key = {"name": "team", "versionName": "EEK", "material": encoded(os.urandom(16))}
            answer = [{"versionName": "team@0", "iv": encoded(os.urandom(16)), "encryptedKeyVersion": key}]
        else:
            answer = {"name": "team", "cipher": "AES/CTR/NoPadding", "length": 128, "created": 2**40, "versions": 1}

        content = json.dumps(answer).encode()
        self.send_response_only(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_POST = do_OPTIONS = serve


def test_both_read_what_the_other_has_encrypted(tmp_path):
    kms = ThreadingHTTPServer(("127.0.0.1", 0), Kms)
    threading.Thread(target=kms.serve_forever, daemon=True).start()
    provider = {"hadoop.security.key.provider.path": f"kms://http@127.0.0.1:{kms.server_port}/kms"}

    with servers.hdfs(tmp_path, settings=provider) as hdfs:
        conf = tmp_path / "conf"
        servers.write_settings(conf / "core-site.xml", {"fs.defaultFS": hdfs.url, "dfs.replication": 1, **provider})
        for command in ["fs.FsShell -mkdir /zone", "hdfs.tools.CryptoAdmin -createZone -keyName team -path /zone"]:
            with servers.java(conf, servers.HDFS_JARS, *f"org.apache.hadoop.{command}".split()) as tool:
                assert tool.process.wait() == 0, tool.log_tail()

        # Spark would log into its answers.
        (conf / "log4j2.properties").unlink()
        env = {"HADOOP_CONF_DIR": str(conf)}
        with firesteel(tmp_path, env) as ours, real_spark(tmp_path, {}, env) as theirs:
            for writer, reader in [(theirs, ours), (ours, ours), (ours, theirs)]:
                for kind in ["parquet", "json"]:
                    rows = "SELECT id, 'plain text' AS word FROM range(200000)"
                    writer(f"INSERT OVERWRITE DIRECTORY '/zone/{kind}' USING {kind} {rows}")
                    assert reader(f"SELECT count(word), sum(id) FROM {kind}.`/zone/{kind}`") == [[200000, 19999900000]]

        blocks = list(tmp_path.rglob("finalized/**/blk_*"))
        assert blocks
        assert not any(b"plain text" in block.read_bytes() for block in blocks)
