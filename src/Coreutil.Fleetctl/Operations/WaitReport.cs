using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleetctl.Operations;

/// <summary>Tells why a unit of a deployment does not become healthy, and which routes are down, long before the timeout.</summary>
/// <param name="tellLines">Prints the last lines of the reason's unit.</param>
internal sealed class WaitReport(AppletContext context, Func<OperationReason, Task> tellLines)
{
    /// <summary>An ordinary start takes less, and the ingress lets requests wait for it.</summary>
    private static readonly TimeSpan _quiet = TimeSpan.FromSeconds(10);

    private readonly Dictionary<string, long> _since = new(StringComparer.Ordinal);
    private readonly HashSet<string> _toldUnits = new(StringComparer.Ordinal);
    private readonly HashSet<string> _toldRoutes = new(StringComparer.Ordinal);

    /// <summary>Must see each status, because it measures how long a trouble has lasted.</summary>
    public bool HasNews(OperationStatus status)
    {
        string[] troubled = [.. DownIn(status).Append(status.Unhealthy?.Unit).OfType<string>()];
        foreach (string subject in troubled)
        {
            _since.TryAdd(subject, context.Time.GetTimestamp());
        }

        return FindUnit(status) is not null || FindNewlyDown(status).Length > 0;
    }

    public async Task TellAsync(OperationStatus status)
    {
        if (FindUnit(status) is { } reason)
        {
            _toldUnits.Add(reason.Unit!);
            await context.Error.WriteLineAsync($"Not healthy yet: {reason.Text}");
            await tellLines(reason);
        }

        foreach (string route in FindNewlyDown(status))
        {
            _toldRoutes.Add(route);
            await context.Error.WriteLineAsync($"{route} is down, because it has no healthy instance.");
        }

        foreach (string route in _toldRoutes.Except(DownIn(status)).ToArray())
        {
            _toldRoutes.Remove(route);
            _since.Remove(route);
            await context.Error.WriteLineAsync($"{route} is no longer down.");
        }
    }

    private static string[] DownIn(OperationStatus status) => status.DownRoutes ?? [];

    private OperationReason? FindUnit(OperationStatus status) =>
        status.Unhealthy is { Unit: { } unit } reason && !_toldUnits.Contains(unit) && HasLasted(unit) ? reason : null;

    private string[] FindNewlyDown(OperationStatus status) => [.. DownIn(status).Except(_toldRoutes).Where(HasLasted)];

    private bool HasLasted(string subject) => _since.TryGetValue(subject, out long since) && context.Time.GetElapsedTime(since) >= _quiet;
}
