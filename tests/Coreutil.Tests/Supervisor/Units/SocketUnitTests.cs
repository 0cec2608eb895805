using System.Net.Sockets;
using Coreutil.Confd.Resources;
using Coreutil.Supervisor.Machine;

namespace Coreutil.Tests.Supervisor.Units;

// systemd.socket(5). Neither the simulated processes nor the test accept connections, so a connection stays pending.
public sealed class SocketUnitTests : IAsyncLifetime
{
    private readonly SupervisedHost _host = new();
    private readonly List<Socket> _clients = [];

    public async ValueTask InitializeAsync() => await _host.BootAsync();

    public ValueTask DisposeAsync()
    {
        _clients.ForEach(client => client.Dispose());
        return _host.DisposeAsync();
    }

    [Fact]
    public async Task A_service_gets_the_sockets_each_time_a_client_connects()
    {
        _host.Write("a.service", "[Service]\nExecStart=/a\n");
        _host.Write("a.socket", $"[Socket]\nListenStream={_host["one"]}\nListenStream={_host["two"]}\nFileDescriptorName=mine\n");
        await _host.DoAsync("start", "a.socket");
        Assert.Equal("active/listening inactive/dead", await _host.StatesAsync("a.socket", "a.service"));

        Connect("two");
        for (int life = 0; life < 2; life++)
        {
            // The next process finds the connection that the last one did not accept.
            await _host.UntilAsync("a.service", "active/running");
            Assert.Equal("active/running", await _host.StatesAsync("a.socket"));
            var process = _host.Children.Find("/a");
            Assert.Equal(("2", "mine:mine"), (process.Variable("LISTEN_FDS"), process.Variable("LISTEN_FDNAMES")));
            await _host.ExitAsync("/a");
        }
    }

    [Fact]
    public async Task Each_connection_has_its_own_instance()
    {
        _host.Write("a@.service", "[Service]\nExecStart=/a %i\n");
        _host.Write("a.socket", $"[Socket]\nListenStream={_host["path"]}\nAccept=yes\n");
        await _host.DoAsync("start", "a.socket");

        // The first connection stays open while others come and go.
        Connect("path");
        await _host.UntilAsync("a@0.service", "active/running");
        for (int number = 1; number < 3; number++)
        {
            var client = Connect("path");
            await _host.UntilAsync($"a@{number}.service", "active/running");
            Assert.Equal(["/a", $"{number}"], _host.Children.Find("/a").Spec.Arguments);
            Assert.Equal(("1", "connection"), (_host.Children.Find("/a").Variable("LISTEN_FDS"), _host.Children.Find("/a").Variable("LISTEN_FDNAMES")));

            // A real process would have a copy of the connection. The supervisor keeps none, so the connection is closed here.
            Assert.Equal(0, await client.ReceiveAsync(new byte[1], SocketFlags.None, TestContext.Current.CancellationToken));
            await _host.ExitAsync("/a");
        }

        Assert.Equal("active/listening", await _host.StatesAsync("a.socket"));
        Assert.Contains("Accepted: 3; Connected: 0;", (await _host.DoAsync("status", "a.socket")).Text, StringComparison.Ordinal);
    }

    // systemd.socket(5), MaxConnections=.
    [Fact]
    public async Task A_connection_beyond_the_limit_is_refused()
    {
        _host.Write("a@.service", "[Service]\nExecStart=/a\n");
        _host.Write("a.socket", $"[Socket]\nListenStream={_host["path"]}\nAccept=yes\nMaxConnections=2\n");
        await _host.DoAsync("start", "a.socket");
        for (int number = 0; number < 2; number++)
        {
            Connect("path");
            await _host.UntilAsync($"a@{number}.service", "active/running");
        }

        var third = Connect("path");
        Assert.Equal(0, await third.ReceiveAsync(new byte[1], SocketFlags.None, TestContext.Current.CancellationToken));
        Assert.Contains("a.socket: Too many incoming connections (2), dropping connection.", await _host.JournalAsync("a.socket"));

        await _host.ExitAsync("/a");
        Connect("path");
        await _host.UntilAsync("a@2.service", "active/running");
    }

    // The umask of the supervisor must not change the mode.
    [Theory]
    [InlineData("ListenFIFO")]
    [InlineData("ListenStream")]
    public async Task A_path_has_the_mode_from_the_unit_file(string setting)
    {
        _host.Write("a.service", "[Service]\nExecStart=/a\n");
        _host.Write("a.socket", $"[Socket]\n{setting}={_host["path"]}\nSocketMode=0666\n");
        await _host.DoAsync("start", "a.socket");

        Assert.Equal((UnixFileMode)0x1B6, File.GetUnixFileMode(_host["path"]));
    }

    [Fact]
    public async Task A_unit_whose_second_address_is_in_use_keeps_no_socket_open()
    {
        using var other = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        other.Bind(new System.Net.IPEndPoint(System.Net.IPAddress.Loopback, 0));
        other.Listen();
        _host.Write("a.service", "[Service]\nExecStart=/a\n");
        _host.Write("a.socket", $"[Socket]\nListenStream={_host["path"]}\nListenStream={other.LocalEndPoint}\n");

        await _host.DoAsync("start", "a.socket");

        Assert.Equal("failed/failed", await _host.StatesAsync("a.socket"));
        await Eventually.RefusesAsync(_host["path"]);
    }

    // A garbage collection must not remove the file either.
    [Theory]
    [InlineData("yes")]
    [InlineData("no")]
    public async Task The_file_of_a_stopped_socket_is_removed_only_on_request(string isRemoved)
    {
        _host.Write("a.service", "[Service]\nExecStart=/a\n");
        _host.Write("a.socket", $"[Socket]\nListenStream={_host["path"]}\nRemoveOnStop={isRemoved}\n");
        for (int life = 0; life < 2; life++)
        {
            await _host.DoAsync("start", "a.socket");
            GC.Collect();
            GC.WaitForPendingFinalizers();
            Assert.True(File.Exists(_host["path"]));

            await _host.DoAsync("stop", "a.socket");
            Assert.Equal(isRemoved == "no", File.Exists(_host["path"]));
        }
    }

    [Fact]
    public async Task The_next_supervisor_continues_the_numbers_of_connections()
    {
        _host.Write("a@.service", "[Service]\nExecStart=/a\n");
        _host.Write("a.socket", $"[Socket]\nListenStream={_host["path"]}\nAccept=yes\n");
        await _host.DoAsync("start", "a.socket");
        Connect("path");
        await _host.UntilAsync("a@0.service", "active/running");

        await _host.ReplaceSupervisorAsync(isAsked: false);
        Connect("path");

        await _host.UntilAsync("a@1.service", "active/running");
        Assert.Equal("active/running", await _host.StatesAsync("a@0.service"));
    }

    // A client that connects then waits for the restart, or causes the start itself.
    [Fact]
    public async Task A_socket_listens_while_its_service_waits_for_its_restart()
    {
        _host.Write("a.service", "[Service]\nExecStart=/a\nRestart=always\nRestartSec=10\n");
        _host.Write("a.socket", $"[Socket]\nListenStream={_host["path"]}\n");
        await _host.DoAsync("start", "a.socket");
        await _host.DoAsync("start", "a.service");
        for (int life = 0; life < 2; life++)
        {
            Assert.Equal("active/running active/running", await _host.StatesAsync("a.socket", "a.service"));
            await _host.ExitAsync("/a");
            Assert.Equal("active/listening activating/auto-restart", await _host.StatesAsync("a.socket", "a.service"));
            await _host.PassAsync(TimeSpan.FromSeconds(10));
        }
    }

    [Fact]
    public async Task A_stopped_socket_accepts_no_connection_until_it_is_started_again()
    {
        _host.Write("a.service", "[Service]\nExecStart=/a\n");
        _host.Write("a.socket", $"[Socket]\nListenStream={_host["path"]}\nRemoveOnStop=yes\n");
        for (int life = 0; life < 2; life++)
        {
            await _host.DoAsync("start", "a.socket");
            Assert.Equal("active/listening", await _host.StatesAsync("a.socket"));

            await _host.DoAsync("stop", "a.socket");

            Assert.False(File.Exists(_host["path"]));
            await Eventually.RefusesAsync(_host["path"]);
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_socket_whose_service_starts_too_often_fails(bool isReset)
    {
        _host.Write("a.service", "[Unit]\nStartLimitBurst=2\nStartLimitIntervalSec=60\n[Service]\nExecStart=/a\n");
        _host.Write("a.socket", $"[Socket]\nListenStream={_host["path"]}\n");
        await _host.DoAsync("start", "a.socket");
        Connect("path");
        for (int life = 0; life < 2; life++)
        {
            await _host.UntilAsync("a.service", "active/running");
            await _host.ExitAsync("/a");
        }

        await _host.UntilAsync("a.socket", "failed/failed");
        Assert.Equal("service-start-limit-hit", await _host.ShowAsync("a.socket", "Result"));
        await Eventually.RefusesAsync(_host["path"]);

        // After the interval of its service, or after a reset, the socket works again.
        await _host.DoAsync("start", "a.socket");
        await (isReset ? _host.DoAsync("reset-failed", "a.service") : _host.PassAsync(TimeSpan.FromMinutes(1)));
        Connect("path");
        await _host.UntilAsync("a.service", "active/running");
        Assert.Equal("active/running", await _host.StatesAsync("a.socket"));
    }

    // A running service cannot receive further sockets.
    [Fact]
    public async Task The_start_of_a_socket_is_refused_while_its_service_runs()
    {
        _host.Write("a.service", "[Service]\nExecStart=/a\n");
        _host.Write("a.socket", $"[Socket]\nListenStream={_host["path"]}\n");
        await _host.DoAsync("start", "a.service");

        await _host.DoAsync("start", "a.socket");

        Assert.Equal("inactive/dead", await _host.StatesAsync("a.socket"));
        Assert.Contains("a.socket: Socket service a.service already active, refusing.", await _host.JournalAsync("a.socket"));
    }

    // The instance for a connection is never used again, so it is removed. An instance that a user started by its name is read again at a reload, like every
    // other unit.
    [Theory]
    [InlineData(true, "no")]
    [InlineData(false, "yes")]
    public async Task An_ended_instance_is_removed_while_its_socket_is_loaded(bool isLoaded, string isStale)
    {
        _host.Write("a@.service", "[Service]\nExecStart=/a\n");
        await _host.LoadAsync("a.socket", $"[Socket]\nListenStream={_host["path"]}\nAccept=yes\n");
        await _host.DoAsync("start", "a.socket");
        if (!isLoaded)
        {
            await _host.DoAsync("unload", "a.socket");
            await Eventually.RefusesAsync(_host["path"]);
        }

        await _host.DoAsync("start", "a@x.service");
        await _host.ExitAsync("/a");
        _host.Write("a@.service", "[Service]\nExecStart=/changed\n");

        Assert.Equal(isStale, await _host.ShowAsync("a@x.service", "NeedDaemonReload"));
    }

    // KillMode=process: a process that survives the main process ends later. The cgroup is needed until then.
    [Fact]
    public async Task An_instance_leaves_no_cgroup_behind()
    {
        _host.Write("a@.service", "[Service]\nExecStart=/a\nKillMode=process\nSendSIGKILL=no\n");
        _host.Write("a.socket", $"[Socket]\nListenStream={_host["path"]}\nAccept=yes\n");
        await _host.DoAsync("start", "a.socket");
        Connect("path");
        await _host.UntilAsync("a@0.service", "active/running");
        _host.Children.Fork("/a", "/left");
        await _host.ExitAsync("/a");
        Assert.Single(Directory.GetDirectories(_host["groups"]));

        await _host.ExitAsync("/left");

        Assert.Empty(Directory.GetDirectories(_host["groups"]));
    }

    // The file stays unless RemoveOnStop= is set, and is used again.
    [Fact]
    public async Task A_write_to_the_FIFO_starts_the_service()
    {
        _host.Write("a.service", "[Service]\nExecStart=/a\n");
        _host.Write("a.socket", $"[Socket]\nListenFIFO={_host["deep/er/fifo"]}\nSocketMode=0600\nDirectoryMode=0700\n");
        for (int life = 0; life < 2; life++)
        {
            await _host.DoAsync("start", "a.socket");
            Assert.Equal("active/listening inactive/dead", await _host.StatesAsync("a.socket", "a.service"));

            await using (var writer = new FileStream(_host["deep/er/fifo"], FileMode.Open, FileAccess.Write))
            {
                writer.WriteByte(1);
            }

            await _host.UntilAsync("a.service", "active/running");
            Assert.Equal("1", _host.Children.Find("/a").Variable("LISTEN_FDS"));
            await _host.DoAsync("stop", "a.socket", "a.service");
            await _host.DieAsync("/a", Signals.Terminate);
        }

        const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        Assert.Equal(
            [Private, Private | UnixFileMode.UserExecute, Private | UnixFileMode.UserExecute],
            ((string[])["deep/er/fifo", "deep/er", "deep"]).Select(path => File.GetUnixFileMode(_host[path])));
    }

    [Fact]
    public async Task A_socket_file_has_the_configured_owner()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "only root can change the owner of a file");
        _host.Write("a.service", "[Service]\nExecStart=/a\n");
        foreach (var (settings, owner) in ((string, FileOwner)[])[("SocketUser=12\nSocketGroup=13", new(12, 13)), ("SocketGroup=14", new(0, 14)), ("SocketUser=15", new(15, 15))])
        {
            _host.Write("a.socket", $"[Socket]\nListenStream={_host["path"]}\n{settings}\n");
            await _host.DoAsync("daemon-reload");
            await _host.DoAsync("start", "a.socket");

            Assert.Equal("active/listening", await _host.StatesAsync("a.socket"));
            Assert.Equal(owner, FileOwner.Of(_host["path"]));
            await _host.DoAsync("stop", "a.socket");
        }
    }

    [Theory]
    [InlineData("SocketUser=nobody-at-all")]
    [InlineData("SocketGroup=nobody-at-all")]
    public async Task A_socket_with_an_unknown_owner_fails_and_does_not_listen(string setting)
    {
        _host.Write("a.service", "[Service]\nExecStart=/a\n");
        _host.Write("a.socket", $"[Socket]\nListenStream={_host["path"]}\n{setting}\n");

        await _host.DoAsync("start", "a.socket");

        Assert.Equal(("failed/failed", "exit-code"), (await _host.StatesAsync("a.socket"), await _host.ShowAsync("a.socket", "Result")));
        await Eventually.RefusesAsync(_host["path"]);
        await _host.DoAsync("reset-failed", "a.socket");
        Assert.Equal(("inactive/dead", "success"), (await _host.StatesAsync("a.socket"), await _host.ShowAsync("a.socket", "Result")));
        _host.Write("a.socket", $"[Socket]\nListenStream={_host["path"]}\n");
        await _host.DoAsync("daemon-reload");
        await _host.DoAsync("start", "a.socket");
        Assert.Equal("active/listening", await _host.StatesAsync("a.socket"));
    }

    private Socket Connect(string path)
    {
        var client = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        _clients.Add(client);
        client.Connect(new UnixDomainSocketEndPoint(_host[path]));
        return client;
    }
}
