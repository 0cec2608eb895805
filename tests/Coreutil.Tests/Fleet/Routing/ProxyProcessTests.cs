using System.Net.Sockets;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Ingress.Proxies;
using Coreutil.Fleet.Jobs.Routes;
using Coreutil.Proxy.Control;
using Coreutil.Tests.Shared.Fleet;
using static Coreutil.Tests.Proxy.ProxyBench;

namespace Coreutil.Tests.Fleet.Routing;

// How fleetd keeps a proxy. The test answers on the control socket in its place.
public sealed class ProxyProcessTests : IAsyncLifetime
{
    private readonly string _directory = Directory.CreateTempSubdirectory("keep").FullName;
    private readonly Socket _control = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
    private readonly SteppedTime _time = new();
    private readonly List<string> _tables = [];
    private readonly MemoryUnitManager _manager;
    private ProxyProcess _proxy;
    private ProxyStatus _status = new("", Process: 1, []);
    private Task _answering = Task.CompletedTask;

    public ProxyProcessTests()
    {
        _manager = new(_time);
        _proxy = NewFleetd();
    }

    public async ValueTask InitializeAsync()
    {
        await _proxy.KeepAsync(table: null, Cancel);
        _status = _status with { Name = Assert.Single(await _manager.ReadLoadedUnitsAsync(Cancel)).Key };
    }

    public async ValueTask DisposeAsync()
    {
        _control.Dispose();
        await _answering.EndAsync();
        Directory.Delete(_directory, recursive: true);
    }

    [Fact]
    public async Task Each_process_gets_each_table_once()
    {
        _answering = AnswerAsync();
        var last = TableOf("b:1");
        await _proxy.KeepAsync(TableOf("a:1"), Cancel);
        await _proxy.KeepAsync(TableOf("a:1"), Cancel);
        await _proxy.KeepAsync(last, Cancel);

        _status = _status with { Process = 2 };
        await _proxy.KeepAsync(last, Cancel);

        Assert.Equal(["1 a:1", "1 b:1", "2 b:1"], _tables);
    }

    [Fact]
    public async Task A_failed_proxy_is_reported_and_starts_again_after_a_pause()
    {
        _manager.Become(_status.Name, "failed", "failed");
        await _proxy.KeepAsync(table: null, Cancel);
        Assert.Matches("has ended", _proxy.Error);
        Assert.False(_manager.IsActive(_status.Name));

        _time.Advance(TimeSpan.FromSeconds(10));
        await _proxy.KeepAsync(table: null, Cancel);
        Assert.True(_manager.IsActive(_status.Name));

        _answering = AnswerAsync();
        await _proxy.KeepAsync(table: null, Cancel);
        Assert.Null(_proxy.Error);
    }

    [Theory]
    [InlineData($"{ProxyUnit.Heading}{ProxyUnit.RevisionLine}6\n", true)]
    [InlineData(ProxyUnit.Heading, false)]
    [InlineData("[Service]\n", true)]
    public async Task A_new_fleetd_stops_only_the_ingress_of_0_4_0(string text, bool continues)
    {
        const string Earlier = "fleet-ingress-earlier.service";
        await _manager.LoadAsync(Earlier, text, Cancel);
        await _manager.StartAsync(Earlier, Cancel);
        _answering = AnswerAsync();

        _proxy = NewFleetd();
        await _proxy.KeepAsync(table: null, Cancel);

        Assert.Equal((continues, true), (_manager.IsActive(Earlier), _manager.IsActive(_status.Name)));
    }

    private ProxyProcess NewFleetd() => new(ProxyProcess.IngressRole, "", _directory, _manager, _time);

    private async Task AnswerAsync()
    {
        _control.Bind(new UnixDomainSocketEndPoint($"{_directory}/proxy/ingress"));
        _control.Listen();
        while (true)
        {
            using var connection = new ControlConnection(await _control.AcceptAsync(Cancel));
            if (await connection.ReadAsync(ProxyJson.Default.ProxyRequest, Cancel) is { Table: { } table })
            {
                _tables.Add($"{_status.Process} {table.Routes[0].Endpoints[0]}");
            }

            await connection.WriteAsync(_status, ProxyJson.Default.ProxyStatus, Cancel);
        }
    }
}
