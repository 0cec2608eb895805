using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Api.Server;

internal static partial class ApiLog
{
    [LoggerMessage(16, LogLevel.Information, "Created Unit({Unit}) with desired state {State}")]
    public static partial void JobCreated(this ILogger log, string unit, string state);

    [LoggerMessage(17, LogLevel.Information, "Desired state of Unit({Unit}) is {State}")]
    public static partial void TargetStateSet(this ILogger log, string unit, string state);

    [LoggerMessage(18, LogLevel.Information, "Destroyed Unit({Unit})")]
    public static partial void JobDestroyed(this ILogger log, string unit);

    [LoggerMessage(19, LogLevel.Debug, "The client of {Path} left")]
    public static partial void ClientLeft(this ILogger log, string path);

    [LoggerMessage(35, LogLevel.Debug, "HTTP {Method} {Path}{Query}")]
    public static partial void RequestCame(this ILogger log, string method, string path, Microsoft.AspNetCore.Http.QueryString query);

    [LoggerMessage(20, LogLevel.Error, "{Method} {Path}: {Cause}")]
    public static partial void RequestFailed(this ILogger log, string method, string path, string cause);

    [LoggerMessage(27, LogLevel.Error, "{Failure}; the previous files stay in use")]
    public static partial void TlsFilesUnusable(this ILogger log, string failure);

    [LoggerMessage(90, LogLevel.Warning, "{Warning}")]
    public static partial void CertificateIsFaulty(this ILogger log, string warning);

    [LoggerMessage(41, LogLevel.Warning, "Refused a TLS connection from {Client}: {Reason} ({Untold} more were refused since the last line)")]
    public static partial void TlsClientRefused(this ILogger log, string client, string reason, int untold);

    [LoggerMessage(42, LogLevel.Warning, "Everyone who can connect to the TCP socket '{Name}' of the service manager can run commands as root on all machines. FileDescriptorName=readonly in the socket unit prevents that, and so does tls with tls_client_ca_file")]
    public static partial void SocketIsOpen(this ILogger log, string name);
}
