using System.Globalization;
using System.Text.RegularExpressions;
using Coreutil.Benchmarks.Tools;
using Coreutil.Tests.Shared;

namespace Coreutil.Benchmarks.Groups;

/// <summary>Three nodes on this machine. Their Docker is the one with the socket docker.sock in their directory.</summary>
internal sealed class ThreeMembers(Bench bench, string root) : IDisposable
{
    private const int Members = 3;

    private const string Isolate = """
        mount --bind "$0" /var/cache; mount -t tmpfs run /run; ln -s "${0%/*}/docker.sock" /run/; exec env "$@"
        """;

    private readonly List<Child> _nodes = [];
    private double[] _idle = [];

    public string Binary { get; init; } = Bench.Binary;

    public Child First => _nodes[0];

    public string[] Fleetctl => FleetctlOf(0);

    /// <summary>The most bytes by which the peak of a member exceeds its memory at the start.</summary>
    public double Growth => _nodes.Zip(_idle, (node, before) => UsageOf(node).PeakBytes - before).Max();

    public static void SkipUnlessPossible()
    {
        if (!Environment.IsPrivilegedProcess)
        {
            throw new SkippedException("it needs root, because each member gets its own cache and processes");
        }
    }

    public void Start()
    {
        while (_nodes.Count < Members)
        {
            StartNode(_nodes.Count);
        }

        _idle = [.. _nodes.Select(node => UsageOf(node).ResidentBytes)];
    }

    /// <summary>Adds a fourth node with the metadata role=worker. It keeps no uploads.</summary>
    public void StartWorker() => StartNode(Members);

    /// <summary>Returns the bytes that each open connection of the worker has received, by the inode of its socket.</summary>
    public Dictionary<string, long> ReadReceivedByWorker()
    {
        string sockets = bench.Run("ss", "--tcp", "--numeric", "--processes", "--extended", "--info", "--oneline");
        return Regex.Matches(sockets, $@"pid={IdOf(_nodes[Members])},.* ino:(\d+).* bytes_received:(\d+)")
            .ToDictionary(socket => socket.Groups[1].Value, socket => long.Parse(socket.Groups[2].Value, CultureInfo.InvariantCulture));
    }

    /// <summary>Runs a command of fleetctl that must upload something, and returns the peak of its memory.</summary>
    public double Upload(string[] command)
    {
        using var client = new Child(bench, command);
        double peak = 0;
        bench.Until("the upload", client, HasEnded, Child.LongestRun);
        Bench.Require(client.WaitForExit() == 0 && client.Output.Contains("Uploaded", StringComparison.Ordinal), $"no upload: {client}");
        return peak;

        bool HasEnded()
        {
            peak = Math.Max(peak, client.Usage.PeakBytes);
            return client.HasExited;
        }
    }

    /// <summary>The last copy would slow down the next turn.</summary>
    public void WaitForCopies()
    {
        var folders = Enumerable.Range(0, Members).Select(member => $"{root}/{member}/uploads");
        bench.Until("all copies", _nodes[0], () => folders.DistinctBy(CountCopies).Count() == 1);

        static int CountCopies(string folder) =>
            Directory.Exists(folder) ? Directory.GetFiles(folder).Count(file => !Path.HasExtension(file)) : 0;
    }

    public void Dispose() => _nodes.ForEach(node => node.Dispose());

    /// <summary>The node is the only child of unshare.</summary>
    private static string IdOf(Child node) => File.ReadAllText($"/proc/{node.Id}/task/{node.Id}/children").Trim();

    private static Usage UsageOf(Child node) => new($"/proc/{IdOf(node)}");

    private string[] FleetctlOf(int member) => [Binary, "fleetctl", $"--endpoint=unix://{root}/{member}/fleet.sock"];

    private void StartNode(int number)
    {
        string cache = Directory.CreateDirectory($"{root}/cache{number}").FullName;
        bool isWorker = number == Members;
        string[] role = isWorker ? ["--worker"] : [];
        string[] metadata = isWorker ? ["--metadata=role=worker"] : [];
        string[] invitation = number == 0 ? [] : bench.Run([Binary, "node", "invite", $"--data-dir={root}/0", .. role])
            .Split('\n').Single(line => line.StartsWith("NODE_TOKEN=", StringComparison.Ordinal)).Split(' ');
        var node = new Child(bench,
        [
            "unshare", "--pid", "--mount-proc", "--kill-child", "sh", "-ec", Isolate, cache,
            .. invitation.Take(1), Binary, "node", $"--data-dir={root}/{number}", $"--name=n{number}", "--address=127.0.0.1",
            $"--port={FreePorts.NextRow(4)}", .. metadata, .. invitation.TakeLast(2),
        ]);
        _nodes.Add(node);
        bench.Until("fleetd's API", node, () => bench.Succeeds([.. FleetctlOf(number), "list-machines"]), pauseMilliseconds: 200);
    }
}
