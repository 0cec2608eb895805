using Coreutil.Units.Files;

namespace Coreutil.Units.Systemd;

/// <summary>
/// Gives services the defaults of this machine. They are in a drop-in, because each fleetd knows a loaded file by its hash.
/// </summary>
internal sealed class DefaultDropIns(SystemdOptions options)
{
    /// <summary>It comes first, so that the drop-ins of an administrator prevail.</summary>
    private const string FileName = "00-fleet.conf";

    private string Links => options.IsUser ? $"{options.Variable("XDG_RUNTIME_DIR")}/systemd/user" : "/run/systemd/system";

    /// <summary>The PATH that finds our programs, or null if systemd's own does.</summary>
    public string? SearchPath { get; set; }

    public void Write(string unit, string text)
    {
        string settings = string.Concat(ListSettings(text));

        // A fleetd in a container may not see the directory in which systemd has linked the unit.
        if (settings.Length == 0 || UnitName.Suffix(unit) != "service" || !File.Exists($"{Links}/{unit}"))
        {
            Remove(unit);
            return;
        }

        try
        {
            Directory.CreateDirectory($"{Links}/{unit}.d");
            File.WriteAllText($"{Links}/{unit}.d/{FileName}", $"[Service]\n{settings}");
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

    private IEnumerable<string> ListSettings(string text)
    {
        var file = (UnitFileParser.Parse(text) as UnitFileResult.Parsed)?.File;
        if (options.OomScore is not null && file?.Value("Service", "OOMScoreAdjust") is null)
        {
            yield return $"OOMScoreAdjust={options.OomScore}\n";
        }

        // Unlike Environment=PATH=, this setting yields to the unit's own PATH, and also finds the first word of an Exec line.
        if (SearchPath is not null && file?.Value("Service", "ExecSearchPath") is null)
        {
            yield return $"ExecSearchPath={SearchPath}\n";
        }
    }
}
