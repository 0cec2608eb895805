using Coreutil.Fleet.Registry.Records;
using Coreutil.Tests.Fleet.Simulation.Applications;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Retries;

// docs/reference/operations.md: a running job ends first, and the result is true.
public sealed class ResultTests : IDisposable
{
    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData("drain m1")]
    [InlineData("secret set key FILE")]
    public void The_service_of_a_timer_ends_first_without_a_type(string line)
    {
        _fleet.SetSecret("key", "one");
        string files = _fleet.Files(("backup", Text("batch", "Credential=key")), ("backup.timer", "[Timer]\nOnCalendar=*:*:00\n"));
        _fleet.Type($"deploy {files}");
        _fleet.Until(() => _fleet.RunsOf("backup").Length > 0);
        _fleet.Pass(3);

        _fleet.Type(line.Replace("FILE", _fleet.Write("value", "two"), StringComparison.Ordinal));

        Assert.DoesNotContain("backup.service/m1", _fleet.Stops);
    }

    [Theory]
    [InlineData("v1")]
    [InlineData("v2")]
    public void A_deployment_fails_while_an_unchanged_unit_is_down(string versionOfOther)
    {
        _fleet.Start(Text("v1"), "a", "b");
        Crash("a");
        string line = $"deploy {_fleet.Files(("a", Text("v1")), ("b", Text(versionOfOther)))}";

        _fleet.Expect(1, line).Says("a.service has this file already, but is failed");
        Assert.Equal($"b/m2/{versionOfOther}", _fleet.Running);

        _fleet.Type("restart a");
        _fleet.Type(line).Says("Nothing to do");
    }

    [Fact]
    public void The_state_of_an_earlier_boot_is_no_health()
    {
        string line = $"deploy --timeout 10s {_fleet.Files(("a", Text("v", $"Sticky=true\n{SimulatedDownloads.Line("v")}")))}";
        _fleet.Type(line);
        var machine = _fleet.MachineOf("a");
        machine.Downloads.EmptyCache();
        machine.Downloads.IsServerAway = true;

        _fleet.Reboot(machine);
        _fleet.Pass(90);

        _fleet.Expect(1, line).Says("connection refused");
    }

    [Fact]
    public void A_restart_changes_nothing_while_no_machine_is_registered()
    {
        _fleet.Start(Text("v"), "a");
        _fleet.Do(() => _fleet.Machines.ToList().ForEach(machine => machine.Kill()));
        _fleet.Until(() => _fleet.Registry.Machines.IsEmpty);

        _fleet.Expect(1, "restart a").Says("none is registered");

        Assert.False(_fleet.Registry.Jobs["a.service"].IsStopped);
    }

    [Fact]
    public void A_unit_whose_download_fails_is_listed_as_pending()
    {
        _fleet.Start(Text("v", SimulatedDownloads.Line("wrong")), "a");

        _fleet.Type("list-units --all").Says("it cannot be prepared");
    }

    [Fact]
    public void A_scale_that_watches_its_instances_needs_their_checks()
    {
        _fleet.Type($"submit {_fleet.Files(("a@", Text("sick", "Check=http://:800%i/")))}");

        _fleet.Expect(1, "scale --wait 1s a 1").Says("a@1.service");
        _fleet.Expect(1, "scale --wait 1s a 1").Says("a@1.service");
    }

    [Fact]
    public void A_scale_fails_while_an_instance_is_down()
    {
        _fleet.Start(Text("v"), "w@1");
        Crash("w@1");

        _fleet.Expect(1, "scale w 1").Says("w@1.service failed");
    }

    [Fact]
    public void A_scale_does_not_remove_the_instance_that_shows_a_bad_version()
    {
        const string Check = "Check=http://:80/%i";
        _fleet.Start(Text("v1", Check), "w@1", "w@2");
        Array.ForEach([.. _fleet.Machines], machine => machine.Host.Sick = "/bin/v2");
        _fleet.Begin($"deploy {_fleet.Files(("w@", Text("v2", Check)))}", TestContext.Current.CancellationToken);
        _fleet.Pass(25);

        _fleet.Expect(1, "scale w 1").Says("w@1.service is not healthy with its new file");

        Assert.Equal(OperationPhase.Restored, _fleet.Finish());
        Assert.DoesNotContain("w@2.service/m2", _fleet.Stops);
        _fleet.Type("scale w 1");
    }

    [Fact]
    public void A_restart_fails_with_its_sidekick()
    {
        _fleet.Start(Text("v"), "a");
        _fleet.Start(Text("side", "MachineOf=a.service", "\n[Unit]\nBindsTo=a.service\n"), "side");
        _fleet.Machines[0].Host.Poison = "/bin/side";

        string text = _fleet.Expect(1, "restart a");

        text.Says("side.service failed");
        Assert.DoesNotContain("was restarted", text, StringComparison.Ordinal);
    }

    [Fact]
    public void A_surge_is_restored_when_its_extra_instance_fails_late()
    {
        const string Check = "Check=http://:80/%i";
        _fleet.Start(Text("v1", Check), "w@1");
        _fleet.Begin($"deploy --surge {_fleet.Files(("w@", Text("v2", Check)))}", TestContext.Current.CancellationToken);
        _fleet.Until(() => _fleet.Stops.Count > 0);

        _fleet.MachineOf("w@2").Host.Sick = "/bin/v2";

        Assert.Equal((OperationPhase.Restored, "w@1/m1/v1"), (_fleet.Finish(), _fleet.Running));
    }

    [Fact]
    public void Several_secrets_change_together_and_go_back_together()
    {
        _fleet.Type(Set("c1", "k1"));
        _fleet.Type($"deploy {_fleet.Files(("web", Text("v", "Credential=crt key")))}");
        var seen = new List<string>();
        _fleet.MachineOf("web").Host.OnRun = unit => seen.Add(unit.Credentials["crt"] + unit.Credentials["key"]);

        _fleet.Type(Set("c2", "k2"));
        _fleet.Type("rollback");
        _fleet.Expect(1, Set("c3", SimulatedHost.BadValue)).Says("Secret crt keeps its old value");

        Assert.Equal(["c2k2", "c1k1", "c3bad", "c1k1"], seen);

        string Set(string crt, string key) => $"secret set crt {_fleet.Write("crt", crt)} key {_fleet.Write("key", key)}";
    }

    [Theory]
    [InlineData("a file b")]
    [InlineData("a file a other")]
    [InlineData("a - b -")]
    public void Several_secrets_need_one_file_each(string words) => _fleet.Expect(2, $"secret set {words}");

    [Fact]
    public void A_unit_that_was_down_before_does_not_take_a_new_secret_from_the_others()
    {
        _fleet.SetSecret("key", "one");
        _fleet.Type($"start --no-block {_fleet.Files(("a", Text("v", "Credential=key")), ("b", Text("false", "Credential=key")))}");
        _fleet.Pass(10);

        _fleet.SetSecret("key", "two").Says("b.service (down before, so not tested)");

        Assert.Equal("two", _fleet.Find("a")!.Credentials["key"]);
    }

    private void Crash(string unit)
    {
        _fleet.Do(() => _fleet.MachineOf(unit).Host.Crash($"{unit}.service"));
        _fleet.Pass(5);
    }
}
