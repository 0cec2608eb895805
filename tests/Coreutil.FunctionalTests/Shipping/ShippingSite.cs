namespace Coreutil.FunctionalTests.Shipping;

/// <summary>Nodes on loopback, and a project whose program writes its version into the file "version".</summary>
internal sealed class ShippingSite : IAsyncDisposable
{
    private readonly TemporaryDirectory _directory = new();
    private readonly Dictionary<string, int> _ports = [];
    private readonly Dictionary<string, Daemon> _nodes = [];

    public string this[string name] => _directory[name];

    public string ApiOf(string node) => $"https://127.0.0.1:{_ports[node] + 3}/fleet/v1";

    public string OptionsOf(string node)
    {
        _ports.TryAdd(node, FreePorts.NextRow(4));
        return $"--data-dir {this[node]} --name {node} --address 127.0.0.1 --port {_ports[node]}";
    }

    public Task StartAsync(string node) => StartAsync(node, join: [], token: []);

    public async Task JoinAsync(string node, string member, string options = "")
    {
        string line = await ShellAsync($"coreutil node invite --data-dir {this[member]} {options} 2>/dev/null");
        string[] words = line.TrimEnd().Split(' ');
        await StartAsync(node, words[^2..], new() { ["NODE_TOKEN"] = words[0].Split('=', 2)[1] });
    }

    public async Task StopAsync(string node)
    {
        _nodes.Remove(node, out var daemon);
        await daemon!.DisposeAsync();
    }

    public Task WriteProjectAsync(string version, string rules = "") => ShellAsync($$"""
        mkdir -p project/app
        printf 'echo {{version}} >{{this["version"]}}\nexec sleep 1000\n' >project/app/web
        printf '[Service]\nExecStart=/bin/sh ${FETCH_DIRECTORY}/web\n[X-Fleet]\nFetch=./app\n{{rules}}\n' >project/web.service
        """);

    /// <summary>Returns both outputs. <c>on NODE ARGUMENT...</c> runs fleetctl.</summary>
    public async Task<string> ShellAsync(string script) => (await RunAsync(script)).Of(script);

    public async Task RefuseAsync(string script, string cause)
    {
        var outcome = await RunAsync(script);
        Assert.True(outcome.ExitCode != 0 && outcome.Output.Contains(cause, StringComparison.Ordinal), $"{script}: {outcome}");
    }

    public Task UntilAsync(string script) =>
        _nodes.Values.Last().UntilAsync(async () => (await RunAsync(script)).ExitCode == 0, TimeSpan.FromMinutes(2), script);

    public async ValueTask DisposeAsync()
    {
        foreach (string node in _nodes.Keys.Reverse().ToArray())
        {
            await StopAsync(node);
        }

        await ShellAsync("chmod -R u+w .");
        _directory.Dispose();
    }

    private Task<Outcome> RunAsync(string script) => Published.RunAsync("/bin/bash", ["-ec", $$"""
        exec 2>&1
        coreutil() { '{{Published.Binary}}' "$@"; }
        on() { coreutil fleetctl --endpoint "unix://{{_directory.Path}}/$1/fleet.sock" "${@:2}"; }
        {{script}}
        """], TimeSpan.FromMinutes(3), directory: _directory.Path);

    private async Task StartAsync(string node, string[] join, Dictionary<string, string> token)
    {
        // The nodes of root would leave their downloads in the /var/cache of this host.
        const string OwnCache = "mount -t tmpfs -o mode=755 tmpfs /var/cache && exec \"$@\"";
        string[] prefix = Environment.IsPrivilegedProcess ? ["unshare", "--mount", "sh", "-c", OwnCache, "sh"] : [];
        string[] command = [.. prefix, Published.Binary, "node", .. OptionsOf(node).Split(' '), "--metadata", $"name={node}", .. join];
        _nodes[node] = await Daemon.StartAsync(command[0], command[1..], () => Task.FromResult(true), token);
        await UntilAsync($"on {node} list-machines | grep name={node}");
    }
}
