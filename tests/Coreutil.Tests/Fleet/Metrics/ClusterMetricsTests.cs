using System.Collections.Immutable;
using Coreutil.Core.Metrics;
using Coreutil.Etcd.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Metrics;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Tests.Fleet.Metrics;

// docs/reference/metrics.md, "The cluster".
public sealed class ClusterMetricsTests
{
    [Fact]
    public void A_global_unit_counts_its_copies_in_each_state_and_its_restarts_on_each_machine()
    {
        var snapshot = Snapshot(
            [Fleets.Job("a.service", demands: ["Global=true"])],
            State("a.service", "m1", "active", restarts: 2), State("a.service", "m2", "failed"), State("a.service", "m3", "failed"));

        Assert.Equal(
            [
                """fleet_unit_state{unit="a.service",state="running"} 1""",
                """fleet_unit_state{unit="a.service",state="failed"} 2""",
                """fleet_unit_wanted{unit="a.service"} 3""",
                """fleet_unit_restarts_total{unit="a.service",machine="m1"} 2""",
                """fleet_unit_restarts_total{unit="a.service",machine="m2"} 0""",
                """fleet_unit_restarts_total{unit="a.service",machine="m3"} 0""",
            ],
            Samples(snapshot, "fleet_unit_"));
    }

    [Fact]
    public void The_last_report_of_a_lost_machine_does_not_count()
    {
        var snapshot = Snapshot([Fleets.Job("a.service", "m9")], State("a.service", "m9", "active", restarts: 2));

        Assert.Equal(
            ["""fleet_unit_state{unit="a.service",state="lost"} 1""", """fleet_unit_wanted{unit="a.service"} 1"""],
            Samples(snapshot, "fleet_unit_"));
        Assert.Equal(["fleet_machines_lost 1"], Samples(snapshot, "fleet_machines_lost"));
        Assert.Contains("""fleet_machine_state{machine="m9",name="",address="",state="lost"} 1""", Samples(snapshot, "fleet_machine_"));
    }

    [Fact]
    public void The_host_of_a_member_is_away_without_its_fleetd()
    {
        var etcd = EtcdHealth.Of([new("1", "m9", "10.0.0.9", "m9", MemberRow.Healthy, "")]);

        Assert.Contains(
            """fleet_machine_state{machine="m9",name="",address="10.0.0.9",state="away"} 1""", Samples(Snapshot([]), "fleet_", etcd));
    }

    [Fact]
    public void The_name_of_a_unit_is_escaped() => Assert.Equal(
        ["""fleet_unit_state{unit="a\\x2d\"b\n.service",state="stopped"} 1"""],
        Samples(Snapshot([Fleets.Job("a\\x2d\"b\n.service", target: TargetState.Inactive)]), "fleet_unit_state"));

    [Fact]
    public void A_timer_keeps_its_last_success_during_the_next_run()
    {
        var ended = DateTimeOffset.FromUnixTimeSeconds(1800000000);
        var runs = new RunRecord(new("m1", ended, RunResult.Succeeded, ended)).Then(new("m1", ended.AddDays(1), RunResult.Running));
        var global = Fleets.Job("g.timer", demands: ["Global=true"]);
        var snapshot = Snapshot([Fleets.Job("a.timer") with { Runs = runs }, Fleets.Job("b.timer"), Fleets.Job("c@.timer"), global]);

        Assert.Equal(
            [
                """fleet_timer_last_success_timestamp_seconds{unit="a.timer"} 1800000000""",
                """fleet_timer_last_success_timestamp_seconds{unit="b.timer"} 0""",
            ],
            Samples(snapshot, "fleet_timer_"));
    }

    [Fact]
    public void Only_the_last_deployment_has_a_state()
    {
        var plan = new DeployPlan(default, new(1, 1, default, default), []);
        Deployment[] deployments = [new(6, plan, new(OperationPhase.Done, 0, 0)), new(7, plan, new(OperationPhase.Halted, 0, 0))];
        var snapshot = Snapshot([]) with { Deployments = deployments.ToImmutableSortedDictionary(one => one.Number, one => one) };

        Assert.Equal(
            ["fleet_deployment_number 7", """fleet_deployment_state{state="halted"} 1"""],
            Samples(snapshot, "fleet_deployment_").Where(line => !line.EndsWith(" 0", StringComparison.Ordinal)));
    }

    // Each failed service asks whether a unit of its machine starts it. Allocations stand for the work, because they ignore the load.
    [Fact]
    public void The_work_grows_in_line_with_the_failed_services_of_timers()
    {
        Measure(10);

        Assert.InRange(Measure(800) / Measure(100), 4, 12);

        static double Measure(int count)
        {
            string[] names = [.. Enumerable.Range(1000, count).Select(number => $"u{number}")];
            var services = names.Select(name => Fleets.Job($"{name}.service", "m1", TargetState.Loaded));
            var timers = names.Select(name => Fleets.Job($"{name}.timer", "m1").With(new("01", "[Timer]\nOnCalendar=daily\n")));
            var snapshot = Snapshot([.. services, .. timers], [.. names.Select(name => State($"{name}.service", "m1", "failed"))]);
            long before = GC.GetAllocatedBytesForCurrentThread();
            Assert.Equal(count, Samples(snapshot, "fleet_unit_state").Count(line => line.Contains("failed", StringComparison.Ordinal)));
            return GC.GetAllocatedBytesForCurrentThread() - before;
        }
    }

    [Theory]
    [InlineData("its data differs", HealthReport.DataDiffers)]
    [InlineData("CORRUPT", null)]
    public void A_code_or_the_word_of_upstream_raises_the_alarm(string detail, string? codes)
    {
        var text = new PrometheusText();

        MemberMetrics.Write(text, EtcdHealth.Of([new("1", "m1", "h", "", MemberRow.Healthy, detail) { Codes = codes }]));

        Assert.Equal(
            [
                """fleet_etcd_member_healthy{member="1",address="h"} 1""",
                """fleet_etcd_member_alarm{member="1",address="h",alarm="data_differs"} 1""",
            ],
            text.ToString().Split('\n').Where(line => line.EndsWith("} 1", StringComparison.Ordinal)));
    }

    [Fact]
    public void A_member_of_unknown_health_has_no_sample()
    {
        var text = new PrometheusText();

        MemberMetrics.Write(text, EtcdHealth.Of([new("1", "m1", "h", "", MemberRow.Unknown, "it cannot be asked")]));

        Assert.DoesNotContain("member=", text.ToString(), StringComparison.Ordinal);
    }

    private static string[] Samples(RegistrySnapshot snapshot, string prefix, EtcdHealth? etcd = null)
    {
        var text = new PrometheusText();
        ClusterMetrics.Write(text, snapshot, etcd);
        return [.. text.ToString().Split('\n').Where(line => line.StartsWith(prefix, StringComparison.Ordinal))];
    }

    private static PublishedState State(string unit, string machine, string activity, int restarts = 0) =>
        new(unit, machine, new("loaded", activity, "") { Restarts = restarts }, "00");

    private static RegistrySnapshot Snapshot(Job[] jobs, params PublishedState[] states)
    {
        var cluster = Fleets.ClusterOf([Fleets.Machine("m1"), Fleets.Machine("m2"), Fleets.Machine("m3")], jobs);
        var byUnit = states.GroupBy(state => state.UnitName).ToImmutableSortedDictionary(
            unit => unit.Key,
            unit => unit.ToImmutableSortedDictionary(state => state.MachineId, state => state, StringComparer.Ordinal),
            StringComparer.Ordinal);
        return new() { Machines = cluster.Machines, Jobs = cluster.Jobs, StatesByUnit = byUnit };
    }
}
