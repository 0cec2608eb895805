using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Data;

// docs/reference/data.md, "Choose a copy".
public sealed class DataChoiceTests : IDisposable
{
    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData("start db")]
    [InlineData("start --no-block db")]
    [InlineData("load db")]
    public void An_empty_start_is_named_and_does_not_become_the_preferred_copy(string start)
    {
        _fleet.TypeOnSecond($"start {_fleet.Write("db.container", ContainerText("db", "data"))}");

        Says("db.service starts empty on m1, and its data volume:data is on m2", _fleet.Type("drain m2", "unload db", start));
        Says("started empty on m1", _fleet.Fleetctl("status").Text);
        Says("has two copies: it continues with what it began empty on m1", _fleet.Type("unload db", "start db"));
        Says("it uses the one on m2, which lacks what was written on m1", _fleet.Type("undrain m2", "unload db", "start db"));
        Says("has two copies", _fleet.Type("restart db"));
        Says("has two copies", _fleet.Fleetctl("status").Text);
        Assert.DoesNotContain("copies", _fleet.Type("data use db m2", "status"), StringComparison.Ordinal);
    }

    [Fact]
    public void A_start_warns_of_an_empty_start_and_of_an_older_copy()
    {
        string start = $"start {_fleet.Write("db.service", Service("Sticky=true"))}";
        _fleet.TypeOnSecond(start);

        Assert.Matches("db.service start(s|ed) empty on m1", _fleet.Type("destroy db", "drain m2", start));
        _fleet.Type("data use --empty db");
        Assert.Equal("state:db/m1/current state:db/m2/older", _fleet.Copies());
        Assert.Matches("db.service start(s|ed) on an older copy on m2", _fleet.Type("destroy db", "undrain m2", "drain m1 m3", start));
    }

    [Fact]
    public void A_choice_moves_the_unit_with_all_its_directories_its_peers_and_its_guests()
    {
        _fleet.StartOn("m2", Text("net"), "net");
        _fleet.Start(Service("Sticky=true\nMachineOf=net.service", "db wal"), "db");
        _fleet.Type("unload db net", "drain m2", "start net db");
        _fleet.Start(Service(""), "reader");
        Assert.Equal("db/m1/db net/m1/net reader/m1/db", _fleet.Running);

        _fleet.Fails("data use db m2", "cannot move to m2: the machine is drained");
        _fleet.Type("undrain m2", "data use db m2");
        _fleet.Pass(15);
        Assert.Equal("db/m2/db net/m2/net reader/m2/db", _fleet.Running);
        _fleet.Type("data use db m1");
        _fleet.Pass(15);
        Assert.Equal("db/m1/db net/m1/net reader/m1/db", _fleet.Running);
    }

    [Fact]
    public void A_strict_unit_does_not_choose_between_two_copies()
    {
        _fleet.StartOn("m2", Service("Sticky=true"), "db");
        _fleet.Type("drain m2", "unload db", "start db", "undrain m2");
        _fleet.Type($"deploy {_fleet.Write("db.service", Service("Sticky=strict"))}");
        Assert.Equal("db/m1/db", _fleet.Running);

        _fleet.Type("unload db");
        _fleet.Fails("start db", "nobody has chosen");
        _fleet.Type("data use db m1");
        Assert.Equal("db/m1/db", _fleet.Running);
    }

    [Fact]
    public void An_empty_start_avoids_each_machine_with_old_files()
    {
        _fleet.Start(Service("Sticky=true"), "db");
        _fleet.Type("data use --empty db", "data use --empty db");

        Assert.Equal([("m1", 0), ("m2", 0), ("m3", 0)], _fleet.Data.Uses.Select(use => (use.Machine, use.Found)));
        _fleet.Fails("data use --empty db", "fleet deletes no file");
        Assert.Equal("db/m3/db", _fleet.Running);
    }

    [Fact]
    public void A_machine_without_a_copy_needs_force()
    {
        _fleet.StartOn("m2", Service("Sticky=strict"), "db");

        _fleet.Fails("data use db m3", "add --force");
        _fleet.Fails("data use db", "Give a unit and a machine");
        _fleet.Fails("data use dbb m2", "no data of 'dbb'");
        _fleet.Type("stop db", "data use --force db m3", "start db");
        Assert.Equal("db/m3/db", _fleet.Running);
    }

    [Fact]
    public void Forgetting_spares_a_copy_in_use_and_does_not_promote_an_older_one()
    {
        _fleet.TypeOnSecond($"start {_fleet.Write("db.container", ContainerText("db", "data"))}");
        _fleet.Type("data use --empty db");

        _fleet.Fails("data forget db", "unload or destroy it first");
        _fleet.Type("destroy db");
        _fleet.Fails("data forget db m1", "has the current copy");
        Says("Forgot volume:data on m2", _fleet.Type("data forget db m2"));
        _fleet.Type("data forget volume:data");
        _fleet.RestartAll();
        Assert.Equal("", _fleet.Copies());
    }

    [Fact]
    public void The_list_has_the_data_of_a_destroyed_application()
    {
        _fleet.TypeOnSecond($"deploy --app shop {_fleet.Write("db.service", Service("Sticky=true"))}");
        _fleet.Start(Service("Sticky=true", "other"), "other");
        _fleet.Type("destroy --app shop --force");
        _fleet.Pass(400);

        Assert.Matches(@"^state:db\s+m2/m2\s+current\s+-\s+6min ago\s+shop-db.service\n$", _fleet.Type("data list --no-legend --app shop"));
        Says("""[{"data":"state:other","machine":"m1","host":null,"state":"current",""", _fleet.Type("data list -o json other"));
    }

    [Fact]
    public void The_empty_directory_of_a_guest_does_not_become_the_data_of_its_service()
    {
        _fleet.StartOn("m2", Service("Sticky=true"), "db");
        _fleet.LoseSecond();
        Says("choose that copy when that machine can take it", _fleet.Type($"start {_fleet.Write("reader.service", Service(""))}"));
        _fleet.BringSecondBack();

        _fleet.Fails("data use reader m1", "no copy of state:db on m1");
        _fleet.Fails("data use --empty reader", "is the data of db.service");
        _fleet.Type("data use reader m2");
        Assert.Equal("db/m2/db reader/m2/db", _fleet.Running);
    }

    [Theory]
    [InlineData("data use --force db m3", "db")]
    [InlineData("data use --empty db", "net")]
    public void A_choice_leaves_no_sticky_follower_behind_and_the_advice_works(string choice, string peer)
    {
        _fleet.StartOn("m2", Service("Sticky=true"), "db");
        _fleet.Start(Text("net", "MachineOf=db.service"), "net");
        _fleet.Start(Service($"Sticky=true\nMachineOf={peer}.service", "uploads"), "web");

        var (exit, refusal) = _fleet.Fleetctl(choice);
        _fleet.Pass(15);

        Assert.Equal((1, "db/m2/db net/m2/net web/m2/db"), (exit, _fleet.Running));
        Says("'fleetctl unload web.service'", refusal);
        Says("web.service starts empty", _fleet.Type("unload web", choice, "start web"));
        Assert.Equal(_fleet.PlaceOf("db"), _fleet.PlaceOf("web"));
    }

    [Fact]
    public void A_strict_follower_is_not_left_on_a_lost_machine_either()
    {
        _fleet.StartOn("m2", Service("Sticky=strict"), "db");
        _fleet.Start(Service("Sticky=strict\nMachineOf=db.service", "uploads"), "web");
        _fleet.LoseSecond();

        _fleet.Fails("data use --empty db", "'fleetctl unload web.service' first. Afterwards choose its data");
        _fleet.Type("unload web", "data use --empty db", "data use --empty web", "start web");

        Assert.Equal("db/m1/db web/m1/db", _fleet.Running);
    }

    [Fact]
    public void A_sticky_follower_with_the_same_data_moves_with_the_choice()
    {
        _fleet.StartOn("m2", Service("Sticky=true"), "db");
        _fleet.Start(Service("Sticky=true\nMachineOf=db.service"), "web");

        _fleet.Type("data use --force db m3");
        _fleet.Pass(15);

        Assert.Equal("db/m3/db web/m3/db", _fleet.Running);
    }
}
