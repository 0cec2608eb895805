using Coreutil.Core.Tls;

namespace Coreutil.Etcd.Server.Settings;

/// <summary>
/// Gives the clients of the peer port different rights, by their keys. The server enforces the rights, and knows nothing of their reasons.
/// </summary>
public interface IPeerRules
{
    /// <summary>Workers write below this key only as <see cref="MayWrite"/> allows, even if no key is protected.</summary>
    string GuardedKey { get; }

    /// <summary>
    /// Starts to follow the store, which has applied its log. The rules hold from the call on, and not only from its end.
    /// </summary>
    Task RunAsync(IMemberStore store, CancellationToken cancel);

    PeerRights RightsOf(ShownKey key);

    /// <summary>True if root of this worker may make a change below <see cref="GuardedKey"/>.</summary>
    bool MayWrite(string worker, FileChange change);
}

public abstract record PeerRights
{
    private PeerRights()
    {
    }

    /// <summary>A member, with the whole peer port.</summary>
    public sealed record Full : PeerRights;

    /// <summary>A machine that may use the client API like an ordinary user of a member's host.</summary>
    public sealed record Worker(string Id) : PeerRights;

    /// <summary>A machine that learns only that it was removed.</summary>
    public sealed record Removed : PeerRights;

    public sealed record None : PeerRights;
}

/// <summary>A change of one key that is no directory.</summary>
/// <param name="Value">Null if the key is deleted.</param>
/// <param name="PrevValue">The value that the key must have. Empty for any.</param>
public sealed record FileChange(string Key, string? Value, string PrevValue = "");

/// <summary>The present state of a member's store.</summary>
public interface IMemberStore
{
    /// <summary>False while a new member has not received the entry that added it. Its keys are older than its join until then.</summary>
    bool HasJoined { get; }

    bool HasLeader { get; }

    string MemberId { get; }

    bool IsRemoved(string memberId);

    /// <summary>Returns null for a directory or a missing key.</summary>
    string? Read(string key);

    /// <summary>Returns all files below a directory, by their full keys.</summary>
    IEnumerable<KeyValuePair<string, string>> ReadAll(string directory);

    /// <summary>Returns a number that changes with each change of the key or below it.</summary>
    ulong VersionOf(string key);

    /// <summary>Replaces a value, unless the key has another one by then or the cluster takes no writes.</summary>
    Task TrySwapAsync(string key, string before, string after, CancellationToken cancel);
}
