using Coreutil.Tests.Fleet.Simulation.Applications;
using Coreutil.Units.Files;

namespace Coreutil.Tests.Fleet.Simulation.Apps;

internal static class AppScripts
{
    /// <summary>Returns a directory that has only these files. A name without a type is a service.</summary>
    public static string Folder(this ScriptedFleet fleet, params (string Unit, string Text)[] files) =>
        Fill(Path.GetDirectoryName(fleet.Write("value", ""))!, files);

    /// <summary>Makes these files all that the application "a" has, and returns the output.</summary>
    public static string Release(this ScriptedFleet fleet, params (string Unit, string Text)[] files) =>
        fleet.Type($"deploy --app a --prune {fleet.Folder(files)}");

    public static string Fill(string directory, IEnumerable<(string Unit, string Text)> files)
    {
        Array.ForEach(Directory.CreateDirectory(directory).GetFiles(), file => file.Delete());
        foreach (var (unit, text) in files)
        {
            File.WriteAllText(Path.Combine(directory, UnitName.Mangle(unit)), text);
        }

        return directory;
    }

    /// <summary>The running units, as <c>unit=program</c>.</summary>
    public static string Programs(this ScriptedFleet fleet) => string.Join(
        ' ', fleet.Running.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(one => $"{one.Split('/')[0]}={one.Split('/')[2]}"));
}
