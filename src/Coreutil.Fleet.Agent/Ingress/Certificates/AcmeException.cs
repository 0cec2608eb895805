namespace Coreutil.Fleet.Ingress.Certificates;

/// <summary>The CA has refused, cannot be reached, or its answer is not one of ACME.</summary>
internal sealed class AcmeException(string message, Exception? cause = null) : IOException(message, cause)
{
    /// <summary>The HTTP status of an error that the CA has returned.</summary>
    public int? Status { get; init; }

    /// <summary>The last part of the error's type, such as <c>badNonce</c> (RFC 8555, 6.7).</summary>
    public string? Problem { get; init; }

    public TimeSpan? RetryAfter { get; init; }

    /// <summary>The CA is unreachable, busy or slow, so the error says nothing about the order.</summary>
    public bool IsTemporary { get; init; }
}
