using Coreutil.Etcd.Rpc;

namespace Coreutil.Etcd.Server.Api.V3;

/// <summary>
/// gRPC's service Health. As in upstream etcd, it knows only the whole server, which serves also without a quorum. It answers while the v3
/// API is off too, because a new cluster must survive its probes until its first election.
/// </summary>
internal static class HealthService
{
    public const string Name = "grpc.health.v1.Health";

    public static bool Has(string path) => path.StartsWith($"/{Name}/", StringComparison.Ordinal);

    public static Task<HealthCheckResponse> CheckAsync(RpcCall call, HealthCheckRequest request) => request.Service.Length == 0
        ? Task.FromResult(new HealthCheckResponse { Status = ServingStatus.Serving })
        : throw new RpcException(new(RpcCode.NotFound, "unknown service"));

    public static async Task WatchAsync(RpcCall call)
    {
        var request = await call.ReadOneAsync(HealthCheckRequest.Parser);
        call.Write(new HealthCheckResponse { Status = request.Service.Length == 0 ? ServingStatus.Serving : ServingStatus.ServiceUnknown });
        await call.FlushAsync(call.Cancel);
        await Task.Delay(Timeout.InfiniteTimeSpan, call.Cancel);
    }
}
