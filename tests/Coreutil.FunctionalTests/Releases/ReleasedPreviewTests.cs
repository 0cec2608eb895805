using System.Text.Json.Nodes;
using Coreutil.FunctionalTests.Backups;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Releases;

/// <summary>Today's <c>coreutil setup</c> runs the preview and the primary that <c>scripts/record-preview.sh</c> has recorded.</summary>
public sealed class ReleasedPreviewTests
{
    /// <summary>The copy of a directory has another time of birth, and fleet deletes only the one that it has noted.</summary>
    private const string CopyFiles = """
        cp -R /mnt/root/. /
        sed -Ei "s/[0-9]+\.[0-9]{9}\+/$(stat -c %.9W /var/lib/pr-1)+/" /var/lib/fleet/previews
        """;

    public static TheoryData<string> Releases => ReleasedData.Since("0.6.0");

    [Theory]
    [MemberData(nameof(Releases))]
    public async Task A_machine_keeps_its_primary_and_its_preview_whose_end_deletes_only_its_own_data(string release)
    {
        using var data = await ReleasedData.UnpackAsync(release);
        await using var host = await BootAsync(data);

        await host.TypeAsync($"{CopyFiles}\n./coreutil setup --ingress");

        await UntilServedAsync(host, "instance 2");
        await host.UntilAsync("fleetctl apps | grep -E 'pr-1\\s+running' && fleetctl status | grep standby");
        await CompareAsync(data, "apps", host, "fleetctl apps -o json");
        await CompareAsync(data, "history", host, "fleetctl history --app pr-1 -o json");
        await CompareCopiesAsync(data, host);
        await CompareAsync(data, "status", host, "fleetctl status -o json", part: "units");
        Assert.Equal("in its own volume\n", await host.UntilAsync("docker cp systemd-pr-1-box:/own/note - | tar -xO | grep ."));
        Assert.Equal("in the directory\n", await host.ShellAsync("cat /var/lib/pr-1/note"));

        await host.ShellAsync("echo 1 >/srv/primary");
        await UntilServedAsync(host, "instance 1");

        await host.TypeAsync("fleetctl destroy --app pr-1");
        await host.UntilAsync("[ ! -e /var/lib/pr-1 ] && [ $(docker volume ls -q) = pr-1-earlier ]");
        Assert.Equal("in the earlier volume\n", await host.ShellAsync("cat /var/lib/docker/volumes/pr-1-earlier/_data/note"));
    }

    [Theory]
    [MemberData(nameof(Releases))]
    public async Task A_backup_brings_the_primary_back_and_suspends_the_deadline(string release)
    {
        using var data = await ReleasedData.UnpackAsync(release);
        await using var host = await BootAsync(data);

        await host.TypeAsync("""
            cp /mnt/root/srv/primary /srv
            ./coreutil setup restore --address 127.0.0.1 /mnt/backups
            ./coreutil setup --ingress
            """);

        await UntilServedAsync(host, "instance 2");

        // The restored machine counts as one with a new disk, so a strict unit waits until a user confirms its files.
        await host.UntilAsync("fleetctl why pr-1-box | grep 'waits for its data'");
        await host.TypeAsync("fleetctl data use --force pr-1-box fixture");
        await host.UntilAsync("fleetctl apps | grep -E 'pr-1\\s+running.*suspended'");
    }

    /// <summary>The host has the ID, the name and the volumes of the recorded machine, and the record in /mnt.</summary>
    private static Task<NspawnHost> BootAsync(ReleasedData data)
    {
        NspawnHost.SkipUnlessPossible(NspawnHost.ShopRoot);
        string[] binds = [$"{Published.Binary}:/root/coreutil", $"{data["preview"]}:/mnt"];
        return NspawnHost.StartAsync(data["host"], PrepareAsync, runsDocker: true, root: NspawnHost.ShopRoot, binds: binds);

        Task PrepareAsync(string upper) => Published.ShellAsync($"""
            cd {data["preview"]}
            cp root/etc/machine-id {upper}/etc
            echo fixture >{upper}/etc/hostname
            cp -R volumes {data["host/docker"]}
            mkdir -p {upper}/usr/bin {upper}/etc/systemd/system/multi-user.target.wants
            ln -s /root/coreutil {upper}/usr/bin/fleetctl
            ln -s /lib/systemd/system/docker.service {upper}/etc/systemd/system/multi-user.target.wants
            """);
    }

    /// <summary>Several visits in a row would reach both instances if the standby got any.</summary>
    private static async Task UntilServedAsync(NspawnHost host, string answer)
    {
        foreach (string visit in (string[])["curl -fsS --noproxy '*' -H Host:db.test 127.0.0.1", "curl -fsS --noproxy '*' localhost:15000"])
        {
            await host.UntilAsync($"[ $(for visit in 1 2 3 4; do {visit}; done | grep -cx '{answer}') = 4 ]");
        }
    }

    /// <summary>The preview's service becomes strict at the upgrade, so its directory gains a record.</summary>
    private static async Task CompareCopiesAsync(ReleasedData data, NspawnHost host)
    {
        const string Command = "fleetctl data list -o json";
        var today = JsonNode.Parse(await host.ShellAsync(Command))!.AsArray();
        Assert.Equal(1, today.RemoveAll(copy => $"{copy!["data"]} {copy["state"]}" == "state:pr-1 current"));
        ReleasedJson.AssertKept(Command, JsonNode.Parse(File.ReadAllText(data["preview/answers/copies"])), today);
    }

    private static async Task CompareAsync(ReleasedData data, string answer, NspawnHost host, string command, string? part = null)
    {
        var recorded = JsonNode.Parse(File.ReadAllText(data[$"preview/answers/{answer}"]))!;
        var today = JsonNode.Parse(await host.ShellAsync(command))!;
        ReleasedJson.AssertKept(command, part is null ? recorded : recorded[part], part is null ? today : today[part]);
    }
}
