using System.Threading.Channels;
using Coreutil.Core.Go;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.V2;
using Coreutil.Etcd.Server.V3;
using Coreutil.Tests.Etcd.Server.Heap;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Etcd.Server.V3;

/// <summary>
/// One log of random commands of both APIs. The first member applies each one. The second one sometimes misses a few and gets a snapshot.
/// A client of each API builds a copy of the keys from its events alone, so a gap or a repeated event shows as a difference.
/// </summary>
internal sealed class StoreSimulation(int seed)
{
    private const int Commands = 120;
    private static readonly string[] _paths =
        ["/a", "/a/b", "/a/b/c", "/a/d", "/a-b", "/e", "/_v3", "/_v3/t", "/_v3/t/u", "/_etcd/registry/x"];
    private static readonly string[] _keys = [.. _paths, "/a/", "/a//b", "/a/..", "t", "t/u", "t/", "v"];

    private readonly Random _random = new(seed);
    private readonly StoreStateMachine _first = NewMember();
    private readonly StoreStateMachine _second = NewMember();
    private readonly Channel<Watch> _behind = Channel.CreateUnbounded<Watch>();
    private readonly SortedDictionary<byte[], KeyEntry> _watched = new(ByteKeys.Comparer);
    private readonly SortedDictionary<string, string> _files = new(StringComparer.Ordinal);
    private readonly Dictionary<long, KeyIndex> _past = [];
    private readonly LockUsers _lock = new();
    private DateTimeOffset _now = DateTimeOffset.UnixEpoch;
    private long _watchedRevision;
    private bool _isSecondAway;

    public List<string> Trace { get; } = [];

    private V3View View => _first.Store.View.V3!;

    public void Run()
    {
        for (int before = _random.Next(8); before > 0; before--)
        {
            Apply(OldCommand());
        }

        Apply(new V3Command.Enable());
        _watchedRevision = _second.V3Watches.Add(new(0, KeyRange.All, _behind.Writer), firstRevision: 0);
        View.Keys.In(KeyRange.All).ToList().ForEach(entry => _watched.Add(entry.Key, entry));
        for (int number = 0; number < Commands; number++)
        {
            _now += TimeSpan.FromMilliseconds(_random.Next(500));
            Apply(_random.Next(5) switch { < 2 => OldCommand(), < 4 => NewCommand(), _ => _lock.Next(View, _random) });
            CheckViews();
            _lock.Check(View);
            if (_random.Next(10) == 0)
            {
                CatchUp();
                _isSecondAway = _random.Next(2) == 0;
            }
        }

        CatchUp();
    }

    private static StoreStateMachine NewMember() =>
        new(StoreSnapshot.Empty, StoreSnapshot.HistoryWindow, TimeProvider.System, memory: new FakeHeap().ToMemory(TimeProvider.System));

    private static IEnumerable<(string Path, StoreNode Node)> NodesOf(string path, StoreNode node) =>
        (node.Children?.SelectMany(child => NodesOf(KeyPath.Join(path, child.Name), child.Node)) ?? []).Prepend((path, node));

    private static IEnumerable<KeyValue> MessagesOf(IEnumerable<KeyEntry> entries) => entries.Select(entry => entry.ToMessage());

    private T Of<T>(params T[] choices) => choices[_random.Next(choices.Length)];

    private StoreCommand OldCommand()
    {
        var action =
            Of(StoreAction.Set, StoreAction.Set, StoreAction.Update, StoreAction.Delete, StoreAction.CreateInOrder, StoreAction.Expire);
        bool isDirectory = _random.Next(5) == 0;
        return new(action, Of(_paths), _now)
        {
            Value = isDirectory ? "" : $"{Trace.Count}",
            IsDirectory = isDirectory,
            IsRecursive = action == StoreAction.Delete && _random.Next(2) == 0,
            Deadline = _random.Next(5) == 0 ? _now.AddSeconds(2) : null,
        };
    }

    private V3Command NewCommand() => _random.Next(12) switch
    {
        0 or 1 => new V3Command.Grant(Of(1, 2), TtlSeconds: 5),
        2 => Of<V3Command>(new V3Command.Revoke(Of(1, 2), long.MaxValue), new V3Command.KeepAlive(Of(1, 2))),
        3 => new V3Command.ExpireLeases(TimeSpan.FromHours(1)),
        4 => new V3Command.Compact(_watchedRevision),
        _ => Txn(),
    };

    private V3Command.Txn Txn()
    {
        var request = new TxnRequest { Success = { Enumerable.Range(0, 1 + _random.Next(3)).Select(_ => Operation()) } };
        return TxnRules.Refuse(request, 128) is null ? new(request) : Txn();

        RequestOp Operation() => _random.Next(4) > 0
            ? V3Client.Put(Of(_keys), $"{Trace.Count}", Of(0, 0, 0, 1, 2))
            : new() { RequestDeleteRange = new() { Key = V3Client.Bytes(Of(_keys)), RangeEnd = V3Client.Bytes(Of("", "", "/a0")) } };
    }

    private void Apply(ICommand command)
    {
        Trace.Add($"{command}");
        var envelope = CommandEnvelope.Decode(CommandEnvelope.Encode(default, new(_now, default), command));
        var (index, emptyBefore) = (_first.Store.View.Index, CountEmptyDirectories());
        object outcome = _first.Apply((ulong)Trace.Count, envelope);
        foreach (var occurred in (outcome as StoreOutcome)?.Events ?? ((V3Outcome)outcome).Events)
        {
            Assert.Equal(++index, occurred.Index);
            Follow(occurred.Event);
        }

        Assert.Equal(index, _first.Store.View.Index);
        Assert.True(command is StoreCommand || CountEmptyDirectories() <= emptyBefore, "v3 has left an empty directory behind");
        if (!_isSecondAway)
        {
            _second.Apply((ulong)Trace.Count, envelope);
        }
    }

    private int CountEmptyDirectories() =>
        NodesOf("/", _first.Store.View.Keys).Count(pair => pair.Node is { IsImplicit: true, Children.IsEmpty: true });

    private void Follow(KeyEvent occurred)
    {
        string path = occurred.Node.Key;
        bool isRemoved = occurred.Action is "delete" or "expire";
        _files.Remove(path);
        _files.Keys.Where(file => isRemoved && file.StartsWith($"{path}/", StringComparison.Ordinal))
            .ToList().ForEach(file => _files.Remove(file));
        if (occurred.Node.Value is { } value)
        {
            _files[path] = value;
        }
    }

    /// <summary>The invariant of src/Coreutil.Etcd.Server/Keyspace/README.md.</summary>
    private void CheckViews()
    {
        var nodes = NodesOf("/", _first.Store.View.Keys).ToDictionary();
        var files = nodes.Where(node => !node.Value.IsDirectory).ToList();
        Assert.Equal(_files.ToDictionary(), files.ToDictionary(file => file.Key, file => file.Value.Value!));
        KeyEntry[] entries = [.. View.Keys.In(KeyRange.All)];
        Assert.Equal(files.Count(file => !TreeKeys.IsDiscoveryKey(TreeKeys.KeyOf(file.Key))), entries.Count(entry => entry.IsInTree));
        foreach (var entry in entries.Where(entry => entry.IsInTree || TreeKeys.HasPath(entry.Key)))
        {
            var node = nodes[TreeKeys.PathOf(entry.Key).Text];
            Assert.Equal(entry.IsInTree, !node.IsDirectory);
            Assert.True(node.IsDirectory || (node.Value, node.Lease) == (RawText.Decode(entry.Value), entry.Lease));
        }

        Assert.Equal(
            MessagesOf(entries.Where(entry => entry.Lease != 0).OrderBy(entry => entry.Lease)),
            MessagesOf(View.Leases.All.OrderBy(lease => lease.Id).SelectMany(lease => lease.Keys.In(KeyRange.All))));
        _past[View.Revision] = View.Keys;
        var (revision, keys) = _past.ElementAt(_random.Next(_past.Count));
        if (View.RefuseRead(revision) is null)
        {
            Assert.Equal(MessagesOf(keys.In(KeyRange.All)), MessagesOf(View.EntriesAt(revision, KeyRange.All)));
            Assert.Equal(keys.Count, View.CountAt(revision, KeyRange.All));
        }
    }

    private void CatchUp()
    {
        if (_isSecondAway)
        {
            using var file = new MemoryStream();
            _first.TakeSnapshot(default).WriteContent(file.Write);
            file.Position = 0;
            if (_random.Next(2) == 0)
            {
                _second.Restore(_second.ReadSnapshot(default, file));
            }
            else
            {
                _second.Replace(() => _second.ReadSnapshot(default, file));
            }
        }

        Assert.Equal(StoreSnapshot.ChecksumOf(_first.Store.View), StoreSnapshot.ChecksumOf(_second.Store.View));
        while (_behind.Reader.TryRead(out var watch))
        {
            _second.V3Watches.Take(watch).Changes.ToList().ForEach(Follow);
        }

        Assert.Equal(View.Revision, _watchedRevision);
        Assert.Equal(MessagesOf(View.Keys.In(KeyRange.All)), MessagesOf(_watched.Values));
    }

    private void Follow(KeyChange change)
    {
        Assert.InRange(change.Revision, _watchedRevision, _watchedRevision + 1);
        Assert.Equal(_watched.GetValueOrDefault(change.Key)?.ToMessage(), change.Before?.ToMessage());
        _watchedRevision = change.Revision;
        _watched.Remove(change.Key);
        if (change.After is { } after)
        {
            _watched[change.Key] = after;
        }
    }

    /// <summary>A client of v2 and one of v3 compete for one key, as the two modes of Patroni do.</summary>
    private sealed class LockUsers
    {
        private const string Key = "/lock";
        private const long Lease = 9;
        private KeyEntry? _held;
        private bool _mayEnd;

        public ICommand Next(V3View view, Random random)
        {
            var now = DateTimeOffset.UnixEpoch;
            var isFree = new Compare { Key = V3Client.Bytes(Key), Target = Compare.Types.CompareTarget.Create, CreateRevision = 0 };
            int choice = random.Next(4);
            _mayEnd = (choice, _held?.Lease) is (0, 0) or (1, Lease);
            return choice switch
            {
                0 => new StoreCommand(StoreAction.CompareAndDelete, Key, now) { PrevValue = "old" },
                1 => view.Leases.Find(Lease) is null ? new V3Command.Grant(Lease, 1000) : new V3Command.Revoke(Lease, long.MaxValue),
                2 => new StoreCommand(StoreAction.Create, Key, now) { Value = "old" },
                _ => new V3Command.Txn(new() { Compare = { isFree }, Success = { V3Client.Put(Key, "new", Lease) } }),
            };
        }

        /// <summary>The key changes only when it is free, or when its holder has released it.</summary>
        public void Check(V3View view)
        {
            var present = view.Keys.Find(TreeKeys.KeyOf(Key));
            Assert.True(_held is null || present == (_mayEnd ? null : _held), "the lock was taken from its holder");
            (_held, _mayEnd) = (present, false);
        }
    }
}
