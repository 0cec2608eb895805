using System.Net;
using Coreutil.Fleet.Firewall;
using Coreutil.Fleet.Hosts;

namespace Coreutil.Tests.Fleet.Firewall;

// What the filter publishes, saves and remembers between its passes.
public sealed partial class PortFilterTests
{
    [Fact]
    public async Task Each_failure_is_logged_once_and_has_its_own_grace()
    {
        var filter = await StartAsync(_on);
        foreach (int port in (int[])[5432, 6379])
        {
            _nft.Failure = "out of memory";
            await Assert.ThrowsAsync<IOException>(() => CloseAsync(filter, port));
            await Assert.ThrowsAsync<IOException>(() => CloseAsync(filter, port));
            _nft.Failure = null;
            await CloseAsync(filter, port);
            _time.Advance(TimeSpan.FromMinutes(1));
        }

        Assert.Equal((2, 1), (_log.Count("out of memory"), _changes));
    }

    [Fact]
    public async Task A_table_that_could_not_be_repaired_is_written_at_the_next_attempt()
    {
        var filter = await StartAsync(_on);
        await CloseAsync(filter, 5432);
        _nft.Change("without rules");
        _nft.Failure = "out of memory";
        await Assert.ThrowsAsync<IOException>(() => CloseAsync(filter, 5432));

        _nft.Failure = null;
        await CloseAsync(filter, 5432);

        Assert.Matches("set ports .*{ 5432 }", _nft.Table);
    }

    [Fact]
    public async Task Only_the_change_of_another_program_is_a_warning()
    {
        var filter = await StartAsync(_on);
        await CloseAsync(filter, 5432);
        await CloseAsync(filter, 6379);

        _nft.Change(null);
        await CloseAsync(filter, 6379);

        Assert.Equal(1, _log.Count("Another program"));
    }

    [Fact]
    public async Task A_machine_that_has_never_had_nft_refuses_a_port_and_logs_no_failure()
    {
        _nft.Obstacle = "that needs root";
        var filter = await StartAsync(_on);

        await Assert.ThrowsAsync<IOException>(() => CloseAsync(filter, 5432));

        Assert.Equal(("that needs root", 0, 0), (filter.State.Error, _nft.Calls, _log.Count("Cannot update")));
    }

    [Fact]
    public async Task A_unit_without_a_port_starts_although_nft_fails()
    {
        var filter = await StartAsync(_on);
        _nft.Failure = "out of memory";

        await filter.CloseAsync("job.service", _units.Recognise("job.service", FakeMachine.Text), _stop.Token);

        Assert.Equal(0, _nft.Calls);
    }

    [Fact]
    public async Task An_allowed_network_is_admitted_beside_the_machines()
    {
        await CloseAsync(await StartAsync(new(IsOn: true, "192.0.2.0/24")), 5432);

        Assert.Matches("set sources4 .*{ 127.0.0.1/32, 192.0.2.0/24 }", _nft.Table);
    }

    [Fact]
    public async Task A_port_that_a_container_publishes_stays_open()
    {
        var filter = await StartAsync(_on);
        var mail = _units.Recognise("mail.service", SketchedCluster.Container("PublishPort=2525:25"));
        filter.Keep(_units.Current.Add("mail.service", mail));

        await CloseAsync(filter, 2525);

        Assert.DoesNotMatch("set ports .*2525", _nft.Table);
    }

    [Fact]
    public async Task The_saved_script_follows_the_table_also_after_a_removal()
    {
        string script = $"{_directory}/private-ports.nft";
        var filter = await StartAsync(_on);
        await CloseAsync(filter, 5432);
        for (int round = 0; round < 2; round++)
        {
            await CloseAsync(filter, 6379);
            Assert.Equal(_nft.Table, await File.ReadAllTextAsync(script, _stop.Token));

            await filter.StopAsync(_stop.Token);
            Assert.False(File.Exists(script));
        }
    }

    [Fact]
    public async Task A_new_fleetd_that_leaves_removes_the_table_of_its_predecessor()
    {
        await CloseAsync(await StartAsync(_on), 5432);

        await NewFilter(NewWatch()).StopAsync(_stop.Token);

        Assert.Null(_nft.Table);
    }

    [Fact]
    public async Task A_table_stays_while_nothing_tells_the_setting()
    {
        _nft.Change("saved");

        _running.Add(NewFilter(NewWatch()).RunAsync(_stop.Token));
        await _time.UntilAwaitedAsync(TimeSpan.FromSeconds(3));

        Assert.Equal("saved", _nft.Table);
    }

    [Fact]
    public async Task A_machine_without_nft_says_so_until_it_has_it()
    {
        var period = TimeSpan.FromSeconds(3);
        _nft.Obstacle = "nft is missing";
        var filter = await StartAsync(PrivatePorts.Off);
        await CloseAsync(filter, 5432);
        _running.Add(filter.RunAsync(_stop.Token));
        await _time.UntilAwaitedAsync(period);
        Assert.Equal(("nft is missing", 0, 0), (filter.State.Error, _nft.Calls, _changes));

        _nft.Obstacle = null;

        await _time.PassUntilAsync(Eventually.IsTrueAsync(() => filter.State.Error is null, "the error stays"), period);
    }

    [Fact]
    public void The_seen_ports_outlast_a_new_roster()
    {
        var last = new FilterRecord(_own.Fingerprint, _on, [], new() { ["db.service"] = [new(49153, Family: null)] });

        Assert.Equal(last.Seen, FilterRecord.Follow(last, new([_own, _other], isClosed: true), _own)?.Seen);
    }

    [Fact]
    public async Task A_container_that_comes_back_on_another_port_has_that_one_closed()
    {
        var filter = await StartAsync(_on);
        var unit = _units.Recognise("db.service", TextOf("/usr/bin/docker run --name db -p 5432 pg", 5432));
        foreach (int port in (int[])[40000, 40001])
        {
            _container = new("db", "running", Health: null, Restarts: 0, [new("0.0.0.0", port, 5432, "tcp")]);
            await filter.CloseAsync("db.service", unit, _stop.Token);
        }

        _container = null;
        await filter.CloseAsync("db.service", unit, _stop.Token);

        Assert.Matches("set ports .*{ 40001 }", _nft.Table);
    }

    [Fact]
    public async Task A_second_node_of_a_host_has_its_own_table()
    {
        new FilterRecord(_own.Fingerprint, _on, [], []).Write(_directory, "");

        _running.Add(NewFilter(new(new("/fleet/", _own with { Port = 3379 }, IsClosed: true, []))).RunAsync(_stop.Token));
        await _time.UntilAwaitedAsync(TimeSpan.FromSeconds(1));

        Assert.StartsWith("table inet coreutil_3379\ndelete table inet coreutil_3379\n", _nft.Table, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("192.0.2.9", false, "192.0.2.9")]
    [InlineData("192.0.2.9", true, null)]
    [InlineData("127.0.0.9", false, null)]
    public async Task A_machine_tells_if_it_calls_the_others_from_an_unknown_address(string source, bool isAlone, string? published)
    {
        _source = IPAddress.Parse(source);
        await Store.WriteAsync(isAlone ? _other with { State = HostState.Removed } : _other, _stop.Token);
        var filter = await StartAsync(_on);

        await CloseAsync(filter, 5432);

        Assert.Equal(published, filter.State.Source);
    }
}
