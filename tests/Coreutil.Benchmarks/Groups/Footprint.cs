using Coreutil.Benchmarks.Report;
using Coreutil.Benchmarks.Tools;

namespace Coreutil.Benchmarks.Groups;

/// <summary>What coreutil takes from a small server, beside the latest release.</summary>
internal static class Footprint
{
    private const int Containers = 10;

    private static readonly string _deploySite = $"""
        ip link add own type veth; ip address add 10.0.0.1/24 dev own; ip link set own up; ip link set veth0 up
        ip route add default dev own
        systemctl start docker
        coreutil setup --ingress
        cd /root; mkdir image; cp /usr/bin/busybox image; echo hello >image/index.html
        tar -C image -c . | docker import - web
        printf '%s\n' [Container] Image=localhost/web 'Exec=/busybox httpd -f' >web@.container
        printf '%s\n' [X-Fleet] Instances={Containers} Port=80 Route=http://web.test >>web@.container
        coreutil fleetctl deploy --wait=0s web@.container
        curl --fail --retry 10 --header 'Host: web.test' http://10.0.0.1/
        """;

    public static void Measure(Bench bench)
    {
        Sandbox.SkipWithoutRoot();
        Contender[] programs = [new("coreutil", Role.Ours, Bench.Binary), new("latest release", Role.Peer, Contender.Release)];
        foreach (var program in bench.Turns(programs))
        {
            bench.Record(program, "the binary", new FileInfo(program.Command[0]).Length / 1e6, "MB");
            MeasureNode(bench, program);
            MeasureSite(bench, program);
        }
    }

    private static void MeasureNode(Bench bench, Contender program)
    {
        var commands = Node.OfCoreutil(program.Command[0], Directory.CreateDirectory(bench.NewPath("node")).FullName);
        using var sandbox = new Sandbox(bench, commands.Daemon);
        sandbox.Until("the node", () => bench.Succeeds(sandbox.Inside("sh", "-c", commands.HasMachine)), 200);
        bench.Pause(bench.Scale.IdleSeconds * 1000);
        bench.Record(program, "private memory of an idle node", SumMegabytes(sandbox.Processes), "MB");

        // No process counts a file in memory as its own. It may be open, executed or both.
        string files = string.Join(' ', sandbox.Processes.Select(process => $"{process.Location}/exe {process.Location}/fd"));
        string sizes = bench.Run("sh", "-c", $"find {files} -lname '/memfd:*' -exec stat -L -c '%i %s' {{}} + | sort -u | cut -d' ' -f2");
        double inFiles = sizes.Split('\n', StringSplitOptions.RemoveEmptyEntries).Sum(double.Parse) / 1e6;
        bench.Record(program, "its files in memory", inFiles, "MB");
        sandbox.Stop();
    }

    private static void MeasureSite(Bench bench, Contender program)
    {
        using var host = Container.WithDocker(bench, program.Command[0]);
        host.Run("env", "-u", "TMPDIR", "sh", "-ec", _deploySite);
        bench.Pause(bench.Scale.IdleSeconds * 1000);
        var clients = Find("cat /sys/fs/cgroup/system.slice/system-web.slice/*/cgroup.procs");
        Bench.Require(clients.Length == Containers, $"{Containers} containers have {clients.Length} processes beside them");

        double all = SumMegabytes([.. clients, .. Find("pgrep -x coreutil")]);
        bench.Record(program, "private memory beside each Docker container", SumMegabytes(clients) / Containers, "MB");
        bench.Record(program, $"private memory of setup --ingress with {Containers} containers", all, "MB");

        Usage[] Find(string script) => [.. host.Run("sh", "-c", script).Trim().Split('\n').Select(host.UsageOf)];
    }

    private static double SumMegabytes(Usage[] processes) => processes.Sum(process => process.PrivateBytes) / 1e6;
}
