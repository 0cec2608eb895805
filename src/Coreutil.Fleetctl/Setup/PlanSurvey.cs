using System.Globalization;

namespace Coreutil.Fleetctl.Setup;

/// <summary>Asks the hosts what depends on the plan, and so on the first survey of all hosts. It changes nothing.</summary>
internal sealed class PlanSurvey(SetupPlan plan, CancellationToken cancel)
{
    public async Task RunAsync()
    {
        await AskAllAsync(host => plan.OptionsOf(host).Files, "find_files");
        await AskAllAsync(host => plan.MayDowngrade && plan.GoesBack(host) ? [$"{plan.VersionOf(host)}"] : [], "find_obstacles");
        if (plan.Options.ValueOf("--backup") is { Length: > 0 })
        {
            await plan.Order[0].AskAsync(["find_secrets"], cancel);
        }

        // The address of the first host decides those of the others, and only then are the ways between them known.
        var addresses = plan.Addresses;
        await plan.Order[0].AskAsync(["find_sources", AddressPlan.Outside], cancel);
        await AskAllAsync(host => plan.Joins(host) && addresses.Of(plan.Order[0]) is { } first ? [first] : [], "find_sources");
        var called = addresses.Ways.ToLookup(way => way.From, way => (Host: way.To, Address: addresses.Of(way.To)!));
        await AskAllAsync(host => called[host].Select(other => other.Address), "find_sources");
        await AskAllAsync(ListTrials, "find_blocked");
        var hindered = plan.Hosts.Where(host => host.IsInCluster && host.All("blocked").Any());
        await Task.WhenAll(hindered.Select(host => host.AskAsync(["find_unreachable"], cancel)));

        IEnumerable<string> ListTrials(HostSurvey host) =>
            from other in called[host]
            from port in new FirewallRules(plan).ListTrials(host, other.Host)
            select string.Create(CultureInfo.InvariantCulture, $"{other.Address} {port}");
    }

    /// <summary>Calls a function on all hosts at once, except those for which it has no arguments.</summary>
    private Task AskAllAsync(Func<HostSurvey, IEnumerable<string>> argumentsOf, string function)
    {
        var calls = plan.Hosts.Select(host => (Host: host, Arguments: argumentsOf(host).ToArray())).ToList();
        var needed = calls.Where(call => call.Arguments.Length > 0);
        return Task.WhenAll(needed.Select(call => call.Host.AskAsync([function, .. call.Arguments], cancel)));
    }
}
