using Coreutil.Core.Net;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace Coreutil.Proxy.Ingress;

/// <summary>What an ingress allows its clients. docs/reference/ingress-http.md states the defaults.</summary>
public sealed record IngressLimits
{
    private const int HeaderBytes = 32 << 10;

    /// <summary>The limit of open files. Clients never get them all, because a new table and a certificate need some too.</summary>
    public long Descriptors { get; init; } = long.MaxValue;

    public int Connections { get => Math.Min(field, ConnectionBudget.MostConnections(Descriptors)); init; } = 20_000;

    /// <summary>For one IPv4 address or one /64 of IPv6, unless that is a trusted proxy.</summary>
    public int ConnectionsOfClient { get; init; } = 2_000;

    /// <summary>The time for a handshake and for the headers of a request, and the grace period of the lowest rate.</summary>
    public TimeSpan ClientTimeout { get; init; } = TimeSpan.FromSeconds(10);

    public int LowestBytesPerSecond { get; init; } = 240;

    /// <summary>The time between two requests of a connection.</summary>
    public TimeSpan IdleTimeout { get; init; } = TimeSpan.FromSeconds(130);

    /// <summary>The time without progress in a request, a response or a tunnel.</summary>
    public TimeSpan SilenceTimeout { get; init; } = TimeSpan.FromHours(1);

    internal MinDataRate LowestRate => new(LowestBytesPerSecond, ClientTimeout);

    internal void ApplyTo(KestrelServerLimits limits)
    {
        limits.MaxRequestBodySize = null;
        limits.MaxRequestLineSize = 16 << 10;
        limits.MaxRequestHeadersTotalSize = HeaderBytes;
        limits.MaxRequestHeaderCount = 200;
        limits.Http2.MaxStreamsPerConnection = 100;
        limits.KeepAliveTimeout = IdleTimeout;
        limits.RequestHeadersTimeout = ClientTimeout;

        // A longer field ends the whole connection, while the limit of all headers refuses only the request.
        limits.Http2.MaxRequestHeaderFieldSize = 2 * HeaderBytes;

        // Kestrel reopens this window when half of it is read, so an unread upload of 768 KiB would block the others in a smaller one.
        limits.Http2.InitialConnectionWindowSize = 2 << 20;

        // ClientPace applies the lowest rate to each request.
        limits.MinRequestBodyDataRate = null;
        limits.MinResponseDataRate = null;
    }
}
