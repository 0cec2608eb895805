using System.Collections.Immutable;

namespace Coreutil.Etcd.Api;

/// <summary>A change of a key, with the action's name in the API, the node after the change and the node before it.</summary>
public sealed record KeyEvent(string Action, KeyNode Node, KeyNode? PrevNode = null)
{
    /// <summary>True if the key no longer exists after the event.</summary>
    public bool IsRemoval => Action is "delete" or "compareAndDelete" or "expire";

    /// <summary>The size of the new and the previous value.</summary>
    public int ValueBytes => (Node.Content?.Length ?? 0) + (PrevNode?.Content?.Length ?? 0);
}

/// <summary>
/// A key as the API shows it. <see cref="Value"/> is null for a directory, and for the node of a delete or expiry. The root has an empty key and no indexes.
/// </summary>
public sealed record KeyNode
{
    public required string Key { get; init; }

    public string? Value
    {
        get => Content?.ToString();
        init => Content = value is null ? default(ByteText?) : value;
    }

    /// <summary>The bytes of <see cref="Value"/>.</summary>
    public ByteText? Content { get; init; }

    public bool IsDirectory { get; init; }

    /// <summary>In UTC. The JSON has it as text (<see cref="EtcdJson.FormatTime"/>).</summary>
    public DateTimeOffset? Expiration { get; init; }

    /// <summary>The remaining seconds, rounded up. Negative if the key is overdue. 0 if it has no TTL.</summary>
    public long TtlSeconds { get; init; }

    /// <summary>The children of a listed directory. <c>default</c> if it was not listed.</summary>
    public ImmutableArray<KeyNode> Nodes { get; init; } = [];

    public ulong ModifiedIndex { get; init; }

    public ulong CreatedIndex { get; init; }
}
