using System.CommandLine;
using System.Net;
using Coreutil.Cluster.Join;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Go;
using Coreutil.Core.Linux;
using Coreutil.Core.Net;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Settings;
using Coreutil.Fleetctl.Setup.Options;

namespace Coreutil.Applets.Membership;

/// <summary>The options that node and setup share.</summary>
internal sealed class MemberOptions(string applet) : MachineOptions
{
    public Option<string> Address { get; } = new("--address") { Description = "address where other members reach this machine (default: that of the default route)" };

    public Option<string> Join { get; } =
        new("--join") { Description = "join the cluster of the machine at HOST:PORT, which has invited this one" };

    public Option<string> Token { get; } = new("--token")
    {
        Description = $"the token that 'coreutil {applet} invite' has printed there; {JoinToken.Variable} keeps it from other users",
    };

    public Option<bool> Force { get; } = new("--force") { Description = "with --join: leave an earlier cluster, and move its data aside" };

    public Option<string> Wait { get; } =
        new("--wait") { Description = "with --join: try again for this time, such as 10m, while the network or the cluster is not ready" };

    public Option<string> Network { get; } =
        new("--network") { Description = "let visitors' requests cross this public network between the machines, in plain text" };

    public static Option<bool> CreateWorker() =>
        new("--worker") { Description = "invite a machine that runs units, but is no member of etcd and cannot change the cluster" };

    /// <summary>Returns null after it has reported a wrong option.</summary>
    /// <param name="isRestart">A node has run with these options before, so a group that is gone must not keep its units down.</param>
    public MemberChoices? TryRead(ParseResult parsed, AppletContext context, bool isRestart = false)
    {
        IPAddress? address = null;
        if (parsed.GetValue(Address) is { } text && (!IPAddress.TryParse(text, out address) || address.Equals(IPAddress.Any) || address.Equals(IPAddress.IPv6Any)))
        {
            return Refuse($"--address {text} is no IP address");
        }

        if (FindError(parsed) is { } error)
        {
            return Refuse(error);
        }

        string token = parsed.GetValue(Token) ?? context.Variable(JoinToken.Variable) ?? "";
        var target = parsed.GetValue(Join) is { } member ? JoinTarget.Parse(member, token) : null;
        if (target is null && (parsed.GetValue(Join) ?? parsed.GetValue(Token)) is not null)
        {
            return Refuse(
                $"--join HOST:PORT and a token ({JoinToken.Variable} or --token) go together: "
                + $"copy the whole line that 'coreutil {applet} invite' prints on a member");
        }

        if (parsed.GetValue(Wait) is { } wait)
        {
            if (target is null || !GoDuration.TryParse(wait, out var patience) || patience < TimeSpan.Zero)
            {
                return Refuse("--wait goes with --join, and takes a time such as 10m");
            }

            target = target with { Patience = patience };
        }

        string? networks = parsed.GetValue(Network);
        if (networks?.Split(',').FirstOrDefault(IsNoPublicNetwork) is { } wrong)
        {
            return Refuse($"--network {wrong} is no public network such as 203.0.113.0/24: in a private one, --address is enough");
        }

        string? group = parsed.GetValue(Group);
        if (!isRestart && group is { Length: > 0 } && new UserDatabase().TryFindGroup(group) is null)
        {
            return Refuse($"--group {group} is not in /etc/group: create it with groupadd, or give its number");
        }

        string? metrics = parsed.GetValue(Metrics);
        string[]? allowed = ReadAllowed(parsed);
        return new(target is null ? null : target with { Networks = networks }, address, parsed.GetValue(Metadata))
        {
            Ingress = Ingress.Read(parsed),
            IsForced = parsed.GetValue(Force),
            Metrics = MetricsAddress.TryParse(metrics ?? "", out var endpoint, out _) ? $"{endpoint}" : metrics,
            Group = group,
            Ports = new(ReadSwitch(parsed, ClosePorts), allowed is null ? null : string.Join(',', allowed)) { Networks = networks },
            EnablesV3 = parsed.GetValue(EnableV3),
        };

        MemberChoices? Refuse(string reason)
        {
            context.Error.WriteLine($"{applet}: {reason}");
            return null;
        }
    }

    private static bool IsNoPublicNetwork(string text) =>
        PrivatePorts.ParseNetwork(text) is not { } network || !PublicAddress.IsIn(network);
}
