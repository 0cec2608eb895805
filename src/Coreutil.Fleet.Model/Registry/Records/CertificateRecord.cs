namespace Coreutil.Fleet.Registry.Records;

/// <summary>What the registry says openly about the certificate of one host. The chain and the key are a secret.</summary>
public sealed record CertificateRecord
{
    public static CertificateRecord None { get; } = new();

    /// <summary>The last usable value, as <c>NAME:VERSION</c>. It stays in use while a newer one is missing or wrong.</summary>
    public string? Secret { get; init; }

    /// <summary>Null in a record before 0.6.0.</summary>
    public DateTimeOffset? Begins { get; init; }

    public DateTimeOffset? Expires { get; init; }

    /// <summary>The directory of the CA that has issued it. Null for a certificate of the user.</summary>
    public string? Issuer { get; init; }

    /// <summary>When the CA has delivered it. Null in a record of 0.4.0.</summary>
    public DateTimeOffset? Received { get; init; }

    public DateTimeOffset? RenewAt { get; init; }

    /// <summary>The CA's latest suggestion for <see cref="RenewAt"/>.</summary>
    public RenewalWindow? Window { get; init; }

    /// <summary>When the CA is asked for <see cref="Window"/> again. Null: at once.</summary>
    public DateTimeOffset? CheckAt { get; init; }

    public string? Error { get; init; }

    /// <summary>The directory of the CA that <see cref="Attempts"/> counts for.</summary>
    public string? OrderedFrom { get; init; }

    /// <summary>The mail address that <see cref="Attempts"/> counts for. Empty for none, and null in a record of 0.4.0.</summary>
    public string? Contact { get; init; }

    /// <summary>The orders since the last success. Each one is counted before it begins, so a crash does not shorten a pause.</summary>
    public int Attempts { get; init; }

    public DateTimeOffset? RetryAt { get; init; }

    public StoredOrder? Order { get; init; }
}

public sealed record RenewalWindow(DateTimeOffset Start, DateTimeOffset End);

/// <summary>An order for which the CA may have issued a certificate that is not stored yet.</summary>
/// <param name="Key">The secret with its private key, as <c>NAME:VERSION</c>.</param>
public sealed record StoredOrder(string Url, string Key, DateTimeOffset Time);
