using Coreutil.FunctionalTests.Inspection;

namespace Coreutil.FunctionalTests;

/// <summary>A node without options keeps a deployed program from the keys of others (docs/reference/security.md).</summary>
[LoopbackTest]
public sealed class DeployedKeysTests : IDisposable
{
    /// <summary>Prints one line for each request, and then waits. /etc/passwd lacks the users, so only its cgroup tells the unit.</summary>
    private const string Requests = """
        ask() { echo "$1 $(curl -s -w ' %{http_code}' "${@:2}" | tr -d '\n' | tail -c 300)"; }
        ask own -X PUT $1/v2/keys/locks/web/a -d value=1
        ask other -X PUT $1/v2/keys/config/a -d value=1
        ask announced -X PUT $1/v2/keys/services/db -d value=1
        ask fleet $1/v2/keys/_coreos.com/fleet/unit
        ask backup -o /dev/null $1/v2/backup
        ask range $1/v3/kv/range -d '{"key": "AA==", "range_end": "AA==", "count_only": true}'
        ask put $1/v3/kv/put -d '{"key": "L2E="}'
        exec sleep 1000
        """;

    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task A_deployed_program_writes_only_its_keys_and_a_unit_of_start_all_but_the_announced_ones()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "only root can run a unit as another user");
        Assert.SkipUnless(File.ReadAllText("/proc/self/mounts").Contains(" cgroup2 rw", StringComparison.Ordinal), "cgroup v2 is missing");
        int port = FreePorts.NextRow(4);
        string program = $"[Service]\nUser=54321\nExecStart=/bin/bash {_directory["requests"]} http://127.0.0.1:{port}\n";
        File.WriteAllText(_directory["requests"], Requests);
        File.WriteAllText(_directory["web.service"], $"{program}[X-Fleet]\nKeys=/locks/web\n");
        File.WriteAllText(_directory["sidekick.service"], program);
        File.WriteAllText(_directory["db.service"], "[Service]\nExecStart=sleep 1000\n[X-Fleet]\nAnnounce=/services/db\nAnnouncePort=1\n");
        var shell = new InspectionChecks(RunAsync);
        await shell.ShellAsync("chmod a+rX . requests");
        await using var node = await Daemon.StartAsync(
            Published.Binary,
            ["node", "--data-dir", _directory["node"], "--address", "127.0.0.1", "--port", $"{port}", "--enable-v3"],
            () => Task.FromResult(File.Exists(_directory["node/fleet.sock"])));
        try
        {
            await shell.UntilAsync("fleetctl start db.service");
            await shell.ShellAsync("fleetctl deploy web.service && fleetctl start sidekick.service");

            string deployed = await shell.UntilAsync("fleetctl logs web | grep ': put ' >/dev/null && fleetctl logs web");
            string started = await shell.UntilAsync("fleetctl logs sidekick | grep ': put ' >/dev/null && fleetctl logs sidekick");

            Assert.Equal("own 201, other 403, announced 403, fleet 403, backup 403, range 403, put 403", StatusesIn(deployed));
            Assert.Contains("add Keys=/config/a to its [X-Fleet]", deployed, StringComparison.Ordinal);
            Assert.Equal("own 200, other 201, announced 403, fleet 200, backup 200, range 200, put 200", StatusesIn(started));
        }
        finally
        {
            await node.EndAsync("TERM");
        }
    }

    private static string StatusesIn(string journal) => string.Join(
        ", ",
        from line in journal.Split('\n')
        where line.Contains(" bash[", StringComparison.Ordinal)
        let words = line.Split("]: ", 2)[1].Split(' ')
        select $"{words[0]} {words[^1]}");

    private Task<Outcome> RunAsync(string script)
    {
        var environment = new Dictionary<string, string>
        {
            ["FLEETCTL_ENDPOINT"] = $"unix://{_directory["node/fleet.sock"]}",
            ["PATH"] = $"{Published.Links}:{Environment.GetEnvironmentVariable("PATH")}",
        };
        return Published.RunAsync("bash", ["-c", script], TimeSpan.FromMinutes(2), environment, _directory.Path);
    }
}
