using Coreutil.Fleet.Agent;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Registry;
using Coreutil.Tests.Etcd.Client;

namespace Coreutil.Tests.Fleet.Agent;

// docs/reference/operations.md: the conditions of health.
public sealed class UnitHealthTests : IAsyncDisposable
{
    private const string Name = "a.service";
    private readonly FakeMachine _machine = new();

    public ValueTask DisposeAsync() => _machine.DisposeAsync();

    [Fact]
    public async Task The_key_exists_only_while_the_check_passes()
    {
        int status = 503;
        await using var service = await LoopbackServer.StartAsync(http =>
        {
            http.Response.StatusCode = http.Request.Path == "/ok" ? status : 404;
            return Task.CompletedTask;
        });
        var unit = _machine.Units.Recognise(Name, $"[X-Fleet]\nCheck=http://:{service.Url.Port}/ok\nAnnounce=/a\n");
        _machine.Run(_machine.Checks.RunAsync);

        foreach (int next in (int[])[503, 200, 500, 302])
        {
            status = next;
            string? expected = next < 400 ? null : $"fails its check {service.Url}ok: status {next}";
            await Eventually.IsTrueAsync(() => ObserveLater(unit) == expected, $"status {next} is not noticed");
            Assert.Equal(expected is null, _machine.Keys["/a"] is not null);
        }
    }

    [Theory]
    [InlineData("running", null, null)]
    [InlineData("running", "healthy", null)]
    [InlineData("running", "starting", "has a container that is starting")]
    [InlineData("running", "unhealthy", "has a container that is unhealthy")]
    [InlineData("created", null, "has no running container c in Docker")]
    public void An_active_unit_is_only_as_healthy_as_its_container(string status, string? health, string? trouble) =>
        Assert.Equal(trouble, ObserveLater(
            new("00", IsLaunched: true, new(ContainerEngine.Docker, "c")) { IsInContainer = true }, new("c", status, health, 0, [])));

    [Fact]
    public void The_container_of_a_preparation_need_not_run() =>
        Assert.Null(ObserveLater(_machine.Units.Recognise(Name, "[Service]\nExecStartPre=/bin/docker run --rm --name migrate image\nExecStart=/a\n")));

    [Fact]
    public void The_check_decides_while_Docker_is_silent()
    {
        var unit = _machine.Units.Recognise(Name, "[Service]\nExecStart=/bin/docker run --name app image\n[X-Fleet]\nCheck=http://:80/\n");
        Assert.Equal("has no running container app in Docker", ObserveLater(unit));
        ObserveLater(unit, new("app", "running", null, 0, []));

        Assert.Equal("has not passed its check yet", ObserveLater(unit));
    }

    [Fact]
    public async Task A_unit_whose_stop_is_queued_is_not_announced_again()
    {
        var unit = _machine.Units.Recognise(Name, "[Service]\nExecStart=/a\n[X-Fleet]\nAnnounce=/a\nAnnouncePort=1\nAnnounceDelaySec=0\n");
        Assert.Null(ObserveLater(unit));
        (await _machine.Health.RetireAsync([new(Name, unit)], Task.CompletedTask, TestContext.Current.CancellationToken)).Dispose();
        _machine.Time.Advance(TimeSpan.FromSeconds(20));

        Assert.Equal(("is about to stop", null), (ObserveLater(unit), _machine.Keys["/a"]));
    }

    // The machine was frozen. Its unit runs on m2 by now, but its orders are still the old ones.
    [Theory]
    [InlineData("m1", null)]
    [InlineData("m2", "cannot be announced: /a belongs to the copy on Machine(m2)")]
    public async Task The_key_of_another_copy_is_taken_only_by_the_machine_that_the_unit_is_scheduled_to(string target, string? trouble)
    {
        const string Other = """{"host":"m2","port":1,"health":"healthy","unit":"a.service","machine":"m2"}""";
        var cancel = TestContext.Current.CancellationToken;
        var unit = _machine.Units.Recognise(Name, "[Service]\nExecStart=/a\n[X-Fleet]\nAnnounce=/a\nAnnouncePort=1\nAnnounceDelaySec=0\n");
        await _machine.Keys.SetAsync("/a", Other, new(), cancel);
        await _machine.Registry.ScheduleAsync(Name, target, cancel);

        Assert.Equal(trouble, ObserveLater(unit));
        (await _machine.Health.RetireAsync([new(Name, unit)], Task.CompletedTask, cancel)).Dispose();
        Assert.Equal(target == "m2" ? Other : null, _machine.Keys["/a"]);
    }

    [Fact]
    public async Task A_new_fleetd_removes_the_key_of_a_unit_that_has_ended_meanwhile()
    {
        var cancel = TestContext.Current.CancellationToken;
        var unit = _machine.Units.Recognise(Name, "[Service]\nExecStart=/a\n[X-Fleet]\nAnnounce=/a\nCheck=http://:1/\n");
        const string Own = """{"host":"m1","port":1,"health":"healthy","unit":"a.service","machine":"m1"}""";
        await _machine.Keys.SetAsync("/a", Own, new(), cancel);
        ObserveLater(unit);
        Assert.NotNull(_machine.Keys["/a"]);

        await _machine.Health.ObserveAsync(unit, new(Name, FakeMachine.Id, new("loaded", "failed", "failed"), unit.Hash), cancel);

        Assert.Null(_machine.Keys["/a"]);
    }

    [Fact]
    public async Task A_key_is_renewed_only_twice_without_a_new_look_at_its_unit()
    {
        ObserveLater(_machine.Units.Recognise(Name, "[Service]\nExecStart=/a\n[X-Fleet]\nAnnounce=/a\nAnnouncePort=1\n"));

        foreach (bool exists in (bool[])[true, true, true, true, false])
        {
            _machine.Time.Advance(FakeMachine.Ttl / 3);
            await _machine.Health.RenewAsync(TestContext.Current.CancellationToken);
            Assert.Equal(exists, _machine.Keys["/a"] is not null);
        }
    }

    private string? ObserveLater(LocalUnit unit, Container? container = null)
    {
        _machine.Time.Advance(TimeSpan.FromSeconds(1));
        var state = new PublishedState(Name, FakeMachine.Id, new("loaded", "active", "running"), unit.Hash) { Container = container };
        return _machine.Health.ObserveAsync(unit, state, CancellationToken.None).Result.Trouble?.Text;
    }
}
