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
/// </summary>
internal sealed class Batch(ResourceRun run, ConfdSettings settings, ILogger log, StatusBoard status, TimeProvider time)
{
    private readonly DueReloads _due = new(settings.RuntimeDirectory, Path.GetFullPath(settings.ConfigDirectory));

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

    public async Task<BatchResult> RunAsync(IReadOnlyList<ResourceFile> resources, CancellationToken cancel)
    {
        run.BeginPass();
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
            if (ReferenceEquals(resource, sharing[^1]))
            {
                failures.AddRange(await FinishAsync([.. replaced.Where(done => done.ReloadCommand == resource.ReloadCommand)], [.. sharing], cancel));
                replaced.RemoveAll(done => done.ReloadCommand == resource.ReloadCommand);
            }
        }

        failures.AddRange(SyncNames(unsynced));
        status.Save();
        return new BatchResult(failures.ToImmutable(), hasPending) { Skipped = skipped.ToImmutable() };

        async Task RunOneAsync(ResourceFile resource)
        {
            var (outcome, failure) = await TryAsync(resource, cancel);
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
            string? failure = await TryReloadAsync(command, sharing.Max(resource => resource.ReloadTimeout), cancel);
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

    private async Task<(RunOutcome Outcome, ResourceFailure? Failure)> TryAsync(ResourceFile resource, CancellationToken cancel)
    {
        try
        {
            return (await RunWithDueReloadAsync(resource, cancel), null);
        }
        catch (OperationCanceledException) when (cancel.IsCancellationRequested)
        {
            throw;
        }
#pragma warning disable CA1031 // Any failure of one resource must not stop the others.
        catch (Exception failure)
#pragma warning restore CA1031
        {
            string message = Describe(failure, resource);
            log.ResourceFailed(resource.Path);
            log.Failed(message);
            bool mayPass = failure is ConfdException { MayPass: true } or TemplateException { InnerException: FunctionException { IsMissingKey: true } };
            return (RunOutcome.InSync, new ResourceFailure(resource, message, mayPass));
        }
    }

    /// <summary>
    /// Makes the reload due before the file is replaced, so that a crash between the two cannot lose it. If the file then stays as it
    /// was, the reload is taken back, unless it was due for another reason.
    /// </summary>
    private async Task<RunOutcome> RunWithDueReloadAsync(ResourceFile resource, CancellationToken cancel)
    {
        string command = resource.ReloadCommand;
        bool isNewlyDue = false;
        bool hasChanged = false;
        try
        {
            var outcome = await run.RunAsync(resource, OnReplacing, cancel);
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
            if (!settings.IsSyncOnly && command.Length > 0)
            {
                isNewlyDue = !_due.Contains(command);
                _due.Add(command);
            }
        }
    }

    private async Task<string?> TryReloadAsync(string command, TimeSpan? timeout, CancellationToken cancel)
    {
        try
        {
            return await run.ReloadAsync(command, timeout, cancel);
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
