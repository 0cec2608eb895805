using System.Collections.Concurrent;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Health;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Units;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Agent;

/// <summary>Finds out whether the active units of this machine are healthy, and announces them while they are.</summary>
/// <param name="readHost">Returns the address of this machine.</param>
public sealed class UnitHealth(
    HttpChecks checks, PrimaryClaims claims, Announcements announcements, string machineId, Func<string> readHost, TimeProvider time,
    ILogger log)
{
    /// <summary>The longest time for which a slow store delays a stop.</summary>
    internal static readonly TimeSpan LongestRemoval = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan _stateDelay = TimeSpan.FromSeconds(2);
    private readonly Turns _turns = new();
    private readonly ConcurrentDictionary<string, PublishedState> _last = new(StringComparer.Ordinal);

    private readonly ConcurrentDictionary<string, Stops> _stopping = new(StringComparer.Ordinal);

    // Whether a unit was down when it was last seen. It then serves no requests, so its stop needs no delay.
    private readonly ConcurrentDictionary<string, bool> _isDown = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<string, UnitEndpoint> _endpoints = new(StringComparer.Ordinal);

    // The units that had clients from the proxies in their last state. Only such a unit can go on serving in its stop.
    private readonly ConcurrentDictionary<string, bool> _isServing = new(StringComparer.Ordinal);

    // The units that this process has seen down, or has checked. Any other one runs since the time of an earlier fleetd.
    private readonly HashSet<string> _familiar = new(StringComparer.Ordinal);
    private readonly long _begun = time.GetTimestamp();

    public Func<bool> HasLostAddress { get; init; } = () => false;

    /// <summary>True if the unit with this name and hash is among the <see cref="Assignment.OnTrial"/>.</summary>
    public Func<string, string, bool> IsOnTrial { get; init; } = (_, _) => false;

    /// <summary>False while a key may have to come or go although its unit stays as it is.</summary>
    public bool IsCalm => _stopping.IsEmpty && !HasLostAddress();

    /// <inheritdoc cref="PrimaryClaims.Changed"/>
    public Task RoleChanged => claims.Changed;

    /// <summary>Brings the unit's check and key up to date. The verdict has a trouble only if the unit is active.</summary>
    public async Task<HealthVerdict> ObserveAsync(LocalUnit unit, PublishedState state, CancellationToken cancel)
    {
        bool isUp = state.State.Activity.IsUp();
        state = unit.Service.Check is null ? state : WithLastContainer(state);
        var trouble = isUp ? FindAddressTrouble(unit) ?? FindContainerTrouble(unit, state) ?? FindScheduleTrouble(unit) : null;
        var role = await FollowRoleAsync(unit, state, isReachable: isUp && trouble is null, cancel);
        if (unit.Service is { Check: null, Key: null })
        {
            return new(trouble);
        }

        using var turn = await _turns.TakeAsync(cancel);
        _isDown[state.UnitName] = !state.State.Activity.MayRun();
        if (!isUp)
        {
            _familiar.Add(state.UnitName);
        }

        NoteEndpoint(unit, state, isReachable: isUp && trouble is null);
        if (IsStopping(state.UnitName, unit, isUp))
        {
            return new(isUp ? new(TroubleCode.Stopping, "is about to stop") : null, WithdrawalReason.Stopping) { Role = role };
        }

        // A new fleetd leaves the key of its predecessor until it knows that the unit is down or fails its check.
        bool isKnownUnhealthy = !isUp || HasLostAddress();
        var verdict = new HealthVerdict(trouble, state.State.Activity == Activity.Deactivating ? WithdrawalReason.Stopping : null);
        if (!isUp || trouble is not null)
        {
            checks.Forget(state.UnitName);
        }
        else
        {
            verdict = Check(unit, state);
            verdict = unit.Service.HasPrimary && role is null ? HealthVerdict.Pending : verdict with { Role = role };
            if (verdict.Trouble is null && role?.IsPrimary != false)
            {
                return await AnnounceAsync(unit, state, cancel) is { } refusal
                    ? verdict with { Trouble = new(TroubleCode.NotAnnounced, $"cannot be announced: {refusal}") }
                    : verdict;
            }

            isKnownUnhealthy = verdict.Trouble?.Code != TroubleCode.CheckPending;
        }

        await announcements.RemoveAsync(state.UnitName, isKnownUnhealthy ? KeyOf(unit) : null, cancel);
        return verdict;
    }

    /// <summary>Renews the keys of the units that <see cref="ObserveAsync"/> has found healthy.</summary>
    /// <returns>False if no renewal is due.</returns>
    public async Task<bool> RenewAsync(CancellationToken cancel)
    {
        using var turn = await _turns.TakeAsync(cancel);
        return await announcements.RenewAsync(cancel);
    }

    /// <summary>
    /// Removes the keys of the units, and gives the load balancers time to notice it. The caller then stops the units, and disposes of the
    /// result. Units that keep running are announced again after that.
    /// </summary>
    /// <param name="requests">Completes when the stop need not wait for the units' requests any more.</param>
    public async Task<IDisposable> RetireAsync(KeyValuePair<string, LocalUnit>[] units, Task requests, CancellationToken cancel)
    {
        CountStops(units, +1);
        var retirement = new Retirement(this, units);
        try
        {
            await Task.WhenAll(units.Select(async unit =>
            {
                // The endpoint goes with the unit's next published state.
                bool hasEndpoint = unit.Value.Service.EndpointPort is not null && !_isDown.GetValueOrDefault(unit.Key);
                var delay = Task.Delay(hasEndpoint ? unit.Value.Service.Delay : TimeSpan.Zero, time, cancel);
                if (KeyOf(unit.Value) is { } key)
                {
                    await Task.Delay(await WithdrawAsync(unit.Key, key, unit.Value.Service.Delay, cancel), time, cancel);
                }

                await delay;
            }));
            await requests;
            return retirement;
        }
        catch (OperationCanceledException)
        {
            retirement.Dispose();
            throw;
        }
    }

    /// <summary>Begins a stop, but the units take new requests until <see cref="RetireAsync"/>, which must follow at once.</summary>
    public IDisposable Linger(KeyValuePair<string, LocalUnit>[] units)
    {
        CountStops(units, +1, isLingering: true);
        return new Retirement(this, units);
    }

    /// <summary>Returns null unless the unit has <c>Port=</c>, and runs or is stopping.</summary>
    public UnitEndpoint? FindEndpoint(string name) => _endpoints.GetValueOrDefault(name);

    /// <summary>True if the proxies send new clients to the unit.</summary>
    public bool IsServing(string name) => _isServing.GetValueOrDefault(name);

    /// <summary>Adds to the state of a unit with <c>Port=</c> what proxies must know.</summary>
    public PublishedState WithEndpoint(LocalUnit unit, PublishedState state, HealthVerdict verdict)
    {
        if (unit.Service.EndpointPort is null || FindEndpoint(state.UnitName) is not { Address: var endpoint })
        {
            return state;
        }

        state = state with { PrimaryClaim = verdict.Role?.Claim };
        if (verdict.Role is { IsPrimary: false })
        {
            // The stop of a standby with a route also waits for the word of each ingress.
            var cause = verdict.Withdrawal == WithdrawalReason.Stopping ? WithdrawalReason.Stopping : WithdrawalReason.Standby;
            _isServing[state.UnitName] = false;
            return state with { Withdrawal = new(endpoint, cause, unit.Service.Delay) };
        }

        bool isUp = state.State.Activity.IsUp();
        bool isLingering = isUp && _stopping.GetValueOrDefault(state.UnitName) is { IsLingering: true } && IsServing(state.UnitName);
        _isServing[state.UnitName] = isLingering || verdict.Withdrawal == WithdrawalReason.Busy || (isUp && state.Trouble is null);
        if (isUp && state.Trouble is null)
        {
            return state with { Endpoint = endpoint, CheckWarning = verdict.Warning };
        }

        if (verdict.Withdrawal is not { } reason)
        {
            return state;
        }

        var withdrawal = new Withdrawal(endpoint, reason, unit.Service.Delay) { PassesLate = verdict.PassesLate };
        return state with { Withdrawal = withdrawal with { IsLingering = isLingering } };
    }

    /// <summary>Ends the check and removes the key of a unit that is no longer on this machine.</summary>
    public async Task ForgetAsync(string name, CancellationToken cancel)
    {
        using var turn = await _turns.TakeAsync(cancel);
        checks.Forget(name);
        claims.Forget(name);
        _stopping.TryRemove(name, out _);
        _last.TryRemove(name, out _);
        _isDown.TryRemove(name, out _);
        _isServing.TryRemove(name, out _);
        _familiar.Remove(name);
        _endpoints.TryRemove(name, out _);
        await announcements.RemoveAsync(name, key: null, cancel);
        announcements.Forget(name);
    }

    /// <summary>A silent Docker must not take all containers out of service. The check goes on with the known port while the unit's state stays the same.</summary>
    private PublishedState WithLastContainer(PublishedState state) =>
        _last.TryGetValue(state.UnitName, out var last) && last with { Container = null } == state ? last : _last[state.UnitName] = state;

    /// <summary>The endpoint lasts until the unit is down, because a container that stops no longer shows its ports.</summary>
    private void NoteEndpoint(LocalUnit unit, PublishedState state, bool isReachable)
    {
        if (unit.Service.EndpointPort is not { } port || !state.State.Activity.MayRun())
        {
            _endpoints.TryRemove(state.UnitName, out _);
        }
        else if (isReachable)
        {
            _endpoints[state.UnitName] = UnitEndpoint.Of(unit.Container, state, readHost(), port);
        }
    }

    /// <summary>A unit stays active while its stop waits for other units. It must not be announced again in this time.</summary>
    private bool IsStopping(string name, LocalUnit unit, bool isUp)
    {
        if (!_stopping.TryGetValue(name, out var stop))
        {
            return false;
        }

        var patience = unit.IsStarted ? _stateDelay : unit.LongestStop;
        bool isOver = stop.Open == 0 && (!isUp || stop.Hash != unit.Hash || time.GetElapsedTime(stop.ChangedAt) > patience);
        return !(isOver && _stopping.TryRemove(KeyValuePair.Create(name, stop)));
    }

    private void CountStops(KeyValuePair<string, LocalUnit>[] units, int change, bool isLingering = false)
    {
        foreach (var (name, unit) in units.Where(unit => unit.Value.Service is not { Check: null, Key: null }))
        {
            checks.Forget(name);
            _stopping.AddOrUpdate(
                name,
                _ => new(unit.Hash, Math.Max(0, change), time.GetTimestamp(), isLingering),
                (_, stops) => new(unit.Hash, Math.Max(0, stops.Open + change), time.GetTimestamp(), isLingering));
        }
    }

    /// <summary><c>docker run</c> is active while it still pulls the image. A unit that has exited may have left no container.</summary>
    private static UnitTrouble? FindContainerTrouble(LocalUnit unit, PublishedState state) => state.Container switch
    {
        { Status: "running", Health: null or "healthy" } => null,
        { Status: "running", Health: var health } => new(TroubleCode.ContainerNotHealthy, $"has a container that is {health}"),
        _ when unit.Container is null || !unit.IsInContainer || (state.State.SubState == "exited" && unit.Service is { Check: null, Key: null }) => null,
        _ => new(TroubleCode.ContainerMissing, $"has no running container {unit.Container.Name} in {unit.Container.Engine}"),
    };

    /// <summary>Another machine may have the lost address by now, so a check there proves nothing.</summary>
    private UnitTrouble? FindAddressTrouble(LocalUnit unit)
    {
        bool needsAddress = unit.Service.IsWithdrawn || unit.Service.Check?.Host == ServiceSettings.OwnHost;
        return needsAddress && HasLostAddress()
            ? new(TroubleCode.NotAnnounced, $"cannot be announced: its machine no longer has the address {readHost()}")
            : null;
    }

    private static UnitTrouble? FindScheduleTrouble(LocalUnit unit) => unit.Application.Schedule?.Unreadable is { } line
        ? new(
            TroubleCode.ScheduleIgnored,
            $"ignores {line}, because its machine cannot compute these times: install tzdata there, and restart fleetd")
        : null;

    private async Task<ReplicaRole?> FollowRoleAsync(LocalUnit unit, PublishedState state, bool isReachable, CancellationToken cancel)
    {
        if (isReachable && FindTarget(unit, unit.Service.ForPrimaryCheck(), state) is { } target)
        {
            return await claims.FollowAsync(state, target with { Port = null }, cancel);
        }

        claims.Forget(state.UnitName);
        return null;
    }

    private HealthVerdict Check(LocalUnit unit, PublishedState state) => FindTarget(unit, unit.Service, state) is { } target
        ? checks.Follow(state.UnitName, target, isInherited: _familiar.Add(state.UnitName), IsOnTrial(state.UnitName, unit.Hash))
        : new(Trouble: null);

    private CheckTarget? FindTarget(LocalUnit unit, ServiceSettings settings, PublishedState state) =>
        CheckTargets.Find(settings, state, readHost(), unit.Container);

    private async Task<string?> AnnounceAsync(LocalUnit unit, PublishedState state, CancellationToken cancel) =>
        KeyOf(unit) is not { } key ? null : ServiceAddress.Find(unit.Service.Port, state.Container, readHost()) switch
        {
            null => "its port is unknown, so it needs Check= or AnnouncePort=",
            { Host: "" } => "the address of its machine is unknown, so fleetd needs public_ip",
            { } address => await announcements.KeepAsync(state.UnitName, key, address, unit.Service, cancel),
        };

    /// <summary>
    /// Removes the key, and returns the rest of the delay. The delay counts from the removal, which may be the work of another stop or of a
    /// failed check. If there is no key, the previous fleetd may have removed it just before it ended.
    /// </summary>
    private async Task<TimeSpan> WithdrawAsync(string name, string key, TimeSpan delay, CancellationToken cancel)
    {
        using var deadline = new Deadline(LongestRemoval, time, cancel);
        try
        {
            using var turn = await _turns.TakeAsync(deadline.Token);
            var rest = delay - time.GetElapsedTime(await announcements.RemoveAsync(name, key, deadline.Token) ?? _begun);
            return rest < TimeSpan.Zero || _isDown.GetValueOrDefault(name) ? TimeSpan.Zero : rest;
        }
        catch (Exception failure) when (ExpectedFailure.Is(failure) || (failure is OperationCanceledException && !cancel.IsCancellationRequested))
        {
            // The unit must stop even without the store. Its key expires.
            log.TaskFailed($"the removal of {key}", failure.Message);
            return TimeSpan.Zero;
        }
    }

    private string? KeyOf(LocalUnit unit) =>
        unit.Service.Key is { } key && unit.IsGlobal ? ServiceSettings.KeyOfGlobal(key, machineId) : unit.Service.Key;

    /// <summary>The stops that concern one unit. A sidekick has two when it is stopped together with its main unit.</summary>
    /// <param name="Hash">The file of the unit.</param>
    /// <param name="Open">The number of stops that the unit manager has not accepted yet.</param>
    /// <param name="ChangedAt">The time when that number changed.</param>
    private sealed record Stops(string Hash, int Open, long ChangedAt, bool IsLingering);

    private sealed class Retirement(UnitHealth health, KeyValuePair<string, LocalUnit>[] units) : IDisposable
    {
        public void Dispose() => health.CountStops(units, -1);
    }
}
