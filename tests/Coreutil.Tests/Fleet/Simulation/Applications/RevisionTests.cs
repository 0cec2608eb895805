using System.Text.Json.Nodes;
using Coreutil.Fleet.Admission;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Units.Files;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Applications;

// docs/reference/compatibility.md, "Releases in one cluster".
public sealed class RevisionTests
{
    private const string Routed = "Port=auto\nRoute=http://a.test\n";
    private const string OfMachine = Routed + "Check=/\nCheckTimeoutSec=5";
    private const string OfIngress = Routed + "DrainTimeoutSec=5";

    [Fact]
    public void Every_setting_that_0_4_0_lacks_needs_a_later_revision()
    {
        const string Released = "MachineID MachineOf MachineMetadata Conflicts Replaces Global Memory Sticky MembersOnly Check Announce "
            + "AnnouncePort AnnounceDelaySec AnnounceFormat Credential CredentialEnvironment CredentialEnvironmentFile Fetch ImageLogin "
            + "Once CheckRestartSec MoveAfterRestarts Port Route RouteCertificate Connect Instances CredentialVersion";

        var later = XFleetTable.Rows.ExceptBy(Released.Split(' '), row => row.Name);

        Assert.All(later, row => Assert.True(row.Revision("1") is > Revisions.Release04 and <= RevisionMark.Current, row.Name));
    }

    [Theory]
    [InlineData(OfMachine, true, null)]
    [InlineData(OfMachine, false, "the engine is too old for CheckTimeoutSec=")]
    [InlineData(OfMachine + "\nMachineID=old", true, "every machine that it may run on is too old for CheckTimeoutSec=")]
    [InlineData(OfIngress, true, "an ingress is too old for DrainTimeoutSec=")]
    [InlineData(Routed + "RoutePassword=users", true, "an ingress is too old for RoutePassword=")]
    [InlineData(Routed, false, null)]
    public void A_setting_needs_those_who_carry_it_out(string settings, bool hasNewEngine, string? reason)
    {
        MachineState[] machines =
        [
            new() { Id = "old", Revision = Revisions.Release04, Ingress = new(80, 443, HasAcme: false) },
            new() { Id = "new", IsEngineDisabled = !hasNewEngine, Ingress = new(80, 443, HasAcme: false) },
        ];
        var empty = RegistrySnapshot.Empty;
        var before = empty with { Machines = empty.Machines.AddRange(machines.ToDictionary(machine => machine.Id)) };
        var job = Job.Planned("a.service", Store(settings), TargetState.Launched);

        string? expected = reason is null ? null : $"a.service: {reason}: upgrade Machine(old) from coreutil 0.4.0 to coreutil 0.5.0";
        Assert.Equal(expected, AdmissionRules.Judge(new(before, [job])).Refusal);

        var again = AdmissionRules.Judge(new(before with { Jobs = before.Jobs.Add(job.Name, job) }, [job]));
        Assert.Equal((null, expected), (again.Refusal, again.Warnings.SingleOrDefault()));
    }

    [Theory]
    [InlineData("deploy")]
    [InlineData("start")]
    public void A_refused_command_changes_nothing_and_works_after_the_upgrade(string command)
    {
        using var fleet = new ScriptedFleet();
        string line = $"{command} {fleet.Files(("a", Text("a")), ("b", Text("b", $"{OfMachine}\nMachineID=m1")))}";
        Install(fleet, Revisions.Release04);

        fleet.Expect(1, line).Says("too old for CheckTimeoutSec=");
        Assert.Empty(fleet.Registry.Jobs);

        Install(fleet, MachineState.CurrentRevision);
        fleet.Type(line);
    }

    [Fact]
    public void A_unit_with_released_settings_may_still_wait_for_the_upgrade()
    {
        using var fleet = new ScriptedFleet();
        Install(fleet, Revisions.Release03);

        fleet.Type($"submit {fleet.Files(("a", Text("a", "Port=auto\nMachineID=m1")))}").Says("too old for Port=");
    }

    [Theory]
    [InlineData(OfMachine, 1)]
    [InlineData(OfIngress, 0)]
    [InlineData(Routed + "RoutePassword=users", 0)]
    [InlineData(Routed + "RoutePassword=none", 0)]
    [InlineData("Port=auto\nRoute=http://*.a.test", 0)]
    public void An_older_ingress_sees_no_route_whose_settings_it_would_ignore(string settings, int routes)
    {
        var unit = Store(settings);

        var older = new UnitFile(UnitText.Read((string)JsonNode.Parse(RegistryJson.WriteUnit(unit))!["x-text"]!));

        Assert.Equal(routes, older.ListValues("X-Fleet", "Route").ToList().Count);

        // The older fleetd may store its view again, as for a new instance.
        Assert.Single(XFleetRequirements.Read("a.service", older).Application.Routes);
        Assert.Equal(unit.Text, SecretPins.Remove(older).Serialise());
    }

    private static StoredUnit Store(string settings) => UnitText.FromOptions("a.service", UnitText.Read(Text("a", settings))).Unit!;

    private static void Install(ScriptedFleet fleet, int revision)
    {
        fleet.Machines[0].Revision = revision;
        fleet.RestartFleetd(fleet.Machines[0]);
        fleet.Pass(40);
    }
}
