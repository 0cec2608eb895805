using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Coreutil.Fleet;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Api.Client;
using Coreutil.Fleet.Api.Server;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Settings;
using Coreutil.Tests.Etcd.Client;
using Coreutil.Tests.Etcd.Server.Http;
using Coreutil.Tests.Fleet.Registry;
using Coreutil.Tests.Shared;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Fleet;

// A complete machine of the fleet: its start, its restarts and its departure.
public sealed class FleetServerTests : IAsyncLifetime
{
    private const string Unit = "a.service";
    private readonly FakeMachine _machine = new();
    private readonly string _directory = Directory.CreateTempSubdirectory("fleet").FullName;
    private LoopbackServer? _store;

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private FleetConfig Config => new()
    {
        EtcdServers = [_store!.Url],
        EtcdRequestTimeout = TimeSpan.FromSeconds(10),
        MachineId = FakeMachine.Id,
        PublicIp = "127.0.0.1",
        StateDirectory = _directory,
        Listen = [new($"unix://{_directory}/fleet.sock")],
        DockerEndpoint = new($"unix://{_directory}/docker.sock"),
    };

    private string? Object => _machine.Keys[_machine.Layout.MachineObject(FakeMachine.Id)];

    private string? LeavesWith =>
        RegistryJson.ReadMachine(FakeMachine.Id, Object ?? "")?.LeavesWith is { } units ? string.Join(' ', units) : null;

    public async ValueTask InitializeAsync()
    {
        _store = await FakeKeysServer.StartAsync(_machine.Keys);
        await _machine.Registry.CreateJobAsync(Unit, FakeMachine.Unit, TargetState.Launched, Cancel);
    }

    public async ValueTask DisposeAsync()
    {
        await _store!.DisposeAsync();
        await _machine.DisposeAsync();
        Directory.Delete(_directory, recursive: true);
    }

    // nginx sends HTTP/1.0 by default. Kestrel alone would answer both requests with 400.
    [Theory]
    [InlineData("POST /none HTTP/1.0\r\n\r\n")]
    [InlineData("GET /none HTTP/1.1\r\nHost: ::1\r\n\r\n")]
    public async Task The_API_accepts_the_requests_that_Go_accepts_and_probes_quiet_connections(string request)
    {
        var url = new Uri($"http://127.0.0.1:{FreePorts.Next()}?readonly=true");
        await using var api = await FleetApiServer.StartAsync(Config with { Listen = [url] }, AnswerAsync, NullLogger.Instance, Cancel);
        using var client = await RawClient.ConnectAsync(url);

        await client.SendAsync(request);

        Assert.Equal("HTTP/1.1 200 OK", await client.ReadLineAsync());

        static Task AnswerAsync(HttpContext http)
        {
            var socket = http.Features.Get<IConnectionSocketFeature>()!.Socket;
            http.Response.StatusCode = socket.GetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive) is 1 ? 200 : 500;
            return Task.CompletedTask;
        }
    }

    [Fact]
    public async Task A_machine_that_leaves_permanently_removes_its_units_and_its_registration()
    {
        var server = Start(Config);
        await UntilPublishedAsync();
        await server.StopAsync(LeaveMode.Purge);

        Assert.Equal("Unload a.service", _machine.Manager.Calls.SkipLast(1).Last());
        Assert.Equal((null, null), (Object, _machine.Keys[_machine.Layout.Lease]));
        Assert.Equal((null, "true"), (_machine.Keys[_machine.Layout.State(Unit, FakeMachine.Id)], _machine.Keys[_machine.Layout.MachineGone(FakeMachine.Id)]));
    }

    [Fact]
    public async Task Units_and_registration_of_a_machine_survive_a_replacement_of_fleetd()
    {
        for (int process = 0; process < 3; process++)
        {
            await using var server = Start(Config);
            await server.WaitUntilServingAsync(TimeSpan.FromSeconds(30), Cancel);
            await UntilPublishedAsync();
            await Eventually.IsTrueAsync(() => server.DumpState().Contains($"\"{Unit}\": \"launched\"", StringComparison.Ordinal), server.DumpState);
            Assert.Contains("\"Registered\": true", server.DumpState(), StringComparison.Ordinal);
        }

        Assert.NotNull(Object);
        Assert.Null(_machine.Keys[_machine.Layout.Lease]);
        Assert.Equal(["Load a.service", "Reload", "Start a.service"], _machine.Manager.Calls);
    }

    [Fact]
    public async Task A_request_waits_for_a_watch_that_has_just_lost_its_connection()
    {
        await using var server = Start(Config with { AgentTtl = TimeSpan.FromHours(1) });
        await UntilPublishedAsync();

        // Only the watch must fail, so a heartbeat waits for the end of the outage.
        var back = new TaskCompletionSource();
        _machine.Keys.Writing = (_, cancel) => back.Task.WaitAsync(cancel);
        _machine.Keys.GoAway();
        await Eventually.IsTrueAsync(
            () => server.DumpState().Contains("\"EtcdAnswers\": false", StringComparison.Ordinal), server.DumpState);
        var http = new DefaultHttpContext { Request = { Method = "GET", Path = "/fleet/v1/units" } };

        var answering = server.AnswerAsync(http);
        _machine.Keys.ComeBack();
        back.SetResult();
        await answering.Soon();

        Assert.Equal(StatusCodes.Status200OK, http.Response.StatusCode);
    }

    // The machine was away for so long that the engine removed its states.
    [Fact]
    public async Task After_every_loss_of_the_store_the_states_are_published_again()
    {
        await using var server = FleetServer.Start(Config, _machine.Manager, _machine.Log, _machine.Time);
        await UntilPublishedAsync(isStepped: true);
        for (int outage = 1; outage <= 2; outage++)
        {
            _machine.Keys.GoAway();
            await StepUntilAsync(() => Object is null && _machine.Log.Count("Monitor timed out before successful heartbeat") == outage);
            _machine.Keys.Expire(_machine.Layout.State(Unit, FakeMachine.Id));
            _machine.Keys.ComeBack();
            await StepUntilAsync(() => _machine.Keys[_machine.Layout.State(Unit, FakeMachine.Id)] is not null);
        }

        Assert.Single(_machine.Manager.Calls, "Start a.service");
    }

    [Fact]
    public async Task A_machine_can_leave_without_the_store()
    {
        var server = Start(Config);
        await UntilPublishedAsync();
        _machine.Keys.GoAway();
        await server.StopAsync(LeaveMode.Purge);

        Assert.False(_machine.Manager.IsActive(Unit));
        Assert.Equal(1, _machine.Log.Count("Left without telling the cluster everything"));
    }

    [Fact]
    public async Task A_machine_leaves_after_its_last_unit_is_removed()
    {
        var server = FleetServer.Start(Config, _machine.Manager, _machine.Log, _machine.Time);
        await UntilPublishedAsync(isStepped: true);
        _machine.Manager.Failures["Unload a.service"] = "busy";
        var leaving = server.StopAsync(LeaveMode.Purge);
        for (int attempt = 0; attempt < 3; attempt++)
        {
            await Eventually.IsTrueAsync(() => _machine.Log.Count("Failed task for Unload Unit(a.service): busy") == 1, "the unit is not taken away");
            await _machine.Time.PassAsync(TimeSpan.FromSeconds(1));
        }

        await _machine.Time.UntilAwaitedAsync(TimeSpan.FromSeconds(1));
        Assert.NotNull(Object);
        _machine.Manager.Failures.Clear();
        await _machine.Time.PassAsync(TimeSpan.FromSeconds(1));
        await leaving.Soon();
        Assert.Equal((false, null, null), (_machine.Manager.IsActive(Unit), Object, _machine.Keys[_machine.Layout.State(Unit, FakeMachine.Id)]));
    }

    // fleetd is stopped for an upgrade or a change of its configuration. Without a running fleetd the units are not fenced.
    [Theory]
    [InlineData(false, "600")]
    [InlineData(true, "3153600000")]
    public async Task While_fleetd_is_stopped_the_units_stay_assigned_to_their_machine(bool hasFence, string hold)
    {
        var config = Config with { LeaveRunning = true, Fence = hasFence };
        for (int time = 1; time <= 2; time++)
        {
            var daemon = await FleetDaemon.StartAsync(config, _machine.Manager, _ => Task.CompletedTask, _machine.Log, TimeProvider.System, Cancel);
            await UntilPublishedAsync();
            await Eventually.IsTrueAsync(() => Hold == (hasFence ? "15" : null), "the value of the last fleetd stays");
            await daemon.DisposeAsync();
            Assert.Equal((hold, true), (Hold, _machine.Manager.IsActive(Unit)));
        }

        Assert.Equal(["Load a.service", "Reload", "Start a.service"], _machine.Manager.Calls);
    }

    [Theory]
    [InlineData(LeaveMode.Keep, false)]
    [InlineData(LeaveMode.Keep, true)]
    [InlineData(LeaveMode.HandOver, false)]
    public async Task An_ending_fleetd_names_its_units_until_the_next_one_registers(LeaveMode mode, bool hasFence)
    {
        var server = Start(Config with { Fence = hasFence });
        await UntilPublishedAsync();
        await server.StopAsync(mode);
        Assert.Equal(mode == LeaveMode.Keep ? Unit : null, LeavesWith);

        await using var next = Start(Config);
        await Eventually.IsTrueAsync(() => Object is not null && LeavesWith is null, "the machine is still leaving");
    }

    [Fact]
    public async Task A_machine_says_that_it_leaves_while_its_units_still_stop()
    {
        var server = Start(Config);
        await UntilPublishedAsync();
        var down = new TaskCompletionSource();
        _machine.Manager.Pauses["Unload a.service"] = down.Task;

        var leaving = server.StopAsync(LeaveMode.Purge);

        await Eventually.IsTrueAsync(() => LeavesWith == Unit, "the machine does not say it");
        down.SetResult();
        await leaving.Soon();
        Assert.Null(Object);
    }

    [Fact]
    public async Task A_host_that_shuts_down_releases_its_units_at_once()
    {
        var daemon = await FleetDaemon.StartAsync(Config with { LeaveRunning = true }, _machine.Manager, _ => Task.CompletedTask, _machine.Log, TimeProvider.System, Cancel);
        await UntilPublishedAsync();
        _machine.Manager.IsHostStopping = true;
        await daemon.DisposeAsync();

        Assert.Equal((null, "true"), (Object, _machine.Keys[_machine.Layout.MachineGone(FakeMachine.Id)]));
    }

    // A renewal replaces the certificate before its key. If the reload happens between the two, the files that the running server uses can no longer be read.
    [Fact]
    public async Task A_reload_with_unusable_files_changes_nothing()
    {
        var (certificate, key) = (Path.Combine(_directory, "cert.pem"), Path.Combine(_directory, "key.pem"));
        WritePair(certificate, key);
        var config = Config with { EtcdCertFile = certificate, EtcdKeyFile = key, LeaveRunning = true };
        var daemon = await FleetDaemon.StartAsync(config, _machine.Manager, _ => Task.CompletedTask, _machine.Log, TimeProvider.System, Cancel);
        using var client = new FleetApiClient(Config.Listen[0]);
        await UntilPublishedAsync();
        for (int reload = 1; reload <= 2; reload++)
        {
            WritePair(certificate, Path.Combine(_directory, "other.pem"));
            await daemon.ReloadAsync(config, Cancel);
            Assert.Equal(reload, _machine.Log.Count("Configuration not reloaded, the one before stays in use: cannot use the certificate"));
            Assert.Single(await client.ListMachinesAsync(Cancel));
            WritePair(certificate, key);
            await daemon.ReloadAsync(config, Cancel);
            Assert.Single(await client.ListMachinesAsync(Cancel));
        }

        await daemon.DisposeAsync();
    }

    [Fact]
    public async Task Settings_that_need_a_restart_are_kept_at_a_reload()
    {
        var config = Config with { LeaveRunning = true, IgnoredOptions = ["enable_grpc"] };
        await using var daemon = await FleetDaemon.StartAsync(config, _machine.Manager, _ => Task.CompletedTask, _machine.Log, TimeProvider.System, Cancel);
        await UntilPublishedAsync();
        string elsewhere = Path.Combine(_directory, "elsewhere");
        for (int reload = 1; reload <= 2; reload++)
        {
            await daemon.ReloadAsync(config with { StateDirectory = elsewhere, UnitsDirectory = elsewhere, UnitManager = UnitManagerKind.Systemd, SystemdUser = true }, Cancel);
            Assert.All(["state_dir", "units_directory", "unit_manager", "systemd_user"], option => Assert.Equal(reload, _machine.Log.Count($"{option} is ")));
            Assert.Equal(1 + reload, _machine.Log.Count("option enable_grpc is no longer supported"));
        }

        await daemon.ReloadAsync(config, Cancel);
        Assert.Equal(2, _machine.Log.Count($"state_dir is {elsewhere} in the configuration and {_directory} in this process"));
        Assert.Equal(2, _machine.Log.Count("state_dir is "));
        Assert.False(Directory.Exists(elsewhere));
        Assert.Equal(["Load a.service", "Reload", "Start a.service"], _machine.Manager.Calls);
    }

    [Fact]
    public async Task A_daemon_that_failed_to_start_leaves_nothing_behind()
    {
        var config = Config with { LeaveRunning = true };
        bool isPrepared = false;
        for (int attempt = 0; attempt < 2; attempt++)
        {
            await Assert.ThrowsAsync<FleetStartException>(() => StartAsync(config with { Listen = [Config.Listen[0], new("https://127.0.0.1:0")] }));
            Assert.False(isPrepared);
        }

        await using var daemon = await StartAsync(config);
        Assert.True(isPrepared);

        Task<FleetDaemon> StartAsync(FleetConfig used) => FleetDaemon.StartAsync(
            used,
            _machine.Manager,
            _ =>
            {
                isPrepared = true;
                return Task.CompletedTask;
            },
            _machine.Log,
            TimeProvider.System,
            Cancel);
    }

    // The daemon had already opened its sockets at the new address.
    [Fact]
    public async Task An_unusable_configuration_moves_no_socket()
    {
        await using var daemon = await FleetDaemon.StartAsync(Config with { LeaveRunning = true }, _machine.Manager, _ => Task.CompletedTask, _machine.Log, TimeProvider.System, Cancel);
        using var client = new FleetApiClient(Config.Listen[0]);
        await UntilPublishedAsync();
        for (int refusal = 1; refusal <= 2; refusal++)
        {
            await daemon.ReloadAsync(Config with { Listen = [new($"unix://{_directory}/moved.sock")], EtcdCaFile = "/none/at/all", LeaveRunning = true }, Cancel);
            Assert.Equal(refusal, _machine.Log.Count("Configuration not reloaded"));
            Assert.Single(await client.ListMachinesAsync(Cancel));
        }
    }

    [Fact]
    public async Task A_daemon_answers_after_every_reload_and_keeps_its_settings_if_the_new_ones_are_unusable()
    {
        await using var daemon = await FleetDaemon.StartAsync(Config with { LeaveRunning = true }, _machine.Manager, _ => Task.CompletedTask, _machine.Log, TimeProvider.System, Cancel);
        using var client = new FleetApiClient(Config.Listen[0]);
        using var moved = new FleetApiClient(new($"unix://{_directory}/moved.sock"));
        await UntilPublishedAsync();
        await Assert.ThrowsAsync<FleetStartException>(() => FleetDaemon.StartAsync(Config, _machine.Manager, _ => Task.CompletedTask, _machine.Log, TimeProvider.System, Cancel));

        var failure = daemon.WaitForFailureAsync(Cancel);
        await daemon.ReloadAsync(Config with { Metadata = Config.Metadata.Add("disk", "ssd"), LeaveRunning = true }, Cancel);
        Assert.Equal("ssd", Assert.Single(await client.ListMachinesAsync(Cancel)).Metadata["disk"]);

        await daemon.ReloadAsync(Config with { Listen = [new($"unix://{_directory}/moved.sock")], LeaveRunning = true }, Cancel);
        Assert.Single(await moved.ListMachinesAsync(Cancel));
        await Assert.ThrowsAsync<FleetApiException>(() => client.ListMachinesAsync(Cancel));

        for (int refusal = 1; refusal <= 2; refusal++)
        {
            await daemon.ReloadAsync(Config with { Listen = [new("https://127.0.0.1:0")], LeaveRunning = true }, Cancel);
            Assert.Single(await moved.ListMachinesAsync(Cancel));
            Assert.Equal(refusal, _machine.Log.Count("Configuration not reloaded"));
        }

        Assert.False(failure.IsCompleted, "a reload counts as a failure");

        Assert.Equal(["Load a.service", "Reload", "Start a.service"], _machine.Manager.Calls);
    }

    private string? Hold => _machine.Keys[_machine.Layout.MachineHold(FakeMachine.Id)];

    private static void WritePair(string certificate, string key)
    {
        using var pair = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using var made = new CertificateRequest("CN=fleetd", pair, HashAlgorithmName.SHA256).CreateSelfSigned(DateTimeOffset.UnixEpoch, DateTimeOffset.UnixEpoch.AddYears(100));
        File.WriteAllText(certificate, made.ExportCertificatePem());
        File.WriteAllText(key, pair.ExportPkcs8PrivateKeyPem());
    }

    private FleetServer Start(FleetConfig config) => FleetServer.Start(config, _machine.Manager, _machine.Log, TimeProvider.System);

    private Task StepUntilAsync(Func<bool> isReached) => Eventually.IsTrueAsync(
        () =>
        {
            _machine.Time.Advance(TimeSpan.FromMilliseconds(250));
            return isReached();
        },
        () => $"it does not come to that; log:\n{string.Join('\n', _machine.Log.Lines)}");

    /// <param name="isStepped">True if the server uses the stepped clock. An engine that finds the store unreachable then retries after a pause.</param>
    private Task UntilPublishedAsync(bool isStepped = false) => Eventually.IsTrueAsync(
        () =>
        {
            _machine.Time.Advance(isStepped && _machine.Log.Count("Engine leadership acquired") == 0 ? TimeSpan.FromMilliseconds(20) : TimeSpan.Zero);
            return _machine.Keys[_machine.Layout.State(Unit, FakeMachine.Id)]?.Contains("running", StringComparison.Ordinal) == true
                && _machine.Keys[_machine.Layout.Heartbeat(Unit)] is not null;
        },
        () => $"the unit's state is not published; log:\n{string.Join('\n', _machine.Log.Lines)}");
}
