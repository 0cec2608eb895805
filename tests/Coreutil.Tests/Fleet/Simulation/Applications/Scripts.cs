using Coreutil.Units.Files;

namespace Coreutil.Tests.Fleet.Simulation.Applications;

/// <summary>The steps that the scripted tests of applications share. A name without a type is a service.</summary>
internal static class Scripts
{
    /// <summary>Runs a command line that must end with this exit code, and returns its output.</summary>
    public static string Expect(this ScriptedFleet fleet, int code, string line)
    {
        var (exit, text) = fleet.Fleetctl(line);
        Assert.True(exit == code, $"fleetctl {line} exits with {exit}:\n{text}");
        return text;
    }

    public static string Type(this ScriptedFleet fleet, string line) => fleet.Expect(0, line);

    /// <summary>Writes unit files, and returns their paths for a command line.</summary>
    public static string Files(this ScriptedFleet fleet, params (string Unit, string Text)[] files) =>
        string.Join(' ', files.Select(file => fleet.Write(UnitName.Mangle(file.Unit), file.Text)));

    public static string SetSecret(this ScriptedFleet fleet, string name, string value, int code = 0) =>
        fleet.Expect(code, $"secret set {name} {fleet.Write("value", value)}");

    public static SimulatedMachine MachineOf(this ScriptedFleet fleet, string unit) =>
        fleet.Machines.Single(machine => machine.Id == fleet.Registry.Jobs[UnitName.Mangle(unit)].TargetMachine);

    public static SimulatedUnit? Find(this ScriptedFleet fleet, string unit) => fleet.MachineOf(unit).Host.Find(UnitName.Mangle(unit));

    public static ProgramRun[] RunsOf(this ScriptedFleet fleet, string unit) =>
        [.. fleet.Runs.Where(run => run.Unit == UnitName.Mangle(unit))];

    public static void Reboot(this ScriptedFleet fleet, SimulatedMachine machine) => fleet.Do(() =>
    {
        machine.LosePower();
        machine.Start();
    });

    public static void RestartFleetd(this ScriptedFleet fleet, SimulatedMachine machine) => fleet.Do(() =>
    {
        machine.Kill();
        machine.Start();
    });

    /// <summary>Cuts the machine off between the next write of this key and its answer.</summary>
    public static void LoseAnswer(this ScriptedFleet fleet, string key, SimulatedMachine machine) => fleet.Store.Happened = happened =>
    {
        if (happened.Node.Key == key)
        {
            fleet.Store.Happened = null;
            machine.Link.Cut();
        }
    };

    /// <summary>Gives a key the value that it has in a backup.</summary>
    public static void Restore(this ScriptedFleet fleet, string key, string? value) =>
        fleet.Do(cancel => value is null ? fleet.Store.DeleteAsync(key, new(), cancel) : fleet.Store.SetAsync(key, value, new(), cancel));

    public static void Says(this string text, string words) =>
        Assert.True(text.Contains(words, StringComparison.Ordinal), $"\"{words}\" is not in:\n{text}");
}
