using Coreutil.Etcd.Server.Threads;
using Coreutil.Etcd.Server.Wal;
using Coreutil.Raft;

namespace Coreutil.Etcd.Server.Consensus;

// Carries out the core's requests, in the order that Coreutil.Raft/README.md explains.
internal sealed partial class ConsensusLoop
{
    /// <summary>The approximate memory of a log entry without its payload.</summary>
    private const int EntryOverhead = 90;

    private void Turn()
    {
        while (TakeStep())
        {
        }
    }

    /// <summary>False when nothing was due.</summary>
    private bool TakeStep()
    {
        var ready = node.TakeReady();

        // Publish the commit before its entries are applied, so that no client sees an applied index above the committed one.
        Volatile.Write(ref _committedIndex, node.CommitIndex);
        if (!ready.IsEmpty)
        {
            peers.Send(ready.MessagesBeforePersist);
            int applied = Persist(ready);
            peers.Send(ready.MessagesAfterPersist);
            Apply(ready.Committed.AsSpan()[applied..]);
            bool hadLoss = node.Loss is not null;
            node.Advance(ready);
            if (hadLoss && node.Loss is null)
            {
                OnLossMended?.Invoke();
            }

            AnswerReads(ready);
        }

        Publish();
        ShortenLog();
        return !ready.IsEmpty;
    }

    private void ShortenLog()
    {
        long storeBytes = machine.Bytes;
        if (snapshots.KeepUp(new(_applied, node.Members), storeBytes, node.NeedsSnapshot, Capture) is { } covered)
        {
            node.Compact(covered, snapshots.BytesForPeers(storeBytes));
            // Keep the log from the previous snapshot on. If the newest snapshot is damaged, a restart uses the previous one.
            storage.DeleteThrough(_coveredBefore, snapshots.SegmentsKept);
            _coveredBefore = covered.Index;
        }
        else if (snapshots.TakeTrim(storeBytes))
        {
            node.Trim();
        }
    }

    private ISnapshot Capture(LogPosition position)
    {
        snapshots.SaveTerms(node.CommittedTerms);
        return machine.TakeSnapshot(position);
    }

    /// <summary>
    /// Writes the batch to the disk. Meanwhile it applies the committed entries that are already on the disk, and answers their clients. Returns the number of
    /// entries applied in this way.
    /// </summary>
    private int Persist(Ready ready)
    {
        if (!ready.MustPersist)
        {
            return 0;
        }

        if (ready.CommittedOnDisk == 0 && ready.Reads.IsEmpty)
        {
            PersistNow(ready);
            return 0;
        }

        _disk.Do(() => PersistNow(ready), meanwhile: () =>
        {
            Apply(ready.Committed.AsSpan(0, ready.CommittedOnDisk));
            AnswerReads(ready);
        });
        return ready.CommittedOnDisk;
    }

    private void AnswerReads(Ready ready)
    {
        using var answers = WakeSignal.BeginBatch();
        foreach (var read in ready.Reads)
        {
            _reads.OnConfirmed(read);
        }

        _reads.OnApplied(AppliedIndex);
    }

    private void PersistNow(Ready ready)
    {
        long started = time.GetTimestamp();
        Interlocked.Exchange(ref _persistingSince, started);
        if (ready.Snapshot is { } snapshot)
        {
            if (_arrivedSnapshot is not { } arrived || arrived.Message.Snapshot.Position != snapshot.Position)
            {
                throw new InvalidOperationException($"the core installs a snapshot at {snapshot.Index} that has not arrived");
            }

            snapshots.SaveTerms(arrived.Message.Terms);
            storage.Install(ready, snapshots.PathOf(snapshot.Position), arrived.StagedPath);
            snapshots.OnInstalled(snapshot.Position);
            Restore(arrived.Content, snapshots.PathOf(snapshot.Position));
            SetApplied(snapshot.Position);
            _pending.OnEntriesSkipped();
            peers.Follow(machine.Members);
            LogInstalled(logger, snapshot.Index);
        }
        else
        {
            snapshots.WaitIfOvertaken();
            storage.Append(ready);
        }

        Interlocked.Exchange(ref _persistingSince, 0);
        var took = time.GetElapsedTime(started);
        metrics.WalSync.Observe(took);
        if (took > times.Election / 2)
        {
            LogSlowDisk(logger, (long)took.TotalMilliseconds, (long)times.Election.TotalMilliseconds);
        }
    }

    private void Restore(ISnapshot? content, string path)
    {
        if (content is not null)
        {
            machine.Restore(content);
            return;
        }

        // The writer of a snapshot would keep the old state in memory.
        snapshots.Wait();
        machine.Replace(() => ReadSnapshot(path) ?? throw new WalException($"{path} was intact and is damaged now: check the disk"));
    }

    private void Apply(ReadOnlySpan<Entry> committed)
    {
        if (committed.IsEmpty)
        {
            return;
        }

        using var answers = WakeSignal.BeginBatch();
        long started = time.GetTimestamp();
        foreach (var entry in committed)
        {
            Apply(entry);
        }

        if (_haveMembersChanged)
        {
            // Update the transport once for the whole batch. The first members are added one by one, and the transport would drop connections in between.
            _haveMembersChanged = false;
            peers.Follow(machine.Members);
        }

        metrics.Applies.Observe(time.GetElapsedTime(started));
    }

    private void Apply(Entry entry)
    {
        if (entry.Term > _applied.Term)
        {
            // These requests were lost with the leader of their term.
            foreach (var lost in _pending.TakeBefore(entry.Term))
            {
                _held.Enqueue(lost);
            }
        }

        var applied = AppliedEntry.Apply(machine, entry);
        SetApplied(entry.Position);
        snapshots.OnApplied(EntryOverhead + entry.Payload.Length);
        if (applied is null)
        {
            return;
        }

        if (applied.Change is { } change)
        {
            node.ApplyMembershipChange(change);
            LogChanged(logger, MembershipRecord.Of(change));
            _haveMembersChanged = true;
            if (change.Kind == MembershipChangeKind.Remove && change.Member == node.Id)
            {
                _removed.TrySetResult();
            }
        }

        if (applied.Origin.Member == node.Id.Value)
        {
            _pending.Complete(applied.Origin.Id, applied.Result);
        }
    }

    private void SetApplied(LogPosition position)
    {
        _applied = position;
        Volatile.Write(ref _appliedIndex, position.Index);
    }

    /// <summary>Makes the new state visible to the request handlers.</summary>
    private void Publish()
    {
        Volatile.Write(ref _pendingCount, _pending.Count + _held.Count);
        Volatile.Write(ref _awaitedIndex, _reads.AwaitedIndex);
        if (node.HasDiverged)
        {
            _diverged.Cancel();
        }

        var before = _status;
        if (node.Role == before.Role && node.Leader == before.Leader && node.Term == before.Term)
        {
            return;
        }

        var now = time.GetUtcNow();
        Volatile.Write(ref _status, new ConsensusStatus(node.Role, node.Leader, node.Term, node.Leader == before.Leader ? before.LeaderSince : now));
        if (node.Leader != before.Leader)
        {
            _watchesEndAt = node.Leader is null ? time.GetTimestamp() + Ticks(ElectionsUntilWatchesEnd * times.Election) : long.MaxValue;
            metrics.CountLeaderChange(node.Leader is not null);
            LogLeader(logger, node.Id, node.Leader?.ToString() ?? "none", node.Term);
            if (node.Leader is not null && _held.Count > 0)
            {
                RetryHeld(time.GetTimestamp());
                Turn();
            }
        }
    }
}
