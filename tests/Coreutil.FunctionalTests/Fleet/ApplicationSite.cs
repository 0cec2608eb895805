using System.Diagnostics;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Fleet;

/// <summary>A fleet whose machines have a key for secrets, and a shell in which fleetctl reaches it.</summary>
internal sealed class ApplicationSite : IAsyncDisposable
{
    /// <summary>Any file that is the same on all machines can be the key of a test.</summary>
    private const string KeyFile = "/etc/os-release";

    private readonly TemporaryDirectory _directory = new();
    private FleetCluster? _local;
    private SystemdFleet? _hosts;

    /// <param name="store">The store of machines with unitd. Null: hosts with systemd.</param>
    public static async Task<ApplicationSite> StartAsync(StoreKind? store)
    {
        if (store is null)
        {
            NspawnHost.SkipUnlessPossible();
        }

        Assert.SkipUnless(Environment.IsPrivilegedProcess, "only root can pass credentials to a unit");
        var site = new ApplicationSite();
        if (store is { } kind)
        {
            site._local = await FleetCluster.StartAsync(
                site._directory, kind, machines: 2, $"--secret-key-file={KeyFile}", $"--credentials-dir={site._directory["credentials"]}",
                "--agent-ttl=20s");
            return site;
        }

        string overlays = Directory.CreateTempSubdirectory("coreutil-fleet-").FullName;
        site._hosts = await SystemdFleet.StartAsync(overlays, $"secret_key_file={KeyFile}", "agent_ttl=\"20s\"");
        return site;
    }

    /// <summary>Runs a script that ends at its first failure, always in the same directory.</summary>
    public Task<Outcome> TryAsync(string script)
    {
        if (_hosts is not null)
        {
            return _hosts.RunAsync(0, $"set -e\ncd /root\n{script}");
        }

        var environment = new Dictionary<string, string>
        {
            ["PATH"] = $"{Published.Links}:{Environment.GetEnvironmentVariable("PATH")}",
            ["FLEETCTL_ENDPOINT"] = $"unix://{_local![0].Socket}",
        };
        return Published.RunAsync("/bin/sh", ["-ec", script], TimeSpan.FromMinutes(2), environment, _directory.Path);
    }

    public async Task<string> RunAsync(string script) => (await TryAsync(script)).Of(script);

    public Task WriteAsync(string name, string text) => RunAsync($"cat >{name} <<'END'\n{text}\nEND");

    /// <summary>Repeats a script until it succeeds, and returns its output.</summary>
    public async Task<string> UntilAsync(string script)
    {
        var waited = Stopwatch.StartNew();
        var outcome = await TryAsync(script);
        while (outcome.ExitCode != 0 && waited.Elapsed < TimeSpan.FromSeconds(90))
        {
            await Polling.PauseAsync(waited.Elapsed);
            outcome = await TryAsync(script);
        }

        return outcome.Of(script);
    }

    public async ValueTask DisposeAsync()
    {
        await (_local?.DisposeAsync() ?? ValueTask.CompletedTask);
        await (_hosts?.DisposeAsync() ?? ValueTask.CompletedTask);
        _directory.Dispose();
    }
}
