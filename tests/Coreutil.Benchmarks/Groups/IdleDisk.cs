using System.Diagnostics;
using Coreutil.Benchmarks.Report;
using Coreutil.Benchmarks.Tools;

namespace Coreutil.Benchmarks.Groups;

/// <summary>What a node with idle announced units writes. It has a device of its own, so the file system's journal counts too.</summary>
internal static class IdleDisk
{
    private const string Announced = "[X-Fleet]\nAnnounce=/services/web/%i\nAnnouncePort=8080\n";

    public static void Measure(Bench bench)
    {
        Sandbox.SkipWithoutRoot();
        string image = bench.NewPath("image");
        string directory = Directory.CreateDirectory(bench.NewPath("disk")).FullName;
        bench.Run("mkfs.ext4", "-q", "-E", "lazy_itable_init=0,lazy_journal_init=0", image, "2G");
        bench.Run("mount", "-o", "loop", image, directory);
        try
        {
            MeasureTurn(bench, new("coreutil", Role.Ours, Bench.Binary), directory, units: bench.Scale.AnnouncedUnits[0]);
        }
        finally
        {
            // The commands of the bench do not run after Ctrl-C.
            using var unmount = Process.Start("umount", ["--lazy", directory]);
            unmount.WaitForExit();
        }
    }

    private static void MeasureTurn(Bench bench, Contender program, string directory, int units)
    {
        var commands = Node.OfCoreutil(program.Command[0], directory, Announced);
        using var sandbox = new Sandbox(bench, commands.Daemon);
        sandbox.Until("a machine", () => bench.Succeeds(sandbox.Inside("sh", "-c", commands.HasMachine)), 200);
        bench.Run(sandbox.Inside(commands.Start(units)));
        sandbox.Until($"{units} announced units", AreAnnounced, 500);
        bench.Pause(bench.Scale.NodeIdleSeconds * 1000);

        long before = ReadWrittenBytes(bench, directory);
        var watch = Stopwatch.StartNew();
        bench.Pause(2 * bench.Scale.IdleSeconds * 1000);
        double megabytes = (ReadWrittenBytes(bench, directory) - before) / 1e6 / watch.Elapsed.TotalDays;
        Bench.Require(AreAnnounced(), $"{program.Name} has lost announced keys");
        bench.Record(program, $"a node with {units} idle announced units: disk writes a day", megabytes, "MB");
        sandbox.Stop();

        bool AreAnnounced() =>
            bench.Run(sandbox.Inside(Bench.Binary, "etcdctl", "ls", "--recursive")).AsSpan().Count("/services/web/") == units;
    }

    private static long ReadWrittenBytes(Bench bench, string directory)
    {
        const int SectorBytes = 512;
        const int WrittenSectors = 6;
        bench.Run("sync", "--file-system", directory);
        string device = bench.Run("findmnt", "-no", "MAJ:MIN", directory).Trim();
        string[] counters = File.ReadAllText($"/sys/dev/block/{device}/stat").Split(' ', StringSplitOptions.RemoveEmptyEntries);
        return SectorBytes * long.Parse(counters[WrittenSectors]);
    }
}
