using Coreutil.Fleet.Jobs;
using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Data;

// docs/reference/data.md, "When the machine cannot take the unit".
public sealed class StrictDataTests : IDisposable
{
    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_strict_unit_waits_for_a_drained_machine_and_each_start_says_so(bool namesDirectory)
    {
        _fleet.StartOn("m2", namesDirectory ? Service("Sticky=strict") : Text("db", "Sticky=strict"), "db");
        _fleet.Type("drain m2", "unload db");

        _fleet.Fails("start db", "db.service waits for its data");
        _fleet.Fails("start --no-block db", "on m2: the machine is drained");
        _fleet.Pass(30);
        Says("fleetctl data use --empty db.service", _fleet.Why("db"));
        Assert.Equal("", _fleet.Running);
        _fleet.Type("undrain m2");
        _fleet.Until(() => _fleet.Running == "db/m2/db");
    }

    [Fact]
    public void A_strict_unit_follows_its_copied_files_to_the_machine_of_a_new_file()
    {
        _fleet.Machines[1].Metadata = _fleet.Machines[1].Metadata.Add("disk", "old");
        _fleet.Machines[2].Metadata = _fleet.Machines[2].Metadata.Add("disk", "new");
        _fleet.RestartAll();
        _fleet.Type($"deploy {_fleet.Write("db.service", Service("Sticky=strict\nMachineMetadata=disk=old"))}");
        string deploy = $"deploy {_fleet.Write("db.service", Service("Sticky=strict\nMachineMetadata=disk=new"))}";

        _fleet.Fails(deploy, "run 'fleetctl stop db.service', copy its files, run 'fleetctl data use --force db.service MACHINE'");
        _fleet.Fails("data use --force db m3", "run 'fleetctl stop db.service', copy its files");
        _fleet.Type("stop db");
        Says("deploy the new one", _fleet.Type("data use --force db m3"));
        _fleet.Type(deploy, "start db");

        Assert.Equal("db/m3/db", _fleet.Running);
        Assert.Equal("state:db/m2/older state:db/m3/current", string.Join(' ', _fleet.Copies().Split(' ').Order()));
    }

    [Fact]
    public void A_deployment_fails_while_the_machine_is_forgotten_until_the_user_begins_anew()
    {
        string deploy = $"deploy --app shop {_fleet.Write("db.container", ContainerText("db", "data", "Sticky=strict"))}";
        _fleet.TypeOnSecond(deploy);
        _fleet.LoseSecond();
        _fleet.Type("forget-machine m2", "destroy --app shop --force");

        var begun = _fleet.Now;
        _fleet.Fails(deploy, "waits for its data volume:shop-data on m2");
        Assert.InRange((_fleet.Now - begun).TotalSeconds, 0, 30);
        Assert.Single(_fleet.Data.Uses);
        _fleet.Type("data use --app shop --empty db", deploy);
        _fleet.BringSecondBack();
        Assert.Equal(("shop-db/m1/db", "volume:shop-data/m1/current volume:shop-data/m2/older"), (_fleet.Running, _fleet.Copies()));
    }

    [Fact]
    public void A_deployment_that_ends_the_wait_says_so_before_its_first_step()
    {
        _fleet.StartOn("m2", Service("Sticky=strict"), "db");
        _fleet.Type("drain m2", "unload db");
        _fleet.Fails("start db", "waits for its data");

        Says("db.service starts empty on", _fleet.Type($"deploy --dry-run {_fleet.Write("db.service", Service("Sticky=false"))}"));
    }

    [Fact]
    public void An_empty_start_releases_a_unit_from_its_dead_machine()
    {
        _fleet.StartOn("m2", Service("Sticky=strict"), "db");
        _fleet.LoseSecond();

        _fleet.Fails("start db", "the machine does not answer");
        _fleet.Type("data use --empty db");
        Assert.Equal("db/m1/db", _fleet.Running);
    }

    [Fact]
    public void Scale_fails_while_an_instance_waits()
    {
        string scale = $"scale {_fleet.Write("db@.service", Service("Sticky=strict", "db-%i"))} 1";
        _fleet.TypeOnSecond(scale);
        _fleet.Type("destroy db@1", "drain m2");

        _fleet.Fails(scale, "db@1.service waits for its data");
        _fleet.Fails(scale, "waits for its data");
    }

    [Fact]
    public void A_run_does_not_succeed_without_strict_data()
    {
        _fleet.StartOn("m2", Service("Sticky=strict"), "db");
        _fleet.LoseSecond();

        _fleet.Fails($"run {_fleet.Write("dump.service", Dump())}", "waits for its data state:db on m2");
        Assert.Single(_fleet.Runs);
        Assert.Single(_fleet.Registry.Jobs);
    }

    [Fact]
    public void The_peer_of_a_strict_unit_waits_with_it()
    {
        _fleet.StartOn("m2", Text("net"), "net");
        _fleet.Start(Service("Sticky=strict\nMachineOf=net.service"), "db");
        _fleet.Type("unload db net");
        _fleet.LoseSecond();

        _fleet.Fails("start db net", "waits for its data");
        _fleet.BringSecondBack();
        Assert.Equal("db/m2/db net/m2/net", _fleet.Running);
    }

    [Fact]
    public void A_new_file_does_not_start_without_the_second_directory_that_it_names()
    {
        _fleet.StartOn("m2", Service("Sticky=true", "files"), "old");
        _fleet.Type("destroy old");
        _fleet.Start(Service("Sticky=strict"), "db");
        string both = Service("Sticky=strict", "db files");

        _fleet.Fails($"deploy {_fleet.Write("db.service", both)}", "data state:");
        Assert.Equal("db/m1/db", _fleet.Running);
        _fleet.Do(cancel => _fleet.User.ReplaceFileAsync(_fleet.Registry.Jobs["db.service"], new(UnitText.HashOf(both), both), cancel));
        _fleet.Pass(30);
        Says("waits for its data state:db on m1: its data state:files is on m2", _fleet.Why("db"));
        Assert.Equal(2, _fleet.Runs.Count);
    }

    [Theory]
    [InlineData("strict", true)]
    [InlineData("\"strict\"", true)]
    [InlineData("true", false)]
    public void Only_the_strict_form_needs_a_new_fleetd(string value, bool needsCoreutil)
    {
        Assert.Equal(needsCoreutil, new StoredUnit("", Service($"Sticky={value}")).NeedsNewerFleetd);
    }

    [Fact]
    public void Each_unit_of_a_group_needs_its_own_order_to_begin_anew()
    {
        _fleet.StartOn("m2", Service("Sticky=strict"), "db");
        _fleet.Start(Service("Sticky=strict\nMachineOf=db.service", "uploads"), "web");
        _fleet.LoseSecond();

        _fleet.Fails("data use --empty web", "follows db.service, which waits for its data");
        Assert.Equal("", _fleet.Running);
        _fleet.Type("data use --empty db");
        _fleet.Until(() => _fleet.Running == "db/m1/db web/m1/db");
    }

    [Theory]
    [InlineData("")]
    [InlineData("Once=true")]
    public void A_dump_waits_for_the_drained_machine_of_an_unloaded_strict_unit(string demands)
    {
        _fleet.StartOn("m2", Service("Sticky=strict"), "db");
        _fleet.Type("unload db", "drain m2");

        _fleet.Start(Dump(demands), "dump");
        Assert.Null(_fleet.PlaceOf("dump"));

        _fleet.Type("undrain m2");
        _fleet.Pass(15);
        Assert.Equal("m2", Assert.Single(_fleet.Runs, run => run.Unit == "dump.service").Machine);
    }
}
