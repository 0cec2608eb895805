using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Registry.Data;

namespace Coreutil.Tests.Fleet.Simulation.Data;

/// <summary>A fleet whose db.service has <c>Backup=</c>, runs on m2, and has its first snapshot.</summary>
internal static class BackupFleet
{
    public const string Directory = "/var/lib/db";
    public const string Secret = "RESTIC_REPOSITORY=/store\nRESTIC_PASSWORD=any";

    public static ScriptedFleet Start(string demands = "", bool hasFence = false)
    {
        var fleet = new ScriptedFleet(hasFence);
        fleet.Vault.Disks[("m2", Directory)] = 1;
        fleet.Type($"secret set vault {fleet.Write("vault.env", Secret)}");
        fleet.TypeOnSecond($"deploy {fleet.Write("db.service", DataFleet.Service($"Backup=vault\n{demands}"))}");
        Assert.Single(fleet.Vault.Saved);
        return fleet;
    }

    public static BackupRecord Record(this ScriptedFleet fleet) => fleet.Registry.Backups["db.service"];

    /// <summary>Returns the number in the copy that the unit has.</summary>
    public static int Content(this ScriptedFleet fleet, string unit = "db") =>
        fleet.Vault.Disks.GetValueOrDefault((fleet.PlaceOf(unit)!, $"/var/lib/{unit}"));

    public static void UntilStep(this ScriptedFleet fleet, DataAction action) =>
        fleet.Until(() => fleet.Record().Run?.HasReached(action) == true, step: 0.05);
}
