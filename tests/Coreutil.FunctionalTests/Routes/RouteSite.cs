using Coreutil.FunctionalTests.Fleet;

namespace Coreutil.FunctionalTests.Routes;

/// <summary>
/// Three machines with unitd and an ingress each, and a pebble whose challenges reach them in turn through HAProxy. All sites share the
/// loopback and the machine IDs, so each test needs its own names of units: <c>Port=auto</c> would give equal names the same port.
/// </summary>
internal sealed class RouteSite : IAsyncDisposable
{
    private readonly TemporaryDirectory _directory = new();
    private readonly List<IAsyncDisposable> _parts = [];
    private readonly (int Acme, int Management, int Challenge) _ca = (FreePorts.Next(), FreePorts.Next(), FreePorts.Next());
    private string[] _acme = [];

    public (int Http, int Https)[] Ports { get; } = [.. Enumerable.Range(0, 3).Select(_ => (FreePorts.Next(), FreePorts.Next()))];

    public List<FleetMachine> Machines { get; } = [];

    public string Etcd { get; private set; } = "";

    public Daemon Authority { get; private set; } = null!;

    /// <summary>Further options of each fleetd.</summary>
    public string[] Options { get; init; } = [];

    /// <param name="validity">Null: the site has no CA.</param>
    public async Task StartAsync(StoreKind store, TimeSpan? validity)
    {
        _acme = validity is null ? [] : [$"--acme-url=https://127.0.0.1:{_ca.Acme}/dir"];
        await TestCertificates.MakeAsync(_directory);
        var cluster = await FleetCluster.StartAsync(_directory, store, machines: 0);
        _parts.Add(cluster);
        Etcd = cluster.Etcd;
        for (int number = 0; number < Ports.Length; number++)
        {
            string id = $"m{number}";
            Machines.Add(new(_directory[id], id, cluster.Etcd) { Variables = [$"SSL_CERT_FILE={_directory["ca.pem"]}"] });
            _parts.Add(Machines[number]);
            await StartMachineAsync(number);
        }

        await (validity is null ? Task.CompletedTask : StartAuthorityAsync(validity.Value));
        await UntilAsync("test $(fleetctl status | tee /dev/stderr | grep -c serving) = 3");
    }

    public Task StartMachineAsync(int number) => Machines[number].StartAsync(
    [
        "--agent-ttl=20s", "--etcd-request-timeout=10", "--secret-key-file=/etc/os-release", "--ingress=true",
        $"--ingress-ports={Ports[number].Http},{Ports[number].Https}", .. _acme,
        $"--credentials-dir={_directory["credentials"]}", .. Options,
    ]);

    /// <summary>Returns a command that asks one ingress, and trusts only the file roots.pem.</summary>
    public string Curl(int machine) => $"curl -sSf --noproxy '*' --cacert roots.pem --connect-to ::127.0.0.1:{Ports[machine].Https}";

    public string PathOf(string name) => _directory[name];

    public Task WriteAsync(string name, string text) => File.WriteAllTextAsync(_directory[name], text);

    /// <summary>Runs a script that ends at its first failure. Its fleetctl calls the last machine.</summary>
    public async Task<string> RunAsync(string script)
    {
        var environment = new Dictionary<string, string>
        {
            ["PATH"] = $"{Published.Links}:{Environment.GetEnvironmentVariable("PATH")}",
            ["FLEETCTL_ENDPOINT"] = $"unix://{Machines[^1].Socket}",
        };
        return (await Published.RunAsync("/bin/bash", ["-ec", script], TimeSpan.FromMinutes(4), environment, _directory.Path)).Of(script);
    }

    public Task<string> UntilAsync(string command) =>
        RunAsync($"until ({command}) 2>errors; do [ $SECONDS -lt 180 ] || {{ cat errors >&2; exit 1; }}; {Polling.ShellPause}; done");

    public async ValueTask DisposeAsync()
    {
        Machines.ForEach(machine => TestContext.Current.TestOutputHelper!.WriteLine(machine.Log));
        foreach (var part in Enumerable.Reverse(_parts))
        {
            await part.DisposeAsync();
        }

        _directory.Dispose();
    }

    private async Task StartAuthorityAsync(TimeSpan validity)
    {
        string servers = string.Concat(Ports.Select(ports => $"server s{ports.Http} 127.0.0.1:{ports.Http}\n"));
        await WriteAsync("haproxy.cfg", $"listen all\nbind 127.0.0.1:{_ca.Challenge}\nbalance roundrobin\n{servers}");
        await StartPeerAsync(PeerFiles.Command("haproxy"), "-f", _directory["haproxy.cfg"]);
        int dns = FreePorts.Next();
        await StartPeerAsync(
            PeerFiles.Command("dnsmasq"), "--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--bind-interfaces",
            "--listen-address=127.0.0.1", $"--port={dns}", "--local=/test/", "--address=/good.test/127.0.0.1");
        await WriteAsync("pebble.json", Pebble.Config(_directory.Path, _ca, validity));
        Authority = await StartPeerAsync(
            "env", "PEBBLE_VA_NOSLEEP=1", "PEBBLE_WFE_NONCEREJECT=30", Pebble.Program, "-strict", "-dnsserver", $"127.0.0.1:{dns}",
            "-config", _directory["pebble.json"]);
        await UntilAsync($"curl -sSf --noproxy '*' --cacert ca.pem https://127.0.0.1:{_ca.Management}/roots/0 >roots.pem");
    }

    public async Task<Daemon> StartPeerAsync(string program, params string[] arguments)
    {
        var daemon = await Daemon.StartAsync(program, arguments, () => Task.FromResult(true));
        _parts.Add(daemon);
        return daemon;
    }
}
