"""The keys of an application in etcd, through the v2 API of this machine's member."""
import base64
import json
import os
import urllib.error
import urllib.parse
import urllib.request
from http.client import HTTPException
from typing import Any

TIMEOUT_SECONDS = 5

# The secret of the bucket may name a proxy, which must not get these requests.
direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class EtcdError(Exception):
    pass


def login_header(prefix: str) -> dict[str, str]:
    """Returns the login in the variables PREFIX_USERNAME and PREFIX_PASSWORD."""
    login = f"{os.environ[prefix + '_USERNAME']}:{os.environ[prefix + '_PASSWORD']}"
    return {"Authorization": f"Basic {base64.b64encode(login.encode()).decode()}"}


class Keys:
    def __init__(self, app: str, headers: dict[str, str]) -> None:
        self._prefix = f"/patroni/{app}"
        self._headers = headers

    def get(self, key: str) -> str | None:
        node = self._request("GET", key, {})
        return None if node is None else str(node["value"])

    def get_current(self, key: str) -> str | None:
        """It needs a quorum."""
        node = self._request("GET", key, {"quorum": "true"})
        return None if node is None else str(node["value"])

    def get_tree(self, key: str) -> dict[str, str]:
        """Returns the values by their paths below the key. It needs a quorum, so they are current."""
        values = {}
        nodes = [self._request("GET", key, {"recursive": "true", "quorum": "true"}) or {}]
        while nodes:
            node = nodes.pop()
            nodes.extend(node.get("nodes", []))
            if "value" in node:
                values[node["key"].removeprefix(f"{self._prefix}/{key}/")] = node["value"]
        return values

    def put(self, key: str, value: str) -> None:
        """Writes only a change, so that an ordinary start also works while etcd cannot write."""
        if self.get(key) != value:
            self._request("PUT", key, {"value": value})

    def swap(self, key: str, old: str | None, new: str, ttl: int | None = None) -> bool:
        """Returns False if the key no longer has the old value."""
        condition = {"prevExist": "false"} if old is None else {"prevValue": old}
        lease = {} if ttl is None else {"ttl": str(ttl)}
        return self._request("PUT", key, {"value": new, **condition, **lease}) is not None

    def delete(self, key: str, old: str) -> None:
        self._request("DELETE", key, {"prevValue": old})

    def _request(self, method: str, key: str, fields: dict[str, str]) -> dict[str, Any] | None:
        """Returns None if the key is missing, or a condition does not hold."""
        url = f"http://{os.environ['PATRONI_ETCD_HOSTS']}/v2/keys{self._prefix}/{key}"
        form = urllib.parse.urlencode(fields)
        if method == "PUT":
            request = urllib.request.Request(url, form.encode(), self._headers, method=method)
        else:
            request = urllib.request.Request(f"{url}?{form}", None, self._headers, method=method)
        try:
            with direct.open(request, timeout=TIMEOUT_SECONDS) as response:
                return dict(json.load(response)["node"])
        except urllib.error.HTTPError as answer:
            if answer.code in (404, 412):
                return None
            raise EtcdError(f"etcd answers for {self._prefix}/{key} with status {answer.code}") from answer
        except (OSError, HTTPException) as failure:
            raise EtcdError(f"etcd does not answer for {self._prefix}/{key}: {failure}") from failure
