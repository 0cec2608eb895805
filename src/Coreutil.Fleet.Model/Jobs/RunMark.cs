using Coreutil.Units.Files;

namespace Coreutil.Fleet.Jobs;

/// <summary>
/// The section that names the application for which a <c>fleetctl run</c> works. The run is no unit of that application, because a
/// deployment would prune it. The mark is in the file, so one write creates the job and says who owns it.
/// </summary>
public static class RunMark
{
    private const string Section = "X-Run";
    private const string Key = "App";

    public static UnitFile Add(UnitFile file, string app) => new([.. file.Options, new(Section, Key, app)]);

    public static string? Read(UnitFile file) => file.Value(Section, Key);
}
