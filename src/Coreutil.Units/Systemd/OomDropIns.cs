using Coreutil.Units.Files;

namespace Coreutil.Units.Systemd;

/// <summary>
/// Gives services a default of <c>OOMScoreAdjust=</c>. It is a drop-in, because each fleetd knows a loaded file by its hash.
/// </summary>
internal sealed class OomDropIns(SystemdOptions options)
{
    /// <summary>It comes first, so that the drop-ins of an administrator prevail.</summary>
    private const string FileName = "00-fleet.conf";

    private string Links => options.IsUser ? $"{options.Variable("XDG_RUNTIME_DIR")}/systemd/user" : "/run/systemd/system";

    public void Write(string unit, string text)
    {
        bool hasOwn =
            UnitFileParser.Parse(text) is UnitFileResult.Parsed parsed && parsed.File.Value("Service", "OOMScoreAdjust") is not null;

        // A fleetd in a container may not see the directory in which systemd has linked the unit.
        if (options.OomScore is null || hasOwn || UnitName.Suffix(unit) != "service" || !File.Exists($"{Links}/{unit}"))
        {
            Remove(unit);
            return;
        }

        try
        {
            Directory.CreateDirectory($"{Links}/{unit}.d");
            File.WriteAllText($"{Links}/{unit}.d/{FileName}", $"[Service]\nOOMScoreAdjust={options.OomScore}\n");
        }
        catch (Exception refused) when (refused is IOException or UnauthorizedAccessException)
        {
            // A fleetd that may only call systemd must still run its units.
        }
    }

    public void Remove(string unit)
    {
        string directory = $"{Links}/{unit}.d";
        if (!File.Exists($"{directory}/{FileName}"))
        {
            return;
        }

        File.Delete($"{directory}/{FileName}");
        if (!Directory.EnumerateFileSystemEntries(directory).Any())
        {
            Directory.Delete(directory);
        }
    }
}
