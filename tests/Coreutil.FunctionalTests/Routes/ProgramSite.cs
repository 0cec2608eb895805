using System.Security.Cryptography.X509Certificates;
using Coreutil.FunctionalTests.Releases;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Routes;

/// <summary>Deploys a <see cref="WebProgram"/> on a host with an ingress, and makes clients that come from outside that host.</summary>
internal sealed class ProgramSite(NspawnHost host, Daemon relay, string relaySocket) : IAsyncDisposable
{
    public const string Origin = "https://shop.test";

    public NspawnHost Host => host;

    /// <summary>The network's first host must have <see cref="WebProgram.Bind"/> and a running fleet.</summary>
    public static async Task<ProgramSite> OpenAsync(HostNetwork network)
    {
        var host = network["n1"];
        await host.ShellAsync("""
            set -e
            cd /root
            openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=shop -addext subjectAltName=DNS:shop.test \
              -keyout tls.key -out tls.pem
            cat tls.pem tls.key | coreutil fleetctl secret set tls
            """);

        // The test's process is in another network namespace, so socat passes its connections on.
        string socket = network.Directory["https"];
        string[] socat = [PeerFiles.Command("socat"), $"UNIX-LISTEN:{socket},fork,backlog=100", $"TCP:{network.AddressOf(1)}:443"];
        var relay = await Daemon.StartAsync(
            "nsenter", [$"--net=/run/netns/{network.Name}", .. socat], () => Task.FromResult(File.Exists(socket)));
        return new(host, relay, socket);
    }

    /// <summary>Deploys the first version, and waits until the ingress serves it with its certificate.</summary>
    public async Task StartAsync(WebProgram program, int instances)
    {
        (await DeployAsync(program.Unit("first", instances), "--wait 0s")).Of($"the first deployment of {program.Name}");
        await host.UntilAsync($"curl -fsS --cacert /root/tls.pem --connect-to ::127.0.0.1: {Origin}/up");
    }

    public async Task<Outcome> DeployAsync(string unit, string options = "")
    {
        await File.WriteAllTextAsync(host.Inside("/root/web@.service"), unit);
        string command = $"coreutil fleetctl deploy --timeout 2m {options} --app shop /root/web@.service";
        return await host.RunAsync(command, TimeSpan.FromMinutes(10));
    }

    /// <summary>Like a browser, the client keeps cookies and connections, and names the page that it comes from.</summary>
    public HttpClient CreateClient(Version version)
    {
        var trust = new X509ChainPolicy { TrustMode = X509ChainTrustMode.CustomRootTrust };
        trust.CustomTrustStore.ImportFromPemFile(host.Inside("/root/tls.pem"));
        var handler = new SocketsHttpHandler
        {
            ConnectCallback = (_, cancel) => FleetTour.ConnectAsync(relaySocket, cancel),
            SslOptions = { CertificateChainPolicy = trust },
            AllowAutoRedirect = false,
            UseProxy = false,
        };
        return new(handler)
        {
            BaseAddress = new(Origin),
            DefaultRequestVersion = version,
            DefaultVersionPolicy = HttpVersionPolicy.RequestVersionExact,
            DefaultRequestHeaders = { { "Origin", Origin }, { "Referer", $"{Origin}/form" } },
            Timeout = TimeSpan.FromMinutes(3),
        };
    }

    public ValueTask DisposeAsync() => relay.DisposeAsync();
}
