using System.Net;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleetctl.Migrations;

namespace Coreutil.Fleetctl.Setup;

/// <summary>Asks <see cref="UpgradeQuestions"/> on the user's computer, because the steps on the hosts have no terminal.</summary>
internal static class UpgradeChoices
{
    /// <summary>Returns the plan with the owner's answers.</summary>
    /// <param name="context">Without a terminal for its input, the questions are only named.</param>
    public static async Task<SetupPlan> AskAsync(SetupPlan plan, AppletContext context, CancellationToken cancel)
    {
        if (!plan.Hosts.Any(host => host.IsPresentMember && !SafeDefaults.AreIn($"{host.Version}") && plan.HasSafeDefaults(host)))
        {
            return plan;
        }

        Action<string> report = line => context.Error.WriteLine($"setup: {line}");
        SafeDefaults.Describe(snapshot: null).ToList().ForEach(report);
        var questions = new UpgradeQuestions(context, report);
        if (!plan.Addresses.PresentPorts.IsOn && plan.Options.IsOn("--private-ports") is null)
        {
            string ports = string.Join(", ", plan.Hosts.SelectMany(host => host.All("unit-port")).Distinct());
            if (await questions.AskForPortsAsync(ports, cancel) is { } closes)
            {
                plan = plan with { Options = new([.. plan.Options.Words, closes ? "--private-ports" : "--private-ports=false"]) };
            }
        }

        if (plan.Network is null && plan.Addresses.Unnamed is [_, ..] addresses
            && IPNetwork.TryParse(PublicNetworks.Around(plan.Addresses.All), out var network)
            && await questions.AskForNetworkAsync(addresses, $"{network}", cancel))
        {
            return plan with { Network = network };
        }

        return plan;
    }
}
