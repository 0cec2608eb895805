using Coreutil.Fleet.Data.Requests;
using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Data;

/// <summary>What a new file, a drain or the choice of a copy could leave behind (docs/reference/data.md).</summary>
public sealed class LeftDataTests : IDisposable
{
    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData("deploy", "other")]
    [InlineData("deploy --dry-run", "db/v2")]
    [InlineData("start --replace", "other")]
    public void A_strict_unit_keeps_the_name_of_its_data_and_the_advice_works(string command, string directory)
    {
        _fleet.Type($"deploy {Strict("db")}");

        _fleet.Fails($"{command} {Strict(directory)}", $"would start empty in StateDirectory={directory}");
        Assert.Single(_fleet.Runs);
        _fleet.Type($"deploy {Strict($"db {directory}")}");
        _fleet.Fails($"deploy {Strict(directory)}", "add --abandon state:db");
        Says("does not name its data state:db, which stays", _fleet.Type($"deploy --abandon state:db {Strict(directory)}"));
        Assert.DoesNotContain("state:db", _fleet.Type("destroy db", $"deploy {Strict(directory)}"), StringComparison.Ordinal);

        string Strict(string names) => _fleet.Write("db.service", Service("", names));
    }

    [Theory]
    [InlineData("status")]
    [InlineData("destroy db")]
    public void Another_volume_is_refused_as_an_empty_start(string between)
    {
        _fleet.Type($"deploy {_fleet.Write("db.container", ContainerText("db", "data"))}", between);

        _fleet.Fails($"deploy {_fleet.Write("db.container", ContainerText("db", "dat"))}", "would start empty in Volume=dat,");
    }

    [Fact]
    public void One_refusal_has_the_options_for_all_data_and_the_rollback_needs_none()
    {
        _fleet.Type($"deploy {Files("a b", "c")}");

        string options = _fleet.Fleetctl($"deploy {Files("new-a", "new-c")}").Text.Split(", add ")[^1].Trim();

        Assert.Equal("--abandon state:a --abandon state:b --abandon state:c", options);
        _fleet.Type($"deploy {options} {Files("new-a", "new-c")}");
        Says("Note: db.service: its new file does not name its data state:new-a", _fleet.Type("rollback"));

        string Files(string first, string second) =>
            $"{_fleet.Write("db.service", Service("", first))} {_fleet.Write("web.service", Service("", second))}";
    }

    [Fact]
    public void A_drain_moves_a_guest_only_after_its_service_and_to_the_same_machine()
    {
        _fleet.StartOn("m2", Service("Sticky=true"), "db");
        _fleet.Start(Service(""), "reader");

        _fleet.Type("drain m2", "unload db");
        _fleet.Pass(30);
        Assert.Equal("reader/m2/db", _fleet.Running);
        _fleet.Type("start db");
        _fleet.Pass(30);
        Assert.Equal("db/m1/db reader/m1/db", _fleet.Running);
        Says("WARNING: reader.service ", _fleet.Type("undrain m2", "unload db", "start db"));
    }

    [Fact]
    public void A_run_waits_as_long_as_its_sticky_service_does()
    {
        string run = $"run {_fleet.Write("dump.service", Dump())}";
        _fleet.StartOn("m2", Service("Sticky=true"), "db");
        _fleet.LoseSecond();

        _fleet.Fails(run, "waits for its data state:db on m2");
        Assert.Single(_fleet.Runs);
        _fleet.Type("unload --no-block db", "start db");
        Says("copy with 'fleetctl data use db.service m1'", _fleet.Type($"start {_fleet.Write("job.service", Dump("Once=true"))}"));
    }

    [Theory]
    [SlowTest]
    [InlineData("StateDirectory=db\n", "m1", "early", "late")]
    [InlineData("StateDirectory=db\n", "m2", "late", "early")]
    [InlineData("[Unit]\nAfter=db.service\n", "m1", "early", "late")]
    [InlineData("[Unit]\nAfter=db.service\n", "m2", "late", "early")]
    public void A_choice_names_the_jobs_that_worked_on_the_other_copy(string tie, string machine, string lost, string kept)
    {
        _fleet.StartOn("m2", Service("Sticky=true"), "db");
        _fleet.Type(Migrate("early"), "drain m2 m3", "unload db", "start db", Migrate("late"), "undrain m2 m3");

        string output = _fleet.Type($"data use db {machine}");

        Says($"'fleetctl restart {lost}.service'", output);
        Assert.DoesNotContain($"restart {kept}", output, StringComparison.Ordinal);
        Says($"'fleetctl restart {kept}.service'", _fleet.Type("data use --empty db"));

        string Migrate(string name) =>
            $"deploy {_fleet.Write($"{name}.service", Text("migrate", "Once=true\nSticky=false", $"Type=oneshot\n{tie}"))}";
    }

    [Theory]
    [SlowTest]
    [InlineData("start", "job.service has not finished its command")]
    [InlineData("deploy", "job.service has not finished its command")]
    public void A_choice_cuts_no_job_off(string command, string reason)
    {
        _fleet.Start(Service("Sticky=true"), "db");
        string file = _fleet.Write("job.service", Text("long", "Once=true", "StateDirectory=db\n"));
        _fleet.Begin($"{command} {file}", TestContext.Current.CancellationToken);
        _fleet.Until(() => _fleet.Runs.Count == 2);

        _fleet.Fails("data use --empty db", reason);
        _fleet.Until(() => _fleet.Registry.Jobs["job.service"].HasRun);
        _fleet.Pass(30);
        _fleet.Type("data use --empty db");
    }

    [Fact]
    public void A_waiting_job_names_its_risk_also_if_there_is_a_second_copy()
    {
        _fleet.StartOn("m2", Service("Sticky=true"), "db");
        _fleet.Type("drain m2", "unload db", "start db", "undrain m2", "unload db", "start db");
        _fleet.LoseSecond();

        _fleet.Fails($"start {_fleet.Write("job.service", Dump("Once=true"))}", "give up the data with 'fleetctl unload db.service'");
    }

    [Fact]
    public void An_empty_start_avoids_files_that_are_on_no_record()
    {
        _fleet.StartOn("m2", Service("Sticky=strict"), "db");
        var data = new RegistryData(_fleet.User, _ => Task.FromResult(_fleet.Registry), TimeProvider.System)
        {
            HasFilesAsync = (machine, _, _) => Task.FromResult<bool?>(machine == "m1"),
        };

        _fleet.Do(cancel => data.UseDataAsync(new("db.service", IsEmpty: true), cancel));
        _fleet.Pass(15);

        Assert.Equal("db/m3/db", _fleet.Running);
    }
}
