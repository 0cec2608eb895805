using System.Net.Sockets;
using Coreutil.Supervisor.Machine;
using Coreutil.Supervisor.Processes;
using Coreutil.Supervisor.Units;

namespace Coreutil.Tests.Supervisor;

/// <summary>The supervisor is killed, and its guard starts another one. The guard inherits the processes and keeps copies of the sockets.</summary>
public sealed class GuardedSupervisorTests : IAsyncLifetime
{
    private readonly SupervisedHost _host = new(isGuarded: true);
    private readonly List<Socket> _clients = [];

    public async ValueTask InitializeAsync() => await _host.BootAsync();

    public ValueTask DisposeAsync()
    {
        _clients.ForEach(client => client.Dispose());
        return _host.DisposeAsync();
    }

    [Fact]
    public async Task The_guard_reports_the_exit_status_of_a_process_that_ended_without_a_supervisor()
    {
        _host.Write("a.service", "[Service]\nExecStart=/a\n");
        foreach (int status in (int[])[3, 4])
        {
            await _host.DoAsync("start", "a.service");
            await _host.ReplaceSupervisorAsync(isAsked: false, () => EndUnseen("/a", status));

            Assert.Equal("failed/failed", await _host.StatesAsync("a.service"));
            Assert.Equal($"{status}", await _host.ShowAsync("a.service", "ExecMainStatus"));
        }
    }

    // The kernel reuses the numbers of processes.
    [Fact]
    public async Task The_number_of_a_process_that_the_guard_has_reaped_may_belong_to_another_service()
    {
        _host.Write("a.service", "[Service]\nExecStart=/a\n");
        _host.Write("b.service", "[Service]\nExecStart=/b\n");
        await _host.DoAsync("start", "a.service");
        int number = _host.Children.Find("/a").Pid;
        await _host.ReplaceSupervisorAsync(isAsked: false, () => EndUnseen("/a", 0));
        await _host.DoAsync("start", "b.service");
        _host.Children.Fork("/b", "/child", number);
        await _host.DoAsync("stop", "b.service");
        await _host.DieAsync("/b", Signals.Terminate);

        await _host.DieAsync("/child", Signals.Terminate);

        Assert.Equal("inactive/dead inactive/dead", await _host.StatesAsync("a.service", "b.service"));
    }

    // The guard needs a moment to reap a process and to report its end.
    [Fact]
    public async Task The_supervisor_waits_for_the_report_of_the_guard()
    {
        _host.Write("a.service", "[Service]\nExecStart=/a\n");
        await _host.DoAsync("start", "a.service");
        var process = await LoseAsync();
        await LookAfterAsync(0.9);
        Assert.Equal("active/running", await _host.StatesAsync("a.service"));

        _host.Guard!.Tell(process, new(ProcessExitKind.Exited, 5), "");

        await _host.UntilAsync("a.service", "failed/failed");
        Assert.Equal("5", await _host.ShowAsync("a.service", "ExecMainStatus"));
    }

    [Fact]
    public async Task The_supervisor_waits_at_most_a_second_for_a_missing_report()
    {
        _host.Write("a.service", "[Service]\nExecStart=/a\n");
        await _host.DoAsync("start", "a.service");
        await LoseAsync();
        await LookAfterAsync(0.4);
        await LookAfterAsync(0.4);
        Assert.Equal("active/running", await _host.StatesAsync("a.service"));

        await LookAfterAsync(0.4);

        Assert.NotEqual("active/running", await _host.StatesAsync("a.service"));

        // The end is logged only once.
        await LookAfterAsync(2);
        Assert.Single(await _host.JournalAsync("a.service"), line => line == "a.service: A process ended while nobody watched it; how is not known.");
    }

    // The same applies to a main process. The report may come at once or a moment later.
    [Theory]
    [InlineData(false, 0, "active/running")]
    [InlineData(true, 0, "active/running")]
    [InlineData(false, 1, "failed/failed")]
    [InlineData(true, 1, "failed/failed")]
    public async Task A_start_continues_after_a_command_that_ended_without_a_supervisor(bool isLate, int status, string state)
    {
        _host.Write("a.service", "[Service]\nExecStartPre=/pre\nExecStart=/a\n");
        await _host.DoAsync("start", "a.service");
        if (isLate)
        {
            var process = await LoseAsync("/pre");
            await LookAfterAsync(0.4);
            await LookAfterAsync(0.4);
            Assert.Equal("activating/start-pre", await _host.StatesAsync("a.service"));
            _host.Guard!.Tell(process, new(ProcessExitKind.Exited, status), "");
        }
        else
        {
            await _host.ReplaceSupervisorAsync(isAsked: false, () => EndUnseen("/pre", status));
        }

        await _host.UntilAsync("a.service", state);
    }

    [Fact]
    public async Task Clients_that_connect_without_a_supervisor_are_served_by_the_next_one()
    {
        _host.Write("a.service", "[Service]\nExecStart=/a\n");
        _host.Write("a.socket", $"[Socket]\nListenStream={_host["path"]}\n");
        await _host.DoAsync("start", "a.socket");
        for (int life = 0; life < 2; life++)
        {
            await _host.ReplaceSupervisorAsync(isAsked: false, () => Connect());

            await _host.UntilAsync("a.service", "active/running");
            Assert.Equal(["/a"], _host.Children.TakeLog());
            await _host.DoAsync("stop", "a.socket", "a.service");
            await _host.DieAsync("/a", Signals.Terminate);
            _host.Children.TakeLog();
            await Eventually.RefusesAsync(_host["path"]);
            await _host.DoAsync("start", "a.socket");
        }
    }

    // The instance for the connection waits for another job when the supervisor ends.
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task An_accepted_connection_is_served_by_the_next_supervisor(bool isAsked)
    {
        _host.Write("first.service", "[Service]\nType=oneshot\nExecStart=/first\n");
        _host.Write("a@.service", "[Unit]\nAfter=first.service\n[Service]\nExecStart=/a\n");
        _host.Write("a.socket", $"[Socket]\nListenStream={_host["path"]}\nAccept=yes\n");
        await _host.DoAsync("start", "a.socket", "first.service");
        var client = Connect();
        await Eventually.IsTrueAsync(() => _host.AskAsync(supervisor => supervisor.Units.JobOf("a@0.service") is not null).Result, "the connection is lost");

        await _host.ReplaceSupervisorAsync(isAsked);
        await _host.ExitAsync("/first");
        await _host.UntilAsync("a@0.service", "active/running");

        // A real process would have a copy of the connection. Neither the supervisor nor the guard keeps one, so the connection is closed here.
        Assert.Equal("1", _host.Children.Find("/a").Variable("LISTEN_FDS"));
        Assert.Equal(0, await client.ReceiveAsync(new byte[1], SocketFlags.None).Soon());
        Connect();
        await _host.UntilAsync("a@1.service", "active/running");
    }

    // The guard kills a supervisor that has not reported for two minutes.
    [Fact]
    public async Task A_supervisor_reports_regularly_that_it_is_alive()
    {
        for (int life = 0; life < 2; life++)
        {
            for (int i = 0; i < 3; i++)
            {
                long before = _host.Time.GetTimestamp();
                await _host.PassAsync(TimeSpan.FromSeconds(2));
                await Eventually.IsTrueAsync(() => _host.Guard!.LastAlive > before, "no report arrives");
            }

            await _host.ReplaceSupervisorAsync(isAsked: false);
        }
    }

    [Fact]
    public async Task The_sockets_of_a_missing_unit_are_closed()
    {
        _host.Write("a.service", "[Service]\nExecStart=/a\n");
        _host.Write("a.socket", $"[Socket]\nListenStream={_host["path"]}\n");
        await _host.DoAsync("start", "a.socket");

        await _host.ReplaceSupervisorAsync(isAsked: false, () => File.Delete(_host["units/a.socket"]));

        await Eventually.IsTrueAsync(
            () =>
            {
                try
                {
                    Connect();
                    return false;
                }
                catch (SocketException)
                {
                    return true;
                }
            },
            "a socket is still open");
    }

    private void EndUnseen(string command, int status)
    {
        var process = new ProcessIdentity(_host.Children.Find(command).Pid, 0);
        _host.Children.Orphan();
        _host.Children.Exit(command, status);
        _host.Guard!.Tell(process, new(ProcessExitKind.Exited, status), "");
    }

    /// <summary>Lets the process end while no supervisor runs. The guard has not noticed it yet.</summary>
    private async Task<ProcessIdentity> LoseAsync(string command = "/a")
    {
        var process = new ProcessIdentity(_host.Children.Find(command).Pid, 0);
        await _host.ReplaceSupervisorAsync(isAsked: false, () =>
        {
            _host.Children.Orphan();
            _host.Children.Exit(command);
        });
        return process;
    }

    /// <summary>The supervisor checks its processes whenever the guard reports any end.</summary>
    private async Task LookAfterAsync(double seconds)
    {
        await _host.PassAsync(TimeSpan.FromSeconds(seconds));
        await _host.AskAsync(supervisor =>
        {
            Assert.IsType<ServiceUnit>(supervisor.Units.Find("a.service")).CheckAdopted();
            return true;
        });
    }

    private Socket Connect()
    {
        var client = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        _clients.Add(client);
        client.Connect(new UnixDomainSocketEndPoint(_host["path"]));
        return client;
    }
}
