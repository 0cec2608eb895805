using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Data;

// docs/reference/data.md, "Where a unit goes".
public sealed class ReturnToDataTests : IDisposable
{
    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData("db.service")]
    [InlineData("db.container")]
    public void A_unit_returns_after_a_destroy_and_a_restart_of_each_fleetd(string name)
    {
        string file = _fleet.Write(name, name == "db.service" ? Service("Sticky=true") : ContainerText("db", "data"));
        _fleet.TypeOnSecond($"deploy --app shop {file}");
        _fleet.Type("destroy --app shop --force");
        _fleet.RestartAll();

        Assert.DoesNotContain("starts", _fleet.Type($"deploy --app shop {file}"), StringComparison.Ordinal);
        Assert.Equal("shop-db/m2/db", _fleet.Running);
    }

    [Fact]
    public void The_data_outlives_the_name_of_its_unit()
    {
        _fleet.StartOn("m2", Service("Sticky=true"), "db");
        _fleet.Type("destroy db");
        _fleet.Start(Service("Sticky=strict\nConflicts=db*"), "db@1", "db@2");

        Assert.Equal("db@1/m2/db db@2/m1/db", _fleet.Running);
        Assert.Equal("state:db/m2/current state:db/m1/current", _fleet.Copies());
    }

    [Theory]
    [InlineData("", "db/%i")]
    [InlineData("", "db-%I")]
    [InlineData("", "db")]
    [InlineData("Conflicts=db@*", "db")]
    public void Each_instance_returns_to_its_own_copy(string demands, string directory)
    {
        string text = Service($"Sticky=strict\n{demands}".Trim(), directory);
        Array.ForEach(["db@3", "db@2", "db@1"], unit => _fleet.Start(text, unit));
        _fleet.Type("destroy db@1 db@2 db@3");
        _fleet.Start(text, "db@1", "db@2", "db@3");

        Assert.Equal("db@1/m3/db db@2/m2/db db@3/m1/db", _fleet.Running);
    }

    [Theory]
    [InlineData("Conflicts=b.service", "Conflicts=a.service")]
    [InlineData("MachineID=m1", "MachineID=m2")]
    public void Services_that_are_kept_apart_have_their_own_data(string first, string second)
    {
        _fleet.Start(Service($"Sticky=strict\n{first}"), "a");
        _fleet.Start(Service($"Sticky=strict\n{second}"), "b");

        Assert.Equal("state:db/m1/current state:db/m2/current", _fleet.Copies());
        _fleet.Fails("data use b m1", "the data of another unit");
    }

    [Theory]
    [InlineData("shop/db")]
    [InlineData("shop/db/dumps")]
    [InlineData("./shop/")]
    public void A_job_goes_to_the_directory_that_it_names(string directory)
    {
        _fleet.StartOn("m2", Service("Sticky=true", "shop/db"), "db");
        _fleet.Start(Dump("Once=true", directory), "dump");
        _fleet.Start(Dump("Once=true", "shop/db2"), "other");

        Assert.Equal(("m2", "m1"), (_fleet.PlaceOf("dump"), _fleet.PlaceOf("other")));
    }

    [Fact]
    public void A_new_service_goes_where_its_migration_has_run()
    {
        _fleet.StartOn("m2", Dump("Once=true"), "migrate");
        _fleet.Start(Service("Sticky=true"), "db");

        Assert.Equal("m2", _fleet.PlaceOf("db"));
    }

    [Fact]
    public void A_timer_and_its_service_go_to_the_data_and_stay_through_a_drain_and_a_loss()
    {
        _fleet.StartOn("m2", Service("Sticky=true"), "db");
        string timer = _fleet.Write("dump.timer", "[Timer]\nOnCalendar=2040-01-01\n");
        _fleet.Type($"submit {_fleet.Write("dump.service", Dump())}", $"load {timer}", "load dump.service", "drain m2");
        _fleet.LoseSecond();

        Assert.Equal(("m2", "m2"), (_fleet.PlaceOf("dump.timer"), _fleet.PlaceOf("dump")));
    }

    [Theory]
    [InlineData("unload")]
    [InlineData("destroy")]
    public void A_unit_goes_to_the_data_of_its_followers(string removal)
    {
        string net = _fleet.Write("net.service", Text("net"));
        string db = _fleet.Write("db.service", Service("Sticky=true\nMachineOf=net.service"));
        _fleet.TypeOnSecond($"start {net} {db}");
        _fleet.Type($"{removal} db net", $"start {net}", $"start {db}");

        Assert.Equal("db/m2/db net/m2/net", _fleet.Running);
    }

    [Theory]
    [InlineData("/var/run/docker.sock:/s")]
    [InlineData("/etc/ssl:/s:ro")]
    public void Containers_do_not_gather_around_a_socket_or_a_path_that_they_only_read(string volume)
    {
        foreach (string name in (string[])["a", "b"])
        {
            _fleet.Type($"start {_fleet.Write($"{name}.container", $"{ContainerText(name, $"data-{name}")}Volume={volume}\n")}");
        }

        Assert.Equal("a/m1/a b/m2/b", _fleet.Running);
    }

    [Fact]
    public void A_drain_warns_of_the_directory_that_a_unit_of_fleet_1_leaves()
    {
        _fleet.StartOn("m2", Service(""), "db");

        Says("db.service leaves its data in StateDirectory=db on m2", _fleet.Type("drain --dry-run m2"));
        Says("db.service leaves its data in StateDirectory=db on m2", _fleet.Type("drain m2"));
        Assert.Equal(("db/m1/db", ""), (_fleet.Running, _fleet.Copies()));
    }

    [Fact]
    public void A_volume_that_is_not_sticky_follows_its_unit()
    {
        _fleet.TypeOnSecond($"start {_fleet.Write("cache.container", ContainerText("cache", "pages", "Sticky=false"))}");
        _fleet.LoseSecond();

        Assert.Equal("volume:pages/m1/current volume:pages/m2/older", _fleet.Copies());
    }

    [Fact]
    public void A_new_instance_avoids_the_files_of_another()
    {
        _fleet.Start(Service("Sticky=true"), "db@1");
        _fleet.Type("unload db@1");
        _fleet.Start(Service("Sticky=true"), "db@2");

        Assert.Equal("db@2/m2/db", _fleet.Running);
    }

    [Theory]
    [InlineData("")]
    [InlineData("Sticky=strict")]
    public void A_start_right_after_a_destroy_ends(string demands)
    {
        string start = $"start --block-attempts 10 {_fleet.Write("db.service", Service(demands))}";
        _fleet.TypeOnSecond(start);

        Assert.Equal(0, _fleet.Fleetctl("destroy db").Exit);
        _fleet.Type(start);
        Assert.Equal("db/m2/db", _fleet.Running);
    }
}
