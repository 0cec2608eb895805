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
internal sealed record BatchResult(ImmutableArray<ResourceFailure> Failures, bool HasPending);

/// <summary>
/// Runs resources in the order of their paths. A failure does not stop the others. If several resources have the same reload_cmd, it runs once, after the last
/// of them. A failed reload_cmd stays due, because its files are already replaced and would not trigger it again.
/// </summary>
internal sealed class Batch(ResourceRun run, ConfdSettings settings, ILogger log, StatusBoard status)
{
    private readonly DueReloads _due = new(settings.RuntimeDirectory, Path.GetFullPath(settings.ConfigDirectory));

    public async Task<BatchResult> RunAsync(IReadOnlyList<ResourceFile> resources, CancellationToken cancel)
    {
        run.BeginPass();
        var failures = ImmutableArray.CreateBuilder<ResourceFailure>();
        var replaced = new List<ResourceFile>();
        bool hasPending = false;
        var byCommand = resources.GroupBy(resource => resource.ReloadCommand).ToDictionary(sharing => sharing.Key, sharing => sharing.ToArray());
        foreach (var resource in resources)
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
            }

            var sharing = resource.ReloadCommand.Length > 0 ? byCommand[resource.ReloadCommand] : [resource];
            if (ReferenceEquals(resource, sharing[^1]))
            {
                failures.AddRange(await FinishAsync([.. replaced.Where(done => done.ReloadCommand == resource.ReloadCommand)], [.. sharing], cancel));
                replaced.RemoveAll(done => done.ReloadCommand == resource.ReloadCommand);
            }
        }

        status.Save();
        return new BatchResult(failures.ToImmutable(), hasPending);
    }

    /// <summary>Runs the reload command if files were replaced, or if an earlier batch left it due.</summary>
    private async Task<ImmutableArray<ResourceFailure>> FinishAsync(
        ImmutableArray<ResourceFile> replaced, ImmutableArray<ResourceFile> sharing, CancellationToken cancel)
    {
        string command = sharing[0].ReloadCommand;
        bool isDue = !settings.IsSyncOnly && !settings.IsDryRun && command.Length > 0 && (!replaced.IsEmpty || _due.Contains(command));
        if (isDue)
        {
            string? failure = await TryReloadAsync(command, sharing.Max(resource => resource.CommandTimeout), cancel);
            status.Reloaded(command, failure);
            if (failure is null)
            {
                _due.Remove(command);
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
            return (await run.RunAsync(resource, OnReplacing, cancel), null);

            void OnReplacing()
            {
                if (!settings.IsSyncOnly && resource.ReloadCommand.Length > 0)
                {
                    _due.Add(resource.ReloadCommand);
                }
            }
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
    private static string Describe(Exception failure, ResourceFile resource) =>
        failure is ConfdException or TemplateException ? failure.Message : $"{resource.Path}: {failure.Reason()}";
}
