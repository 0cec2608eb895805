using System.Buffers.Text;
using System.Globalization;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json.Nodes;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Ingress.Certificates;

/// <summary>Chooses the time of a renewal from the window that the CA suggests (RFC 9773).</summary>
internal static class RenewalRules
{
    private static readonly TimeSpan _usualPause = TimeSpan.FromHours(6);

    /// <summary>Returns null for a certificate that does not name the key of its CA (RFC 9773, 4.1).</summary>
    public static string? IdOf(string pem)
    {
        using var certificate = X509Certificate2.CreateFromPem(pem);
        if (certificate.Extensions.OfType<X509AuthorityKeyIdentifierExtension>().FirstOrDefault()?.KeyIdentifier is not { } authority)
        {
            return null;
        }

        return $"{Base64Url.EncodeToString(authority.Span)}.{Base64Url.EncodeToString(certificate.SerialNumberBytes.Span)}";
    }

    public static bool IsCheckDue(CertificateRecord record, AcmeSource source, DateTimeOffset now) =>
        record.Issuer == source.Url && now < record.Expires && (record.CheckAt is null || record.CheckAt <= now);

    /// <summary>Returns the time of the next check (RFC 9773, 4.3).</summary>
    public static DateTimeOffset NextCheck(TimeSpan? retryAfter, DateTimeOffset now) =>
        now.AddTicks(Math.Clamp((retryAfter ?? _usualPause).Ticks, TimeSpan.TicksPerMinute, TimeSpan.TicksPerDay));

    /// <summary>Returns null if the response has no valid window (RFC 9773, 4.2).</summary>
    public static RenewalWindow? WindowOf(JsonObject response)
    {
        var window = response["suggestedWindow"] as JsonObject;
        return TimeOf(window?["start"]) is { } start && TimeOf(window?["end"]) is { } end && start < end ? new(start, end) : null;
    }

    /// <summary>Chooses once for each window, because repeated choices would favour its beginning.</summary>
    /// <param name="chance">A random number from 0 to 1.</param>
    public static CertificateRecord Follow(CertificateRecord record, RenewalWindow window, double chance, DateTimeOffset now)
    {
        var chosen = window.Start + ((window.End - window.Start) * chance);
        bool risksExpiry = window.End > record.Expires && chosen > record.RenewAt;
        if (window == record.Window || risksExpiry)
        {
            return record with { Window = window };
        }

        var earliest = EarliestRenewal(record);
        var renewAt = chosen < earliest ? earliest : chosen;
        return record with { Window = window, RenewAt = renewAt, Error = now < renewAt ? null : record.Error };
    }

    /// <summary>Without this limit, a CA whose windows all lie in the past would cause a loop of orders.</summary>
    private static DateTimeOffset? EarliestRenewal(CertificateRecord record)
    {
        var third = (record.Expires - record.Received) / 3;
        var hour = TimeSpan.FromHours(1);
        return record.Received + (third < hour ? third : hour);
    }

    private static DateTimeOffset? TimeOf(JsonNode? text) =>
        DateTimeOffset.TryParse($"{text}", CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out var time)
            ? time.ToUniversalTime()
            : null;
}
