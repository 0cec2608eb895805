using System.Text.RegularExpressions;
using Coreutil.Benchmarks.Report;
using Coreutil.Benchmarks.Tools;

namespace Coreutil.Benchmarks.Groups;

/// <summary>Many simulated machines with their registry in the built-in etcd, and in Debian's etcd 3.</summary>
internal static class Fleet
{
    private const string Simulation = "tests/Coreutil.FleetSimulation/bin/Release/net10.0/Coreutil.FleetSimulation.dll";
    private const string DebiansEtcd = "/usr/bin/etcd";
    private const int UnitsPerMachine = 10;

    public static void Measure(Bench bench)
    {
        foreach (int machines in bench.Scale.Machines)
        {
            foreach (var store in bench.Turns(Stores(bench), mostRounds: 1))
            {
                Measure(bench, store, machines);
            }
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

    private static void Measure(Bench bench, Contender store, int machines)
    {
        string[] size = [$"{machines}", $"{UnitsPerMachine * machines}"];
        using var simulation = new Child(bench, ["dotnet", Simulation, .. store.Command, .. size, $"{bench.Scale.IdleSeconds}", "page"]);
        void Record(string row, string lineEnd, string unit)
        {
            var line = new Regex($"{lineEnd}: (.+)\n");
            bench.Until($"the line '{lineEnd}'", simulation, () => line.IsMatch(simulation.Output), Child.LongestRun);
            bench.Record(store, $"{machines:N0} machines: {row}", double.Parse(line.Match(simulation.Output).Groups[1].Value), unit);
        }

        Record($"{UnitsPerMachine} units each are active", "until all are active", "s");
        Record("requests per unit", "for it, per unit", "");

        // The rest takes minutes, so the smaller fleets end here.
        if (machines != bench.Scale.Machines[^1])
        {
            return;
        }

        Record("requests while idle", "requests a second while idle", "/s");
        Record("requests with an open page", "requests a second with a page", "/s");
        Record("first message to the page", "kB of the first message to the page", "kB");
        Record("from a stop to its state", "from a stop to its state", "ms");
        Record("requests for a stop", "requests of the machines for one stop", "");
    }
}
