using System.Diagnostics;
using System.Globalization;
using Coreutil.Benchmarks.Report;
using Coreutil.Benchmarks.Tools;

namespace Coreutil.Benchmarks.Groups;

/// <summary>Brings an image with a changed last layer from one dockerd to another, beside docker save and docker load.</summary>
internal sealed class ImageShipping(Bench bench, string root)
{
    private static readonly Contender _ours = new("coreutil", Role.Ours, Bench.Binary);
    private static readonly Contender _pipe = new("docker save, docker load", Role.Peer, "docker");

    private string Row => $"1 MB changed in {bench.Scale.ImageMegabytes} MB";

    private string Builder => $"DOCKER_HOST=unix://{root}/builder.sock";

    private string Home => $"HOME={root}";

    private long UploadedBytes => new DirectoryInfo($"{root}/0/uploads").GetFiles().Sum(file => file.Length);

    public static void Measure(Bench bench) => Create(bench).WithFirstVersion(Bench.Binary, static (shipping, members) =>
        shipping.MeasureChanges(members));

    public static void MeasureUnchanged(Bench bench)
    {
        foreach (var program in (Contender[])[_ours, new("latest release", Role.Peer, Contender.Release)])
        {
            Create(bench).WithFirstVersion(program.Command[0], (shipping, members) => shipping.MeasureRepeats(program, members));
        }
    }

    private static ImageShipping Create(Bench bench)
    {
        ThreeMembers.SkipUnlessPossible();
        if (!File.Exists("/usr/sbin/dockerd"))
        {
            throw new SkippedException("dockerd is missing: install docker.io");
        }

        return new(bench, Directory.CreateDirectory(bench.NewPath("image")).FullName);
    }

    private void WithFirstVersion(string binary, Action<ImageShipping, ThreeMembers> measure)
    {
        using var builder = StartDocker("builder");
        using var machine = StartDocker("docker");
        using var members = new ThreeMembers(bench, root) { Binary = binary };
        members.Start();
        members.StartWorker();
        Shell($"head -c {bench.Scale.ImageMegabytes}MB /dev/urandom >large; tar -c large | docker import - base; mkdir app");
        File.WriteAllText($"{root}/app/Dockerfile", "FROM base\nCOPY code /\n");
        File.WriteAllText($"{root}/web.container", "[Container]\nImage=localhost/web\n[X-Fleet]\nMachineMetadata=role=worker\n");
        Build();
        measure(this, members);
    }

    private void MeasureRepeats(Contender program, ThreeMembers members)
    {
        members.Upload(["env", Builder, Home, .. members.Fleetctl, "load", $"{root}/web.container"]);
        members.WaitForCopies();
        foreach (var turn in bench.Turns([program]))
        {
            // A member checks a file again that it has not read for a minute, and most deployments come later than that.
            bench.Pause((2 * bench.Scale.IdleSeconds + 1) * 1000);
            var watch = Stopwatch.StartNew();
            bench.Run(["env", Builder, Home, .. members.Fleetctl, "deploy", "--wait=0s", $"{root}/web.container"]);
            bench.Record(turn, $"deploy an unchanged image of {bench.Scale.ImageMegabytes} MB", watch.Elapsed.TotalSeconds, "s");
        }
    }

    /// <summary>Returns the time at which the machine's engine has last loaded or tagged an image. Both times are Unix seconds.</summary>
    private double ReadArrival(double since)
    {
        string events = $"docker -H unix://$PWD/docker.sock events --since {since:F3} --until $(date +%s.%N) -f event=load -f event=tag";
        return double.Parse(Shell(events + " --format '{{.TimeNano}}' | tail -n 1")) / 1e9;
    }

    private void MeasureChanges(ThreeMembers members)
    {
        double peak = members.Upload(["env", Builder, Home, .. members.Fleetctl, "load", $"{root}/web.container"]);
        foreach (var program in bench.Turns([_ours, _pipe]))
        {
            members.WaitForCopies();
            Build();
            var before = members.ReadReceivedByWorker();
            double begun = (DateTime.UtcNow - DateTime.UnixEpoch).TotalSeconds;
            long sent = program == _ours ? Deploy(members) : Pipe();
            bench.Record(program, $"{Row}: until the engine has it", ReadArrival(begun) - begun, "s");
            bench.Record(program, $"{Row}: uploaded", sent / 1e6, "MB");
            long received = program == _ours ? CountReceived(members, before) : sent;
            bench.Record(program, $"{Row}: received by the machine", received / 1e6, "MB");
            Shell("docker -H unix://$PWD/docker.sock image inspect $(docker images -q web)");
            if (program == _ours)
            {
                var watch = Stopwatch.StartNew();
                Shell("docker save web | wc -c");
                bench.Record(program, $"{Row}: docker save alone", watch.Elapsed.TotalSeconds, "s");
            }
        }

        bench.Record(_ours, "peak memory of fleetctl in the first upload", peak / 1e6, "MB");
        bench.Record(_ours, "most growth of a member's memory", members.Growth / 1e6, "MB");
    }

    private static long CountReceived(ThreeMembers members, Dictionary<string, long> before)
    {
        long received = members.ReadReceivedByWorker().Sum(socket => socket.Value - before.GetValueOrDefault(socket.Key));
        Bench.Require(received >= 1_000_000, $"the worker's open connections show only {received} bytes, and so not the new layer");
        return received;
    }

    private long Deploy(ThreeMembers members)
    {
        long before = UploadedBytes;
        members.Upload(["env", Builder, Home, .. members.Fleetctl, "deploy", "--wait=0s", $"{root}/web.container"]);
        return UploadedBytes - before;
    }

    private long Pipe()
    {
        string count = Shell("{ docker save web | tee /dev/fd/3 | docker -H unix://$PWD/docker.sock load >/dev/null; } 3>&1 | wc -c");
        return long.Parse(count, CultureInfo.InvariantCulture);
    }

    private void Build() => Shell("head -c 1MB /dev/urandom >app/code; DOCKER_BUILDKIT=0 docker build --quiet --tag web app");

    private string Shell(string script) => bench.Run("env", "-C", root, Builder, "bash", "-eo", "pipefail", "-c", script);

    private Child StartDocker(string name)
    {
        string socket = $"unix://{root}/{name}.sock";
        var daemon = new Child(
            bench,
            "unshare", "--net", "--pid", "--mount-proc", "--kill-child", "sh", "-ec", "mount -t tmpfs run /run; exec \"$0\" \"$@\"",
            "/usr/sbin/dockerd", $"--data-root={root}/{name}", $"--host={socket}", "--bridge=none", "--iptables=false");
        try
        {
            bench.Until("dockerd", daemon, () => bench.Succeeds("docker", "-H", socket, "version"), pauseMilliseconds: 200);
            return daemon;
        }
        catch
        {
            daemon.Dispose();
            throw;
        }
    }
}
