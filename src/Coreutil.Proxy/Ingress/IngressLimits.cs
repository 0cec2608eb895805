using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace Coreutil.Proxy.Ingress;

/// <summary>What an ingress allows its clients. docs/reference/ingress.md states the defaults.</summary>
public sealed record IngressLimits
{
    private const int HeaderBytes = 32 << 10;
    private const int LowestBytesPerSecond = 240;

    public int Connections { get; init; } = 20_000;

    /// <summary>For one IPv4 address or one /64 of IPv6, unless that is a trusted proxy.</summary>
    public int ConnectionsOfClient { get; init; } = 2_000;

    /// <summary>The time for a handshake and for the headers of a request, and the grace period of the lowest rate.</summary>
    public TimeSpan ClientTimeout { get; init; } = TimeSpan.FromSeconds(10);

    internal void ApplyTo(KestrelServerLimits limits)
    {
        limits.MaxRequestBodySize = null;
        limits.MaxRequestLineSize = 16 << 10;
        limits.MaxRequestHeadersTotalSize = HeaderBytes;
        limits.MaxRequestHeaderCount = 200;
        limits.Http2.MaxRequestHeaderFieldSize = HeaderBytes;
        limits.Http2.MaxStreamsPerConnection = 100;
        limits.KeepAliveTimeout = TimeSpan.FromSeconds(130);
        limits.RequestHeadersTimeout = ClientTimeout;
        limits.MinRequestBodyDataRate = new(LowestBytesPerSecond, ClientTimeout);
        limits.MinResponseDataRate = new(LowestBytesPerSecond, ClientTimeout);
    }
}
