using Coreutil.Fleet.Health;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Ingress.Proxies;

/// <summary>Asks one instance on another machine what its own fleetd would ask it, and corrects its state by the answers.</summary>
internal sealed class DirectCheck
{
    private readonly HttpChecks _checks;
    private readonly CheckTarget _health;
    private readonly string _name;
    private readonly string _endpoint;
    private readonly bool _hasPrimary;

    // The last answer to CheckPrimary=. Silence changes nothing, as on the instance's own machine.
    private volatile CheckResult? _role;

    private DirectCheck(HttpChecks checks, PublishedState state, string endpoint, CheckTarget health, CheckTarget? primary)
    {
        (_checks, _endpoint, _health, _hasPrimary) = (checks, endpoint, health, primary is not null);
        (_name, Run) = ($"{state.UnitName} on {state.MachineId}", RunOf(state));
        if (primary is not null)
        {
            checks.Follow(NameOfRole, primary, OnRole);
        }
    }

    /// <summary>The answers count only for this run of the instance.</summary>
    public (string Hash, string? Endpoint, int Restarts) Run { get; }

    /// <summary>Not null while the instance is the primary by its own word, but not by its published state.</summary>
    public long? Claim { get; private set; }

    private string NameOfRole => $"{_name} as primary";

    public static (string Hash, string? Endpoint, int Restarts) RunOf(PublishedState state) =>
        (state.UnitHash, state.Endpoint ?? state.Withdrawal?.Endpoint, state.State.Restarts);

    /// <summary>Returns null if the instance cannot be asked from here, as with a check at 127.0.0.1.</summary>
    public static DirectCheck? TryBegin(HttpChecks checks, ServiceSettings settings, PublishedState state)
    {
        string? endpoint = RunOf(state).Endpoint;
        if (!Uri.TryCreate($"tcp://{endpoint}", UriKind.Absolute, out var address) || address.Port <= 0)
        {
            return null;
        }

        settings = settings.EndpointPort == ServiceSettings.OwnPort ? settings.WithPort(address.Port) : settings;
        var primary = settings.HasPrimary ? FindTarget(settings.ForPrimaryCheck()) : null;

        // Only a primary gets clients, so its answer can stand for a Check= that no other machine reaches.
        var health = FindTarget(settings) ?? primary;
        bool isComplete = health is not null && (primary is not null || !settings.HasPrimary);
        return isComplete ? new(checks, state, endpoint!, health!, primary) : null;

        CheckTarget? FindTarget(ServiceSettings asked) =>
            CheckTargets.Find(asked, state, address.DnsSafeHost, container: null) is { } target && target.Url.Host == address.Host
                ? target with { Port = null }
                : null;
    }

    /// <summary>Returns the state as the instance's own fleetd would publish it. Null until the instance has answered.</summary>
    /// <param name="latestClaim">That of any instance of the service, or 0.</param>
    public PublishedState? Correct(PublishedState state, long latestClaim)
    {
        var verdict = _checks.Follow(_name, _health, isInherited: true);
        if (!_hasPrimary)
        {
            return WithHealth(state, verdict);
        }

        if (_role is null)
        {
            return null;
        }

        if (_role is not { Outcome: CheckOutcome.Passed, IsRedirect: false })
        {
            Claim = null;
            return Withdraw(state with { PrimaryClaim = null }, WithdrawalReason.Standby);
        }

        // A published claim is never raised, so a former primary that has missed its demotion does not overtake its successor.
        if (state.PrimaryClaim is not null)
        {
            Claim = null;
            return WithHealth(state, verdict);
        }

        // Any claim that a fleetd makes later is a time, and so is higher than this one.
        Claim ??= verdict.Trouble is null ? latestClaim + 1 : null;
        return Claim is null ? null : WithHealth(state with { PrimaryClaim = Claim }, verdict);
    }

    public void End()
    {
        _checks.Forget(_name);
        _checks.Forget(NameOfRole);
    }

    private void OnRole(CheckResult result)
    {
        if (result.Outcome is CheckOutcome.Passed or CheckOutcome.BadStatus)
        {
            _role = result;
        }
    }

    /// <summary>A failure makes the instance only the last choice, because a firewall may keep this machine from the check.</summary>
    private PublishedState? WithHealth(PublishedState state, HealthVerdict verdict) => verdict.Trouble?.Code switch
    {
        null => state with { Endpoint = _endpoint, Withdrawal = null },
        TroubleCode.CheckPending => null,
        _ => Withdraw(state, WithdrawalReason.Busy),
    };

    private PublishedState Withdraw(PublishedState state, WithdrawalReason reason) =>
        state with { Endpoint = null, Withdrawal = new(_endpoint, reason, _health.Settings.Delay) };
}
