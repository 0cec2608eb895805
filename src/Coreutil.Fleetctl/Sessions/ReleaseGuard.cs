using Coreutil.Core.CommandLine;
using Coreutil.Core.Releases;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Api.Client;
using Coreutil.Fleet.Messages;

namespace Coreutil.Fleetctl.Sessions;

/// <summary>Asks <see cref="ReleaseRule"/> before the first change of a command, so one that only reads is never refused.</summary>
internal sealed class ReleaseGuard(IGuardedApi api)
{
    private bool _hasPassed;

    /// <exception cref="FleetApiException">This fleetctl may not change the cluster.</exception>
    public async Task DemandAsync(CancellationToken cancel)
    {
        if (!_hasPassed && ReleaseRule.FindObstacle(ProgramVersion.Current, await api.ListReleasesAsync(cancel)) is { } obstacle)
        {
            throw new FleetApiException($"{obstacle}. Until then, use the fleetctl of a machine") { Code = ErrorCode.TooOld };
        }

        _hasPassed = true;
    }
}
