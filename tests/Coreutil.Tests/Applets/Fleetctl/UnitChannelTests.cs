using System.Net;
using System.Net.Sockets;
using System.Text;
using Coreutil.Fleet.Agent.Inspection;
using Coreutil.Fleet.Api.Client;
using Coreutil.Fleet.Machines;
using Coreutil.Tests.Fleet.Simulation.Applications;

namespace Coreutil.Tests.Applets.Fleetctl;

// The commands exec and forward of fleetctl(1). Each test plays fleetd's end of the channel.
public sealed class UnitChannelTests : IDisposable
{
    private readonly FakeFleetApi _api = new() { Availability = new([], HasRestarts: true) { Revision = Revisions.Release05 } };
    private readonly Screen _screen = new();
    private readonly TcpListener _fleetd = new(IPAddress.Loopback, 0);
    private string? _target;

    public UnitChannelTests()
    {
        _fleetd.Start();
        _api.Add("web.service", "launched", "[X-Fleet]\nPort=auto\n");
        _api.OpenChannel = target =>
        {
            _target = target;
            var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
            socket.Connect(_fleetd.LocalEndpoint);
            return new(new NetworkStream(socket, ownsSocket: true));
        };
    }

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public void Dispose() => _fleetd.Dispose();

    [Theory]
    [InlineData("exec web ls -l", "web.service")]
    [InlineData("exec --tty=false web -- ls -l", "web.service")]
    [InlineData("exec -u www --machine c9f1 web ls -l", "web.service as www")]
    public async Task Exec_passes_the_command_the_input_and_the_exit_code(string line, string target)
    {
        using var input = new MemoryStream("typed"u8.ToArray());
        var exit = _api.TypeAsync(line, _screen.Context with { OpenBytes = () => (input, Stream.Null) }, Cancel);
        await using var channel = await AcceptAsync();

        Assert.Equal((ExecMessage.Start, """{"command":["ls","-l"]}"""), await ReceiveAsync(channel));
        Assert.Equal((ExecMessage.Input, "typed"), await ReceiveAsync(channel));
        Assert.Equal((ExecMessage.Input, ""), await ReceiveAsync(channel));
        await channel.SendAsync(ExecMessage.Exit, new byte[] { 7 }, Cancel);

        Assert.Equal(7, await exit);
        Assert.Equal(target, _target);
    }

    [Fact]
    public async Task A_command_that_cannot_begin_fails_with_the_reason()
    {
        var exit = TypeAsync("exec web ls");
        await using var channel = await AcceptAsync();

        await channel.SendAsync(ExecMessage.Failure, "it has no process"u8.ToArray(), Cancel);

        Assert.Equal(1, await exit);
        _screen.Error.Says("it has no process");
    }

    [Fact]
    public async Task A_broken_connection_leaves_the_result_of_a_command_unknown()
    {
        var exit = TypeAsync("exec web ls");

        await (await AcceptAsync()).DisposeAsync();

        Assert.Equal(1, await exit);
        _screen.Error.Says("the result of the command is unknown");
    }

    [Theory]
    [InlineData("exec --user www web ls", "too old for exec --user")]
    [InlineData("forward web", "too old for forward")]
    [InlineData("exec --machine typo web ls", "typo")]
    public async Task No_channel_is_opened_that_would_ignore_a_part_of_the_command(string line, string reason)
    {
        _api.Availability = new([], HasRestarts: true) { HasOperations = true };

        Assert.Equal(1, await TypeAsync(line));

        _screen.Error.Says(reason);
        Assert.Null(_target);
    }

    [Fact]
    public async Task Forward_prints_its_address_after_a_trial_and_ends_at_an_interrupt()
    {
        using var interrupt = new CancellationTokenSource();
        var exit = _api.TypeAsync("forward web", _screen.Context, interrupt.Token);
        await using (var trial = await AcceptAsync())
        {
            Assert.Equal((ExecMessage.Input, ""), await ReceiveAsync(trial));
            Assert.Equal("", _screen.Output);
        }

        await Eventually.IsTrueAsync(() => _screen.Output.Contains("Forwarding 127.0.0.1:", StringComparison.Ordinal), "no address");
        await interrupt.CancelAsync();

        Assert.Equal(130, await exit);
    }

    [Fact]
    public async Task Forward_does_not_take_the_port_of_another_program()
    {
        Assert.Equal(1, await TypeAsync($"forward web {((IPEndPoint)_fleetd.LocalEndpoint).Port}"));

        _screen.Error.Says("name another port");
    }

    [Fact]
    public async Task Forward_gives_up_its_start_if_fleetd_stays_silent()
    {
        using var client = new FleetApiClient(new($"http://{_fleetd.LocalEndpoint}"));
        var exit = client.TypeAsync("forward web", _screen.Context, Cancel);
        await using var silent = await AcceptAsync();

        _screen.Time.Advance(TimeSpan.FromMinutes(1));

        Assert.Equal(1, await exit);
        Assert.Equal("", _screen.Output);
        _screen.Error.Says("fleetd has not answered for a minute");
    }

    private static async Task<(ExecMessage, string)> ReceiveAsync(ExecChannel channel)
    {
        var (kind, content) = await channel.ReceiveAsync(Cancel).Soon();
        return (kind, Encoding.UTF8.GetString(content));
    }

    private async Task<ExecChannel> AcceptAsync() =>
        new(new NetworkStream(await _fleetd.AcceptSocketAsync(Cancel).AsTask().Soon(), ownsSocket: true));

    private Task<int> TypeAsync(string line) => _api.TypeAsync(line, _screen.Context, Cancel);
}
