"""Whoever hands out keys: STS, SSO's portal, the services of a container and of a machine, Entra ID and Google's OAuth.

A key id or a token begins with the name of the way in which it was got, such as `web-` or `instance-`.
"""

import time
import uuid
from typing import Any

from .s3 import secret_of
from .server import Answer, Mock, RefusalError, Request, as_json, as_xml, xml

# What a client has to show: the content of a token file, of SSO's cache, or a refresh token.
PROOF = "proof-of-identity"
REGION = "ap-south-1"


def expect(is_given: object) -> None:
    if not is_given:
        raise RefusalError(403, "AccessDenied")


class Identities(Mock):
    lifetime_seconds = 3600

    def keys(self, way: str) -> dict[str, Any]:
        key_id = f"{way}-{uuid.uuid4().hex[:8]}"
        end = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + self.lifetime_seconds))
        return {"AccessKeyId": key_id, "SecretAccessKey": secret_of(key_id), "SessionToken": "t", "Expiration": end}

    def token(self, way: str) -> Answer:
        end = str(int(time.time()) + self.lifetime_seconds)
        return as_json({"access_token": f"{way}-token", "expires_in": self.lifetime_seconds, "expires_on": end})

    def refused(self, refusal: RefusalError) -> Answer:
        return as_xml(xml("ErrorResponse", xml("Error", Code=refusal.code, Message=refusal.code)), refusal.status)

    def carry_out(self, request: Request) -> Answer:
        if request.path.startswith("/latest/"):
            return self.of_instance(request)
        if request.path == "/container":
            expect(request.headers["Authorization"] == PROOF)
            return as_json(self.keys("container") | {"Token": "t"})
        if request.path == "/federation/credentials":
            expect(request.headers["x-amz-sso_bearer_token"] == PROOF)
            keys = {name[0].lower() + name[1:]: value for name, value in self.keys("sso").items()}
            return as_json({"roleCredentials": keys | {"expiration": int(time.time() + self.lifetime_seconds) * 1000}})
        if request.path == "/metadata/identity/oauth2/token":
            expect(request.headers["Metadata"] == "true")
            return self.token(f"managed-{request.query.get('client_id', 'system')}")
        if request.path.endswith("/oauth2/v2.0/token"):
            expect(PROOF in (request.form.get("client_assertion"), request.form.get("client_secret")))
            way = "workload" if "client_assertion" in request.form else "secret"
            return self.token(f"{way}-{request.form['client_id']}")
        if request.path.startswith("/computeMetadata/"):
            expect(request.headers["Metadata-Flavor"] == "Google")
            return self.token("machine")
        return self.of_sts(request)

    def of_instance(self, request: Request) -> Answer:
        """Version 2 alone, as new machines have it."""
        if request.method == "PUT":
            return Answer(body=b"session", headers={"x-aws-ec2-metadata-token-ttl-seconds": "21600"})
        if request.headers["x-aws-ec2-metadata-token"] != "session":
            raise RefusalError(401, "Unauthorized")
        if request.path.endswith("/security-credentials/role"):
            return as_json(self.keys("instance") | {"Code": "Success", "Token": "t"})
        return Answer(body=REGION.encode() if request.path.endswith("/region") else b"role")

    def of_sts(self, request: Request) -> Answer:
        form = request.form | request.query
        action = form["Action"]
        if action == "AssumeRoleWithWebIdentity":
            expect(form["WebIdentityToken"] == PROOF)
            result = xml("Credentials", **self.keys("web"))
        elif action == "AssumeRole":
            expect(request.is_signed_with(secret_of(request.signer)))
            result = xml("Credentials", **self.keys(f"{form['RoleArn'].rpartition('/')[2]}-by-{request.signer}"))
        else:
            result = f"<Arn>arn:aws:iam::123456789012:user/{request.signer}</Arn>"
        return as_xml(xml(f"{action}Response", xml(f"{action}Result", result)))
