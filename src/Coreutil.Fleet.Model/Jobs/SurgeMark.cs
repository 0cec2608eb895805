using System.Globalization;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Jobs;

/// <summary>
/// The section that marks the file of an extra instance of <c>deploy --surge</c>. The mark is in the file, so one write creates the job and
/// says who owns it. It names the unit, so a copy of the file under another name is an ordinary unit.
/// </summary>
public static class SurgeMark
{
    private const string Section = "X-Surge";

    public static StoredUnit Add(StoredUnit file, string unit, int deployment)
    {
        string text = Marked(file.Text, unit, deployment, file.Hash);
        return new(UnitText.HashOf(text), text);
    }

    /// <param name="original">The unit whose place <paramref name="unit"/> takes.</param>
    public static StoredUnit AddStandIn(UnitFile file, string unit, int deployment, Job original)
    {
        string text = $"{Marked(file.Serialise(), unit, deployment, original.Unit.Hash)}For={original.Name}\n";
        return new(UnitText.HashOf(text), text);
    }

    /// <summary>Returns the unit for which this one stands in, or null.</summary>
    public static string? ReadOriginal(string unit, UnitFile file) => Read(unit, file) is null ? null : file.Value(Section, "For");

    /// <summary>Returns the hash of the file from which that of an extra instance was made, or null for any other unit.</summary>
    public static string? ReadSource(string unit, UnitFile file) => Read(unit, file) is null ? null : file.Value(Section, "Source");

    /// <summary>Returns the number of the deployment that owns the unit, or null.</summary>
    public static int? Read(string unit, UnitFile file) =>
        file.Value(Section, "Unit") == unit && int.TryParse(file.Value(Section, "Deployment"), CultureInfo.InvariantCulture, out int number)
            ? number
            : null;

    /// <summary>Returns the hash of the file from which that of an extra instance was made. Any other unit has its own.</summary>
    public static string? SourceOf(Job job) =>
        job.IsExtra ? ReadSource(job.Name, new(UnitText.Read(job.Unit.Text))) : job.Unit.Hash;

    private static string Marked(string text, string unit, int deployment, string source) =>
        string.Create(CultureInfo.InvariantCulture, $"{text}\n[{Section}]\nUnit={unit}\nDeployment={deployment}\nSource={source}\n");
}
