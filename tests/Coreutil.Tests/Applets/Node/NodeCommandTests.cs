using System.Net;
using Coreutil.Applets.Node;
using Coreutil.Cluster.Node;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api.Client;
using Coreutil.Tests.Applets.Fleetd;
using Coreutil.Tests.Shared;
using Coreutil.Units.Files;

namespace Coreutil.Tests.Applets.Node;

// The store, fleetd and confd run in one process. Each starts after the parts that it needs, and they stop in the reverse order.
public sealed class NodeCommandTests : IDisposable
{
    private const string Unit = "a.service";
    private readonly string _directory = Directory.CreateTempSubdirectory("node").FullName;
    private readonly SharedText _error = new();
    private readonly AppletContext _context;

    public NodeCommandTests() => _context = new()
    {
        Out = TextWriter.Null,
        Error = _error,
        In = TextReader.Null,
        InvokedAs = "coreutil",
        ExecutablePath = "/none/coreutil",
        Environment = [],
    };

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Theory]
    [SlowTest]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_node_stops_its_units_at_exit_unless_it_leaves_them_running(bool isLeaving)
    {
        Directory.CreateDirectory(Path.Combine(_directory, "confd", "conf.d"));
        Directory.CreateDirectory(Path.Combine(_directory, "confd", "templates"));
        string rendered = Path.Combine(_directory, "rendered");
        await File.WriteAllTextAsync(Path.Combine(_directory, "confd", "conf.d", "a.toml"), $"[template]\nsrc = \"a.tmpl\"\ndest = \"{rendered}\"\nkeys = [\"/a\"]\n", Cancel);
        await File.WriteAllTextAsync(Path.Combine(_directory, "confd", "templates", "a.tmpl"), "{{range ls \"/a\"}}{{.}}{{end}}", Cancel);
        await using var unitd = new MemoryUnitd(Path.Combine(_directory, "data", "unitd"));
        using var client = new FleetApiClient(new($"unix://{_directory}/data/fleet.sock"));
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(Cancel);
        var request = new NodeRequest
        {
            DataDirectory = Path.Combine(_directory, "data"),
            Member = new()
            {
                Name = "node",
                Address = IPAddress.Parse("127.0.0.2"),
                Port = FreePorts.Next(),
                RootSocket = NodeRequest.RootSocketIn(Path.Combine(_directory, "data")),
            },
            ConfigDirectory = Path.Combine(_directory, "confd"),
            Metadata = "disk=ssd",
            LeavesRunning = isLeaving,
            ListenAddresses = [IPAddress.Parse("127.0.0.2")],
        };
        var running = NodeCommand.RunAsync(_context, request, stop.Token);
        await client.UntilServingAsync(machine => machine.Metadata["disk"] == "ssd" && machine.PrimaryIp == "127.0.0.2");
        await client.PutUnitAsync(Unit, "launched", [new UnitOption("Service", "ExecStart", "/bin/false")], Cancel);
        await Eventually.IsTrueAsync(() => unitd.Manager.IsActive(Unit), "the unit does not run");
        using var http = new HttpClient();
        string advertised = $"http://127.0.0.2:{request.Member.Port}";
        Assert.Contains($"\"clientURLs\":[\"{advertised}\"]", await http.GetStringAsync(new Uri($"http://127.0.0.1:{request.Member.Port}/v2/members"), Cancel), StringComparison.Ordinal);
        using var value = new FormUrlEncodedContent([new("value", "1")]);
        using var written = await http.PutAsync(new Uri($"{advertised}/v2/keys/a/hello"), value, Cancel);
        Assert.Equal(HttpStatusCode.Created, written.StatusCode);
        await Eventually.IsTrueAsync(() => File.Exists(rendered) && File.ReadAllText(rendered) == "hello", "the template is not rendered");

        await stop.CancelAsync();
        Assert.Equal(0, await running.Soon());
        Assert.Equal((isLeaving, !isLeaving), (unitd.Manager.IsActive(Unit), unitd.IsShutDown));
    }

    [Theory]
    [InlineData("node: --address here is no IP address\n", "--address", "here")]
    [InlineData("node: --listen there is no IP address\n", "--listen", "there")]
    [InlineData("node: --port 65533 is not between 1 and 65532\n", "--port", "65533")]
    [InlineData("node: --join HOST:PORT and a token (NODE_TOKEN or --token) go together: copy the whole line that 'coreutil node invite' prints on a member\n", "--join", "10.0.0.1")]
    [InlineData("node: --join HOST:PORT and a token (NODE_TOKEN or --token) go together: copy the whole line that 'coreutil node invite' prints on a member\n", "--join", "10.0.0.1", "--token", "abc")]
    [InlineData("node: --join HOST:PORT and a token (NODE_TOKEN or --token) go together: copy the whole line that 'coreutil node invite' prints on a member\n", "--token", "abc")]
    public async Task A_wrong_option_is_refused(string message, params string[] options)
    {
        Assert.Equal(2, await Multicall.RunAsync(AppletTable.All, _context, ["coreutil", "node", "--data-dir", _directory, .. options], Cancel));
        Assert.Equal(message, _error.ToString());
    }
}
