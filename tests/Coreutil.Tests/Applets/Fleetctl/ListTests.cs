using Coreutil.Core.CommandLine;
using Coreutil.Fleetctl.Commands;

namespace Coreutil.Tests.Applets.Fleetctl;

// The lists show running units. Missing units are reported on standard error, or with --all in the list.
public sealed class ListTests : IDisposable
{
    private const string Service = "[Service]\nExecStart=/bin/sleep 1000\n";
    private static readonly DateTimeOffset _seen = new(2026, 12, 17, 6, 52, 10, TimeSpan.Zero);
    private readonly StringWriter _output = new() { NewLine = "\n" };
    private readonly StringWriter _error = new() { NewLine = "\n" };
    private readonly FakeFleetApi _api = new();
    private readonly AppletContext _context;

    public ListTests() => _context = new()
    {
        Out = _output,
        Error = _error,
        In = TextReader.Null,
        InvokedAs = "fleetctl",
        ExecutablePath = "/fleetctl",
        Environment = [],
    };

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _output.Dispose();
        _error.Dispose();
    }

    [Theory]
    [InlineData(false, "UNIT\t\tACTIVE\na.service\tactive\n", "1 unit is lost, 2 units are pending: see 'fleetctl list-units --all'\n")]
    [InlineData(
        true,
        "UNIT\t\tACTIVE\tREASON\na.service\tactive\t-\nb.service\tlost\tthe machine does not answer, last seen 2026-12-17T06:52:10Z\nc.service\tpending\tno machine fits\nd.service\tpending\tno machine fits\n",
        "")]
    public async Task A_unit_of_a_machine_that_vanished_is_never_shown_as_running(bool isAll, string output, string error)
    {
        _api.Add("a.service", "launched", Service);
        _api.Lost.Add(new("b.service", "m9", "00", "loaded", "active", "running"));
        _api.Absences = new([new("m9", "192.0.2.9", _seen)], [new("c.service", "no machine fits"), new("d.service", "no machine fits")]);

        Assert.Equal(0, await ListUnitsCommand.RunAsync(_api, _context, new($"unit,active{(isAll ? ",reason" : "")}", false, false) { IsAll = isAll }, Cancel));
        Assert.Equal((output, error), (_output.ToString(), _error.ToString()));
    }

    [Theory]
    [InlineData("moved.service", "")]
    [InlineData("global.service", "1 unit is lost: see 'fleetctl list-units --all'\n")]
    public async Task A_unit_that_has_failed_over_does_not_count_as_lost(string unit, string error)
    {
        // A global unit has states, but is assigned to no machine.
        _api.Add("moved.service", "launched", Service);
        _api.Lost.Add(new("global.service", FakeFleetApi.MachineId, "00", "loaded", "active", "running"));
        _api.Lost.Add(new(unit, "m9", "00", "loaded", "active", "running"));
        _api.Absences = new([new("m9", "192.0.2.9", _seen)], []);

        Assert.Equal(0, await ListUnitsCommand.RunAsync(_api, _context, new("unit", false, true), Cancel));
        Assert.Equal(("global.service\nmoved.service\n", error), (_output.ToString(), _error.ToString()));
    }

    [Fact]
    public async Task Without_absences_nothing_is_reported()
    {
        _api.Add("a.service", "launched", Service);

        Assert.Equal(0, await ListUnitsCommand.RunAsync(_api, _context, new("unit", false, true), Cancel));
        Assert.Equal(0, await ListMachinesCommand.RunAsync(_api, _context, new("ip", false, true), Cancel));
        Assert.Equal(("a.service\n192.0.2.7\n", ""), (_output.ToString(), _error.ToString()));
    }

    [Theory]
    [InlineData(false, "192.0.2.7\tnow\n", "1 machine is lost: see 'fleetctl list-machines --all'\n")]
    [InlineData(true, "192.0.2.7\tnow\n192.0.2.9\t2026-12-17T06:52:10Z\n", "")]
    public async Task A_lost_machine_is_listed_with_the_time_when_it_was_last_seen(bool isAll, string output, string error)
    {
        _api.Absences = new([new("m9", "192.0.2.9", _seen)], []);

        Assert.Equal(0, await ListMachinesCommand.RunAsync(_api, _context, new("ip,lastseen", false, true) { IsAll = isAll }, Cancel));
        Assert.Equal((output, error), (_output.ToString(), _error.ToString()));
    }
}
