using System.Text.RegularExpressions;
using Coreutil.Benchmarks.Report;
using Coreutil.Benchmarks.Tools;

namespace Coreutil.Benchmarks.Groups;

/// <summary>Many simulated machines with their registry in the built-in etcd, and in Debian's etcd 3.</summary>
internal static class Fleet
{
    private const string Simulation = "tests/Coreutil.FleetSimulation/bin/Release/net11.0/Coreutil.FleetSimulation.dll";
    private const int UnitsPerMachine = 10;

    public static string DebiansEtcd => Contender.DebiansProgram("etcd");

    public static void MeasureStart(Bench bench)
    {
        var active = new Figure($"{UnitsPerMachine} units each are active", "until all are active", "s");
        foreach (int machines in bench.Scale.Machines)
        {
            Record(bench, Stores(bench), machines, [$"{bench.Scale.IdleSeconds}"], active, new("requests per unit", "per unit", ""));
        }

        Record(
            bench,
            Stores(bench),
            bench.Scale.Machines[^1],
            ["realistic"],
            new("realistic units are active", "until all are active", "s"),
            new("deploy to one instance on each", "on each machine", "s"));
    }

    public static void MeasureIdle(Bench bench)
    {
        Record(
            bench,
            Stores(bench),
            bench.Scale.Machines[^1],
            [$"{bench.Scale.IdleSeconds}", "page"],
            new("requests while idle", "requests a second while idle", "/s"),
            new("requests with an open page", "requests a second with a page", "/s"),
            new("first message to the page", "kB of the first message to the page", "kB"));

        foreach (int units in bench.Scale.AnnouncedUnits)
        {
            Record(
                bench,
                Stores(bench),
                $"3 machines, {units} idle announced units",
                ["3", $"{units}", $"{bench.Scale.IdleSeconds}", "announced"],
                new("requests a minute", "requests a minute", ""),
                new("log syncs a minute", "log syncs a minute", ""),
                new("events for a watcher a minute", "events a minute", ""));
        }
    }

    public static void MeasureEngine(Bench bench)
    {
        foreach (int machines in bench.Scale.Machines[^2..])
        {
            Record(
                bench,
                [new("coreutil", Role.Ours, Bench.Binary)],
                machines,
                ["engine"],
                new("CPU to lose one", "to lose one machine", "ms"),
                new("CPU to place one unit", "to place one unit", "ms"));
        }
    }

    private static Contender[] Stores(Bench bench)
    {
        var builtIn = new Contender("on the built-in etcd", Role.Ours, Bench.Binary);
        if (Contender.VersionOf(bench, DebiansEtcd) is not { } version)
        {
            return [builtIn];
        }

        return [builtIn, new($"on etcd {version}", Role.Peer, DebiansEtcd)];
    }

    private static void Record(Bench bench, Contender[] stores, int machines, string[] task, params Figure[] figures) =>
        Record(bench, stores, $"{machines:N0} machines", [$"{machines}", $"{UnitsPerMachine * machines}", .. task], figures);

    /// <summary>Runs the simulation on each store until it has printed the figures.</summary>
    private static void Record(Bench bench, Contender[] stores, string fleet, string[] arguments, params Figure[] figures)
    {
        foreach (var store in bench.Turns(stores, mostRounds: 1))
        {
            using var simulation = new Child(bench, ["dotnet", Simulation, .. store.Command, .. arguments]);
            foreach (var (row, label, unit) in figures)
            {
                var line = new Regex($"{label}: (.+)\n");
                bench.Until($"the line '{label}'", simulation, () => line.IsMatch(simulation.Output), Child.LongestRun);
                bench.Record(store, $"{fleet}: {row}", double.Parse(line.Match(simulation.Output).Groups[1].Value), unit);
            }
        }
    }

    /// <param name="Label">The end of the text before the figure in the simulation's output.</param>
    private sealed record Figure(string Row, string Label, string Unit);
}
