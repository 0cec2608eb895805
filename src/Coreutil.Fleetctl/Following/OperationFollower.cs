using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleetctl.Remarks;

namespace Coreutil.Fleetctl.Following;

internal delegate Task<OperationStatus> StatusReader(CancellationToken cancel);

/// <summary>Follows an operation of any kind to its end. It decides nothing: the result is that of the engine.</summary>
/// <param name="advice">Tells the user how the operation goes on if fleetctl ends early.</param>
/// <param name="timeout">fleetctl gives up if the operation makes no progress for this time.</param>
internal sealed class OperationFollower(IFleetApi api, AppletContext context, string advice, TimeSpan timeout)
{
    private static readonly TimeSpan _abortTimeout = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan _drainTimeout = ServiceSettings.LongestDrain + TimeSpan.FromMinutes(1);

    public KillReport Kills { get; } = new(api, context);

    /// <summary>Called once for each finished step.</summary>
    public Func<OperationStep, Task> OnStep { get; init; } = _ => Task.CompletedTask;

    /// <summary>Called for each new status, before its steps.</summary>
    public Func<OperationStatus, Task> OnStatus { get; init; } = _ => Task.CompletedTask;

    /// <summary>Sees each answer. True: <see cref="OnStatus"/> gets it although the operation has made no progress.</summary>
    public Func<OperationStatus, bool> HasNews { get; init; } = _ => false;

    /// <summary>Returns other advice for a status, or null.</summary>
    public Func<OperationStatus, string?> FindAdvice { get; init; } = _ => null;

    /// <summary>True if <see cref="OnStep"/> gets a step as soon as it begins.</summary>
    public bool IncludesCurrent { get; init; }

    /// <summary>True if the cluster has an engine for all operations. The folder Older has the ways for a cluster with fleet 1.0.</summary>
    public static async Task<bool> IsOfferedAsync(IFleetApi cluster, CancellationToken cancel) =>
        await cluster.ReadAvailabilityAsync(cancel) is { HasOperations: true };

    /// <summary>Begins an operation and follows it. If fleetctl is interrupted or gives up, it ends with its present step.</summary>
    public async Task<OperationStatus> RunAsync(OperationRequest request, CancellationToken cancel)
    {
        var operations = api.Operations;
        request = request with { Id = Guid.NewGuid().ToString("N") };
        string id = (await new WaitingLine(api, context).SendAsync(() => operations.BeginAsync(request, cancel), cancel)).Id;
        try
        {
            return await FollowAsync(limit => operations.ReadAsync(id, limit), cancel);
        }
        catch (Exception ended) when (ended is OperationCanceledException or FleetApiException)
        {
            await AbortAsync(operations, id);
            throw;
        }
    }

    /// <summary>Returns the last status.</summary>
    /// <exception cref="FleetApiException">The time is over, or fleetd does not answer any more.</exception>
    public async Task<OperationStatus> FollowAsync(StatusReader read, CancellationToken cancel)
    {
        var told = new HashSet<string>(StringComparer.Ordinal);
        await Kills.UpdateAsync(cancel);
        OperationStatus? seen = null;
        while (seen is not { IsOver: true })
        {
            // The engine limits the waits for requests and for an extra instance, so they do not count.
            bool isExcused = seen is { IsDraining: true } or { Kind: OperationKind.Restart, Current.Extra: not null };
            var longest = isExcused && timeout < _drainTimeout ? _drainTimeout : timeout;
            var watch = new OperationWatch(context, (seen is null ? null : FindAdvice(seen)) ?? advice);
            seen = await watch.UntilAsync(read.Invoke, WhyNothingNew, longest, cancel);
            await OnStatus(seen);
            var steps = IncludesCurrent && seen.Current is { } current ? seen.Steps.Add(current) : seen.Steps;
            foreach (var step in steps.Where(step => told.Add(step.Key)))
            {
                if (step.Warning is { } warning)
                {
                    context.Error.Note(warning);
                }

                await OnStep(step);
            }

            await Kills.UpdateAsync(cancel);
        }

        return seen;

        string? WhyNothingNew(OperationStatus now) => HasNews(now) || IsProgress(now, seen) ? null : $"{now.Waiting}";
    }

    private static bool IsProgress(OperationStatus now, OperationStatus? seen) =>
        (now.Phase, now.Steps.Length, now.Current?.Key, now.Current?.Note, now.Current?.Extra, now.IsDraining)
        != (seen?.Phase, seen?.Steps.Length, seen?.Current?.Key, seen?.Current?.Note, seen?.Current?.Extra, seen?.IsDraining);

    private async Task AbortAsync(IOperationsApi operations, string id)
    {
        using var limit = new CancellationTokenSource(_abortTimeout, context.Time);
        try
        {
            await operations.AbortAsync(id, limit.Token);
        }
        catch (Exception failure) when (failure is FleetApiException or OperationCanceledException)
        {
            await context.Error.WriteLineAsync($"fleetd has not ended {id}, so all its steps may still follow: see 'fleetctl status'");
        }
    }
}
