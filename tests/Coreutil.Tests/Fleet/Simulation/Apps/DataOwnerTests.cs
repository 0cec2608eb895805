using Coreutil.Fleet.Registry.Data;
using Coreutil.Tests.Fleet.Simulation.Applications;
using Coreutil.Tests.Fleet.Simulation.Reservations;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Apps;

// docs/reference/data.md, "Its owner".
public sealed class DataOwnerTests : IDisposable
{
    private static readonly (string, string) _db = ("db", Text("db", settings: "StateDirectory=notes\n"));
    private readonly ScriptedFleet _fleet = new();

    private DataRecord Record => Assert.Single(_fleet.Registry.Data.Records);

    public void Dispose() => _fleet.Dispose();

    [Fact]
    public void A_service_takes_left_data_over_with_its_ID_and_a_dump_does_not()
    {
        _fleet.Type(_fleet.Deploy("shop", _db));
        string? id = Record.Id;
        _fleet.Type("destroy --app shop");
        _fleet.Pass(10);

        _fleet.Type(_fleet.Deploy("tools", ("dump", Text("dump", "Once=true", "Type=oneshot\nStateDirectory=notes\n"))));
        Assert.Equal("shop", Record.Owner);
        _fleet.Type("destroy --app tools");
        _fleet.Type(_fleet.Deploy("blog", _db)).Says("has the data of the application shop");

        Assert.Equal((id, "blog"), (Record.Id, Record.Owner));
    }

    [Theory]
    [InlineData("apps")]
    [InlineData("destroy --app shop")]
    public void Start_makes_no_second_writer_of_the_owners_own_file(string before)
    {
        _fleet.Type(_fleet.Deploy("shop", _db));
        _fleet.Type(before);

        _fleet.Expect(1, $"start {_fleet.Files(_db)}").Says("add --app shop");
    }

    [Fact]
    public void A_preview_gets_the_data_of_a_permanent_namesake_only_on_request()
    {
        _fleet.Type(_fleet.Deploy("shop", _db));
        _fleet.Type("destroy --app shop");

        _fleet.Expect(1, $"{_fleet.Deploy("shop", _db)} --expire 1h").Says("add --share /var/lib/notes");
        _fleet.Type($"{_fleet.Deploy("shop", _db)} --expire 1h --share /var/lib/notes");

        Assert.Null(Record.Preview);
    }

    [Fact]
    public void The_former_owner_is_told_who_has_its_data()
    {
        _fleet.Type(_fleet.Deploy("shop", _db));
        _fleet.Type("destroy --app shop");
        _fleet.Type(_fleet.Deploy("blog", ("db", Text("db", "Sticky=false", "StateDirectory=notes\n"))));

        _fleet.Expect(1, _fleet.Deploy("shop", _db)).Says("first run 'fleetctl destroy blog-db.service'");
    }

    [Fact]
    public void A_destroy_names_the_units_that_it_cannot_reach()
    {
        _fleet.Type(_fleet.Deploy("shop", ("db", Text("db", "MachineID=m3", "StateDirectory=notes\n"))));
        _fleet.Do(_fleet.Machines[2].Kill);
        _fleet.Pass(35);

        _fleet.Type("destroy --app shop").Says("shop-db.service may run until m3 answers again");
    }

    [Fact]
    public void Later_data_of_the_same_name_has_another_ID()
    {
        _fleet.Type(_fleet.Deploy("shop", _db));
        string? id = Record.Id;
        _fleet.Type("destroy --app shop");
        _fleet.Pass(10);
        _fleet.Type("data forget state:notes");

        _fleet.Type(_fleet.Deploy("shop", _db));

        Assert.NotEqual(id, Record.Id);
    }

    [Fact]
    public void The_end_of_a_preview_spares_data_that_anything_else_has_used()
    {
        _fleet.Type($"{_fleet.Deploy("pr", _db)} --expire 1h");
        Assert.Equal(("pr", _fleet.Registry.FindPreview("pr")!.Id), (Record.Owner, Record.Preview));

        _fleet.Start(Text("reader", "MachineOf=pr-db.service", "StateDirectory=notes\n"), "reader");

        Assert.Null(Record.Preview);
    }

    [Fact]
    public void A_file_that_is_deployed_alone_joins_no_volume_by_its_prefixed_name()
    {
        _fleet.Type($"deploy --app shop {_fleet.Write("db.container", ContainerText("db", "data"))}");
        string web = _fleet.Write("web.container", ContainerText("web", "shop-data", "MachineOf=shop-db.service"));

        _fleet.Expect(1, $"deploy --app shop {web}").Says("is a volume of shop-db.service");

        _fleet.Type("destroy shop-db");
        _fleet.Pass(10);
        web = _fleet.Write("web.container", ContainerText("web", "shop-data"));
        _fleet.Type($"deploy --app shop {web}").Says("has the data of the destroyed shop-db.service");
    }

    [Fact]
    public void A_destroyed_unit_begins_anew_only_if_a_machine_has_no_copy()
    {
        _fleet.Type(_fleet.Deploy("shop", _db));
        _fleet.Type("data use --empty shop-db");
        _fleet.Type("data use --empty shop-db");
        _fleet.Type("destroy --app shop");
        _fleet.Pass(10);

        _fleet.Expect(1, "data use --empty shop-db").Says("no machine without a copy");
    }
}
