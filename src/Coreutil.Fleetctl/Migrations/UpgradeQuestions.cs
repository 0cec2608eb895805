using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Hosts;

namespace Coreutil.Fleetctl.Migrations;

/// <summary>
/// Asks for the choices that a cluster of 0.7.0 has not made. Without a terminal or an answer all stays as it is, so a script never waits,
/// and takes no site down.
/// </summary>
/// <param name="report">Receives the lines around the questions.</param>
public sealed class UpgradeQuestions(AppletContext context, Action<string> report)
{
    /// <summary>Returns the value for <c>--private-ports</c>, or null.</summary>
    /// <param name="ports">Names the units or the ports that would close. It may be empty.</param>
    public async Task<bool?> AskForPortsAsync(string ports, CancellationToken cancel)
    {
        report(OpenChoices.OfPorts + (ports.Length > 0 ? $": {ports}" : ""));
        report("closed ports still serve routes, Connect= and 'fleetctl forward'; other clients need --private-ports-allow");
        bool? closes = await AskAsync("Close the ports? [y: close, n: keep them open, Enter: decide later] ", cancel);
        if (closes is null)
        {
            report("the ports stay open, with an alert until you add --private-ports or --private-ports=false");
        }

        return closes;
    }

    /// <summary>Returns true if the owner accepts the public addresses.</summary>
    /// <param name="network">The value of <c>--network</c> that names them.</param>
    public async Task<bool> AskForNetworkAsync(string[] addresses, string network, CancellationToken cancel)
    {
        report(OpenChoices.DescribePublic(addresses));
        bool accepts = await AskAsync($"Accept that for {network}? [y/N] ", cancel) == true;
        if (!accepts)
        {
            report($"the addresses stay, with an alert until the machines move to a private network, or you add --network {network}");
        }

        return accepts;
    }

    private async Task<bool?> AskAsync(string question, CancellationToken cancel)
    {
        if (!context.IsInputTerminal || context.ErrorTerminal is null)
        {
            return null;
        }

        context.Error.Write(question);

        // A terminal's reader ignores the token.
        string? answer = await Task.Run(context.In.ReadLine, cancel).WaitAsync(cancel);
        return answer?.Trim().ToUpperInvariant() switch
        {
            "Y" or "YES" => true,
            "N" or "NO" => false,
            _ => null,
        };
    }
}
