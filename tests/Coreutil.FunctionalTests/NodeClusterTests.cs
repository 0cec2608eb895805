using System.Globalization;
using System.Text.RegularExpressions;

namespace Coreutil.FunctionalTests;

/// <summary>
/// Extends one machine to three like a user: with an invitation and its printed command. Then it loses machines. In this test all three run on one host.
/// </summary>
public sealed class NodeClusterTests : IDisposable
{
    private const string Unit = "[Service]\nExecStart=/bin/sleep 10000\n\n[X-Fleet]\nConflicts=spread@*.service\n";
    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(90);
    private readonly TemporaryDirectory _directory = new();
    private readonly Dictionary<string, int> _ports = new(StringComparer.Ordinal) { ["a"] = FreePorts.NextRow(4), ["b"] = FreePorts.NextRow(4), ["c"] = FreePorts.NextRow(4) };

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task After_a_crash_of_any_of_three_machines_all_services_run()
    {
        var nodes = new Dictionary<string, Daemon>(StringComparer.Ordinal);
        try
        {
            nodes["a"] = await StartAsync("a");
            var (token, join) = await InviteAsync("a");
            nodes["b"] = await StartAsync("b", token, join);
            var reused = await Published.RunAsync(Published.Binary, ["node", .. Options("c"), .. join], environment: token);
            Assert.Equal(1, reused.ExitCode);
            Assert.Contains("another machine has used this token", reused.Error, StringComparison.Ordinal);
            (token, join) = await InviteAsync("b");
            nodes["c"] = await StartAsync("c", token, join);

            // The nodes share their address, and each one still finds its own member.
            const string HealthyWithMachine = """machine":\s*"\w+",\s*"state":\s*"healthy""";
            await nodes["a"].UntilAsync(
                async () => Regex.Count((await FleetctlAsync("a", "status", "-o", "json")).Output, HealthyWithMachine) == 3,
                _patience,
                "not every member is healthy and has a machine");

            await File.WriteAllTextAsync(_directory["spread@.service"], Unit);
            await FleetctlAsync("a", "start", _directory["spread@1.service"], _directory["spread@2.service"], _directory["spread@3.service"]);
            foreach (string name in _ports.Keys)
            {
                string asked = name == "a" ? "b" : "a";
                await UntilAllRunAsync(nodes[asked], asked);
                Assert.Equal(137, await nodes[name].EndAsync("KILL"));
                await nodes[name].DisposeAsync();
                // The machine is already a member, so it needs no token and no address.
                nodes[name] = await StartAsync(name);
                await UntilAllRunAsync(nodes[name], name);
                // Other machines report the status of their units over TLS.
                Assert.Equal(0, (await FleetctlAsync(name, "status", "spread@1", "spread@2", "spread@3")).ExitCode);
            }
        }
        finally
        {
            foreach (var node in nodes.Values)
            {
                await node.DisposeAsync();
            }
        }
    }

    private Task UntilAllRunAsync(Daemon node, string name) => node.UntilAsync(
        async () => (await FleetctlAsync(name, "list-units", "--no-legend", "--fields=unit,active")).Output == "spread@1.service\tactive\nspread@2.service\tactive\nspread@3.service\tactive\n",
        _patience,
        "not all services run");

    private Task<Daemon> StartAsync(string name, Dictionary<string, string>? token = null, params string[] join) => Daemon.StartAsync(
        Published.Binary, ["node", .. Options(name), .. join], async () => (await FleetctlAsync(name, "list-machines", "--no-legend")).Output.Length > 0, token);

    private string[] Options(string name) =>
        ["--data-dir", _directory[name], "--name", name, "--port", _ports[name].ToString(CultureInfo.InvariantCulture), .. name == "a" ? ["--address", "127.0.0.1"] : (string[])[]];

    /// <summary>
    /// The environment and the options in the printed command for the new machine. Its directory is omitted, because the machines of this test share a disk.
    /// </summary>
    private async Task<(Dictionary<string, string> Token, string[] Join)> InviteAsync(string name)
    {
        var invited = await Published.RunAsync(Published.Binary, ["node", "invite", "--data-dir", _directory[name]]);
        Assert.True(invited.ExitCode == 0, invited.Error);
        string[] words = invited.Output.TrimEnd('\n').Split(' ');
        Assert.Equal(["coreutil", "node", "--data-dir", _directory[name], "--join"], words[1..^1]);
        return (new(StringComparer.Ordinal) { ["NODE_TOKEN"] = words[0]["NODE_TOKEN=".Length..] }, words[^2..]);
    }

    private Task<Outcome> FleetctlAsync(string name, params string[] arguments) => Published.RunAsync(
        Published.Link("fleetctl"), arguments, environment: new Dictionary<string, string> { ["FLEETCTL_ENDPOINT"] = $"unix://{_directory[name]}/fleet.sock" });
}
