using System.Collections.Immutable;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleetctl.Commands;
using Coreutil.Fleetctl.Following;
using Coreutil.Fleetctl.Lists;

namespace Coreutil.Tests.Applets.Fleetctl;

/// <summary>fleetctl's commands on a cluster in memory. The texts and exit codes were recorded from fleetctl 1.0 (fleet.md §7).</summary>
public sealed class FleetctlTests : IDisposable
{
    private const string Service = "[Service]\nExecStart=/bin/sleep 1000\n";

    private readonly string _directory = Directory.CreateTempSubdirectory("coreutil-").FullName;
    private readonly StringWriter _output = new() { NewLine = "\n" };
    private readonly StringWriter _error = new() { NewLine = "\n" };
    private readonly FakeFleetApi _api = new();
    private readonly AppletContext _context;
    private readonly List<string> _ran = [];

    public FleetctlTests() => _context = new()
    {
        Out = _output,
        Error = _error,
        In = TextReader.Null,
        InvokedAs = "fleetctl",
        ExecutablePath = "/fleetctl",
        Environment = [],
        Time = new EagerTime(),
    };

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public async Task A_unit_is_created_from_its_file_and_gets_its_desired_state()
    {
        int code = await TargetAsync("start", "launched", Write("hello.service", Service));

        Assert.Equal(0, code);
        Assert.Equal("Unit hello.service inactive\nUnit hello.service launched on c9f1a2b3.../192.0.2.7\n", _output.ToString());
        Assert.Equal("", _error.ToString());
        Assert.Equal(Service, _api.Units["hello.service"].File.Serialise());
    }

    [Fact]
    public async Task A_name_without_suffix_is_a_service()
    {
        _api.Add("hello.service", "inactive", Service);

        Assert.Equal(0, await TargetAsync("load", "loaded", "hello"));
        Assert.Equal("Unit hello.service loaded on c9f1a2b3.../192.0.2.7\n", _output.ToString());
    }

    [Fact]
    public async Task An_instance_comes_from_a_link_to_its_template()
    {
        Write("web@.service", Service);
        Directory.CreateDirectory(Path.Combine(_directory, "instances"));
        string link = Path.Combine(_directory, "instances", "web@1.service");
        File.CreateSymbolicLink(link, "../web@.service");

        Assert.Equal(0, await TargetAsync("submit", null, link));
        Assert.Equal(["web@1.service"], _api.Units.Keys);
    }

    [Fact]
    public async Task A_link_that_leads_nowhere_counts_as_no_file()
    {
        _api.Add("web@.service", "inactive", Service);
        string link = File.CreateSymbolicLink(Path.Combine(_directory, "web@1.service"), "web@.service").FullName;

        Assert.Equal(0, await TargetAsync("submit", null, link));
        Assert.Equal(Service, _api.Units["web@1.service"].File.Serialise());
    }

    [Fact]
    public async Task An_instance_comes_from_the_template_file_beside_it()
    {
        Write("web@.service", Service);

        Assert.Equal(0, await TargetAsync("submit", null, Path.Combine(_directory, "web@1")));
        Assert.Equal(["web@1.service"], _api.Units.Keys);
    }

    [Fact]
    public async Task The_template_in_the_registry_overrides_the_file_beside_the_instance()
    {
        Write("web@.service", "[Service]\nExecStart=/bin/false\n");
        _api.Add("web@.service", "inactive", Service);

        Assert.Equal(0, await TargetAsync("submit", null, Path.Combine(_directory, "web@1.service")));
        Assert.Equal(Service, _api.Units["web@1.service"].File.Serialise());
    }

    [Theory]
    [InlineData("nowhere", "Error creating units: unable to find Unit(nowhere.service) in Registry or on filesystem\n")]
    [InlineData(
        "web@1",
        "Error creating units: failed getting Unit(web@1.service) from template: unable to find template Unit(web@.service) in Registry or on filesystem\n")]
    public async Task An_unknown_unit_is_named(string argument, string error)
    {
        Assert.Equal(1, await TargetAsync("start", "launched", argument));
        Assert.Equal(error, _error.ToString());
    }

    [Fact]
    public async Task A_broken_file_is_named_with_its_line()
    {
        string path = Write("bad.service", "[Unit]\n[Service\n");

        Assert.Equal(1, await TargetAsync("submit", null, path));
        Assert.Equal($"Error creating units: failed getting Unit(bad.service) from file: unable to find end of section ({path}:2:2)\n", _error.ToString());
        Assert.Empty(_api.Units);
    }

    [Fact]
    public async Task A_local_file_that_differs_causes_a_warning_and_no_change()
    {
        _api.Add("hello.service", "launched", Service);
        string path = Write("hello.service", "[Service]\nExecStart=/bin/true\n");

        Assert.Equal(0, await TargetAsync("start", "launched", path));
        Assert.Equal("WARNING: Unit hello.service in registry differs from local unit file hello.service. Add --replace to override.\n", _error.ToString());
        Assert.Equal(Service, _api.Units["hello.service"].File.Serialise());
    }

    // fleet 1.0 replaces a unit only in a state that the same command could have caused.
    [Theory]
    [InlineData("submit", null, "inactive", true)]
    [InlineData("submit", null, "loaded", false)]
    [InlineData("load", "loaded", "loaded", true)]
    [InlineData("load", "loaded", "launched", false)]
    [InlineData("start", "launched", "launched", true)]
    public async Task Replace_changes_units_in_the_states_of_its_command(string verb, string? target, string state, bool isReplaced)
    {
        _api.Add("hello.service", state, Service);
        const string Newer = "[Service]\nExecStart=/bin/true\n";

        await TargetAsync(verb, target, Write("hello.service", Newer), isReplacing: true);

        // fleetctl waits for a replaced unit as for a new one.
        Assert.Equal(isReplaced, _output.ToString().StartsWith("Unit hello.service inactive\n", StringComparison.Ordinal));
        Assert.Equal(isReplaced ? Newer : Service, _api.Units["hello.service"].File.Serialise());
        Assert.Equal(
            isReplaced ? "" : $"Warning: can not replace Unit(hello.service) in state '{state}', use the appropriate command\n", _error.ToString().Replace("Unit hello.service was started before: load stops it\n", "", StringComparison.Ordinal));
    }

    [Fact]
    public async Task An_unknown_requirement_causes_a_warning()
    {
        string path = Write("hello.service", Service + "\n[X-Fleet]\nMachineOff=x\n");

        Assert.Equal(0, await TargetAsync("submit", null, path));
        Assert.Equal($"{path}:5: unknown setting MachineOff=, did you mean MachineOf=?\n", _error.ToString());
    }

    [Fact]
    public async Task The_start_of_a_launched_unit_is_one_write()
    {
        _api.Add("a.service", "launched", Service);

        Assert.Equal(0, await TargetAsync("start", "launched", "a"));
        Assert.Equal(["a.service launched"], _api.Written);
    }

    [Fact]
    public async Task A_global_unit_is_triggered_without_a_wait()
    {
        string path = Write("all.service", Service + "\n[X-Fleet]\nGlobal=true\n");

        Assert.Equal(0, await TargetAsync("start", "launched", path));
        Assert.Equal("Unit all.service \nTriggered global unit all.service start\n", _output.ToString());
    }

    [Fact]
    public async Task No_block_reports_the_trigger_and_returns()
    {
        string path = Write("hello.service", Service);
        _api.Stuck.Add("hello.service");

        Assert.Equal(0, await TargetAsync("start", "launched", path, policy: new(0, IsNotWaiting: true)));
        Assert.Equal("Unit hello.service inactive\nTriggered unit hello.service start\n", _output.ToString());
    }

    [Fact]
    public async Task After_its_attempts_a_waiting_command_gives_up()
    {
        string path = Write("hello.service", Service);
        _api.Stuck.Add("hello.service");

        Assert.Equal(1, await TargetAsync("load", "loaded", path, policy: new(3, IsNotWaiting: false)));
        Assert.Equal(
            $"Still waiting for unit hello.service to report state loaded: no machine fits\n  {FakeFleetApi.MachineId}: local Machine metadata insufficient: disk=tape is required\n"
            + "Error waiting for units: timed out waiting for unit hello.service to report state loaded\n",
            _error.ToString());
    }

    // Ten attempts take 20 seconds. fleetctl asks for the reason after two seconds, and then every five seconds.
    [Theory]
    [InlineData(true, 2)]
    [InlineData(false, 4)] // upstream fleetd gives no reasons
    public async Task A_waiting_command_reports_each_reason_once(bool hasReasons, int told)
    {
        string path = Write("hello.service", Service);
        _api.Stuck.Add("hello.service");
        _api.HasAdditions = hasReasons;
        _api.FindObstacle = () => _api.Explanations < 3 ? "disk full" : "busy";

        Assert.Equal(1, await TargetAsync("load", "loaded", path, policy: new(10, IsNotWaiting: false)));
        Assert.Equal(4, _api.Explanations);
        Assert.Equal(told, _error.ToString().Split("Still waiting for unit hello.service").Length - 1);
    }

    [Theory]
    [InlineData("activating")]
    [InlineData("deactivating")]
    public async Task A_start_waits_for_a_unit_in_transition(string state)
    {
        int looks = 0;
        _api.FindActiveState = _ => ++looks < 100 ? state : "active";

        Assert.Equal(0, await TargetAsync("start", "launched", Write("hello.service", Service)));
        Assert.Equal($"Still waiting for unit hello.service to be active: {state} ({state}) on c9f1a2b3.../192.0.2.7\n", _error.ToString());
    }

    [Fact]
    public async Task After_its_attempts_a_start_gives_up_a_unit_in_transition()
    {
        _api.ActiveState = "activating";

        Assert.Equal(1, await TargetAsync("start", "launched", Write("hello.service", Service), policy: new(3, IsNotWaiting: false)));
        Assert.EndsWith("Error waiting for units: timed out waiting for unit hello.service to be active\n", _error.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_start_of_a_unit_that_fails_is_a_failure()
    {
        _api.ActiveState = "failed";

        Assert.Equal(1, await TargetAsync("start", "launched", Write("hello.service", Service)));
        Assert.Equal(
            "Error waiting for units: Unit hello.service failed on c9f1a2b3.../192.0.2.7\n"
            + string.Concat(Enumerable.Range(1, 10).Select(line => $"  hello.service says {line}\n"))
            + "See 'fleetctl status hello.service' and 'fleetctl journal hello.service'.\n",
            _error.ToString());
    }

    [Fact]
    public async Task Each_failed_unit_is_reported()
    {
        _api.FindActiveState = unit => unit.Name == "b.service" ? "active" : "failed";
        _api.HasAdditions = false;
        string[] paths = [.. ((string[])["a", "b", "c"]).Select(name => Write($"{name}.service", Service))];

        Assert.Equal(1, await TargetCommand.RunAsync(_api, _context, new("start", "launched", paths, false, new(0, false)), Cancel));
        Assert.Equal(["Unit a.service failed", "Unit c.service failed"], _error.ToString().Split("Error waiting for units: ")[1..].Select(text => text.Split(" on ")[0]));
    }

    // The unit is active at the first look. Then it fails, and its machine restarts it again and again.
    [Theory]
    [InlineData(0, 0)]
    [InlineData(3, 1)]
    public async Task A_start_with_a_watch_detects_a_crash(double seconds, int code)
    {
        int looks = 0;
        _api.FindActiveState = _ => ++looks < 4 ? "active" : "failed";

        Assert.Equal(code, await TargetAsync("start", "launched", Write("hello.service", Service), policy: new(0, false) { Watch = TimeSpan.FromSeconds(seconds) }));
    }

    // fleet 1.0 prints nothing here and exits with 0.
    [Theory]
    [InlineData("active", 3, 0, "")]
    [InlineData("failed", 0, 0, "failed")]
    [InlineData("failed", 3, 1, "failed")]
    [InlineData("inactive", 3, 1, "ended")]
    public async Task A_unit_that_was_started_before_and_does_not_run_is_reported(string state, double seconds, int code, string what)
    {
        _api.Add("a.service", "launched", Service);
        _api.ActiveState = state;

        Assert.Equal(code, await TargetAsync("start", "launched", "a", policy: new(0, false) { Watch = TimeSpan.FromSeconds(seconds) }));
        Assert.Equal(
            what.Length == 0 ? "" : $"Unit a.service was started before and has {what} on c9f1a2b3.../192.0.2.7: 'fleetctl restart a.service' starts it again\n", _error.ToString());
        Assert.Equal(["a.service launched"], _api.Written);
    }

    [Fact]
    public async Task Load_reports_that_it_stops_a_unit()
    {
        _api.Add("a.service", "launched", Service);

        Assert.Equal(0, await TargetAsync("load", "loaded", "a"));
        Assert.Equal("Unit a.service was started before: load stops it\n", _error.ToString());
    }

    // A oneshot service may end successfully. A daemon must keep running.
    [Theory]
    [InlineData("Type=oneshot\n", 0)]
    [InlineData("", 1)]
    public async Task Only_a_oneshot_may_have_ended_after_its_start(string type, int code)
    {
        _api.ActiveState = "inactive";

        Assert.Equal(code, await TargetAsync("start", "launched", Write("hello.service", Service + type)));
    }

    [Fact]
    public async Task A_command_for_one_machine_does_not_ask_the_others()
    {
        _api.Add("a.service", "launched", Service);

        Assert.Equal(0, await StatusCommand.RunAsync(_api, _context, new(["a"], "c9f1"), RunOnAsync, TestContext.Current.CancellationToken));
        Assert.Equal(1, await StatusCommand.RunAsync(_api, _context, new(["a"], "zz"), RunOnAsync, TestContext.Current.CancellationToken));
        Assert.Equal("a.service runs\n", _output.ToString());
    }

    [Fact]
    public async Task Stop_fails_if_fleetd_cannot_end_a_unit_that_runs_for_another_one()
    {
        _api.Add("a.service", "loaded", Service);
        _api.FindActiveState = _ => "active";
        var request = new ReverseCommand.Request("stop", "stopped", "loaded", ["a"], new(0, false));

        Assert.Equal(1, await ReverseCommand.RunAsync(_api, _context, request, TestContext.Current.CancellationToken));
        Assert.StartsWith("Unit a.service still runs, because another unit has started it", _error.ToString(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("launched", "stop", 0, "Unit a.service loaded on c9f1a2b3.../192.0.2.7\n", "Successfully stopped units [a.service].\n")]
    [InlineData("loaded", "stop", 0, "", "Successfully stopped units [].\n")]
    [InlineData("inactive", "stop", 1, "", "Unable to stop unit a.service in state inactive\n")]
    [InlineData("launched", "unload", 0, "Unit a.service inactive\n", "Successfully unloaded units [a.service].\n")]
    public async Task Stop_and_unload_lower_the_desired_state(string state, string verb, int code, string output, string error)
    {
        _api.Add("a.service", state, Service);
        var request = verb == "stop"
            ? new ReverseCommand.Request("stop", "stopped", "loaded", ["a"], new(0, false))
            : new ReverseCommand.Request("unload", "unloaded", "inactive", ["a"], new(0, false));

        Assert.Equal(code, await ReverseCommand.RunAsync(_api, _context, request, TestContext.Current.CancellationToken));
        Assert.Equal((output, error), (_output.ToString(), _error.ToString()));
    }

    [Theory]
    [InlineData("stop", "loaded", "Unit a.service loaded on c9f1a2b3.../192.0.2.7\n")]
    [InlineData("unload", "inactive", "")]
    public async Task Success_is_reported_when_the_unit_is_down(string verb, string state, string output)
    {
        _api.Add("a.service", "launched", Service);
        int looks = 0;
        _api.FindActiveState = _ =>
        {
            // The unit reaches the state "loaded" long before its process has ended.
            Assert.Equal("", _output.ToString());
            return ++looks < 100 ? "deactivating" : "inactive";
        };

        Assert.Equal(0, await ReverseCommand.RunAsync(_api, _context, new(verb, "done", state, ["a"], new(0, false)), Cancel));
        Assert.Equal(output.Length == 0 ? "Unit a.service inactive\n" : output, _output.ToString());
        Assert.Equal(output.Length == 0 ? 0 : 100, looks);
    }

    // The first command timed out or did not wait.
    [Theory]
    [InlineData("stop", "loaded", "Unit a.service loaded on c9f1a2b3.../192.0.2.7\n")]
    [InlineData("load", "loaded", "Unit a.service loaded on c9f1a2b3.../192.0.2.7\n")]
    public async Task A_second_command_waits_for_the_stop_that_the_first_one_began(string verb, string state, string output)
    {
        _api.Add("a.service", state, Service);
        int looks = 0;
        _api.FindActiveState = _ => ++looks < 100 ? "deactivating" : "inactive";

        Assert.Equal(0, verb == "load" ? await TargetAsync(verb, state, "a") : await ReverseCommand.RunAsync(_api, _context, new(verb, "stopped", state, ["a"], new(0, false)), Cancel));
        Assert.Equal(100, looks);
        Assert.Equal(output, _output.ToString());
        Assert.Equal(["a.service loaded"], _api.Written);
    }

    // fleet.md §7: fleetctl never waits for a global unit.
    [Theory]
    [InlineData("stop", "loaded")]
    [InlineData("unload", "inactive")]
    public async Task A_global_unit_in_transition_is_triggered_again(string verb, string state)
    {
        _api.Add("a.service", state, $"{Service}\n[X-Fleet]\nGlobal=true\n");
        _api.FindActiveState = _ => "deactivating";

        Assert.Equal(0, await ReverseCommand.RunAsync(_api, _context, new(verb, "done", state, ["a"], new(0, false)), Cancel));
        Assert.Equal($"Triggered global unit a.service {verb}\n", _output.ToString());
    }

    [Fact]
    public async Task A_second_stop_gives_up_a_unit_that_still_stops()
    {
        _api.Add("a.service", "loaded", Service);
        _api.FindActiveState = _ => "deactivating";

        Assert.Equal(1, await ReverseCommand.RunAsync(_api, _context, new("stop", "stopped", "loaded", ["a"], new(1, false)), Cancel));
        Assert.EndsWith("Error waiting for units: timed out waiting for unit a.service to stop\n", _error.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Destroy_names_the_removed_units()
    {
        _api.Add("a.service", "launched", Service);

        Assert.Equal(0, await DestroyCommand.RunAsync(_api, _context, ["a", "b"], atOnce: 2, TestContext.Current.CancellationToken));
        Assert.Equal("Destroyed a.service\n", _output.ToString());
        Assert.Equal("Units not found in registry: b.service\n", _error.ToString());
    }

    // Go's tabwriter uses cells of 8 characters, at least one tab between two cells, and no tab at the end.
    [Fact]
    public async Task Lists_are_laid_out_with_tabs()
    {
        _api.Add("a.service", "launched", Service);
        var units = await _api.ListUnitsAsync(TestContext.Current.CancellationToken);
        var machines = await _api.ListMachinesAsync(TestContext.Current.CancellationToken);
        var columns = ListUnitFilesCommand.Columns(machines, isFull: false);

        Assert.Equal(0, await ListCommand.PrintAsync(_context, new("unit,dstate,target", false, false), columns, units, TestContext.Current.CancellationToken));
        Assert.Equal("UNIT\t\tDSTATE\t\tTARGET\na.service\tlaunched\tc9f1a2b3.../192.0.2.7\n", _output.ToString());

        _output.GetStringBuilder().Clear();
        Assert.Equal(0, await ListCommand.PrintAsync(_context, new("unit,dstate", false, HasNoLegend: true), columns, units, TestContext.Current.CancellationToken));
        Assert.Equal("a.service\tlaunched\n", _output.ToString());
    }

    [Theory]
    [InlineData("unit,bogus", "Invalid key in output format: \"bogus\"\n")]
    [InlineData("", "Must define output format\n")]
    public async Task An_unknown_column_is_refused(string fields, string error)
    {
        var columns = ListMachinesCommand.Columns(isFull: true);

        Assert.Equal(1, await ListCommand.PrintAsync(_context, new(fields.Replace("unit", "machine", StringComparison.Ordinal), false, false), columns, [], TestContext.Current.CancellationToken));
        Assert.Equal(error, _error.ToString());
    }

    [Fact]
    public async Task Status_ends_with_the_code_of_the_first_unit_that_does_not_run()
    {
        _api.Add("a.service", "launched", Service);
        _api.ActiveState = "inactive";

        Assert.Equal(3, await StatusCommand.RunAsync(_api, _context, new(["a"], null), RunOnAsync, TestContext.Current.CancellationToken));
        Assert.Equal("a.service is dead\n", _output.ToString());
        Assert.Equal(1, await StatusCommand.RunAsync(_api, _context, new(["b"], null), RunOnAsync, TestContext.Current.CancellationToken));
        Assert.Equal("Unit b.service does not exist.\n", _error.ToString());
    }

    // fleet.md §7: for a global unit upstream fleetctl prints nothing and exits with 0. Scripts rely on this exit code.
    [Fact]
    public async Task Status_of_a_global_unit_ignores_an_unreachable_machine()
    {
        _api.Add("a.service", "launched", $"{Service}\n[X-Fleet]\nGlobal=true\n");
        _api.HasAdditions = false;

        Assert.Equal(0, await StatusCommand.RunAsync(_api, _context, new(["a"], null), RunOnAsync, TestContext.Current.CancellationToken));
        Assert.Equal([$"{FakeFleetApi.MachineId}: systemctl status -l a.service"], _ran);
    }

    [Fact]
    public async Task The_journal_of_a_unit_that_is_not_loaded_is_refused()
    {
        _api.Add("a.service", "inactive", Service);

        Assert.Equal(1, await JournalCommand.RunAsync(_api, _context, new(["a"]), RunOnAsync, TestContext.Current.CancellationToken));
        Assert.Equal("Unit a.service does not appear to be running.\n", _error.ToString());
    }

    [Fact]
    public async Task With_an_upstream_fleetd_status_and_journal_run_commands_on_the_machine()
    {
        _api.Add("a.service", "launched", Service);
        _api.HasAdditions = false;

        Assert.Equal(7, await StatusCommand.RunAsync(_api, _context, new(["a"], null), RunOnAsync, TestContext.Current.CancellationToken));
        Assert.Equal(7, await JournalCommand.RunAsync(_api, _context, new(["a"], 5, IsFollowing: true), RunOnAsync, TestContext.Current.CancellationToken));
        Assert.Equal(
            [
                $"{FakeFleetApi.MachineId}: systemctl status -l a.service",
                $"{FakeFleetApi.MachineId}: journalctl --unit a.service --no-pager -n 5 --output short -f",
            ],
            _ran);
    }

    // Only journalctl supports the other output formats.
    [Fact]
    public async Task Another_journal_format_is_requested_from_journalctl()
    {
        _api.Add("a.service", "launched", Service);

        Assert.Equal(7, await JournalCommand.RunAsync(_api, _context, new(["a"], Output: "json", IsSudo: true), RunOnAsync, TestContext.Current.CancellationToken));
        Assert.Equal([$"{FakeFleetApi.MachineId}: sudo journalctl --unit a.service --no-pager -n 10 --output json"], _ran);
    }

    [Fact]
    public async Task Restart_that_times_out_at_a_slow_stop_leaves_the_unit_launched()
    {
        _api.Add("a.service", "launched", Service);
        _api.FindActiveState = _ => "active";

        Assert.Equal(1, await RestartAsync("a", Cancel));
        Assert.Contains("timed out waiting for unit a.service to stop", _error.ToString(), StringComparison.Ordinal);
        Assert.Equal(["a.service loaded", "a.service launched"], _api.Written);
    }

    [Fact]
    public async Task Restart_that_is_interrupted_leaves_the_unit_launched()
    {
        using var interrupted = new CancellationTokenSource();
        _api.Add("a.service", "launched", Service);
        _api.FindActiveState = _ =>
        {
            interrupted.Cancel();
            return "deactivating";
        };

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => RestartAsync("a", interrupted.Token));
        Assert.Equal(["a.service loaded", "a.service launched"], _api.Written);
    }

    [Theory]
    [InlineData(1, "")]
    [InlineData(2, "Unit a.service may stay stopped: 'fleetctl start a.service' starts it\n")]
    public async Task Restart_retries_a_refused_start_and_then_names_the_command_for_it(int refusals, string error)
    {
        _api.Add("a.service", "launched", Service);
        _api.OnWriting = write =>
        {
            if (write == "a.service launched" && refusals-- > 0)
            {
                throw new FleetApiException("no leader");
            }
        };

        await Assert.ThrowsAsync<FleetApiException>(() => RestartAsync("a", Cancel));
        Assert.Equal(error, _error.ToString());
        Assert.Equal(error.Length == 0 ? "launched" : "loaded", _api.Units["a.service"].DesiredState);
    }

    [Fact]
    public async Task Restart_that_fails_starts_no_unit_that_was_not_launched()
    {
        _api.Add("a.service", "loaded", Service);
        _api.OnWriting = _ => throw new FleetApiException("no leader");

        await Assert.ThrowsAsync<FleetApiException>(() => RestartAsync("a", Cancel));
        Assert.Equal("", _error.ToString());
    }

    // The first unit is replaced, which stops it. Then the file of the second unit proves to be invalid.
    [Fact]
    public async Task Start_that_fails_after_it_replaced_a_unit_leaves_it_launched()
    {
        _api.Add("a.service", "launched", Service);
        _api.Add("b.service", "loaded", Service);
        string[] paths = [Write("a.service", "[Service]\nExecStart=/bin/true\n"), Write("b.service", "[Unit]\n[Service\n")];

        Assert.Equal(1, await TargetCommand.RunAsync(_api, _context, new("start", "launched", paths, IsReplacing: true, new(0, false)), Cancel));
        Assert.Equal(["a.service inactive", "a.service launched"], _api.Written);
    }

    [Theory]
    [InlineData("inactive")]
    [InlineData("failed")]
    public async Task Restart_stops_and_starts_one_unit_after_the_other(string stopped)
    {
        _api.Add("a.service", "launched", Service);
        _api.Add("b.service", "launched", Service);
        _api.Add("c.service", "loaded", Service);
        _api.Add("d.service", "inactive", Service);
        _api.FindActiveState = unit => unit.DesiredState == "launched" ? "active" : stopped;

        Assert.Equal(0, await RestartCommand.RunAsync(_api, _context, new(["a", "b", "c", "d"], new(2, false)), (_, _, _) => Task.FromResult(7), TestContext.Current.CancellationToken));
        Assert.Equal(["a.service loaded", "a.service launched", "b.service loaded", "b.service launched", "c.service launched"], _api.Written);
        Assert.Equal(
            "Unit a.service was restarted.\nUnit b.service was restarted.\nUnit c.service was restarted.\nUnable to restart unit d.service in state inactive\n", _error.ToString());
    }

    [Theory]
    [InlineData(true, 7, 0)]
    [InlineData(false, 0, 0)] // as upstream fleetctl restarts it
    [InlineData(false, 7, 1)]
    public async Task Restart_of_a_global_unit_goes_to_its_machines(bool hasAdditions, int remoteCode, int code)
    {
        _api.Add("a.service", "launched", $"{Service}\n[X-Fleet]\nGlobal=true\n");
        _api.HasAdditions = hasAdditions;

        Assert.Equal(code, await RestartCommand.RunAsync(_api, _context, new(["a"], new(2, false)), (_, _, _) => Task.FromResult(remoteCode), TestContext.Current.CancellationToken));
        Assert.Equal([$"a.service@{FakeFleetApi.MachineId}"], _api.Restarted);
        Assert.Empty(_api.Written);
        Assert.EndsWith(code == 0 ? "Unit a.service was restarted.\n" : $"unit name=a.service, exit code {remoteCode}\n", _error.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_blank_line_separates_the_states_of_units()
    {
        _api.Add("a.service", "launched", Service);
        _api.Add("b.service", "launched", Service);
        _api.Add("c.service", "launched", $"{Service}\n[X-Fleet]\nGlobal=true\n");

        Assert.Equal(0, await StatusCommand.RunAsync(_api, _context, new(["a", "b", "c"], null), RunOnAsync, TestContext.Current.CancellationToken));
        Assert.Equal("a.service runs\n\nb.service runs\n\n==> c9f1a2b3.../192.0.2.7 <==\nc.service runs\n", _output.ToString());
    }

    [Theory]
    [InlineData("why", "", true, 2, "No units given")]
    [InlineData("why", "a", true, 0, "")]
    [InlineData("why", "nope a", true, 1, "Unit nope.service does not exist.")]
    [InlineData("why", "a", false, 1, "This fleetd gives no reasons")]
    [InlineData("forget-machine", "", true, 2, "One machine must be provided")]
    [InlineData("forget-machine", "gone", true, 0, "")]
    [InlineData("forget-machine", FakeFleetApi.MachineId + " gone", true, 1, "is alive: stop its fleetd")]
    [InlineData("forget-machine", "typo gon...", true, 1, "Machine typo is not among the lost machines")]
    [InlineData("forget-machine", "go gone", true, 1, "more than one machine has the ID, address or name go")]
    [InlineData("forget-machine", "gone", false, 1, "This fleetd cannot forget machines")]
    public async Task A_failure_shows_in_the_exit_code(string command, string words, bool hasAdditions, int code, string error)
    {
        _api.Add("a.service", "loaded", Service);
        _api.HasAdditions = hasAdditions;
        _api.Absences = new([new("gone", null, null), new("good", null, null)], []);
        string[] arguments = words.Split(' ', StringSplitOptions.RemoveEmptyEntries);

        Assert.Equal(code, await (command == "why" ? WhyCommand.RunAsync(_api, _context, arguments, Cancel) : ForgetMachineCommand.RunAsync(_api, _context, arguments, Cancel)));
        Assert.Contains(error, _error.ToString(), StringComparison.Ordinal);
        Assert.Equal(error.Length == 0, _error.ToString().Length == 0);

        // An error for one argument does not suppress the answers for the others.
        Assert.Equal(hasAdditions && words.Length > 0, _output.ToString().Length > 0);
    }

    [Fact]
    public async Task Why_lists_the_reason_against_each_machine()
    {
        _api.Add("a.service", "loaded", Service);

        Assert.Equal(0, await WhyCommand.RunAsync(_api, _context, ["a"], TestContext.Current.CancellationToken));
        Assert.Equal(
            "a.service: no machine fits\nMACHINE\t\t\tUNITS\tREASON\nc9f1a2b3.../192.0.2.7\t3\tlocal Machine metadata insufficient: disk=tape is required\n",
            _output.ToString());
    }

    // The texts are those of fleet 1.0. A target is a prefix of a machine ID, or a unit name with or without its suffix.
    [Theory]
    [InlineData(null, null, "c9f1", "")]
    [InlineData(null, null, "a", "")]
    [InlineData("c9f1a2", null, "uptime", "")]
    [InlineData(null, "a", "uptime", "")]
    [InlineData(null, null, "none", "Unable to proceed: could not find matching unit or machine")]
    [InlineData(null, null, "paas", "")] // an addition of coreutil: a unique beginning
    [InlineData(null, "paas", null, "")]
    [InlineData(null, null, "web", "Unable to proceed: more than one unit begins with `web`: web@1.service, web@2.service")]
    [InlineData("zz", null, null, "Unable to proceed: machine does not exist")]
    [InlineData("c9", "a", null, "Both machine and unit flags provided, please specify only one.")]
    [InlineData(null, null, null, "Unable to proceed: one machine or unit must be provided")]
    public async Task Ssh_finds_the_machine_of_its_target(string? machine, string? unit, string? word, string refusal)
    {
        foreach (string name in (string[])["a.service", "paas-monitor.service", "web@1.service", "web@2.service"])
        {
            _api.Add(name, "launched", Service);
        }

        var request = new SshCommand.Request(machine, unit, word is null ? [] : [word], 22, false);

        var found = await SshCommand.FindAddressAsync(_api, request, _error, TestContext.Current.CancellationToken);

        Assert.Equal(refusal.Length == 0 ? ("192.0.2.7", null) : ("", refusal), found);
    }

    [Theory]
    [InlineData(false, "Unable to proceed: ambiguous argument, both machine and unit found for `c9f1`.\nPlease use flag `-m` or `-u` to refine the search")]
    [InlineData(true, null)] // a global unit has no single machine
    public async Task Ssh_does_not_guess_whether_a_machine_or_a_unit_is_meant(bool isGlobal, string? refusal)
    {
        _api.Add("c9f1.service", "launched", isGlobal ? $"{Service}\n[X-Fleet]\nGlobal=true\n" : Service);

        Assert.Equal(refusal, (await SshCommand.FindAddressAsync(_api, new(null, null, ["c9f1"], 22, false), _error, Cancel)).Refusal);
        Assert.Equal(("192.0.2.7", null), await SshCommand.FindAddressAsync(_api, new("c9f1", null, [], 22, false), _error, Cancel));
    }

    private Task<int> RunOnAsync(string machineId, ImmutableArray<string> command, CancellationToken cancel)
    {
        _ran.Add($"{machineId}: {string.Join(' ', command)}");
        return Task.FromResult(7);
    }

    private Task<int> RestartAsync(string unit, CancellationToken cancel) =>
        RestartCommand.RunAsync(_api, _context, new([unit], new(2, false)), (_, _, _) => Task.FromResult(0), cancel);

    private Task<int> TargetAsync(string verb, string? state, string unit, bool isReplacing = false, WaitPolicy? policy = null) => TargetCommand.RunAsync(
        _api,
        _context,
        new(verb, state, [unit], isReplacing, policy ?? new(0, IsNotWaiting: false)),
        TestContext.Current.CancellationToken);

    private string Write(string name, string text)
    {
        string path = Path.Combine(_directory, name);
        File.WriteAllText(path, text);
        return path;
    }
}
