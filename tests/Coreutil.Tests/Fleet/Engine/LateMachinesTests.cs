using System.Collections.Immutable;
using Coreutil.Fleet.Engine;
using Coreutil.Fleet.Registry;

namespace Coreutil.Tests.Fleet.Engine;

// Determines which machines keep their units while they do not answer.
public sealed class LateMachinesTests
{
    private static readonly TimeSpan _ttl = TimeSpan.FromSeconds(30);
    private static readonly HashSet<string> _none = [];

    [Fact]
    public void By_default_a_lost_machine_loses_its_units_at_once_as_in_upstream_fleet()
    {
        var late = new LateMachines(TimeSpan.Zero, _ttl, _ttl);
        late.Judge(Snapshot(["m1", "m2", "m3"]), 1, _none, Seconds(0));

        Assert.Empty(late.Judge(Snapshot(["m1", "m2"]), 1, _none, Seconds(60)));
    }

    // The old leader was one of the two lost machines.
    [Fact]
    public void A_new_engine_also_counts_a_vanished_machine_without_units()
    {
        var late = new LateMachines(TimeSpan.Zero, _ttl, _ttl);
        var alone = Snapshot(["m1"], "m1", "m2");
        late.Judge(alone with { Assignments = alone.Assignments.Add("m3", new("{}")) }, 1, _none, Seconds(0));

        Assert.Equal(["m2"], late.Judge(alone, 1, _none, Seconds(6000)).Keys);
    }

    // After an outage of the store, m1 registers first and leads. m2 has died meanwhile.
    [Theory]
    [InlineData(3, false)]
    [InlineData(31, true)]
    public void A_machine_that_only_registers_a_moment_later_has_not_vanished(int returnOfThird, bool isHeld)
    {
        var late = new LateMachines(TimeSpan.Zero, _ttl, _ttl);
        late.Judge(Snapshot(["m1"]), 1, _none, Seconds(0));
        late.Judge(Snapshot(["m1", "m3"]), 1, _none, Seconds(returnOfThird));

        Assert.Equal(isHeld, late.Judge(Snapshot(["m1", "m3"]), 1, _none, Seconds(600)).ContainsKey("m2"));
    }

    [Fact]
    public void The_grace_period_keeps_the_units_on_a_lost_machine()
    {
        var late = new LateMachines(TimeSpan.FromSeconds(20), _ttl, _ttl);
        late.Judge(Snapshot(["m1", "m2", "m3"]), 1, _none, Seconds(0));

        Assert.Equal(["m3"], late.Judge(Snapshot(["m1", "m2"]), 1, _none, Seconds(60)).Keys);
        Assert.Equal(["m3"], late.Judge(Snapshot(["m1", "m2"]), 1, _none, Seconds(79)).Keys);
        Assert.Empty(late.Judge(Snapshot(["m1", "m2"]), 1, _none, Seconds(80)));
    }

    // fleetd was stopped and left the units running, or a fence needs this time to stop them.
    [Fact]
    public void A_machine_keeps_its_units_for_the_time_that_it_announced()
    {
        var late = new LateMachines(TimeSpan.FromSeconds(20), _ttl, _ttl);
        late.Judge(Snapshot(["m1", "m2", "m3"]), 1, _none, Seconds(0));
        var held = Snapshot(["m1", "m2"]) with { Absent = Absent("m3", TimeSpan.FromMinutes(10)) };

        Assert.Equal("it said that its units may run for another 600 s", late.Judge(held, 1, _none, Seconds(60))["m3"]);
        Assert.Equal(["m3"], late.Judge(held, 1, _none, Seconds(659)).Keys);
        Assert.Empty(late.Judge(held, 1, _none, Seconds(660)));

        var forever = Snapshot(["m1", "m2"]) with { Absent = Absent("m3", Holds.Forever) };
        Assert.Equal("it keeps its units until it is back", late.Judge(forever, 1, _none, Seconds(1e6))["m3"]);
        var forgotten = Snapshot(["m1", "m2"]) with { Absent = Absent("m3") };
        Assert.Empty(late.Judge(forgotten, 1, _none, Seconds(1e6)));
    }

    // The unit was destroyed and created again while its machine was cut off. Its new job has no target machine yet.
    [Fact]
    public void A_machine_is_waited_for_even_if_only_a_state_shows_a_unit_there()
    {
        var late = new LateMachines(TimeSpan.FromSeconds(20), _ttl, _ttl);
        string[] others = ["m1", "m2"];
        var before = Snapshot(["m1", "m2", "m3"], others) with { StatesByUnit = Fleets.StatesOf("a.service", "m3") };
        late.Judge(before, 1, _none, Seconds(0));
        var after = Snapshot(["m1", "m2"], others) with { StatesByUnit = Fleets.StatesOf("a.service", "m3") };

        Assert.Equal(["m3"], late.Judge(after, 1, _none, Seconds(60)).Keys);
        Assert.Empty(late.Judge(after, 1, _none, Seconds(80)));
    }

    [Fact]
    public void A_machine_that_returned_briefly_gets_the_whole_grace_period_again()
    {
        var late = new LateMachines(TimeSpan.FromSeconds(20), _ttl, _ttl);
        late.Judge(Snapshot(["m1", "m2", "m3"]), 1, _none, Seconds(0));
        late.Judge(Snapshot(["m1", "m2"]), 1, _none, Seconds(60));
        late.Judge(Snapshot(["m1", "m2", "m3"]), 1, _none, Seconds(65));
        late.Judge(Snapshot(["m1", "m2"]), 1, _none, Seconds(70));

        Assert.Equal(["m3"], late.Judge(Snapshot(["m1", "m2"]), 1, _none, Seconds(89)).Keys);
        Assert.Empty(late.Judge(Snapshot(["m1", "m2"]), 1, _none, Seconds(90)));
    }

    // After an outage of the store all registrations have expired. Each machine needs a moment to register again.
    [Fact]
    public void Machines_missing_after_a_new_read_of_the_registry_have_time_to_return()
    {
        var late = new LateMachines(TimeSpan.Zero, _ttl, _ttl);
        late.Judge(Snapshot(["m1", "m2", "m3"]), 1, _none, Seconds(0));

        Assert.Equal(["m3"], late.Judge(Snapshot(["m1", "m2"]), 2, _none, Seconds(500)).Keys);
        Assert.Equal(["m3"], late.Judge(Snapshot(["m1", "m2"]), 2, _none, Seconds(529)).Keys);
        Assert.Empty(late.Judge(Snapshot(["m1", "m2"]), 2, _none, Seconds(530)));
    }

    // After a short outage of the store a registration may expire within a moment. Its machine may not have noticed yet that the store is back.
    [Fact]
    public void Machines_lost_just_after_a_new_read_of_the_registry_have_the_same_time()
    {
        var late = new LateMachines(TimeSpan.Zero, _ttl, _ttl);
        late.Judge(Snapshot(["m1", "m2", "m3"]), 1, _none, Seconds(100));

        Assert.Equal(["m3"], late.Judge(Snapshot(["m1", "m2"]), 1, _none, Seconds(102)).Keys);
        Assert.Equal(["m3"], late.Judge(Snapshot(["m1", "m2"]), 1, _none, Seconds(129)).Keys);
        Assert.Empty(late.Judge(Snapshot(["m1", "m2"]), 1, _none, Seconds(130)));
    }

    [Fact]
    public void If_more_than_half_vanish_together_each_keeps_its_units_until_it_returns()
    {
        var late = new LateMachines(TimeSpan.Zero, _ttl, _ttl);
        late.Judge(Snapshot(["m1", "m2", "m3"]), 1, _none, Seconds(0));

        Assert.Equal(["m2", "m3"], late.Judge(Snapshot(["m1"]), 1, _none, Seconds(60)).Keys);
        Assert.Equal(["m2", "m3"], late.Judge(Snapshot(["m1"]), 1, _none, Seconds(6000)).Keys);
        Assert.Equal(["m3"], late.Judge(Snapshot(["m1", "m2"]), 1, _none, Seconds(6001)).Keys);
        Assert.Empty(late.Judge(Snapshot(["m1", "m2", "m3"]), 1, _none, Seconds(6002)));
    }

    [Fact]
    public void Machines_whose_registrations_expire_one_after_the_other_vanish_together()
    {
        var late = new LateMachines(TimeSpan.Zero, _ttl, _ttl);
        late.Judge(Snapshot(["m1", "m2", "m3", "m4", "m5"]), 1, _none, Seconds(0));

        Assert.Empty(late.Judge(Snapshot(["m1", "m2", "m3", "m4"], "m1", "m2", "m3", "m4", "m5"), 1, _none, Seconds(60)));
        Assert.Empty(late.Judge(Snapshot(["m1", "m2", "m3"], "m1", "m2", "m3", "m4"), 1, _none, Seconds(65)));
        Assert.Equal(["m3"], late.Judge(Snapshot(["m1", "m2"], "m1", "m2", "m3"), 1, _none, Seconds(70)).Keys);
    }

    // Registrations that were last renewed at different times expire up to half a TTL apart. When the first one expires, the other lost machines have already
    // missed a heartbeat.
    [Fact]
    public void The_first_lost_machine_waits_until_the_state_of_the_others_is_known()
    {
        var late = new LateMachines(TimeSpan.Zero, _ttl, _ttl);
        string[] all = ["m1", "m2", "m3", "m4", "m5"];
        late.Judge(Snapshot(all, all), 1, _none, Seconds(0));

        Assert.Equal(["m5"], late.Judge(Snapshot(["m1", "m2", "m3", "m4"], all), 1, new HashSet<string>(["m3", "m4"]), Seconds(60)).Keys);
        Assert.Equal(["m4", "m5"], late.Judge(Snapshot(["m1", "m2", "m3"], all), 1, new HashSet<string>(["m3"]), Seconds(65)).Keys);
        Assert.Equal(["m3", "m4", "m5"], late.Judge(Snapshot(["m1", "m2"], all), 1, _none, Seconds(70)).Keys);
        Assert.Equal(["m3", "m4", "m5"], late.Judge(Snapshot(["m1", "m2"], all), 1, _none, Seconds(7000)).Keys);
    }

    [Theory]
    [InlineData(60, new[] { "m3", "m4" }, true)] // together with m5 three of five machines may be lost
    [InlineData(60, new[] { "m4" }, false)] // at most a minority is lost
    [InlineData(60, new string[0], false)] // all other machines have sent a heartbeat
    [InlineData(89, new[] { "m3", "m4" }, true)]
    [InlineData(90, new[] { "m3", "m4" }, false)] // these machines are alive, but use another TTL than this engine
    public void A_single_machine_waits_only_while_it_may_belong_to_a_majority(double seconds, string[] due, bool isWaiting)
    {
        var late = new LateMachines(TimeSpan.Zero, _ttl, _ttl);
        string[] all = ["m1", "m2", "m3", "m4", "m5"];
        late.Judge(Snapshot(all, all), 1, _none, Seconds(0));
        late.Judge(Snapshot(["m1", "m2", "m3", "m4"], all), 1, new HashSet<string>(due), Seconds(60));

        Assert.Equal(isWaiting ? ["m5"] : [], late.Judge(Snapshot(["m1", "m2", "m3", "m4"], all), 1, new HashSet<string>(due), Seconds(seconds)).Keys);
    }

    [Fact]
    public void Machines_that_vanish_one_by_one_over_a_long_time_do_not_count_together()
    {
        var late = new LateMachines(TimeSpan.Zero, _ttl, _ttl);
        late.Judge(Snapshot(["m1", "m2", "m3", "m4"]), 1, _none, Seconds(0));

        Assert.Empty(late.Judge(Snapshot(["m1", "m2", "m3"], "m1", "m2", "m3", "m4"), 1, _none, Seconds(100)));
        Assert.Empty(late.Judge(Snapshot(["m1", "m2"], "m1", "m2", "m3"), 1, _none, Seconds(200)));
        Assert.Empty(late.Judge(Snapshot(["m1"], "m1", "m2"), 1, _none, Seconds(300)));
    }

    [Fact]
    public void Machines_that_left_or_were_forgotten_are_not_waited_for()
    {
        var late = new LateMachines(TimeSpan.FromSeconds(20), _ttl, _ttl);
        late.Judge(Snapshot(["m1", "m2", "m3"]), 1, _none, Seconds(0));
        Assert.Equal(["m2", "m3"], late.Judge(Snapshot(["m1"]), 1, _none, Seconds(60)).Keys);

        var forgotten = Snapshot(["m1"]) with
        {
            Absent = Absent("m2"),
        };
        Assert.Equal(["m3"], late.Judge(forgotten, 1, _none, Seconds(61)).Keys);
    }

    // More than half of the machines vanished together, and this has ended. A machine that vanishes later counts alone.
    [Theory]
    [InlineData("returned")]
    [InlineData("was forgotten")]
    [InlineData("had no units any more")]
    public void A_decision_on_a_machine_ends_when_it(string end)
    {
        var late = new LateMachines(TimeSpan.Zero, _ttl, _ttl);
        string[] all = ["m1", "m2", "m3", "m4", "m5"];
        late.Judge(Snapshot(all, all), 1, _none, Seconds(0));
        Assert.Equal(["m3", "m4", "m5"], late.Judge(Snapshot(["m1", "m2"], all), 1, _none, Seconds(60)).Keys);
        var after = end switch
        {
            "returned" => Snapshot(all, all),
            "was forgotten" => Snapshot(["m1", "m2", "m3", "m4"], all) with { Absent = Absent("m5") },
            _ => Snapshot(["m1", "m2", "m3", "m4"], "m1", "m2", "m3", "m4"),
        };
        Assert.Empty(late.Judge(after, 1, _none, Seconds(200)));

        var alone = Snapshot(["m1", "m2", "m3", "m4"], all);
        late.Judge(alone, 1, _none, Seconds(300));
        Assert.Empty(late.Judge(alone, 1, _none, Seconds(400)));
    }

    // Half of the machines are no majority. Their units move, as in upstream fleet.
    [Fact]
    public void Half_of_the_machines_are_no_majority()
    {
        var late = new LateMachines(TimeSpan.Zero, _ttl, _ttl);
        string[] all = ["m1", "m2", "m3", "m4"];
        late.Judge(Snapshot(all, all), 1, _none, Seconds(0));

        Assert.Empty(late.Judge(Snapshot(["m1", "m2"], all), 1, _none, Seconds(60)));
    }

    [Fact]
    public void A_late_machine_keeps_its_units_and_gets_no_new_ones()
    {
        var cluster = Fleets.ClusterOf([Fleets.Machine("m1")], Fleets.Job("a.service", "m9"), Fleets.Job("b.service")) with { Late = ["m9"] };

        Assert.Equal(["+b.service@m1"], Fleets.Decide(cluster));
    }

    /// <param name="hold">The announced time. If null, the machine left permanently.</param>
    private static ImmutableSortedDictionary<string, AbsentMachine> Absent(string id, TimeSpan? hold = null) =>
        ImmutableSortedDictionary<string, AbsentMachine>.Empty.Add(id, new(IsGone: hold is null, HasNotes: true, hold ?? TimeSpan.Zero));

    private static TimeSpan Seconds(double seconds) => TimeSpan.FromSeconds(seconds);

    /// <summary>A snapshot with one job on each of the given target machines, or on m1 to m3.</summary>
    private static RegistrySnapshot Snapshot(string[] alive, params string[] targets) => new()
    {
        Machines = alive.ToImmutableSortedDictionary(id => id, id => Fleets.Machine(id), StringComparer.Ordinal),
        Jobs = (targets.Length > 0 ? targets : ["m1", "m2", "m3"])
            .Select(id => Fleets.Job($"on-{id}.service", id))
            .ToImmutableSortedDictionary(job => job.Name, job => job, StringComparer.Ordinal),
    };
}

file static class WholeSnapshots
{
    public static ImmutableSortedDictionary<string, string> Judge(
        this LateMachines late, RegistrySnapshot snapshot, int reading, IReadOnlySet<string> due, TimeSpan now) =>
        late.Judge(new(snapshot), reading, () => due, now);
}
