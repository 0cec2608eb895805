using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleetctl.Commands;

/// <summary>The limits of drain, rebalance and restart.</summary>
internal sealed class StopOptions
{
    private readonly Option<int> _maxUnavailable = new("--max-unavailable")
    {
        Description = "Stop no healthy instance while this many instances of its service are not healthy",
        DefaultValueFactory = _ => StopLimits.Default.MaxUnavailable,
    };

    private readonly Option<TimeSpan> _timeout =
        DurationOption.Create("Fail if a unit may not stop, or is not healthy again, within this time", "--timeout", "5m");

    public void AddTo(Command command) => Array.ForEach<Option>([_maxUnavailable, _timeout], command.Add);

    public StopLimits Read(ParseResult parsed) => new(parsed.GetValue(_maxUnavailable), parsed.GetValue(_timeout));
}
