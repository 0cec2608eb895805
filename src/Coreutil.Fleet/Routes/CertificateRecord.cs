namespace Coreutil.Fleet.Routes;

/// <summary>What the registry says openly about the certificate of one host. The chain and the key are a secret.</summary>
public sealed record CertificateRecord
{
    public static CertificateRecord None { get; } = new();

    /// <summary>The last usable value, as <c>NAME:VERSION</c>. It stays in use while a newer one is missing or wrong.</summary>
    public string? Secret { get; init; }

    public DateTimeOffset? Expires { get; init; }

    /// <summary>The directory of the CA that has issued it. Null for a certificate of the user.</summary>
    public string? Issuer { get; init; }

    public DateTimeOffset? RenewAt { get; init; }

    public string? Error { get; init; }

    /// <summary>The directory of the CA that <see cref="Attempts"/> counts for.</summary>
    public string? OrderedFrom { get; init; }

    /// <summary>The orders since the last success. Each one is counted before it begins, so a crash does not shorten a pause.</summary>
    public int Attempts { get; init; }

    public DateTimeOffset? RetryAt { get; init; }
}
