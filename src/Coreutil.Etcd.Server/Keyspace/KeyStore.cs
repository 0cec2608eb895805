using System.Collections.Immutable;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.V2;
using Coreutil.Etcd.Server.V3;

namespace Coreutil.Etcd.Server.Keyspace;

/// <summary>
/// The state machine. It applies commands and returns events. It is synchronous and deterministic, has one writer and no clock. Each command is checked in
/// the same order as in upstream etcd (etcd.md §1.6). A refused command changes nothing.
/// </summary>
internal sealed class KeyStore(StoreView start)
{
    /// <summary>The maximum number of keys that one command expires. Otherwise a large number of due keys would block all other requests.</summary>
    public const int MaximumExpired = 1000;

    private TtlQueue _deadlines = TtlQueue.Of(start.Keys);
    private StoreView _view = start;
    private volatile StoreView? _published = start;
    private TaskCompletionSource? _restored;

    /// <summary>The sum of all moves of the cluster's time.</summary>
    public TimeSpan TimeShift { get; private set; } = start.TimeShift;

    public StepCounter Steps { get; } = new();

    /// <summary>The store as readers see it. It is replaced as a whole after each command.</summary>
    public StoreView View => _published ?? WaitForView();

    /// <summary>When the next key expires. Null if no key has a TTL.</summary>
    public DateTimeOffset? NextDeadline => _deadlines.Next;

    /// <summary>Replaces the whole store with the view of a snapshot.</summary>
    public void Restore(StoreView view)
    {
        _deadlines = TtlQueue.Of(view.Keys);
        _published = _view = view;
        TimeShift = view.TimeShift;
    }

    /// <summary>Lets go of the store before it reads the next one. Readers wait meanwhile, because they must see no empty store.</summary>
    public void Replace(Func<StoreView> read)
    {
        _restored = new();
        _published = null;
        (_view, _deadlines) = (StoreView.Empty, new());
        try
        {
            Restore(read());
            _restored.SetResult();
        }
        finally
        {
            _restored.TrySetCanceled();
        }
    }

    public StoreOutcome Apply(StoreCommand command)
    {
        var outcome = ChangeTree(command);
        if (_view.V3 is not null && command.Space == StoreSpace.Keys && !outcome.Events.IsEmpty)
        {
            var edit = new StoreEdit(_view, _deadlines, command.Now, Steps);
            edit.Follow(command, outcome.Events);
            _view = edit.Finish();
            outcome = outcome with { Events = outcome.Events.AddRange(edit.Events), Index = _view.Index };
        }

        _published = _view;
        return outcome;
    }

    public V3Outcome Apply(V3Command command, DateTimeOffset now)
    {
        (_view, var outcome) = V3Commands.Apply(_view, command, _deadlines, now, Steps);
        _published = _view;
        return outcome;
    }

    private StoreView WaitForView()
    {
        _restored!.Task.GetAwaiter().GetResult();
        return View;
    }

    private StoreOutcome ChangeTree(StoreCommand command)
    {
        var path = KeyPath.Parse(command.Key);
        return command.Action switch
        {
            StoreAction.Set => Set(command, path),
            StoreAction.Create => Create(command, path),
            StoreAction.CreateInOrder => Create(command, path.Child(QueueOrder.NextName(_view, command))),
            StoreAction.Update => Update(command, path),
            StoreAction.CompareAndSwap => CompareAndSwap(command, path),
            StoreAction.Delete => Delete(command, path),
            StoreAction.CompareAndDelete => CompareAndDelete(command, path),
            StoreAction.Expire => Expire(command.Now),
            StoreAction.MoveTime => MoveDeadlines(command.Deadline!.Value - command.Now),
            StoreAction.Mark => new StoreOutcome([], null, _view.Index),
            _ => throw new InvalidOperationException($"unknown action {command.Action}"),
        };
    }

    private StoreOutcome Set(StoreCommand command, KeyPath path)
    {
        if (path.IsRoot)
        {
            return Refuse(EtcdErrorCode.RootReadOnly, "/");
        }

        var (existing, refusal) = _view.Find(command.Space, path);
        if (refusal is { Code: EtcdErrorCode.NotDirectory } || (command.IsRefresh && existing is null))
        {
            return Refuse(refusal!);
        }

        if (existing is { IsDirectory: true })
        {
            return Refuse(EtcdErrorCode.NotFile, path.Text);
        }

        var content = command.IsRefresh ? existing!.Content : command.Value;
        return Put(command, path, "set", Fresh(command, content), existing);
    }

    private StoreOutcome Create(StoreCommand command, KeyPath path)
    {
        if (path.IsRoot)
        {
            return Refuse(EtcdErrorCode.RootReadOnly, "/");
        }

        var (existing, refusal) = _view.Find(command.Space, path);
        if (existing is not null)
        {
            return Refuse(EtcdErrorCode.NodeExist, path.Text);
        }

        // A new key is never a refresh, even if the client asked for one. Watchers must see it.
        return refusal!.Code == EtcdErrorCode.NotDirectory
            ? Refuse(refusal)
            : Put(command with { IsRefresh = false }, path, "create", Fresh(command, command.Value), existing: null);
    }

    private StoreOutcome Update(StoreCommand command, KeyPath path)
    {
        if (path.IsRoot)
        {
            return Refuse(EtcdErrorCode.RootReadOnly, "/");
        }

        var (existing, refusal) = _view.Find(command.Space, path);
        if (existing is null)
        {
            return Refuse(refusal!);
        }

        if (!existing.IsDirectory)
        {
            return Put(command, path, "update", Changed(existing, command), existing);
        }

        if (command.Value.Length > 0 && !command.IsRefresh)
        {
            return Refuse(EtcdErrorCode.NotFile, path.Text);
        }

        // As in upstream etcd, only the event shows the new index. The directory itself keeps its old one.
        ulong index = _view.Index + 1;
        var directory = existing with { ChangedIndex = index, Deadline = command.Deadline, IsImplicit = false };
        return Put(command, path, "update", directory, existing, shownIndex: index);
    }

    private StoreOutcome CompareAndSwap(StoreCommand command, KeyPath path)
    {
        if (path.IsRoot)
        {
            return Refuse(EtcdErrorCode.RootReadOnly, "/");
        }

        var (existing, refusal) = FindForCompare(command, path);
        if (existing is null)
        {
            return Refuse(refusal!);
        }

        return Put(command, path, "compareAndSwap", Changed(existing, command), existing);
    }

    private StoreOutcome Delete(StoreCommand command, KeyPath path)
    {
        if (path.IsRoot)
        {
            return Refuse(EtcdErrorCode.RootReadOnly, "/");
        }

        var (existing, refusal) = _view.Find(command.Space, path);
        if (existing is null)
        {
            return Refuse(refusal!);
        }

        if (existing.IsDirectory && !command.IsDirectory && !command.IsRecursive)
        {
            return Refuse(EtcdErrorCode.NotFile, path.Text);
        }

        return existing.Children is { IsEmpty: false } && !command.IsRecursive
            ? Refuse(EtcdErrorCode.DirectoryNotEmpty, path.Text)
            : Remove(command.Space, command.Now, path, "delete", existing, showsDirectory: existing.IsDirectory);
    }

    private StoreOutcome CompareAndDelete(StoreCommand command, KeyPath path)
    {
        var (existing, refusal) = FindForCompare(command, path);
        return existing is null
            ? Refuse(refusal!)
            : Remove(command.Space, command.Now, path, "compareAndDelete", existing, showsDirectory: false);
    }

    /// <summary>Removes all due keys in the order of their deadlines. Each removal has its own index (etcd.md §1.8).</summary>
    private StoreOutcome Expire(DateTimeOffset now)
    {
        var events = ImmutableArray.CreateBuilder<StoreEvent>();
        while (events.Count < MaximumExpired && _deadlines.Due(now) is { } key)
        {
            var path = KeyPath.Parse(key);
            var existing = _view.Keys.Find(path.Components) ?? throw new InvalidOperationException($"{key} has a deadline but is not there");
            events.AddRange(Remove(StoreSpace.Keys, now, path, "expire", existing, showsDirectory: false).Events);
        }

        return new StoreOutcome(events.ToImmutable(), null, _view.Index);
    }

    /// <summary>Makes no event and uses no index, so watchers and clients do not notice it.</summary>
    private StoreOutcome MoveDeadlines(TimeSpan by)
    {
        var keys = _view.Keys;
        foreach (string key in _deadlines.Keys)
        {
            var components = KeyPath.Parse(key).Components;
            var node = keys.Find(components)!;
            long ticks = Math.Clamp(node.Deadline!.Value.UtcTicks + by.Ticks, DateTimeOffset.MinValue.UtcTicks + 1, DateTimeOffset.MaxValue.UtcTicks);
            var moved = node with { Deadline = new DateTimeOffset(ticks, TimeSpan.Zero) };
            keys = keys.With(components, moved);
            _deadlines.Replace(key, node.Deadline, moved.Deadline);
        }

        var v3 = _view.V3 is { } present ? present with { Leases = present.Leases.MovedBy(by) } : null;
        TimeShift += by;
        _view = (_view with { Keys = keys, V3 = v3 }).WithTimeShift(TimeShift);
        return new StoreOutcome([], null, _view.Index);
    }

    /// <summary>The node, if it is a file and matches the command's condition. An empty value and index 0 match everything.</summary>
    private (StoreNode? Node, EtcdError? Refusal) FindForCompare(StoreCommand command, KeyPath path)
    {
        var (existing, refusal) = _view.Find(command.Space, path);
        if (existing is null)
        {
            return (null, refusal);
        }

        if (existing.IsDirectory)
        {
            return (null, new EtcdError(EtcdErrorCode.NotFile, path.IsRoot ? "" : path.Text, _view.Index));
        }

        bool valueMatches = command.PrevValue.Length == 0 || command.PrevValue == existing.Content;
        bool indexMatches = command.PrevIndex == 0 || command.PrevIndex == existing.ModifiedIndex;
        string valueCause = valueMatches ? "" : $"[{command.PrevValue} != {existing.Value}]";
        string indexCause = indexMatches ? "" : $"[{command.PrevIndex} != {existing.ModifiedIndex}]";
        string separator = valueMatches || indexMatches ? "" : " ";
        return valueMatches && indexMatches
            ? (existing, null)
            : (null, new EtcdError(EtcdErrorCode.TestFailed, valueCause + separator + indexCause, _view.Index));
    }

    private StoreNode Fresh(StoreCommand command, ByteText content) => command.IsDirectory
        ? StoreNode.Directory(_view.Index + 1, command.Deadline)
        : StoreNode.File(content, _view.Index + 1, command.Deadline);

    /// <summary>The file keeps its creation, and leaves its lease.</summary>
    private StoreNode Changed(StoreNode file, StoreCommand command) => file with
    {
        Content = command.IsRefresh ? file.Content : command.Value,
        ModifiedIndex = _view.Index + 1,
        ChangedIndex = _view.Index + 1,
        Deadline = command.Deadline,
        Lease = 0,
    };

    private StoreOutcome Put(
        StoreCommand command, KeyPath path, string action, StoreNode node, StoreNode? existing, ulong? shownIndex = null)
    {
        string key = path.Text;
        ulong index = _view.Index + 1;
        if (command.Space == StoreSpace.Keys)
        {
            _deadlines.Replace(key, existing?.Deadline, node.Deadline);
        }

        _view = _view.WithRoot(command.Space, _view.Root(command.Space).With(path.Components, node), index);
        var shown = StoreView.Describe(key, node, command.Now) with { ModifiedIndex = shownIndex ?? node.ModifiedIndex };
        var previous = existing is null ? null : StoreView.Describe(key, existing, command.Now, _view.V3?.Leases);
        return new StoreOutcome([new StoreEvent(command.Space, new KeyEvent(action, shown, previous), command.IsRefresh)], null, index);
    }

    private StoreOutcome Remove(StoreSpace space, DateTimeOffset now, KeyPath path, string action, StoreNode existing, bool showsDirectory)
    {
        string key = path.Text;
        ulong index = _view.Index + 1;
        if (space == StoreSpace.Keys)
        {
            _deadlines.RemoveTree(key, existing);
        }

        _view = _view.WithRoot(space, _view.Root(space).Without(path.Components, index), index);
        var shown = new KeyNode { Key = key, IsDirectory = showsDirectory, ModifiedIndex = index, CreatedIndex = existing.CreatedIndex };
        var occurred = new KeyEvent(action, shown, StoreView.Describe(key, existing, now, _view.V3?.Leases));
        return new StoreOutcome([new StoreEvent(space, occurred, Removed: existing.IsDirectory ? existing : null)], null, index);
    }

    private StoreOutcome Refuse(EtcdErrorCode code, string cause) => Refuse(new EtcdError(code, cause, _view.Index));

    private StoreOutcome Refuse(EtcdError refusal) => new([], refusal, _view.Index);
}
