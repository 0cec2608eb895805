using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Api.Client;
using Coreutil.Fleet.Health;
using Coreutil.Fleet.Inspection;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleetctl.Inspection;

namespace Coreutil.Tests.Fleet.Api.Server;

// fleetctl(1), "FORWARDED PORTS".
public sealed partial class FleetApiTests
{
    private const string Database = "db.service";

    private readonly ConcurrentQueue<string> _forwardErrors = new();
    private UnitEndpoint? _endpoint;

    [Theory]
    [InlineData("read.sock", Database, "m1", "this listener is read-only")]
    [InlineData("fleet.sock", "ssh.service", "m1", "unit does not exist")]
    [InlineData("fleet.sock", Unit, "m1", "it has no Port=")]
    [InlineData("fleet.sock", Database, "m1", "it has no open Port= at present")]
    [InlineData("fleet.sock", Database, "m2", "Machine(m2) runs fleet 1.0")]
    public async Task Forward_needs_a_writable_address_and_an_open_port(string socket, string unit, string machine, string reason)
    {
        var upstream = Fleets.Machine("m2");
        await _machine.Registry.RegisterMachineAsync(upstream, TimeSpan.FromDays(1), Cancel);
        await CreateAsync(Unit, TargetState.Launched);
        await CreateDatabaseAsync();
        using var client = new FleetApiClient(new($"unix://{_directory}/{socket}"));

        var refusal = await Assert.ThrowsAsync<FleetApiException>(() => client.OpenPortAsync(unit, machine, Cancel));

        Assert.StartsWith(reason, refusal.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public Task Forward_passes_all_bytes_after_the_other_direction_has_ended(bool isClientFirst) => ForwardAsync(async (client, unit) =>
    {
        var (first, second) = isClientFirst ? (client, unit) : (unit, client);
        await AssertArrivesAsync(first, second);
        await AssertArrivesAsync(second, first);
    });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public Task Forward_does_not_show_a_broken_connection_as_an_end(bool isClientBroken) => ForwardAsync(async (client, unit) =>
    {
        var (broken, other) = isClientBroken ? (client, unit) : (unit, client);
        await unit.SendAsync(new byte[1], Cancel);
        await client.ReceiveAsync(new byte[1], Cancel);
        broken.Close(timeout: 0);

        var failure = await Assert.ThrowsAsync<SocketException>(async () => await other.ReceiveAsync(new byte[1], Cancel));
        Assert.Equal(SocketError.ConnectionReset, failure.SocketErrorCode);
        Assert.Equal(isClientBroken, _forwardErrors.IsEmpty);
    });

    // Each session of psql with TLS ends in this way (kubernetes/kubectl#1169).
    [Fact]
    public Task Forward_prints_no_error_for_a_reset_after_the_client_has_finished() => ForwardAsync(async (client, unit) =>
    {
        await AssertArrivesAsync(client, unit);
        unit.Close(timeout: 0);

        await Assert.ThrowsAsync<SocketException>(async () => await client.ReceiveAsync(new byte[1], Cancel));
        Assert.Empty(_forwardErrors);
    });

    [Fact]
    public async Task Forward_gives_up_a_connection_for_which_fleetd_stays_silent()
    {
        var time = new SteppedTime();
        using var stop = new CancellationTokenSource(TimeSpan.FromSeconds(30));
        using var local = await LocalPort.ListenAsync(port: 0, time, Cancel);
        using var client = new TcpClient();
        await client.ConnectAsync(local.Address, Cancel);
        var serving = local.ServeAsync(StaySilentAsync, _forwardErrors.Enqueue, stop.Token);

        await Assert.ThrowsAsync<SocketException>(async () => await client.Client.ReceiveAsync(new byte[1], Cancel));
        Assert.StartsWith("fleetd has not answered", Assert.Single(_forwardErrors), StringComparison.Ordinal);
        await stop.CancelAsync();
        await serving;

        Task<ExecChannel> StaySilentAsync(CancellationToken limit)
        {
            time.Advance(TimeSpan.FromMinutes(1));
            return new TaskCompletionSource<ExecChannel>().Task.WaitAsync(limit);
        }
    }

    private static async Task AssertArrivesAsync(Socket from, Socket to)
    {
        byte[] sent = RandomNumberGenerator.GetBytes(3 << 20);
        using var received = new MemoryStream();
        var reading = ReadAsync();
        await from.SendAsync(sent, Cancel);
        from.Shutdown(SocketShutdown.Send);
        await reading;
        Assert.True(sent.AsSpan().SequenceEqual(received.ToArray()));

        async Task ReadAsync()
        {
            byte[] buffer = new byte[1 << 16];
            while (await to.ReceiveAsync(buffer, Cancel) is > 0 and int count)
            {
                received.Write(buffer, 0, count);
            }
        }
    }

    private async Task CreateDatabaseAsync()
    {
        const string Text = $"{FakeMachine.Text}[X-Fleet]\nPort=5432\n";
        await _machine.Registry.CreateJobAsync(Database, new(UnitText.HashOf(Text), Text), TargetState.Launched, Cancel);
        await Eventually.IsTrueAsync(() => _machine.Registry.Snapshot.Jobs.ContainsKey(Database), "the unit does not arrive");
    }

    /// <summary>Checks both ends of a connection. An earlier one has failed, because the unit was down.</summary>
    private async Task ForwardAsync(Func<Socket, Socket, Task> check)
    {
        await CreateDatabaseAsync();
        using var stop = new CancellationTokenSource(TimeSpan.FromMinutes(1));
        using var local = await LocalPort.ListenAsync(port: 0, TimeProvider.System, Cancel);
        using var early = new TcpClient();
        await early.ConnectAsync(local.Address, Cancel);
        var serving = local.ServeAsync(limit => _client.OpenPortAsync(Database, "m1", limit), _forwardErrors.Enqueue, stop.Token);
        await Eventually.IsTrueAsync(() => !_forwardErrors.IsEmpty, "no error is reported");
        Assert.StartsWith("it has no open Port=", Assert.Single(_forwardErrors), StringComparison.Ordinal);
        _forwardErrors.Clear();
        Assert.Equal(IPAddress.Loopback, local.Address.Address);

        using var service = new TcpListener(IPAddress.Loopback, 0);
        service.Start();
        _endpoint = new($"{service.LocalEndpoint}", new(Database, null, 5432));
        using var client = new TcpClient();
        await client.ConnectAsync(local.Address, Cancel);
        using var unit = await service.AcceptSocketAsync(stop.Token);
        await check(client.Client, unit).WaitAsync(stop.Token);
        await stop.CancelAsync();
        await serving;
    }
}
