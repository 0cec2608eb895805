using System.Collections.Immutable;

namespace Coreutil.FunctionalTests.Units;

/// <summary>Runs scenarios under one manager in a new host, so the managers share no ports or directories.</summary>
internal static class ScenarioHost
{
    private const int ScenarioTimeoutSeconds = 180;
    private const string Unitctl = "/t/bin/coreutil unitctl --state-dir /run/unitd";

    /// <summary>The directory for the files that help to analyse a difference.</summary>
    public static string Reports => Directory.CreateDirectory(Path.Combine(Published.Root, "out", "differential")).FullName;

    public static async Task<Dictionary<string, Observation>> RunAsync(string manager, ImmutableArray<Scenario> scenarios, int parallel)
    {
        using var directory = new TemporaryDirectory();
        string[] binds = [.. scenarios.Select(scenario => scenario.Needed).OfType<string>().Distinct().Select(path => $"{path}:{path}")];
        await using var host = await NspawnHost.StartAsync(
            directory["host"], upper => Task.Run(() => Prepare(upper, manager, scenarios)), binds: binds);

        // Specifiers show the host's name. The files lie in memory, because a busy disk can delay a service beyond its timeout.
        await host.ShellAsync("hostname scenarios && mkdir /t && mount -t tmpfs tmpfs /t && cp -a /prepared/. /t");
        await (manager == "unitd" ? StartUnitdAsync(host) : MonitorSystemdAsync(host));
        await WaitForMonitorAsync(host, manager, "firstbell");

        // A reload of the manager resets start limits and results of all units, so no other scenario may run beside it.
        await DriveAsync(host, manager, scenarios.Where(scenario => scenario.ReloadsManager), parallel: 1);
        await DriveAsync(host, manager, scenarios.Where(scenario => !scenario.ReloadsManager), parallel);
        await (manager == "unitd" ? CollectFromUnitdAsync(host) : CollectFromSystemdAsync(host));
        await WaitForMonitorAsync(host, manager, "lastbell");
        return ObservationReader.Read(host, manager, scenarios);
    }

    private static async Task DriveAsync(NspawnHost host, string manager, IEnumerable<Scenario> scenarios, int parallel)
    {
        string names = string.Join(' ', scenarios.Select(scenario => scenario.Name));
        await host.RunAsync(
            $"echo {names} | xargs -rP {parallel} -n 1 timeout {ScenarioTimeoutSeconds} /t/bin/drive {manager}", TimeSpan.FromMinutes(20));
    }

    private static async Task StartUnitdAsync(NspawnHost host)
    {
        const string Unitd = "/t/bin/coreutil unitd --state-dir /run/unitd --unit-path /t/unitd/units";
        await host.StartInsideAsync($"unshare --mount --propagation private {Unitd} 2>/t/unitd/log");
        await host.StartInsideAsync($"until {Unitctl} monitor >/t/unitd/monitor; do sleep 0.1; done");
    }

    private static async Task MonitorSystemdAsync(NspawnHost host)
    {
        const string Match = "type=signal,interface=org.freedesktop.DBus.Properties,path_namespace=/org/freedesktop/systemd1/unit";

        // systemd sends signals to a bus only while a client has subscribed. systemctl --wait does this.
        await host.StartInsideAsync("systemctl --wait start keeper.service");
        await host.StartInsideAsync($"busctl monitor --json=short --match={Match} >/t/systemd/monitor");
    }

    /// <summary>Runs a unit until the monitor shows it, and saves the lines before it. No earlier state is on its way then.</summary>
    private static Task<string> WaitForMonitorAsync(NspawnHost host, string manager, string bell)
    {
        string control = manager == "unitd" ? Unitctl : "systemctl";
        return host.UntilAsync($"cd /t/{manager} && {control} start {bell} && grep -q {bell} monitor && sed '/{bell}/Q' monitor >states");
    }

    private static async Task CollectFromUnitdAsync(NspawnHost host)
    {
        string log = await host.ShellAsync("cp -r /run/unitd/journal /t/unitd/ && cat /t/unitd/log");
        await File.WriteAllTextAsync(Path.Combine(Reports, "unitd.log"), log);

        // The units survive a crash of unitd, so the scenarios may not reveal it.
        Assert.False(log.Contains("the units keep running, and it is started again", StringComparison.Ordinal), log);
    }

    private static async Task CollectFromSystemdAsync(NspawnHost host)
    {
        await host.ShellAsync("journalctl --sync; journalctl --quiet --output json SYSLOG_IDENTIFIER=systemd >/t/systemd/journal");
        File.Copy(host.Inside("/t/systemd/journal"), Path.Combine(Reports, "systemd.journal"), overwrite: true);
    }

    private static void Prepare(string upper, string manager, ImmutableArray<Scenario> scenarios)
    {
        string tools = Directory.CreateDirectory($"{upper}/prepared/bin").FullName;
        File.Copy(Published.Binary, $"{tools}/coreutil");
        foreach (string tool in (string[])["serve", "say", "drive"])
        {
            File.Copy($"{Published.Root}/tests/Coreutil.FunctionalTests/Units/Host/{tool}", $"{tools}/{tool}");
        }

        const string Bell = "[Unit]\nStartLimitIntervalSec=0\n[Service]\nType=oneshot\nExecStart=/bin/true\n";
        string units = manager == "unitd" ? $"{upper}/prepared/unitd/units" : $"{upper}/etc/systemd/system";
        Write($"{units}/keeper.service", "[Service]\nExecStart=/bin/sleep infinity\n");
        Write($"{units}/firstbell.service", Bell);
        Write($"{units}/lastbell.service", Bell);
        foreach (var scenario in scenarios)
        {
            string directory = Directory.CreateDirectory($"{upper}/prepared/{manager}/{scenario.Name}").FullName;
            File.WriteAllLines($"{directory}/steps", scenario.StepsFor(manager));
            File.WriteAllLines($"{directory}/units", scenario.ObservedUnits.Select(scenario.FullName));
            foreach (var (name, text) in scenario.Units)
            {
                Write($"{units}/{scenario.FullName(name)}", scenario.TextFor(manager, name, text));
            }
        }
    }

    private static void Write(string path, string text)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        File.WriteAllText(path, text);
    }
}
