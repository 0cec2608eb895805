using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Releases;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Previews;

/// <summary>Decides what becomes of a preview that is in the way. It loses its units, and keeps its data until its deadline.</summary>
public static class PreviewStops
{
    /// <summary>A unit that hangs in its stop holds the command up only for this time.</summary>
    private static readonly TimeSpan _longestStop = TimeSpan.FromMinutes(3);

    /// <summary>Tells why the preview has no units, where its data is, and how it comes back.</summary>
    /// <param name="verb">Such as "stops".</param>
    public static string Describe(Preview stopped, string verb)
    {
        string end = stopped.Deadline is { } deadline ? $"{deadline:u}" : "its end";
        string aside = string.Concat(stopped.Aside?.Select(data => $", and {data.Key} is set aside as {data.Value}") ?? []);
        return $"preview {stopped.App} {verb}, because {stopped.Stop!.Cause}. Its data stays until {end}{aside}. "
            + $"Its next deployment brings it back, and {Hint.ForApp(stopped.App, "destroy")} deletes it";
    }

    /// <summary>Returns the record of the preview after it has given way.</summary>
    /// <param name="app">The application that needs its place. Null for a drain.</param>
    internal static Preview Plan(Evicted evicted, string? app, RegistrySnapshot snapshot, DateTimeOffset now)
    {
        var preview = evicted.Preview;
        var units = PreviewRules.UnitsOf(preview, snapshot).Select(job => job.Name).Union(preview.Stop?.Units ?? []);
        var aside = new Dictionary<string, string>(preview.Aside ?? []);
        foreach (var place in evicted.Taken)
        {
            aside[place.Key] = NameAside(place, preview).Key;
        }

        return preview with
        {
            Stop = new(evicted.Cause, now, [.. units], [.. DataOf(preview, snapshot).Select(place => place.Key)], app),
            Aside = aside.Count == 0 ? null : aside,
        };
    }

    /// <summary>Returns the record for the preview's next deployment, whose units keep the data that they name.</summary>
    internal static Preview Resume(Preview preview, IEnumerable<Job> units)
    {
        var aside = preview.Aside?.ExceptBy(units.SelectMany(CreatedBy).Select(place => place.Key), data => data.Key).ToDictionary();
        return preview with { Stop = null, Aside = aside is { Count: > 0 } ? aside : null };
    }

    /// <summary>Returns the preview's own data that these permanent units would be the first to get.</summary>
    internal static DataPlace[] FindTaken(Preview preview, IEnumerable<Job> newUnits, RegistrySnapshot snapshot)
    {
        DataPlace[] wanted = [.. newUnits.SelectMany(WrittenBy)];
        var permanent = snapshot.Jobs.Values.Where(job => !snapshot.IsOfPreview(job)).SelectMany(WrittenBy);
        return [.. DataOf(preview, snapshot).Where(place => wanted.Any(place.Overlaps) && IsOwn(place) && !permanent.Any(place.Overlaps))];

        bool IsOwn(DataPlace place)
        {
            bool isShared = preview.Shares?.Contains(place.HostPath ?? place.Name) == true;
            bool isOfOthers = snapshot.Data.Find(place) is { } record && !PreviewRules.Owns(preview, record);
            return !isShared && !isOfOthers && preview.Aside?.ContainsKey(place.Key) != true;
        }
    }

    /// <summary>Returns why the preview's data cannot be set aside, or null.</summary>
    internal static string? WhyNotAside(Evicted one, RegistrySnapshot snapshot)
    {
        var old = snapshot.Machines.Values.FirstOrDefault(machine => PreviousRelease.KeepsNoDataAside(machine.CoreutilVersion));
        if (old is null || one is not { Preview.IsActive: true, Taken: [var place, ..] })
        {
            return null;
        }

        return $"the preview {one.Preview.App} has {place}, which Machine({old.Id}) is too old to set aside: "
            + $"finish the upgrade, or run {Hint.ForApp(one.Preview.App, "destroy")}";
    }

    /// <summary>Returns the previews that have been stopped for the application, and are still in its way.</summary>
    /// <param name="app">Null for a drain.</param>
    internal static IEnumerable<Preview> FindLeaving(string? app, RegistrySnapshot snapshot, DateTimeOffset now) =>
        from preview in snapshot.Previews.Values
        where preview is { IsActive: true, Stop: not null } && preview.Stop.For == app
        where IsStopping(preview, snapshot, now) || FindRecordsToRename(preview, snapshot).Any()
        select preview;

    /// <summary>True while a unit of the preview may still hold a port, its memory, or a directory that its stop deletes.</summary>
    internal static bool IsStopping(Preview preview, RegistrySnapshot snapshot, DateTimeOffset now) =>
        preview.Stop is { } stop && now - stop.Time < _longestStop
        && stop.Units.Any(unit => !snapshot.Jobs.ContainsKey(unit) && snapshot.StatesOf(unit).Any());

    /// <summary>Returns the records that still have the old name of data that is set aside. They would tie its next user.</summary>
    internal static IEnumerable<DataRecord> FindRecordsToRename(Preview preview, RegistrySnapshot snapshot) =>
        from key in preview.Aside?.Keys.ToArray() ?? []
        let record = snapshot.Data.Find(DataPlace.Parse(key))
        where record is not null && PreviewRules.Owns(preview, record)
        select record;

    private static IEnumerable<DataPlace> DataOf(Preview preview, RegistrySnapshot snapshot)
    {
        var recorded = snapshot.Data.Records.Where(record => record.Kind is DataKind.StateDirectory or DataKind.Volume)
            .Where(record => PreviewRules.Owns(preview, record)).Select(record => record.Place);
        var named = PreviewRules.UnitsOf(preview, snapshot).SelectMany(CreatedBy);
        return named.Union(recorded).Union(preview.Stop?.Data.Select(DataPlace.Parse) ?? []);
    }

    private static IEnumerable<DataPlace> CreatedBy(Job job)
    {
        if (UnitName.IsTemplate(job.Name))
        {
            return [];
        }

        var directories = NamedData.ReadLastingDirectories(job.Name, new(UnitText.Read(job.Unit.Text)));
        return NamedData.WrittenPlaces(directories.Concat(job.Requirements.Data.Where(data => data.Place.Kind == DataKind.Volume)));
    }

    /// <summary>A container may mount the state directory of another unit.</summary>
    private static IEnumerable<DataPlace> WrittenBy(Job job) =>
        CreatedBy(job).Union(NamedData.WrittenPlaces(job.Requirements.Data).Where(place => place.Kind == DataKind.StateDirectory));

    /// <summary>
    /// The name begins with the application, like its volumes, and differs for each of its deployments. It has no slash, so it lies
    /// inside no other unit's directory.
    /// </summary>
    private static DataPlace NameAside(DataPlace place, Preview preview)
    {
        int start = place.Kind == DataKind.Path ? place.Name.IndexOf('/', "/var/".Length) + 1 : 0;
        string prefix = $"{preview.App}-aside-{preview.Id[..6]}-{preview.Renewals}";
        return place with { Name = $"{place.Name[..start]}{prefix}-{place.Name[start..].Replace('/', '-')}" };
    }
}
