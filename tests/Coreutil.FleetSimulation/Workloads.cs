namespace Coreutil.FleetSimulation;

/// <summary>The units of a simulation.</summary>
internal static class Workloads
{
    /// <summary>The service that has an instance on each machine.</summary>
    public const string Web = "web";

    private const int InstancesOfOthers = 10;

    /// <summary>The cheapest case: one file without rules.</summary>
    public static IEnumerable<(string Name, string Text)> Plain(int units) =>
        Enumerable.Range(0, units).Select(number => ($"unit@{number}.service", "[Service]\nExecStart=/bin/sleep 1000\n"));

    public static IEnumerable<(string Name, string Text)> Announced(int units) =>
        Plain(units).Select(unit => (unit.Name, $"{unit.Text}\n[X-Fleet]\nAnnounce=/services/web/%i\nAnnouncePort=8080\n"));

    /// <summary>Returns one large service and many small ones, each with its own file.</summary>
    public static IEnumerable<(string Name, string Text)> Realistic(int machines, int units)
    {
        int instances = Math.Min(InstancesOfOthers, machines);
        var others = Enumerable.Range(0, units - machines).Select(number => (Service: number / instances, Instance: number % instances));
        return Enumerable.Range(0, machines).Select(number => ($"{Web}@{number}.service", FileOf(Web, version: 1, megabytes: 256)))
            .Concat(others.Select(unit => (
                $"app{unit.Service}@{unit.Instance}.service", FileOf($"app{unit.Service}", version: 1, 32 << (unit.Service % 4)))));
    }

    public static string FileOf(string service, int version, int megabytes) => $"""
        [Service]
        ExecStart=/bin/{service} --version {version}

        [X-Fleet]
        Conflicts={service}@*
        Memory={megabytes}M
        Announce=/services/{service}/%i
        AnnouncePort=8080
        AnnounceDelaySec=0

        """;
}
