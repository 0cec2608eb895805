using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Api.Client;
using Coreutil.Fleetctl;
using Coreutil.Fleetctl.Ssh;

namespace Coreutil.Tests.Applets.Fleetctl;

// fleetctl(1), --tunnel. The name of each host says how it treats a read. Each one hangs up after a change.
public sealed class TunnelTests : IDisposable
{
    private readonly ConcurrentQueue<string> _requests = new();
    private readonly StringWriter _output = new();
    private readonly SteppedTime _time = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private AppletContext Context => new()
    {
        Out = _output,
        Error = _output,
        In = TextReader.Null,
        InvokedAs = "fleetctl",
        ExecutablePath = "/nowhere/coreutil",
        Environment = [],
        Time = _time,
    };

    public void Dispose() => _output.Dispose();

    [Theory]
    [InlineData("good,other", "good")]
    [InlineData("down,silent,alone,good,other", "good")]
    [InlineData("down,alone,silent", "alone")]
    public async Task A_change_goes_once_to_the_first_host_that_answers(string hosts, string chosen)
    {
        using var ssh = ClientFor(hosts);
        using var api = (FleetApiClient)await ConnectAsync(ssh);

        var failure = await Assert.ThrowsAsync<FleetApiException>(() => api.RestartOnAsync("a.service", "m1", Cancel));

        Assert.Equal([$"POST {chosen}"], _requests.Where(request => !request.StartsWith("GET", StringComparison.Ordinal)));
        Assert.Contains("the result is unknown", failure.Advice, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Without_any_answer_each_host_gets_its_reason()
    {
        using var ssh = ClientFor("down,silent");

        await Assert.ThrowsAsync<SshException>(() => ConnectAsync(ssh));

        Assert.Matches("skipping down: .*\n.*skipping silent: it has not answered in time", _output.ToString());
    }

    [Theory]
    [InlineData("--tunnel=, list-units", 1, "names no host")]
    [InlineData("forward", 2, "Give a service")]
    [InlineData("forward db 65536", 2, "Give a service")]
    [InlineData("for --help", 0, "forget-machine - ")]
    [InlineData("f --help", 0, "fd-forward - ")]
    [InlineData("forw --help", 0, "\tforward - ")]
    public async Task The_words_are_read_before_any_connection(string line, int exitCode, string message)
    {
        Assert.Equal(exitCode, await FleetctlApplet.Declaration.InvokeAsync(Context, line.Split(' '), Cancel));
        Assert.Contains(message, _output.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_host_at_which_ssh_fails_is_skipped()
    {
        using var ssh = ClientFor("closed,good");

        await new TunnelChoice(ssh, Context, requestSeconds: 3).ConnectAsync(LogInAsync, Cancel);

        Assert.Equal("good", ssh.Settings.Tunnel);

        Task<IFleetApi> LogInAsync() =>
            ssh.Settings.Tunnel == "good" ? Task.FromResult<IFleetApi>(new FakeFleetApi()) : throw new SshException("refused");
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_silent_connection_is_given_up_only_if_another_host_can_take_over(bool hasAlternative)
    {
        var settings = new SshSettings { Tunnel = "first", HasAlternative = hasAlternative };

        Assert.Equal(hasAlternative, settings.SocketThroughTunnel("/fleet.sock").Contains("ServerAliveInterval=5"));
    }

    private SshClient ClientFor(string hosts) => new([.. hosts.Split(',').Select(host => new SshSettings { Tunnel = host })], Context);

    private Task<IFleetApi> ConnectAsync(SshClient ssh) => new TunnelChoice(ssh, Context, requestSeconds: 3).ConnectAsync(
        () => Task.FromResult<IFleetApi>(new FleetApiClient(new("unix:///none"), new() { Open = _ => Open(ssh.Settings.Bastion.Host) })),
        Cancel);

    private NetworkStream Open(string host)
    {
        if (host == "closed")
        {
            throw new FleetApiException("refused", new SshException("refused"));
        }

        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var client = new Socket(SocketType.Stream, ProtocolType.Tcp);
        client.Connect(listener.LocalEndpoint);
        _ = ServeAsync(host, new(listener.AcceptSocket(), ownsSocket: true));
        return new(client, ownsSocket: true);
    }

    private async Task ServeAsync(string host, NetworkStream connection)
    {
        using var reader = new StreamReader(connection);
        while (await reader.ReadLineAsync(Cancel) is { } line)
        {
            string method = line.Split(' ')[0];
            _requests.Enqueue($"{method} {host}");
            while (await reader.ReadLineAsync(Cancel) is { Length: > 0 })
            {
                // The headers do not matter.
            }

            if (method != "GET" || host == "down")
            {
                return;
            }

            if (host == "silent")
            {
                _time.Advance(TimeSpan.FromSeconds(13));
                continue;
            }

            var (status, body) = host == "alone" ? (503, """{"error":{}}""") : (200, "{}");
            string answer = $"HTTP/1.1 {status} X\r\nContent-Length: {body.Length}\r\n\r\n{body}";
            await connection.WriteAsync(Encoding.ASCII.GetBytes(answer), Cancel);
        }
    }
}
