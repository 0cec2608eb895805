using System.Collections.Immutable;
using Coreutil.Etcd.Api;

namespace Coreutil.Etcd.Server.V2;

/// <summary>The size of the history.</summary>
/// <param name="Events">The number of events.</param>
/// <param name="Bytes">The history has fewer events if they would take more memory than this.</param>
/// <param name="SpareBytes">The history has more events as long as all of them fit into this memory.</param>
internal readonly record struct EventWindow(int Events, long Bytes, long SpareBytes = 0)
{
    public const int UpstreamEvents = 1000;

    /// <summary>A fixed number of events, as in upstream etcd.</summary>
    public static EventWindow Of(int events) => new(events, long.MaxValue);

    /// <param name="events">The value of <c>--event-window</c>, or null.</param>
    /// <param name="memory">The memory of the machine.</param>
    public static EventWindow For(int? events, long memory)
    {
        long usual = Math.Min(16 << 20, memory / 16);
        return new(events ?? UpstreamEvents, Math.Clamp(memory / 64, usual, 256L << 20), SpareBytes: events is null ? usual : 0);
    }

    public bool IsExceededBy(int events, long bytes) => bytes > (events > Events ? SpareBytes : Bytes);
}

/// <summary>
/// The last events of the whole store in a ring, one for each index. A <c>waitIndex</c> can go back to the oldest of them. The events are encoded, because the
/// garbage collector would otherwise move and scan each of them several times.
/// </summary>
/// <param name="startsAfter">The history begins after this index. Older events are lost.</param>
internal sealed class EventHistory(EventWindow window, ulong startsAfter)
{
    /// <summary>How many leading components of a key have their own hashes in <see cref="_hashes"/>.</summary>
    private const int Depths = 3;
    private const int WholeKey = 0;
    private const int IsRemovedDirectory = Depths + 1;
    private const int FirstCapacity = 64;

    /// <summary>An event with more bytes of values stays an object. It shares them with the store and with all watchers.</summary>
    private const int LargestEncoded = 16 << 10;

    private readonly ByteQueue _encoded = new();
    private Slot[] _ring = new Slot[FirstCapacity];

    /// <summary>
    /// For each place in the ring: the hash of the event's key, the hashes of its first components, and whether the event removed a directory. Many watchers
    /// can return at the same time, each with an old index. These numbers give the first event for a watcher without reading the events in between.
    /// </summary>
    private int[][] _hashes = [.. Enumerable.Range(0, IsRemovedDirectory + 1).Select(_ => new int[FirstCapacity])];

    private int _first;
    private int _count;
    private long _bytes;

    /// <summary>The index of the last removal of a directory. It also concerns keys outside that directory's tree (etcd.md §1.9).</summary>
    private ulong _lastRemovedDirectory;

    /// <summary>The index of the oldest event. In an empty history, the index of the next event.</summary>
    public ulong Oldest { get; private set; } = startsAfter + 1;

    /// <summary>The number of events, and their approximate memory.</summary>
    public (int Events, long Bytes) Size => (_count, _bytes);

    public void Add(StoreEvent occurred)
    {
        if (_count == _ring.Length)
        {
            Grow();
        }

        // Watchers do not see refreshes and the cluster's own records. These only use up an index.
        bool isShown = occurred.Space == StoreSpace.Keys && !occurred.IsRefresh;
        var kept = isShown ? occurred : occurred with { Event = new KeyEvent("", new KeyNode { Key = "", ModifiedIndex = occurred.Index }), Removed = null };
        string key = kept.Event.Node.Key;
        int place = (_first + _count) % _ring.Length;
        _ring[place] = Keep(kept);
        _hashes[WholeKey][place] = string.GetHashCode(key);
        _hashes[IsRemovedDirectory][place] = kept.Removed is null ? 0 : 1;
        for (int depth = 1; depth <= Depths; depth++)
        {
            _hashes[depth][place] = HashOf(key, depth);
        }

        _count++;
        _bytes += _ring[place].Bytes;
        _lastRemovedDirectory = kept.Removed is null ? _lastRemovedDirectory : kept.Index;
        while (_count > 1 && window.IsExceededBy(_count, _bytes))
        {
            _bytes -= At(0).Bytes;
            _ring[_first] = default;
            _first = (_first + 1) % _ring.Length;
            _count--;
        }

        Oldest = occurred.Index + 1 - (ulong)_count;
        _encoded.DropBefore(At(0).Position);
    }

    /// <summary>The event with an index that <see cref="Since"/> has returned. Null if it has left the history.</summary>
    public StoreEvent? Find(ulong index) => index < Oldest ? null : Decoded(At((int)(index - Oldest)));

    /// <summary>The newest encoded events, as many as <paramref name="maximum"/> allows.</summary>
    public ImmutableArray<ReadOnlyMemory<byte>> Newest(EventWindow maximum)
    {
        int count = 0;
        for (long bytes = 0; count < _count; count++)
        {
            bytes += At(_count - 1 - count).Bytes;
            if (maximum.IsExceededBy(count + 1, bytes))
            {
                break;
            }
        }

        return [.. Enumerable.Range(_count - count, count).Select(i => Encoded(At(i)))];
    }

    /// <summary>The indexes of the events since an index that concern <paramref name="key"/>, but at most <paramref name="limit"/>.</summary>
    /// <param name="lastChange">The key and the keys below it have no later event. A watch of a quiet key then need not search the history.</param>
    public ImmutableArray<ulong> Since(
        ulong index, string key, bool isRecursive, int limit, ulong lastChange = ulong.MaxValue, bool skipsHidden = false)
    {
        if (index > lastChange && index > _lastRemovedDirectory)
        {
            return [];
        }

        var found = ImmutableArray.CreateBuilder<ulong>();
        int depth = isRecursive ? Math.Min(key.AsSpan().Count('/'), Depths) : WholeKey;
        int hash = isRecursive ? HashOf(key, depth) : string.GetHashCode(key);
        (int match, int removal) = (-1, -1);
        // Each index has exactly one event, so the place of an event follows from its index.
        for (int i = (int)Math.Min(index - Math.Min(index, Oldest), (ulong)_count); found.Count < limit; i++)
        {
            match = match >= i ? match : key == "/" ? i : Next(depth, hash, i);
            removal = removal >= i ? removal : Next(IsRemovedDirectory, 1, i);
            i = Math.Min(match, removal);
            if (i >= _count)
            {
                break;
            }

            if (At(i) is { Key.Length: > 0 } candidate && Concerns(candidate, key, isRecursive)
                && !(skipsHidden && KeyPath.IsHiddenBelow(key, candidate.Key)))
            {
                found.Add(Oldest + (ulong)i);
            }
        }

        return found.ToImmutable();
    }

    private Slot Keep(StoreEvent occurred)
    {
        int values = occurred.Event.ValueBytes;
        var slot = new Slot(occurred.Event.Node.Key, _encoded.End, values, occurred.Removed is not null);
        if (values > LargestEncoded)
        {
            return slot with { Large = occurred };
        }

        using var bytes = new RentedBuffer();
        EventCodec.Write(bytes, occurred);
        _encoded.Append(bytes.Written);
        return slot with { Length = bytes.Length };
    }

    private ReadOnlyMemory<byte> Encoded(Slot slot) => slot.Large is { } large ? EventCodec.Encode(large) : _encoded.Copy(slot.Position, slot.Length);

    private StoreEvent Decoded(Slot slot) => slot.Large ?? EventCodec.Decode(Encoded(slot));

    private Slot At(int i) => _ring[(_first + i) % _ring.Length];

    /// <summary>The position of the next event whose hash is <paramref name="number"/>, or the number of events if there is none.</summary>
    private int Next(int numbers, int number, int from)
    {
        int place = (_first + from) % _ring.Length;
        int beforeEnd = Math.Min(Math.Max(_count - from, 0), _ring.Length - place);
        int found = _hashes[numbers].AsSpan(place, beforeEnd).IndexOf(number);
        if (found >= 0)
        {
            return from + found;
        }

        found = _hashes[numbers].AsSpan(0, Math.Max(_count - from, 0) - beforeEnd).IndexOf(number);
        return found >= 0 ? from + beforeEnd + found : _count;
    }

    /// <summary>The hash of the first components of a key. 0 if the key has fewer.</summary>
    private static int HashOf(string key, int components)
    {
        int end = 0;
        for (; components > 0; components--)
        {
            if (end >= key.Length)
            {
                return 0;
            }

            int slash = key.IndexOf('/', end + 1);
            end = slash < 0 ? key.Length : slash;
        }

        return string.GetHashCode(key.AsSpan(0, end));
    }

    private void Grow()
    {
        _ring = Unrolled(_ring);
        _hashes = [.. _hashes.Select(Unrolled)];
        _first = 0;
    }

    /// <summary>A copy of the ring with twice the length and the oldest event first.</summary>
    private T[] Unrolled<T>(T[] ring)
    {
        var larger = new T[ring.Length * 2];
        ring.AsSpan(_first).CopyTo(larger);
        ring.AsSpan(0, _first).CopyTo(larger.AsSpan(ring.Length - _first));
        return larger;
    }

    /// <summary>
    /// Upstream etcd's rule for replay, which differs from the rule for live events: hidden keys are shown, and a removed directory concerns every key that
    /// starts with the same text (etcd.md §1.9).
    /// </summary>
    private static bool Concerns(Slot candidate, string key, bool isRecursive)
    {
        string changed = candidate.Key;
        return changed == key
            || (isRecursive && IsBelow(key, changed))
            || (candidate.RemovesDirectory && key.StartsWith(changed, StringComparison.Ordinal));
    }

    private static bool IsBelow(string directory, string key) =>
        directory == "/" || (key.Length > directory.Length && key[directory.Length] == '/' && key.StartsWith(directory, StringComparison.Ordinal));

    /// <param name="Key">Empty if watchers do not see the event.</param>
    /// <param name="Position">The start of the encoded event.</param>
    /// <param name="Large">The event itself, if it is not encoded.</param>
    private readonly record struct Slot(string Key, long Position, int Length, bool RemovesDirectory, StoreEvent? Large = null)
    {
        /// <summary>The approximate memory of the event, with this slot and its hashes.</summary>
        public long Bytes => 96 + (sizeof(char) * Key.Length) + Length;
    }
}
