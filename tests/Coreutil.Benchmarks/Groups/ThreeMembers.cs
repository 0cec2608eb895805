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
    private static Usage UsageOf(Child node) => new($"/proc/{File.ReadAllText($"/proc/{node.Id}/task/{node.Id}/children").Trim()}");

    private string[] FleetctlOf(int member) => [Bench.Binary, "fleetctl", $"--endpoint=unix://{root}/{member}/fleet.sock"];

    private void StartNode(int number)
    {
        string cache = Directory.CreateDirectory($"{root}/cache{number}").FullName;
        string[] invitation = number == 0 ? [] : bench.Run(Bench.Binary, "node", "invite", $"--data-dir={root}/0")
            .Split('\n').Single(line => line.StartsWith("NODE_TOKEN=", StringComparison.Ordinal)).Split(' ');
        var node = new Child(bench,
        [
            "unshare", "--pid", "--mount-proc", "--kill-child", "sh", "-ec", Isolate, cache,
            .. invitation.Take(1), Bench.Binary, "node", $"--data-dir={root}/{number}", $"--name=n{number}", "--address=127.0.0.1",
            $"--port={FreePorts.NextRow(4)}", .. invitation.TakeLast(2),
        ]);
        _nodes.Add(node);
        bench.Until("fleetd's API", node, () => bench.Succeeds([.. FleetctlOf(number), "list-machines"]), pauseMilliseconds: 200);
    }
}
