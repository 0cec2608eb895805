using System.Text.RegularExpressions;
using Coreutil.Tests.Shared;
using Google.Protobuf;

namespace Coreutil.Benchmarks.Tools;

/// <summary>Makes load of gRPC with one thread of h2load. It does not see the status of a call, so callers check the effect.</summary>
internal static partial class H2Load
{
    /// <summary>Returns the load, and the bytes in the bodies of all answers.</summary>
    public static (Load Load, long Bytes) Run(Bench bench, string url, IMessage request, int connections, int seconds)
    {
        var (body, log) = (bench.NewPath("request"), bench.NewPath("calls"));
        File.WriteAllBytes(body, V3Client.Frame(request).Span);
        string output = bench.Run(
            "h2load", $"--clients={connections}", $"--duration={seconds}", $"--data={body}", $"--log-file={log}",
            "--header=content-type: application/grpc", "--header=te: trailers", url);
        var summary = Summary().Match(output);
        Bench.Require(summary.Success, $"h2load had errors:\n{output}");
        double[] times = [.. File.ReadLines(log).Select(line => double.Parse(line.Split('\t')[2]) / 1000).Order()];
        Bench.Require(times.Length > 0, $"h2load had no answers:\n{output}");
        var load = new Load(times.Length, Errors: 0, seconds, times[times.Length / 2], times[times.Length * 99L / 100]);
        return (load, long.Parse(summary.Groups[1].Value));
    }

    [GeneratedRegex(@"(?s) 0 failed, 0 errored, 0 timeout.*\((\d+)\) data")]
    private static partial Regex Summary();
}
