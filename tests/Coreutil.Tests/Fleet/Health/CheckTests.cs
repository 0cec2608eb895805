using System.Net;
using System.Net.Sockets;
using Coreutil.Core.Linux;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Health;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Tests.Etcd.Client;

namespace Coreutil.Tests.Fleet.Health;

// docs/reference/ingress.md, "Checks"
public sealed class CheckTests
{
    private const string Routed = "Check=/up\nRoute=https://shop.test";
    private static readonly Uri _machine = new("http://192.0.2.1:1/up");
    private static readonly CheckResult _timeout = new(CheckOutcome.TimedOut);
    private readonly SteppedTime _time = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(Routed, "shop.test https shop.test 127.0.0.1")]
    [InlineData("Check=/up\nRoute=http://a.test https://b.test https://c.test", "b.test https b.test 127.0.0.1")]
    [InlineData("Check=/up\nRoute=https://a.test/u http://b_b.test/up", "b_b.test http b_b.test 127.0.0.1")]
    [InlineData("Check=http://:80/up\nRoute=https://shop.test", "127.0.0.1   ")]
    [InlineData("Check=/up", "127.0.0.1   ")]
    public async Task Only_the_path_of_a_routed_unit_is_asked_with_the_headers_of_a_visitor(string settings, string expected)
    {
        string? seen = null;
        await using var program = await LoopbackServer.StartAsync(http =>
        {
            var headers = http.Request.Headers;
            seen = $"{http.Request.Host.Host} {headers["X-Forwarded-Proto"]} {headers["X-Forwarded-Host"]} {headers["X-Forwarded-For"]}";
            return Task.CompletedTask;
        });

        await AskAsync(program.Url, settings);

        Assert.Equal(expected, seen);
    }

    [Theory]
    [InlineData(200, 400, "^Passed $")]
    [InlineData(301, 500, "^Passed .*status 301, and a redirect passes")]
    [InlineData(403, 200, "^Passed .*status 403, and passes only without")]
    [InlineData(400, 302, "^Passed .*status 400, and passes only without")]
    [InlineData(404, 400, "^BadStatus status 404$")]
    [InlineData(500, 301, "^BadStatus status 500$")]
    [InlineData(300, 200, "^Passed .*a redirect passes")]
    public async Task The_answer_for_a_visitor_decides_unless_it_is_a_refusal(int forVisitor, int forMachine, string expected)
    {
        await using var program = await LoopbackServer.StartAsync(http =>
        {
            http.Response.StatusCode = http.Request.Host.Host == "shop.test" ? forVisitor : forMachine;
            return Task.CompletedTask;
        });

        var result = await AskAsync(program.Url, Routed);

        Assert.Matches(expected, $"{result.Outcome} {result.Text}");
    }

    [Theory]
    [InlineData("https://shop.test", 200, "shop.test https / Passed")]
    [InlineData("https://shop.test", 302, "shop.test https / Passed")]
    [InlineData("https://shop.test", 401, "shop.test https / Passed")]
    [InlineData("https://shop.test", 499, "shop.test https / Passed")]
    [InlineData("https://shop.test", 500, "shop.test https / BadStatus")]
    [InlineData("https://*.a.test http://b.test/a%3Fb/c", 503, "b.test http /a%3Fb/c BadStatus")]
    [InlineData("http://*.a.test", 404, "fleet-check.a.test http / Passed")]
    public async Task The_trial_of_a_route_asks_as_a_visitor_and_fails_only_on_5xx(string routes, int status, string expected)
    {
        string? seen = null;
        await using var program = await LoopbackServer.StartAsync(http =>
        {
            seen = $"{http.Request.Host} {http.Request.Headers["X-Forwarded-Proto"]} {http.Request.Path.ToUriComponent()}";
            http.Response.StatusCode = status;
            return Task.CompletedTask;
        });
        var check = new CheckHistory(TargetOf(new($"tcp://{program.Url.Authority}"), $"Route={routes}"), _time) { IsOnTrial = true };
        using var client = new CheckClient(TimeProvider.System);

        var result = await client.AskAsync(check.NextTarget, Cancel);

        Assert.Equal(expected, $"{seen} {result.Outcome}");
    }

    [Theory]
    [InlineData("")]
    [InlineData(Routed)]
    [InlineData("Route=https://shop.test\nCheck=none")]
    [InlineData("Route=https://shop.test\nCheckPrimary=/primary")]
    public void Only_a_route_without_a_word_about_checks_has_a_trial(string settings) =>
        Assert.Null(TargetOf(_machine, settings).Settings.TrialRoute);

    [Theory]
    [SlowTest]
    [InlineData("CheckTimeoutSec=1min", 2500, false)]
    [InlineData("CheckTimeoutSec=1", Timeout.Infinite, true)]
    public async Task A_check_waits_for_its_own_timeout(string setting, int milliseconds, bool timesOut)
    {
        await using var program = await LoopbackServer.StartAsync(http => Task.Delay(milliseconds, http.RequestAborted));

        var result = await AskAsync(program.Url, $"{Routed}\n{setting}");

        Assert.Equal(timesOut ? CheckOutcome.TimedOut : CheckOutcome.Passed, result.Outcome);
    }

    [Fact]
    public void The_interval_begins_with_the_first_pass()
    {
        var check = new CheckHistory(TargetOf(_machine, $"{Routed}\nCheckIntervalSec=1min"), _time);
        check.Add(new(CheckOutcome.NoAnswer), port: null);
        Assert.True(check.IsDue(TimeSpan.Zero));

        check.Add(new(CheckOutcome.Passed), port: null);
        _time.Advance(TimeSpan.FromSeconds(59));
        Assert.False(check.IsDue(TimeSpan.Zero));
        _time.Advance(TimeSpan.FromSeconds(1));
        Assert.True(check.IsDue(TimeSpan.Zero));

        check.Add(new(CheckOutcome.BadStatus), port: null);
        Assert.True(check.IsDue(TimeSpan.Zero));
    }

    [Theory]
    [InlineData("Passed TimedOut TimedOut", true)]
    [InlineData("Passed BadStatus Passed TimedOut TimedOut", true)]
    [InlineData("TimedOut TimedOut", false)]
    [InlineData("Passed BadStatus TimedOut TimedOut", false)]
    [InlineData("Passed TimedOut TimedOut NoAnswer", false)]
    public void An_instance_is_busy_if_its_check_has_only_timed_out_since_a_pass(string outcomes, bool isBusy)
    {
        var check = new CheckHistory(TargetOf(_machine, Routed), _time);

        Array.ForEach(outcomes.Split(' '), outcome => check.Add(new(Enum.Parse<CheckOutcome>(outcome)), port: null));

        Assert.NotNull(check.Verdict.Trouble);
        Assert.Equal(isBusy ? WithdrawalReason.Busy : null, check.Verdict.Withdrawal);
    }

    [Theory]
    [InlineData(Routed, true)]
    [InlineData($"{Routed}\nAnnounce=/a", false)]
    [InlineData("Check=/up", false)]
    public void Only_a_busy_instance_behind_an_ingress_gets_more_time(string settings, bool getsMore)
    {
        var check = new CheckHistory(TargetOf(_machine, settings), _time);
        check.Add(new(CheckOutcome.Passed), port: null);
        check.Add(_timeout, port: null);
        Assert.Null(check.LateTarget);

        foreach (var late in (CheckOutcome[])[CheckOutcome.Passed, CheckOutcome.TimedOut, CheckOutcome.Passed, CheckOutcome.BadStatus])
        {
            check.AddLate(new(late));
            check.Add(_timeout, port: null);
            Assert.Equal(late == CheckOutcome.Passed, check.Verdict.PassesLate);
        }

        check.AddLate(new(CheckOutcome.Passed));
        _time.Advance(TimeSpan.FromMinutes(5));
        check.Add(_timeout, port: null);
        Assert.False(check.Verdict.PassesLate);
        Assert.Equal(getsMore, check.LateTarget?.Timeout > check.Target.Timeout);
    }

    [Fact]
    public void A_new_fleetd_takes_a_slow_instance_of_its_predecessor_for_busy()
    {
        var check = new CheckHistory(TargetOf(_machine, Routed), _time) { IsInherited = true };

        check.Add(_timeout, port: null);
        Assert.Equal(TroubleCode.CheckPending, check.Verdict.Trouble?.Code);
        check.Add(_timeout, port: null);
        Assert.Equal(WithdrawalReason.Busy, check.Verdict.Withdrawal);
        check.Add(new(CheckOutcome.BadStatus), port: null);
        Assert.Null(check.Verdict.Withdrawal);
    }

    [Fact]
    public async Task An_instance_is_frozen_only_while_it_works_on_no_request()
    {
        using var program = new TcpListener(IPAddress.Loopback, 0);
        program.Start();
        using var first = await SendAsync(program);
        using var second = await SendAsync(program);
        var check = new CheckHistory(TargetOf(_machine, Routed), _time);
        check.Add(new(CheckOutcome.Passed), port: null);
        await Eventually.IsTrueAsync(() => StateOf(program).IsStalled, "the requests do not wait");
        var stalled = StateOf(program);
        using var served = await program.AcceptSocketAsync(Cancel);
        await served.ReceiveAsync(new byte[100], Cancel);
        await Eventually.IsTrueAsync(() => !StateOf(program).IsStalled, "the read request does not count");

        Assert.Equal(WithdrawalReason.Busy, After(29, stalled));
        Assert.Equal(WithdrawalReason.Frozen, After(1, stalled));
        Assert.Equal(WithdrawalReason.Busy, After(600, StateOf(program)));
        Assert.Equal(WithdrawalReason.Frozen, After(30, StateOf(program) with { IsSuspended = true }));

        WithdrawalReason? After(int seconds, PortState port)
        {
            check.Add(_timeout, port);
            _time.Advance(TimeSpan.FromSeconds(seconds));
            check.Add(_timeout, port);
            return check.Verdict.Withdrawal;
        }
    }

    [Theory]
    [InlineData("127.0.0.1", "refused (the program listens only on 127.0.0.1: let it listen on 0.0.0.0)")]
    [InlineData("0.0.0.0", "refused")]
    public void A_program_that_listens_only_on_loopback_is_told_so(string address, string expected)
    {
        using var program = new TcpListener(IPAddress.Parse(address), 0);
        program.Start();
        var check = new CheckHistory(TargetOf(_machine, Routed), _time);
        var refused = new CheckResult(CheckOutcome.NoAnswer, "refused");

        for (int attempt = 0; attempt < 4; attempt++)
        {
            check.Add(refused, check.NeedsInspection(refused) ? StateOf(program) : null);
        }

        Assert.EndsWith(expected, check.Verdict.Trouble!.Text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_port_without_a_check_passes_when_it_accepts_a_connection()
    {
        using var program = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        program.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        var url = new Uri($"tcp://{program.LocalEndPoint}");

        Assert.Equal(new(CheckOutcome.NoAnswer, "connection refused") { IsRefused = true }, await AskAsync(url, ""));
        program.Listen();
        Assert.Equal(new(CheckOutcome.Passed), await AskAsync(url, ""));
    }

    [Fact]
    public void A_program_without_requests_is_not_stalled() => Assert.False(new PortState([]).IsStalled);

    [Theory]
    [InlineData("192.0.2.1", "192.0.2.1:40000")]
    [InlineData("2001:db8::1", "[2001:db8::1]:40000")]
    public void Proxies_use_the_published_port_and_an_inspection_the_inner_one(string host, string address)
    {
        var named = new ContainerReference(ContainerEngine.Docker, "c");
        var container = new Container("c", "running", null, 0, [new("0.0.0.0", 9000, 90, "tcp"), new("0.0.0.0", 40000, 80, "tcp")]);

        var endpoint = UnitEndpoint.Of(named, new("a.service", "m1", default, "00") { Container = container }, host, 80);

        Assert.Equal(new(address, new("a.service", named, 80)), endpoint);
    }

    [Fact]
    public async Task The_pass_of_an_earlier_run_does_not_count()
    {
        await using var machine = new FakeMachine();
        var checks = new HttpChecks(_time, simulated: _ => null);
        var target = TargetOf(_machine, Routed);
        checks.Follow("a.service", target);
        machine.Run(checks.RunAsync);

        Assert.Null(checks.Follow("a.service", target).Trouble);
        Assert.Equal(TroubleCode.CheckPending, checks.Follow("a.service", target with { Restarts = 1 }).Trouble?.Code);
    }

    [Fact]
    public async Task A_program_that_reads_no_check_is_found_frozen()
    {
        using var program = new TcpListener(IPAddress.Loopback, 0);
        program.Start();
        using var visitor = await SendAsync(program);
        var url = new Uri($"http://{program.LocalEndpoint}");
        var target = TargetOf(url, Routed) with { Timeout = TimeSpan.Zero, Port = new("a.service", Container: null, url.Port) };

        await CheckUntilAsync(target, verdict => verdict.Withdrawal == WithdrawalReason.Frozen);
    }

    [Fact]
    public async Task A_program_that_answers_after_its_timeout_passes_late()
    {
        await using var program = await LoopbackServer.StartAsync(http => Task.Delay(30, http.RequestAborted));

        await CheckUntilAsync(TargetOf(program.Url, Routed) with { Timeout = TimeSpan.Zero }, verdict => verdict.PassesLate);
    }

    [Fact]
    public async Task A_check_does_not_count_if_a_backup_has_frozen_the_unit_meanwhile()
    {
        var (requests, looks) = (0, 0);
        await using var program = await LoopbackServer.StartAsync(http =>
        {
            http.Response.StatusCode = 500;
            return Task.Delay(++requests == 1 ? 0 : Timeout.Infinite, http.RequestAborted);
        });
        await using var machine = new FakeMachine();
        var checks = new HttpChecks(_time) { IsExcused = _ => Interlocked.Increment(ref looks) == 2 };
        var target = TargetOf(program.Url, Routed);
        checks.Follow("a.service", target);

        machine.Run(checks.RunAsync);
        await Eventually.IsTrueAsync(() => looks == 2, "the backup is not considered after the answer");
        await _time.PassUntilAsync(Eventually.IsTrueAsync(() => requests == 2, "no check follows"), TimeSpan.FromSeconds(1));

        Assert.Equal(TroubleCode.CheckPending, checks.Follow("a.service", target).Trouble?.Code);
    }

    [Theory]
    [InlineData("Passed BadStatus", true)]
    [InlineData("Passed BadStatus Passed BadStatus", true)]
    [InlineData("Passed BadStatus BadStatus", false)]
    public void Only_two_failures_in_a_row_take_an_instance_out_of_service(string outcomes, bool isHealthy)
    {
        var check = new CheckHistory(TargetOf(_machine, Routed), _time);

        Array.ForEach(outcomes.Split(' '), outcome => check.Add(new(Enum.Parse<CheckOutcome>(outcome), "redirect"), port: null));

        Assert.Equal((isHealthy, isHealthy ? "redirect" : null), (check.Verdict.Trouble is null, check.Verdict.Warning));
    }

    [Fact]
    public void The_first_error_of_an_inherited_instance_counts_at_once()
    {
        var check = new CheckHistory(TargetOf(_machine, Routed), _time) { IsInherited = true };

        check.Add(new(CheckOutcome.BadStatus), port: null);

        Assert.Equal(TroubleCode.CheckFailed, check.Verdict.Trouble?.Code);
    }

    [Fact]
    public void A_bare_connection_is_repeated_only_until_it_has_passed()
    {
        var check = new CheckHistory(TargetOf(new("tcp://db.invalid:1"), ""), _time);
        Assert.True(check.IsDue(TimeSpan.Zero));

        check.Add(new(CheckOutcome.Passed), port: null);
        _time.Advance(TimeSpan.FromHours(1));

        Assert.False(check.IsDue(TimeSpan.Zero));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_check_on_loopback_blames_that_address_only_in_a_container(bool isInContainer)
    {
        var port = new ProgramPort("a.service", isInContainer ? new(ContainerEngine.Docker, "c") : null, 1);
        var check = new CheckHistory(TargetOf(new("http://127.0.0.1:1"), Routed) with { Port = port }, _time);

        check.Add(new(CheckOutcome.NoAnswer), new([new(IPAddress.Loopback, TcpSocketState.Listen, 0, IsAccepted: true)]));

        Assert.Equal(isInContainer, check.Verdict.Trouble!.Text.Contains("listens only", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_check_follows_no_redirect()
    {
        await using var program = await LoopbackServer.StartAsync(http =>
        {
            http.Response.StatusCode = http.Request.Path == "/login" ? 500 : 302;
            http.Response.Headers.Location = "/login";
            return Task.CompletedTask;
        });

        Assert.Equal(new(CheckOutcome.Passed, IsRedirect: true), await AskAsync(program.Url, "Check=/"));
    }

    private static async Task CheckUntilAsync(CheckTarget target, Func<HealthVerdict, bool> isReached)
    {
        await using var machine = new FakeMachine();
        var checks = new HttpChecks(machine.Time, new(machine.Manager, machine.Containers));
        machine.Run(checks.RunAsync);
        await Eventually.IsTrueAsync(IsReachedLater, "the verdict does not come");

        bool IsReachedLater()
        {
            machine.Time.Advance(TimeSpan.FromSeconds(1));
            return isReached(checks.Follow("a.service", target, isInherited: true));
        }
    }

    private static CheckTarget TargetOf(Uri url, string settings)
    {
        var options = UnitText.Read($"[X-Fleet]\nPort=auto\nCheckTimeoutSec=1min\n{settings}\n");
        return new(url, UnitText.ReadRequirements("a.service", options).Service, Port: null, Restarts: 0);
    }

    private static PortState StateOf(TcpListener program) =>
        new(TcpTable.Read(Environment.ProcessId, ((IPEndPoint)program.LocalEndpoint).Port));

    private static async Task<Socket> SendAsync(TcpListener program)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync(program.LocalEndpoint, Cancel);
        await socket.SendAsync("GET /"u8.ToArray(), Cancel);
        return socket;
    }

    private static async Task<CheckResult> AskAsync(Uri url, string settings)
    {
        using var client = new CheckClient(TimeProvider.System);
        return await client.AskAsync(TargetOf(url, settings), Cancel);
    }
}
