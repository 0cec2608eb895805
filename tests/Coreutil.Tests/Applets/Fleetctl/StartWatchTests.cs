using System.Globalization;
using Coreutil.Fleet.Api;
using Coreutil.Fleetctl.Following;

namespace Coreutil.Tests.Applets.Fleetctl;

// States of a unit over time, and the verdict on its start. "1.5 active running 2" is the state after 1.5 seconds, with two restarts.
public sealed class StartWatchTests
{
    private const string Running = "succeeded";

    [Theory]
    [InlineData("0 active running", Running)]
    [InlineData("0 inactive dead; 0.1 active running", Running)]
    [InlineData("0 activating start-pre; 600 activating start; 601 active running", Running)] // an image is downloaded
    [InlineData("0 active waiting", Running)] // a timer
    [InlineData("0 activating start; 1 failed failed", "failed")]
    [InlineData("0 inactive dead; 9.9 inactive dead; 10 active running", Running)] // the machine is busy
    [InlineData("0 inactive dead; 10 inactive dead", "is not running")]
    [InlineData("0 activating start; 0.5 inactive dead", "ended")]
    [InlineData("0 active running 4", Running)] // no watch was requested
    [InlineData("0 activating auto-restart 1; 1 active running 1", Running)] // fleet 1.0 waits two seconds
    [InlineData("0 activating auto-restart 1; 2 activating auto-restart 7", "ended and was started again, 7 times")]
    [InlineData("0 deactivating stop-sigterm; 9 failed failed", "failed")]
    [InlineData("0 -; 10 -", "has no state")]
    [InlineData("0 -; 1 active running", Running)]
    public void Without_a_watch_a_unit_must_become_active(string looks, string answer) => Assert.Equal(answer, Judge(new(), looks));

    [Theory]
    [InlineData("0 active running; 2.9 active running", "open")]
    [InlineData("0 active running; 3 active running", Running)]
    [InlineData("0 activating start; 60 active running; 62 active running", "open")] // the three seconds begin when the unit is active
    [InlineData("0 active running; 1 failed failed", "failed")]
    [InlineData("0 active running; 1 inactive dead", "ended")]
    [InlineData("0 active running; 1 activating auto-restart 1", "ended and was started again")]
    [InlineData("0 active running; 1 active running 2", "ended and was started again, 2 times")] // both restarts happened between two looks
    [InlineData("0 active running; 1 activating start", "ended and was started again")] // upstream fleetd counts no restarts
    [InlineData("0 active running 1", "ended and was started again")] // the restart happened before the first look
    [InlineData("0 active running; 1 active reload; 2 reloading reload; 3 active running", Running)]
    [InlineData("0 active running; 2 deactivating stop-post; 4 deactivating stop-post; 5 failed failed", "failed")]
    [InlineData("0 active running; 1 -", "is not on its machine any more")]
    public void With_a_watch_it_must_stay_active(string looks, string answer) => Assert.Equal(answer, Judge(new() { Length = TimeSpan.FromSeconds(3) }, looks));

    [Theory]
    [InlineData("0 activating start; 1 inactive dead", Running)]
    [InlineData("0 inactive dead; 1 inactive dead", "open")] // the unit may not have started yet
    [InlineData("0 inactive dead; 2 inactive dead", Running)]
    [InlineData("0 activating start; 1 failed failed", "failed")]
    [InlineData("0 active exited; 3 active exited", Running)]
    public void A_oneshot_may_end(string looks, string answer) => Assert.Equal(answer, Judge(new() { IsOneshot = true, Length = TimeSpan.FromSeconds(3) }, looks));

    // The first published state may be the result of the previous run.
    [Theory]
    [InlineData("0 failed failed 5; 1 active running", Running)]
    [InlineData("0 failed failed 5; 9.9 failed failed 5", "open")]
    [InlineData("0 failed failed 5; 10 failed failed 5", "failed")]
    [InlineData("0 failed failed 5; 0.1 failed failed", "failed")]
    public void The_state_before_the_start_is_not_its_result(string looks, string answer) => Assert.Equal(answer, Judge(new() { Before = Read("failed failed 5") }, looks));

    // "fleetctl start --replace" starts a unit while the agent still stops its previous version.
    [Theory]
    [InlineData("0 active running; 0.1 inactive dead; 0.2 active running", Running)]
    [InlineData("0 deactivating stop-sigterm; 0.1 -; 0.2 inactive dead; 0.3 activating start; 0.4 active running", Running)]
    [InlineData("0 deactivating stop-sigterm; 0.1 failed failed; 0.2 inactive dead; 0.3 active running", Running)]
    [InlineData("0 inactive dead; 0.1 activating start; 0.2 inactive dead", "ended")]
    [InlineData("0 inactive dead; 10 inactive dead", "is not running")]
    public void The_end_of_the_previous_run_is_not_a_result_of_the_start(string looks, string answer) =>
        Assert.Equal(answer, Judge(new() { Before = Read("active running") }, looks));

    // "fleetctl restart" of a global unit waits after the machine has restarted it.
    [Theory]
    [InlineData("0 active running; 2.9 active running", "open")]
    [InlineData("0 active running; 3 active running", Running)]
    [InlineData("0 active running; 0.1 deactivating stop-sigterm; 0.2 inactive dead; 0.3 active running; 3.3 active running", Running)]
    [InlineData("0 deactivating stop-sigterm; 0.1 inactive dead; 0.2 active running; 1 inactive dead", "ended")]
    [InlineData("0 active running; 1 active running 1", "ended and was started again")]
    public void Late_states_of_a_restart_are_not_its_result(string looks, string answer) =>
        Assert.Equal(answer, Judge(new() { Before = Read("active running"), IsRestarted = true, Length = TimeSpan.FromSeconds(3) }, looks));

    [Fact]
    public void A_new_version_that_is_active_has_started()
    {
        var before = Read("active running")!;
        var watch = new StartWatch { Before = before };

        Assert.IsType<StartAnswer.Open>(watch.Look(before, TimeSpan.Zero));
        Assert.IsType<StartAnswer.Succeeded>(watch.Look(before with { Hash = "01" }, TimeSpan.FromSeconds(0.1)));
    }

    [Fact]
    public void A_unit_that_cannot_be_loaded_is_reported()
    {
        var watch = new StartWatch();
        var state = Read("inactive dead")! with { LoadState = "bad-setting" };

        Assert.IsType<StartAnswer.Open>(watch.Look(state, TimeSpan.Zero));
        Assert.Equal(new StartAnswer.Failed("cannot be loaded (bad-setting)", HasBegun: false), watch.Look(state, TimeSpan.FromSeconds(2)));
    }

    private static string Judge(StartWatch watch, string looks)
    {
        string last = "open";
        foreach (string look in looks.Split("; "))
        {
            Assert.Equal("open", last);
            string[] halves = look.Split(' ', 2);
            last = watch.Look(Read(halves[1]), TimeSpan.FromSeconds(double.Parse(halves[0], CultureInfo.InvariantCulture))) switch
            {
                StartAnswer.Succeeded => Running,
                StartAnswer.Failed failed => failed.What,
                _ => "open",
            };
        }

        return last;
    }

    private static UnitStateEntry? Read(string text) => text.Split(' ') switch
    {
        ["-"] => null,
        [var active, var sub, .. var restarts] => new("a.service", "m1", "00", "loaded", active, sub) { Restarts = restarts is [var count] ? int.Parse(count, CultureInfo.InvariantCulture) : 0 },
        _ => throw new FormatException(text),
    };
}
