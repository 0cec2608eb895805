using System.Diagnostics;
using System.Text;
using Coreutil.Benchmarks.Report;
using Coreutil.Benchmarks.Tools;
using Coreutil.Tests.Shared;

namespace Coreutil.Benchmarks.Groups;

/// <summary>Ships a directory like a node_modules to three members, beside tar, gzip and sha256sum.</summary>
internal sealed class Shipping(Bench bench, int megabytes) : IDisposable
{
    private const int Members = 3;
    private const int FilesInPackage = 20;

    private static readonly Contender _ours = new("coreutil", Role.Ours, Bench.Binary);
    private static readonly Contender _pipe = new("tar, gzip, sha256sum", Role.Peer, "bash");

    private readonly string _root = Directory.CreateDirectory(bench.NewPath("ship")).FullName;
    private readonly List<Child> _nodes = [];

    private string Row => $"{bench.Scale.ShippedFiles:N0} files, {megabytes:N0} MB";

    private string[] Fleetctl => FleetctlOf(0);

    public static void Measure(Bench bench)
    {
        if (!Environment.IsPrivilegedProcess)
        {
            throw new SkippedException("it needs root, because each member gets its own cache and processes");
        }

        foreach (int megabytes in bench.Scale.ShippedMegabytes)
        {
            using var shipping = new Shipping(bench, megabytes);
            shipping.Measure(mostRounds: megabytes == bench.Scale.ShippedMegabytes[0] ? int.MaxValue : 1);
        }
    }

    public void Dispose()
    {
        _nodes.ForEach(node => node.Dispose());
        Directory.Delete(_root, recursive: true);
    }

    /// <summary>The node is the only child of unshare.</summary>
    private static Usage UsageOf(Child node) => new($"/proc/{File.ReadAllText($"/proc/{node.Id}/task/{node.Id}/children").Trim()}");

    /// <summary>Returns words of which a few are frequent, so that gzip leaves about a quarter, as it does of JavaScript.</summary>
    private static byte[] MakeText(Random random)
    {
        string[] words = [.. Enumerable.Range(0, 3000).Select(_ => random.GetString("etaoinshrdlucmp(){}.;=\n", random.Next(2, 16)))];
        var text = Enumerable.Range(0, 2_000_000).Select(_ => words[(int)Math.Pow(words.Length, random.NextDouble())]);
        return Encoding.ASCII.GetBytes(string.Join(' ', text));
    }

    private string[] FleetctlOf(int member) => [Bench.Binary, "fleetctl", $"--endpoint=unix://{_root}/{member}/fleet.sock"];

    private void Measure(int mostRounds)
    {
        WriteProject();
        while (_nodes.Count < Members)
        {
            StartNode(_nodes.Count);
        }

        double[] idle = [.. _nodes.Select(node => UsageOf(node).ResidentBytes)];
        foreach (var program in bench.Turns([_ours, _pipe], mostRounds))
        {
            Action measure = program == _ours ? MeasureUpload : MeasurePipe;
            measure();
        }

        var watch = Stopwatch.StartNew();
        bench.Run([.. Fleetctl, "start", "--no-block", "web.service"]);
        bench.Until("the unit", _nodes[0], () => File.Exists($"{_root}/started"), Child.LongestRun);
        bench.Record(_ours, $"{Row}: fetch, unpack and start", watch.Elapsed.TotalSeconds, "s");
        double growth = _nodes.Zip(idle, (node, before) => UsageOf(node).PeakBytes - before).Max();
        bench.Record(_ours, $"{Row}: most growth of a member's memory", growth / 1e6, "MB");
    }

    private void MeasurePipe()
    {
        var watch = Stopwatch.StartNew();
        bench.Run("bash", "-o", "pipefail", "-c", """tar -C "$0" -c . | gzip | sha256sum""", $"{_root}/app");
        bench.Record(_pipe, $"{Row}: pack and upload", watch.Elapsed.TotalSeconds, "s");
    }

    private void MeasureUpload()
    {
        File.WriteAllText($"{_root}/app/version", $"{Guid.NewGuid()}");
        var watch = Stopwatch.StartNew();
        using var client = new Child(bench, [.. Fleetctl, "submit", "--replace", $"{_root}/web.service"]);
        double peak = 0;
        bench.Until("the upload", client, HasEnded, Child.LongestRun);
        bench.Record(_ours, $"{Row}: pack and upload", watch.Elapsed.TotalSeconds, "s");
        Bench.Require(client.WaitForExit() == 0 && client.Output.Contains("Uploaded", StringComparison.Ordinal), $"no upload: {client}");
        bench.Record(_ours, $"{Row}: the archive", new DirectoryInfo($"{_root}/0/uploads").GetFiles()[0].Length / 1e6, "MB");
        bench.Record(_ours, $"{Row}: peak memory of fleetctl", peak / 1e6, "MB");

        // The last copy would slow down the next turn.
        var folders = Enumerable.Range(0, Members).Select(member => $"{_root}/{member}/uploads");
        bench.Until("all copies", _nodes[0], () => folders.DistinctBy(CountCopies).Count() == 1);

        static int CountCopies(string folder) =>
            Directory.Exists(folder) ? Directory.GetFiles(folder).Count(file => !Path.HasExtension(file)) : 0;

        bool HasEnded()
        {
            peak = Math.Max(peak, client.Usage.PeakBytes);
            return client.HasExited;
        }
    }

    private void StartNode(int number)
    {
        string cache = Directory.CreateDirectory($"{_root}/cache{number}").FullName;
        string[] invitation = number == 0 ? [] : bench.Run(Bench.Binary, "node", "invite", $"--data-dir={_root}/0")
            .Split('\n').Single(line => line.StartsWith("NODE_TOKEN=", StringComparison.Ordinal)).Split(' ');
        var node = new Child(bench,
        [
            "unshare", "--pid", "--mount-proc", "--kill-child", "sh", "-ec", "mount --bind \"$0\" /var/cache; exec env \"$@\"", cache,
            .. invitation.Take(1), Bench.Binary, "node", $"--data-dir={_root}/{number}", $"--name=n{number}", "--address=127.0.0.1",
            $"--port={FreePorts.NextRow(4)}", .. invitation.TakeLast(2),
        ]);
        _nodes.Add(node);
        bench.Until("fleetd's API", node, () => bench.Succeeds([.. FleetctlOf(number), "list-machines"]), pauseMilliseconds: 200);
    }

    /// <summary>Most files are small, and a few are large.</summary>
    private void WriteProject()
    {
        var random = new Random(1);
        byte[] text = MakeText(random);
        double[] weights = [.. Enumerable.Range(0, bench.Scale.ShippedFiles).Select(_ => 1 / (0.002 + random.NextDouble()))];
        double bytesOfWeight = megabytes * 1e6 / weights.Sum();
        foreach (var (number, weight) in weights.Index())
        {
            bench.Cancel.ThrowIfCancellationRequested();
            int length = (int)(weight * bytesOfWeight);
            var folder = Directory.CreateDirectory($"{_root}/app/node_modules/package-{number / FilesInPackage}/lib");
            File.WriteAllBytes($"{folder.FullName}/module-{number}.js", text.AsSpan(random.Next(text.Length - length), length));
        }

        File.WriteAllText(
            $"{_root}/web.service", $"[Service]\nExecStart=/bin/cp ${{FETCH_DIRECTORY}}/version {_root}/started\n[X-Fleet]\nFetch=./app\n");
        bench.Run("sync", "--file-system", _root);
    }
}
