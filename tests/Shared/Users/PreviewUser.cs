using System.Text.RegularExpressions;
using Coreutil.Tests.Raft.Simulation;

namespace Coreutil.Tests.Shared.Users;

/// <summary>
/// Deploys production's own files as a preview. The checks do not see the preview, so they demand of production all that they demand
/// without this user.
/// </summary>
/// <param name="random">Its own numbers, so that the other users make the same choices without it.</param>
internal sealed partial class PreviewUser(UserSession session, IUserCluster cluster, SeededRandom random, AppFiles[] apps)
{
    public const string App = "preview";
    public const string ShortLife = "40s";

    private const int RemovalSeconds = 300;

    private string Folder => Path.Combine(cluster.Folder, App);

    public static bool Owns(string unit) => unit.StartsWith($"{App}-", StringComparison.Ordinal);

    public async Task MoveAsync()
    {
        if (random.Chance(50))
        {
            return;
        }

        string history = await ReadHistoryAsync();
        await session.RunAsync(random.Chance(15) ? Destroy() : Deploy());
        if (await ReadHistoryAsync() != history)
        {
            session.Fail("guest: the history of production has changed");
        }
    }

    public async Task EndAsync()
    {
        await session.RunAsync(Destroy());
        for (int seconds = 0; (await cluster.ListUnitsAsync()).Any(unit => Owns(unit.Name)); seconds++)
        {
            if (seconds == RemovalSeconds)
            {
                session.Fail("guest: the preview does not end");
                return;
            }

            await cluster.PauseAsync(TimeSpan.FromSeconds(1));
        }
    }

    private static Order Destroy() => new("destroy", $"--app {App}") { App = App };

    [GeneratedRegex(@"^\d+", RegexOptions.Multiline)]
    private static partial Regex ReleaseNumber();

    [GeneratedRegex(@"Connect=(\w+):1")]
    private static partial Regex Connection();

    [GeneratedRegex(@"(?:Credential\w*|RoutePassword)=(?:\w+=)?([\w-]+)")]
    private static partial Regex SecretUse();

    private async Task<string> ReadHistoryAsync()
    {
        var numbers = new List<string>();
        foreach (var app in apps)
        {
            var (_, output) = await cluster.FleetctlAsync($"history --app {app.Name}", TimeSpan.FromMinutes(1));
            numbers.AddRange(ReleaseNumber().Matches(output).Select(found => found.Value));
        }

        return string.Join(' ', numbers);
    }

    private Order Deploy()
    {
        var app = apps[random.Chance(80) ? 0 : 1];
        CopyFiles(app);

        // The user may share the secrets and the database, but never a host or a directory.
        string text = string.Concat(app.Files.Select(file => file.Content));
        var secrets = SecretUse().Matches(text).Select(use => use.Groups[1].Value);
        var services = Connection().Matches(text).Select(use => $"{app.Name}-{use.Groups[1].Value}");
        string share = string.Concat(secrets.Union(services).Select(name => $" --share {name}")).Trim();
        string life = random.Of(ShortLife, "10h", "10h");
        string options = $"--app {App} --prune --expire {life} {random.Of(share, share, "", "--isolated")}";

        // Some deployments stay under way, as when a pipeline is cancelled.
        return new("deploy", $"--wait {random.Of("1s", "1s", "1s", "1h")} --timeout 30s {options} {Folder}")
        {
            App = App,
            Interrupt = TimeSpan.FromSeconds(random.Of(10, 90)),
        };
    }

    /// <summary>The user has thought of some of the names that a preview needs for itself.</summary>
    private void CopyFiles(AppFiles app)
    {
        string host = random.Of($"{app.Name}.test", $"{app.Name}.test/checkout", "own.example", "own.example");
        string directory = random.Chance(70) ? "StateDirectory=own-" : "StateDirectory=";
        string connection = random.Of("$0", "Connect=$1:2", $"Connect={app.Name}-$1:1");
        Array.ForEach(Directory.CreateDirectory(Folder).GetFiles(), file => file.Delete());
        foreach (var file in app.Files)
        {
            string text = Connection().Replace(file.Content, connection)
                .Replace($"Route=http://{app.Name}.test", $"Route=http://{host}", StringComparison.Ordinal)
                .Replace($".{app.Name}.test", $".{host.Split('/')[0]}", StringComparison.Ordinal)
                .Replace("StateDirectory=", directory, StringComparison.Ordinal);
            File.WriteAllText(Path.Combine(Folder, file.Name), text);
        }
    }
}
