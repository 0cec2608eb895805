using System.Collections.Immutable;
using Coreutil.Core.Tasks;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Agent;

/// <summary>
/// Keeps this machine registered. The first write must create the machine's object, and each later write requires that the object is unchanged. Two machines
/// with the same ID therefore cannot both be registered. While the store is unreachable, it retries forever and does not touch any unit.
/// </summary>
public sealed class MachinePresence(
    IRegistry registry, AssignmentWatch watch, Func<MachineState> readMachine, TimeSpan ttl, TimeProvider time, ILogger log)
{
    private static readonly TimeSpan _firstPause = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _longestPause = TimeSpan.FromSeconds(60);
    private bool _isRegistered;
    private volatile TaskCompletionSource _changed = Waiting.NewSignal();

    // The index of this machine's last write, or 0 before the first one.
    private ulong _index;

    public LoopProgress Progress { get; } = new();

    public bool IsRegistered => Volatile.Read(ref _isRegistered);

    /// <summary>The address of this machine at its last heartbeat.</summary>
    public string PublicIp { get; private set; } = "";

    /// <inheritdoc cref="MachineState.HasLostAddress"/>
    public bool HasLostAddress { get; private set; }

    /// <summary>True if etcd has refused the last heartbeat because it is full.</summary>
    public bool IsStoreFull { get; private set; }

    /// <summary>True while a registration with this machine's ID is not its own. That of its last boot ends with its TTL.</summary>
    public bool IsIdTaken { get; private set; }

    /// <summary>The answer of <see cref="FindObstacleAsync"/>, while it holds the registration back.</summary>
    public string? Obstacle { get; private set; }

    /// <summary>Gets the time at which an accepted heartbeat was sent, before any other key of the machine changes.</summary>
    public Action<long> OnAccepted { get; init; } = _ => { };

    /// <summary>False for a machine that has never worked for a registry.</summary>
    public Func<bool> MayHaveUnits { get; init; } = () => false;

    /// <summary>True once all states were published after the last registration.</summary>
    public Func<bool> HasReported { get; init; } = () => true;

    /// <summary>Returns why this release may not work beside those of the other machines, or null.</summary>
    public Func<CancellationToken, Task<string?>> FindObstacleAsync { get; init; } = _ => Task.FromResult<string?>(null);

    /// <summary>Sends the next heartbeat at once, because the description of the machine has changed.</summary>
    public void OnChanged() => _changed.TrySetResult();

    /// <param name="onRegistered">Called before the machine follows orders, each time the store may have forgotten it.</param>
    /// <param name="cancel">Ends the loop. The machine stays registered until its TTL expires.</param>
    public async Task RunAsync(Func<CancellationToken, Task> onRegistered, CancellationToken cancel)
    {
        var pause = _firstPause;
        Type? told = null;
        for (; ; )
        {
            try
            {
                Progress.Begin();
                _changed = Waiting.NewSignal();
                var machine = Describe();
                NoteAddress(machine);
                if (_index == 0 && await FindObstacleAsync(cancel) is { } obstacle)
                {
                    // The others may have been stopped for an upgrade. Their registrations then expire.
                    if (obstacle != Obstacle)
                    {
                        log.WaitingForRelease(obstacle);
                    }

                    Obstacle = obstacle;
                    Progress.End();
                    await Task.Delay(_firstPause, time, cancel);
                    continue;
                }

                Obstacle = null;
                long sentAt = time.GetTimestamp();
                bool wasRegistered = _index > 0;
                bool? beat = await BeatAsync(machine, cancel);
                IsStoreFull = false;
                IsIdTaken = beat is null;
                if (beat is { } isNew)
                {
                    pause = _firstPause;
                    OnAccepted(sentAt);
                    if (isNew || !IsRegistered)
                    {
                        await registry.WriteNotesAsync(machine.Id, machine.ApiAddress, cancel);
                        await onRegistered(cancel);
                        Volatile.Write(ref _isRegistered, true);
                        log.Registered(machine.Id, machine.PublicIp);
                    }

                    watch.OnBeat(sentAt);
                    Progress.End();
                    await WaitForNextBeatAsync(sentAt, cancel);
                    continue;
                }

                Volatile.Write(ref _isRegistered, false);
                watch.OnBeatLost(isReplaced: wasRegistered || watch.IsReplaced);
                log.DuplicateMachine(machine.Id, pause);
                Progress.End();
                await Task.Delay(pause, time, cancel);
            }
            catch (Exception unreachable) when (unreachable is EtcdException or EtcdUnavailableException or EtcdProtocolException)
            {
                if (IsRegistered)
                {
                    log.HeartbeatFailed(unreachable.Message);
                }
                else if (pause == _firstPause || unreachable.GetType() != told)
                {
                    // Log each kind of failure once. A store that first timed out may then refuse the password.
                    log.RegistrationFailed(unreachable.Message);
                }

                told = unreachable.GetType();
                IsIdTaken = false;
                IsStoreFull = unreachable is EtcdException { IsStoreFull: true };
                Volatile.Write(ref _isRegistered, false);
                watch.OnBeatLost(watch.IsReplaced);
                Progress.End();

                // The engine waits only one TTL for this machine after an outage, and the watch may need as long to reconnect.
                await WaitForStoreAsync(pause < ttl / 4 ? pause : ttl / 4, cancel);
            }

            pause = pause + pause < _longestPause ? pause + pause : _longestPause;
        }
    }

    /// <summary>
    /// Tells the engine that this fleetd ends, and will start no other units than these. Called after the heartbeats have ended. The first
    /// heartbeat of the next fleetd takes it back.
    /// </summary>
    public async Task TellLeavingAsync(ImmutableArray<string> units, CancellationToken cancel)
    {
        var machine = Describe() with { LeavesWith = units };

        // The last heartbeat may have been cancelled after the store had accepted it.
        if (_index == 0 || await registry.RefreshMachineAsync(machine, ttl, _index, cancel) is null)
        {
            await registry.RetakeMachineAsync(machine, ttl, cancel);
        }
    }

    /// <summary>
    /// Returns true if the object had to be created, because it had expired or the store lost it. Returns null if another machine uses this ID.
    /// </summary>
    private async Task<bool?> BeatAsync(MachineState machine, CancellationToken cancel)
    {
        if (_index > 0 && await registry.RefreshMachineAsync(machine, ttl, _index, cancel) is { } refreshed)
        {
            _index = refreshed;
            return false;
        }

        // Only the object itself proves another machine. Both writes also fail if it expires between them, or if etcd applies an earlier
        // heartbeat late, as after an outage.
        do
        {
            if (await registry.RegisterMachineAsync(machine with { HasUnreportedUnits = MayHaveUnits() }, ttl, cancel) is { } made)
            {
                _index = made;
                return true;
            }

            // Take over an own object with an unexpected index. A killed fleetd left it, or the answer to the last write was lost.
            if (await registry.RetakeMachineAsync(machine, ttl, cancel) is { } retaken)
            {
                _index = retaken;
                return false;
            }
        }
        while (!await registry.IsMachineIdTakenAsync(machine, cancel));

        _index = 0;
        return null;
    }

    private MachineState Describe() => readMachine() with { HasUnreportedUnits = MayHaveUnits() && !(IsRegistered && HasReported()) };

    private void NoteAddress(MachineState machine)
    {
        if (machine.HasLostAddress && !HasLostAddress)
        {
            log.AddressLost(machine.PublicIp);
        }
        else if (HasLostAddress && !machine.HasLostAddress)
        {
            log.AddressBack(machine.PublicIp);
        }

        (PublicIp, HasLostAddress) = (machine.PublicIp, machine.HasLostAddress);
    }

    /// <summary>The TTL runs from the request, so a slow answer or registration shortens the pause.</summary>
    private Task WaitForNextBeatAsync(long sentAt, CancellationToken cancel)
    {
        var left = (ttl / 2) - time.GetElapsedTime(sentAt);
        return left > TimeSpan.Zero ? Waiting.AnyAsync(time, left, cancel, _changed.Task) : Task.CompletedTask;
    }

    // Waits before the next try. The pause ends early when the watch reconnects. If the store answers but refuses, the whole pause applies.
    private async Task WaitForStoreAsync(TimeSpan pause, CancellationToken cancel)
    {
        if (watch.IsWatching)
        {
            await Task.Delay(pause < _firstPause * 4 ? pause : _firstPause * 4, time, cancel);
            return;
        }

        long begun = time.GetTimestamp();
        while (!watch.IsWatching && time.GetElapsedTime(begun) < pause)
        {
            var changed = watch.Changed;
            if (!watch.IsWatching)
            {
                await Waiting.AnyAsync(time, pause - time.GetElapsedTime(begun), cancel, changed);
            }
        }
    }
}
