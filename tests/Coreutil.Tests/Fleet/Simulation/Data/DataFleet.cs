using Coreutil.Fleet.Data;
using Coreutil.Fleet.Registry;
using Coreutil.Units.Files;

namespace Coreutil.Tests.Fleet.Simulation.Data;

/// <summary>The steps that the tests of data share. The data begins on m2, because the scheduler would choose m1 by itself.</summary>
internal static class DataFleet
{
    public static string Service(string demands, string directory = "db") =>
        ScriptedFleet.Text("db", demands, $"StateDirectory={directory}\n");

    public static string Dump(string demands = "", string directory = "db") =>
        ScriptedFleet.Text("dump", demands, $"Type=oneshot\nStateDirectory={directory}\n");

    /// <summary>Runs command lines that must succeed, and returns the output of the last one.</summary>
    public static string Type(this ScriptedFleet fleet, params string[] lines)
    {
        string text = "";
        foreach (string line in lines)
        {
            (int exit, text) = fleet.Fleetctl(line);
            Assert.True(exit == 0, $"{line}: {text}");
            fleet.Pass(3);
        }

        return text;
    }

    public static void Fails(this ScriptedFleet fleet, string line, string expected)
    {
        var (exit, text) = fleet.Fleetctl(line);
        Assert.True(exit != 0, $"{line}: {text}");
        Says(expected, text);
    }

    public static void Says(string expected, string text) => Assert.True(text.Contains(expected, StringComparison.Ordinal), text);

    public static void TypeOnSecond(this ScriptedFleet fleet, string line) => fleet.Type("drain m1 m3", line, "undrain m1 m3");

    public static string? PlaceOf(this ScriptedFleet fleet, string unit) => fleet.Registry.Jobs[UnitName.Mangle(unit)].TargetMachine;

    public static string Copies(this ScriptedFleet fleet) => string.Join(
        ' ', fleet.Registry.Data.Records.SelectMany(DataReports.CopiesOf).Select(copy => $"{copy.Data}/{copy.MachineId}/{copy.State}"));

    public static void LoseSecond(this ScriptedFleet fleet)
    {
        fleet.Do(fleet.Machines[1].LosePower);
        fleet.Pass(150);
    }

    public static void BringSecondBack(this ScriptedFleet fleet)
    {
        fleet.Do(fleet.Machines[1].Start);
        fleet.Pass(30);
    }

    /// <summary>Writes the notes by which 0.4.0 remembered that a unit was first on m1, and later on m2.</summary>
    public static void NoteOldLoads(this ScriptedFleet fleet, params string[] names)
    {
        for (int number = 0; number < 2; number++)
        {
            string path = Path.Combine(fleet.Machines[number].StateDirectory, "data-of");
            File.WriteAllLines(path, names.Select(name => $"{name} 2020-01-0{number + 1}T00:00:00Z"));
        }
    }

    /// <summary>Restarts each fleetd that runs.</summary>
    /// <param name="isUpgrade">The registry is then as 0.4.0 leaves it.</param>
    public static void RestartAll(this ScriptedFleet fleet, bool isUpgrade = false)
    {
        var running = fleet.Machines.Where(machine => machine.HasFleetd).ToList();
        fleet.Do(() => running.ForEach(machine => machine.Kill()));
        foreach (string directory in isUpgrade ? (string[])["x-data", "x-data-read"] : [])
        {
            fleet.Do(cancel => fleet.Store.DeleteIfPresentAsync($"{fleet.Paths.Root}/{directory}", cancel, isRecursive: true));
        }

        fleet.Do(() => running.ForEach(machine => machine.Start()));
        fleet.Pass(40);
    }
}
