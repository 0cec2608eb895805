using System.Globalization;
using System.Text.Json.Nodes;
using Coreutil.FunctionalTests.Alerts;
using Coreutil.FunctionalTests.Faults;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Failover;

/// <param name="Time">The Unix time at which the webhook got it.</param>
/// <param name="Text">Its name, a colon, and its cause.</param>
internal sealed record PagedAlert(double Time, string Text);

/// <summary>The webhook of a site. Like a real chat, it is reached through the public network.</summary>
internal sealed class Pager(Daemon receiver, string messages) : IAsyncDisposable
{
    private const string Firing = "FIRING ";

    public static async Task<Pager> StartAsync(HostNetwork network, NspawnHost member)
    {
        await member.ShellAsync($"echo ALERT_URL=http://{FaultyNetwork.PublicGateway}:9000/ | fleetctl secret set pager");
        string serve = $"EXEC:{AlertSite.Receiver} {network.Directory.Path}";
        string[] command = [PeerFiles.Command("socat"), "TCP-LISTEN:9000,fork,reuseaddr", serve];
        var receiver = await Daemon.StartAsync("nsenter", [$"--net=/run/netns/{network.Name}", .. command], () => Task.FromResult(true));
        return new(receiver, network.Directory["POST"]);
    }

    /// <summary>Begins as a new receiver, because fleet does not repeat an alert whose end it still holds back.</summary>
    public static Task ConnectAsync(NspawnHost member) =>
        member.UntilAsync("{ fleetctl alerts disable; sleep 3; } >&2; fleetctl alerts enable pager");

    /// <summary>Returns the alerts that have begun since a moment. It leaves out a message that is still being written.</summary>
    public PagedAlert[] Read(double since) =>
        [.. File.ReadAllText(messages).Split('\n')[..^1].SelectMany(ReadMessage).Where(alert => alert.Time >= Math.Floor(since))];

    public ValueTask DisposeAsync() => receiver.DisposeAsync();

    private static IEnumerable<PagedAlert> ReadMessage(string message)
    {
        string[] parts = message.Split(' ', 2);
        double time = double.Parse(parts[0], CultureInfo.InvariantCulture);
        return
            from line in $"{JsonNode.Parse(parts[1])!["text"]}".Split('\n')
            where line.StartsWith(Firing, StringComparison.Ordinal)
            select new PagedAlert(time, line[Firing.Length..]);
    }
}
