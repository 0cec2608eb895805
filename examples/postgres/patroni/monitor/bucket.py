"""Turns restic's variables from the secret of the bucket into the options of pgBackRest."""
import re
from collections.abc import Mapping
from urllib.parse import urlsplit

# As in s3.eu-central-1.amazonaws.com or s3.us-west-004.backblazeb2.com.
REGION_IN_HOST = re.compile(r"s3[.-](?:dualstack\.)?([a-z]+(?:-[a-z]+)+-\d+)\.")
AWS_HOST = re.compile(r"s3([.-][a-z]+(-[a-z]+)+-\d+)?\.amazonaws\.com")

OPTIONAL = {"AWS_SESSION_TOKEN": "repo1-s3-token", "RESTIC_CACERT": "repo1-storage-ca-file"}


class UnfitBucket(Exception):
    pass


def read_options(variables: Mapping[str, str]) -> dict[str, str]:
    """The path is that of the archives of all applications."""
    repository = variables.get("RESTIC_REPOSITORY")
    if not repository:
        raise UnfitBucket("BACKUP names no secret with RESTIC_REPOSITORY")
    address = repository.removeprefix("s3:")
    if address == repository or address.startswith("http://"):
        raise UnfitBucket("pgBackRest needs S3 over HTTPS, so RESTIC_REPOSITORY must begin with s3:https://")
    for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "RESTIC_PASSWORD"):
        if not variables.get(name) or "\n" in variables[name]:
            raise UnfitBucket(f"the secret of the bucket needs {name}, on one line")
    try:
        url = urlsplit("https://" + address.removeprefix("https://").removeprefix("//"))
        host, port = url.hostname or "", url.port or 443
        name, *directories = [part for part in url.path.split("/") if part]
    except ValueError as failure:
        raise UnfitBucket("RESTIC_REPOSITORY needs the form s3:https://HOST/BUCKET") from failure

    in_host = REGION_IN_HOST.match(host)
    region = variables.get("AWS_DEFAULT_REGION") or (in_host[1] if in_host else None)

    # restic moves to the host of the region by itself, and pgBackRest does not.
    if region and AWS_HOST.fullmatch(host):
        host = f"s3.{region}.amazonaws.com"
    return {
        "repo1-type": "s3",
        "repo1-s3-endpoint": f"[{host}]" if ":" in host else host,
        "repo1-storage-port": str(port),
        "repo1-s3-uri-style": "path",
        "repo1-s3-region": region or "us-east-1",
        "repo1-s3-bucket": name,
        "repo1-s3-key": variables["AWS_ACCESS_KEY_ID"],
        "repo1-s3-key-secret": variables["AWS_SECRET_ACCESS_KEY"],
        "repo1-path": "/" + "/".join([*directories, "pgbackrest"]),
        "repo1-cipher-type": "aes-256-cbc",
        "repo1-cipher-pass": variables["RESTIC_PASSWORD"],
        **{option: variables[variable] for variable, option in OPTIONAL.items() if variables.get(variable)},
    }
