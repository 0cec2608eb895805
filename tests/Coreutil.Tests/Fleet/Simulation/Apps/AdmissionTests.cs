using Coreutil.Fleet.Admission;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Tests.Fleet.Simulation.Applications;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Apps;

// docs/reference/admission.md
public sealed class AdmissionTests : IDisposable
{
    private static readonly string _image = $"[Container]\nImage=web@sha256:{new string('a', 64)}\n";
    private static readonly string _database = Text("db", "Sticky=strict\nPort=auto", "StateDirectory=db\n");

    // Templates whose second instance breaks a rule, by the words of the refusal.
    private static readonly Dictionary<string, (string File, string Text)> _templates = new()
    {
        ["collides with"] = ("t@.service", Text("t", "Port=800%i")),
        ["shares StateDirectory=db"] = ("t@.service", _database),
        ["shares Volume=data"] = ("t@.container", $"{_image}Volume=data:/d\n"),
        ["each other's container"] = ("t@.container", $"{_image}ContainerName=name%i\n"),
        ["of the application shop"] = ("t@.service", Text("t", "Sticky=true", "StateDirectory=data%i\n")),
    };

    private readonly ScriptedFleet _fleet = new();

    public static TheoryData<string> Rules => [.. _templates.Keys];

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [MemberData(nameof(Rules))]
    public void Each_command_is_refused_by_each_rule(string reason)
    {
        var (file, text) = _templates[reason];
        _fleet.Type($"deploy --app shop {_fleet.Folder(("db", Text("db", "Sticky=true", "StateDirectory=data2\n")))}");
        _fleet.Type($"submit {_fleet.Write("other.service", Text("o", "Port=8002"))} {_fleet.Write(file, text)}");
        _fleet.Type($"submit {_fleet.Write("named.container", $"{_image}ContainerName=name2")}");
        _fleet.Type("start --no-block t@1");
        string counted = _fleet.Write(file, $"{text}[X-Fleet]\nInstances=2\n");
        var template = _fleet.Registry.Jobs["t@.service"].Unit;
        string[] before = [.. _fleet.Registry.Jobs.Keys];

        var pace = new DeployPace(Batch: 1, MaxUnavailable: 1, TimeSpan.Zero, TimeSpan.FromMinutes(1));
        var rollback = new DeployRequest([new("t@2.service", Hash: template.Hash)], pace, Undoes: 1);
        Assert.Throws<FleetApiException>(() => _fleet.Do(cancel => _fleet.Operations.DeployAsync(rollback, cancel))).Message.Says(reason);
        Assert.Throws<FleetApiException>(() => _fleet.Do(
            cancel => _fleet.Operations.ChangeUnitAsync("t@2.service", new(template, TargetState.Launched), _fleet.Registry, cancel)))
            .Message.Says(reason);
        string harmless = _fleet.Write("first.service", Text("f"));
        foreach (string command in new[] { $"deploy {counted}", "scale t 2", $"start {harmless} t@2", "load t@2", "restart t@2" })
        {
            _fleet.Expect(1, command).Says(reason);
            Assert.Equal(before, _fleet.Registry.Jobs.Keys);
        }
    }

    [Fact]
    public void An_extra_instance_takes_no_port_of_another_service()
    {
        _fleet.Type($"submit {_fleet.Write("other.service", Text("o", "Port=8002"))}");
        _fleet.Start(Text("t", "Port=800%i\nCheck=/"), "t@1");

        _fleet.Expect(1, $"deploy --surge {_fleet.Write("t@.service", Text("new", "Port=800%i"))}").Says("Port=8002 collides");
        _fleet.Expect(1, $"drain --surge {_fleet.MachineOf("t@1").Id}").Says("Port=8002 collides");
    }

    [Theory]
    [InlineData("", 1)]
    [InlineData("Environment=DATA=/var/lib/db/%i\n", 0)]
    public void Instances_with_one_state_directory_start_only_with_paths_of_their_own(string setting, int code)
    {
        _fleet.Type($"submit {_fleet.Write("db@.service", Text("db", "Sticky=strict", $"StateDirectory=db\n{setting}"))}");

        _fleet.Type("start db@1");

        _fleet.Expect(code, "start db@2").Says("shares StateDirectory=db");
    }

    [Fact]
    public void A_violation_that_exists_can_be_deployed_and_repaired_but_not_worsened()
    {
        _fleet.Start(_database, "db@1", "db@2");

        _fleet.Type($"deploy {_fleet.Folder(("db@", $"{_database}Memory=1M\n"))}").Says("Note: db@1.service shares StateDirectory=db");
        _fleet.Expect(1, "scale db 3").Says("db@3.service shares");
        _fleet.Type("stop db@2");
        _fleet.Type("start db@2");
        _fleet.Type("destroy db@2");
        _fleet.Pass(5);
        _fleet.Type("start db@2").Says("Note: db@2.service shares");
        string repair = _fleet.Type($"deploy {_fleet.Folder(("db@", $"{_database}Conflicts=db@*\n"))}");
        Assert.DoesNotContain("shares", repair, StringComparison.Ordinal);
    }

    [Fact]
    public void A_collision_that_exists_is_a_warning_but_excuses_no_other_one()
    {
        const string Routed = "Port=auto\nCheck=/\nRoute=http://a.test";
        _fleet.Start(Text("v1", Routed), "a", "b");
        _fleet.Start(Text("v1", $"{Routed}/c"), "c");

        _fleet.Type($"deploy {_fleet.Folder(("b", Text("v2", Routed)))}").Says("Note: b.service: Route=http://a.test collides");
        _fleet.Expect(1, $"deploy {_fleet.Folder(("b", Text("v3", $"{Routed}\nRoute=http://a.test/c")))}").Says("of c.service");
    }

    [Fact]
    public void A_forgotten_app_starts_nothing_on_its_data()
    {
        string folder = _fleet.Folder(("db", _database), ("job", Text("j", "Once=true")));
        _fleet.Type($"deploy --app shop {folder}");

        _fleet.Expect(1, $"deploy {folder}").Says("add --app shop");
        _fleet.Type($"deploy --dry-run {folder}/job.service").Says("Note: job.service is a new unit beside shop-job.service");
        _fleet.Type("destroy --app shop");
        _fleet.Expect(1, $"deploy {folder}").Says("has the data of the application shop: add --app shop");
        _fleet.Expect(1, $"start {folder}/db.service").Says("add --app shop");
        _fleet.Type($"deploy --app store {folder}").Says("Note: store-db.service: StateDirectory=db has the data of");
    }

    [Theory]
    [InlineData("start", "MachineOf=shop-db.service")]
    [InlineData("deploy", "Once=true")]
    [InlineData("deploy", "Sticky=true\nMachineOf=shop-db.service")]
    public void A_job_and_a_tied_unit_may_use_the_data_of_an_application(string command, string settings)
    {
        string folder = _fleet.Folder(("db", _database));
        _fleet.Type($"deploy --app shop {folder}");

        string output = _fleet.Type($"{command} {_fleet.Write("dump.service", Text("dump", settings, "StateDirectory=db\n"))}");

        Assert.DoesNotContain("Note:", output + _fleet.Type($"deploy --app shop {folder}/db.service"), StringComparison.Ordinal);
    }

    [Fact]
    public void Run_starts_no_second_copy_on_live_data()
    {
        _fleet.Start(_database, "db");

        _fleet.Expect(1, "run db").Says("a second copy");
        _fleet.Expect(1, $"run {_fleet.Write("copy.service", _database)}").Says("a second copy");
        Assert.Null(JudgeStart("dump-run-0123abcd", Text("dump", "Once=true", "StateDirectory=db\n")).Refusal);
        _fleet.Type("stop db");
        Assert.Null(JudgeStart("db-run-0123abcd", $"{_database}Once=true\n").Refusal);
    }

    [Fact]
    public void Clients_do_not_alternate_between_separate_data_unnoticed()
    {
        string apart = $"{_database}Port=auto\nConflicts=db*\n";
        string routed = Text("web", "Sticky=true\nPort=auto\nRoute=http://a.test\nConflicts=web@*", "StateDirectory=uploads\n");
        _fleet.Start(apart, "db");
        _fleet.Start(routed, "web@1");
        _fleet.Start(Text("c", "Connect=db:5432"), "client");

        JudgeStart("db@1", apart).Refusal!.Says("the clients of Connect=db alternate");
        JudgeStart("web@2", routed).Refusal!.Says("the clients of Route=http://a.test alternate");
        _fleet.Type("destroy db").Says("Note: client.service has Connect=db:5432, which reaches nothing");
    }

    [Fact]
    public void A_global_unit_leaves_no_machine_that_lacks_an_engine_and_no_worker_in_silence()
    {
        _fleet.Start(Text("g", "Global=true"), "g");
        var registry = _fleet.Registry;
        var bare = registry.Machines.Values.Last() with { ContainerEngine = null, IsMember = false };
        var member = registry.Machines.Values.First() with { IsMember = true };
        registry = registry with { Machines = registry.Machines.SetItem(bare.Id, bare).SetItem(member.Id, member) };
        var pace = new DeployPace(Batch: 1, MaxUnavailable: 1, TimeSpan.Zero, TimeSpan.FromMinutes(1));
        Deployment? plan = null;

        Assert.Throws<FleetApiException>(() => Plan("[X-Fleet-Container]\nImage=g\n[X-Fleet]\nGlobal=true\n")).Message.Says("would lose");
        Plan(Text("g", "Global=true\nMembersOnly=true"));
        plan!.AdmissionNotes![^1].Says($"g.service stops on Machine({bare.Id})");

        void Plan(string text) => _fleet.Do(async cancel =>
            plan = await _fleet.OperationsOn(() => registry).DeployAsync(new([new("g.service", text)], pace, IsDryRun: true), cancel));
    }

    [Theory]
    [InlineData("deploy")]
    [InlineData("start")]
    [InlineData("run")]
    public void A_refusal_comes_before_the_upload(string command)
    {
        _fleet.Start(_database, "db");
        _fleet.Write("program", "large");

        // This driver takes no uploads, so an attempt would end with another error.
        _fleet.Expect(1, $"{command} {_fleet.Write("copy.service", $"{_database}Fetch=./program\n")}").Says("StateDirectory=db");
    }

    [Fact]
    public void A_refused_replacement_stops_no_unit_of_its_command_line()
    {
        _fleet.Start(Text("v1"), "a", "b");
        string folder = _fleet.Folder(("a", Text("v2", "Port=80")), ("b", Text("v2", "Port=80")));

        _fleet.Expect(1, $"start --replace {folder}/a.service {folder}/b.service").Says("Error creating units: failed creating unit");

        Assert.Empty(_fleet.Stops);
    }

    [Theory]
    [InlineData("Volume=data:/d", "Volume=wiki-data:/d")]
    [InlineData("Network=back", "Network=wiki-back")]
    public void Two_names_do_not_newly_become_one(string first, string second)
    {
        string deploy = $"deploy --app wiki {_fleet.Folder()}";
        _fleet.Write("db.container", $"{_image}{first}\n");
        _fleet.Type(deploy);

        WriteWeb(second);
        _fleet.Expect(1, deploy).Says("get the same name wiki-");
        WriteWeb(first);
        _fleet.Type(deploy);
        WriteWeb(second);
        Assert.Matches("(?s)Nothing to do.*Note: .* get the same name", _fleet.Type(deploy));

        void WriteWeb(string line) => _fleet.Write("web.container", $"{_image}{line}\n[X-Fleet]\nMachineOf=db.service\n");
    }

    [Fact]
    public void A_rollback_brings_no_timer_back_to_a_service_that_has_become_a_job()
    {
        var timer = ("purge.timer", "[Timer]\nOnCalendar=2040-01-01\n");
        _fleet.Type($"deploy --app shop {_fleet.Folder(timer, ("purge", Text("p", settings: "Type=oneshot\n")))}");
        _fleet.Type($"deploy --app shop --prune {_fleet.Folder(("purge", Text("p", "Once=true")))}");

        _fleet.Expect(1, "rollback --app shop").Says("cannot start shop-purge.service, which has Once=true by now");
    }

    [Theory]
    [InlineData("db", "db/wal", 1)]
    [InlineData("db/wal", "db", 1)]
    [InlineData("db/wal", "db/wal2", 0)]
    public void A_directory_in_or_around_that_of_another_application_is_refused(string present, string wanted, int code)
    {
        _fleet.Release(("db", Text("db", "Sticky=true", $"StateDirectory={present}\n")));
        string folder = _fleet.Folder(("db", Text("db", "Sticky=true", $"StateDirectory={wanted}\n")));

        _fleet.Expect(code, $"deploy --app b {folder}").Says(code == 0 ? "is done" : "is in use by a-db.service");
    }

    private Verdict JudgeStart(string unit, string text)
    {
        string name = $"{unit}.service";
        return new AdmissionRequest { Units = [name], Files = [new(name, text)], DesiredState = "launched" }.Judge(_fleet.Registry);
    }
}
