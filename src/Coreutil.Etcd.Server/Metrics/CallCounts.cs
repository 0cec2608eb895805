using Coreutil.Core.Metrics;
using Coreutil.Etcd.Rpc;

namespace Coreutil.Etcd.Server.Metrics;

/// <summary>The metrics of one method of the v3 API, with the names and labels that servers of gRPC have in Go.</summary>
/// <param name="method">The service and the method, as in the path of gRPC.</param>
/// <param name="type"><see cref="Unary"/>, <c>server_stream</c> or <c>bidi_stream</c>.</param>
internal sealed class CallCounts(string method, string type)
{
    public const string Unary = "unary";
    private const string StartedName = "grpc_server_started_total";
    private const string HandledName = "grpc_server_handled_total";

    private readonly long[] _handled = new long[(int)RpcCode.Unauthenticated + 1];
    private readonly Histogram _durations = new("grpc_server_handling_seconds", "The duration of calls with one answer.", 0.000625, 15);

    public Counter Started { get; } = new();

    public Counter ReceivedBytes { get; } = new();

    public Counter SentBytes { get; } = new();

    private bool HasDurations => type == Unary && Started.Value > 0;

    private (string Name, string Value)[] Labels =>
        [("grpc_method", method.Split('/')[1]), ("grpc_service", method.Split('/')[0]), ("grpc_type", type)];

    public static void Write(PrometheusText output, CallCounts[] all)
    {
        output.Family(StartedName, MetricType.Counter, "Calls that have begun.");
        foreach (var counts in all)
        {
            output.Sample(StartedName, counts.Started.Value, counts.Labels);
        }

        output.Family(HandledName, MetricType.Counter, "Calls that have ended, by their status.");
        foreach (var counts in all)
        {
            counts.WriteHandled(output);
        }

        all[0]._durations.WriteFamily(output);
        foreach (var counts in all.Where(counts => counts.HasDurations))
        {
            counts._durations.WriteSamples(output, counts.Labels);
        }

        var (received, sent) = (all.Sum(counts => counts.ReceivedBytes.Value), all.Sum(counts => counts.SentBytes.Value));
        output.Counter("etcd_network_client_grpc_received_bytes_total", "Bytes of the messages from clients of gRPC.", received);
        output.Counter("etcd_network_client_grpc_sent_bytes_total", "Bytes of the messages to clients of gRPC.", sent);
    }

    public void CountEnd(RpcCode code, TimeSpan took)
    {
        Interlocked.Increment(ref _handled[(int)code]);
        _durations.Observe(took);
    }

    /// <summary>A method in use has all codes, because Prometheus sees no rise in the first sample of a series.</summary>
    private void WriteHandled(PrometheusText output)
    {
        foreach (var code in Started.Value > 0 ? Enum.GetValues<RpcCode>() : [RpcCode.Ok])
        {
            string name = code == RpcCode.Ok ? "OK" : code.ToString();
            output.Sample(HandledName, Interlocked.Read(ref _handled[(int)code]), [("grpc_code", name), .. Labels]);
        }
    }
}
