using System.Text.Json.Serialization;
using Coreutil.Fleet.Jobs.Backups;

namespace Coreutil.Fleet.Jobs;

/// <summary>What the registry remembers of a job or a timer, so that no other machine and no later boot repeats a run.</summary>
/// <param name="Hash">The file that the record belongs to. For a job this is its <see cref="ApplicationSettings.OnceHash"/>.</param>
/// <param name="Since">The first start of a timer in the cluster.</param>
/// <param name="Mark">All firings of a timer up to this time have run or were skipped.</param>
/// <param name="Skipped">The number of firings that a timer with <c>Once=true</c> has left out.</param>
public sealed record RunRecord(
    UnitRun? Last = null, string? Hash = null, DateTimeOffset? Since = null, DateTimeOffset? Mark = null, DateTimeOffset? Next = null,
    int Skipped = 0, DateTimeOffset? LastSkipped = null)
{
    public static RunRecord Empty { get; } = new();

    /// <summary>Stands for a value that cannot be read. It has no hash, so it keeps every file of its job from running.</summary>
    public static RunRecord Damaged { get; } =
        new(new UnitRun("", default, RunResult.Running).Lose("its record in the registry is damaged"));

    /// <summary>A second hash of the same job, whose stored file an adoption has changed.</summary>
    public string? Alias { get; init; }

    /// <summary>The file of a job that no machine may claim, because its deployment has failed and takes it back.</summary>
    public string? Withdrawn { get; init; }

    /// <summary>The end of the last run of a timer that succeeded before <see cref="Last"/>.</summary>
    public DateTimeOffset? EarlierSuccess { get; init; }

    /// <summary>The end of the last run that succeeded.</summary>
    [JsonIgnore]
    public DateTimeOffset? LastSuccess => Last is { Result: RunResult.Succeeded, IsSkipped: false } run ? run.Ended : EarlierSuccess;

    /// <summary>Returns the record with the next run of a timer.</summary>
    public RunRecord Then(UnitRun next) => this with { Last = next, EarlierSuccess = LastSuccess };

    /// <summary>Returns the run of a job's file, or null if that file has not run.</summary>
    public UnitRun? RunOf(string onceHash) => Hash is null || Hash == onceHash || Alias == onceHash ? Last : null;

    /// <summary>Returns the record with the end of a run, unless a later run has taken its place.</summary>
    public RunRecord With(UnitRun ended) => Last?.IsSame(ended) == true ? this with { Last = ended } : this;

    /// <summary>Adds a run that no firing has started, unless the record has a later one.</summary>
    public RunRecord WithRetry(UnitRun retry) => Last?.Ended < retry.Started ? Then(retry) : this;

    /// <summary>Returns the record of a timer that starts now, unless it has started before.</summary>
    public RunRecord Begin(DateTimeOffset now) => this with { Since = Since ?? now };

    /// <summary>
    /// True if a timer's firing at this time is not recorded. A unit manager keeps fewer digits of a time than the record.
    /// </summary>
    public bool IsNew(DateTimeOffset firing) => firing - (Mark ?? Since) > TimeSpan.FromMilliseconds(1);

    /// <summary>Adds a firing that only the disk of a machine knows, because the store was unreachable or has been restored.</summary>
    public RunRecord WithSaved(DateTimeOffset? saved, string machineId) => saved is { } time && IsNew(time)
        ? Then(new UnitRun(machineId, time, RunResult.Running).Lose("the registry has not seen it")) with { Mark = time }
        : this;

    /// <summary>
    /// True if a wrong clock has written a timer's record. A smaller lead is waited out, because the wrong clock may be that of this
    /// machine, which would then repeat firings.
    /// </summary>
    public bool IsFarAhead(DateTimeOffset now) => (Mark ?? Since) - now > TimeSpan.FromDays(1);

    /// <summary>Moves the times of a record that is far ahead back to the present, so that its timer goes on.</summary>
    public RunRecord Rewind(DateTimeOffset now)
    {
        if (!IsFarAhead(now))
        {
            return this;
        }

        var last = Abandon().Last;
        if (last?.Started > now)
        {
            last = last with { Started = now, Ended = Limit(last.Ended) };
        }

        return this with { Last = last, Since = Limit(Since), Mark = Limit(Mark), EarlierSuccess = Limit(EarlierSuccess) };

        DateTimeOffset? Limit(DateTimeOffset? time) => time > now ? now : time;
    }

    /// <summary>Returns the record after a machine has found a run that nobody can finish.</summary>
    public RunRecord Abandon() => Last is { Result: RunResult.Running } open ? this with { Last = open.Lose() } : this;
}

/// <summary>One run of a job, or of the service of a timer.</summary>
/// <param name="Started">The time when the run was claimed, or when the timer fired.</param>
/// <param name="ExitCode">Null unless the command has ended by itself or by a signal.</param>
/// <param name="Note">Why there is no exit code, or why the run was skipped.</param>
public sealed record UnitRun(
    string Machine, DateTimeOffset Started, RunResult Result, DateTimeOffset? Ended = null, int? ExitCode = null, string? Note = null)
{
    private const string MarkedAsDone = "marked as done by a user";

    /// <summary>
    /// True if a condition has skipped the start. The result is then <see cref="RunResult.Succeeded"/>, because a deployment goes
    /// on after such a job.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsSkipped { get; init; }

    /// <summary>Continues a sentence that begins with the name of the unit.</summary>
    [JsonIgnore]
    public string Outcome => Result switch
    {
        RunResult.Running => "is running",
        RunResult.Succeeded when IsSkipped => $"was skipped: {Note}",
        RunResult.Succeeded when Note == MarkedAsDone => $"was {Note}",
        RunResult.Succeeded => "has succeeded",
        RunResult.Failed when Note is null => $"has failed with exit code {ExitCode}",
        RunResult.Failed => $"has failed: {Note}",
        _ => $"has an unknown result: {Note}",
    };

    public bool IsSame(UnitRun other) => (Machine, Started) == (other.Machine, other.Started);

    public UnitRun MarkDone(DateTimeOffset now) =>
        this with { Result = RunResult.Succeeded, Ended = Ended ?? now, ExitCode = null, Note = MarkedAsDone };

    public UnitRun Lose(string note = "its machine was lost or rebooted, or the registry was restored") =>
        this with { Result = RunResult.Unknown, Note = note };
}

public enum RunResult
{
    Running,
    Succeeded,
    Failed,

    /// <summary>The run was claimed, and nobody has seen its end. It may have done nothing, a part or all of its work.</summary>
    Unknown,
}

/// <summary>The machines that a unit with <c>MoveAfterRestarts=</c> has left recently, because this file kept failing there.</summary>
public sealed record RepairRecord(string Hash, string[] Left);

/// <summary>Why a machine cannot load a file of a unit yet.</summary>
/// <param name="Text">Continues a sentence that begins with the name of the unit.</param>
/// <param name="IsFinal">True if waiting is useless.</param>
public sealed record SupplyNote(string Hash, string Text, bool IsFinal)
{
    public bool HasFailed { get; init; }

    /// <summary>Only the answer to a <see cref="Registry.Records.Preparation"/> says this.</summary>
    public bool IsReady { get; init; }

    /// <summary>The answer to a <see cref="DataTask"/>.</summary>
    public DataResult? Result { get; init; }

    /// <summary>The copy whose files the unit waits for.</summary>
    public RecordedCopy? Vanished { get; init; }

    /// <summary>A new copy that had files before its first start.</summary>
    public RecordedCopy? Found { get; init; }
}
