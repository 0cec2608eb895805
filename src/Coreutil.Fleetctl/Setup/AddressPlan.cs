using System.Net;
using Coreutil.Core.Net;
using Coreutil.Fleet.Hosts;

namespace Coreutil.Fleetctl.Setup;

/// <summary>Foresees the address that each host will have in the cluster, and finds those that cannot work together.</summary>
internal sealed class AddressPlan(SetupPlan plan)
{
    /// <summary>No host has this address, so the way to it is the default route.</summary>
    public const string Outside = "192.0.2.1";

    /// <summary>The cluster's setting of <c>--private-ports</c> before the command.</summary>
    public PrivatePorts PresentPorts =>
        plan.Order.SelectMany(host => host.All("allowed")).FirstOrDefault() is { } allowed ? new(IsOn: true, allowed) : PrivatePorts.Off;

    /// <summary>That setting after the command.</summary>
    public PrivatePorts WantedPorts => new(
        plan.Options.IsOn("--private-ports") ?? (PresentPorts.IsOn || BeginsClosed),
        plan.Options.ValueOf("--private-ports-allow") ?? PresentPorts.Allowed);

    /// <summary>The addresses of the hosts after the command, and those of the cluster's other machines.</summary>
    public string[] All
    {
        get
        {
            var listed = plan.Hosts.SelectMany(host => host.Machines).Where(machine => !plan.Hosts.Any(host => host.HasId(machine.Id)));
            var all = plan.Order.Select(Of).OfType<string>().Union(listed.Select(machine => machine.Address));
            return [.. all.Where(address => IPAddress.IsValid(address))];
        }
    }

    /// <summary>The public ones of <see cref="All"/> that the command's network does not name.</summary>
    public string[] Unnamed => new PublicNetworks($"{plan.Network}").FindUnnamed(All);

    /// <summary>
    /// The ways between two hosts. Those between workers are left out, because they are many. A wrong network has none.
    /// </summary>
    public IEnumerable<(HostSurvey From, HostSurvey To)> Ways =>
        from caller in IsNetworkWrong ? [] : plan.Hosts
        from called in plan.Hosts
        where caller != called && !(caller.IsWorker && called.IsWorker) && Of(called) is not null
        select (caller, called);

    private bool BeginsClosed => plan.Order is [{ IsInCluster: false } first, ..] && plan.HasSafeDefaults(first);

    private bool IsNetworkWrong => plan.Hosts.Any(host => FindOutsider(host) is { IsFault: true });

    /// <summary>True if this command brings the way between the hosts into use.</summary>
    public bool IsNewWay(HostSurvey from, HostSurvey to) => Arrives(from) || Arrives(to);

    /// <summary>
    /// Returns null if the survey cannot tell. Without a choice, a host that joins takes its address towards the first one.
    /// </summary>
    public string? Of(HostSurvey host) => Choose(host) ?? Find(host);

    /// <summary>Returns the address that the command gives the host, or null if the host keeps or finds its own.</summary>
    public string? Choose(HostSurvey host)
    {
        if (plan.Network is not { } network || IsIn(network, host.OwnAddress))
        {
            return null;
        }

        // A wide network also has the addresses of the host's bridges.
        return Find(host) is { } found && IsIn(network, found) ? found : host.AddressIn(network);
    }

    public bool Moves(HostSurvey host) => host.IsInCluster && Choose(host) is not null;

    public IEnumerable<Finding> Examine() =>
    [
        .. plan.Hosts.Select(FindOutsider).OfType<Finding>(),
        .. Ways.Select(way => FindFiltered(way.From, way.To)).OfType<Finding>().DistinctBy(finding => finding.Host),
        .. JudgePublicAddresses(),
    ];

    private static bool IsIn(IPNetwork network, string? address) => IPAddress.TryParse(address, out var ip) && network.Contains(ip);

    private string? Find(HostSurvey host) => host.OwnAddress ?? host.SourceTowards(plan.Joins(host) ? Of(plan.Order[0]) : Outside);

    private bool Arrives(HostSurvey host) => !host.IsInCluster || Moves(host);

    /// <summary>A router may connect a present machine with the network, so only the trial of the ways can refuse that.</summary>
    private Finding? FindOutsider(HostSurvey host)
    {
        if (plan.Network is not { } network || host.AddressIn(network) is not null || IsIn(network, host.OwnAddress))
        {
            return null;
        }

        string guess = FindCommonNetwork(host) is { } common ? $", perhaps to {common}" : "";
        return host.IsInCluster
            ? new(host, $"it has no address in {network}, so it stays at {host.OwnAddress}", IsFault: false)
            : new(host, $"it has no address in {network}: correct --network{guess}", IsFault: true);
    }

    /// <summary>The filter of the private ports knows a machine only by its address in the cluster.</summary>
    private Finding? FindFiltered(HostSurvey caller, HostSurvey called)
    {
        string? own = Of(caller);
        bool isBehindRouter = !caller.Addresses.Contains(own);
        bool isJudged = WantedPorts.IsOn && IsNewWay(caller, called) && !isBehindRouter;
        if (!isJudged || caller.SourceTowards(Of(called)) is not { } source)
        {
            return null;
        }

        string text = $"it calls {called.Name} from {source}, but the private ports admit it only from {own}: "
            + $"give a --network that all hosts have, or add {source} to --private-ports-allow";
        return source == own || WantedPorts.Allows(source) ? null : new(caller, text, IsFault: true);
    }

    /// <summary>The member would refuse the join too, but only after the first hosts have changed.</summary>
    private IEnumerable<Finding> JudgePublicAddresses()
    {
        if (Array.Find(plan.Order, plan.Joins) is not { } joining || IsNetworkWrong || Unnamed is not [_, ..] unnamed)
        {
            return SuggestNetwork();
        }

        string remedy = FindCommonNetwork(joining) is { } common ? $"add --network {common} before --" : "give the hosts a private network";
        string text = $"{OpenChoices.DescribePublic(unnamed)}: {remedy}, or --network {PublicNetworks.Around(All)} if you mean it";
        return [new(joining, text, IsFault: true)];
    }

    private IEnumerable<Finding> SuggestNetwork()
    {
        var exposed = Array.Find(plan.Order, host => Of(host) is { } address && PublicAddress.Is(address));
        if (plan.Network is not null || exposed is null || !plan.Hosts.Any(Arrives) || FindCommonNetwork(exposed) is not { } network)
        {
            return [];
        }

        string text = $"it uses the public address {Of(exposed)}: to use its private network, add --network {network} before --";
        return [new(exposed, text, IsFault: false)];
    }

    /// <summary>Returns the narrowest private network of this host in which all hosts have an address, or null.</summary>
    private IPNetwork? FindCommonNetwork(HostSurvey own)
    {
        var common = own.PrivateNetworks.Where(network => plan.Hosts.All(host => host.AddressIn(network) is not null));
        return common.OrderByDescending(network => network.PrefixLength).Cast<IPNetwork?>().FirstOrDefault();
    }
}
