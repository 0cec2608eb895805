using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Consensus;

namespace Coreutil.Etcd.Server.V2;

/// <summary>The tree that a command changes. All trees share one index, as in upstream etcd.</summary>
internal enum StoreSpace : byte
{
    Keys = 0,

    /// <summary>Members and the cluster's version.</summary>
    Cluster = 1,

    /// <summary>Users, roles and whether authentication is on. Upstream etcd keeps them under <c>/2</c>. Clients never see them as keys.</summary>
    Auth = 2,
}

/// <summary>The log contains these numbers, so they must never change.</summary>
internal enum StoreAction : byte
{
    Set = 1,
    Create = 2,
    CreateInOrder = 3,
    Update = 4,
    CompareAndSwap = 5,
    Delete = 6,
    CompareAndDelete = 7,
    Expire = 8,

    /// <summary>Sets the cluster's time to <see cref="StoreCommand.Deadline"/>. The deadlines of all keys move by the same amount.</summary>
    MoveTime = 9,

    /// <summary>Changes nothing. The members compare their stores at this position of the log.</summary>
    Mark = 10,
}

/// <summary>
/// A change as the log replicates it. It contains its own time, so that all members apply it with the same result.
/// </summary>
internal sealed record StoreCommand(StoreAction Action, string Key, DateTimeOffset Now) : ICommand
{
    byte ICommand.Format => FollowsLastEntry ? StoreCommandCodec.FormatWithQueueOrder : StoreCommandCodec.Format;

    public StoreSpace Space { get; init; }

    public ByteText Value { get; init; }

    public bool IsDirectory { get; init; }

    public bool IsRecursive { get; init; }

    /// <summary>The command keeps the value, renews the TTL and wakes no watcher.</summary>
    public bool IsRefresh { get; init; }

    /// <summary>A POST takes a higher number than all entries of its queue (<see cref="QueueOrder"/>).</summary>
    public bool FollowsLastEntry { get; init; }

    public DateTimeOffset? Deadline { get; init; }

    /// <summary>The total shift of the cluster's time when <see cref="Now"/> was read.</summary>
    public TimeSpan TimeShift { get; init; }

    /// <summary>Empty: not compared.</summary>
    public ByteText PrevValue { get; init; }

    /// <summary>0: not compared.</summary>
    public ulong PrevIndex { get; init; }

    /// <summary>Selects the action (etcd.md §1.3).</summary>
    public static StoreAction ActionOf(string method, bool? prevExist, bool isCompare) => (method, prevExist, isCompare) switch
    {
        ("POST", _, _) => StoreAction.CreateInOrder,
        ("DELETE", _, true) => StoreAction.CompareAndDelete,
        ("DELETE", _, false) => StoreAction.Delete,
        (_, false, _) => StoreAction.Create,
        (_, _, true) => StoreAction.CompareAndSwap,
        (_, true, _) => StoreAction.Update,
        _ => StoreAction.Set,
    };

    /// <summary>The same command after the cluster's time was moved. The target date of a <see cref="StoreAction.MoveTime"/> stays as it is.</summary>
    public StoreCommand InTimeMovedBy(TimeSpan shift)
    {
        var by = shift - TimeShift;
        return by == TimeSpan.Zero ? this : this with { TimeShift = shift, Now = Now + by, Deadline = Action == StoreAction.MoveTime ? Deadline : Deadline + by };
    }

    void ICommand.WriteBody(RentedBuffer output) => StoreCommandCodec.Write(output, this);
}
