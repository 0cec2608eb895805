using System.Net.Sockets;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Ingress.Proxies;
using Coreutil.Proxy.Control;
using Coreutil.Tests.Shared.Fleet;
using static Coreutil.Tests.Proxy.ProxyBench;

namespace Coreutil.Tests.Fleet.Routing;

/// <summary>Answers on the control socket in place of a proxy.</summary>
internal sealed class FakeProxy(string role, MemoryUnitManager manager, TimeProvider time) : IAsyncDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("keep").FullName;
    private readonly Socket _control = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
    private Task _answering = Task.CompletedTask;

    public ProxyStatus Status { get; set; } = new("", Process: 1, []);

    public List<(int Process, ProxyTable Table)> Received { get; } = [];

    public ProxyTable Table => Received[^1].Table;

    public string SocketDirectory => $"{_directory}/proxy";

    /// <summary>Returns the side of a new fleetd.</summary>
    public ProxyProcess NewProcess(string arguments = "") => new(role, arguments, _directory, manager, time);

    /// <summary>Lets a fleetd start the unit, and takes its name.</summary>
    public async Task<ProxyProcess> StartUnitAsync()
    {
        var process = NewProcess();
        await process.KeepAsync(table: null, Cancel);
        Status = Status with { Name = Assert.Single(await manager.ReadLoadedUnitsAsync(Cancel)).Key };
        return process;
    }

    public void Listen()
    {
        _control.Bind(new UnixDomainSocketEndPoint($"{SocketDirectory}/{role}"));
        _control.Listen();
        _answering = AnswerAsync();
    }

    public async ValueTask DisposeAsync()
    {
        _control.Dispose();
        await _answering.EndAsync();
        Directory.Delete(_directory, recursive: true);
    }

    private async Task AnswerAsync()
    {
        while (true)
        {
            using var connection = new ControlConnection(await _control.AcceptAsync(Cancel));
            var request = await connection.ReadAsync(ProxyJson.Default.ProxyRequest, Cancel);
            if (request.Table is { } table)
            {
                Received.Add((Status.Process, table));
            }

            var status = request.WithTotals ? Status : Status with { Totals = [] };
            await connection.WriteAsync(status, ProxyJson.Default.ProxyStatus, Cancel);
        }
    }
}
