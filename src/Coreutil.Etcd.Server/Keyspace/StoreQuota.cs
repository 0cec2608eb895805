using Coreutil.Etcd.Server.V2;

namespace Coreutil.Etcd.Server.Keyspace;

/// <summary>Refuses writes when the store is full. Each member checks the writes of its own clients. Entries in the log are always applied.</summary>
internal sealed class StoreQuota(KeyStore store, long maximum)
{
    /// <summary>Small writes may use an eighth more. They include leases, heartbeats and locks, which must keep working when data fills the store.</summary>
    private const int SmallWrite = 4096;

    private const int ReserveDivisor = 8;

    /// <summary>An existing key may always get a value this short. Authentication can thus be switched off in a full store.</summary>
    private const int TinyValue = 16;

    private const string ImportMark = "imported";

    /// <summary>The number of bytes from <c>--quota-backend-bytes</c>, or its default.</summary>
    public long Maximum => MaximumAfterImport > maximum && HasImported ? MaximumAfterImport : maximum;

    /// <summary>The default is higher for keys that have grown in another store.</summary>
    public long MaximumAfterImport { get; set; }

    public bool HasImported => store.View.Cluster.Find([ImportMark]) is not null;

    /// <summary>Null while the store has room.</summary>
    public string? Alarm => store.View.Bytes is var bytes && bytes > Maximum
        ? $"the store is full: it takes {bytes} bytes of memory, and --quota-backend-bytes allows {Maximum}; delete keys"
        : null;

    public static StoreCommand MarkImport(DateTimeOffset now) => new(StoreAction.Set, $"/{ImportMark}", now) { Space = StoreSpace.Cluster };

    /// <summary>
    /// The reason why a command is refused, or null. A command that does not enlarge the store is always allowed. The members' own records are allowed too,
    /// because no member starts without them.
    /// </summary>
    public string? Refuse(StoreCommand command)
    {
        if (Alarm is not { } alarm || command.IsRefresh || command.Space == StoreSpace.Cluster || command.Action is StoreAction.Delete or StoreAction.CompareAndDelete)
        {
            return null;
        }

        var present = store.View.Root(command.Space).Find(KeyPath.Parse(command.Key).Components);
        int? presentLength = present is { IsDirectory: false } ? present.Content.Length : null;
        return Allows(command.Key.Length, command.Value.Length, presentLength) ? null : alarm;
    }

    /// <summary>True if a full store takes this write.</summary>
    /// <param name="presentLength">The length of the key's value. Null for a new key.</param>
    public bool Allows(int keyLength, int valueLength, int? presentLength)
    {
        bool isInReserve = keyLength + valueLength <= SmallWrite && store.View.Bytes <= Maximum + (Maximum / ReserveDivisor);
        bool isNoLarger = presentLength is { } length && Math.Max(length, TinyValue) >= valueLength;
        return isInReserve || isNoLarger;
    }
}
