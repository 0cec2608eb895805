using System.Net;
using System.Net.Sockets;
using Coreutil.Etcd.Server.Settings;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Etcd.Server.Auth;

/// <summary>The client of a request, with its credentials and its address.</summary>
/// <param name="Address">The IP address. For IPv6 it is the network, because one host can use all addresses of its network.</param>
internal readonly record struct Caller(string? Authorization, string Address, CancellationToken Gone)
{
    /// <summary>The client needs no password, because <see cref="LocalRoot"/> has marked it.</summary>
    public bool IsLocalRoot { get; init; }

    /// <summary>Null unless the request comes from a worker.</summary>
    public WorkerCall? Worker { get; init; }

    /// <summary>The client as its own machine has seen it. Null if that is another host, or if nobody has asked.</summary>
    public LocalCaller? Local { get; init; }

    public static Caller Of(HttpContext context) =>
        new(context.Request.Headers.Authorization, AddressOf(context.Connection.RemoteIpAddress), context.RequestAborted)
        {
            IsLocalRoot = context.Features.Get<LocalRoot>() is not null,
            Worker = context.Features.Get<WorkerCall>(),
            Local = context.Features.Get<WorkerCall>() is { } worker ? worker.Client : context.Features.Get<LocalCaller>(),
        };

    internal static string AddressOf(IPAddress? address) => address is { AddressFamily: AddressFamily.InterNetworkV6, IsIPv4MappedToIPv6: false }
        ? Convert.ToHexString(address.GetAddressBytes().AsSpan(0, 8))
        : address?.MapToIPv4().ToString() ?? "";
}
