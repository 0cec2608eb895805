using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Sessions;

/// <summary>
/// Checks the revision of the fleetd that a command talks to, because a fleetd ignores the fields and settings that it does not know.
/// That fleetd then judges the other machines in its admission.
/// </summary>
internal sealed class FleetdRevision(IFleetApi api)
{
    private int? _revision;

    public async Task<bool> HasAsync(int needed, CancellationToken cancel) =>
        needed <= Revisions.Release02 || await ReadAsync(cancel) >= needed;

    /// <param name="feature">The option or setting that the user has asked for.</param>
    /// <exception cref="FleetApiException">The fleetd is too old.</exception>
    public async Task RequireAsync(int needed, string feature, CancellationToken cancel)
    {
        if (!await HasAsync(needed, cancel))
        {
            string releases = $"It is {Revisions.Describe(await ReadAsync(cancel))}, and this needs {Revisions.Describe(needed)}.";
            throw new FleetApiException($"this fleetd is too old for {feature}: upgrade it, or use a newer one\n{releases}");
        }
    }

    /// <summary>Refuses a file that the fleetd would store without the mark that keeps older machines from running it.</summary>
    public Task RequireAsync(UnitFile file, CancellationToken cancel)
    {
        var (needed, setting) = RevisionMark.FindNeeded(file);
        return RequireAsync(needed, $"{setting}=", cancel);
    }

    /// <summary>The releases before 0.5.0 state no revision, but each of them has added something to this answer.</summary>
    private async Task<int> ReadAsync(CancellationToken cancel) => _revision ??= await api.ReadAvailabilityAsync(cancel) switch
    {
        null => Revisions.Release02,
        { Revision: { } stated } => stated,
        { HasOperations: null } => Revisions.Release03,
        _ => Revisions.Release04,
    };
}
