using Coreutil.Core.Terminals;
using Coreutil.Fleet.Registry.Records;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Ingress.Certificates;

internal static partial class CertificateLog
{
    private const int LongestText = 500;

    /// <summary>Logs why a host gets no new certificate, and returns the record with that reason.</summary>
    public static CertificateRecord Fail(ILogger log, string host, CertificateRecord record, string reason)
    {
        string error = Clean(reason);
        NotIssued(log, host, error);
        return record with { Error = error };
    }

    /// <summary>Makes a text of the CA fit for one line of a terminal.</summary>
    public static string Clean(string text) => PlainText.Of(string.Concat(text.EnumerateRunes().Take(LongestText)));

    [LoggerMessage(122, LogLevel.Information, "The new certificate for {Host} expires at {Expires:u}")]
    public static partial void Issued(ILogger log, string host, DateTimeOffset? expires);

    [LoggerMessage(180, LogLevel.Information, "The certificate for {Host} will be renewed at {RenewAt:u}, as its CA suggests{Explanation}")]
    public static partial void RenewalMoved(ILogger log, string host, DateTimeOffset? renewAt, string explanation);

    [LoggerMessage(181, LogLevel.Warning, "No renewal information for {Host}, so its time of renewal stays: {Reason}")]
    public static partial void NoRenewalWindow(ILogger log, string host, string reason);

    [LoggerMessage(182, LogLevel.Warning, "The earlier order for {Host} did not yield a certificate, so fleet orders again: {Reason}")]
    public static partial void OrderGivenUp(ILogger log, string host, string reason);

    [LoggerMessage(183, LogLevel.Warning, "{Warning}")]
    public static partial void BadContact(ILogger log, string warning);

    [LoggerMessage(121, LogLevel.Warning, "No new certificate for {Host}: {Reason}")]
    private static partial void NotIssued(ILogger log, string host, string reason);
}
