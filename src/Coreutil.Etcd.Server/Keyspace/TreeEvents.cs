using System.Collections;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.V2;

namespace Coreutil.Etcd.Server.Keyspace;

/// <summary>
/// The events of v2 for one command of v3. A command can delete all keys, and their events would take more memory than the keys. So an
/// event is made only when it is read.
/// </summary>
/// <param name="lastIndex">The store's index before the first event.</param>
internal sealed class TreeEvents(ulong lastIndex, DateTimeOffset now) : IEnumerable<StoreEvent>
{
    /// <summary>A single list would need three times its size while it grows.</summary>
    private const int ChunkSize = 1024;

    private readonly List<List<Change>> _chunks = [];

    /// <summary>The event of a replaced file is kept as it is, because the size of the request limits their number.</summary>
    public void AddReplaced(StoreEvent occurred) => Add(new(occurred.Event.Action, [], occurred, 0));

    /// <param name="action">For a new file it is <c>set</c>. Any other one removes the file.</param>
    public void Add(string action, byte[] key, StoreNode file, DateTimeOffset? expiration) =>
        Add(new(action, key, file, expiration?.UtcTicks ?? 0));

    public IEnumerator<StoreEvent> GetEnumerator()
    {
        ulong index = lastIndex;
        foreach (var chunk in _chunks)
        {
            foreach (var change in chunk)
            {
                index++;
                yield return change.FileOrEvent as StoreEvent ?? new(StoreSpace.Keys, EventOf(change, index));
            }
        }
    }

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    private void Add(Change change)
    {
        if (_chunks is [] or [.., { Count: ChunkSize }])
        {
            _chunks.Add([]);
        }

        _chunks[^1].Add(change);
    }

    private KeyEvent EventOf(Change change, ulong index)
    {
        string path = TreeKeys.TextOf(change.Key);
        DateTimeOffset? expiration = change.ExpirationTicks == 0 ? null : new(change.ExpirationTicks, TimeSpan.Zero);
        var file = StoreView.Describe(path, (StoreNode)change.FileOrEvent, now, expiration);
        if (change.Action == "set")
        {
            return new(change.Action, file);
        }

        return new(change.Action, new() { Key = path, ModifiedIndex = index, CreatedIndex = file.CreatedIndex }, file);
    }

    private readonly record struct Change(string Action, byte[] Key, object FileOrEvent, long ExpirationTicks);
}
