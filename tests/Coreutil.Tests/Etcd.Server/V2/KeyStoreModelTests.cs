using System.Globalization;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.V2;
using CsCheck;

namespace Coreutil.Tests.Etcd.Server.V2;

/// <summary>
/// Compares the tree with a dictionary. Any sequence of commands must create the same keys in both, and cause the same refusals (etcd.md §1.5, §1.6).
/// </summary>
public sealed class KeyStoreModelTests
{
    private static readonly DateTimeOffset _now = new(2026, 1, 1, 0, 0, 0, TimeSpan.Zero);

    private static readonly Gen<StoreCommand> _command =
        from action in Among(
            StoreAction.Set, StoreAction.Set, StoreAction.Create, StoreAction.Update, StoreAction.CompareAndSwap, StoreAction.Delete, StoreAction.CompareAndDelete)
        from key in Among("/", "/a", "/a/b", "/a/b/c", "/a/_h", "/d", "/d/e")
        from value in Among("", "1", "2")
        from prevValue in Among("", "1")
        from prevIndex in Gen.Int[0, 8]
        from isDirectory in Gen.Bool
        from isRecursive in Gen.Bool
        from isRefresh in Gen.Bool
        from secondsToLive in Among(0, 0, 1, 2)
        select new StoreCommand(action, key, _now)
        {
            Value = value,
            PrevValue = prevValue,
            PrevIndex = (ulong)prevIndex,
            IsDirectory = isDirectory && action is not (StoreAction.CompareAndSwap or StoreAction.CompareAndDelete),
            IsRecursive = isRecursive && action == StoreAction.Delete,
            IsRefresh = isRefresh && !isDirectory && action is (StoreAction.Set or StoreAction.Update or StoreAction.CompareAndSwap),
            Deadline = secondsToLive > 0 ? _now.AddSeconds(secondsToLive) : null,
        };

    [Fact]
    public void The_tree_behaves_like_a_dictionary() => _command.Array[1, 40].Sample(commands =>
    {
        var store = new KeyStore(StoreView.Empty);
        var model = new Model();
        foreach (var command in commands)
        {
            var before = store.View;
            string seen = Show(before);

            var outcome = store.Apply(command);

            Assert.Equal(model.Apply(command), outcome.Refusal is { } refusal ? (int)refusal.Code : 0);
            Assert.Equal(model.Show(), Show(store.View));
            Assert.Equal(model.Index, store.View.Index);
            Assert.Equal(model.NextDeadline, store.NextDeadline);
            Assert.Equal(outcome.Refusal is null ? 1 : 0, outcome.Events.Length);
            Assert.Equal(seen, Show(before));
        }

        // A member that restarts or installs a snapshot must expire the same keys.
        Assert.Equal(model.NextDeadline, new KeyStore(store.View).NextDeadline);
        var behind = new KeyStore(StoreView.Empty);
        behind.Apply(new StoreCommand(StoreAction.Set, "/old", _now) { Deadline = _now });
        behind.Restore(store.View);
        Assert.Equal(model.NextDeadline, behind.NextDeadline);
    }, iter: 5000, threads: 1);

    // etcd.md §1.8: keys expire in the order of their deadlines, and each expiry has its own index. One command expires a limited number of keys.
    [Fact]
    public void Keys_expire_in_the_order_of_their_deadlines() => Gen.Int[1, 100_000].Array[KeyStore.MaximumExpired + 1, KeyStore.MaximumExpired + 50].Sample(seconds =>
    {
        var store = new KeyStore(StoreView.Empty);
        foreach (var (i, after) in seconds.Index())
        {
            store.Apply(new StoreCommand(StoreAction.Set, $"/k{i}", _now) { Value = "v", Deadline = _now.AddSeconds(after) });
        }

        var late = _now.AddDays(2);
        var first = store.Apply(new StoreCommand(StoreAction.Expire, "/", late));
        var second = store.Apply(new StoreCommand(StoreAction.Expire, "/", late));

        var deadlines = first.Events.Concat(second.Events).Select(occurred => occurred.Event.PrevNode!.Expiration).ToArray();
        Assert.Equal(KeyStore.MaximumExpired, first.Events.Length);
        Assert.Equal(seconds.Length - KeyStore.MaximumExpired, second.Events.Length);
        Assert.Equal(deadlines.Order(), deadlines);
        Assert.Equal((ulong)(2 * seconds.Length), store.View.Index);
        Assert.Null(store.NextDeadline);
    }, iter: 5, threads: 1);

    private static Gen<T> Among<T>(params T[] values) => Gen.Int[0, values.Length - 1].Select(i => values[i]);

    private static string Show(StoreView view)
    {
        var lines = new List<string>();
        Walk("", view.Keys);
        return string.Join('\n', lines.Order(StringComparer.Ordinal));

        void Walk(string key, StoreNode node)
        {
            if (key.Length > 0)
            {
                lines.Add(Line(key, node.Value, node.CreatedIndex, node.ModifiedIndex, node.Deadline));
            }

            foreach (var (name, child) in node.Children ?? StoreNode.Root.Children!)
            {
                Walk($"{key}/{name}", child);
            }
        }
    }

    private static string Line(string key, string? value, ulong created, ulong modified, DateTimeOffset? deadline) =>
        string.Create(CultureInfo.InvariantCulture, $"{key} {value ?? "(dir)"} {created} {modified} {deadline?.Second}");

    private sealed class Model
    {
        private readonly Dictionary<string, (string? Value, ulong Created, ulong Modified, DateTimeOffset? Deadline)> _nodes = new(StringComparer.Ordinal);

        public ulong Index { get; private set; }

        /// <summary>Only existing keys count. A key that was deleted with its directory does not expire.</summary>
        public DateTimeOffset? NextDeadline => _nodes.Values.Min(node => node.Deadline);

        public string Show() => string.Join(
            '\n', _nodes.Select(node => Line(node.Key, node.Value.Value, node.Value.Created, node.Value.Modified, node.Value.Deadline)).Order(StringComparer.Ordinal));

        /// <summary>Returns the error code of the refusal, or 0 after a success.</summary>
        public int Apply(StoreCommand command)
        {
            int refusal = Refuse(command);
            if (refusal != 0)
            {
                return refusal;
            }

            Index++;
            string key = command.Key;
            var existing = _nodes.GetValueOrDefault(key);
            string? value = command.IsDirectory ? null : command.IsRefresh ? existing.Value : command.Value.ToString();
            switch (command.Action)
            {
                case StoreAction.Set or StoreAction.Create:
                    foreach (string parent in Parents(key))
                    {
                        _nodes.TryAdd(parent, (null, Index, Index, null));
                    }

                    _nodes[key] = (value, Index, Index, command.Deadline);
                    break;
                case StoreAction.Update when existing.Value is null:
                    _nodes[key] = existing with { Deadline = command.Deadline };
                    break;
                case StoreAction.Update or StoreAction.CompareAndSwap:
                    _nodes[key] = (command.IsRefresh ? existing.Value : command.Value.ToString(), existing.Created, Index, command.Deadline);
                    break;
                default:
                    foreach (string gone in _nodes.Keys.Where(name => name == key || name.StartsWith(key + "/", StringComparison.Ordinal)).ToArray())
                    {
                        _nodes.Remove(gone);
                    }

                    break;
            }

            return 0;
        }

        private int Refuse(StoreCommand command)
        {
            bool creates = command.Action == StoreAction.Create || (command.Action == StoreAction.Set && !command.IsRefresh);
            if (command.Key == "/")
            {
                return (int)(command.Action == StoreAction.CompareAndDelete ? EtcdErrorCode.NotFile : EtcdErrorCode.RootReadOnly);
            }

            foreach (string parent in Parents(command.Key))
            {
                if (!_nodes.TryGetValue(parent, out var above))
                {
                    return creates ? 0 : (int)EtcdErrorCode.KeyNotFound;
                }

                if (above.Value is not null)
                {
                    return (int)EtcdErrorCode.NotDirectory;
                }
            }

            if (!_nodes.TryGetValue(command.Key, out var existing))
            {
                return creates ? 0 : (int)EtcdErrorCode.KeyNotFound;
            }

            bool isDirectory = existing.Value is null;
            const EtcdErrorCode None = 0;
            return (int)(command.Action switch
            {
                StoreAction.Create => EtcdErrorCode.NodeExist,
                StoreAction.Set => isDirectory ? EtcdErrorCode.NotFile : None,
                StoreAction.Update => isDirectory && command.Value.Length > 0 && !command.IsRefresh ? EtcdErrorCode.NotFile : None,
                StoreAction.Delete when isDirectory && !command.IsDirectory && !command.IsRecursive => EtcdErrorCode.NotFile,
                StoreAction.Delete when isDirectory && !command.IsRecursive && _nodes.Keys.Any(key => key.StartsWith(command.Key + "/", StringComparison.Ordinal)) =>
                    EtcdErrorCode.DirectoryNotEmpty,
                StoreAction.Delete => None,
                _ when isDirectory => EtcdErrorCode.NotFile,
                _ => (command.PrevValue.Length == 0 || command.PrevValue.ToString() == existing.Value) && (command.PrevIndex == 0 || command.PrevIndex == existing.Modified)
                    ? None
                    : EtcdErrorCode.TestFailed,
            });
        }

        /// <summary>Returns the parents from the top down.</summary>
        private static IEnumerable<string> Parents(string key)
        {
            for (int slash = key.IndexOf('/', 1); slash > 0; slash = key.IndexOf('/', slash + 1))
            {
                yield return key[..slash];
            }
        }
    }
}
