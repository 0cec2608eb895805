using System.Collections.Concurrent;
using System.Collections.Immutable;
using Coreutil.Confd.Backends;
using Coreutil.Confd.Logging;
using Coreutil.Confd.Resources;
using Coreutil.Confd.Settings;
using Microsoft.Extensions.Logging;

namespace Coreutil.Confd.Watching;

/// <summary>
/// Watches and renders the resources until conf.d is read again. There is a watch for each common prefix, which reports changes to the groups. Each group runs
/// on its own. A failure of one watch or resource does not stop the others.
/// </summary>
internal sealed class WatchSession
{
    /// <summary>The first change is rendered at once. Further changes within this time are collected into one more run.</summary>
    private static readonly TimeSpan _gathering = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan _firstPause = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _longestPause = TimeSpan.FromSeconds(60);

    private readonly ImmutableArray<ResourceGroup> _groups;
    private readonly IBackend _backend;
    private readonly Batch _batch;
    private readonly WaitTimes? _wait;
    private readonly ILogger _log;
    private readonly TimeProvider _time;
    private readonly Action _onReady;
    private readonly ConcurrentDictionary<IBackend, bool> _polled = new();
    private int _unready;

    /// <param name="resources">The resources of conf.d.</param>
    /// <param name="backend">The backend to watch.</param>
    /// <param name="batch">Processes the resources.</param>
    /// <param name="wait">The wait times of groups that do not set any.</param>
    /// <param name="log">The log.</param>
    /// <param name="time">The clock for all pauses.</param>
    /// <param name="onReady">Called once, after the first run of every group.</param>
    public WatchSession(
        ImmutableArray<ResourceFile> resources, IBackend backend, Batch batch, WaitTimes? wait, ILogger log, TimeProvider time, Action onReady)
    {
        _groups = ResourceGroup.Create(resources, time);
        _backend = backend;
        _batch = batch;
        _wait = wait;
        _log = log;
        _time = time;
        _onReady = onReady;
        _unready = _groups.Length;
    }

    /// <summary>Renders every resource again, because a template was edited.</summary>
    public void Touch()
    {
        foreach (var group in _groups)
        {
            group.Tell(group.Resources);
        }
    }

    /// <summary>Runs until <paramref name="stopping"/> is cancelled, and lets running batches finish. <paramref name="cancel"/> ends these too.</summary>
    public async Task RunAsync(CancellationToken stopping, CancellationToken cancel)
    {
        if (_groups.IsEmpty)
        {
            _onReady();
        }

        var prefixes = _groups.SelectMany(group => group.Resources.SelectMany(resource => PrefixesOf(resource.Keys).Select(prefix => new Reader(prefix, group, resource))))
            .GroupBy(reader => (Backend: reader.Resource.OwnBackend ?? _backend, reader.Prefix));
        var pumps = prefixes.Select(readers => PumpAsync(readers.Key.Backend, readers.Key.Prefix, [.. readers], stopping));
        await Task.WhenAll([.. pumps, .. _groups.Select(group => FollowAsync(group, stopping, cancel))]);
        cancel.ThrowIfCancellationRequested();
    }

    /// <summary>
    /// Returns the prefixes to watch for a resource. This is the common directory of its keys, or else each top-level directory. The whole store changes too
    /// often.
    /// </summary>
    internal static string[] PrefixesOf(ImmutableArray<string> keys) => CommonDirectory(keys) is var common && common != "/" ? [common]
        : keys.Length < 2 || keys.Contains("/") ? ["/"]
        : [.. keys.Select(key => $"/{key.Split('/', StringSplitOptions.RemoveEmptyEntries).FirstOrDefault()}").Distinct()];

    /// <summary>Returns the deepest common directory of the keys. For a single key, it is the key itself.</summary>
    private static string CommonDirectory(ImmutableArray<string> keys)
    {
        if (keys.IsEmpty)
        {
            return "/";
        }

        string[] common = keys[0].Split('/');
        foreach (string key in keys)
        {
            string[] terms = key.Split('/');
            int same = common.Zip(terms).TakeWhile(pair => pair.First == pair.Second).Count();
            common = common[..same];
        }

        string joined = string.Join('/', common);
        return joined.Length == 0 ? "/" : joined;
    }

    private static TimeSpan Longer(TimeSpan pause) =>
        pause == TimeSpan.Zero ? _firstPause : pause + pause < _longestPause ? pause + pause : _longestPause;

    private async Task PumpAsync(IBackend backend, string prefix, Reader[] readers, CancellationToken stopping)
    {
        for (var pause = _firstPause; !stopping.IsCancellationRequested; pause = Longer(pause))
        {
            try
            {
                await foreach (var change in backend.WatchAsync(prefix, stopping))
                {
                    if (change.Failure is { } failure)
                    {
                        _log.Failed(failure);
                        continue;
                    }

                    if (change.ReasonToPoll is { } reason && _polled.TryAdd(backend, true))
                    {
                        _log.Polling(prefix, reason);
                    }

                    pause = _firstPause;
                    foreach (var concerned in readers.Where(reader => change.Concerns(reader.Resource.Keys)).GroupBy(reader => reader.Group))
                    {
                        concerned.Key.Tell(concerned.Select(reader => reader.Resource));
                    }
                }
            }
            catch (OperationCanceledException) when (stopping.IsCancellationRequested)
            {
                return;
            }
#pragma warning disable CA1031 // Any failure restarts the watch, which then reports that anything may have changed.
            catch (Exception unforeseen)
#pragma warning restore CA1031
            {
                _log.Failed($"watch of {prefix}: {unforeseen.Message}");
            }

            await PauseAsync(pause, stopping);
        }
    }

    private async Task FollowAsync(ResourceGroup group, CancellationToken stopping, CancellationToken cancel)
    {
        ImmutableArray<ResourceFile> failed = [];
        var pause = TimeSpan.Zero;
        bool isFirst = true;
        try
        {
            while (!stopping.IsCancellationRequested)
            {
                // Try failed resources again even without a change, because the cause may have disappeared.
                var untilReload = _batch.DelayOfReload(group.Resources);
                await group.WaitAsync(failed.IsEmpty ? untilReload ?? Timeout.InfiniteTimeSpan : pause, stopping);
                if (!isFirst)
                {
                    await GatherAsync(group, stopping);
                }

                // A resource with a min_reload_interval takes part in each run, because it limits the reload of its whole group.
                var limiting = group.Resources.Where(resource => resource.LeastReloadInterval > TimeSpan.Zero);
                var result = await _batch.RunAsync(group.Take(failed.Concat(limiting)), cancel);
                failed = [.. result.Failures.Select(failure => failure.Resource).Distinct()];
                pause = failed.IsEmpty ? TimeSpan.Zero : Longer(pause);
                if (isFirst && Interlocked.Decrement(ref _unready) == 0)
                {
                    _onReady();
                }

                isFirst = false;
                await PauseAsync((group.Wait ?? _wait) is null ? _gathering : TimeSpan.Zero, stopping);
            }
        }
        catch (OperationCanceledException) when (stopping.IsCancellationRequested)
        {
            // The session was asked to end. The caller checks its own token.
            return;
        }
    }

    /// <summary>Waits until nothing has changed for the configured time, up to the maximum. Without wait times it returns at once.</summary>
    private async Task GatherAsync(ResourceGroup group, CancellationToken stopping)
    {
        if ((group.Wait ?? _wait) is not { } wait)
        {
            return;
        }

        long start = _time.GetTimestamp();
        TimeSpan left;
        do
        {
            left = wait.Longest - _time.GetElapsedTime(start);
        }
        while (left > TimeSpan.Zero && await group.WaitAsync(left < wait.Quiet ? left : wait.Quiet, stopping));
    }

    private async Task PauseAsync(TimeSpan pause, CancellationToken stopping)
    {
        try
        {
            await Task.Delay(pause, _time, stopping);
        }
        catch (OperationCanceledException)
        {
            // The calling loop checks the token.
            return;
        }
    }

    /// <summary>A resource that reads keys below a watched prefix.</summary>
    private sealed record Reader(string Prefix, ResourceGroup Group, ResourceFile Resource);
}
