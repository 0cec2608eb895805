using System.Buffers.Text;
using System.Text;
using Coreutil.Fleet.Registry.Records;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Applications;

// fleetctl(1), the command secret and the setting Credential=.
public sealed class SecretTests : IDisposable
{
    private readonly ScriptedFleet _fleet = new();

    /// <summary>The values that the running units have read.</summary>
    private string Values => string.Join(' ', _fleet.Machines.SelectMany(machine => machine.Host.Units).Where(unit => unit.HasProcess)
        .OrderBy(unit => unit.Name, StringComparer.Ordinal).SelectMany(unit => unit.Credentials.Values));

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData("start", "MachineID=m1")]
    [InlineData("load", "MachineID=m1")]
    [InlineData("start", "Sticky=true")]
    public void A_value_is_replaced_while_its_only_unit_has_no_machine(string verb, string rule)
    {
        _fleet.SetSecret("pw", "leaked");
        _fleet.Type($"{verb} {_fleet.Files(("web", Text("v1", $"Credential=pw\n{rule}")))}");
        var machine = _fleet.MachineOf("web");
        _fleet.Do(machine.LosePower);
        _fleet.Pass(60);
        _fleet.Type($"forget-machine {machine.Id}");
        _fleet.Pass(10);

        _fleet.SetSecret("pw", "new").Says("Secret pw is set");

        _fleet.Do(machine.Start);
        _fleet.Pass(30);
        _fleet.Type("start web");
        Assert.Equal("new", Values);
    }

    [Theory]
    [InlineData("Global=true")]
    [InlineData("Once=true")]
    public void A_unit_that_fits_no_machine_holds_no_value_back_and_excuses_no_other_unit(string rule)
    {
        _fleet.SetSecret("pw", "leaked");
        _fleet.Type($"start --no-block {_fleet.Files(("far", Text("v1", $"Credential=pw\nMachineMetadata=role=none\n{rule}")))}");

        _fleet.SetSecret("pw", "new");
        _fleet.Type($"deploy {Web("v1")}");
        _fleet.SetSecret("pw", SimulatedHost.BadValue, code: 1);

        Assert.Equal("new", Values);
    }

    [Fact]
    public void A_unit_waits_for_a_missing_secret_and_starts_with_its_first_value()
    {
        _fleet.Expect(1, $"deploy {Web("v1")}").Says("the secret pw is not set");
        _fleet.Type($"start --no-block {Web("v1")}");
        _fleet.Pass(10);
        _fleet.Why("web").Says("fleetctl secret set pw");
        Assert.Empty(_fleet.Runs);

        _fleet.SetSecret("pw", "one");
        _fleet.Pass(10);

        Assert.Equal("one", Values);
        Assert.Empty(_fleet.Registry.Deployments);
    }

    [Fact]
    public void A_new_value_is_a_deployment_that_stops_one_instance_at_a_time()
    {
        StartInstances();

        _fleet.SetSecret("pw", "two");
        _fleet.Type("start web@4");

        Assert.Equal(("two two two two", OperationPhase.Done, 2), (Values, _fleet.Progress.Phase, _fleet.FewestServing));
    }

    [Fact]
    public void A_unit_that_is_created_during_a_change_is_named_until_it_has_the_new_value()
    {
        const string Advice = "the current value of the secret pw: run 'fleetctl secret deploy pw'";
        StartInstances();
        var (exit, screen) = _fleet.Begin($"secret set pw {_fleet.Write("value", "two")}");
        _fleet.Until(() => Values.Contains("two", StringComparison.Ordinal));
        _fleet.Type($"start {Web("v1")}");
        Assert.DoesNotContain(Advice, _fleet.Type("status"), StringComparison.Ordinal);
        _fleet.Until(() => exit.IsCompleted);

        Assert.Equal(ReasonCode.Incomplete, _fleet.Progress.Error?.Code);
        Assert.All([screen.Error, _fleet.Type("status"), _fleet.Type("secret list"), _fleet.Why("web")], text => text.Says(Advice));

        _fleet.Stops.Clear();
        _fleet.Type("secret deploy pw");
        Assert.Equal(("two two two two", 1), (Values, _fleet.Stops.Count));
        Assert.DoesNotContain(Advice, _fleet.Type("status"), StringComparison.Ordinal);
        _fleet.Type("secret deploy pw").Says("All units have the current value of pw");
    }

    [Fact]
    public void A_secret_that_an_older_fleetd_has_removed_while_in_use_is_named_and_can_be_set_again()
    {
        StartInstances();
        _fleet.Do(cancel => _fleet.User.RemoveSecretAsync("pw", cancel));

        _fleet.Type("status").Says("web@1.service needs the secret pw, which is not set");
        _fleet.Expect(1, "secret deploy pw").Says("the secret pw is not set");

        _fleet.SetSecret("pw", "two");
        _fleet.Until(() => Values == "two two two");
    }

    [Fact]
    public void The_same_value_stops_nothing()
    {
        StartInstances();

        _fleet.SetSecret("pw", "one");

        Assert.Empty(_fleet.Stops);
    }

    [Fact]
    public void A_bad_value_is_taken_back_and_reaches_no_new_unit()
    {
        StartInstances();

        _fleet.SetSecret("pw", SimulatedHost.BadValue, code: 1).Says("keeps its old value");
        _fleet.Type("start web@4");

        Assert.Equal(("one one one one", 2), (Values, _fleet.FewestServing));
    }

    [Fact]
    public void A_rollback_of_a_secret_brings_back_its_old_value()
    {
        StartInstances();
        _fleet.SetSecret("pw", "two");

        _fleet.Type("rollback");
        _fleet.Type("start web@4");

        Assert.Equal("one one one one", Values);
    }

    [Fact]
    public void An_old_value_stays_while_a_rollback_can_return_to_it()
    {
        StartInstances();
        var first = _fleet.Registry.CurrentSecret("pw")!;
        _fleet.SetSecret("pw", "two");
        _fleet.Pass(601);

        _fleet.SetSecret("pw", "three");

        Assert.True(_fleet.Registry.Secrets["pw"].Times.ContainsKey(first.Id));
    }

    [Fact]
    public void A_value_that_has_left_the_history_is_removed_only_after_ten_minutes()
    {
        _fleet.SetSecret("pw", "one");
        var first = _fleet.Registry.CurrentSecret("pw")!;
        for (int change = 0; change < 25; change++)
        {
            _fleet.SetSecret("pw", $"value-{change}");
        }

        Assert.True(_fleet.Registry.Secrets["pw"].Times.ContainsKey(first.Id));

        _fleet.Pass(601);
        _fleet.SetSecret("pw", "last");
        Assert.False(_fleet.Registry.Secrets["pw"].Times.ContainsKey(first.Id));
    }

    [Fact]
    public void A_rollback_of_a_file_keeps_the_present_value()
    {
        _fleet.SetSecret("pw", "one");
        _fleet.Type($"deploy {Web("v1")}");
        _fleet.Type($"deploy {Web("v2")}");
        _fleet.SetSecret("pw", "two");

        _fleet.Type("rollback 2");

        Assert.Equal(("web/m1/v1", "two"), (_fleet.Running, Values));
    }

    [Fact]
    public void Only_a_secret_that_no_unit_uses_is_removed()
    {
        _fleet.SetSecret("pw", "one");
        _fleet.Type($"deploy {Web("v1")}");
        _fleet.Expect(1, "secret rm pw").Says("web.service uses the secret pw");

        _fleet.Type("destroy web");
        _fleet.Type("secret rm pw");

        Assert.Empty(_fleet.Registry.Secrets);
    }

    [Fact]
    public void No_write_to_the_store_contains_a_value()
    {
        const string Value = "correct horse battery staple";
        var written = new StringBuilder();
        _fleet.Store.Happened = happened => written.AppendLine(happened.Node.Value);

        StartInstances();
        _fleet.SetSecret("pw", Value);

        written.ToString().Says("ealed");
        Assert.DoesNotContain(Value, written.ToString(), StringComparison.Ordinal);
        Assert.DoesNotContain(Base64Url.EncodeToString(Encoding.UTF8.GetBytes(Value))[..30], written.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public void A_plain_value_exists_only_while_a_unit_of_the_machine_needs_it()
    {
        _fleet.SetSecret("pw", "one");
        _fleet.Type($"deploy {Web("v1")}");
        Assert.Equal("one||", PlainValues());

        _fleet.SetSecret("pw", "two");
        Assert.Equal("two||", PlainValues());

        _fleet.Type("drain m1");
        Assert.Equal("|two|", PlainValues());

        _fleet.Type("destroy web");
        Assert.Equal("||", PlainValues());

        string PlainValues()
        {
            _fleet.Pass(8);
            return string.Join('|', _fleet.Machines.Select(machine => string.Join(' ', machine.PlainValues)));
        }
    }

    [Fact]
    public void A_unit_gets_its_value_again_after_a_reboot_and_is_left_alone_by_a_new_fleetd()
    {
        _fleet.SetSecret("pw", "one");
        _fleet.Type($"deploy {Web("v1")}");

        _fleet.Reboot(_fleet.MachineOf("web"));
        _fleet.Pass(45);
        _fleet.RestartFleetd(_fleet.MachineOf("web"));
        _fleet.Pass(15);

        Assert.Equal(("one", 2), (Values, _fleet.Runs.Count));
    }

    [Fact]
    public void A_machine_without_the_key_gets_no_unit_with_a_secret()
    {
        _fleet.Machines[0].Key = null;
        _fleet.RestartFleetd(_fleet.Machines[0]);
        _fleet.Pass(5);

        StartInstances();

        Assert.Empty(_fleet.Machines[0].Host.Units);
        _fleet.Type("why web@1").Says("cannot open the secret pw");
    }

    [Fact]
    public void Each_instance_gets_the_secret_with_its_name()
    {
        _fleet.SetSecret("pw-1", "one");
        _fleet.SetSecret("pw-2", "two");
        _fleet.Type($"submit {Template("v1")}");
        _fleet.Type("start web@1 web@2");

        _fleet.Type($"deploy {Template("v2")}");
        _fleet.Stops.Clear();
        _fleet.SetSecret("pw-2", "three");

        Assert.Equal(("web@1/m1/v2 web@2/m2/v2", "one three"), (_fleet.Running, Values));
        Assert.Equal(["web@2.service/m2"], _fleet.Stops);
    }

    [Fact]
    public void An_instance_that_appears_during_a_deployment_keeps_the_secret_with_its_name()
    {
        _fleet.SetSecret("pw-1", "one");
        _fleet.SetSecret("pw-2", "two");
        _fleet.Type($"submit {Template("v1")}");
        _fleet.Type("start web@1");
        var (exit, screen) = _fleet.Begin($"deploy --wait 20s {Template("v2")}", TestContext.Current.CancellationToken);
        _fleet.Pass(3);

        _fleet.Type("start web@2");
        _fleet.Until(() => exit.IsCompleted);

        Assert.Equal((OperationPhase.Done, "one two"), (_fleet.Progress.Phase, Values));
        screen.Error.Says("deploy again");
    }

    [Fact]
    public void A_failed_deployment_of_the_current_value_claims_no_success()
    {
        _fleet.SetSecret("pw", "good");
        var old = _fleet.Registry.CurrentSecret("pw");
        _fleet.SetSecret("pw", "bad");
        _fleet.Start(Text("v", $"Credential=pw\nCredentialVersion={old}"), "stale");

        Assert.DoesNotContain("All units have", _fleet.Expect(1, "secret deploy pw"), StringComparison.Ordinal);
    }

    private string Web(string program) => _fleet.Files(("web", Text(program, "Credential=pw")));

    private string Template(string program) => _fleet.Files(("web@", Text(program, "Credential=pw-%i")));

    private void StartInstances()
    {
        _fleet.SetSecret("pw", "one");
        _fleet.Type($"submit {_fleet.Files(("web@", Text("v1", "Credential=pw")))}");
        _fleet.Type("start web@1 web@2 web@3");
        _fleet.FewestServing = int.MaxValue;
    }
}
