using System.Text.Json;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation;

// docs/reference/operations.md, "An extra instance".
public sealed class SurgeTests : IDisposable
{
    private const string Check = "Check=http://:%i/";
    private const string One = "w@8001.service";
    private const string Extra = "w@8002.service";
    private static readonly DeployPace _pace = new(Batch: 1, MaxUnavailable: 1, TimeSpan.FromSeconds(3), TimeSpan.FromSeconds(60));
    private readonly ScriptedFleet _fleet = new();
    private readonly string _directory = Directory.CreateTempSubdirectory("surge").FullName;

    private string Names => string.Join(' ', _fleet.Registry.Jobs.Keys.Where(name => !name.Contains("@.", StringComparison.Ordinal)));

    public void Dispose()
    {
        _fleet.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    [Fact]
    public void A_single_instance_is_deployed_and_rolled_back_without_a_gap()
    {
        StartOne();
        var (exit, text) = _fleet.Fleetctl($"deploy --surge {Write("w@", Text("v2", Check))}");

        Assert.Equal((0, "w@8001/m1/v2", One, 1), (exit, _fleet.Running, Names, _fleet.FewestServing));
        Assert.Contains($"The extra instance {Extra} starts first", text, StringComparison.Ordinal);
        Assert.Equal(0, _fleet.Fleetctl("rollback --surge").Exit);
        Assert.Equal(("w@8001/m1/v1", One, 1), (_fleet.Running, Names, _fleet.FewestServing));
        Assert.DoesNotContain("8002", _fleet.Fleetctl("history").Text, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("false", "failed")]
    [InlineData("exits", "has ended")]
    [InlineData("sick", "status 500")]
    public void A_broken_version_never_touches_the_old_instance(string program, string failure)
    {
        StartOne();
        Deploy(("w@", Text(program, Check)));

        Assert.Equal((OperationPhase.Restored, "w@8001/m1/v1", One), (_fleet.Finish(), _fleet.Running, Names));
        Assert.Matches($"^the extra instance {Extra} .*{failure}", _fleet.Progress.Failure);
        Assert.DoesNotContain($"{One}/m1", _fleet.Stops);
    }

    [Fact]
    public void An_instance_that_is_down_for_a_moment_gets_no_untested_file()
    {
        StartOne();
        _fleet.Machines[0].Host.Sick = "v1";
        _fleet.Until(() => _fleet.Why("w@8001").Contains("fails its check", StringComparison.Ordinal));
        Deploy(("w@", Text("false", Check)));

        Assert.Equal(OperationPhase.Restored, _fleet.Finish());
        Assert.DoesNotContain($"{One}/m1", _fleet.Stops);
    }

    [Fact]
    public void The_extra_instance_serves_while_a_failed_instance_is_restored()
    {
        StartOne();
        _fleet.Machines[0].Host.Poison = "v2";
        Deploy(("w@", Text("v2", Check)));

        Assert.Equal((OperationPhase.Restored, "w@8001/m1/v1", One, 1), (_fleet.Finish(), _fleet.Running, Names, _fleet.FewestServing));
    }

    [Fact]
    public void The_failure_of_a_later_service_restores_the_first_without_a_gap()
    {
        StartOne();
        _fleet.Start(Text("v1"), "x@1");
        Deploy(("w@", Text("v2", Check)), ("x@", Text("false")));

        Assert.Equal((OperationPhase.Restored, "w@8001/m1/v1 x@1/m2/v1"), (_fleet.Finish(), _fleet.Running));
        Assert.Equal(($"{One} x@1.service", 2, 2), (Names, _fleet.FewestServing, _fleet.Stops.Count(stop => stop == $"{One}/m1")));
    }

    [Fact]
    public void Instances_that_are_named_one_by_one_each_have_their_file_tested_first()
    {
        _fleet.Start(Text("v1"), "w@1", "w@2");
        Deploy(("w@1", Text("v2")), ("w@2", Text("false")));

        Assert.Equal((OperationPhase.Restored, "w@1/m1/v1 w@2/m2/v1", 2), (_fleet.Finish(), _fleet.Running, _fleet.FewestServing));
        Assert.DoesNotContain("w@2.service/m2", _fleet.Stops);
    }

    [Fact]
    public void One_extra_instance_serves_for_all_instances_of_a_template()
    {
        _fleet.Start(Text("v1"), "w@1", "w@2", "w@3");
        Deploy(("w@1", Text("v2")), ("w@2", Text("v2")), ("w@3", Text("v2")));

        Assert.Equal((OperationPhase.Done, "w@1/m1/v2 w@2/m2/v2 w@3/m3/v2"), (_fleet.Finish(), _fleet.Running));
        Assert.Equal((3, 4), (_fleet.FewestServing, _fleet.Stops.Count));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(2)]
    [InlineData(5)]
    [InlineData(7)]
    [InlineData(10)]
    public void An_abort_at_any_time_leaves_no_gap_and_no_extra_instance(int seconds)
    {
        StartOne();
        Deploy(("w@", Text("v2", Check)));
        _fleet.Pass(seconds);
        _fleet.Do(cancel => _fleet.Operations.AbortDeploymentAsync(1, cancel));

        Assert.Equal((OperationPhase.Restored, "w@8001/m1/v1", One, 1), (_fleet.Finish(), _fleet.Running, Names, _fleet.FewestServing));
    }

    [Fact]
    public void A_halt_removes_the_extra_instance_and_keeps_the_working_one()
    {
        StartOne();
        Deploy(("w@", Text("v2", Check)));
        _fleet.Until(() => _fleet.Running.Contains("w@8001/m1/v2", StringComparison.Ordinal));
        _fleet.Pass(3);
        _fleet.Machines[1].Host.Poison = "v1";
        _fleet.Do(cancel => _fleet.Operations.AbortDeploymentAsync(1, cancel));
        _fleet.Finish();
        _fleet.Pass(10);

        Assert.Equal((OperationPhase.Halted, "w@8001/m1/v2", One, 1), (_fleet.Progress.Phase, _fleet.Running, Names, _fleet.FewestServing));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void The_loss_of_the_engine_or_of_the_machine_of_the_extra_instance_leaves_nothing_behind(int machine)
    {
        StartOne();
        BeginAndReachExtra();
        _fleet.Do(_fleet.Machines[machine].LosePower);
        _fleet.Finish();
        _fleet.Do(_fleet.Machines[machine].Start);
        _fleet.Pass(60);

        Assert.Equal(One, Names);
        Assert.Matches("^w@8001/m./v.$", _fleet.Running);
    }

    [Fact]
    public void A_restore_goes_on_if_no_machine_is_left_for_the_extra_instance()
    {
        _fleet.Start(Text("v1", "Conflicts=w@*"), "w@1", "w@2");
        Deploy(("w@", Text("v2", "Conflicts=w@*")));
        _fleet.Until(() => _fleet.Progress.Checked == 1);
        _fleet.Do(_fleet.Machines[2].LosePower);
        _fleet.Do(cancel => _fleet.Operations.AbortDeploymentAsync(1, cancel));

        Assert.Equal((OperationPhase.Restored, "w@1/m1/v1 w@2/m2/v1", "w@1.service w@2.service"), (_fleet.Finish(), _fleet.Running, Names));
    }

    [Theory]
    [InlineData(1, One)]
    [InlineData(2, $"{One} w@8003.service")]
    public void Scale_neither_counts_nor_takes_the_extra_instance(int count, string names)
    {
        StartOne();
        BeginAndReachExtra();

        Assert.Equal(0, _fleet.Fleetctl($"scale --no-block {Write("w@", Text("v1", Check))} {count}").Exit);
        Assert.Contains("deployment 1 removes it", _fleet.Why("w@8002"), StringComparison.Ordinal);
        Assert.Contains("deployment 1 removes it", _fleet.Fleetctl($"start --no-block {Extra}").Text, StringComparison.Ordinal);
        Assert.Equal((OperationPhase.Done, names, 1), (_fleet.Finish(), Names, _fleet.FewestServing));
        Assert.DoesNotContain("v1", _fleet.Running, StringComparison.Ordinal);
    }

    [Fact]
    public void An_instance_that_a_user_starts_under_the_planned_name_stays()
    {
        StartOne();
        Deploy(("a", Text("slow")), ("w@", Text("v2", Check)));
        _fleet.Start(Text("v1", Check), "w@8002");

        Assert.Equal((OperationPhase.Done, $"a.service {One} {Extra}"), (_fleet.Finish(), Names));
        Assert.Contains(_fleet.Stops, stop => stop.StartsWith("w@8003", StringComparison.Ordinal));
    }

    [Fact]
    public void A_copy_of_the_file_of_an_extra_instance_is_an_ordinary_unit()
    {
        _fleet.Start(SurgeMark.Add(new("", Text("v1")), "w@2.service", deployment: 7).Text, "w@1", "w@2");

        Assert.Equal("w@1.service", Names);
    }

    [Theory]
    [InlineData("Conflicts=w@*", "no machine fits w@4.service (m1: found conflict")]
    [InlineData("Memory=600M", "no machine fits w@4.service (m1: not enough memory")]
    [InlineData("Sticky=true", "Sticky=true ties it")]
    [InlineData("MachineOf=d@%i.service", "it is tied to d@1.service")]
    [InlineData("Announce=/w\nAnnouncePort=80", "Announce=/w, which has no %i")]
    public void An_extra_instance_that_cannot_work_is_refused_before_any_change(string demand, string reason)
    {
        _fleet.Start(Text("v1"), "d@1", "d@2", "d@3");
        _fleet.Start(Text("v1", demand), "w@1", "w@2", "w@3");

        AssertRefused(reason, $"deploy --surge --max-unavailable 3 {Write("w@", Text("v2", demand))}");
    }

    [Fact]
    public void An_instance_with_a_sidekick_is_refused()
    {
        _fleet.Start(Text("v1"), "w@1");
        _fleet.Start(Text("v1", "MachineOf=w@%i.service"), "side@1");

        AssertRefused("side@1.service is tied to it", $"deploy --surge {Write("w@", Text("v2"))}");
    }

    [Fact]
    public void A_batch_is_refused_because_one_extra_instance_cannot_stand_in_for_it()
    {
        StartOne();

        AssertRefused("leave out --batch", $"deploy --surge --batch 2 {Write("w@", Text("v2"))}");
    }

    [Fact]
    public void Units_that_can_have_no_extra_instance_are_named_and_deployed()
    {
        _fleet.Start(Text("v1"), "a");
        _fleet.Start(Text("v1", "Global=true"), "g");
        var (exit, text) = _fleet.Fleetctl($"deploy --surge {Write("a", Text("v2"))} {Write("g", Text("v2", "Global=true"))}");

        Assert.Equal((0, "a/m1/v2 g/m1/v2 g/m2/v2 g/m3/v2"), (exit, _fleet.Running));
        Assert.Contains("a.service is no instance of a template, so it stops before", text, StringComparison.Ordinal);
        Assert.Contains("g.service is global, so it stops before", text, StringComparison.Ordinal);
    }

    [Fact]
    public void A_stored_plan_has_the_field_only_with_a_surge()
    {
        var plan = new DeployPlan(default, _pace, Steps: []);
        string without = JsonSerializer.Serialize(plan, OperationJson.Default.DeployPlan);
        string with = JsonSerializer.Serialize(plan with { Surge = [Extra] }, OperationJson.Default.DeployPlan);

        Assert.Equal(without, with.Replace($",\"surge\":[\"{Extra}\"]", "", StringComparison.Ordinal));
        Assert.DoesNotContain("surge", without, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("w@1 w@3 x@4", "w@4")]
    [InlineData("w@8001 x@8002", "w@8003")]
    [InlineData("w@65534 w@65535", "w@65533")]
    [InlineData("w@01", "w@02")]
    [InlineData("w@blue", "w@1")]
    public void The_extra_instance_gets_a_number_that_is_free_as_a_port(string units, string extra) =>
        Assert.Equal($"{extra}.service", SurgePlan.ChooseName("w@.service", [.. units.Split(' ').Select(unit => $"{unit}.service")]));

    private static DeployRequest Request(params (string Unit, string Text)[] files) =>
        new([.. files.Select(file => new DeployFile($"{file.Unit}.service", file.Text))], _pace) { IsSurge = true };

    private void Deploy(params (string Unit, string Text)[] files) =>
        _fleet.Do(cancel => _fleet.Operations.DeployAsync(Request(files), cancel));

    private void StartOne() => _fleet.Start(Text("v1", Check), "w@8001");

    private void BeginAndReachExtra()
    {
        Deploy(("w@", Text("v2", Check)));
        _fleet.Until(() => _fleet.Running.Contains("w@8002/m2", StringComparison.Ordinal));
    }

    private string Write(string unit, string text)
    {
        string path = Path.Combine(_directory, $"{unit}.service");
        File.WriteAllText(path, text);
        return path;
    }

    private void AssertRefused(string reason, string line)
    {
        var (exit, text) = _fleet.Fleetctl(line);

        Assert.Contains(reason, text, StringComparison.Ordinal);
        Assert.Equal((1, 0), (exit, _fleet.Registry.Deployments.Count));
    }
}
