using System.Security.Cryptography;
using System.Text.RegularExpressions;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Jobs;

/// <summary>What marks the unit of a <c>fleetctl run</c>: a name of its own, and a section that names its application.</summary>
public static partial class RunMark
{
    private const string Section = "X-Run";
    private const string Key = "App";

    /// <summary>With a name of its own, a run has its own journal and leaves the cluster's units alone.</summary>
    public static string NameFor(string unit) =>
        unit.Insert(UnitName.Prefix(unit).Length, $"-run-{RandomNumberGenerator.GetHexString(8, lowercase: true)}");

    /// <summary>Returns the name of the file from which a run was made. Null: the name is not that of a run.</summary>
    public static string? OriginOf(string run) => Suffix().IsMatch(run) ? Suffix().Replace(run, "") : null;

    /// <summary>
    /// The run is no unit of the application, because a deployment would prune it. The mark is in the file, so one write creates the job
    /// and says who owns it.
    /// </summary>
    public static UnitFile Add(UnitFile file, string app) => new([.. file.Options, new(Section, Key, app)]);

    public static string? Read(UnitFile file) => file.Value(Section, Key);

    [GeneratedRegex("-run-[0-9a-f]{8}(?=[@.])")]
    private static partial Regex Suffix();
}
