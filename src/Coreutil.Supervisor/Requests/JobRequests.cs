using Coreutil.Core.CommandLine;
using Coreutil.Supervisor.Jobs;
using Coreutil.Supervisor.Machine;
using Coreutil.Supervisor.Supervision;
using Coreutil.Units;
using Coreutil.Units.Files;

namespace Coreutil.Supervisor.Requests;

/// <summary>Carries out start, stop, restart, try-restart and reload with systemctl's texts and exit codes.</summary>
internal sealed class JobRequests(UnitSupervisor supervisor)
{
    private const int ExitNotImplemented = 3;
    private const int ExitNoPermission = 4;
    private const int ExitNotFound = 5;

    public async Task<UnitdReply> RunAsync(UnitdRequest request)
    {
        var errors = new List<string>();
        int exitCode = 0;
        var jobs = new List<Job>();
        foreach (string name in await supervisor.AskAsync(_ => UnitPatterns.Expand(supervisor, request.Names, request.IsAll)))
        {
            var (job, refusal, code) = await supervisor.AskAsync(_ => Queue(request, name));
            if (job is not null && await supervisor.AskAsync(_ => supervisor.IsStale(job.Unit.Definition)))
            {
                errors.Add(StatusPage.StaleWarning(name));
            }

            if (job is not null)
            {
                jobs.Add(job);
            }
            else if (refusal is not null)
            {
                errors.Add(refusal);
                exitCode = code;
            }
        }

        foreach (var job in request.IsWaiting ? jobs : [])
        {
            var result = await job.Completion;
            if (await supervisor.AskAsync(_ => Explain(job, result)) is { } failure)
            {
                errors.Add(failure);
                exitCode = 1;
            }
        }

        if (request.Verb == "stop")
        {
            errors.AddRange(await supervisor.AskAsync(_ => jobs.Select(job => StillTriggered(supervisor, job.Unit.Name)).OfType<string>().ToArray()));
        }

        return new UnitdReply { ExitCode = exitCode, Error = string.Join('\n', errors) };
    }

    /// <summary>Stops a unit and then forgets it. If the stop fails, the unit stays, so that the next attempt finds it.</summary>
    public async Task<UnitdReply> UnloadAsync(string name)
    {
        // The start of a unit that wants this one cancels the stop. An unload would then forget processes that still run.
        var result = JobResult.Canceled;
        while (result == JobResult.Canceled && await supervisor.AskAsync(_ => QueueStop()) is { } job)
        {
            result = await job.Completion;
        }

        return await supervisor.AskAsync(_ =>
        {
            var last = UnitRow.Of(supervisor.Units.Find(name), name);
            supervisor.Unload(name);
            return new UnitdReply { Units = [last] };
        });

        Job? QueueStop() => supervisor.Units.Find(name) is null ? null : supervisor.Units.Enqueue(name, JobKind.Stop).Job;
    }

    private (Job? Job, string? Refusal, int ExitCode) Queue(UnitdRequest request, string name)
    {
        var queued = Queue(request.Verb, name);
        if (request.Verb == "stop" && queued.Job is { } stop)
        {
            stop.Unit.LastEnd = EndCause.Stopped;
        }

        if (request.IsForgettingStart && queued.Job is { } job)
        {
            job.Unit.LastStart = StartResult.Pending;
        }

        return queued;
    }

    private (Job? Job, string? Refusal, int ExitCode) Queue(string verb, string name)
    {
        if (UnitName.IsTemplate(name))
        {
            return Refuse(1, $"Unit name {name} is missing the instance name.", hasAdvice: true);
        }

        var unit = supervisor.Units.Find(name);
        if (unit is null || (verb is "stop" && unit.State.Loading is LoadStatus.BadSetting or LoadStatus.Error && unit.IsIdle))
        {
            return (null, $"Failed to {verb} {name}: Unit {name} {(verb is "stop" ? "not loaded" : "not found")}.", ExitNotFound);
        }

        bool isRefused = verb is "stop" ? unit.Definition.RefusesManualStop : verb is not "reload" && unit.Definition.RefusesManualStart;
        if (isRefused)
        {
            return Refuse(ExitNoPermission, $"Operation refused, unit {name} may be requested by dependency only (it is configured to refuse manual start/stop).", hasAdvice: true);
        }

        if (verb.EndsWith("reload-or-restart", StringComparison.Ordinal))
        {
            verb = unit is { CanReload: true, IsActive: true } ? "reload" : verb.StartsWith("try-", StringComparison.Ordinal) ? "try-restart" : "restart";
        }

        if (verb == "try-restart" && unit.IsIdle)
        {
            return (null, null, 0);
        }

        if (verb == "reload" && !unit.CanReload)
        {
            return Refuse(ExitNotImplemented, $"Job type reload is not applicable for unit {name}.");
        }

        var kind = verb switch
        {
            "start" => JobKind.Start,
            "stop" => JobKind.Stop,
            "reload" => JobKind.Reload,
            _ => JobKind.Restart,
        };
        var (job, refusal) = supervisor.Units.Enqueue(name, kind);
        return refusal is null ? (job, null, 0) : Refuse(refusal.IsNotFound ? ExitNotFound : 1, refusal.Reason, hasAdvice: !refusal.IsNotFound && unit.State.Loading != LoadStatus.Masked);

        (Job? Job, string? Refusal, int ExitCode) Refuse(int code, string why, bool hasAdvice = false) =>
            (null, $"Failed to {verb} {name}: {why}{(hasAdvice ? AdviseOnLoad(name) : "")}", code);
    }

    /// <summary>Returns a warning if another unit may start the stopped one again. Otherwise returns null.</summary>
    private static string? StillTriggered(UnitSupervisor supervisor, string name)
    {
        string[] triggers = [.. supervisor.Units.ReferencesTo(name).By(other => other.Triggers).Where(trigger => supervisor.Units.Find(trigger) is { IsActive: true })];
        return triggers.Length == 0 ? null : $"Warning: Stopping {name}, but it can still be activated by:\n{string.Join('\n', triggers.Select(trigger => $"  {trigger}"))}";
    }

    /// <summary>Returns the error text for a job. Returns null if it did not fail.</summary>
    private static string? Explain(Job job, JobResult result) => result switch
    {
        JobResult.Done => null,
        JobResult.Canceled => $"Job for {job.Unit.Name} canceled.",
        JobResult.Dependency => $"A dependency job for {job.Unit.Name} failed. See {Hint("journal", job.Unit.Name)} for details.",
        JobResult.Timeout => $"Job for {job.Unit.Name} timed out.",
        JobResult.Unsupported => $"Operation on or unit type of {job.Unit.Name} not supported on this system.",
        JobResult.Invalid => $"{job.Unit.Name} is not active, cannot reload.",
        JobResult.Assert => $"Assertion failed on job for {job.Unit.Name}.",
        _ => $"Job for {job.Unit.Name} failed{Because(job.Unit.Result)}.\n"
            + $"See \"{Line("status", job.Unit.Name)}\" and \"{Line("journal", job.Unit.Name)}\" for details.",
    };

    private static string Because(ServiceResult result) => result switch
    {
        ServiceResult.Resources => " because of unavailable resources or another system error",
        ServiceResult.Protocol => " because the service did not take the steps required by its unit configuration",
        ServiceResult.Timeout => " because a timeout was exceeded",
        ServiceResult.ExitCode => " because the control process exited with error code",
        ServiceResult.Signal => " because a fatal signal was delivered to the control process",
        ServiceResult.CoreDump => " because a fatal signal was delivered causing the control process to dump core",
        ServiceResult.Watchdog => " because the service failed to send watchdog ping",
        ServiceResult.StartLimitHit => " because start of the service was attempted too often",
        _ => "",
    };

    private static string AdviseOnLoad(string unit) => $"\nSee unitd's log and {Hint("status", unit)} for details.";

    private static string Hint(string verb, string unit) => ShellWord.InSentence(Line(verb, unit));

    private static string Line(string verb, string unit) => ShellWord.Line("unitctl", [verb, unit]);
}
