using System.Diagnostics;
using System.Text.Json.Nodes;
using Coreutil.Benchmarks.Report;
using Coreutil.Benchmarks.Tools;

namespace Coreutil.Benchmarks.Groups;

/// <summary>Backs up and restores the state directory of a running unit, beside the same commands by hand.</summary>
internal sealed class DataBackups(Bench bench, int megabytes) : IDisposable
{
    private const int Files = 100;

    private const string Isolate = """
        mount --bind "$0/lib" /var/lib; mount -t tmpfs run /run; mount -t tmpfs cache /var/cache; exec "$@"
        """;

    private static readonly Contender _ours = new("coreutil", Role.Ours, Bench.Binary);
    private static readonly Contender _byHand = new("cp -a, restic", Role.Peer, "bash");

    private readonly string _root = Directory.CreateDirectory(bench.NewPath("data")).FullName;

    private string[] Fleetctl => [Bench.Binary, "fleetctl", $"--endpoint=unix://{_root}/node/fleet.sock"];

    public static void Measure(Bench bench)
    {
        Sandbox.SkipWithoutRoot();
        if (!bench.Succeeds("sh", "-c", "command -v restic"))
        {
            throw new SkippedException("restic is missing");
        }

        foreach (int megabytes in bench.Scale.DataMegabytes)
        {
            using var backups = new DataBackups(bench, megabytes);
            backups.Measure(mostRounds: megabytes == bench.Scale.DataMegabytes[0] ? int.MaxValue : 1);
        }

        using var settled = new DataBackups(bench, bench.Scale.SettledMegabytes);
        settled.MeasureFewChanges();
    }

    public void Dispose() => Directory.Delete(_root, recursive: true);

    private Sandbox StartNode(string program)
    {
        File.WriteAllText($"{_root}/vault.env", $"RESTIC_REPOSITORY={_root}/store\nRESTIC_PASSWORD=benchmark\n");
        File.WriteAllText(
            $"{_root}/db.service",
            $"[Service]\nStateDirectory=db\nExecStart={program}\n[X-Fleet]\nBackup=vault\nBackupPause=1h\n");
        Shell("mkdir -p lib/db; echo first >lib/db/first; restic init");
        return new(
            bench, "sh", "-ec", Isolate, _root, Bench.Binary, "node", $"--data-dir={_root}/node", "--address=127.0.0.1");
    }

    private void Deploy(Sandbox node)
    {
        node.Until("fleetd's API", () => bench.Succeeds([.. Fleetctl, "list-machines"]), pauseMilliseconds: 200);
        bench.Run([.. Fleetctl, "secret", "set", "vault", $"{_root}/vault.env"]);
        bench.Run([.. Fleetctl, "deploy", $"{_root}/db.service"]);
    }

    /// <summary>Ten files change again and again, so that the pause has to copy them.</summary>
    private void MeasureFewChanges()
    {
        const int FileBytes = 100_000;
        string split = $"split -b {FileBytes}";
        using var node = StartNode($"/bin/sh -c 'cd /var/lib/db; while sleep 0.2; do head -c 1MB /dev/urandom | {split}; done'");
        Deploy(node);
        Shell($"cd lib/db; head -c {megabytes}MB /dev/urandom | {split} - settled; sync -f .; sleep 3");
        string work = $"{megabytes:N0} MB in {megabytes * 1_000_000L / FileBytes:N0} files, ten changing: the pause";
        foreach (var program in bench.Turns([_ours, _byHand], 3))
        {
            Shell("rm -rf copy; sync -f .");
            bench.Record(program, work, program == _ours ? MeasureBackup().Pause : Shell("cp -a lib/db copy"), "s");
        }

        node.Stop();
    }

    private void Measure(int mostRounds)
    {
        using var node = StartNode("/bin/sleep infinity");
        Deploy(node);
        var fleetd = node.Processes.MaxBy(process => process.ResidentBytes)!;
        double idle = fleetd.ResidentBytes;
        foreach (var program in bench.Turns([_ours, _byHand], mostRounds))
        {
            // New random data in each turn, because restic stores nothing twice.
            long bytes = megabytes * 1_000_000L;
            Shell($"rm -rf old lib/.fleet-data/db/old-*; head -c {bytes} /dev/urandom | split -b {bytes / Files} - lib/db/part; sync -f .");
            var (pause, backup, restore) = program == _ours ? MeasureOurs() : MeasureByHand();
            bench.Record(program, $"{megabytes:N0} MB: the pause", pause, "s");
            bench.Record(program, $"{megabytes:N0} MB: backup", backup, "s");
            bench.Record(program, $"{megabytes:N0} MB: restore", restore, "s");
        }

        bench.Record(_ours, $"{megabytes:N0} MB: growth of fleetd's memory", (fleetd.PeakBytes - idle) / 1e6, "MB");
        node.Stop();
    }

    private (double Pause, double Backup) MeasureBackup()
    {
        double backup = Time([.. Fleetctl, "data", "backup", "db"]);
        double pause = (double)JsonNode.Parse(bench.Run([.. Fleetctl, "data", "list", "--snapshots", "-o", "json"]))![0]!["pause"]!;
        return (pause, backup);
    }

    private (double Pause, double Backup, double Restore) MeasureOurs()
    {
        var (pause, backup) = MeasureBackup();
        double restore = Time([.. Fleetctl, "data", "restore", "db"]);

        // The backup that follows a restore would otherwise fall into the next turn.
        bench.Run([.. Fleetctl, "data", "backup", "db"]);
        return (pause, backup, restore);
    }

    private (double Pause, double Backup, double Restore) MeasureByHand()
    {
        double pause = Shell("cp -a lib/db copy");
        double upload = Shell("restic backup --quiet copy; rm -r copy");
        return (pause, pause + upload, Shell("restic restore --quiet --verify --target new latest; sync -f .; mv new old"));
    }

    private double Shell(string script) => Time(
        ["bash", "-ec", $"cd \"$0\"; export RESTIC_REPOSITORY=hand RESTIC_PASSWORD=benchmark RESTIC_CACHE_DIR=cache; {script}", _root]);

    private double Time(string[] command)
    {
        var watch = Stopwatch.StartNew();
        bench.Run(command);
        return watch.Elapsed.TotalSeconds;
    }
}
