using System.Security.Cryptography;
using Coreutil.Fleet.Jobs.Routes;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Proxy.Ingress;

namespace Coreutil.Fleet.Ingress.Certificates;

/// <summary>Decides when a certificate is ordered, and whether one is usable.</summary>
public static class CertificateRules
{
    private const int HourlyAttempts = 48;

    /// <summary>A stored order is only read, which counts against no limit of a CA.</summary>
    private static readonly TimeSpan _resumePause = TimeSpan.FromMinutes(2);

    public static string SecretOf(string host) => $"acme-cert.{host}";

    /// <summary>Makes the next attempt due. The attempts stay counted, so a further failure brings the long pause back.</summary>
    public static CertificateRecord EndPause(CertificateRecord record, DateTimeOffset now) =>
        record with { RetryAt = null, RenewAt = record.RenewAt > now ? now : record.RenewAt };

    /// <param name="isStored">False if the record's secret is gone, which is how an operator asks for a new key.</param>
    public static bool IsDue(CertificateRecord record, bool isStored, AcmeSource source, DateTimeOffset now)
    {
        bool isPausing = HasSameSettings(record, source) && now < record.RetryAt;
        bool hasOrder = record.Order is not null && record.OrderedFrom == source.Url;
        bool isGood = isStored && record.Issuer == source.Url && now < record.RenewAt;
        return !isPausing && (hasOrder || !isGood);
    }

    /// <summary>Counts an attempt, and sets the pause that follows a crash.</summary>
    public static CertificateRecord BeginOrder(CertificateRecord record, AcmeSource source, DateTimeOffset now)
    {
        bool isSame = HasSameSettings(record, source);
        var begun = record with
        {
            OrderedFrom = source.Url,
            Contact = source.Email ?? "",
            Attempts = isSame ? record.Attempts + 1 : 1,
            Error = isSame ? record.Error : null,
            Order = record.OrderedFrom == source.Url ? record.Order : null,
        };
        return Pause(begun, needsNewOrder: false, retryAfter: null, now);
    }

    /// <summary>Sets the time of the next attempt.</summary>
    /// <param name="needsNewOrder">A stored order is of no use, so the next attempt counts against the limits of the CA.</param>
    public static CertificateRecord Pause(CertificateRecord record, bool needsNewOrder, TimeSpan? retryAfter, DateTimeOffset now)
    {
        var pause = !needsNewOrder && HasRecentOrder(record, now) ? _resumePause : PauseAfter(record.Attempts);
        return record with { RetryAt = now + (retryAfter > pause ? retryAfter : pause) };
    }

    /// <summary>After a day a new order may replace the stored one, so an order that is stuck at the CA blocks no host for good.</summary>
    public static bool HasRecentOrder(CertificateRecord record, DateTimeOffset now) => now - record.Order?.Time < TimeSpan.FromDays(1);

    /// <summary>Returns a record without its secret.</summary>
    /// <param name="what">Names the text in a message.</param>
    /// <exception cref="InvalidDataException">No ingress could serve the host with this text.</exception>
    public static CertificateRecord Judge(string pem, string host, string what, DateTimeOffset now)
    {
        try
        {
            using var certificate = HostCertificate.Load(pem).TargetCertificate;
            DateTimeOffset expires = certificate.NotAfter.ToUniversalTime();
            if (!certificate.MatchesHostname(Route.SampleOf(host)) || expires < now)
            {
                throw new InvalidDataException(expires < now ? "has expired" : $"is not for {host}");
            }

            // The time counts from now, so a CA that dates its certificates back causes no loop of orders.
            return new() { Begins = certificate.NotBefore.ToUniversalTime(), Expires = expires, RenewAt = expires - ((expires - now) / 3) };
        }
        catch (Exception unusable) when (unusable is InvalidDataException or ArgumentException or CryptographicException)
        {
            throw new InvalidDataException($"{what} {unusable.Message}", unusable);
        }
    }

    /// <summary>A record of 0.4.0 has no contact. If it has an error, the contact may have been corrected since.</summary>
    private static bool HasSameSettings(CertificateRecord record, AcmeSource source)
    {
        bool isSameContact = record.Contact is null ? record.Error is null : record.Contact == (source.Email ?? "");
        return isSameContact && record.OrderedFrom == source.Url;
    }

    /// <summary>
    /// Let's Encrypt allows five failed validations of a host in an hour, and suspends a host that fails for long more often than daily.
    /// </summary>
    private static TimeSpan PauseAfter(int attempts) =>
        attempts > HourlyAttempts ? TimeSpan.FromDays(1) : TimeSpan.FromMinutes(Math.Min(60, Math.Pow(2, attempts)));
}
