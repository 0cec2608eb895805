using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Text.Json;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Agent.Inspection;
using Coreutil.Fleet.Inspection;
using Coreutil.Units;

namespace Coreutil.Tests.Fleet.Inspection;

// The streams and the end of a command of fleetctl exec. A shell takes the place of unit-enter.
public sealed class RunningCommandTests : IAsyncDisposable
{
    private const string Enter = """
        length=$(dd bs=1 count=4 2>/dev/null | od -An -tu4)
        terminal=$(dd bs=1 count=$((length)) 2>/dev/null | grep -o '/dev/pts/[0-9]*')
        [ -z "$terminal" ] || exec <$terminal >$terminal
        """;

    private readonly SteppedTime _time = new();
    private readonly TcpClient _connection = new();
    private readonly ExecChannel _client;
    private readonly ExecChannel _server;

    public RunningCommandTests()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        _connection.Connect((IPEndPoint)listener.LocalEndpoint);
        _client = new(_connection.GetStream());
        _server = new(new NetworkStream(listener.AcceptSocket(), ownsSocket: true));
    }

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public async ValueTask DisposeAsync()
    {
        await _client.DisposeAsync();
        await _server.DisposeAsync();
        _connection.Dispose();
    }

    [Fact]
    public async Task A_command_has_its_three_streams_and_its_exit_code()
    {
        var running = RunAsync("read line; echo $line >&2; wc -c; exit 3");

        await TypeAsync("first\n");
        Assert.Equal("first\n", await ReadLineAsync(ExecMessage.Error));
        await TypeAsync("12", "345", "");

        Assert.Equal(("5\n", 3), (await ReadLineAsync(ExecMessage.Output), await running));
    }

    [Fact]
    public async Task A_command_that_closes_its_input_still_runs_to_its_end()
    {
        var running = RunAsync("head -c 1 >/dev/null; exec <&-; echo done");

        await TypeAsync(new string('a', 70_000));

        Assert.Equal(("done\n", 0), (await ReadLineAsync(ExecMessage.Output), await running));
    }

    [Fact]
    public async Task A_terminal_gets_its_new_size_and_the_end_of_an_unfinished_line()
    {
        var running = RunAsync("cat >/dev/null; stty size", new(24, 80));
        byte[] size = JsonSerializer.SerializeToUtf8Bytes(new WindowSize(50, 100), InspectionJson.Default.WindowSize);

        await _client.SendAsync(ExecMessage.Resize, size, Cancel);
        await TypeAsync("unfinished", "");

        Assert.Matches("50 100", await ReadLineAsync(ExecMessage.Output));
        Assert.Equal(0, await running);
    }

    [Fact]
    public async Task A_client_that_leaves_ends_even_the_children_that_ignore_the_hangup()
    {
        var running = RunAsync("trap '' HUP; sleep 120 & trap - HUP; echo $!; wait");
        string child = await ReadLineAsync(ExecMessage.Output);

        await _client.DisposeAsync();

        await AssertFailsAsync(running);
        await ChildProcess.EndsAsync(child);
    }

    [Fact]
    public async Task A_command_ends_with_its_unit() =>
        Assert.Matches("the unit has ended", await AssertFailsAsync(RunAsync("cat", main: int.MaxValue)));

    [Fact]
    public async Task An_oversized_message_is_refused_before_it_is_read()
    {
        await _connection.Client.SendAsync(new byte[] { 0, 0, 0x10, 0, 1 }, Cancel);

        Assert.Matches("more than", await AssertFailsAsync(_server.ReceiveAsync(Cancel)));
    }

    private Task<int> RunAsync(string script, WindowSize? size = null, int? main = null)
    {
        var request = new EnterRequest([], new Dictionary<string, string>(), main);
        return RunningCommand.RunThroughAsync(["setsid", "sh", "-c", $"{Enter}\n{script}"], request, size, _server, _time, Cancel).Soon();
    }

    private async Task<string> AssertFailsAsync(Task work) =>
        (await Assert.ThrowsAnyAsync<IOException>(() => _time.PassUntilAsync(work, TimeSpan.FromSeconds(3)))).Message;

    /// <summary>An empty piece ends the input.</summary>
    private async Task TypeAsync(params string[] pieces)
    {
        foreach (string piece in pieces)
        {
            await _client.SendAsync(ExecMessage.Input, Encoding.ASCII.GetBytes(piece), Cancel);
        }
    }

    private async Task<string> ReadLineAsync(ExecMessage stream)
    {
        string text = "";
        while (!text.EndsWith('\n'))
        {
            var (kind, content) = await _client.ReceiveAsync(Cancel).Soon();
            text += kind == stream ? Encoding.ASCII.GetString(content) : "";
        }

        return text;
    }
}
