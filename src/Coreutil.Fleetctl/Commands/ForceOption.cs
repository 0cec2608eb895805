using System.Collections.Immutable;
using System.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleetctl.Selection;

namespace Coreutil.Fleetctl.Commands;

/// <summary>
/// Guards the patterns of commands that change units. A shell passes <c>*.service</c> on if no file matches. Without the guard, an old script in the wrong
/// directory would destroy all services of the cluster.
/// </summary>
internal sealed class ForceOption
{
    private readonly Option<bool> _isForced = new("--force") { Description = "Accept a pattern that begins with a wildcard" };

    public ForceOption(Command command) => command.Add(_isForced);

    /// <exception cref="FleetApiException">A pattern matches no unit, or needs --force.</exception>
    public async Task<ImmutableArray<string>> ExpandAsync(IFleetApi api, ParseResult parsed, Argument<string[]> units, CancellationToken cancel)
    {
        string[] arguments = parsed.GetRequiredValue(units);
        var names = await UnitPatterns.ExpandAsync(api, arguments, cancel);
        return !parsed.GetValue(_isForced) && arguments.Where(UnitPatterns.IsPattern).FirstOrDefault(pattern => pattern[0] is '*' or '?' or '[') is { } wide
            ? throw new FleetApiException($"the pattern '{wide}' begins with a wildcard") { Advice = "Add --force if you mean all matching units of the cluster." }
            : names;
    }
}
