using System.CommandLine;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Settings;

namespace Coreutil.Fleetctl.Setup.Options;

/// <summary>The options of setup and node that can be judged without the machine, so <c>fleetctl setup</c> checks them first.</summary>
public class MachineOptions
{
    public Option<string> Metadata { get; } =
        new("--metadata") { Description = "metadata of this machine, which units can ask for: k=v,k=v" };

    public Option<string> Metrics { get; } =
        new("--metrics") { Description = "serve /metrics for Prometheus at ADDRESS:PORT, and nothing else" };

    public Option<string> Group { get; } =
        new("--group") { Description = "let this group use fleetctl, which makes it root on all machines" };

    public Option<bool> EnableV3 { get; } = new("--enable-v3") { Description = "switch etcd's v3 API on for the whole cluster, for good" };

    public Option<bool> ClosePorts { get; } =
        new("--private-ports") { Description = "close every Port= to the outside, as in a new cluster; =false opens them" };

    public Option<string> AllowPorts { get; } = new("--private-ports-allow")
    {
        Description = "other addresses or networks that may reach the private ports, comma-separated",
        HelpName = "ADDRESSES",
    };

    public IngressOptions Ingress { get; } = new();

    public Option[] All => [Metadata, Metrics, Group, EnableV3, ClosePorts, AllowPorts, .. Ingress.All];

    /// <summary>Returns null for a switch that is not given.</summary>
    public static bool? ReadSwitch(ParseResult parsed, Option<bool> option) =>
        parsed.GetResult(option) is { Implicit: false } ? parsed.GetValue(option) : null;

    /// <summary>Describes the first wrong value, or returns null.</summary>
    public string? FindError(ParseResult parsed)
    {
        if (parsed.GetValue(Metadata)?.Split(',', StringSplitOptions.RemoveEmptyEntries).FirstOrDefault(IsNoPair) is { } word)
        {
            return $"--metadata {word} is no KEY=VALUE";
        }

        if (parsed.GetValue(Metrics) is { Length: > 0 } metrics && !MetricsAddress.TryParse(metrics, out _, out string? refusal))
        {
            return $"--metrics {refusal}";
        }

        if (ReadAllowed(parsed)?.FirstOrDefault(one => PrivatePorts.ParseNetwork(one) is null) is { } wrong)
        {
            return $"--private-ports-allow {wrong} is neither an IP address nor a network such as 10.0.0.0/24";
        }

        try
        {
            Ingress.Read(parsed);
            return null;
        }
        catch (FleetStartException invalid)
        {
            return invalid.Message;
        }
    }

    public string[]? ReadAllowed(ParseResult parsed) =>
        parsed.GetValue(AllowPorts)?.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);

    /// <summary>Metadata goes into a file of variables, where line breaks, quotes and backslashes would change other settings.</summary>
    private static bool IsNoPair(string text) => text.IndexOf('=', StringComparison.Ordinal) < 1 || text.AsSpan().ContainsAny("\n\r\\\"'");
}
