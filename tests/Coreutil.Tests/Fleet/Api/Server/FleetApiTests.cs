using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Text.Json;
using Coreutil.Fleet.Admission;
using Coreutil.Fleet.Agent;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Api.Client;
using Coreutil.Fleet.Api.Server;
using Coreutil.Fleet.Fetching.Uploads;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Secrets;
using Coreutil.Fleet.Settings;
using Coreutil.Fleet.Supplies;
using Coreutil.Tests.Etcd.Client;
using Coreutil.Tests.Shared.Fleet;
using Coreutil.Units.Files;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Fleet.Api.Server;

// The API over a socket, with coreutil's own client. After every outage the next call must work.
public sealed partial class FleetApiTests : IAsyncLifetime
{
    private const string Unit = "a.service";
    private readonly FakeMachine _machine = new();
    private readonly MachineForwarder _forwarder = new(new() { Endpoints = [] });
    private readonly string _directory = Directory.CreateTempSubdirectory("api").FullName;
    private readonly FleetApiClient _client;
    private readonly FleetConfig _config;
    private readonly AgentLoop _agent;
    private FleetApiServer? _server;
    private string? _failure;
    private bool _isAvailable = true;

    public FleetApiTests()
    {
        var socket = new Uri($"unix://{_directory}/fleet.sock");
        _config = new() { Listen = [socket, new($"unix://{_directory}/read.sock?readonly=true")] };
        _client = new(socket);
        _agent = _machine.NewAgent();
    }

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        _machine.Run(_machine.Mirror.RunAsync);
        Assert.True(await _machine.Registry.WaitUntilLiveAsync(TimeSpan.FromDays(1), Cancel));
        await StartServerAsync();
    }

    public async ValueTask DisposeAsync()
    {
        _client.Dispose();
        await (_server?.DisposeAsync() ?? default);
        _forwarder.Dispose();
        await _machine.DisposeAsync();
        Directory.Delete(_directory, recursive: true);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(2)] // one full page, followed by an empty one
    [InlineData(5)]
    public async Task A_list_is_read_to_its_last_page(int count)
    {
        string[] ids = [.. Enumerable.Range(1, count).Select(number => $"{number}.service")];
        foreach (string id in ids)
        {
            await CreateAsync(id, TargetState.Inactive);
            await _machine.Registry.RegisterMachineAsync(Fleets.Machine(id), TimeSpan.FromDays(1), Cancel);
            await _machine.Registry.PublishStateAsync(new(id, "m1", new("loaded", "active", "running"), "00"), TimeSpan.FromDays(1), RegistryLayout.Native, Cancel);
        }

        await Eventually.IsTrueAsync(() => _machine.Registry.Snapshot.States.Count() == count, "the states do not arrive");
        Assert.Equal(ids, (await _client.ListUnitsAsync(Cancel)).Select(unit => unit.Name));
        Assert.Equal(ids, (await _client.ListMachinesAsync(Cancel)).Select(machine => machine.Id));
        Assert.Equal(ids, (await _client.ListStatesAsync(Cancel)).Select(state => state.Name));
    }

    [Fact]
    public async Task A_command_that_a_later_one_has_cancelled_destroys_no_unit()
    {
        using var later = new FleetApiClient(_config.Listen[0]);
        await CreateAsync(Unit, TargetState.Inactive);
        await _client.AnnounceAsync(new("shop") { Kind = CommandKind.Destroy }, Cancel);
        await later.CancelAsync(new(new("shop"), "rollback"), Cancel);

        var refused = await Assert.ThrowsAsync<FleetApiException>(() => _client.DeleteUnitAsync(Unit, Cancel));

        Assert.Contains("has cancelled this command", refused.Message, StringComparison.Ordinal);
        Assert.True(await later.DeleteUnitAsync(Unit, Cancel));
    }

    [Fact]
    public async Task A_unit_is_created_changed_and_destroyed()
    {
        Assert.Null(await _client.FindUnitAsync(Unit, Cancel));
        await _client.PutUnitAsync(Unit, "inactive", [new UnitOption("Service", "ExecStart", "/bin/false")], Cancel);
        await _client.PutUnitAsync(Unit, "loaded", null, Cancel);
        Assert.Equal((Unit, "inactive", "loaded"), await ReadAsync());
        await _client.PutUnitAsync(Unit, "launched", [new UnitOption("Service", "ExecStart", "/bin/true")], Cancel);
        Assert.Equal((Unit, "inactive", "launched"), await ReadAsync());
        Assert.Equal("[Service]\nExecStart=/bin/true\n", (await _client.FindUnitAsync(Unit, Cancel))!.File.Serialise());

        Assert.True(await _client.DeleteUnitAsync(Unit, Cancel));
        Assert.False(await _client.DeleteUnitAsync(Unit, Cancel));
        Assert.Null(await _client.FindUnitAsync(Unit, Cancel));

        async Task<(string, string?, string)> ReadAsync() => await _client.FindUnitAsync(Unit, Cancel) is { } unit ? (unit.Name, unit.CurrentState, unit.DesiredState) : default;
    }

    [Theory]
    [InlineData("x-moves", true)]
    [InlineData("x-absences", true)]
    [InlineData("x-units/b.service/why", true)]
    [InlineData("machines", false)]
    public async Task A_costly_request_waits_while_another_one_is_computed(string resource, bool isCostly)
    {
        await _machine.AssignAsync((Unit, TargetState.Loaded));
        await _machine.Registry.SetTargetStateAsync(Unit, TargetState.Launched, Cancel);
        FleetApi api = null!;
        var second = Task.CompletedTask;
        bool? hasWaited = null;
        api = NewApi("m1", _machine.Manager, findFailure: _ =>
        {
            second = GetAsync(resource);
            hasWaited = !second.IsCompleted;
            return null;
        });

        await GetAsync($"x-units/{Unit}/why");
        await second;
        Assert.Equal(isCostly, hasWaited);

        Task GetAsync(string path) => api.AnswerAsync(new DefaultHttpContext { Request = { Method = "GET", Path = $"/fleet/v1/{path}" } });
    }

    [Fact]
    public async Task A_drain_reports_an_unloaded_unit_until_it_has_stopped()
    {
        var registry = _machine.Registry;
        await _machine.AssignAsync((Unit, TargetState.Launched));
        await registry.PublishStateAsync(new(Unit, "m1", new("loaded", "active", "running"), ""), TimeSpan.FromDays(1), RegistryLayout.Native, Cancel);
        await registry.RegisterMachineAsync(Fleets.Machine("m1"), TimeSpan.FromDays(1), Cancel);
        Assert.Null(await FindStoppingAsync("m1"));

        await registry.SetTargetStateAsync(Unit, TargetState.Inactive, Cancel);
        Assert.Equal((Unit, null), (await FindStoppingAsync("m1"), await FindStoppingAsync("m2")));

        await registry.RemoveStateAsync(Unit, "m1", RegistryLayout.Native, Cancel);
        Assert.Null(await FindStoppingAsync("m1"));

        async Task<string?> FindStoppingAsync(string id) => (await _client.Operations.PlanMovesAsync([id], most: 1, 1, Cancel)).Stopping;
    }

    [Fact]
    public async Task An_unreadable_unit_can_be_destroyed()
    {
        await CreateAsync(Unit, TargetState.Inactive);
        await _machine.Keys.DeleteAsync(_machine.Layout.Unit(FakeMachine.Unit.Hash), new(), Cancel);
        await Eventually.IsTrueAsync(() => _machine.Registry.Snapshot.BrokenJobs.ContainsKey(Unit), "the job is not broken");

        await Assert.ThrowsAsync<FleetApiException>(() => _client.FindUnitAsync(Unit, Cancel));
        Assert.Contains("its unit file is not in the registry", (await _client.ExplainAsync(Unit, Cancel))!.Summary, StringComparison.Ordinal);
        Assert.True(await _client.DeleteUnitAsync(Unit, Cancel));
        Assert.Null(await _client.FindUnitAsync(Unit, Cancel));
    }

    [Fact]
    public async Task The_API_refuses_requests_while_the_store_is_lost_and_answers_afterwards()
    {
        for (int outage = 0; outage < 2; outage++)
        {
            _isAvailable = false;
            var refusal = await Assert.ThrowsAsync<FleetApiException>(() => _client.ListUnitsAsync(Cancel));
            Assert.Equal("googleapi: Error 503: fleet server unable to communicate with etcd", refusal.Message);
            _isAvailable = true;
            Assert.Empty(await _client.ListUnitsAsync(Cancel));
        }
    }

    // The answer contains the message of the store. Later writes must work.
    [Fact]
    public async Task A_failure_of_the_store_affects_only_one_request()
    {
        for (int outage = 1; outage <= 2; outage++)
        {
            _machine.Keys.WriteFailure = new Coreutil.Etcd.Client.EtcdUnavailableException(["no leader"]);
            var refusal = await Assert.ThrowsAsync<FleetApiException>(() => _client.PutUnitAsync(Unit, "inactive", [new UnitOption("Service", "ExecStart", $"/bin/{outage}")], Cancel));
            Assert.Contains("no leader", refusal.Message, StringComparison.Ordinal);
            _machine.Keys.WriteFailure = null;
            await _client.PutUnitAsync(Unit, "inactive", [new UnitOption("Service", "ExecStart", $"/bin/{outage}")], Cancel);
        }
    }

    [Fact]
    public async Task A_client_survives_every_restart_of_the_daemon()
    {
        for (int restart = 0; restart < 2; restart++)
        {
            Assert.Empty(await _client.ListUnitsAsync(Cancel));
            await _server!.DisposeAsync();
            var failure = await Assert.ThrowsAsync<FleetApiException>(() => _client.ListUnitsAsync(Cancel));
            Assert.StartsWith($"Get \"http://domain-sock/fleet/v1/units?alt=json\": dial unix {_directory}/fleet.sock: connect: ", failure.Message, StringComparison.Ordinal);
            await StartServerAsync();
        }

        Assert.Empty(await _client.ListUnitsAsync(Cancel));
    }

    [Fact]
    public async Task A_verdict_has_the_words_of_the_refused_submit()
    {
        const string Text = "[Service]\nExecStart=/bin/a\n[X-Fleet]\nPort=80\n";
        using var reader = new FleetApiClient(new($"unix://{_directory}/read.sock"));
        await _client.PutUnitAsync("a.service", "inactive", UnitText.Read(Text), Cancel);
        var request = new AdmissionRequest { Units = ["b.service"], Files = [new("b.service", Text)] };

        var verdict = await _client.JudgeAsync(request, Cancel);

        var put = await Assert.ThrowsAsync<FleetApiException>(
            () => _client.PutUnitAsync("b.service", "inactive", UnitText.Read(Text), Cancel));
        Assert.Equal(("b.service", put.Message), (verdict.Unit, verdict.Refusal));
        Assert.StartsWith("googleapi: Error 409: b.service: Port=80 collides", verdict.Refusal, StringComparison.Ordinal);
        Assert.Null((await reader.JudgeAsync(request, Cancel)).Refusal);
    }

    [Fact]
    public async Task A_read_only_listener_refuses_changes()
    {
        using var reader = new FleetApiClient(new($"unix://{_directory}/read.sock"));
        await CreateAsync(Unit, TargetState.Inactive);

        Assert.Single(await reader.ListUnitsAsync(Cancel));
        Assert.Equal(
            "googleapi: Error 403: this listener is read-only",
            (await Assert.ThrowsAsync<FleetApiException>(() => reader.DeleteUnitAsync(Unit, Cancel))).Message);
        Assert.Single(await reader.ListUnitsAsync(Cancel));
    }

    [Fact]
    public async Task Status_and_journal_come_from_the_machines_unit_manager()
    {
        await CreateAsync(Unit, TargetState.Launched);
        await _machine.Manager.LoadAsync(Unit, FakeMachine.Text, Cancel);
        Assert.Equal(($"{Unit} is dead\n", 3), await _client.ReadStatusAsync(Unit, "m1", Cancel));
        await _machine.Manager.StartAsync(Unit, Cancel);
        Assert.Equal(($"{Unit} runs\n", 0), await _client.ReadStatusAsync(Unit, "m1", Cancel));
        Assert.Equal([$"{Unit} says 1", $"{Unit} says 2"], await ReadJournalAsync(_client, "m1", lines: 2, isFollowing: false));
        await Assert.ThrowsAsync<FleetApiException>(() => _client.ReadStatusAsync("b.service", "m1", Cancel));
    }

    [Fact]
    public async Task A_destroyed_unit_has_its_journal_for_a_month_and_only_on_the_machine_that_it_has_left()
    {
        await RunUnitAsync();
        await _machine.Publisher.PublishAsync(Cancel);
        await _machine.Registry.DestroyJobAsync(Unit, Cancel);
        await _machine.AssignAsync();
        await Eventually.IsTrueAsync(() => _machine.Keys[_machine.Layout.State(Unit, "m1")] is null, "the unit stays");
        await Eventually.IsTrueAsync(() => !_machine.Registry.Snapshot.States.Any(), "the mirror keeps the state");

        Assert.Equal(new("m1", HadTrouble: false), await _client.FindDepartureAsync(Unit, Cancel));
        Assert.Equal([$"{Unit} says 1"], await ReadJournalAsync(_client, "m1", lines: 1, isFollowing: false));
        await Assert.ThrowsAsync<FleetApiException>(() => _client.OpenJournalAsync(Unit, "m2", new(1), Cancel));
        await Assert.ThrowsAsync<FleetApiException>(() => _client.ReadStatusAsync(Unit, "m1", Cancel));

        _machine.Time.Advance(TimeSpan.FromHours(25));
        Assert.Null(await _client.FindDepartureAsync(Unit, Cancel));
        Assert.Equal("m1", Assert.Single(await _client.ListFormerMachinesAsync(Cancel)).Machine);
        Assert.NotEmpty(await ReadJournalAsync(_client, "m1", lines: 1, isFollowing: false));

        // A month on the clock would be half a million passes of the agent.
        var record = await _machine.Keys.FindAsync(_machine.Layout.FormerMachine(Unit, "m1"), Cancel);
        Assert.InRange(TimeSpan.FromSeconds(record!.TtlSeconds).TotalDays, 28, 30);
        _machine.Keys.Expire(record.Key);
        await Assert.ThrowsAsync<FleetApiException>(() => _client.OpenJournalAsync(Unit, "m1", new(1), Cancel));
    }

    [Theory]
    [InlineData("ssh.service", "m1")]
    [InlineData("ssh.service", "")]
    [InlineData("*", "m1")]
    public async Task The_journal_of_a_unit_that_the_fleet_never_had_stays_closed(string name, string machineId)
    {
        await _machine.Registry.NoteDepartureAsync(Unit, new("m1", HadTrouble: true), isReplacing: true, Cancel);

        var refusal = await Assert.ThrowsAsync<FleetApiException>(() => _client.OpenJournalAsync(name, machineId, new(1), Cancel));

        Assert.Contains("unit does not exist", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Status_contains_the_container_of_the_unit()
    {
        await CreateAsync(Unit, TargetState.Launched);
        await _machine.Manager.LoadAsync(Unit, "[Service]\nExecStart=/usr/bin/docker run --name app image\n", Cancel);
        await _machine.Units.ReadAsync(Cancel);

        var status = await _client.ReadStatusAsync(Unit, "m1", Cancel);
        Assert.StartsWith($"{Unit} is dead\nDocker: app: not known, Docker does not answer on unix:///nowhere/docker.sock: ", status!.Value.Text, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("inactive")]
    [InlineData("failed")]
    public async Task A_restart_starts_the_unit_after_it_has_stopped(string state)
    {
        await CreateAsync(Unit, TargetState.Launched);
        await _machine.Manager.LoadAsync(Unit, FakeMachine.Text, Cancel);
        await _machine.Manager.StartAsync(Unit, Cancel);
        await _machine.Units.ReadAsync(Cancel);
        _machine.Manager.IsStoppingSlowly = true;
        var restart = _client.RestartOnAsync(Unit, "m1", Cancel);
        for (int look = 0; look < 3; look++)
        {
            await _machine.Time.PassAsync(TimeSpan.FromMilliseconds(100));
        }

        await _machine.Time.UntilAwaitedAsync(TimeSpan.FromMilliseconds(100));
        Assert.Equal(["Start a.service", "Stop a.service"], _machine.Manager.Calls.Skip(1));
        _machine.Manager.Become(Unit, state, "dead");
        await _machine.Time.PassAsync(TimeSpan.FromMilliseconds(100));
        Assert.True(await restart.Soon());
        Assert.Equal(["Start a.service", "Stop a.service", "Start a.service"], _machine.Manager.Calls.Skip(1));

        // A unit that never stops is not started a second time.
        restart = _client.RestartOnAsync(Unit, "m1", Cancel);
        await _machine.Time.UntilAwaitedAsync(TimeSpan.FromMilliseconds(100));
        _machine.Time.Advance(TimeSpan.FromSeconds(101));
        Assert.Contains("unit has not started again yet", (await Assert.ThrowsAsync<FleetApiException>(() => restart)).Message, StringComparison.Ordinal);
        Assert.Equal("Stop a.service", _machine.Manager.Calls.Last());
    }

    // The agent considers the unit launched and would not start it again by itself.
    [Theory]
    [InlineData(true)] // the caller disconnects
    [InlineData(false)] // the stop exceeds its time limit
    public async Task An_interrupted_restart_is_finished_by_the_agent(bool isCallerLeaving)
    {
        await RunUnitAsync();
        for (int time = 1; time <= 2; time++)
        {
            using var caller = new CancellationTokenSource();
            var restart = _client.RestartOnAsync(Unit, "m1", caller.Token);
            await _machine.Time.UntilAwaitedAsync(TimeSpan.FromMilliseconds(100));
            Assert.False(_machine.Manager.IsActive(Unit));
            if (isCallerLeaving)
            {
                await caller.CancelAsync();
            }
            else
            {
                _machine.Time.Advance(TimeSpan.FromSeconds(101));
            }

            await Assert.ThrowsAnyAsync<Exception>(() => restart);
            await Eventually.IsTrueAsync(
                () =>
                {
                    _machine.Time.Advance(TimeSpan.FromMilliseconds(100));
                    return _machine.Manager.IsActive(Unit);
                },
                $"the unit stays down after restart {time}");
        }
    }

    [Fact]
    public async Task A_unit_that_is_stopped_during_its_restart_stays_stopped()
    {
        await RunUnitAsync();
        var restart = _client.RestartOnAsync(Unit, "m1", Cancel);
        await _machine.Time.UntilAwaitedAsync(TimeSpan.FromMilliseconds(100));
        await _machine.AssignAsync((Unit, TargetState.Loaded));
        await Eventually.IsTrueAsync(() => !_machine.Units.Current[Unit].IsLaunched, "the agent does not stop the unit");
        _machine.Manager.Become(Unit, "inactive", "dead");
        _machine.Time.Advance(TimeSpan.FromMilliseconds(100));

        await Assert.ThrowsAsync<FleetApiException>(() => restart.Soon());
        Assert.Equal(["Start a.service", "Stop a.service", "Stop a.service"], _machine.Manager.Calls.Where(call => call.EndsWith(Unit, StringComparison.Ordinal)).Skip(1));
    }

    [Fact]
    public async Task A_unit_that_is_not_launched_is_not_restarted()
    {
        await CreateAsync(Unit, TargetState.Loaded);

        await Assert.ThrowsAsync<FleetApiException>(() => _client.RestartOnAsync(Unit, "m1", Cancel));
        Assert.Empty(_machine.Manager.Calls);
    }

    [Fact]
    public async Task A_request_for_another_machine_is_forwarded_whenever_that_machine_is_reachable()
    {
        await CreateAsync(Unit, TargetState.Launched);
        var manager = new MemoryUnitManager(_machine.Time);
        await manager.LoadAsync(Unit, FakeMachine.Text, Cancel);
        Assert.Null(await _client.ReadStatusAsync(Unit, "m2", Cancel)); // the machine is unknown

        await _machine.Registry.RegisterMachineAsync(Fleets.Machine("m2"), TimeSpan.FromDays(1), Cancel);
        Assert.Null(await _client.ReadStatusAsync(Unit, "m2", Cancel)); // the machine has no address

        for (int time = 0; time < 2; time++)
        {
            await using (var other = await LoopbackServer.StartAsync(NewApi("m2", manager, restart: StartOn(manager)).AnswerAsync))
            {
                await _machine.Registry.WriteNotesAsync("m2", other.Url.GetLeftPart(UriPartial.Authority), Cancel);
                await Eventually.IsTrueAsync(
                    () => _machine.Registry.Snapshot.Machines["m2"].ApiAddress == other.Url.GetLeftPart(UriPartial.Authority), "the address does not arrive");
                Assert.Equal(($"{Unit} is dead\n", 3), await _client.ReadStatusAsync(Unit, "m2", Cancel));
                Assert.Equal([$"{Unit} says 1"], await ReadJournalAsync(_client, "m2", lines: 1, isFollowing: true));
                Assert.True(await _client.RestartOnAsync(Unit, "m2", Cancel));
                Assert.True(manager.IsActive(Unit));
                await manager.StopAsync(Unit, Cancel);
            }

            Assert.Null(await _client.ReadStatusAsync(Unit, "m2", Cancel)); // the machine does not answer
        }

        Assert.Empty(_machine.Manager.Calls);
    }

    [Fact]
    public async Task Why_reports_no_local_failure_for_a_unit_of_another_machine()
    {
        await CreateAsync(Unit, TargetState.Launched);
        await _machine.Registry.ScheduleAsync(Unit, "m2", Cancel);
        await Eventually.IsTrueAsync(() => _machine.Registry.Snapshot.Jobs[Unit].TargetMachine == "m2", "the unit is not scheduled");
        _failure = "disk full";

        Assert.Equal("its Machine(m2) does not answer; it stays assigned until the engine takes it away", (await _client.ExplainAsync(Unit, Cancel))!.Summary);
    }

    [Theory]
    [InlineData("", "a.service@m1 a.service@m2 b.service@m1")]
    [InlineData("?unitName=a.service", "a.service@m1 a.service@m2")]
    [InlineData("?machineID=m1", "a.service@m1 b.service@m1")]
    [InlineData("?machineID=m1&unitName=b.service", "b.service@m1")]
    public async Task States_are_filtered_by_unit_and_machine(string query, string states)
    {
        foreach (var (unit, machine) in ((string, string)[])[("a.service", "m1"), ("a.service", "m2"), ("b.service", "m1")])
        {
            await _machine.Registry.PublishStateAsync(new(unit, machine, new("loaded", "active", "running"), "00"), TimeSpan.FromDays(1), RegistryLayout.Native, Cancel);
        }

        await Eventually.IsTrueAsync(() => _machine.Registry.Snapshot.States.Count() == 3, "the states do not arrive");
        await using var server = await LoopbackServer.StartAsync(NewApi("m1", _machine.Manager, tokenLimit: 9).AnswerAsync);
        using var http = new HttpClient();
        using var page = System.Text.Json.JsonDocument.Parse(await http.GetStringAsync(new Uri(server.Url, $"/fleet/v1/state{query}"), Cancel));

        Assert.Equal(states, string.Join(' ', page.RootElement.GetProperty("states").EnumerateArray().Select(state => $"{state.GetProperty("name")}@{state.GetProperty("machineID")}")));
    }

    // Two machines that disagree about the place of a unit must not forward a request back and forth.
    [Fact]
    public async Task A_request_is_forwarded_only_once()
    {
        await CreateAsync(Unit, TargetState.Launched);
        await using var confused = await LoopbackServer.StartAsync(NewApi("m3", _machine.Manager).AnswerAsync);
        await _machine.Registry.RegisterMachineAsync(Fleets.Machine("m2"), TimeSpan.FromDays(1), Cancel);
        await _machine.Registry.WriteNotesAsync("m2", confused.Url.GetLeftPart(UriPartial.Authority), Cancel);
        await Eventually.IsTrueAsync(() => _machine.Registry.Snapshot.Machines["m2"].ApiAddress is not null, "the address does not arrive");

        Assert.Null(await _client.ReadStatusAsync(Unit, "m2", Cancel));
    }

    [Fact]
    public async Task Why_reports_the_agents_failure_as_long_as_it_persists()
    {
        await _machine.Registry.RegisterMachineAsync(Fleets.Machine("m1"), TimeSpan.FromDays(1), Cancel);
        await CreateAsync(Unit, TargetState.Launched);
        await _machine.Registry.ScheduleAsync(Unit, "m1", Cancel);
        await Eventually.IsTrueAsync(() => _machine.Registry.Snapshot.Jobs[Unit].TargetMachine == "m1", "the unit is not scheduled");

        _failure = "disk full";
        var report = (await _client.ExplainAsync(Unit, Cancel))!;
        Assert.EndsWith("; its agent failed: disk full", report.Summary, StringComparison.Ordinal);
        Assert.Equal("disk full", report.Failure);
        _failure = null;
        report = await _client.ExplainAsync(Unit, Cancel);
        Assert.Equal("scheduled to Machine(m1), where nothing speaks against it", report!.Summary);
        Assert.Equal([new("m1", null, 1)], report.Machines);
    }

    [Fact]
    public async Task Lost_machines_and_units_without_a_machine_are_reported()
    {
        await _machine.Registry.RegisterMachineAsync(Fleets.Machine("m1"), TimeSpan.FromDays(1), Cancel);
        await _machine.Registry.PublishStateAsync(
            new(Unit, "m2", new("loaded", "active", "running") { Restarts = 3 }, "00"), TimeSpan.FromDays(1), RegistryLayout.Native, Cancel);
        await _machine.Registry.CreateJobAsync("moon.service", new("00", "[Service]\nExecStart=/x\n\n[X-Fleet]\nMachineMetadata=region=moon\n"), TargetState.Launched, Cancel);
        await CreateAsync("inactive.service", TargetState.Inactive);
        await CreateAsync("soon.service", TargetState.Launched);
        await Eventually.IsTrueAsync(() => _machine.Registry.Snapshot.Jobs.Count == 3, "the units do not arrive");

        var absences = (await _client.FindAbsencesAsync(Cancel))!;
        Assert.Equal([new("m2", null, null)], absences.Machines);
        Assert.Equal(
            [new("moon.service", "m1: local Machine metadata insufficient: region=moon is required"), new("soon.service", "not scheduled yet; the engine has not looked at it, or there is none")],
            absences.Units);

        var seen = new DateTimeOffset(2026, 12, 17, 6, 52, 10, TimeSpan.Zero);
        await _machine.Keys.SetAsync(_machine.Layout.MachineLost("m2"), RegistryJson.WriteLastSight(new(seen, "10.0.0.2")), new(), Cancel);
        await Eventually.IsTrueAsync(() => _machine.Registry.Snapshot.Absent.ContainsKey("m2"), "the note does not arrive");
        Assert.Equal([new("m2", "10.0.0.2", seen)], (await _client.FindAbsencesAsync(Cancel))!.Machines);
        Assert.Equal([3], (await _client.FindStatesAsync(Unit, Cancel)).Select(state => state.Restarts));
        Assert.Empty(await _client.FindStatesAsync("other.service", Cancel));
    }

    [Fact]
    public async Task Only_an_absent_machine_can_be_forgotten()
    {
        await _machine.Registry.RegisterMachineAsync(Fleets.Machine("m2"), TimeSpan.FromDays(1), Cancel);
        await Assert.ThrowsAsync<FleetApiException>(() => _client.ForgetMachineAsync("m2", Cancel));
        _machine.Keys.Expire(_machine.Layout.MachineObject("m2"));
        await Eventually.IsTrueAsync(() => _machine.Registry.Snapshot.Machines.IsEmpty, "the machine does not expire");

        Assert.True(await _client.ForgetMachineAsync("m2", Cancel));
        Assert.True(_machine.Registry.Snapshot.Absent["m2"].IsGone);
    }

    [Theory]
    [InlineData("""[{"op":"add","path":"/m1/metadata/disk","value":"ssd"},{"op":"remove","path":"/m1/metadata/region"}]""", HttpStatusCode.NoContent, "disk=ssd")]
    [InlineData("""[{"op":"replace","path":"/m1/metadata/region","value":{"value":"us"}}]""", HttpStatusCode.NoContent, "region=us")]
    [InlineData("""[{"op":"add","path":"/m1/metadata/disk","value":"ssd"},{"op":"add","path":"/m1/metadata/x"}]""", HttpStatusCode.BadRequest, "region=eu")] // all or nothing
    [InlineData("""[{"op":"move","path":"/m1/metadata/disk","value":"ssd"}]""", HttpStatusCode.BadRequest, "region=eu")]
    [InlineData("""[{"op":"add","path":"/m1/disk","value":"ssd"}]""", HttpStatusCode.BadRequest, "region=eu")]
    [InlineData("{", HttpStatusCode.BadRequest, "region=eu")]
    public async Task Metadata_is_patched(string body, HttpStatusCode status, string metadata)
    {
        await _machine.Registry.RegisterMachineAsync(Fleets.Machine("m1", "region=eu"), TimeSpan.FromDays(1), Cancel);
        await using var server = await LoopbackServer.StartAsync(NewApi("m1", _machine.Manager).AnswerAsync);
        using var http = new HttpClient();
        using var content = new StringContent(body);
        using var reply = await http.PatchAsync(new Uri(server.Url, "/fleet/v1/machines"), content, Cancel);

        Assert.Equal(status, reply.StatusCode);
        Assert.Equal(metadata, string.Join(',', _machine.Registry.Snapshot.Machines["m1"].Metadata.Select(pair => $"{pair.Key}={pair.Value}")));
    }

    // If the server closed the connection in the middle of the body, the client would lose the response.
    [Theory]
    [InlineData("PATCH", "machines", 413)]
    [InlineData("PUT", "units/a.service", 413)]
    [InlineData("POST", "machines", 405)]
    public async Task A_body_that_is_too_large_is_refused_without_closing_the_connection(string method, string resource, int status)
    {
        using var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        await socket.ConnectAsync(new UnixDomainSocketEndPoint(_config.Listen[0].AbsolutePath), Cancel);
        await using var stream = new NetworkStream(socket);
        using var reader = new StreamReader(stream);
        byte[] body = new byte[40_000_000];
        for (int request = 0; request < 2; request++)
        {
            await stream.WriteAsync(Encoding.ASCII.GetBytes($"{method} /fleet/v1/{resource} HTTP/1.1\r\nHost: h\r\nContent-Type: application/json\r\nContent-Length: {body.Length}\r\n\r\n"), Cancel);
            await stream.WriteAsync(body, Cancel);

            Assert.StartsWith($"HTTP/1.1 {status} ", await reader.ReadLineAsync(Cancel), StringComparison.Ordinal);
            int length = 0;
            for (string? line; (line = await reader.ReadLineAsync(Cancel)) is { Length: > 0 };)
            {
                length = line.StartsWith("Content-Length: ", StringComparison.Ordinal) ? int.Parse(line["Content-Length: ".Length..], CultureInfo.InvariantCulture) : length;
            }

            await reader.ReadBlockAsync(new char[length], Cancel);
        }
    }

    [Theory]
    [InlineData("DELETE", "machines")]
    [InlineData("POST", "units")]
    [InlineData("POST", "units/a.service")]
    [InlineData("POST", "state")]
    [InlineData("DELETE", "state/a.service")]
    [InlineData("POST", "discovery")]
    [InlineData("POST", "x-units/a.service/status")]
    [InlineData("GET", "x-units/a.service/restart")]
    [InlineData("GET", "x-units/a.service/stop")]
    [InlineData("POST", "x-overview")]
    [InlineData("POST", "x-units/a.service/why")]
    [InlineData("GET", "x-machines/m1")]
    [InlineData("POST", "x-absences")]
    public async Task An_unsupported_method_is_refused_and_changes_nothing(string method, string resource)
    {
        await CreateAsync(Unit, TargetState.Launched);
        await _machine.Manager.LoadAsync(Unit, FakeMachine.Text, Cancel);
        await _machine.Manager.StartAsync(Unit, Cancel);
        int calls = _machine.Manager.Calls.Count;
        await using var server = await LoopbackServer.StartAsync(NewApi("m1", _machine.Manager).AnswerAsync);
        using var http = new HttpClient();
        using var request = new HttpRequestMessage(new HttpMethod(method), new Uri(server.Url, $"/fleet/v1/{resource}"));

        using var reply = await http.SendAsync(request, Cancel).Soon();

        Assert.Equal(HttpStatusCode.MethodNotAllowed, reply.StatusCode);
        using var body = JsonDocument.Parse(await reply.Content.ReadAsStringAsync(Cancel));
        Assert.Equal(405, body.RootElement.GetProperty("error").GetProperty("code").GetInt32());
        Assert.Equal(calls, _machine.Manager.Calls.Count);
        Assert.Single(await _client.ListUnitsAsync(Cancel));
    }

    private static async Task<List<string>> ReadJournalAsync(FleetApiClient client, string machineId, int lines, bool isFollowing)
    {
        var read = new List<string>();
        await foreach (string line in (await client.OpenJournalAsync(Unit, machineId, new(lines, isFollowing), Cancel))!)
        {
            read.Add(line);
            if (isFollowing && read.Count == lines)
            {
                break;
            }
        }

        return read;
    }

    private async Task StartServerAsync() => _server = await FleetApiServer.StartAsync(_config, NewApi("m1", _machine.Manager).AnswerAsync, _machine.Log, Cancel);

    private ClusterFiles NoFiles() => new(own: null, _ => Task.FromResult<IFileHolder[]>([]), _machine.Time, CancellationToken.None);

    private JournalMasks NoMasks() =>
        new(new("/none", new StoredSecrets(null, _machine.Registry)), _ => null, TimeSpan.Zero, _machine.Time);

    private FleetApi NewApi(
        string machineId, MemoryUnitManager manager, int tokenLimit = 2, Func<string, string?>? findFailure = null,
        Func<string, CancellationToken, Task<bool>>? restart = null) => new(
        new FleetApiParts
        {
            Registry = _machine.Registry,
            Reads = new(_machine.Registry, tokenLimit),
            Units = new(_machine.Registry, tokenLimit: 2, _machine.Log),
            Local = new(
                _machine.Registry, manager, _machine.Units, NoMasks(), _machine.Containers, _forwarder, machineId,
                restart ?? _agent.RestartAsync),
            Placement = new(_machine.Registry, findFailure ?? (_ => _failure), machineId),
            Exec = new(
                _machine.Registry, new(Workloads, manager, _machine.Containers, _machine.Time), new(_ => _endpoint, _machine.Time),
                _forwarder, machineId, _machine.Time),
            Usage = new(_machine.Registry, new(Workloads, machineId, TimeProvider.System), _forwarder, machineId, _machine.Time)
            {
                ReadDisks = () => [],
                Traffic = new(),
            },
            DataFiles = new(_machine.Registry, new(() => null), _forwarder, machineId, _machine.Time),
            Overview = new(
                _machine.Registry, new(_ => Task.FromResult(EtcdHealth.Of([])), _machine.Time),
                _ => Task.FromResult(_isAvailable), _machine.Time),
            Metrics = new(),
            Changes = new(_machine.Registry, _machine.Keys, _machine.Layout, _machine.Time, _machine.Log),
            Key = null,
            Given = new(_machine.Registry, new StoredSecrets(keys: null, _machine.Registry), _machine.Keys, _machine.Layout),
            Uploads = NoFiles(),
            Files = new(NoFiles(), own: null, () => Task.FromResult<RegistrySnapshot?>(null)),
            Images = new(() => _machine.Registry.Snapshot, images: null!, _forwarder, machineId, _ => true),
            Alerts = NewAlertSetup(),
            LocalSurvey = NewLocalSurvey(machineId),
        },
        _ => Task.FromResult(_isAvailable),
        _machine.Log);

    private static Func<string, CancellationToken, Task<bool>> StartOn(MemoryUnitManager manager) => async (name, cancel) =>
    {
        await manager.StartAsync(name, cancel);
        return true;
    };

    /// <summary>Lets the agent run the unit. The unit stops slowly.</summary>
    private async Task RunUnitAsync()
    {
        _machine.FollowEngine(RegistryLayout.Native);
        _machine.Run(_machine.Watch.RunAsync);
        _machine.Run(_agent.RunAsync);
        await _machine.AssignAsync((Unit, TargetState.Launched));
        await Eventually.IsTrueAsync(
            () => _machine.Units.Current.GetValueOrDefault(Unit) is { IsLaunched: true } && _machine.Registry.Snapshot.Jobs.GetValueOrDefault(Unit)?.TargetState == TargetState.Launched,
            "the unit does not run");
        _machine.Manager.IsStoppingSlowly = true;
    }

    private Task CreateAsync(string name, TargetState target) => _machine.Registry.CreateJobAsync(name, FakeMachine.Unit, target, Cancel);
}
