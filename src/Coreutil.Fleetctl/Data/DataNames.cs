using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Requests;
using Coreutil.Fleetctl.Selection;
using Coreutil.Fleetctl.Sessions;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Data;

/// <summary>Finds what a user has named. The record of data also has units, applications and machines that are gone.</summary>
internal sealed class DataNames(IFleetApi api, string? app, DataCopy[] copies, MachineDirectory machines)
{
    private readonly Dictionary<string, KnownMachine> _byId = machines.Machines.ToDictionary(machine => machine.Id);

    /// <summary>The copies of the application, or all.</summary>
    public DataCopy[] Copies => copies;

    public static async Task<DataNames> ReadAsync(IFleetApi api, string? app, bool withSizes, CancellationToken cancel)
    {
        await new NativeFleetd(api).RequireAsync("'fleetctl data'", cancel);
        var all = await api.Data.ListDataAsync(withSizes, cancel);
        var own = all.Where(copy => app is null || copy.Users.Any(user => user.App == app)).Select(copy => copy.Data).ToHashSet();
        var known = MachineDirectory.Of(await api.ListMachinesAsync(cancel), await api.FindAbsencesAsync(cancel)).Machines;
        var recorded = all.Select(copy => new KnownMachine(copy.MachineId, "", "", Presence.Away));
        return new(api, app, Array.FindAll(all, copy => own.Contains(copy.Data)), new(known.Concat(recorded)));
    }

    /// <summary>Returns the unit with the requirements that the engine gives it.</summary>
    public Job JobOf(UnitEntry unit) => Job.Planned(unit.Name, new("", unit.File.Serialise()), TargetState.Launched) with
    {
        IsDeployed = Copies.Any(copy => copy.Users.Any(user => user.IsStrict && user.Unit == unit.Name)),
    };

    public static bool HasBackup(UnitEntry unit) => XFleetRequirements.Read(unit.Name, unit.File).Application.Backup is not null;

    /// <summary>Returns all copies of the data that a word means by its name or by a user.</summary>
    public DataCopy[] Select(string word)
    {
        var meant = copies.Where(copy => copy.Data == word || copy.Users.Any(user => UnitPatterns.Means(word, user.Unit, app)));
        var names = meant.Select(copy => copy.Data).ToHashSet();
        return names.Count > 0 ? Array.FindAll(copies, copy => names.Contains(copy.Data)) : throw Unknown(word);
    }

    /// <summary>A unit that waits for the data of another name is no user of it yet.</summary>
    public async Task<string> FindUnitAsync(string word, CancellationToken cancel)
    {
        var users = copies.SelectMany(copy => copy.Users).Where(user => app is null || user.App == app).Select(user => user.Unit);
        var stored = app is null
            ? (await api.ListUnitsAsync(cancel)).Select(unit => unit.Name)
            : (await api.Operations.ListAppsAsync(cancel)).Where(one => one.Name == app).SelectMany(one => one.Units);
        string[] meant = [.. users.Union(stored).Where(unit => CanHaveData(unit) && UnitPatterns.Means(word, unit, app))];
        string[] exact = [.. meant.Intersect([UnitName.Mangle(word), UnitName.Mangle($"{app}-{word}")])];

        // An application can have the data of both db and shop-db. As in other commands, the word then means the unit that exists.
        if (exact.Intersect(stored).ToArray() is [var existing])
        {
            return existing;
        }

        return (exact.Length > 0 ? exact : meant) switch
        {
            [var only] => only,
            [] => throw Unknown(word),
            var several => throw new FleetApiException($"'{word}' means several units, so name one: {string.Join(' ', several)}"),
        };

        static bool CanHaveData(string unit) => !UnitName.IsTemplate(unit) && UnitName.Suffix(unit) is not ("timer" or "socket" or "path");
    }

    public string FindMachine(string word)
    {
        var match = machines.Find(word);
        return match.Machine?.Id ?? throw new FleetApiException(match.Refusal!);
    }

    public string HostOf(string machineId) => _byId[machineId].Name;

    public string Legend(string machineId, bool isFull)
    {
        string id = MachineLegend.ShortId(machineId, isFull);
        return _byId.GetValueOrDefault(machineId)?.Address is { Length: > 0 } address ? $"{id}/{address}" : id;
    }

    private static FleetApiException Unknown(string word) => new($"no data of '{word}' is on record: see 'fleetctl data list'");
}
