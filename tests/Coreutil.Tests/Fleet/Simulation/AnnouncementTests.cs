using Coreutil.Fleet.Health;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Records;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation;

// docs/reference/unit-settings.md, Announce=.
public sealed class AnnouncementTests : IDisposable
{
    private const string Key = "/services/a";
    private const string Announce = $"Announce={Key}\nAnnouncePort=80";
    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Fact]
    public void The_key_survives_a_restart_of_fleetd_and_follows_the_unit_after_a_power_failure()
    {
        _fleet.Start(Text("v", Announce), "a");
        _fleet.Do(_fleet.Machines[0].Kill);
        _fleet.Do(_fleet.Machines[0].Start);
        _fleet.Pass(100);
        Assert.Equal("""{"host":"m1","port":80,"health":"healthy","unit":"a.service","machine":"m1"}""", _fleet.Store[Key]);
        Assert.Equal([$"set {Key}"], _fleet.Store.History.Where(line => line.EndsWith(Key, StringComparison.Ordinal)).Distinct());

        _fleet.Do(_fleet.Machines[0].LosePower);
        _fleet.Until(() => _fleet.Store[Key]?.Contains("m2", StringComparison.Ordinal) == true);
    }

    [Fact]
    public void A_key_with_a_URL_follows_its_unit_and_goes_with_it()
    {
        _fleet.Start(Text("v", $"{Announce}\nAnnounceFormat=url"), "a");
        _fleet.Until(() => _fleet.Store[Key] == "http://m1:80#m1/a.service");

        _fleet.Do(_fleet.Machines[0].LosePower);
        _fleet.Until(() => _fleet.Store[Key] == "http://m2:80#m2/a.service");
        _fleet.Do(cancel => _fleet.User.SetTargetStateAsync("a.service", TargetState.Loaded, cancel));
        _fleet.Pass(2);

        Assert.Null(_fleet.Store[Key]);
    }

    [Theory]
    [InlineData(TargetState.Loaded)]
    [InlineData(TargetState.Inactive)]
    public void The_key_is_removed_well_before_the_stop(TargetState target)
    {
        _fleet.Start(Text("v", Announce), "a");
        _fleet.Do(cancel => _fleet.User.SetTargetStateAsync("a.service", target, cancel));
        _fleet.Until(() => _fleet.Store[Key] is null);
        int events = _fleet.Store.History.Length;
        _fleet.Pass(2.5);
        Assert.Empty(_fleet.Stops);

        _fleet.Until(() => _fleet.Running == "");
        Assert.DoesNotContain($"set {Key}", _fleet.Store.History[events..]);
    }

    [Theory]
    [InlineData("stop")]
    [InlineData("unload")]
    [InlineData("replace")]
    [InlineData("drain")]
    [InlineData("purge")]
    [InlineData("restart")]
    public void Each_stop_first_retires_the_units_that_stop_with_it(string kind)
    {
        _fleet.Start(Text("v"), "app");
        _fleet.Start(Text("v", $"{Announce}\nAnnounceDelaySec=9\nMachineOf=app.service", "[Unit]\nBindsTo=app.service\n"), "proxy");
        var next = new StoredUnit(UnitText.HashOf(Text("w")), Text("w"));
        _fleet.Do(cancel => kind switch
        {
            "stop" => _fleet.User.SetTargetStateAsync("app.service", TargetState.Loaded, cancel),
            "unload" => _fleet.User.SetTargetStateAsync("app.service", TargetState.Inactive, cancel),
            "replace" => _fleet.User.CreateJobAsync("app.service", next, TargetState.Launched, cancel),
            "drain" => _fleet.Operations.DrainAsync("m1", StopLimits.Default, cancel),
            "purge" => Task.FromResult(_fleet.Machines[0].StopAsync()),
            _ => Task.FromResult(_fleet.Machines[0].Fleetd!.Agent.RestartAsync("app.service", cancel)),
        });

        _fleet.Until(() => _fleet.Store[Key] is null);
        _fleet.Pass(7);
        Assert.Empty(_fleet.Stops);

        _fleet.Until(() => _fleet.Stops.Count == 2);
        _fleet.Pass(60);
        Assert.Equal(kind is not ("stop" or "unload"), _fleet.Store[Key] is not null);
    }

    [Fact]
    public void The_delay_of_a_stop_holds_up_no_other_unit()
    {
        _fleet.Start(Text("v", $"{Announce}\nAnnounceDelaySec=30\nMachineID=m1"), "a");
        _fleet.Do(cancel => _fleet.User.SetTargetStateAsync("a.service", TargetState.Loaded, cancel));
        _fleet.Until(() => _fleet.Store[Key] is null);

        _fleet.Start(Text("v", "MachineID=m1"), "b");

        Assert.Equal("a/m1/v b/m1/v", _fleet.Running);
    }

    [Fact]
    public void A_unit_whose_stop_is_called_off_keeps_running_and_is_announced_again()
    {
        _fleet.Start(Text("v", $"{Announce}\nAnnounceDelaySec=20"), "a");
        _fleet.Do(cancel => _fleet.User.SetTargetStateAsync("a.service", TargetState.Loaded, cancel));
        _fleet.Until(() => _fleet.Store[Key] is null);

        _fleet.Do(cancel => _fleet.User.SetTargetStateAsync("a.service", TargetState.Launched, cancel));

        _fleet.Until(() => _fleet.Store[Key] is not null);
        Assert.Empty(_fleet.Stops);
    }

    [Fact]
    public void The_delay_is_kept_if_fleetd_is_killed_after_the_removal_of_the_key()
    {
        _fleet.Start(Text("v", $"{Announce}\nAnnounceDelaySec=20"), "a");
        _fleet.Do(cancel => _fleet.User.SetTargetStateAsync("a.service", TargetState.Inactive, cancel));
        _fleet.Until(() => _fleet.Store[Key] is null);

        _fleet.Do(_fleet.Machines[0].Kill);
        _fleet.Do(_fleet.Machines[0].Start);
        _fleet.Pass(18);

        Assert.Empty(_fleet.Stops);
        _fleet.Until(() => _fleet.Running == "");
    }

    [Fact]
    public void A_key_that_somebody_removes_is_soon_written_again()
    {
        _fleet.Start(Text("v", Announce), "a");
        for (int time = 0; time < 3; time++)
        {
            _fleet.Do(cancel => _fleet.Store.DeleteAsync(Key, new(), cancel));
            _fleet.Pass(15);
            Assert.NotNull(_fleet.Store[Key]);
        }
    }

    [Fact]
    public void A_full_store_keeps_the_key_of_a_healthy_unit_and_loses_that_of_one_that_ends()
    {
        _fleet.Start(Text("v", Announce), "a");
        _fleet.Store.IsFull = true;
        _fleet.Pass(120);
        Assert.NotNull(_fleet.Store[Key]);

        _fleet.Do(cancel => _fleet.Machines[0].Host.StopAsync("a.service", cancel));
        _fleet.Pass(8);
        Assert.Null(_fleet.Store[Key]);
    }

    [Fact]
    public void A_foreign_key_is_neither_replaced_nor_removed()
    {
        _fleet.Do(cancel => _fleet.Store.SetAsync(Key, "mine", new(), cancel));
        _fleet.Start(Text("v", Announce), "a");
        Assert.EndsWith($"{Key} belongs to another program", _fleet.Why("a"), StringComparison.Ordinal);

        _fleet.Do(cancel => _fleet.User.DestroyJobAsync("a.service", cancel));
        _fleet.Pass(60);
        Assert.Equal("mine", _fleet.Store[Key]);
    }

    [Theory]
    [InlineData("Announce=/a", "it needs Check= or AnnouncePort=")]
    [InlineData("Announce=/_coreos.com/fleet/x-drained/m1\nAnnouncePort=1", "is in the registry of fleet")]
    public void Why_explains_a_missing_key(string demands, string reason)
    {
        _fleet.Start(Text("v", demands), "a");

        Assert.EndsWith(reason, _fleet.Why("a"), StringComparison.Ordinal);
    }

    [Fact]
    public void A_global_unit_has_a_key_for_each_machine()
    {
        _fleet.Start(Text("v", $"{Announce}\nGlobal=true"), "a");

        Assert.All(_fleet.Machines, machine => Assert.NotNull(_fleet.Store[$"{Key}/{machine.Id}"]));
    }

    [Theory]
    [InlineData(null, "host", 32768)]
    [InlineData(80, "host", 32768)]
    [InlineData(443, "10.0.0.9", 8443)]
    [InlineData(8443, "10.0.0.9", 8443)]
    [InlineData(22, "host", 22)]
    public void A_port_of_the_container_becomes_its_published_port(int? port, string host, int published) => Assert.Equal(
        new ServiceAddress(host, published),
        ServiceAddress.Find(port, new("c", "running", null, 0, [new("0.0.0.0", 53, 53, "udp"), new("0.0.0.0", 32768, 80, "tcp"), new("10.0.0.9", 8443, 443, "tcp")]), "host"));
}
