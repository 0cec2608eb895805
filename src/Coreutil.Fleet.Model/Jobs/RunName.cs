using System.Security.Cryptography;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Jobs;

/// <summary>Each <c>fleetctl run</c> has a name of its own, so that it has its own journal and leaves the cluster's units alone.</summary>
public static class RunName
{
    public static string For(string unit) =>
        unit.Insert(UnitName.Prefix(unit).Length, $"-run-{RandomNumberGenerator.GetHexString(8, lowercase: true)}");
}
