using Coreutil.Cluster.Join;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Registry;
using Coreutil.Fleetctl.Migrations;

namespace Coreutil.Applets.Setup.Migrations;

/// <summary>Lists what the new defaults will do in a cluster of 0.7.0, and asks for the choices that it lacks.</summary>
internal static class UpgradePreview
{
    /// <summary>Returns the options with the owner's answers.</summary>
    /// <param name="ownId">The ID of this member.</param>
    public static async Task<PortChoices> RunAsync(
        AppletContext context, RegistrySnapshot snapshot, string ownId, PortChoices given, Action<string> report, CancellationToken cancel)
    {
        if (snapshot.Machines.TryGetValue(ownId, out var own) && !SafeDefaults.AreIn(own.CoreutilVersion))
        {
            SafeDefaults.Describe(snapshot).ToList().ForEach(report);
        }

        var questions = new UpgradeQuestions(context, report);
        var choices = given;
        if (given.IsOn is null && OpenChoices.HasOpenPorts(snapshot))
        {
            choices = choices with { IsOn = await questions.AskForPortsAsync(SafeDefaults.NameServicesWithPorts(snapshot), cancel) };
        }

        if (given.Networks is null && OpenChoices.FindPublicAddresses(snapshot) is [_, ..] addresses)
        {
            string network = PublicNetworks.Around(addresses);
            choices = choices with { Networks = await questions.AskForNetworkAsync(addresses, network, cancel) ? network : null };
        }

        return choices;
    }
}
