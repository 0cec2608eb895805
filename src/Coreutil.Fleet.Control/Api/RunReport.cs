using System.Text.Json.Serialization;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Api;

/// <summary>A job or a timer with its last run.</summary>
/// <param name="Once">The unit has <c>Once=true</c>.</param>
/// <param name="Activates">The service of a timer. Null for a job.</param>
/// <param name="Machine">The machine of the unit. Null if it has none, or is global.</param>
/// <param name="Last">For a job this is the run of its present file.</param>
/// <param name="Next">Null unless a timer is started and can fire.</param>
public sealed record RunReport(
    string Unit, bool Once, string? Activates = null, string? Machine = null, UnitRun? Last = null, DateTimeOffset? Next = null,
    int Skipped = 0, DateTimeOffset? LastSkipped = null)
{
    /// <summary>Why the machine cannot load the unit, if waiting is useless, or why a timer cannot fire.</summary>
    public string? Obstacle { get; init; }

    /// <summary>The timer only delays the start of a service that never ends.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool StartsDaemon { get; init; }

    /// <summary>Returns null for a template, and for a unit that is neither a job nor a timer.</summary>
    internal static RunReport? Of(Job job, ClusterState state)
    {
        var report = OfRuns(job, state);
        return report is not null && state.NoteOf(job, job.TargetMachine) is { IsFinal: true } note
            ? report with { Obstacle = note.Text }
            : report;
    }

    private static RunReport? OfRuns(Job job, ClusterState state)
    {
        if (UnitName.IsTemplate(job.Name))
        {
            return null;
        }

        if (job.Application.IsJob)
        {
            return new(job.Name, Once: true, Machine: job.TargetMachine, Last: state.AsSeen(job, job.OnlyRun));
        }

        if (UnitName.Suffix(job.Name) != "timer")
        {
            return null;
        }

        var runs = job.Runs;
        bool isStarted = job is { TargetState: TargetState.Launched, TargetMachine: not null } && job.LaunchedOn == job.TargetMachine;
        string? obstacle = TimerObstacles.Find(job, state);
        return new(
            job.Name, job.Application.Schedule is not null, job.Requirements.Triggered, job.TargetMachine, state.AsSeen(job, runs.Last),
            isStarted && obstacle is null ? runs.Next : null, runs.Skipped, runs.LastSkipped)
        {
            Obstacle = obstacle,
            StartsDaemon = state.Jobs.GetValueOrDefault(job.Requirements.Triggered ?? "") is { } service && RunningJobs.IsDaemon(service),
        };
    }
}
