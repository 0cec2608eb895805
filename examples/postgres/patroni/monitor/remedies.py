"""The errors of pgBackRest that no waiting ends, each with what the user can do."""
import re

WRONG_PASSWORD = "CryptoError|FormatError"

# The first one that matches counts, and a bad certificate is a CryptoError too.
REMEDIES = {
    "is not valid for option 'repo1-s3-bucket'":
        "this pgBackRest refuses a bucket with dots in its name: create one without, and add PGBACKREST_REPO1_S3_BUCKET=NAME to the secret",
    "unable to verify certificate|unable to find hostname|unable to set user-defined CA":
        "the bucket's certificate is not trusted: check the host in RESTIC_REPOSITORY, or name its CA in RESTIC_CACERT",
    r"failed with 301|AuthorizationHeaderMalformed":
        "the bucket is in another region: add AWS_DEFAULT_REGION=REGION to the secret, or name the region's host in RESTIC_REPOSITORY",
    r"failed with 40[13]|InvalidAccessKeyId|InvalidToken|ExpiredToken":
        "the bucket refuses the login: check AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and their rights",
    r"failed with 404": "the bucket does not exist: create it, or correct RESTIC_REPOSITORY",
    r"ERROR: \[03[1-7]\]": "pgBackRest refuses an option: correct pgbackrest.conf, or the secret",
    WRONG_PASSWORD:
        "the password does not open the archive: if RESTIC_PASSWORD has changed, add the old one as PGBACKREST_REPO1_CIPHER_PASS",
    r"ERROR: \[0(26|55)\]": "the backup is damaged or has expired: choose a time that needs another one",
    "No space left on device": "the disk is full: make room",
}


def find_remedy(output: str) -> str | None:
    return next((remedy for pattern, remedy in REMEDIES.items() if re.search(pattern, output)), None)
