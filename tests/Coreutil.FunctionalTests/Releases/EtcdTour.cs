using System.Text.RegularExpressions;

namespace Coreutil.FunctionalTests.Releases;

/// <summary>Visits the client and peer ports of a leader with one follower, a proxy, and etcdctl.</summary>
internal static partial class EtcdTour
{
    private const string Etcdctl = "--endpoint {etcd} --no-sync --timeout 60s --total-timeout 60s";

    public static async Task RunAsync(Tour tour)
    {
        tour.Reserve("etcd", "etcd-peer", "follower", "follower-peer", "etcd-proxy", "absent", "moved", "added");
        await StartMemberAsync(tour, "etcd", "--initial-cluster etcd={etcd-peer}");
        await VisitKeysAsync(tour);
        await VisitKeyCommandsAsync(tour);
        await VisitMembersAsync(tour);
        await VisitStatusAsync(tour);
        await VisitProxyAsync(tour);
        await VisitUsersAsync(tour);
    }

    /// <summary>Starts a member on the ports NAME and NAME-peer. The long election timeout keeps the leader on a busy machine.</summary>
    public static async Task StartMemberAsync(Tour tour, string name, string options)
    {
        var (client, peer) = (tour[name], tour[$"{name}-peer"]);
        await tour.StartAsync(
            $"etcd --name {name} --data-dir {{dir}}/{name} --listen-client-urls {client} --advertise-client-urls {client} "
            + $"--listen-peer-urls {peer} --initial-advertise-peer-urls {peer} --election-timeout 20000 {options}");
        await tour.UntilAsync($"{client}/v2/members", $"\"name\":\"{name}\"");
    }

    private static async Task VisitKeysAsync(Tour tour)
    {
        await tour.AskAllAsync("etcd", """
            PUT /v2/keys/d/a value=1&ttl=900
            PUT /v2/keys/d/a value=2&ttl=900
            PUT /v2/keys/d/a?refresh=true ttl=900&prevExist=true
            PUT /v2/keys/d/a?prevValue=2 value=3&ttl=900
            PUT /v2/keys/d/e?dir=true ttl=900
            POST /v2/keys/d/e value=1&ttl=900
            HEAD /v2/keys/d/a
            GET /v2/keys
            GET /v2/keys/d/a?quorum=true
            GET /v2/keys/d?recursive=true&sorted=true
            GET /v2/keys/d/a?wait=true&waitIndex=1
            DELETE /v2/keys/d/e?recursive=true
            OPTIONS /v2/keys/d
            """);
        await tour.AskAsync("etcd", "GET /v2/keys/none", 404);
        await tour.AskAsync("etcd", "PUT /v2/keys/d/a?prevExist=false value=1", 412);
        await SmallTours.VisitDiscoveryAsync(tour, "etcd", "/discovery");
    }

    private static async Task VisitKeyCommandsAsync(Tour tour)
    {
        tour.Write("records", await tour.RunAsync("etcdctl dump /d", Etcdctl) ?? "");
        tour.Write("snapshot", """{"Root":{"Path":"/","Children":{"old":{"Path":"/old","Value":"1","Children":null}}}}""");
        foreach (string output in (string[])["etcdctl -o json", "etcdctl --strict -o json"])
        {
            await tour.RunAllAsync(Etcdctl, $$"""
                {{output}} mkdir --ttl 900 /c
                {{output}} updatedir --ttl 900 /c
                {{output}} setdir /c/d
                {{output}} mk --ttl 900 /c/a 1
                {{output}} set --ttl 900 /c/a 2
                {{output}} update --ttl 900 /c/a 3
                {{output}} get /c/a
                {{output}} ls --recursive /c
                {{output}} watch --after-index 1 /c/a
                {{output}} rm /c/a
                {{output}} rmdir /c/d
                {{output}} rm --recursive /c
                """);
        }

        await tour.RunAllAsync(Etcdctl, """
            etcdctl -o json load {dir}/records
            etcdctl -o json import --snap {dir}/snapshot
            etcdctl -o json backup --data-dir {dir}/etcd --backup-dir {dir}/backup
            """);
        var watch = await tour.StartAsync($"etcdctl {Etcdctl} exec-watch --after-index 1 /d/a -- env LAST=variable");
        await tour.UntilAsync(() => Task.FromResult(watch.Log.Contains("LAST=variable", StringComparison.Ordinal)), "exec-watch is idle");
        foreach (var variable in WatchVariable().Matches(watch.Log).AsEnumerable())
        {
            tour.Note($"variable etcdctl exec-watch {variable.Value}");
        }
    }

    private static async Task VisitMembersAsync(Tour tour)
    {
        tour["leader-id"] = Tour.Field(await tour.AskAsync("etcd", "GET /v2/members/leader"), "id");
        tour["follower-id"] = Tour.Field(await tour.AskAsync("etcd", """POST /v2/members {"peerURLs":["{follower-peer}"]}"""), "id");
        const string join = "--initial-cluster etcd={etcd-peer},follower={follower-peer} --initial-cluster-state existing";
        await StartMemberAsync(tour, "follower", join);
        await tour.UntilAsync("{etcd}/v2/members", "\"name\":\"follower\"");
        await tour.UntilAsync(
            async () => (await tour.AskAsync("etcd", "GET /v2/members/voters"))?.Contains("follower", StringComparison.Ordinal) ?? true,
            "the follower gets no vote");

        tour["absent-id"] = Tour.Field(await tour.AskAsync("etcd", """POST /v2/members {"peerURLs":["{absent}"]}"""), "id");
        await tour.AskAllAsync("etcd", """
            PUT /v2/members/{absent-id} {"peerURLs":["{moved}"]}
            DELETE /v2/members/{absent-id}
            GET /v2/members
            PUT /v2/members/leader/{leader-id}
            """);
        await tour.AskAsync("etcd", "DELETE /v2/members/1", 404);

        string? added = await tour.RunAsync("etcdctl -o json member add added {added}", Etcdctl);
        tour["absent-id"] = Regex.Match(added ?? "", "[0-9a-f]{12,16}").Value;
        await tour.RunAllAsync(Etcdctl, """
            etcdctl -o json member update {absent-id} {moved}
            etcdctl -o json member remove {absent-id}
            etcdctl -o json member move-leader {leader-id}
            etcdctl -o json member list
            etcdctl -o json cluster-health
            """);

        // The leader shows a removed member for a moment, and a record must not promise its fields.
        await tour.UntilAsync(async () => added is null || !await ShowsRemovedAsync(), "the leader still shows a removed member");

        async Task<bool> ShowsRemovedAsync() =>
            (await tour.Http.GetStringAsync($"{tour["etcd"]}/debug/vars")).Contains(tour["absent-id"], StringComparison.Ordinal);
    }

    private static async Task VisitStatusAsync(Tour tour)
    {
        await tour.AskAllAsync("etcd", """
            GET /version
            GET /health
            GET /readyz
            GET /livez
            GET /livez/serializable_read
            GET /readyz/linearizable_read
            GET /health?serializable=true
            GET /metrics
            GET /debug/vars
            GET /v2/leader
            GET /v2/machines
            HEAD /v2/machines
            GET /v2/backup
            GET /v2/stats/formats
            GET /v2/apis/v3
            PUT /v2/import
            GET /v2/stats/health
            GET /v2/stats/leader
            GET /v2/stats/store
            PUT /config/local/log {"Level":"INFO"}
            """);
        await VisitRatesAsync(tour, "etcd", "sendBandwidthRate");
        await VisitRatesAsync(tour, "follower", "recvBandwidthRate");
        await tour.AskAllAsync("etcd-peer", """
            GET /version
            GET /members
            GET /name
            GET /etcdURL
            GET /v2/admin/config
            PUT /v2/admin/config {"activeSize":9}
            GET /v2/admin/machines
            GET /v2/admin/machines/etcd
            """);
        await tour.AskAsync("etcd-peer", "DELETE /v2/admin/machines/none", 404);
        await tour.AskAsync("etcd-peer", "DELETE /remove/none", 404);
    }

    /// <summary>
    /// The statistics of a member have rates only shortly after a write. The rate of bytes can appear after that of packages, because an
    /// append without entries counts as a package of no bytes.
    /// </summary>
    private static Task VisitRatesAsync(Tour tour, string member, string rate) => tour.UntilAsync(
        async () =>
        {
            await tour.AskAsync("etcd", "PUT /v2/keys/d/a value=1");
            return Tour.Field(await tour.AskAsync(member, "GET /v2/stats/self"), rate) != "none";
        },
        $"{member} shows no {rate}");

    private static async Task VisitProxyAsync(Tour tour)
    {
        await tour.StartAsync("etcd --proxy on --data-dir {dir}/p --listen-client-urls {etcd-proxy} --initial-cluster etcd={etcd-peer}");
        await tour.UntilAsync("{etcd-proxy}/v2/keys");
        await tour.AskAllAsync("etcd-proxy", """
            PUT /v2/keys/p value=1
            GET /v2/keys/p?quorum=true
            DELETE /v2/keys/p
            GET /v2/config/local/proxy
            GET /metrics
            """);
    }

    /// <summary>Runs last, because it turns the authentication on and off.</summary>
    private static async Task VisitUsersAsync(Tour tour)
    {
        await tour.AskAllAsync("etcd", """
            PUT /v2/auth/roles/r {"role":"r","permissions":{"kv":{"read":["/r"],"write":["/r"]}}}
            PUT /v2/auth/users/root {"user":"root","password":"secret","roles":["r"]}
            PUT /v2/auth/users/u {"user":"u","password":"secret","roles":["r"]}
            GET /v2/auth/roles
            GET /v2/auth/roles/r
            GET /v2/auth/users
            GET /v2/auth/users/u
            GET /v2/auth/enable
            DELETE /v2/auth/users/u
            DELETE /v2/auth/roles/r
            """);
        await tour.RunAllAsync(Etcdctl, """
            etcdctl -o json role add c
            etcdctl -o json role grant c --path /c --readwrite
            etcdctl -o json role revoke c --path /c --write
            etcdctl -o json role get c
            etcdctl -o json role list
            etcdctl -o json user add c:secret
            ETCDCTL_NEW_PASSWORD=other etcdctl -o json user passwd c
            etcdctl -o json user grant c --roles c
            etcdctl -o json user get c
            etcdctl -o json user list
            etcdctl -o json user revoke c --roles c
            etcdctl -o json user remove c
            etcdctl -o json role remove c
            etcdctl -o json auth enable
            etcdctl -o json --username root:secret auth disable
            """);
        await tour.AskAsync("etcd", "PUT /v2/auth/enable");
        await tour.AskAsync("etcd", "DELETE /v2/auth/enable", 401);
    }

    [GeneratedRegex("ETCD_WATCH_[A-Z_]+")]
    private static partial Regex WatchVariable();
}
