using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using Coreutil.Fleet.Settings;

namespace Coreutil.Tests.Releases;

/// <summary>Lists the variables that the applets look up, and the keys of their files that have an effect.</summary>
internal sealed class DeclaredSettings(string directory)
{
    /// <summary>The keys of confd.toml that are not spelt like a flag.</summary>
    private static readonly string[] _confdKeysWithoutFlag = ["nodes", "client_cakeys", "keepstagefile"];

    public async Task<List<string>> ListAsync() => [.. await ListVariablesAsync(), .. ListFleetKeys(), .. await ListConfdKeysAsync()];

    /// <summary>Each command ends after it has read its settings: one of them is wrong, or its server refuses the connection.</summary>
    private async Task<List<string>> ListVariablesAsync()
    {
        using var closed = new Socket(SocketType.Stream, ProtocolType.Tcp);
        closed.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        string url = $"http://127.0.0.1:{((IPEndPoint)closed.LocalEndPoint!).Port}";
        string[] variables =
        [
            $"ETCDCTL_PEERS={url}", "ETCDCTL_PASSWORD=secret",
            "ETCD_HEARTBEAT_INTERVAL=wrong", "ETCD_LISTEN_CLIENT_URLS=wrong",
            "FLEET_VERBOSITY=wrong", "FLEET_ETCD_SERVERS=wrong",
        ];
        string confd = $"confd -onetime -noop -config-file /dev/null -confdir {directory}";
        string[] commands =
        [
            $"{confd} -backend etcd",
            $"{confd} -backend consul -node {url}",
            "etcd",
            "etcdctl --no-sync --username root get key",
            "etcdctl3 version",
            "fleetd --config /dev/null",
            $"node --data-dir {directory}/node --join without-token",
        ];
        var entries = new List<string>();
        foreach (string[] words in commands.Select(command => command.Split(' ')))
        {
            var environment = new WatchedEnvironment(variables);
            var cancel = TestContext.Current.CancellationToken;
            await Multicall.RunAsync(AppletTable.All, environment.Context, ["coreutil", .. words], cancel).Soon();
            entries.AddRange(environment.Entries(words[0]));
        }

        return entries;
    }

    private static IEnumerable<string> ListFleetKeys() =>
        FleetConfigReader.Options.Where(key => ReadFleetConf($"{key}=a=b") != ReadFleetConf("")).Select(key => $"setting fleet.conf {key}");

    /// <summary>Returns the resulting configuration or the refusal as a text.</summary>
    private static string ReadFleetConf(string text)
    {
        try
        {
            return JsonSerializer.Serialize(FleetConfigReader.Read(text, "fleet.conf", _ => null, new Dictionary<string, string>()));
        }
        catch (FleetStartException refusal)
        {
            return refusal.Message;
        }
    }

    /// <summary>confd reads a key if it refuses a value of the wrong type.</summary>
    private async Task<List<string>> ListConfdKeysAsync()
    {
        var command = AppletTable.All.Single(applet => applet.Name == "confd").CreateCommand(new WatchedEnvironment([]).Context);
        var flags = command.Options.Select(option => option.Name.TrimStart('-'));
        string file = Path.Combine(directory, "confd.toml");
        var entries = new List<string>();
        foreach (string key in flags.SelectMany(flag => (string[])[flag, flag.Replace('-', '_')]).Union(_confdKeysWithoutFlag))
        {
            // confd reads the user and the password only with basic_auth.
            await File.WriteAllTextAsync(file, key == "basic_auth" ? "basic_auth = 1.5" : $"basic_auth = true\n{key} = 1.5");
            var run = await ProgramRun.OfAsync($"confd -validate -config-file {file} -confdir {directory}");
            if (run.Error.Contains($": {key} must be ", StringComparison.Ordinal))
            {
                entries.Add($"setting confd.toml {key}");
            }
        }

        return entries;
    }
}
