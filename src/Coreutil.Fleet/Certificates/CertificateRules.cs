using System.Security.Cryptography;
using Coreutil.Core.Files;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Routes;
using Coreutil.Fleet.Routing;
using Coreutil.Proxy.Ingress;

namespace Coreutil.Fleet.Certificates;

/// <summary>Decides when a certificate is ordered, and whether one is usable.</summary>
internal static class CertificateRules
{
    /// <summary>It is below the first pause, so two machines never work on one host.</summary>
    public static readonly TimeSpan OrderTimeout = TimeSpan.FromSeconds(100);

    private const int HourlyAttempts = 48;

    public static string SecretOf(string host) => $"acme-cert.{host}";

    /// <summary>Returns the host for which a failed order has left only a pause in place of this secret, or null.</summary>
    public static string? FindFailedHost(string secret, RegistrySnapshot snapshot) => snapshot.Secrets.ContainsKey(secret)
        ? null
        : snapshot.Certificates.FirstOrDefault(host => SecretOf(host.Key) == secret && host.Value.Error is not null).Key;

    /// <param name="isStored">False if the record's secret is gone, which is how an operator asks for a new key.</param>
    public static bool IsDue(CertificateRecord record, bool isStored, string directory, DateTimeOffset now)
    {
        bool isPausing = record.OrderedFrom == directory && now < record.RetryAt;
        bool isGood = isStored && record.Issuer == directory && now < record.RenewAt;
        return !isPausing && !isGood;
    }

    /// <summary>
    /// Let's Encrypt allows five failed validations of a host in an hour, and suspends a host that fails for long more often than daily.
    /// </summary>
    public static CertificateRecord BeginOrder(CertificateRecord record, string directory, DateTimeOffset now)
    {
        int attempts = record.OrderedFrom == directory ? record.Attempts + 1 : 1;
        var pause = attempts > HourlyAttempts ? TimeSpan.FromDays(1) : TimeSpan.FromMinutes(Math.Min(60, Math.Pow(2, attempts)));
        return record with { OrderedFrom = directory, Attempts = attempts, RetryAt = now + pause };
    }

    /// <summary>Returns why a new value of a secret cannot serve the hosts that use it as their certificate, or null.</summary>
    public static string? WhyUnusable(string secret, byte[] value, RegistrySnapshot snapshot, DateTimeOffset now)
    {
        try
        {
            foreach (var host in new RoutingTable(snapshot).FindSecureHosts().Where(host => host.Value == secret))
            {
                Judge(TextFile.Decode(value, secret).Text, host.Key, $"the new value of RouteCertificate={secret}", now);
            }

            return null;
        }
        catch (InvalidDataException unusable)
        {
            return $"{unusable.Message}: correct it, or set it under another name";
        }
    }

    /// <summary>Returns a record without its secret.</summary>
    /// <param name="what">Names the text in a message.</param>
    /// <exception cref="InvalidDataException">No ingress could serve the host with this text.</exception>
    public static CertificateRecord Judge(string pem, string host, string what, DateTimeOffset now)
    {
        try
        {
            using var certificate = HostCertificate.Load(pem).TargetCertificate;
            DateTimeOffset expires = certificate.NotAfter.ToUniversalTime();
            if (!certificate.MatchesHostname(host) || expires < now)
            {
                throw new InvalidDataException(expires < now ? "has expired" : $"is not for {host}");
            }

            // The time counts from now, so a CA that dates its certificates back causes no loop of orders.
            return new() { Expires = expires, RenewAt = expires - ((expires - now) / 3) };
        }
        catch (Exception unusable) when (unusable is InvalidDataException or ArgumentException or CryptographicException)
        {
            throw new InvalidDataException($"{what} {unusable.Message}", unusable);
        }
    }
}
