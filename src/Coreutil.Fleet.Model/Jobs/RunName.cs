using System.Security.Cryptography;
using System.Text.RegularExpressions;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Jobs;

/// <summary>Each <c>fleetctl run</c> has a name of its own, so that it has its own journal and leaves the cluster's units alone.</summary>
public static partial class RunName
{
    public static string For(string unit) =>
        unit.Insert(UnitName.Prefix(unit).Length, $"-run-{RandomNumberGenerator.GetHexString(8, lowercase: true)}");

    /// <summary>Returns the prefix of the unit that a run was made from, or null for another name.</summary>
    public static string? FindPrefix(string run) => Ending().Split(UnitName.Prefix(run)) is [var prefix, _] ? prefix : null;

    [GeneratedRegex(@"-run-[0-9a-f]{8}\z")]
    private static partial Regex Ending();
}
