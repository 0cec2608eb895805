using System.Collections.Concurrent;
using System.Collections.Immutable;
using Coreutil.Confd.Logging;
using Coreutil.Confd.Settings;
using Coreutil.Confd.Templates;
using Coreutil.Core.Files;
using Microsoft.Extensions.Logging;

namespace Coreutil.Confd.Resources;

/// <summary>A resource that failed, with the line that was logged.</summary>
internal sealed record ResourceFailure(ResourceFile Resource, string Message, bool MayPass);

/// <summary>The result of a batch. <see cref="HasPending"/> is true if a dry run found changes.</summary>
internal sealed record BatchResult(ImmutableArray<ResourceFailure> Failures, bool HasPending)
{
    /// <summary>The resources that did not run, because an earlier one failed.</summary>
    public ImmutableArray<ResourceFile> Skipped { get; init; } = [];
}

/// <summary>
/// Runs resources in the order of their paths. A failure does not stop the others. If several resources have the same reload_cmd, it runs once, after the last
/// of them. A failed reload_cmd stays due, because its files are already replaced and would not trigger it again.
/// Files that need a trial get it after the last resource, because they may pass only together. Their reload_cmd waits for that.
/// </summary>
internal sealed class Batch(ResourceRun run, ConfdSettings settings, ILogger log, StatusBoard status, TimeProvider time)
{
    private readonly DueReloads _due = new(settings.RuntimeDirectory, Path.GetFullPath(settings.ConfigDirectory));

    private readonly Turns _turns = new();

    /// <summary>The timestamp of each command's last success.</summary>
    private readonly ConcurrentDictionary<string, long> _lastReloads = new(StringComparer.Ordinal);

    /// <summary>Returns how long a due reload of these resources must still wait. Null if none is due.</summary>
    /// <param name="sharing">Resources with the same reload_cmd.</param>
    public TimeSpan? DelayOfReload(ImmutableArray<ResourceFile> sharing)
    {
        string command = sharing[0].ReloadCommand;
        var interval = sharing.Max(resource => resource.LeastReloadInterval);
        if (interval == TimeSpan.Zero || !_lastReloads.TryGetValue(command, out long last) || !_due.Contains(command))
        {
            return null;
        }

        var left = interval - time.GetElapsedTime(last);
        return left > TimeSpan.Zero ? left : TimeSpan.Zero;
    }

    /// <summary>Takes back the files that were on trial when a confd ended, before any command can read them.</summary>
    public void UndoInterruptedTrials(IEnumerable<ResourceFile> resources)
    {
        foreach (var resource in resources)
        {
            try
            {
                run.UndoInterruptedTrial(resource);
            }
            catch (Exception failure) when (failure is ConfdException or IOException or UnauthorizedAccessException)
            {
                // The run of the resource tries again, and reports the failure.
            }
        }
    }

    public async Task<BatchResult> RunAsync(IReadOnlyList<ResourceFile> resources, CancellationToken cancel)
    {
        run.BeginPass();
        UndoInterruptedTrials(resources);
        var held = new List<Candidate>();
        var waiting = new List<ResourceFile[]>();
        var failures = ImmutableArray.CreateBuilder<ResourceFailure>();
        var replaced = new List<ResourceFile>();
        var unsynced = new List<ResourceFile>();
        var skipped = ImmutableArray.CreateBuilder<ResourceFile>();
        bool hasPending = false;
        var byCommand = resources.GroupBy(resource => resource.ReloadCommand).ToDictionary(sharing => sharing.Key, sharing => sharing.ToArray());
        foreach (var resource in resources)
        {
            if (settings.FailsFast && failures.Count > 0)
            {
                // The loop goes on, because the files that are replaced already still need their reload.
                log.ResourceSkipped(resource.Path);
                skipped.Add(resource);
            }
            else
            {
                await RunOneAsync(resource);
            }

            var sharing = resource.ReloadCommand.Length > 0 ? byCommand[resource.ReloadCommand] : [resource];
            if (!ReferenceEquals(resource, sharing[^1]))
            {
                continue;
            }

            if (held.Any(candidate => sharing.Contains(candidate.Resource)))
            {
                waiting.Add(sharing);
            }
            else
            {
                await FinishGroupAsync(sharing);
            }
        }

        await TryHeldAsync();
        foreach (var sharing in waiting)
        {
            await FinishGroupAsync(sharing);
        }

        failures.AddRange(SyncNames(unsynced));
        status.Save();
        return new BatchResult(failures.ToImmutable(), hasPending) { Skipped = skipped.ToImmutable() };

        async Task RunOneAsync(ResourceFile resource)
        {
            var (outcome, failure) = await TryAsync(resource, held.Add, cancel);
            if (outcome != RunOutcome.Held)
            {
                Record(resource, outcome, failure);
            }
            else if (settings.FailsFast)
            {
                // The result decides whether the next resource runs.
                await TryHeldAsync();
            }
        }

        async Task TryHeldAsync()
        {
            var trials = new Trials(run, MakeDue, log);
            foreach (var candidates in held.GroupBy(candidate => candidate.Check).Select(same => same.ToArray()))
            {
                ResourceFile[] tried = [.. candidates.Select(candidate => candidate.Resource)];
                string?[] messages = await _turns.RunAsync(tried, isTrial: true, () => trials.RunAsync(candidates, cancel), cancel);
                foreach (var (resource, message) in tried.Zip(messages))
                {
                    var failure = message is null ? null : Report(resource, run.HideSecrets(message), mayPass: false);
                    Record(resource, failure is null ? RunOutcome.Replaced : RunOutcome.InSync, failure);
                }
            }

            held.Clear();
        }

        async Task FinishGroupAsync(ResourceFile[] sharing)
        {
            var members = sharing.ToHashSet(ReferenceEqualityComparer.Instance);
            failures.AddRange(await FinishAsync([.. replaced.Where(members.Contains)], [.. sharing], cancel));
            replaced.RemoveAll(members.Contains);
        }

        void Record(ResourceFile resource, RunOutcome outcome, ResourceFailure? failure)
        {
            status.Ran(resource, outcome, failure?.Message);
            if (failure is not null)
            {
                failures.Add(failure);
            }

            hasPending |= outcome == RunOutcome.Pending;
            if (outcome == RunOutcome.Replaced)
            {
                replaced.Add(resource);
                unsynced.Add(resource);
            }
        }
    }

    /// <summary>Puts the renames on the disk, once for each directory. A power cut would otherwise bring the old files back.</summary>
    private List<ResourceFailure> SyncNames(List<ResourceFile> replaced)
    {
        List<ResourceFailure> failures = [];
        foreach (var neighbours in replaced.GroupBy(ResourceRun.DirectoryOf))
        {
            try
            {
                Durable.SyncNames(neighbours.Key);
            }
            catch (IOException) when (!Directory.Exists(neighbours.Key))
            {
                // A reload command has moved the directory away.
            }
            catch (IOException failure)
            {
                log.Failed(failure.Message);
                failures.AddRange(neighbours.Select(resource => new ResourceFailure(resource, failure.Message, MayPass: false)));
            }
        }

        failures.ForEach(failure => status.Ran(failure.Resource, RunOutcome.Replaced, failure.Message));
        return failures;
    }

    /// <summary>Runs the reload command if files were replaced, or if an earlier batch left it due.</summary>
    private async Task<ImmutableArray<ResourceFailure>> FinishAsync(
        ImmutableArray<ResourceFile> replaced, ImmutableArray<ResourceFile> sharing, CancellationToken cancel)
    {
        string command = sharing[0].ReloadCommand;
        bool isDue = !settings.IsSyncOnly && !settings.IsDryRun && command.Length > 0 && (!replaced.IsEmpty || _due.Contains(command));
        if (isDue && DelayOfReload(sharing) > TimeSpan.Zero)
        {
            log.ReloadPostponed(sharing[0].Path);
        }
        else if (isDue)
        {
            string? failure = await _turns.RunAsync(sharing, isTrial: false, () => TryReloadAsync(sharing, cancel), cancel);
            status.Reloaded(command, failure);
            if (failure is null)
            {
                _due.Remove(command);
                _lastReloads[command] = time.GetTimestamp();
            }
            else
            {
                log.ReloadOfResourceFailed(sharing[0].Path);
                log.Failed(failure);
                return [.. sharing.Select(resource => new ResourceFailure(resource, failure, MayPass: false))];
            }
        }

        foreach (var resource in replaced)
        {
            log.Updated(resource.Destination);
        }

        return [];
    }

    private async Task<(RunOutcome Outcome, ResourceFailure? Failure)> TryAsync(
        ResourceFile resource, Action<Candidate> onHeld, CancellationToken cancel)
    {
        try
        {
            return (await RunWithDueReloadAsync(resource, onHeld, cancel), null);
        }
        catch (OperationCanceledException) when (cancel.IsCancellationRequested)
        {
            throw;
        }
#pragma warning disable CA1031 // Any failure of one resource must not stop the others.
        catch (Exception failure)
#pragma warning restore CA1031
        {
            bool mayPass = failure is ConfdException { MayPass: true } or TemplateException { InnerException: FunctionException { IsMissingKey: true } };
            return (RunOutcome.InSync, Report(resource, Describe(failure, resource), mayPass));
        }
    }

    private ResourceFailure Report(ResourceFile resource, string message, bool mayPass)
    {
        log.ResourceFailed(resource.Path);
        log.Failed(message);
        return new ResourceFailure(resource, message, mayPass);
    }

    private void MakeDue(ResourceFile resource)
    {
        if (!settings.IsSyncOnly && resource.ReloadCommand.Length > 0)
        {
            _due.Add(resource.ReloadCommand);
        }
    }

    /// <summary>
    /// Makes the reload due before the file is replaced, so that a crash between the two cannot lose it. If the file then stays as it
    /// was, the reload is taken back, unless it was due for another reason.
    /// </summary>
    private async Task<RunOutcome> RunWithDueReloadAsync(ResourceFile resource, Action<Candidate> onHeld, CancellationToken cancel)
    {
        string command = resource.ReloadCommand;
        bool isNewlyDue = false;
        bool hasChanged = false;
        try
        {
            var outcome = await run.RunAsync(resource, OnReplacing, onHeld, cancel);
            hasChanged = outcome == RunOutcome.Replaced;
            return outcome;
        }
        catch (Exception failure)
        {
            // After an unforeseen failure the file may have changed.
            hasChanged = failure is not ConfdException { HasChangedDestination: false };
            throw;
        }
        finally
        {
            if (isNewlyDue && !hasChanged)
            {
                _due.Remove(command);
            }
        }

        void OnReplacing()
        {
            isNewlyDue = !_due.Contains(command);
            MakeDue(resource);
        }
    }

    private async Task<string?> TryReloadAsync(ImmutableArray<ResourceFile> sharing, CancellationToken cancel)
    {
        try
        {
            if (sharing.Select(ResourceRun.FileOf).FirstOrDefault(TrialFile.IsOpen) is { } untried)
            {
                return $"the reload_cmd must wait, because {untried} has not passed its check";
            }

            return await run.ReloadAsync(sharing[0].ReloadCommand, sharing.Max(resource => resource.ReloadTimeout), cancel);
        }
        catch (ConfdException failure)
        {
            return failure.Message;
        }
    }

    /// <summary>Returns the log line of a failure. The messages of unexpected exceptions do not name the resource, so its path is added.</summary>
    private string Describe(Exception failure, ResourceFile resource) =>
        run.HideSecrets(failure is ConfdException or TemplateException ? failure.Message : $"{resource.Path}: {failure.Reason()}");
}
