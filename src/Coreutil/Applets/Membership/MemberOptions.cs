using System.CommandLine;
using System.Net;
using Coreutil.Cluster.Join;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Go;
using Coreutil.Core.Linux;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Settings;

namespace Coreutil.Applets.Membership;

/// <summary>The options that node and setup share.</summary>
internal sealed class MemberOptions(string applet)
{
    public Option<string> Address { get; } = new("--address") { Description = "address where other members reach this machine (default: that of the default route)" };

    public Option<string> Join { get; } =
        new("--join") { Description = "join the cluster of the machine at HOST:PORT, which has invited this one" };

    public Option<string> Token { get; } = new("--token")
    {
        Description = $"the token that 'coreutil {applet} invite' has printed there; {JoinToken.Variable} keeps it from other users",
    };

    public Option<string> Metadata { get; } = new("--metadata") { Description = "metadata of this machine, which units can ask for: k=v,k=v" };

    public Option<bool> Force { get; } = new("--force") { Description = "with --join: leave an earlier cluster, and move its data aside" };

    public Option<string> Wait { get; } =
        new("--wait") { Description = "with --join: try again for this time, such as 10m, while the network or the cluster is not ready" };

    public Option<string> Metrics { get; } =
        new("--metrics") { Description = "serve /metrics for Prometheus at ADDRESS:PORT, and nothing else" };

    public Option<string> Group { get; } =
        new("--group") { Description = "let this group use fleetctl, which makes it root on all machines" };

    public Option<bool> EnableV3 { get; } = new("--enable-v3") { Description = "switch etcd's v3 API on for the whole cluster, for good" };

    public Option<bool> ClosePorts { get; } =
        new("--private-ports") { Description = "block outside access to every Port= in the cluster; =false allows it again" };

    public Option<string> AllowPorts { get; } = new("--private-ports-allow")
    {
        Description = "other addresses or networks that may reach the private ports, comma-separated",
        HelpName = "ADDRESSES",
    };

    public IngressOptions Ingress { get; } = new();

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

        string? metadata = parsed.GetValue(Metadata);
        if (metadata?.Split(',', StringSplitOptions.RemoveEmptyEntries).FirstOrDefault(IsNoPair) is { } word)
        {
            return Refuse($"--metadata {word} is no KEY=VALUE");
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

        string? metrics = parsed.GetValue(Metrics);
        IPEndPoint? endpoint = null;
        if (metrics is { Length: > 0 } && !MetricsAddress.TryParse(metrics, out endpoint, out string? refusal))
        {
            return Refuse($"--metrics {refusal}");
        }

        string? group = parsed.GetValue(Group);
        if (!isRestart && group is { Length: > 0 } && new UserDatabase().TryFindGroup(group) is null)
        {
            return Refuse($"--group {group} is not in /etc/group: create it with groupadd, or give its number");
        }

        string[]? allowed = parsed.GetValue(AllowPorts)?.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
        if (allowed?.FirstOrDefault(one => PrivatePorts.ParseNetwork(one) is null) is { } wrong)
        {
            return Refuse($"--private-ports-allow {wrong} is neither an IP address nor a network such as 10.0.0.0/24");
        }

        bool? closesPorts = parsed.GetResult(ClosePorts) is { Implicit: false } ? parsed.GetValue(ClosePorts) : null;
        Dictionary<string, string> ingress;
        try
        {
            ingress = Ingress.Read(parsed);
        }
        catch (FleetStartException invalid)
        {
            return Refuse(invalid.Message);
        }

        return new(target, address, metadata)
        {
            Ingress = ingress,
            IsForced = parsed.GetValue(Force),
            Metrics = endpoint?.ToString() ?? metrics,
            Group = group,
            Ports = new(closesPorts, allowed is null ? null : string.Join(',', allowed)),
            EnablesV3 = parsed.GetValue(EnableV3),
        };

        MemberChoices? Refuse(string reason)
        {
            context.Error.WriteLine($"{applet}: {reason}");
            return null;
        }
    }

    /// <summary>Metadata goes into a file of variables, where line breaks, quotes and backslashes would change other settings.</summary>
    private static bool IsNoPair(string text) => text.IndexOf('=', StringComparison.Ordinal) < 1 || text.AsSpan().ContainsAny("\n\r\\\"'");
}
