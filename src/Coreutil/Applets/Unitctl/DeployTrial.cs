using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Applications.Planning;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleetctl.Apps;
using Coreutil.Fleetctl.Loading;
using Coreutil.Fleetctl.Remarks;
using Coreutil.Fleetctl.Shipping;
using Coreutil.Units.Files;

namespace Coreutil.Applets.Unitctl;

/// <summary>Takes the steps of <c>fleetctl deploy</c> that need no cluster, and prints their warnings.</summary>
internal static class DeployTrial
{
    /// <exception cref="FleetApiException">A deployment would be refused.</exception>
    public static async Task RunAsync(AppletContext context, List<LocalUnit> units, string? app, CancellationToken cancel)
    {
        if (app is not null)
        {
            var typed = units;
            units = new AppNames(app, units.Select(unit => unit.Name), owned: []).Apply(units);
            if (MergedName.Find(typed, units).FirstOrDefault() is { } merged)
            {
                throw new FleetApiException($"{merged}");
            }
        }

        var remarks = new DeployRemarks(units, app, stored: []);
        context.Error.Note(remarks.Notes);
        using var paths = new PackedPaths(context);
        units = remarks.AddHarms().ConvertAll(unit => paths.Judge(unit, cancel));
        Harm.RefuseAny(units.SelectMany(unit => unit.Harms));
        var files = new Dictionary<string, StoredUnit>(StringComparer.Ordinal);
        foreach (var unit in units)
        {
            var stored = Store(unit.Name, unit.File);
            if (!files.TryAdd(unit.Name, stored) && files[unit.Name] != stored)
            {
                throw new FleetApiException($"{unit.Name} is given twice, with different contents");
            }
        }

        var verdict = DeployScope.JudgeFiles(files, app);
        if (verdict.Refusal is { } refusal)
        {
            throw new FleetApiException(refusal);
        }

        context.Error.Note(verdict.Notes);
    }

    private static StoredUnit Store(string name, UnitFile file)
    {
        var (stored, refusal) = UnitText.FromOptions(name, file.Options);
        return stored ?? throw new FleetApiException($"{name}: {refusal}");
    }
}
