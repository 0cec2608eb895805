using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;

namespace Coreutil.Fleetctl.Commands;

/// <summary>The options of deploy and rollback.</summary>
internal sealed class DeployOptions
{
    private readonly Option<bool> _isDryRun = new("--dry-run") { Description = "Only show the planned changes" };
    private readonly Option<bool> _isSurge = new("--surge") { Description = "Start an extra instance of each template before one stops" };
    private readonly Option<int> _batch = new("--batch") { Description = "Replace this many instances together", DefaultValueFactory = _ => 1 };
    private readonly Option<int?> _maxUnavailable = new("--max-unavailable")
    {
        Description = "Stop no healthy instance while this many instances of its service are not healthy (default: --batch)",
    };

    private readonly Option<TimeSpan> _wait = DurationOption.Create("Each instance must stay healthy for this time", "--wait", "3s");
    private readonly Option<TimeSpan> _timeout = DurationOption.Create("Each instance must become healthy within this time", "--timeout", "5m");

    public void AddTo(Command command) =>
        Array.ForEach<Option>([_isDryRun, _isSurge, _batch, _maxUnavailable, _wait, _timeout], command.Add);

    /// <summary>Returns a request without files.</summary>
    public DeployRequest Read(ParseResult parsed) => new(
        [],
        new(
            parsed.GetValue(_batch), parsed.GetValue(_maxUnavailable) ?? parsed.GetValue(_batch), parsed.GetValue(_wait),
            parsed.GetValue(_timeout))
        {
            IsTimeoutGiven = parsed.GetResult(_timeout) is { Implicit: false },
        },
        parsed.GetValue(_isDryRun))
    {
        IsSurge = parsed.GetValue(_isSurge),
    };
}
