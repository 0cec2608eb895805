using System.Net.Sockets;
using Coreutil.Core.Linux;
using Coreutil.Core.Net;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Etcd.Server.Auth;

/// <summary>
/// Marks a connection over a unix socket if the client's process belongs to root or to this daemon's own user. The kernel reports the user. Both users can
/// read and replace the data directory anyway, so they need no password.
/// </summary>
internal sealed class LocalRoot
{
    private static readonly LocalRoot _mark = new();

    /// <summary>Whether a user has full control over this process and its files.</summary>
    public static bool IsTrusted(uint user) => user == 0 || user == LibC.GetUser();

    public static ConnectionDelegate Recognize(ConnectionDelegate next) => connection =>
    {
        if (connection.Features.Get<IConnectionSocketFeature>()?.Socket is { AddressFamily: AddressFamily.Unix } socket
            && IsTrusted(UnixPeer.Of(socket).User))
        {
            connection.Features.Set(_mark);
        }

        return next(connection);
    };

    /// <summary>Gives the same rights to a request whose sender has proved in another way that it controls the data.</summary>
    public static void Grant(HttpContext context) => context.Features.Set(_mark);
}
