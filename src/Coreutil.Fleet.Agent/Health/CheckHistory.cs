using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Routes;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Health;

/// <summary>What a check asks. Its results count only while all of this stays the same.</summary>
/// <param name="Port">Null if the URL names a host, which may be another machine.</param>
/// <param name="Restarts">The unit's number of restarts, because an answer of an earlier run does not count.</param>
public sealed record CheckTarget(Uri Url, ServiceSettings Settings, ProgramPort? Port, long Restarts)
{
    public TimeSpan Timeout { get; init; } = Settings.CheckTimeout;

    /// <summary>The route whose own address is requested, or null. Only an answer that a visitor would see as an error fails.</summary>
    public Route? Trial { get; init; }

    public bool IsConnectOnly => Url.Scheme == ServiceSettings.TcpScheme;
}

/// <param name="Trouble">Why the unit is not healthy, or null.</param>
/// <param name="Withdrawal">Why proxies must still know the instance, or null.</param>
/// <param name="Warning">See <see cref="PublishedState.CheckWarning"/>.</param>
public sealed record HealthVerdict(UnitTrouble? Trouble, WithdrawalReason? Withdrawal = null, string? Warning = null)
{
    /// <summary>The check has lately passed when it was given more time.</summary>
    public bool PassesLate { get; init; }

    /// <summary>Null unless the unit runs with <c>CheckPrimary=</c>, and has been asked.</summary>
    public ReplicaRole? Role { get; init; }

    public static HealthVerdict Pending { get; } = new(new UnitTrouble(TroubleCode.CheckPending, "has not passed its check yet"));
}

/// <summary>Turns the results of one check into a verdict.</summary>
internal sealed class CheckHistory(CheckTarget target, TimeProvider time)
{
    /// <summary>One slow answer must not take a unit out of service.</summary>
    private const int FailuresInARow = 2;

    /// <summary>Most programs open their port within this number of attempts, and the list of all sockets is expensive.</summary>
    private const int FailuresPerInspection = 3;

    private static readonly TimeSpan _frozenAfter = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan _brokenAfter = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan _extraTime = TimeSpan.FromMinutes(1);

    /// <summary>The first request for a page may compile it, or fill a cache.</summary>
    private static readonly TimeSpan _trialTimeout = TimeSpan.FromMinutes(1);

    private int _failures;
    private int _errors;
    private bool _hasPassed;
    private long _answeredAt;
    private long? _stalledSince;
    private long? _erringSince;
    private long _latePassEnd;
    private PortState? _port;

    public CheckTarget Target => target;

    /// <summary>
    /// A deployment has brought the unit, so it must answer its <see cref="ServiceSettings.TrialRoute"/> in place of a bare connection.
    /// Neither is repeated after a pass, so a later error takes no instance out.
    /// </summary>
    public bool IsOnTrial { get; set; }

    /// <summary>What the next request asks.</summary>
    public CheckTarget NextTarget
    {
        get
        {
            if (!IsOnTrial || target.Settings.TrialRoute is not { } route)
            {
                return target;
            }

            string path = string.Join('/', route.Prefix.Split('/').Select(Uri.EscapeDataString));
            var url = new UriBuilder(Uri.UriSchemeHttp, target.Url.Host, target.Url.Port, path).Uri;
            return target with { Url = url, Timeout = _trialTimeout, Trial = route };
        }
    }

    /// <summary>The unit ran before this fleetd, so timeouts mean that it is busy, and not that it is still starting.</summary>
    public bool IsInherited { get; init; }

    /// <summary>
    /// A second request with more time, which tells a busy program from one that hangs, or null if none is needed. The load balancer of
    /// <c>Announce=</c> has lost a busy instance, so a late pass would prove nothing there.
    /// </summary>
    public CheckTarget? LateTarget => Verdict.Withdrawal == WithdrawalReason.Busy && target.Settings is { IsRouted: true, Key: null }
        ? target with { Timeout = target.Timeout + _extraTime }
        : null;

    public HealthVerdict Verdict { get; private set; } = HealthVerdict.Pending;

    public Action<CheckResult>? OnResult { get; init; }

    /// <summary>The interval counts only after the first pass, so that it delays no start. A first failure is confirmed at once.</summary>
    /// <param name="tolerance">The check may come this much too early.</param>
    public bool IsDue(TimeSpan tolerance)
    {
        if (!_hasPassed || _failures is > 0 and < FailuresInARow)
        {
            return true;
        }

        // A bare connection is not repeated, because MySQL, for one, blocks a host that keeps making them.
        return !target.IsConnectOnly && time.GetElapsedTime(_answeredAt) >= target.Settings.CheckInterval - tolerance;
    }

    /// <summary>True if the state of the port may explain the result.</summary>
    public bool NeedsInspection(CheckResult result) => result.Outcome switch
    {
        CheckOutcome.TimedOut => true,
        CheckOutcome.NoAnswer => (_failures + 1) % FailuresPerInspection == 0,
        _ => false,
    };

    /// <param name="port">Null if the port was not inspected.</param>
    public void Add(CheckResult result, PortState? port)
    {
        OnResult?.Invoke(result);
        _answeredAt = time.GetTimestamp();
        bool isStalled = result.Outcome == CheckOutcome.TimedOut && port is { IsStalled: true };
        _stalledSince = isStalled ? _stalledSince ?? _answeredAt : null;
        _erringSince = result.IsInternalError ? _erringSince ?? _answeredAt : null;
        if (result.Outcome == CheckOutcome.Passed)
        {
            (_failures, _errors, _hasPassed, _port) = (0, 0, true, null);
            Verdict = new(Trouble: null, Warning: result.Text);
            return;
        }

        _failures++;
        _errors += result.Outcome == CheckOutcome.TimedOut ? 0 : 1;
        _port = port ?? _port;
        bool wasInService = _hasPassed || (IsInherited && _errors == 0);
        if (!wasInService || _failures >= FailuresInARow)
        {
            var withdrawal = FindWithdrawal();
            var trial = NextTarget.Trial;
            string asked = trial is null ? $"its check {target.Url.AbsoluteUri}" : $"the check of its route {trial}";
            string text = $"fails {asked}: {result.Text}{Explain(result, withdrawal, isTrial: trial is not null)}";
            bool isBroken = trial is not null && _erringSince is { } since && time.GetElapsedTime(since) >= _brokenAfter;
            var code = isBroken ? TroubleCode.RouteBroken : TroubleCode.CheckFailed;
            Verdict = new(new(code, text), withdrawal) { PassesLate = _answeredAt < _latePassEnd };
        }
    }

    /// <summary>Takes the result of <see cref="LateTarget"/>, which counts until the next one should have come.</summary>
    public void AddLate(CheckResult result)
    {
        var validity = result.Outcome == CheckOutcome.Passed ? 2 * (target.Timeout + _extraTime) : TimeSpan.Zero;
        _latePassEnd = time.GetTimestamp() + (long)(validity.TotalSeconds * time.TimestampFrequency);
    }

    private WithdrawalReason? FindWithdrawal()
    {
        if (_stalledSince is { } since && time.GetElapsedTime(since) >= _frozenAfter)
        {
            return WithdrawalReason.Frozen;
        }

        return (_hasPassed || IsInherited) && _errors == 0 ? WithdrawalReason.Busy : null;
    }

    private string Explain(CheckResult result, WithdrawalReason? withdrawal, bool isTrial)
    {
        bool asksLoopback = target.Url.IsLoopback && target.Port?.Container is null;
        if (result.Outcome == CheckOutcome.NoAnswer && _port?.OnlyLoopback is { } address && !asksLoopback)
        {
            return $" (the program listens only on {address}: let it listen on 0.0.0.0)";
        }

        return withdrawal switch
        {
            WithdrawalReason.Frozen => " (the program reads no requests: restart it)",
            _ when isTrial && result.IsRefused => "",
            _ when isTrial => " (if that is no fault, add Check=/PATH with a path that answers 200, or Check=none, to [X-Fleet])",
            WithdrawalReason.Busy => " (if the program is only busy, raise CheckTimeoutSec=)",
            _ when result.Outcome == CheckOutcome.TimedOut => $" (CheckTimeoutSec= is {(int)target.Timeout.TotalSeconds}s)",
            _ => "",
        };
    }
}
