using System.Text.Json.Nodes;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Releases;

/// <summary>
/// Today's <c>coreutil setup</c> runs the application that <c>scripts/record-application.sh</c> has recorded. The host has no network,
/// no CA, no image and no cache, so all that it serves comes from the record.
/// </summary>
public sealed class ReleasedApplicationTests
{
    private const string Fleetctl = "/opt/bin/fleetctl";
    private const string ReadUploads = $"{Fleetctl} exec --app shop web@1 cat page more/single";

    public static TheoryData<string> Releases => ReleasedData.Since("0.4.0");

    [Theory]
    [MemberData(nameof(Releases))]
    public async Task A_machine_keeps_its_application_its_token_and_the_uploads_for_a_rollback(string release)
    {
        using var data = await ReleasedData.UnpackAsync(release);
        await using var host = await BootAsync(data);

        await host.ShellAsync("cp -R /mnt/root/. / && /root/coreutil setup");

        await CompareApplicationAsync(data, host);
        await CompareAsync(data, "tokens", host, "/root/coreutil setup token list -o json");
        await host.ShellAsync($"{Fleetctl} rollback --wait 0s --app shop");
        Assert.Equal("first version\na single file\n", await host.ShellAsync(ReadUploads));
        await host.ShellAsync(
            "systemd-run -E $(cat /mnt/token) /root/coreutil node --data-dir /srv/w --address 127.0.0.1 --port 2383 --join 127.0.0.1:2381");
        await host.UntilAsync("/root/coreutil setup list | grep -E 'worker\\s+up'");
    }

    [Theory]
    [MemberData(nameof(Releases))]
    public async Task A_backup_brings_the_application_back_to_its_volume(string release)
    {
        using var data = await ReleasedData.UnpackAsync(release);
        await using var host = await BootAsync(data);

        await host.ShellAsync("/root/coreutil setup restore --address 127.0.0.1 /mnt/backups");
        await host.ShellAsync("/root/coreutil setup --ingress --acme-url https://127.0.0.1:14000/dir");

        // The records of data, which 0.4.0 lacks, name their disk. No backup has its ID, so a user must confirm the files.
        if (release != "0.4.0")
        {
            await host.UntilAsync($"{Fleetctl} why shop-box | grep 'on a former disk'");
            await host.ShellAsync($"{Fleetctl} data use --force shop-box 127.0.0.1");
        }

        await CompareApplicationAsync(data, host);
    }

    /// <summary>The host has the ID and the volume of the recorded machine, and the record in /mnt.</summary>
    private static Task<NspawnHost> BootAsync(ReleasedData data)
    {
        NspawnHost.SkipUnlessPossible(NspawnHost.ShopRoot);
        string[] binds = [$"{Published.Binary}:/root/coreutil", $"{data["application"]}:/mnt"];
        return NspawnHost.StartAsync(data["host"], PrepareAsync, runsDocker: true, root: NspawnHost.ShopRoot, binds: binds);

        Task PrepareAsync(string upper) => Published.ShellAsync($"""
            cd {data["application"]}
            cp root/etc/machine-id root/etc/hosts {upper}/etc
            cp -R volumes {data["host/docker"]}
            mkdir -p {upper}/etc/systemd/system/multi-user.target.wants
            ln -s /lib/systemd/system/docker.service {upper}/etc/systemd/system/multi-user.target.wants
            """);
    }

    private static async Task CompareApplicationAsync(ReleasedData data, NspawnHost host)
    {
        foreach (string name in (string[])["web.test", "box.test"])
        {
            await host.UntilAsync($"openssl s_client -connect {name}:443 | openssl x509 | diff - /mnt/answers/{name}");
            await host.UntilAsync($"curl -fsSk https://{name}/status");
        }

        foreach (string unit in (string[])["shop-web@1.service", "shop-box.service"])
        {
            await host.ShellAsync($"{Fleetctl} cat {unit} | diff - /mnt/answers/{unit}");
        }

        await host.UntilAsync("curl -fsS localhost:15000/status");
        Assert.Equal("second version\na single file\n", await host.UntilAsync(ReadUploads));
        Assert.Equal("from the image\n", await host.ShellAsync("docker cp systemd-shop-box:/note - | tar -xO"));
        Assert.Equal("from the volume\n", await host.ShellAsync("docker cp systemd-shop-box:/data/note - | tar -xO"));
        await CompareAsync(data, "secrets", host, $"{Fleetctl} secret list -o json");
        await CompareAsync(data, "history", host, $"{Fleetctl} history --app shop -o json");

        string status = await host.UntilAsync($"{Fleetctl} status | grep -E 'web.test.*\\s2\\s' >&2 && {Fleetctl} status -o json");
        ReleasedJson.AssertKept("routes", AnswerOf(data, "status")["routes"]!.AsArray(), JsonNode.Parse(status)!["routes"]);
    }

    private static async Task CompareAsync(ReleasedData data, string answer, NspawnHost host, string command) =>
        ReleasedJson.AssertKept(command, AnswerOf(data, answer), JsonNode.Parse(await host.ShellAsync(command)));

    private static JsonNode AnswerOf(ReleasedData data, string name) =>
        JsonNode.Parse(File.ReadAllText(data[$"application/answers/{name}"]))!;
}
