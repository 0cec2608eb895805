using System.Collections.Immutable;
using Coreutil.Confd.Settings;
using Coreutil.Core.Go;

namespace Coreutil.Confd.Backends;

/// <summary>A source of keys. Read errors are <see cref="ConfdException"/>.</summary>
internal interface IBackend : IDisposable
{
    /// <summary>Returns all pairs at and below the keys, with their full names. Keys and values are byte strings (<see cref="GoText"/>).</summary>
    Task<IReadOnlyList<KeyValuePair<string, string>>> GetValuesAsync(KeyRequest request, CancellationToken cancel);

    /// <summary>
    /// Reports possible changes at or below <paramref name="prefix"/>. The first report comes at once, and no change is lost after that. It never ends by
    /// itself.
    /// </summary>
    IAsyncEnumerable<BackendChange> WatchAsync(string prefix, CancellationToken cancel);

    /// <summary>Keeps the login valid between two reads. It may run until it is cancelled.</summary>
    Task KeepLoginAsync(CancellationToken cancel) => Task.CompletedTask;

    /// <summary>Returns the message without the secrets that this backend has seen.</summary>
    string HideSecrets(string message) => message;
}

/// <summary>The keys that a resource reads. With <see cref="MayBeMissing"/>, missing keys are no error.</summary>
internal sealed record KeyRequest(ImmutableArray<string> Keys, bool MayBeMissing = false)
{
    /// <summary>The same object for the requests of one pass, which a backend may answer from one reading.</summary>
    public object? Pass { get; init; }
}

/// <summary>
/// A change of <see cref="Key"/>. A null key means that anything may have changed. <see cref="Failure"/> says why changes cannot be seen at present.
/// </summary>
internal sealed record BackendChange(string? Key, string? Failure = null)
{
    /// <summary>Why the server reports no changes although it answers. Null if it does report them.</summary>
    public string? ReasonToPoll { get; private init; }

    /// <summary>The reason is that the server has refused the credentials.</summary>
    public bool RefusesCredentials { get; init; }

    /// <summary>Anything may have changed. The watch repeats this within five seconds, for as long as the reason lasts.</summary>
    public static BackendChange Polled(string reason) => new(Key: null) { ReasonToPoll = reason };

    /// <summary>True if the change affects a resource that reads <paramref name="wanted"/>: the key is one of these, below one, or above one.</summary>
    public bool Concerns(ImmutableArray<string> wanted) =>
        Failure is null && (Key is not { } changed || wanted.Any(key => IsWithin(changed, key) || IsWithin(key, changed)));

    private static bool IsWithin(string key, string directory) =>
        directory == "/" || key == directory || (key.StartsWith(directory, StringComparison.Ordinal) && key[directory.Length] == '/');
}
