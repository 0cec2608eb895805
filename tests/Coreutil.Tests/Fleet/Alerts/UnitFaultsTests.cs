using Coreutil.Fleet.Alerts;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Tests.Fleet.Alerts;

// The alerts of units in docs/reference/metrics.md, for the rows that status shows.
public sealed class UnitFaultsTests
{
    private static readonly UnitRow _row = new("a.service", "m1", IsWanted: true, UnitRow.Running, 0, "");
    private readonly SketchedCluster _cluster = new();
    private readonly RestartHistory _restarts = new();
    private Alert[] _known = [];

    [Theory]
    [InlineData(UnitRow.Pending)]
    [InlineData(UnitRow.Starting)]
    [InlineData(UnitRow.Restarting)]
    [InlineData(UnitRow.Unready)]
    [InlineData(UnitRow.Inactive)]
    [InlineData(UnitRow.Lost)]
    public void A_unit_that_does_not_run_is_down_only_if_it_is_wanted(string state)
    {
        var wanted = _row with { State = state };
        var unwanted = wanted with { IsWanted = false };

        Assert.Equal(("FleetUnitNotRunning", true), (Find(wanted), UnitFaults.IsDown(wanted)));
        Assert.Equal(("", false), (Find(unwanted), UnitFaults.IsDown(unwanted)));
    }

    [Theory]
    [InlineData("a.timer", false, "FleetUnitFailed")]
    [InlineData("a.timer", true, "")]
    [InlineData("c.timer", false, "")]
    public void A_failure_lasts_only_through_a_run_that_the_units_own_timer_starts(string timer, bool isWanted, string expected)
    {
        _cluster.Run(timer, "[Timer]\nOnCalendar=daily\n");
        _cluster.Run("b.timer", "[Timer]\nOnCalendar=daily\n");
        Assert.Equal("FleetUnitFailed", Find(_row with { State = UnitRow.Failed }));

        Assert.Equal(expected, Find(_row with { IsWanted = isWanted }));
    }

    [Theory]
    [InlineData(3, UnitRow.Running, "")]
    [InlineData(4, UnitRow.Running, "FleetUnitRestartsOften")]
    [InlineData(4, UnitRow.Stopping, "")]
    public void Single_restarts_add_up_to_an_alert_at_the_fourth(int restarts, string state, string expected)
    {
        for (int count = 1; count < restarts; count++)
        {
            Find(_row with { Restarts = count });
        }

        Assert.Equal(expected, Find(_row with { Restarts = restarts, State = state }));
    }

    [Fact]
    public void A_new_start_ends_an_inherited_alert_about_restarts()
    {
        _known = [AlertKind.UnitRestartsOften.Of(_row.Name, "", "").Alert];

        Assert.Equal("", Find(_row));
    }

    [Theory]
    [InlineData(14, 5)]
    [InlineData(15, 0)]
    public void A_restart_counts_on_its_own_machine_for_a_quarter_of_an_hour(int minutes, int recent)
    {
        UnitRow[] rows = [_row with { Restarts = 5 }, _row with { Machine = "m2", Restarts = 50 }];
        _restarts.Add([_row with { Restarts = 1 }], DateTimeOffset.UnixEpoch);
        _restarts.Add(rows, DateTimeOffset.UnixEpoch);

        _restarts.Add(rows, DateTimeOffset.UnixEpoch.AddMinutes(minutes));

        Assert.Equal(recent, _restarts.CountRecent(rows[0]));
    }

    [Fact]
    public void A_stopped_unit_does_not_wait_for_its_data()
    {
        var database = _cluster.Run("db", "[Service]\nStateDirectory=db\n[X-Fleet]\nSticky=strict\n");
        _cluster.RecordUse("state:db", "db");
        _cluster.Lose("m1");
        Assert.Equal("FleetUnitWaitsForData", Find(_row));

        _cluster.Stop(database);

        Assert.Equal("", Find(_row));
    }

    [Fact]
    public void The_command_of_an_alert_has_the_name_of_its_unit_in_one_pair_of_quotes()
    {
        Find(_row with { Name = @"b@x\x2dy.service", State = UnitRow.Failed });

        Assert.EndsWith(@" 'b@x\x2dy.service'", Assert.Single(_known).Next, StringComparison.Ordinal);
    }

    private string Find(UnitRow row)
    {
        _restarts.Add([row], DateTimeOffset.UnixEpoch);
        var faults = UnitFaults.Find(new(_cluster.Registry, new([], [row], []), DateTimeOffset.UnixEpoch, _restarts, _known));
        _known = [.. faults.Select(fault => fault.Alert)];
        return string.Join(' ', _known.Select(alert => alert.Name));
    }
}
