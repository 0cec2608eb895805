using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;
using Coreutil.Tests.Fleet.Simulation.Applications;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Apps;

// docs/reference/surge.md.
public sealed class StandInTests : IDisposable
{
    private const string Routed = "Port=auto\nCheck=/\nRoute=http://a.test\n";
    private const string Surging = Routed + "Surge=true\nDeployTimeoutSec=30\n";
    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [SlowTest]
    [InlineData("web", "", "shop-web")]
    [InlineData("web", "Sticky=strict\nMachineID=m1", "shop-web")]
    [InlineData("web", "Sticky=strict\nImageVolumes=keep", "shop-web")]
    [InlineData("web@", "Instances=1\nConflicts=web@*", "shop-web@1")]
    public void A_container_with_a_volume_is_released_and_rolled_back_without_a_gap(string name, string demands, string unit)
    {
        _fleet.Type(Release("v1"));
        string record = string.Join(' ', _fleet.Registry.Data.Records.SelectMany(one => one.Uses));

        Serve(Release("v2")).Says("surge.service starts first");
        Assert.Equal($"{unit}/m1/v2", _fleet.Running);
        Serve("rollback --app shop");

        Assert.Equal($"{unit}/m1/v1", _fleet.Running);
        Assert.Equal(5, Assert.Single(_fleet.Data.Uses.GroupBy(use => (use.Machine, use.Data))).Count());
        Assert.Equal(record, string.Join(' ', _fleet.Registry.Data.Records.SelectMany(one => one.Uses)));

        string Release(string program) =>
            $"deploy --app shop {_fleet.Write($"{name}.container", ContainerText(program, "data%i", Surging + demands))}";
    }

    [Fact]
    [SlowTest]
    public void An_imported_service_whose_only_volume_is_its_images_is_released_beside_its_database()
    {
        string database = _fleet.Write("db.container", ContainerText("db", "data", "Sticky=strict\nImageVolumes=keep"));
        _fleet.Type(Release("v1"));
        _fleet.Drain("m1");

        Serve(Release("sick"), code: 1);
        Serve(Release("v2"));
        Serve("rollback --app shop");

        Assert.Equal(("shop-db/m1/db shop-web/m1/v1", 1), (_fleet.Running, _fleet.RunsOf("shop-db").Length));
        Assert.DoesNotContain("surge", _fleet.Type("data list"), StringComparison.Ordinal);

        string Release(string program)
        {
            string text = ContainerText(program, "none", Surging + "MachineOf=db.service\nImageVolumes=keep\n[Container]\nVolume=");
            return $"deploy --app shop {database} {_fleet.Write("web.container", text)}";
        }
    }

    [Fact]
    public void A_renamed_unit_takes_over_the_data_and_has_a_stand_in_at_its_next_release()
    {
        _fleet.Type(Release("web", "v1"));
        _fleet.Type(Release("site", "v1")).Says("stops first");

        Serve(Release("site", "v2"));

        Assert.Equal("shop-site/m1/v2", _fleet.Running);
        Assert.Single(_fleet.Data.Uses.DistinctBy(use => (use.Machine, use.Data)));

        string Release(string name, string program)
        {
            string file = _fleet.Write($"{name}.container", ContainerText(program, "data", Surging));
            string directory = Path.GetDirectoryName(file)!;
            Array.ForEach([.. Directory.GetFiles(directory).Except([file])], File.Delete);
            return $"deploy --prune --app shop {directory}";
        }
    }

    [Theory]
    [InlineData("sick", "status 500")]
    [InlineData("false", "web@surge.service failed")]
    public void A_bad_release_gets_no_request_and_stops_nothing(string program, string reason)
    {
        _fleet.Type(Deploy("v1"));

        string text = Serve(Deploy(program), code: 1, () => Assert.Equal(["web.service/m1"], _fleet.Behind("a.test")));

        text.Says(reason);
        Assert.DoesNotContain("is down", text, StringComparison.Ordinal);
        Assert.Equal(("web/m1/v1", 1), (_fleet.Running, _fleet.RunsOf("web").Length));
        Serve(Deploy("v2"));
    }

    [Fact]
    public void The_file_that_starts_decides_whether_two_copies_run()
    {
        _fleet.Type(Deploy("v1", Routed));
        Serve(Deploy("v2"));
        _fleet.Type("rollback");
        _fleet.Type($"{Deploy("v3", Routed)} --surge").Says("stops before its new version starts");

        Assert.Single(_fleet.RunsOf("web@surge"));
    }

    [Fact]
    public void A_new_secret_is_tested_beside_the_old_one()
    {
        _fleet.SetSecret("key", "one");
        _fleet.Type(Deploy("v1", Surging + "Credential=key"));

        Serve($"secret set key {_fleet.Write("value", SimulatedHost.BadValue)}", code: 1);
        Serve($"secret set key {_fleet.Write("value", "two")}");

        Assert.Equal(("web/m1/v1", "two"), (_fleet.Running, _fleet.Find("web")!.Credentials["key"]));
    }

    [Theory]
    [InlineData(Surging, 0, 1)]
    [InlineData(Surging, 1, 1)]
    [InlineData(Surging, 2, 2)]
    [InlineData(Routed, 2, 1)]
    public void An_abort_leaves_no_gap(string old, int stage, int standIns)
    {
        _fleet.Type(Deploy("v1", old));
        _fleet.Begin(Deploy("v2"));
        _fleet.Until(() => _fleet.Behind("a.test").Length == 2);
        _fleet.Until(() => stage < 1 || _fleet.Behind("a.test").Length == 1);
        _fleet.Until(() => stage < 2 || _fleet.Behind("a.test").Length == 2);

        Serve("rollback");

        Assert.Equal(("web/m1/v1", standIns), (_fleet.Running, _fleet.RunsOf("web@surge").Length));
    }

    [Fact]
    public void A_version_that_fails_late_in_both_copies_is_restored()
    {
        BeginRelease();
        _fleet.Machines[0].Host.Sick = "v2";

        Assert.Equal((OperationPhase.Restored, "web/m1/v1"), (_fleet.Finish(), _fleet.Running));
    }

    [Fact]
    public void A_new_engine_ends_the_release()
    {
        BeginRelease();
        Array.ForEach([.. _fleet.Machines], _fleet.RestartFleetd);

        Assert.Equal((OperationPhase.Done, "web/m1/v2"), (_fleet.Finish(), _fleet.Running));
        Assert.Single(_fleet.RunsOf("web@surge"));
    }

    [Fact]
    public void A_drain_during_the_release_leaves_both_copies_with_their_data()
    {
        BeginRelease();
        _fleet.Drain("m1");

        Assert.Equal((OperationPhase.Done, "web/m1/v2"), (_fleet.Finish(), _fleet.Running));
        Assert.All(_fleet.Data.Uses, use => Assert.Equal("m1", use.Machine));
    }

    [Fact]
    [SlowTest]
    public void A_stop_of_the_unit_takes_its_stand_in_along()
    {
        BeginRelease("--wait 5m");
        _fleet.Type("stop web");
        _fleet.Pass(20);

        Assert.Equal(("", OperationPhase.Restored), (_fleet.Running, _fleet.Progress.Phase));
    }

    [Fact]
    public void Followers_and_clients_keep_running_also_on_a_drained_machine()
    {
        _fleet.Type($"{Deploy("v1")} {_fleet.Files(("side", Text("side", "MachineOf=web.service")))}");
        _fleet.Drain("m1");

        Serve(Deploy("v2"), check: () =>
        {
            var table = new RoutingTable(_fleet.Registry);
            Assert.NotEmpty(table.EndpointsOf(table.UnitsOf("web")));
        });

        Assert.Equal(("side/m1/side web/m1/v2", 1), (_fleet.Running, _fleet.RunsOf("side").Length));
        Assert.All(_fleet.Data.Uses, use => Assert.Equal(("m1", "/var/lib/web"), (use.Machine, use.Data)));
    }

    [Theory]
    [InlineData("web", "", "web@surge", "m1")]
    [InlineData("web", "Memory=600M", "web@surge", "m2")]
    [InlineData("web@", "Instances=1", "web@2", "m2")]
    public void Without_data_the_extra_instance_may_use_another_machine(string name, string demands, string extra, string machine)
    {
        _fleet.Type($"deploy {_fleet.Files((name, Text("v1", Surging + demands)))}");
        Serve($"deploy {_fleet.Files((name, Text("v2", Surging + demands)))}");

        Assert.Equal(machine, Assert.Single(_fleet.RunsOf(extra)).Machine);
    }

    [Fact]
    public void A_stand_in_that_does_not_fit_beside_the_data_is_refused()
    {
        _fleet.Type(Deploy("v1", Surging + "Memory=600M"));

        _fleet.Expect(1, Deploy("v2", Surging + "Memory=600M")).Says("no machine fits web@surge.service");
        Assert.Empty(_fleet.Stops);
    }

    [Fact]
    public void No_stand_in_starts_away_from_strict_data()
    {
        _fleet.StartOn("m2", Text("v0", "Sticky=strict", "StateDirectory=web\n"), "former");
        _fleet.Type("destroy former");
        _fleet.StartOn("m1", Text("v1", Surging), "web");

        _fleet.Type(Deploy("v2", sticky: "strict")).Says("names data on another machine");
        Assert.All(_fleet.Data.Uses, use => Assert.Equal("m2", use.Machine));
    }

    [Fact]
    public void A_new_user_never_takes_the_directory_from_the_running_version()
    {
        _fleet.Type(Deploy("v1"));

        _fleet.Type(Deploy("v2", Surging + "[Service]\nUser=other")).Says("the owner of its directories changes");
        Assert.Empty(_fleet.RunsOf("web@surge"));
    }

    [Theory]
    [InlineData("web.service", "Port=8080", "share port 8080")]
    [InlineData("web.service", "Check=http://:8080/", "share port 8080")]
    [InlineData("web.service", "Port=auto\nAnnounce=/web", "share Announce=/web")]
    [InlineData("web.service", "Port=auto\nAnnounce=/web/%n", null)]
    [InlineData("web.service", "[Service]\nPIDFile=/run/%N", "share PIDFile=/run/web")]
    [InlineData("web.service", "[Service]\nRuntimeDirectory=web", "share RuntimeDirectory=web")]
    [InlineData("web.service", "[Service]\nRuntimeDirectory=web\nRuntimeDirectoryPreserve=yes", null)]
    [InlineData("web.service", "[Service]\nExecStartPre=/bin/docker run -d --name web image", "share the container web")]
    [InlineData("web@1.service", "[Service]\nDynamicUser=yes\nStateDirectory=web", "name the user")]
    [InlineData("web@1.service", "Port=8080", "share port 8080")]
    [InlineData("web@1.service", "Port=8080\nConflicts=web@*", null)]
    [InlineData("web@1.service", "Port=808%i", null)]
    [InlineData("web@1.service", "Port=808%i\nSticky=true", "share port 8081")]
    [InlineData("web.container", "Port=80\n[Container]\nPublishPort=127.0.0.1::81", null)]
    [InlineData("web.container", "Port=80\n[Container]\nNetwork=host", "share port 80")]
    [InlineData("web.container", "[Container]\nPublishPort=127.0.0.1:81:80/udp", "share PublishPort=")]
    [InlineData("web.container", "[Container]\nContainerName=web", "share ContainerName=web")]
    [InlineData("web.container", "[Container]\nContainerName=%N", "remove ContainerName=")]
    public void What_two_copies_cannot_share_is_refused_at_the_first_deployment(string file, string lines, string? reason)
    {
        string demands = $"Surge=true\n{lines}";
        string text = file == "web.container" ? ContainerText("v1", "data", demands) : Text("v1", demands);

        _fleet.Expect(reason is null ? 0 : 1, $"deploy --dry-run {_fleet.Write(file, text)}").Says(reason ?? "create");
    }

    [Fact]
    public void A_stand_in_has_the_names_and_the_user_of_its_unit_but_no_alias()
    {
        string text = Text("v1 %n %N %p%i 5%%n %H", Surging, "DynamicUser=yes\n[X-Fleet-Container]\nNetworkAlias=web\n");

        string made = StandIn.Of(Job.Planned("web.service", new("", text), TargetState.Launched), deployment: 1).Unit.Text;

        made.Says("/bin/v1 web.service web %p 5%%n %H\n");
        made.Says("\nUser=web\n");
        Assert.DoesNotContain("NetworkAlias", made, StringComparison.Ordinal);
    }

    private string Deploy(string program, string demands = Surging, string sticky = "true") =>
        $"deploy {_fleet.Files(("web", Text(program, $"Sticky={sticky}\n{demands}", "StateDirectory=%N\n")))}";

    /// <summary>Returns when only the stand-in serves.</summary>
    private void BeginRelease(string options = "")
    {
        _fleet.Type(Deploy("v1"));
        _fleet.Begin($"{Deploy("v2")} {options}");
        _fleet.Until(() => _fleet.Behind("a.test") is ["web@surge.service/m1"]);
    }

    /// <summary>Runs a command during which the route must always have an instance, and returns its output.</summary>
    private string Serve(string line, int code = 0, Action? check = null)
    {
        var (exit, screen) = _fleet.Begin(line);
        _fleet.Until(() =>
        {
            Assert.NotEmpty(_fleet.Behind("a.test"));
            check?.Invoke();
            return exit.IsCompleted;
        });
        Assert.True(exit.GetAwaiter().GetResult() == code, screen.Output + screen.Error);
        return screen.Output + screen.Error;
    }
}
