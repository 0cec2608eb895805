using System.Diagnostics;
using System.Runtime.InteropServices;
using Coreutil.Benchmarks.Groups;
using Coreutil.Benchmarks.Report;
using Coreutil.Benchmarks.Tools;

// `./build.sh bench` runs this program in the root of the repository. page.md describes the method.
OrderedDictionary<string, Action<Bench>> groups = new()
{
    ["limits"] = Limits.Measure,
    ["node"] = Node.Measure,
    ["etcd"] = Requests.MeasureOneMember,
    ["cluster"] = Requests.MeasureClusters,
    ["watchers"] = Watchers.Measure,
    ["keys"] = Keys.Measure,
    ["v3"] = V3.Measure,
    ["etcdctl"] = Etcdctl.Measure,
    ["growth"] = Growth.Measure,
    ["footprint"] = Footprint.Measure,
    ["idle-disk"] = IdleDisk.Measure,
    ["ingress"] = Ingress.Measure,
    ["private-ports"] = PortFilter.Measure,
    ["confd"] = Confd.Measure,
    ["fleet"] = Fleet.MeasureStart,
    ["fleet-idle"] = Fleet.MeasureIdle,
    ["fleet-engine"] = Fleet.MeasureEngine,
    ["gateway"] = Gateway.Measure,
    ["fleetctl"] = Fleetctl.Measure,
    ["deploy"] = Deploy.Measure,
    ["scaling"] = Scaling.Measure,
    ["shipping"] = Shipping.Measure,
    ["client"] = Client.Measure,
    ["images"] = ImageShipping.Measure,
    ["images-unchanged"] = ImageShipping.MeasureUnchanged,
    ["backups"] = DataBackups.Measure,
    ["units"] = Units.Measure,
};
string[]? targets = args.Where(argument => argument != "--quick").ToArray() switch
{
    [] => [.. groups.Keys],
    ["--target", "page"] => [],
    ["--target", var names] when names.Split(',').All(groups.ContainsKey) => names.Split(','),
    _ => null,
};
if (targets is null)
{
    Console.Error.WriteLine($"usage: ./build.sh bench [--quick] [--target page|GROUP,…]; groups: {string.Join(' ', groups.Keys)}");
    return 2;
}

var scale = args.Contains("--quick") ? Scale.Quick : Scale.Full;
Directory.CreateDirectory(scale.SampleDirectory);

using var interrupted = new CancellationTokenSource();
using var onInterrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, Interrupt);
using var onTerminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, Interrupt);
using var onHangUp = PosixSignalRegistration.Create(PosixSignal.SIGHUP, Interrupt);

string[] failed = [.. targets.Where(target => !interrupted.IsCancellationRequested && !TryMeasure(target))];
if (interrupted.IsCancellationRequested)
{
    return 130;
}

if (failed.Length > 0)
{
    Console.Error.WriteLine($"bench: the page is unchanged. Repeat the failed groups with --target {string.Join(',', failed)}");
    return 1;
}

Result[] results = [.. groups.Keys.Select(SampleFile).Where(File.Exists).Select(Result.Load)];
if (results.Length < groups.Count && scale == Scale.Full)
{
    Console.Error.WriteLine($"bench: the page is unchanged, because {scale.SampleDirectory} has only {results.Length} of {groups.Count} groups. ./build.sh bench measures all");
    return targets.Length == 0 ? 1 : 0;
}

foreach (var (name, text) in Page.Files(File.ReadAllText(Bench.Source("page.md")), results))
{
    File.WriteAllText(Path.Combine(scale.PageDirectory, name), text);
}

Console.WriteLine($"bench: wrote {scale.PageDirectory}/performance.md with {results.Length} of {groups.Count} groups");
return 0;

bool TryMeasure(string group)
{
    Console.WriteLine($"bench: measuring {group}");
    var watch = Stopwatch.StartNew();
    using var bench = new Bench(scale, interrupted.Token);
    try
    {
        groups[group](bench);
        interrupted.Token.ThrowIfCancellationRequested();
        var result = new Result(group, Machine.Describe(bench), bench.Samples);
        result.Save(SampleFile(group));
        Console.WriteLine($"{Tables.OfGroup(result.Rows())}\nbench: {group} took {watch.Elapsed.TotalSeconds:0} s\n");
        return true;
    }
    catch (SkippedException reason)
    {
        Console.Error.WriteLine($"bench: skipped {group}: {reason.Message}");
        return true;
    }
    catch (Exception error)
    {
        Console.Error.WriteLine(interrupted.IsCancellationRequested ? "bench: interrupted" : $"bench: {group} failed: {error}");
        return false;
    }
}

string SampleFile(string group) => Path.Combine(scale.SampleDirectory, $"{group}.json");

// The current group ends with an exception, and so removes its processes and files.
void Interrupt(PosixSignalContext signal)
{
    signal.Cancel = true;
    interrupted.Cancel();
}
