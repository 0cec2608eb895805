using System.IO.Pipelines;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Coreutil.Core.Linux;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Api.Client;
using Coreutil.Fleet.Inspection;
using Coreutil.Fleet.Machines;
using Coreutil.Fleetctl.Inspection;
using Coreutil.Fleetctl.Ssh;
using Coreutil.Tests.Fleet;
using Coreutil.Tests.Fleet.Simulation.Applications;

namespace Coreutil.Tests.Applets.Fleetctl;

// The commands exec and forward of fleetctl(1). Each test plays fleetd's end of the channel.
public sealed class UnitChannelTests : IDisposable
{
    private readonly FakeFleetApi _api = new();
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

    [Fact]
    public async Task No_channel_is_opened_to_an_unknown_machine()
    {
        Assert.Equal(1, await TypeAsync("exec --machine typo web ls"));

        _screen.Error.Says("typo");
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

    [Fact]
    public async Task A_command_does_not_take_an_unreadable_input_for_a_whole_one()
    {
        var input = new Pipe();
        await input.Writer.CompleteAsync(new IOException("disk error"));
        var exit = _api.TypeAsync("exec web sh", _screen.Context with { OpenBytes = () => (input.Reader.AsStream(), Stream.Null) }, Cancel);
        await using var channel = await AcceptAsync();
        await ReceiveAsync(channel);
        var next = ReceiveAsync(channel);

        while (!exit.IsCompleted)
        {
            await channel.SendAsync(ExecMessage.Output, ReadOnlyMemory<byte>.Empty, Cancel).EndAsync();
            await Task.Delay(5, Cancel);
        }

        Assert.Equal(1, await exit);
        _screen.Error.Says("cannot read the standard input: disk error");
        await Assert.ThrowsAnyAsync<IOException>(() => next);
    }

    [Fact]
    public async Task The_input_of_nohup_counts_as_empty()
    {
        var input = new Pipe();
        await input.Writer.CompleteAsync(new UnauthorizedAccessException());
        var exit = _api.TypeAsync("exec web ls", _screen.Context with { OpenBytes = () => (input.Reader.AsStream(), Stream.Null) }, Cancel);
        await using var channel = await AcceptAsync();
        await ReceiveAsync(channel);

        Assert.Equal((ExecMessage.Input, ""), await ReceiveAsync(channel));
        await channel.SendAsync(ExecMessage.Exit, new byte[1], Cancel);
        Assert.Equal(0, await exit);
    }

    [Fact]
    public async Task A_command_whose_output_is_redirected_gets_no_terminal()
    {
        var context = _screen.Context with { IsInputTerminal = true, OutTerminal = null, OpenBytes = () => (Stream.Null, Stream.Null) };
        var exit = _api.TypeAsync("exec web pg_dump", context, Cancel);
        await using var channel = await AcceptAsync();

        Assert.Equal((ExecMessage.Start, """{"command":["pg_dump"]}"""), await ReceiveAsync(channel));
        await channel.SendAsync(ExecMessage.Exit, new byte[1], Cancel);
        Assert.Equal(0, await exit);
    }

    [Theory]
    [InlineData("exec web")]
    [InlineData("exec web --machine m2 ls")]
    [InlineData("forward web 1 2")]
    public async Task A_missing_or_misplaced_word_opens_no_channel(string line) =>
        Assert.Equal((2, null), (await TypeAsync(line), _target));

    [Fact]
    public async Task A_command_does_not_run_on_another_machine_than_the_named_one()
    {
        _api.OtherMachines.Add(new("m2", "192.0.2.8", MachineState.NoMetadata));

        Assert.Equal((1, null), (await TypeAsync("exec --machine m2 web ls"), _target));
        _screen.Error.Says("not on machine m2");
    }

    [Fact]
    public async Task Failed_connections_do_not_use_up_the_turns_of_a_forwarded_port()
    {
        using var local = await LocalPort.ListenAsync(port: 0, _screen.Time, Cancel);

        for (int attempt = 0; attempt < 10; attempt++)
        {
            await Assert.ThrowsAsync<IOException>(() => local.OpenInTurnAsync(_ => throw new IOException("refused"), Cancel).Soon());
        }
    }

    [Theory]
    [InlineData(LibC.TryAgain, 0, "1a 1b 2c")]
    [InlineData(LibC.Interrupted, 0, "1a 1b 2c")]
    [InlineData(LibC.BrokenPipe, 141, "")]
    public async Task Each_byte_of_a_command_reaches_its_stream_until_the_reader_leaves(int error, int exit, string expected) =>
        Assert.Equal((exit, expected), await PassOutputAsync(error));

    [Fact]
    public async Task A_dump_to_a_full_disk_is_no_success()
    {
        const int NoSpace = 28;

        Assert.Matches("cannot write its output", (await Assert.ThrowsAsync<FleetApiException>(() => PassOutputAsync(NoSpace))).Message);
    }

    [Fact]
    public async Task A_broken_tunnel_without_another_host_is_tried_once()
    {
        int attempts = 0;
        _api.OpenChannel = _ => throw new FleetApiException($"attempt {++attempts}", new SshException("refused"));

        Assert.Equal((1, 1), (await TypeAsync("forward web"), attempts));
    }

    [Fact]
    public async Task A_short_name_reaches_the_unit_of_the_application_and_not_its_namesake()
    {
        var cluster = new SketchedCluster();
        cluster.Run("shop-web", FakeMachine.Text, app: "shop");
        _api.Operations = cluster.Operations;
        _api.Add("shop-web.service", "launched", FakeMachine.Text);

        var exit = TypeAsync("exec --app shop web ls");
        await using var channel = await AcceptAsync();
        await channel.SendAsync(ExecMessage.Exit, new byte[1], Cancel);

        Assert.Equal((0, "shop-web.service"), (await exit, _target));
    }

    private static async Task<(ExecMessage, string)> ReceiveAsync(ExecChannel channel)
    {
        var (kind, content) = await channel.ReceiveAsync(Cancel).Soon();
        return (kind, Encoding.UTF8.GetString(content));
    }

    /// <summary>The first write fails, and each later one takes one byte. Returns these bytes, each after its descriptor.</summary>
    private async Task<(int Exit, string Written)> PassOutputAsync(int firstError)
    {
        List<string> writes = [];
        await using var client = _api.OpenChannel("web");
        await using var channel = await AcceptAsync();
        await channel.SendAsync(ExecMessage.Output, "ab"u8.ToArray(), Cancel);
        await channel.SendAsync(ExecMessage.Error, "c"u8.ToArray(), Cancel);
        await channel.SendAsync(ExecMessage.Exit, new byte[1], Cancel);

        var exit = new RemoteCommand(client, _screen.Context) { Write = Write }.RunAsync([], hasTerminal: false, Cancel);
        await _screen.Time.PassUntilAsync(exit, TimeSpan.FromMilliseconds(10));
        return (await exit, string.Join(' ', writes.Skip(1)));

        (int, int) Write(int descriptor, ReadOnlySpan<byte> bytes)
        {
            writes.Add($"{descriptor}{(char)bytes[0]}");
            return writes.Count == 1 ? (0, firstError) : (1, 0);
        }
    }

    private async Task<ExecChannel> AcceptAsync() =>
        new(new NetworkStream(await _fleetd.AcceptSocketAsync(Cancel).AsTask().Soon(), ownsSocket: true));

    private Task<int> TypeAsync(string line) => _api.TypeAsync(line, _screen.Context, Cancel);
}
