using System.Globalization;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using Coreutil.Core.Linux;
using Coreutil.Core.Net;
using Coreutil.Fleet.Machines;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Fleet.Api.Server;

/// <summary>
/// Names the sender of a request by what the kernel or TLS has proved, and never by the request itself. The three forms differ, so that
/// the subject of a certificate cannot pass for a user.
/// </summary>
internal static class CallerName
{
    private const uint Root = 0;
    private const uint NoLogin = uint.MaxValue;

    /// <summary>Returns <c>USER@HOST</c> for a unix socket, <c>cert:NAME</c> for a client certificate, and else the address.</summary>
    public static string Of(HttpContext http)
    {
        if (http.Features.Get<IConnectionSocketFeature>()?.Socket is { AddressFamily: AddressFamily.Unix } socket)
        {
            var (process, user) = UnixPeer.Of(socket);
            string id = ChoosePerson(user, ReadLoginUser(process)).ToString(CultureInfo.InvariantCulture);
            return $"{ForeignName.Clean(new UserDatabase().TryFindUser(id)?.Name)}@{LocalMachine.ReadHostName()}";
        }

        // A listener asks for a certificate only if it also checks it.
        if (http.Connection.ClientCertificate?.GetNameInfo(X509NameType.SimpleName, forIssuer: false) is { Length: > 0 } subject)
        {
            return $"cert:{ForeignName.Clean(subject)}";
        }

        return http.Connection.RemoteIpAddress?.Unmap().ToString() ?? "unknown";
    }

    /// <summary>
    /// sudo and su keep the login user of a process. It counts only for root, because any process that has none yet may choose one.
    /// </summary>
    internal static uint ChoosePerson(uint user, uint loginUser) => user == Root && loginUser != NoLogin ? loginUser : user;

    private static uint ReadLoginUser(uint process)
    {
        // The process may have ended or be in another namespace, and the kernel may keep no login users.
        string? text = SmallFile.TryReadText(string.Create(CultureInfo.InvariantCulture, $"/proc/{process}/loginuid"));
        return uint.TryParse(text, CultureInfo.InvariantCulture, out uint user) ? user : NoLogin;
    }
}
