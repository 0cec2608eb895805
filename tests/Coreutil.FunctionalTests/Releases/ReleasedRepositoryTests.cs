using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Coreutil.FunctionalTests.Backups;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Releases;

/// <summary>Today's <c>coreutil setup</c> runs the cluster that <c>scripts/record-repository.sh</c> has recorded.</summary>
public sealed class ReleasedRepositoryTests
{
    private const string Worker = "11111111111111111111111111111111";

    public static TheoryData<string> Releases => ReleasedData.Since("0.5.0");

    [Theory]
    [MemberData(nameof(Releases))]
    public async Task A_cluster_keeps_its_copies_of_data_its_snapshots_its_alerts_and_its_protection(string release)
    {
        using var data = await ReleasedData.UnpackAsync(release);
        await using var host = await BootAsync(data);

        await host.TypeAsync($"""
            cp -R /mnt/root/. /
            systemd-run node /root/receiver.js
            ./coreutil setup
            systemd-run -p BindPaths=/srv/worker-lib:/var/lib ./coreutil node --data-dir /srv/{Worker} --address 127.0.0.1 --port 2383
            """);

        await host.UntilAsync("fleetctl exec moved grep -x 'after the move' /var/lib/moved/note");
        await host.UntilAsync("fleetctl exec restored grep -x 'in the snapshot' /var/lib/restored/note");
        await CompareAsync(data, "copies", host, "fleetctl data list -o json", "data", "machine", "state", "units");
        await CompareAsync(data, "alerts", host, "! fleetctl alerts -o json", "name", "subject", "since");
        await CompareSettingsAsync(data, host);
        await host.FailsAsync("fleetctl data use moved $(cat /etc/machine-id)", "superseded");
        await host.TypeAsync("echo lost >/var/lib/restored/note");
        const string Restore = "fleetctl data restore restored";
        await host.TypeAsync($"{Restore} {await FindChoiceAsync(data, host, Restore)}");
        await host.TypeAsync("fleetctl data backup restored");
        Assert.Equal("in the snapshot\n", await host.ShellAsync("cat /var/lib/restored/note"));
        Assert.Equal("set aside\nlost\n", await host.ShellAsync("cat /var/lib/.fleet-data/restored/old-*/note"));
    }

    [Theory]
    [MemberData(nameof(Releases))]
    public async Task The_repository_alone_brings_back_the_cluster_and_its_data(string release)
    {
        using var data = await ReleasedData.UnpackAsync(release);
        await using var host = await BootAsync(data);

        await host.TypeAsync("""
            cp -R /mnt/root/srv/repository /srv
            printf '%s\n' RESTIC_REPOSITORY=/srv/repository RESTIC_PASSWORD=password-of-cluster >cluster.env
            """);
        const string Restore = "./coreutil setup restore --address 127.0.0.1 --from cluster.env";
        await host.TypeAsync($"""
            {Restore} {await FindChoiceAsync(data, host, Restore)} | grep -F 'coreutil setup --ingress'
            ./coreutil setup --ingress
            """);

        await CompareSettingsAsync(data, host);
        await host.TypeAsync($"fleetctl forget-machine {Worker}");
        const string Lost = "fleetctl data restore --lost";
        string choice = await FindChoiceAsync(data, host, Lost, "moved.service");
        await host.TypeAsync(choice.Length == 0 ? Lost : $"fleetctl data restore moved {choice}");
        Assert.Equal("after the move\n", await host.ShellAsync("cat /var/lib/moved/note"));
    }

    /// <summary>
    /// The snapshots of 0.5.0 name no cluster, so a restore is refused there, and this returns the option that the refusal offers. For
    /// later releases it runs nothing, and returns no option.
    /// </summary>
    private static async Task<string> FindChoiceAsync(ReleasedData data, NspawnHost host, string restore, string unit = "")
    {
        if (data.Release != "0.5.0")
        {
            return "";
        }

        string refusal = await host.TypeAsync($"! {restore}");
        string offer = $"(?s){unit}( that)? name no cluster.*?(--snapshot [0-9a-f]{{8}})";
        Assert.Matches(offer, refusal);
        return Regex.Match(refusal, offer).Groups[2].Value;
    }

    /// <summary>The host has the ID of the recorded machine, and the record in /mnt.</summary>
    private static Task<NspawnHost> BootAsync(ReleasedData data)
    {
        NspawnHost.SkipUnlessPossible(NspawnHost.ShopRoot);
        string[] binds = [$"{Published.Binary}:/root/coreutil", $"{data["repository"]}:/mnt", BackupSite.ResticOf(1)];
        return NspawnHost.StartAsync(data["host"], PrepareAsync, runsDocker: true, root: NspawnHost.ShopRoot, binds: binds);

        Task PrepareAsync(string upper) => Published.ShellAsync($"""
            cp {data["repository/root/etc/machine-id"]} {upper}/etc
            mkdir -p {upper}/usr/bin
            ln -s /root/coreutil {upper}/usr/bin/fleetctl
            """);
    }

    private static async Task CompareSettingsAsync(ReleasedData data, NspawnHost host)
    {
        const string Visit = "curl -s --noproxy '*' -o /dev/null -w '%{http_code}' -H Host:private.test 127.0.0.1/status";
        await CompareAsync(data, "snapshots", host, "fleetctl data list --snapshots -o json", "unit", "snapshot", "made", "generation");
        await CompareTagsAsync(data, host);
        await host.UntilAsync($"{Visit} -u 'visitor:open sesame' | grep 200");
        Assert.Equal("401", await host.ShellAsync(Visit));
        await host.UntilAsync("nft list table inet coreutil >/run/table && grep -w 8081 /run/table && grep -F 192.0.2.7 /run/table");
        await host.FailsAsync("fleetctl secret rm pager", "the alerts use the secret");
        await host.FailsAsync("fleetctl secret rm cluster", "the backup of the cluster uses the secret");
    }

    /// <summary>The snapshots of 0.5.0 have no tags, so its record lacks this answer.</summary>
    private static async Task CompareTagsAsync(ReleasedData data, NspawnHost host)
    {
        if (data.Release == "0.5.0")
        {
            return;
        }

        var recorded = SnapshotsOf(File.ReadAllText(data["repository/answers/backups"]));
        var today = SnapshotsOf(await host.ShellAsync("curl -fsS --unix-socket /run/fleet.sock localhost/fleet/v1/x-data/backups"));
        Assert.NotEmpty(recorded);
        Assert.All(recorded, one => ReleasedJson.AssertKept($"snapshot {one.Key}", one.Value, today.GetValueOrDefault(one.Key)));

        static Dictionary<string, JsonNode?> SnapshotsOf(string json) =>
            JsonNode.Parse(json)!.AsArray().SelectMany(report => report!["snapshots"]!.AsArray()).ToDictionary(one => $"{one!["id"]}");
    }

    /// <summary>Each recorded row must still be there. The other fields depend on the present, and so do further rows.</summary>
    private static async Task CompareAsync(ReleasedData data, string answer, NspawnHost host, string command, params string[] fields)
    {
        var recorded = RowsOf(File.ReadAllText(data[$"repository/answers/{answer}"]));
        Assert.NotEmpty(recorded);
        Assert.Superset(recorded, RowsOf(await host.ShellAsync(command)));

        HashSet<string> RowsOf(string json) =>
            [.. JsonNode.Parse(json)!.AsArray().Select(row => string.Join(' ', fields.Select(field => row![field]!.ToJsonString())))];
    }
}
