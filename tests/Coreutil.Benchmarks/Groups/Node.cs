using System.Diagnostics;
using Coreutil.Benchmarks.Report;
using Coreutil.Benchmarks.Tools;
using Coreutil.Tests.Shared;

namespace Coreutil.Benchmarks.Groups;

/// <summary>One machine that is a whole cluster: <c>coreutil node</c> beside Nomad with its server and its client.</summary>
internal sealed class Node(Bench bench, Contender program, Sandbox sandbox, Node.Commands commands)
{
    private const string Service = "sleep";

    public static void Measure(Bench bench)
    {
        string nomad = CacheDirectory.Of("nomad/bin/nomad");
        string version = Contender.VersionOf(bench, nomad) ?? throw new SkippedException($"{nomad} is missing, which needs micromamba");
        Sandbox.SkipWithoutRoot();
        Contender[] programs =
        [
            new("coreutil", Role.Ours, Bench.Binary),
            new("latest release", Role.SecondPeer, Contender.Release),
            new($"Nomad {version}", Role.Peer, nomad),
        ];
        string[] earlierGroups = Cgroups.Named("nomad");
        try
        {
            foreach (var program in bench.Turns(programs))
            {
                string directory = Directory.CreateDirectory(bench.NewPath("node")).FullName;
                string binary = program.Command[0];
                MeasureTurn(bench, program, program.Role == Role.Peer ? OfNomad(binary, directory) : OfCoreutil(binary, directory));
            }
        }
        finally
        {
            Array.ForEach([.. Cgroups.Named("nomad").Except(earlierGroups)], Cgroups.Remove);
        }
    }

    private static void MeasureTurn(Bench bench, Contender program, Commands commands)
    {
        var watch = Stopwatch.StartNew();
        using var sandbox = new Sandbox(bench, commands.Daemon);
        sandbox.Until("a cluster that takes work", () => bench.Succeeds(sandbox.Inside("sh", "-c", commands.TakesWork)), 10);
        bench.Record(program, "ready for work", watch.Elapsed.TotalSeconds, "s");
        sandbox.Until("a machine for the work", () => bench.Succeeds(sandbox.Inside("sh", "-c", commands.HasMachine)), 200);
        new Node(bench, program, sandbox, commands).MeasureServices(bench.Scale.NodeServices);
        sandbox.Stop();
    }

    /// <param name="settings">Further lines of the unit file.</param>
    internal static Commands OfCoreutil(string binary, string directory, string settings = "")
    {
        File.WriteAllText($"{directory}/web@.service", $"[Service]\nExecStart=/bin/{Service} infinity\n{settings}");
        string[] fleetctl = [binary, "fleetctl", $"--endpoint=unix://{directory}/data/fleet.sock"];
        string isListed = $"{string.Join(' ', fleetctl)} list-machines | grep 127.0.0.1";
        return new(
            [binary, "node", $"--data-dir={directory}/data", "--address=127.0.0.1"],
            TakesWork: isListed,
            HasMachine: isListed,
            count => [.. fleetctl, "start", "--no-block", .. Instances($"{directory}/web", count)],
            count => [.. fleetctl, "destroy", .. Instances("web", count)]);

        static IEnumerable<string> Instances(string name, int count) =>
            Enumerable.Range(1, count).Select(number => $"{name}@{number}.service");
    }

    /// <summary>The client of a new cluster often registers before the server has its keys, and then pauses for 15 to 30 seconds.</summary>
    private static Commands OfNomad(string nomad, string directory) => new(
        [nomad, "agent", $"-config={Bench.Source("nomad/agent.hcl")}", $"-data-dir={directory}/data"],
        TakesWork: $"{nomad} operator api /v1/status/leader | grep 127.0.0.1",
        HasMachine: $"{nomad} node status -short | grep ready",
        count => [nomad, "job", "run", "-detach", $"-var=count={count}", Bench.Source("nomad/job.hcl")],
        _ => [nomad, "job", "stop", "-detach", "-purge", "services"]);

    private void MeasureServices(int count)
    {
        bench.Pause(bench.Scale.NodeIdleSeconds * 1000);
        RecordMemory("memory while idle");
        bench.Record(program, "start one service", Time(commands.Start(1), running: 1), "s");
        Time(commands.Stop(1), running: 0);
        bench.Pause(1000);

        bench.Record(program, $"start {count} services", Time(commands.Start(count), running: count), "s");
        bench.Pause(bench.Scale.NodeIdleSeconds * 1000);
        RecordMemory($"memory with {count} services");
        var before = CpuSecondsByThread();
        bench.Pause(bench.Scale.NodeIdleSeconds * 1000);
        double used = CpuSecondsByThread().Sum(thread => Math.Max(0, thread.Value - before.GetValueOrDefault(thread.Key)));
        bench.Record(program, $"CPU time in {bench.Scale.NodeIdleSeconds} idle seconds with them", used * 1e3, "ms");
        bench.Record(program, $"stop {count} services", Time(commands.Stop(count), running: 0), "s");
    }

    private IEnumerable<Usage> Daemons() => sandbox.Processes.Where(process => process.Name is not (Service or ""));

    private Dictionary<string, double> CpuSecondsByThread() => Daemons().SelectMany(process => process.CpuSecondsByThread).ToDictionary();

    private void RecordMemory(string row) => bench.Record(program, row, Daemons().Sum(process => process.ProportionalBytes) / 1e6, "MB");

    /// <summary>Returns the seconds from the start of the command until so many services run.</summary>
    private double Time(string[] command, int running)
    {
        int Count() => sandbox.Processes.Count(process => process.Name == Service);

        // A look at hundreds of processes takes the processor from them.
        int pause = Math.Max(Count(), running) > 1 ? 20 : 2;
        var watch = Stopwatch.StartNew();
        using var client = new Child(bench, sandbox.Inside(command));
        sandbox.Until($"{running} services", () => Count() == running || (client.HasExited && client.WaitForExit() != 0), pause);
        double seconds = watch.Elapsed.TotalSeconds;
        Bench.Require(client.WaitForExit() == 0, $"a command failed: {client}");
        return seconds;
    }

    /// <param name="TakesWork">A shell command that succeeds when the cluster accepts services.</param>
    /// <param name="Start">Returns the command that starts so many instances of a service, without waiting for them.</param>
    internal sealed record Commands(
        string[] Daemon, string TakesWork, string HasMachine, Func<int, string[]> Start, Func<int, string[]> Stop);
}
