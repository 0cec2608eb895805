using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleetctl.Remarks;

namespace Coreutil.Fleetctl.Following;

/// <summary>Tells the user of one command which of its units lack their data. It says nothing twice.</summary>
internal sealed class DataWarnings(IFleetApi api, AppletContext context)
{
    private readonly HashSet<string> _told = new(StringComparer.Ordinal);

    /// <summary>The lines that the command has printed already.</summary>
    public string[] Known { get; init; } = [];

    /// <summary>Returns the units that do not start, because they wait for their data.</summary>
    /// <param name="units">A template stands for its instances.</param>
    public async Task<string[]> TellAsync(IEnumerable<string> units, CancellationToken cancel)
    {
        var names = units.ToHashSet(StringComparer.Ordinal);
        var watch = new OperationWatch(context, "The change is made: see 'fleetctl status'.");
        var all = names.Count == 0 ? [] : await watch.AskAsync(api.Data.ListDataNoticesAsync, cancel);
        var own = Array.FindAll(all, notice => IsNamed(notice.Unit) || IsNamed(notice.Owner));
        foreach (var notice in own)
        {
            string line = $"{notice.Unit} {notice.Text}";
            if (!Known.Contains(line) && _told.Add(line))
            {
                context.Error.WriteLine(notice.IsWaiting ? line : $"WARNING: {line}");
            }
        }

        return [.. own.Where(notice => notice.IsWaiting).Select(notice => notice.Unit)];

        bool IsNamed(string? unit) => unit is not null && (names.Contains(unit) || names.Contains(Instance.ServiceOf(unit)));
    }

    /// <summary>Only units that are not sticky move, and most of their data has no record, so this reads their files.</summary>
    public async Task TellLeftAsync(IEnumerable<string> moving, string from, CancellationToken cancel)
    {
        foreach (string name in moving)
        {
            var named = await api.FindUnitAsync(name, cancel) is { } unit ? XFleetRequirements.Read(name, unit.File).Data : [];
            string left = string.Join(" and ", named.Where(data => data.IsWritten));
            if (left.Length > 0)
            {
                context.Error.Note($"{name} leaves its data in {left} on {from}: it is not sticky");
            }
        }
    }
}
