using Coreutil.FunctionalTests.Containers;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Backups;

/// <summary>Hosts with restic, and an S3 store on host 8 of their network.</summary>
internal static class BackupSite
{
    public const string SetVault = "fleetctl secret set vault /root/vault.env";

    /// <summary>The file of a counter with the state directory disk/db.</summary>
    public const string Log = "/var/lib/disk/db/log";

    /// <summary>Succeeds if that counter runs.</summary>
    public const string Counts = $"lines=$(wc -l <{Log}); sleep 0.5; [ $(wc -l <{Log}) -gt $lines ]";

    public const string WriteLogins = """
        for name in vault cluster; do
          printf '%s\n' RESTIC_REPOSITORY=s3:http://10.0.0.8:9000/backups RESTIC_PASSWORD=password-of-$name \
            AWS_ACCESS_KEY_ID=ann AWS_SECRET_ACCESS_KEY=s3cret >/root/$name.env
        done
        """;

    /// <summary>Appends the next number to the file that it gets, until its stop is over. So a lost write leaves a shorter file.</summary>
    private const string Counter = """
        trap 'echo last >>$1; exit' TERM
        echo first >>$1
        while :; do echo $((n += 1)) >>$1; $2 sleep 0.1; done
        """;

    public static void SkipUnlessSoaking() =>
        Assert.SkipWhen(Environment.GetEnvironmentVariable("COREUTIL_SOAK") is null, "./build.sh soak --target backups runs this test");

    public static async Task<NspawnHost> StartStoreAsync(HostNetwork network, params string[] binds)
    {
        var store = await network.BootAsync(8, binds: [$"{PeerFiles.Cached("rclone/bin/rclone")}:/usr/bin/rclone", .. binds]);
        await store.ShellAsync(
            "mkdir -p /store/backups; systemd-run -u store rclone serve s3 --addr 10.0.0.8:9000 --auth-key ann,s3cret /store");
        await store.UntilAsync("curl --noproxy '*' 10.0.0.8:9000");
        return store;
    }

    /// <summary>A host with an odd number has the restic of Debian 12, and the others that of Debian 13.</summary>
    public static string ResticOf(int number) =>
        PeerFiles.Cached($"restic-{(number % 2 == 1 ? "0.14" : "0.18")}/usr/bin/restic") + ":/usr/bin/restic";

    public static async Task<NspawnHost> BootAsync(HostNetwork network, int number, params string[] binds)
    {
        var host = await network.BootAsync(number, binds: [.. EngineSetup.FindBinds(), ResticOf(number), .. binds]);
        await File.WriteAllTextAsync(host.Inside("/image/count"), Counter);
        await host.ShellAsync($"coreutil --install /usr/bin\n{WriteLogins}");
        return host;
    }

    /// <summary>Returns a command that writes /root/NAME.service, which counts in the file "log" of its state directory.</summary>
    public static string WriteCounter(string name, string directory, string service = "", string demands = "") => $"""
        printf '%s\n' [Service] StateDirectory={directory} 'ExecStart=/bin/sh /image/count /var/lib/{directory}/log' {service} \
          [X-Fleet] Backup=vault {demands} >/root/{name}.service
        """;

    /// <summary>Runs commands that must all succeed, and returns both outputs.</summary>
    public static async Task<string> TypeAsync(this NspawnHost host, string commands)
    {
        string output = (await host.RunAsync($"set -e; cd /root; exec 2>&1\n{commands}", TimeSpan.FromMinutes(6))).Of(commands);
        TestContext.Current.TestOutputHelper!.WriteLine($"# {commands}\n{output}");
        return output;
    }

    public static async Task FailsAsync(this NspawnHost host, string command, string expected) =>
        Assert.Contains(expected, await host.TypeAsync($"! {command}"), StringComparison.Ordinal);

    /// <summary>The new copy of a counter must go on exactly where the old one has ended.</summary>
    public static async Task AssertContinuesAsync(NspawnHost source, string oldFile, NspawnHost target, string newFile)
    {
        string old = await source.ShellAsync($"cat {oldFile}");
        Assert.StartsWith($"{old}first\n", await target.ShellAsync($"cat {newFile}"), StringComparison.Ordinal);
    }
}
