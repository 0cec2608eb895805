using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleetctl;

namespace Coreutil.Tests.Applets.Fleetctl;

internal static class TypedLine
{
    /// <summary>Runs a command line of fleetctl against this API, and returns its exit code.</summary>
    public static Task<int> TypeAsync(this IFleetApi api, string line, AppletContext context, CancellationToken cancel)
    {
        var root = FleetctlApplet.CreateCommand(new(context) { Api = api });
        return FleetctlApplet.Declaration.Style.InvokeAsync(root, context, line.Split(' '), cancel).Soon();
    }
}
