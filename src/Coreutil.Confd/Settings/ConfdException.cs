namespace Coreutil.Confd.Settings;

/// <summary>An error in the configuration or the backend. The message is the complete log line.</summary>
public sealed class ConfdException(string message, Exception? inner = null) : Exception(message, inner)
{
    /// <summary>The error may disappear by itself: a key does not exist yet, or the backend does not answer.</summary>
    public bool MayPass { get; init; }

    /// <summary>True if the message names the resource file.</summary>
    public bool NamesResource { get; init; }

    /// <summary>True if the destination of a resource was changed before the error, so that its reload stays due.</summary>
    public bool HasChangedDestination { get; init; }

    /// <summary>The server is throttled or briefly unable to serve, and asks for at least this pause. Null for any other error.</summary>
    internal TimeSpan? RetryAfter { get; init; }

    /// <summary>Null unless the server has refused the credentials.</summary>
    internal CredentialRefusal? Refusal { get; init; }

    /// <summary>An error in a resource file, in the words of upstream confd.</summary>
    public static ConfdException InResource(string path, string reason, Exception? inner = null) =>
        new($"Cannot process template resource {path} - {reason}", inner) { NamesResource = true };
}
