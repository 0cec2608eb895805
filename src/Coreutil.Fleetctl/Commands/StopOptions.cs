using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleetctl.Commands;

/// <summary>The limits of drain, rebalance, restart and reboot.</summary>
internal sealed class StopOptions(
    string timeoutHelp = "Fail if a unit may not stop, or is not healthy again, within this time", string timeout = "5m")
{
    private readonly Option<int> _maxUnavailable = new("--max-unavailable")
    {
        Description = "Stop no healthy instance while this many instances of its service are not healthy",
        DefaultValueFactory = _ => StopLimits.Default.MaxUnavailable,
    };

    private readonly Option<TimeSpan> _timeout = DurationOption.Create(timeoutHelp, "--timeout", timeout);

    public void AddTo(Command command) => Array.ForEach<Option>([_maxUnavailable, _timeout], command.Add);

    public StopLimits Read(ParseResult parsed) => new(parsed.GetValue(_maxUnavailable), parsed.GetValue(_timeout));
}
