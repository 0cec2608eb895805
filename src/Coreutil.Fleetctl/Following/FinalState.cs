using Coreutil.Core.CommandLine;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleetctl.Following;

/// <summary>
/// Gives a command that has waited for units its exit code. Each step of the command may have succeeded, or had nothing to do, while a
/// unit that it was asked for is down. <see cref="Shortfall"/> says what counts as down.
/// </summary>
internal static class FinalState
{
    /// <summary>Prints each of these units that does not work. A template stands for its instances.</summary>
    public static async Task<int> JudgeAsync(IFleetApi api, AppletContext context, IEnumerable<string> units, CancellationToken cancel)
    {
        var asked = units.ToHashSet(StringComparer.Ordinal);
        var watch = new OperationWatch(context, "The change is made: see 'fleetctl status'.");
        var all = asked.Count == 0 ? [] : await watch.AskAsync(api.Operations.ListShortfallsAsync, cancel);
        var own = Array.FindAll(all, one => asked.Contains(one.Unit) || asked.Contains(Instance.ServiceOf(one.Unit)));
        foreach (var shortfall in own.DistinctBy(one => one.Unit))
        {
            context.Error.WriteLine(PlainText.Of($"Unit {shortfall.Unit} {shortfall.Trouble}: {shortfall.Advice}"));
        }

        return own.Length == 0 ? ExitCode.Success : ExitCode.Failure;
    }
}
