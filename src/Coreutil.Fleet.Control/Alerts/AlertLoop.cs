using Coreutil.Core.Tasks;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Alerts;

/// <summary>
/// Records the alerts while this machine leads, and sends the messages and the heartbeat. It shares only the mirror with the engine. A
/// later pass collects the result of each call, so a slow receiver does not even delay this loop.
/// </summary>
public sealed partial class AlertLoop(AlertGround ground, EtcdSurvey members, Func<bool> isLeader, TimeSpan agentTtl, ILogger log)
{
    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan _heartbeatInterval = TimeSpan.FromMinutes(1);
    private IEnumerable<string> _dueMachines = [];
    private Term? _term;
    private Call? _message;
    private Call? _heartbeat;
    private long? _beatAt;
    private long? _loggedAt;

    public LoopProgress Progress { get; } = new();

    /// <summary>Null in a simulation.</summary>
    public ClockSurvey? Clocks { get; init; }

    private DateTimeOffset Now => ground.Time.GetUtcNow();

    public async Task RunAsync(CancellationToken cancel)
    {
        try
        {
            for (; ; )
            {
                await Task.Delay(_interval, ground.Time, cancel);
                using var pass = Progress.BeginPass();
                await TryPassAsync(cancel);
            }
        }
        finally
        {
            await Task.WhenAll(_message?.Error ?? Task.CompletedTask, _heartbeat?.Error ?? Task.CompletedTask).EndAsync();
        }
    }

    [LoggerMessage(210, LogLevel.Warning, "Alerts are delayed: {Reason}")]
    private static partial void LogDelay(ILogger log, string reason);

    private async Task TryPassAsync(CancellationToken cancel)
    {
        try
        {
            await CollectAsync();
            if (!isLeader())
            {
                _term = null;
                Clocks?.Forget();
            }
            else if (ground.Registry is { IsLive: true, Snapshot: { Epoch: not null, IsSettling: false } snapshot })
            {
                await PassAsync(_term ??= await BeginTermAsync(cancel), snapshot, cancel);
            }
        }
        catch (Exception failure) when (ExpectedFailure.Is(failure))
        {
            Tell(failure.Message);
        }
    }

    private async Task<Term> BeginTermAsync(CancellationToken cancel)
    {
        var store = new LedgerStore(ground.Keys, ground.Paths, ground.Time);
        return new(store, new(await store.ReadAsync(cancel)), new(members, Clocks, ground.Time));
    }

    private async Task PassAsync(Term term, RegistrySnapshot snapshot, CancellationToken cancel)
    {
        var tracker = term.Tracker;
        FollowPrimaries(term, snapshot);
        tracker.Observe(term.Survey.Find(snapshot, tracker.Known), snapshot.AlertSetting, Now);
        bool isMachineSilent = LookForSilentMachine(snapshot);
        var due = _message is null ? tracker.FindMessage(Now, isMachineSilent) : [];

        // The attempt is stored first, so that the next leader keeps the interval, and a former leader sends nothing.
        var ledger = due is [] ? tracker.ToLedger(Now) : tracker.ToLedger(Now) with { Attempted = Now };
        if (!await TryStoreAsync(term.Store, ledger, cancel))
        {
            _term = null;
            return;
        }

        if (tracker.Setting is not { } setting)
        {
            return;
        }

        if (due is not [])
        {
            var message = AlertMessage.Of(ground.Sender, due);
            tracker.OnAttempt(ledger.Attempted);
            _message = new(setting, message.Entries, CallAsync(setting, to => ground.Webhook.PostAsync(to, message, cancel), cancel));
        }

        bool isBeatDue = _beatAt is not { } stamp || ground.Time.GetElapsedTime(stamp) >= _heartbeatInterval;
        if (isBeatDue && _heartbeat is null && _message is null && tracker.IsDelivering)
        {
            // Only a quorum answers this read.
            await ground.Keys.FindAsync(ground.Paths.AlertSetting, cancel);
            _beatAt = ground.Time.GetTimestamp();
            _heartbeat = new(setting, [], CallAsync(setting, to => ground.Webhook.BeatAsync(to, cancel), cancel));
        }
    }

    private void FollowPrimaries(Term term, RegistrySnapshot snapshot)
    {
        if (!ReferenceEquals(snapshot, term.Followed))
        {
            var (primaries, changes) = PrimaryChanges.Find(snapshot, term.Tracker.Primaries);
            term.Tracker.OnPrimaries(primaries, changes, Now);
            term.Followed = snapshot;
        }
    }

    /// <summary>Returns true if a heartbeat that was due at the last pass has still not come.</summary>
    private bool LookForSilentMachine(RegistrySnapshot snapshot)
    {
        bool isSilent = ground.Registry.MachinesDue(_dueMachines, agentTtl).Count > 0;
        _dueMachines = ground.Registry.MachinesDue(snapshot.Machines.Keys, agentTtl);
        return isSilent;
    }

    private async Task<bool> TryStoreAsync(LedgerStore store, AlertLedger ledger, CancellationToken cancel)
    {
        try
        {
            return await store.WriteAsync(ledger, cancel);
        }
        catch (Exception refused) when (ExpectedFailure.Is(refused) && ledger.Firing.Any(one => one.Name == AlertKind.EtcdHasAlarm.Name))
        {
            // A full store must not suppress the message about itself.
            Tell(refused.Message);
            return true;
        }
    }

    private async Task<string?> CallAsync(AlertSetting setting, Func<Receiver, Task<string?>> call, CancellationToken cancel)
    {
        try
        {
            return await call(await Receiver.ReadAsync(setting.Secret, ground.Registry.Snapshot, ground.Secrets, cancel));
        }
        catch (Exception failure) when (ExpectedFailure.Is(failure))
        {
            // An error of etcd may quote one of its URLs with a password.
            return failure is InvalidDataException ? failure.Message : $"etcd does not return the secret {setting.Secret}";
        }
    }

    private async Task CollectAsync()
    {
        if (_message is { Error.IsCompleted: true } message)
        {
            _message = null;
            Tell(await message.Error);
            TrackerOf(message)?.OnSent(message.Entries, await message.Error, Now);
        }

        if (_heartbeat is { Error.IsCompleted: true } heartbeat)
        {
            _heartbeat = null;
            TrackerOf(heartbeat)?.OnHeartbeat(await heartbeat.Error);
        }

        AlertTracker? TrackerOf(Call call) => _term?.Tracker.Setting == call.Setting ? _term?.Tracker : null;
    }

    /// <summary>Logs at most one line a minute.</summary>
    private void Tell(string? reason)
    {
        bool isRecent = _loggedAt is { } stamp && ground.Time.GetElapsedTime(stamp) < AlertTracker.MessageInterval;
        if (reason is not null && !isRecent)
        {
            _loggedAt = ground.Time.GetTimestamp();
            LogDelay(log, reason);
        }
    }

    /// <summary>What a leader forgets when it loses the lease.</summary>
    private sealed record Term(LedgerStore Store, AlertTracker Tracker, FaultSurvey Survey)
    {
        /// <summary>The last registry in which the primaries were looked for.</summary>
        public RegistrySnapshot? Followed { get; set; }
    }

    private sealed record Call(AlertSetting Setting, FiredAlert[] Entries, Task<string?> Error);
}
