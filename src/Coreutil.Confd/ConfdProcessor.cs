using System.Collections.Immutable;
using Coreutil.Confd.Backends;
using Coreutil.Confd.Logging;
using Coreutil.Confd.Resources;
using Coreutil.Confd.Settings;
using Coreutil.Confd.Status;
using Coreutil.Confd.Watching;
using Coreutil.Core.ServiceManager;
using Coreutil.Core.Tls;
using Microsoft.Extensions.Logging;

namespace Coreutil.Confd;

/// <summary>Renders files from keys: once, at an interval, or whenever the keys change.</summary>
public sealed class ConfdProcessor : IDisposable
{
    /// <summary>The exit code of a dry run with diff that found changes.</summary>
    public const int ChangesPending = 3;

    private static readonly TimeSpan _keyPoll = TimeSpan.FromMilliseconds(250);

    private readonly ConfdSettings _settings;
    private readonly ILogger _log;
    private readonly TimeProvider _time;
    private readonly TextWriter? _diff;
    private readonly BackendPool _ownBackends;
    private readonly ResourceCatalog _catalog;
    private readonly ConfigurationWatch _edits;

    /// <param name="settings">The settings.</param>
    /// <param name="log">The log.</param>
    /// <param name="time">The clock for all pauses.</param>
    /// <param name="diff">Receives the changes that a dry run would make. Null: do not show them.</param>
    public ConfdProcessor(ConfdSettings settings, ILogger log, TimeProvider time, TextWriter? diff = null)
    {
        _settings = settings;
        _log = log;
        _time = time;
        _diff = diff;
        _ownBackends = new BackendPool(log, time);
        _catalog = new ResourceCatalog(settings, _ownBackends, log);
        _edits = new ConfigurationWatch(settings.ConfigDirectory, time);
    }

    /// <summary>Reads conf.d again and renders everything. SIGHUP calls it.</summary>
    public void Reload() => _edits.Ask();

    /// <summary>Returns the exit code. It is 1 if the configuration is invalid or, in a single pass, if a resource failed.</summary>
    public async Task<int> RunAsync(CancellationToken cancel)
    {
        _log.BackendSet(_settings.Backend);
        try
        {
            using var opened = await BackendFactory.OpenAsync(_settings, _log, _time, cancel);
            _log.Starting();
            var sources = _settings.Backend == "file" ? _settings.Files : opened.Sources.Select(NodeAddress.WithoutPassword);
            _log.SourcesSet(string.Join(", ", sources));
            var status = new StatusBoard(_settings.Backend, _settings.StatusFile, _log, _time) { MetricsFile = _settings.MetricsFile };
            var batch = new Batch(new ResourceRun(_settings, opened.Backend, _log, _time, _diff), _settings, _log, status, _time);
            if (_settings.IsOneTime)
            {
                return await RunOnceAsync(batch, cancel);
            }

            await ServeAsync(batch, opened.Backend, status, cancel);
            return 0;
        }
        catch (Exception fault) when (fault is ConfdException or TlsFilesException)
        {
            _log.Fatal(fault.Message);
            return 1;
        }
        catch (OperationCanceledException) when (cancel.IsCancellationRequested)
        {
            _log.Stopping();
            return 0;
        }
    }

    public void Dispose()
    {
        _edits.Dispose();
        _ownBackends.Dispose();
    }

    /// <summary>Processes every resource once, in the order of their paths. As in upstream confd, one unreadable resource file stops all of them.</summary>
    private async Task<int> RunOnceAsync(Batch batch, CancellationToken cancel)
    {
        ImmutableArray<ResourceFile> resources = [.. _catalog.LoadStrictly()];
        long start = _time.GetTimestamp();
        var result = await batch.RunAsync(resources, cancel);
        bool hasPending = result.HasPending;
        while (result.Failures.Any(failure => failure.MayPass) && _time.GetElapsedTime(start) < _settings.WaitForKeys)
        {
            _log.WaitingForKeys(result.Failures.First(failure => failure.MayPass).Message);
            await Task.Delay(_keyPoll, _time, cancel);
            var unfinished = result.Failures.Select(failure => failure.Resource).Union(result.Skipped);
            result = await batch.RunAsync([.. unfinished], cancel);
            hasPending |= result.HasPending;
        }

        if (result.Failures is [.., var last])
        {
            _log.Fatal(last.Message);
            return 1;
        }

        // The fork ends with 0 also if its diff shows changes.
        return hasPending && _diff is not null && !_settings.IsForkForm ? ChangesPending : 0;
    }

    /// <summary>Runs until cancelled, and serves the metrics meanwhile.</summary>
    private async Task ServeAsync(Batch batch, IBackend backend, StatusBoard status, CancellationToken cancel)
    {
        await using var metrics = _settings.MetricsAddress is { } address
            ? await MetricsServer.StartAsync(address, status, _log, _time, cancel)
            : null;
        var interval = _settings.WatchdogInterval;
        using var watchdog = interval.TotalMilliseconds >= 1 ? new PeriodicTimer(interval, _time) : null;
        _ = FeedAsync(watchdog);
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        var renewing = backend.KeepLoginAsync(ending.Token);
        try
        {
            await (_settings.IsWatching ? WatchAsync(batch, backend, status, cancel) : RepeatAsync(batch, status, cancel));
        }
        finally
        {
            status.RemoveMetricsFile();
            await ending.CancelAsync();
            await renewing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Ends with the timer. It sends one notice at a time, because each blocks a thread while the manager reads none.</summary>
    private async Task FeedAsync(PeriodicTimer? watchdog)
    {
        while (watchdog is not null && await watchdog.WaitForNextTickAsync())
        {
            Tell("WATCHDOG=1");
        }
    }

    /// <summary>Reads conf.d and the templates again in each pass. The pause starts after a pass. A reload request ends it early.</summary>
    private async Task RepeatAsync(Batch batch, StatusBoard status, CancellationToken cancel)
    {
        await batch.RunAsync(_catalog.Load(), cancel);
        TellReady();
        while (true)
        {
            await _edits.AskedWithinAsync(_settings.Interval, cancel);
            var resources = _catalog.Reload();
            status.Retain(resources);
            await batch.RunAsync(resources, cancel);
        }
    }

    private async Task WatchAsync(Batch batch, IBackend backend, StatusBoard status, CancellationToken cancel)
    {
        _edits.Start();
        var resources = _catalog.Load();
        while (true)
        {
            // The first batch of a resource waits for its backend.
            batch.UndoInterruptedTrials(resources);
            status.Retain(resources);
            status.SaveMetrics();
            using var stopping = CancellationTokenSource.CreateLinkedTokenSource(cancel);
            var session = new WatchSession(resources, backend, batch, _settings.Wait, _log, _time, TellReady);
            var running = session.RunAsync(stopping.Token, cancel);
            try
            {
                while (await _edits.NextAsync(cancel) == ConfigurationChange.Templates)
                {
                    _log.TemplatesEdited(_settings.ConfigDirectory);
                    session.Touch();
                }

                _log.ReloadingResources(_settings.ConfigDirectory);
            }
            finally
            {
                // Let running commands finish. An edit must not interrupt a reload_cmd, and no command may remain at the end.
                await stopping.CancelAsync();
                await running;
            }

            resources = _catalog.Reload();
        }
    }

    private void TellReady() => Tell("READY=1");

    private void Tell(string state) => SystemdNotify.Send(_settings.Environment.GetValueOrDefault("NOTIFY_SOCKET"), state);
}
