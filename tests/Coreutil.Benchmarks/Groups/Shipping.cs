using System.Diagnostics;
using System.Text;
using Coreutil.Benchmarks.Report;
using Coreutil.Benchmarks.Tools;

namespace Coreutil.Benchmarks.Groups;

/// <summary>Ships a directory like a node_modules to three members, beside tar, gzip and sha256sum.</summary>
internal sealed class Shipping(Bench bench, int megabytes) : IDisposable
{
    private const int FilesInPackage = 20;

    private static readonly Contender _ours = new("coreutil", Role.Ours, Bench.Binary);
    private static readonly Contender _pipe = new("tar, gzip, sha256sum", Role.Peer, "bash");

    private readonly string _root = Directory.CreateDirectory(bench.NewPath("ship")).FullName;

    private string Row => $"{bench.Scale.ShippedFiles:N0} files, {megabytes:N0} MB";

    public static void Measure(Bench bench)
    {
        ThreeMembers.SkipUnlessPossible();
        foreach (int megabytes in bench.Scale.ShippedMegabytes)
        {
            using var shipping = new Shipping(bench, megabytes);
            shipping.Measure(mostRounds: megabytes == bench.Scale.ShippedMegabytes[0] ? int.MaxValue : 1);
        }
    }

    public void Dispose() => Directory.Delete(_root, recursive: true);

    /// <summary>Returns words of which a few are frequent, so that gzip leaves about a quarter, as it does of JavaScript.</summary>
    private static byte[] MakeText(Random random)
    {
        string[] words = [.. Enumerable.Range(0, 3000).Select(_ => random.GetString("etaoinshrdlucmp(){}.;=\n", random.Next(2, 16)))];
        var text = Enumerable.Range(0, 2_000_000).Select(_ => words[(int)Math.Pow(words.Length, random.NextDouble())]);
        return Encoding.ASCII.GetBytes(string.Join(' ', text));
    }

    private void Measure(int mostRounds)
    {
        WriteProject();
        using var members = new ThreeMembers(bench, _root);
        members.Start();
        foreach (var program in bench.Turns([_ours, _pipe], mostRounds))
        {
            Action measure = program == _ours ? () => MeasureUpload(members) : MeasurePipe;
            measure();
        }

        var watch = Stopwatch.StartNew();
        bench.Run([.. members.Fleetctl, "start", "--no-block", "web.service"]);
        bench.Until("the unit", members.First, () => File.Exists($"{_root}/started"), Child.LongestRun);
        bench.Record(_ours, $"{Row}: fetch, unpack and start", watch.Elapsed.TotalSeconds, "s");
        bench.Record(_ours, $"{Row}: most growth of a member's memory", members.Growth / 1e6, "MB");
    }

    private void MeasurePipe()
    {
        var watch = Stopwatch.StartNew();
        bench.Run("bash", "-o", "pipefail", "-c", """tar -C "$0" -c . | gzip | sha256sum""", $"{_root}/app");
        bench.Record(_pipe, $"{Row}: pack and upload", watch.Elapsed.TotalSeconds, "s");
    }

    private void MeasureUpload(ThreeMembers members)
    {
        File.WriteAllText($"{_root}/app/version", $"{Guid.NewGuid()}");
        var watch = Stopwatch.StartNew();
        double peak = members.Upload([.. members.Fleetctl, "submit", "--replace", $"{_root}/web.service"]);
        bench.Record(_ours, $"{Row}: pack and upload", watch.Elapsed.TotalSeconds, "s");
        bench.Record(_ours, $"{Row}: the archive", new DirectoryInfo($"{_root}/0/uploads").GetFiles()[0].Length / 1e6, "MB");
        bench.Record(_ours, $"{Row}: peak memory of fleetctl", peak / 1e6, "MB");
        members.WaitForCopies();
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
