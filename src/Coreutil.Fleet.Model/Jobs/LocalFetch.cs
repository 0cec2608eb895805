using System.Text.RegularExpressions;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Jobs;

/// <summary>One line <c>Fetch=./PATH [OPTION=VALUE]...</c>. The registry never has it, because fleetctl names an upload instead.</summary>
/// <param name="Path">Relative to the directory of the unit file.</param>
public sealed partial record LocalFetch(string Path, string Options)
{
    /// <summary>It does not depend on the place of the directory, so that each copy of a project gives the same unit file.</summary>
    public string Name => System.IO.Path.GetFileName(Path.TrimEnd('/')) is not ("." or "..") and var name ? name : "files";

    /// <summary>The name for the archive of a directory. A machine would not see the ending of one that is too long or odd.</summary>
    public string ArchiveName => FetchItem.IsFileName($"{Name}.tar.gz") ? $"{Name}.tar.gz" : "files.tar.gz";

    /// <summary>A line with the same options, for checks before the checksum is known.</summary>
    public string Sample => LineFor(Name, new string('0', FetchItem.SumDigits));

    /// <summary>Returns null for any other line.</summary>
    public static LocalFetch? Of(UnitOption option) =>
        option.Section == XFleetRequirements.Section && option.Name == XFleetTable.Fetch.Name ? Parse(option.Value) : null;

    /// <summary>Replaces each local path by its <see cref="Sample"/>.</summary>
    public static UnitFile AsUploaded(UnitFile file) => new([.. file.Options.Select(AsUploaded)]);

    public string LineFor(string name, string sum) =>
        $"{FetchItem.UploadPrefix}{Uri.EscapeDataString(name)} sha256:{sum} {Options}".TrimEnd();

    internal static LocalFetch? Parse(string line) => Form().Match(XFleetSyntax.Joined(line).Trim()) is { Success: true } found
        ? new(found.Groups["path"].Value, found.Groups["options"].Value)
        : null;

    /// <summary>Replaces a local path by its <see cref="Sample"/>.</summary>
    public static UnitOption AsUploaded(UnitOption option) => Of(option) is { } local ? option with { Value = local.Sample } : option;

    [GeneratedRegex("""\A("(?<path>\.\.?(/[^"\0]*)?)"|(?<path>\.\.?(/[^\s\0]*)?))(\s+(?<options>.*))?\z""")]
    private static partial Regex Form();
}
