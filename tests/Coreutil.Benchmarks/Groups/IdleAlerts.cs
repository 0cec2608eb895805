using System.Diagnostics;
using Coreutil.Benchmarks.Report;
using Coreutil.Benchmarks.Tools;

namespace Coreutil.Benchmarks.Groups;

/// <summary>What enabled alerts with a heartbeat cost an idle node, beside the latest release without them.</summary>
internal static class IdleAlerts
{
    private const string Etcd = "http://127.0.0.1:2379";

    // The sandbox has no other server, so the node's own etcd is the receiver. Only the test message writes there.
    private const string Secret = $"ALERT_URL={Etcd}/v2/keys/messages\nHEARTBEAT_URL={Etcd}/version\n";

    public static void Measure(Bench bench)
    {
        Sandbox.SkipWithoutRoot();
        Contender[] programs = [new("coreutil", Role.Ours, Bench.Binary), new("latest release", Role.Peer, Contender.Release)];
        List<(Contender Program, Sandbox Sandbox)> nodes = [];
        try
        {
            // The nodes idle side by side, because neither figure depends on the processor.
            foreach (var program in bench.Turns(programs, mostRounds: 3))
            {
                string directory = Directory.CreateDirectory(bench.NewPath("node")).FullName;
                var commands = Node.OfCoreutil(program.Command[0], directory);
                nodes.Add((program, new(bench, commands.Daemon)));
                StartServices(bench, nodes[^1].Sandbox, commands);
                SetReceiver(bench, program, directory);
            }

            MeasureIdle(bench, nodes);
        }
        finally
        {
            nodes.ForEach(node => node.Sandbox.Dispose());
        }
    }

    private static void StartServices(Bench bench, Sandbox sandbox, Node.Commands commands)
    {
        int units = bench.Scale.AnnouncedUnits[0];
        sandbox.Until("a machine", () => bench.Succeeds(sandbox.Inside("sh", "-c", commands.HasMachine)), 200);
        bench.Run(sandbox.Inside(commands.Start(units)));
        sandbox.Until($"{units} services", () => sandbox.Processes.Count(process => process.Name == "sleep") == units, 200);
    }

    private static void SetReceiver(Bench bench, Contender program, string directory)
    {
        string[] fleetctl = [program.Command[0], "fleetctl", $"--endpoint=unix://{directory}/data/fleet.sock"];
        File.WriteAllText($"{directory}/pager.env", Secret);
        bench.Run([.. fleetctl, "secret", "set", "pager", $"{directory}/pager.env"]);
        if (program.Role == Role.Ours)
        {
            bench.Run([.. fleetctl, "alerts", "enable", "pager"]);
        }
    }

    private static void MeasureIdle(Bench bench, List<(Contender Program, Sandbox Sandbox)> nodes)
    {
        bench.Pause(bench.Scale.IdleSeconds * 1000);
        var starts = nodes.ConvertAll(node => (Index: ReadLogIndex(bench, node.Sandbox), Watch: Stopwatch.StartNew()));
        bench.Pause(4 * bench.Scale.IdleSeconds * 1000);
        foreach (var ((program, sandbox), start) in nodes.Zip(starts))
        {
            double writes = (ReadLogIndex(bench, sandbox) - start.Index) / start.Watch.Elapsed.TotalMinutes;
            double memory = sandbox.Processes.Max(process => process.PrivateBytes);
            bench.Record(program, "an idle node with alerts: entries in etcd's log a minute", writes, "entries");
            bench.Record(program, "an idle node with alerts: private memory of its daemon", memory / 1e6, "MB");
        }

        nodes.ForEach(node => node.Sandbox.Stop());
    }

    private static double ReadLogIndex(Bench bench, Sandbox sandbox)
    {
        string metrics = bench.Run(sandbox.Inside("curl", "-sSf", "--noproxy", "*", $"{Etcd}/metrics"));
        return double.Parse(metrics.Split("\netcd_server_applied_index ")[1].Split('\n')[0]);
    }
}
