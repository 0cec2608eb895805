using System.Globalization;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Coreutil.Tests.Shared.Users;

namespace Coreutil.FunctionalTests.Users;

/// <summary>
/// Three real nodes on the loopback of a network namespace. Each has its own /var/lib and its own processes, so it has its own data and
/// can lose its power. The first one has the ingress.
/// </summary>
internal sealed partial class NodeCluster : IUserCluster, IAsyncDisposable
{
    // $0 is the machine's directory. The cgroups are hidden, because a killed unitd would leave its groups on the host.
    private const string Boot = """
        mkdir -p "$0/lib"
        mount --bind "$0/lib" /var/lib
        for place in /run /var/cache /sys/fs/cgroup; do mount -t tmpfs -o mode=755 tmpfs $place; done
        cat /proc/sys/kernel/random/uuid >/run/boot
        mount --bind /run/boot /proc/sys/kernel/random/boot_id
        ln -s "$0/node/machine-id" /run/machine
        "$@" &
        wait $!
        """;

    private static readonly TimeSpan _startTimeout = TimeSpan.FromMinutes(3);
    private readonly TemporaryDirectory _directory = new();
    private readonly List<string> _ids = [];
    private readonly Dictionary<int, Daemon> _nodes = [];
    private readonly List<Daemon> _boots = [];
    private readonly StartLog _starts;
    private Daemon? _network;

    public NodeCluster() => _starts = new(Folder);

    public IReadOnlyList<string> Machines => _ids;

    public string Folder => _directory.Path;

    public string Store { get => field ?? $"{Folder}/vault"; init; }

    public string Programs => _starts.Programs;

    /// <summary>Each machine would need an engine of its own.</summary>
    public bool HasContainers => false;

    public string Log => string.Join("\n\n", _boots.Select(node => node.Log));

    private string InNetwork => $"--net=/proc/{_network!.ProcessId}/ns/net";

    public async Task StartAsync(bool hasWorkers)
    {
        string[] hold = ["--net", "sh", "-ec", "ip link set lo up; touch \"$0\"; exec cat", _directory["network"]];
        _network = await Daemon.StartAsync("unshare", hold, () => Task.FromResult(File.Exists(_directory["network"])));
        await StartNodeAsync(0, join: []);
        for (int number = 1; number < 3; number++)
        {
            string[] invite = [InNetwork, Published.Binary, "node", "invite", "--data-dir", DataOf(0)];
            var invited = await Published.RunAsync("nsenter", hasWorkers ? [.. invite, "--worker"] : invite);
            string[] words = invited.Of("invite").TrimEnd().Split(' ');
            await StartNodeAsync(number, [.. words[^2..], "--wait", "2m", "--token", words[0].Split('=', 2)[1]]);
        }

        _ids.AddRange(_nodes.Keys.Select(IdOf));
    }

    public async Task<(int Exit, string Output)> FleetctlAsync(string line, TimeSpan timeout)
    {
        string[] limit = ["timeout", "--foreground", "--preserve-status", "--signal=INT", $"{timeout.TotalSeconds}"];
        string[] command = [Published.Binary, "fleetctl", "--endpoint", $"unix://{DataOf(0)}/fleet.sock", .. line.Split(' ')];
        var outcome = await Published.RunAsync("nsenter", [InNetwork, .. limit, .. command], timeout + _startTimeout, directory: Folder);
        return (outcome.ExitCode, outcome.Output + outcome.Error);
    }

    public Task PauseAsync(TimeSpan pause) => Task.Delay(pause);

    public Task CutPowerAsync(string machine) => KillAsync(_ids.IndexOf(machine));

    public async Task BootAsync(string machine)
    {
        await StartNodeAsync(_ids.IndexOf(machine), join: []);
        await PauseAsync(TimeSpan.FromSeconds(5));
    }

    public async Task<ListedUnit[]> ListUnitsAsync()
    {
        var units = (await ReadAsync("units"))["units"]?.AsArray() ?? [];
        var owners = (await ReadAsync("x-apps")).AsArray()
            .SelectMany(app => app!["units"]!.AsArray().Select(unit => ($"{unit}", $"{app["name"]}")))
            .ToDictionary();
        return
        [
            .. from unit in units
               let name = $"{unit["name"]}"
               let lines = unit["options"]!.AsArray().Select(option => $"[{option!["section"]}] {option["name"]}={option["value"]}\n")
               select new ListedUnit(
                   name, owners.GetValueOrDefault(name), $"{unit["desiredState"]}", (string?)unit["machineID"], string.Concat(lines)),
        ];
    }

    public ProgramStart[] ListStarts() => _starts.Read();

    /// <summary>Sends more requests than a service has instances.</summary>
    public async Task<int[]> VisitAsync(string host, bool hasPassword)
    {
        string[] curl = ["curl", "-si", "--noproxy", "*", "--max-time", "2", "--fail-early", "-H", $"Host: {host}", "127.0.0.1/[1-6]"];
        string[] login = hasPassword ? ["--user", AppDesign.Login] : [];
        var outcome = await Published.RunAsync("nsenter", [InNetwork, .. curl, .. login]);
        return [.. SerialHeader().Matches(outcome.Output).Select(found => int.Parse(found.Groups[1].Value, CultureInfo.InvariantCulture))];
    }

    public async ValueTask DisposeAsync()
    {
        foreach (int number in _nodes.Keys.ToArray())
        {
            await KillAsync(number);
        }

        await (_network?.DisposeAsync() ?? ValueTask.CompletedTask);
        _directory.Dispose();
    }

    [GeneratedRegex("^Serial: ([0-9]+)", RegexOptions.Multiline | RegexOptions.IgnoreCase)]
    private static partial Regex SerialHeader();

    private string DataOf(int number) => _directory[$"n{number}/node"];

    private string IdOf(int number) => File.ReadAllText($"{DataOf(number)}/machine-id").Trim();

    private async Task StartNodeAsync(int number, string[] join)
    {
        string[] machine = ["unshare", "--pid", "--mount-proc", "--kill-child", "bash", "-ec", Boot, _directory[$"n{number}"]];
        string[] place = ["--data-dir", DataOf(number), "--name", $"n{number}", "--address", "127.0.0.1", "--port", $"30{number}0"];
        string[] role = number == 0 ? ["--ingress", "--metadata", "disk=ssd"] : join;
        string[] command = [InNetwork, .. machine, Published.Binary, "node", .. place, .. role];
        var node = _nodes[number] = await Daemon.StartAsync("nsenter", command, () => Task.FromResult(true));
        _boots.Add(node);
        await node.UntilAsync(async () => (await AskAsync(number, "machines")).ExitCode == 0, _startTimeout, "the node does not answer");
    }

    /// <summary>The kernel kills all processes of the machine together with the first one.</summary>
    private async Task KillAsync(int number)
    {
        _nodes.Remove(number, out var node);
        await node!.EndAsync("KILL");
        await node.DisposeAsync();
    }

    private Task<Outcome> AskAsync(int number, string path) => Published.RunAsync(
        "curl", ["-sSf", "--noproxy", "*", "--unix-socket", $"{DataOf(number)}/fleet.sock", $"http://localhost/fleet/v1/{path}"]);

    /// <summary>The API refuses requests during an election.</summary>
    private async Task<JsonNode> ReadAsync(string path)
    {
        Outcome? answer = null;
        await _nodes[0].UntilAsync(async () => (answer = await AskAsync(0, path)).ExitCode == 0, _startTimeout, $"{path} cannot be read");
        return JsonNode.Parse(answer!.Output)!;
    }
}
