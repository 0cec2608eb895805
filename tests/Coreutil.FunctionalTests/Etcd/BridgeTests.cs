namespace Coreutil.FunctionalTests.Etcd;

/// <summary>--listen-bridges in etcd(1). The host, its containers and its neighbour are namespaces that end with the script.</summary>
public sealed class BridgeTests
{
    private const string Script = """
        mount -t tmpfs -o mode=755 tmpfs /run
        ip link set lo up
        attach() {
            ip link add "$1" type bridge
            ip address add "$2.1/24" dev "$1"
            ip netns add "$3"
            ip link add "v-$3" type veth peer name eth0 netns "$3"
            ip link set "v-$3" master "$1" up
            ip link set "$1" up
            ip -n "$3" address add "$2.2/24" dev eth0
            ip -n "$3" link set eth0 up
            ip -n "$3" route add default via "$2.1"
        }
        ask() { ip netns exec "$1" curl --noproxy '*' -so /dev/null -w '%{http_code}' "${@:2}" || echo " exit $?"; }
        await() { until [ "$(ask "$1" "$2/version")" = 200 ]; do sleep 0.1; done; }
        etcd() { setpriv --bounding-set=-all "$0" "$@" >&2; }
        url=http://172.17.42.1:4001

        etcd --data-dir /run/m --listen-bridges 'docker0,br-*' --protected-keys /_coreos.com/fleet --root-socket /run/etcd/root.sock &
        until curl --noproxy '*' -so /dev/null http://127.0.0.1:4001/version; do sleep 0.1; done
        etcd --data-dir /run/p --listen-bridges podman0 --proxy on --listen-client-urls http://127.0.0.1:5001 \
            --initial-cluster default=http://localhost:2380 &
        attach docker0 172.17.42 first
        attach br-shop 172.18.0 named
        attach podman0 10.88.0 proxied
        attach lan 10.0.0 neighbour
        await first $url
        echo "key $(ask first -XPUT $url/v2/keys/a)"
        echo "fleet $(ask first -XPUT $url/v2/keys/_coreos.com/fleet/a)"
        echo "member $(ask first $url/v2/members -H 'Content-Type: application/json' -d '{"peerURLs":["http://127.0.0.1:1"]}')"
        echo "user $(ask first -XPUT $url/v2/auth/users/root -d '{"user":"root","password":"a"}')"
        echo "neighbour $(ask neighbour $url/version)"
        curl --noproxy '*' -so /dev/null $url/version
        await named $url
        await proxied http://10.88.0.1:4001
        echo "fleet by proxy $(ask proxied -XPUT http://10.88.0.1:4001/v2/keys/_coreos.com/fleet/a)"

        ip link delete docker0
        attach docker0 172.17.42 second
        await second $url
        """;

    [Fact]
    public async Task Only_containers_are_served_as_guests_also_on_a_bridge_that_comes_late_or_again()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "network namespaces need root");

        var outcome = await Published.RunAsync(
            "unshare", ["--net", "--pid", "--mount-proc", "--kill-child", "bash", "-ec", Script, Published.Link("etcd")]);

        Assert.Equal("key 201\nfleet 403\nmember 403\nuser 403\nneighbour 000 exit 7\nfleet by proxy 403\n", outcome.Of("the script"));
    }
}
