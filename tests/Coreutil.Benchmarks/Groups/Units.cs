using System.Diagnostics;
using Coreutil.Benchmarks.Report;
using Coreutil.Benchmarks.Tools;

namespace Coreutil.Benchmarks.Groups;

/// <summary>unitd and systemd start and stop the same services, each in a new container.</summary>
internal static class Units
{
    private const int IdleSeconds = 5;
    private static readonly Contender _unitd = new("unitd", Role.Ours, "coreutil", "unitctl", "--state-dir", "/run/unitd");
    private static readonly Contender _systemd = new("systemd", Role.Peer, "systemctl");

    public static void Measure(Bench bench)
    {
        foreach (var manager in bench.Turns([_unitd, _systemd], mostRounds: 2))
        {
            string directory = manager == _unitd ? "/units" : "/etc/systemd/system";
            using var host = new Container(bench, bench.Scale.Units.SelectMany(Names).Select(name => $"{directory}/{name}"));
            var processes = Array.ConvertAll(manager == _unitd ? StartUnitd(host) : ["1"], host.UsageOf);
            void Record(string verb, int count, int running)
            {
                double cpu = processes.Sum(process => process.CpuSeconds);
                var watch = Stopwatch.StartNew();
                host.Run([.. manager.Command, verb, .. Names(count)]);
                host.Until($"[ $(pgrep -c -x sleep) = {running} ]");
                bench.Record(manager, $"{count:N0} units: {verb}", watch.Elapsed.TotalSeconds, "s");
                bench.Record(manager, $"{count:N0} units: {verb}, CPU of the manager", processes.Sum(process => process.CpuSeconds) - cpu, "s");
            }

            void RecordIdleTime(int count)
            {
                double cpu = processes.Sum(process => process.CpuSeconds);
                bench.Pause(IdleSeconds * 1000);
                double used = processes.Sum(process => process.CpuSeconds) - cpu;
                bench.Record(manager, $"{count:N0} units: {IdleSeconds} s without work, CPU of the manager", used, "s");
            }

            foreach (int count in bench.Scale.Units)
            {
                Record("start", count, running: count);
                bench.Record(manager, $"{count:N0} units: memory of the manager", processes.Sum(process => process.ResidentBytes) / 1e6, "MB");
                if (count == bench.Scale.Units[^1])
                {
                    RecordIdleTime(count);
                }

                Record("stop", count, running: 0);
            }
        }
    }

    private static IEnumerable<string> Names(int count) => Enumerable.Range(1, count).Select(number => $"unit{number}of{count}.service");

    /// <summary>Returns the IDs of unitd's processes. unitd gets a cgroup that it may divide, as systemd has one.</summary>
    private static string[] StartUnitd(Container host)
    {
        host.Run(
            "systemd-run", "--unit=unitd", "--property=Delegate=yes", "--property=TasksMax=infinity",
            "coreutil", "unitd", "--state-dir", "/run/unitd", "--unit-path", "/units");
        host.Until("[ -S /run/unitd/unitd.sock ]");
        string main = host.Run("systemctl", "show", "--value", "--property=MainPID", "unitd").Trim();
        return [main, .. host.Run("pgrep", "-P", main).Trim().Split('\n')];
    }
}
