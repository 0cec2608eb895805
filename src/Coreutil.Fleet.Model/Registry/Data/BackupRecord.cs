using System.Text.Json.Serialization;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Backups;

namespace Coreutil.Fleet.Registry.Data;

/// <summary>The backups of one unit, and its run. They share a key, so one compare-and-swap ends a step and keeps its result.</summary>
/// <param name="Revision">Counts the writes. It is 0 for a record that is not stored.</param>
public sealed record BackupRecord(string Unit, int Revision = 0)
{
    private const int KeptRuns = 3;

    /// <summary>What the repository had at the last look, newest first.</summary>
    public DataSnapshot[] Snapshots { get => field ?? []; init; }

    /// <inheritdoc cref="DataResult.Foreign"/>
    public DataSnapshot[] Foreign { get => field ?? []; init; }

    /// <summary>Null in a record of release 0.5.0.</summary>
    public DataIdentity? Identity { get; init; }

    public StoreProof Proof { get => field ?? new(); init; }

    /// <summary>The <c>BackupPause=</c> that the last backup has run into, or null.</summary>
    public TimeSpan? ExceededPause { get; init; }

    /// <summary>If the last backup has saved its snapshot, and has failed only for what that lacks: the hash of the unit's file.</summary>
    public string? GapOfFile { get; init; }

    /// <summary>The value with which the last backup succeeded.</summary>
    public SecretVersion? Secret { get; init; }

    public DateTimeOffset? LastSuccess { get; init; }

    /// <summary>The snapshot of that backup. It stays when the repository has lost it.</summary>
    public DataSnapshot? LastSnapshot { get; init; }

    /// <summary>The end of the last run of any kind.</summary>
    public DateTimeOffset? LastRun { get; init; }

    /// <summary>Since when the present copy lacks its first backup, or null.</summary>
    public DateTimeOffset? OwedSince { get; init; }

    /// <summary>Why the last backup has failed, or null.</summary>
    public string? Error { get; init; }

    public DataFault Fault { get; init; }

    /// <summary>The backups that have failed in a row.</summary>
    public int Failures { get; init; }

    /// <summary>The warnings of the last backup.</summary>
    public string[] Warnings { get => field ?? []; init; }

    public DataRun? Run { get; init; }

    /// <summary>The last runs, so that a client finds its result although the next run has begun.</summary>
    public DataRun[] Ended { get => field ?? []; init; }

    /// <summary>The steps that earlier runs have left to machines, which may be away.</summary>
    public DataStep[] Chores { get => field ?? []; init; }

    /// <summary>What the machines that have returned after a restore have and that restore lacks.</summary>
    public NewerFiles[] Newer { get => field ?? []; init; }

    [JsonIgnore]
    public IEnumerable<DataRun> Runs => Run is null ? Ended : Ended.Prepend(Run);

    [JsonIgnore]
    public bool IsWhole => !Snapshots.Concat(Foreign).Contains(null) && !Chores.Contains(null) && Runs.All(run => run is { IsWhole: true })
        && !Newer.Contains(null) && (Run is null || Run.Done < Run.Steps.Length);

    /// <summary>Ends the run. Unless it has switched, the units start again on the copy that they had.</summary>
    public BackupRecord End(string? error)
    {
        var run = Run! with { Error = error, IsOver = true };
        var begun = error is null ? [] : run.Steps.Take(run.Done + 1);
        var discards = begun.Where(step => step.Action is DataAction.Backup or DataAction.Download or DataAction.Verify)
            .Select(step => step with { Action = DataAction.Discard, Result = null });
        return WithChores(discards) with { Run = null, Ended = [run, .. Ended.Take(KeptRuns - 1)] };
    }

    public BackupRecord WithChores(IEnumerable<DataStep> added) =>
        this with { Chores = [.. Chores.Concat(added).DistinctBy(step => (step.Action, step.Unit, step.Machine))] };

    /// <param name="answer">Null if the chore has become needless.</param>
    public BackupRecord EndChore(DataStep chore, DataResult? answer)
    {
        var record = this with { Chores = [.. Chores.Except([chore])] };
        if (chore.Action != DataAction.Supersede)
        {
            return record;
        }

        var others = Array.FindAll(Newer, one => (one.Unit, one.Machine) != (chore.Unit, chore.Machine));
        string? text = answer?.Error is { } error ? $"cannot list its newer files: {error}" : answer?.Warnings.FirstOrDefault();
        return record with { Newer = chore.Since is null || text is null ? others : [.. others, new(chore.Unit, chore.Machine, text)] };
    }
}

/// <param name="Text">Continues a sentence that begins with the machine.</param>
public sealed record NewerFiles(string Unit, string Machine, string Text);
