using System.Globalization;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Migrations.Data;

/// <summary>
/// Adds the copies that only <see cref="MachineState.DataOf"/> knows, because an engine of 0.4.0 has placed their units. It runs after the
/// placed units are recorded, so the clocks of the machines decide only about data without a unit, as they did in that release.
/// </summary>
public static class DataImport
{
    /// <summary>Returns the new marks.</summary>
    /// <param name="marks">By machine: the time of its last entry that was read. A copy that a user has forgotten stays so.</param>
    public static KeyValuePair<string, string>[] AddTo(DataRecording recording, IReadOnlyDictionary<string, string> marks)
    {
        Entry[] unread =
        [
            .. from machine in recording.State.Machines.Values
               from pair in machine.DataOf.Take(LoadedVolumes.MostNames)
               where string.CompareOrdinal(pair.Value, marks.GetValueOrDefault(machine.Id)) > 0
               select new Entry(machine, pair.Key, pair.Value),
        ];
        Entry[] newestFirst = [.. unread.OrderByDescending(entry => entry.Time, StringComparer.Ordinal)];
        foreach (var entry in newestFirst.OrderBy(entry => IsUnit(entry.Name)))
        {
            Add(entry, recording);
        }

        return [.. newestFirst.DistinctBy(entry => entry.Machine.Id).Select(entry => KeyValuePair.Create(entry.Machine.Id, entry.Time))];
    }

    private static bool IsUnit(string name) => name.EndsWith(".service", StringComparison.Ordinal);

    private static void Add(Entry entry, DataRecording recording)
    {
        var state = recording.State;
        bool isUnit = IsUnit(entry.Name);
        var place = new DataPlace(isUnit ? DataKind.Unit : DataKind.Volume, entry.Name);
        var uses = recording.UsesOf(place);
        bool isKnown = uses.Any(use => use.Machine == entry.Machine.Id)
            || (isUnit && state.Data.UsedBy(entry.Name).Any(record => record.Kind != DataKind.Unit));
        bool isValid = isUnit || LocalName.FindError(entry.Name) is null;
        if (isKnown || !isValid || !DateTimeOffset.TryParse(entry.Time, CultureInfo.InvariantCulture, out var time))
        {
            return;
        }

        string user = isUnit ? entry.Name : FindUser(entry, place, state);
        var job = state.Jobs.GetValueOrDefault(user);
        var related = job is null ? uses.Where(use => !DataView.AreSiblings(use.Unit, user)) : new DataView(job, place, state).Uses;
        var standing = Judge(time, [.. related.Where(use => use.Standing == DataStanding.Current)]);
        recording.Set(place, [new(entry.Machine.Id, user, standing, DataRole.Owner, time, App: job?.App), .. uses]);
    }

    /// <summary>A machine that was absent during the upgrade may bring the later copy. Then a user must choose.</summary>
    private static DataStanding Judge(DateTimeOffset time, DataUse[] current)
    {
        if (current.Length == 0)
        {
            return DataStanding.Current;
        }

        return current.Any(use => use.Time >= time) ? DataStanding.Older : DataStanding.BegunEmpty;
    }

    /// <summary>A unit and its volumes have the same time, but so have the other units that were loaded in that second.</summary>
    private static string FindUser(Entry volume, DataPlace place, ClusterState state)
    {
        string[] units = [.. volume.Machine.DataOf.Where(pair => pair.Value == volume.Time && IsUnit(pair.Key)).Select(pair => pair.Key)];
        string? naming = Array.Find(units, unit => state.Jobs.TryGetValue(unit, out var job) && DataView.PlacesOf(job).Contains(place));
        return naming ?? (units is [var only] ? only : "");
    }

    private sealed record Entry(MachineState Machine, string Name, string Time);
}
