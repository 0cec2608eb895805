using System.Buffers;
using System.Text.Json;
using System.Text.RegularExpressions;
using Coreutil.Etcd.Rpc;
using Coreutil.Tests.Shared;
using Google.Protobuf;

namespace Coreutil.Benchmarks.Tools;

/// <summary>
/// Makes load with one thread of h2load. It does not see the status of a call of gRPC, so callers check the effect.
/// </summary>
internal static partial class H2Load
{
    /// <summary>Calls a method of gRPC. Returns the load, and the bytes in the bodies of all answers.</summary>
    public static (Load Load, long Bytes) Run(Bench bench, string url, IMessage request, int connections, int seconds) => Run(
        bench, V3Client.Frame(request).Span, connections, seconds, "--header=content-type: application/grpc", "--header=te: trailers", url);

    /// <summary>Sends the same to the JSON gateway, over HTTP/1.</summary>
    public static Load RunJson(Bench bench, string url, IMessage request, int connections, int seconds)
    {
        var body = new ArrayBufferWriter<byte>();
        using (var json = new Utf8JsonWriter(body))
        {
            ProtoJsonWriter.Write(json, request);
        }

        return Run(bench, body.WrittenSpan, connections, seconds, "--h1", url).Load;
    }

    private static (Load Load, long Bytes) Run(
        Bench bench, ReadOnlySpan<byte> request, int connections, int seconds, params string[] target)
    {
        string body = bench.NewPath("request");
        File.WriteAllBytes(body, request);
        return Measure(bench, connections, seconds, [$"--data={body}", .. target]);
    }

    public static (Load Load, long Bytes) Measure(Bench bench, int connections, int seconds, string[] target)
    {
        string log = bench.NewPath("calls");
        string output = bench.Run(["h2load", $"--clients={connections}", $"--duration={seconds}", $"--log-file={log}", .. target]);
        var summary = Summary().Match(output);
        Bench.Require(summary.Success, $"h2load had errors:\n{output}");
        double[] times = [.. File.ReadLines(log).Select(line => double.Parse(line.Split('\t')[2]) / 1000).Order()];
        Bench.Require(times.Length > 0, $"h2load had no answers:\n{output}");
        var load = new Load(times.Length, Errors: 0, seconds, times[times.Length / 2], times[times.Length * 99L / 100]);
        return (load, long.Parse(summary.Groups[1].Value));
    }

    /// <summary>Returns the rate of a fixed number of requests over HTTP/1.</summary>
    public static double MeasureBurst(Bench bench, Sandbox sandbox, int connections, int requests, string url) =>
        MeasureRate(bench, sandbox.Inside("h2load", "--h1", $"--clients={connections}", $"--requests={requests}", url));

    /// <param name="command">Runs h2load with a fixed number of requests.</param>
    public static double MeasureRate(Bench bench, params string[] command)
    {
        string output = bench.Run(command);
        Bench.Require(Summary().IsMatch(output), $"h2load had errors:\n{output}");
        return double.Parse(Rate().Match(output).Groups[1].Value);
    }

    [GeneratedRegex(@"([\d.]+) req/s")]
    private static partial Regex Rate();

    [GeneratedRegex(@"(?s) 0 failed, 0 errored, 0 timeout.*\((\d+)\) data")]
    private static partial Regex Summary();
}
