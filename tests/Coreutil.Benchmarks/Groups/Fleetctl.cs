using System.Diagnostics;
using Coreutil.Benchmarks.Report;
using Coreutil.Benchmarks.Tools;

namespace Coreutil.Benchmarks.Groups;

/// <summary>The commands of fleetctl on one machine with a real systemd. Both fleets keep their registry in coreutil's etcd.</summary>
internal sealed class Fleetctl(Bench bench, Contender fleet, Container host)
{
    public static void Measure(Bench bench)
    {
        foreach (var fleet in bench.Turns(Fleets(bench), mostRounds: 1))
        {
            var units = Enumerable.Range(0, bench.Scale.Repeats).Select(UnitFile);
            string[] programs = fleet.Role == Role.Peer ? [Upstream("fleetd"), Upstream("fleetctl")] : [];
            using var host = new Container(bench, units, programs);
            new Fleetctl(bench, fleet, host).MeasureCommands();
        }
    }

    /// <summary>The command of a contender is what stands before "fleetd" and "fleetctl" in the container.</summary>
    private static Contender[] Fleets(Bench bench)
    {
        var ours = new Contender("coreutil", Role.Ours, "coreutil");
        if (Contender.Originals is null || Contender.VersionOf(bench, Upstream("fleetd")) is not { } version)
        {
            return [ours];
        }

        return [ours, new($"fleet {version}", Role.Peer)];
    }

    private static string Upstream(string program) => $"{Contender.Originals}/fleet/{program}";

    private static string UnitName(int number) => $"unit{number}.service";

    private static string UnitFile(int number) => $"/units/{UnitName(number)}";

    private void MeasureCommands()
    {
        host.Run("systemd-run", "--service-type=notify", "coreutil", "etcd", "--data-dir", "/var/lib/etcd");
        string[] socket = ["--socket-property=ListenStream=/run/fleet.sock"];
        host.Run(["systemd-run", "--unit=fleet", .. socket, "--setenv=FLEET_PUBLIC_IP=127.0.0.1", .. fleet.Command, "fleetd"]);
        host.Until($"{string.Join(' ', fleet.Command)} fleetctl list-machines | grep 127.0.0.1");

        Record("submit", "submit", runsAfterwards: false);
        Record("load", "load", runsAfterwards: false);
        Record("start of a loaded unit", "start", runsAfterwards: true);
        Record("stop", "stop", runsAfterwards: false);
        Record("destroy", "destroy", runsAfterwards: false);
        Record("start from nothing", "start", runsAfterwards: true);
    }

    private void Record(string row, string verb, bool runsAfterwards)
    {
        double Milliseconds(int number)
        {
            bench.Pause(200);
            var watch = Stopwatch.StartNew();
            host.Run([.. fleet.Command, "fleetctl", verb, UnitFile(number)]);
            watch.Stop();
            host.Until($"{(runsAfterwards ? "" : "! ")}systemctl is-active {UnitName(number)}");
            return watch.Elapsed.TotalMilliseconds;
        }

        bench.Record(fleet, $"fleetctl {row}", bench.Median(Milliseconds), "ms");
    }
}
