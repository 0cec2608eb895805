using System.Globalization;
using System.Text.Json.Nodes;
using Coreutil.FunctionalTests.Backups;
using Coreutil.FunctionalTests.Documents;
using Coreutil.FunctionalTests.Failover;
using Coreutil.FunctionalTests.Faults;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Store;

/// <summary>A <see cref="FailoverSite"/> with the stack of the guide to moving in, and a visitor outside who logs each success.</summary>
internal sealed class StoreSite(FailoverSite site, string modules) : IAsyncDisposable
{
    public const string MoveIn = "docs/guides/move-in.md";
    public const string Maintenance = "docs/guides/maintenance.md";

    private const string Names = "trial.example.com store.example.com wiki.example.com kiosk.example.com";
    private const string Scripts = "/tests/Coreutil.FunctionalTests/Store";

    /// <summary>What the visitor does. "number" is a write to Redis on each member.</summary>
    public static string[] Ways { get; } = ["visit", "upload", "job", "number"];

    public FailoverSite Site => site;

    private NspawnHost Laptop => site.Network["laptop"];

    public static async Task<StoreSite> CreateAsync()
    {
        var packages = JsonNode.Parse(Page.Read("examples/store/app/package.json"))!["dependencies"]!.AsObject();
        var versions = packages.OrderBy(one => one.Key.StartsWith('@')).Select(one => $"{one.Key}@{one.Value}");
        string modules = await NpmPackages.InstallAsync([.. versions]);
        return new(new(await FaultyNetwork.StartAsync($"{CacheDirectory.Of("bookworm-store")}:{NspawnHost.Root}")), modules);
    }

    /// <summary>Forms the cluster, and gives the laptop the dump and the uploads of the old store, and what npm would bring.</summary>
    public async Task PrepareAsync()
    {
        await site.FormClusterAsync();
        foreach (var host in site.Network.Hosts)
        {
            File.Copy(PeerFiles.Command("node"), host.Inside("/usr/local/bin/node"));
            await host.ShellAsync($"""
                systemctl disable --now redis-server postgresql
                echo {FailoverSite.Address} {Names} >>/etc/hosts
                printf '[Manager]\nDefaultEnvironment=NODE_EXTRA_CA_CERTS=/etc/ssl/certs/ca-certificates.crt\n' >/etc/systemd/system.conf
                systemctl daemon-reload
                sync --file-system /etc
                """);
        }

        await site.Outside.ShellAsync("mkdir /store/store-uploads; systemctl restart bucket");
        await site.Bucket.AdmitAsync(Laptop);
        File.Copy(PeerFiles.Cached("rclone/bin/rclone"), Laptop.Inside("/usr/local/bin/rclone"));
        File.Copy($"{Published.Root}{Scripts}/old-store.js", Laptop.Inside("/home/ann/old-store.js"));
        await Published.ShellAsync(
            $"mkdir -p {Laptop.Inside("/home/ann/examples/store/app")}; cp -a {modules} {Laptop.Inside("/home/ann/examples/store/app/")}");
        await Laptop.ShellAsync("chown -R ann ~ann");
        await site.Laptop.TypeAsync("""
            rclone --quiet config create bucket s3 provider=Other endpoint=https://s3.example.com access_key_id=ann secret_access_key=s3cret
            export PATH=$PATH:$(echo /usr/lib/postgresql/*/bin) PGHOST=localhost PGPORT=5555 PGUSER=owner
            initdb -U owner old >/dev/null; pg_ctl -D old -l old.log -o '-k /tmp -F' start
            NODE_PATH=examples/store/app/node_modules VENDURE_DISABLE_TELEMETRY=true DATABASE_URL=postgres://owner@localhost:5555/postgres \
              node old-store.js | tail -n 3
            pg_dump -Fc postgres >store.dump; pg_ctl -D old stop
            """);
    }

    public async Task FollowAsync(string page, params string[] sections)
    {
        using var reader = new Reader(site.Network);
        await reader.FollowAsync(page, sections);
    }

    public async Task StartVisitorAsync()
    {
        File.Copy(site.First.Inside("/etc/ssl/certs/ca-certificates.crt"), site.Outside.Inside("/root/authorities.pem"));
        await site.Outside.ShellAsync($"""
            cd /root; touch {string.Join(' ', Ways)}
            systemd-run -u visitor -E NODE_EXTRA_CA_CERTS=/root/authorities.pem -p StandardError=append:/root/failures \
              /usr/local/bin/node {Scripts}/visitor.js
            """);
        await site.First.TypeAsync($"""
            cp {Scripts}/add-numbers .
            printf '%s\n' [Service] 'ExecStart=/usr/bin/python3 $FETCH_DIRECTORY/add-numbers' Restart=always [X-Fleet] Global=true \
              Fetch=./add-numbers Connect=redis-db:16380 CredentialEnvironment=REDIS_PASSWORD=redis-password >numbers.service
            fleetctl deploy numbers.service
            """);
        await SettleAsync();
    }

    /// <summary>Waits until the stack would survive the next loss. It only looks, and changes nothing.</summary>
    public async Task SettleAsync()
    {
        await site.First.TypeAsync("""
            until status=$(fleetctl status) && [[ $status = *'3 up, 0 lost'*'3 of 3 members healthy'* ]] &&
                [[ $status =~ ([0-9]+)\ wanted,\ ([0-9]+)\ running ]] && [ ${BASH_REMATCH[1]} = ${BASH_REMATCH[2]} ] &&
                [ $(grep -c 'serving$' <<<$status) = 3 ] && etcdctl get /patroni/pg/pg/sync | grep -q '"sync_standby":"db'; do
              [ $SECONDS -lt 300 ] || { echo "$status"; exit 1; }
              sleep 2
            done 2>/dev/null
            """);
        await AwaitEachWayAsync();
    }

    public async Task AwaitEachWayAsync()
    {
        long now = (long)FailoverSite.Now + 1;
        foreach (string way in Ways)
        {
            await site.Outside.UntilAsync($"[ $(tail -n 1 /root/{way} | cut -d. -f1) -ge {now} ] || ! tail -n 5 /root/failures");
        }
    }

    /// <summary>Returns the member with the primary of Redis.</summary>
    public async Task<int> FindRedisAsync()
    {
        var answers = await Task.WhenAll(site.Members.Select(number => site[number].RunAsync($"curl -sf 10.0.0.{number}:8010/primary")));
        return Assert.Single(site.Members.Where((_, index) => answers[index].ExitCode == 0));
    }

    /// <summary>Returns when each success of one way was acknowledged, with its ID.</summary>
    public (double Time, string Id)[] Read(string way) =>
    [
        .. from line in File.ReadAllLines(site.Outside.Inside($"/root/{way}"))
           let words = line.Split(' ')
           select (double.Parse(words[0], CultureInfo.InvariantCulture), words[1]),
    ];

    /// <summary>Returns the seconds from a moment to the last failed attempt of the visitor, or to the end of the longest pause.</summary>
    public double MeasureOutage(string way, double since)
    {
        double[] times = [since, .. Read(way).Select(one => one.Time).Where(time => time > since).Order()];
        var ends = times.Zip(times.Skip(1)).Where(pause => pause.Second - pause.First > 5).Select(pause => pause.Second);
        var failures =
            from line in File.ReadAllLines(site.Outside.Inside("/root/failures"))
            let words = line.Split(' ')
            where words.ElementAtOrDefault(1) == way
            select double.Parse(words[0], CultureInfo.InvariantCulture);
        return Math.Round(ends.Concat(failures).Append(since).Max() - since);
    }

    /// <summary>Returns the acknowledged writes of "visit" or "number" since a moment that their store lacks.</summary>
    public async Task<(double Time, string Id)[]> FindLostAsync(string way, double since)
    {
        var acknowledged = Array.FindAll(Read(way), one => one.Time > since);
        string stored = way == "visit"
            ? await site.SqlAsync("SELECT value FROM tag")
            : await site.First.ShellAsync("fleetctl exec --app redis db redis-cli -s /run/redis-db/socket smembers numbers </dev/null");
        Assert.NotEmpty(acknowledged);
        return [.. acknowledged.ExceptBy(stored.Split('\n'), one => one.Id)];
    }

    public ValueTask DisposeAsync() => site.DisposeAsync();
}
