using Coreutil.Core.CommandLine;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Alerts;

/// <summary>Something that is wrong at this moment. It becomes an alert when it has lasted for the delay.</summary>
public sealed record Fault(Alert Alert, TimeSpan Delay)
{
    /// <summary>The delay also passes if the fault comes and goes, and is there for more than a third of the time.</summary>
    public bool AddsUp { get; init; }
}

/// <summary>The names and delays of the alerts. Each has a rule of the same name in packaging/prometheus/alerts.yml.</summary>
public sealed record AlertKind(string Name, int DelaySeconds, bool AddsUp = false)
{
    public static readonly AlertKind RouteDown = new("RouteIsDown", 20, AddsUp: true);
    public static readonly AlertKind RouteFails = new("RouteFails", 30, AddsUp: true);
    public static readonly AlertKind IngressDown = new("IngressIsDown", 30, AddsUp: true);
    public static readonly AlertKind InstanceUnreachable = new("InstanceUnreachable", 60);
    public static readonly AlertKind ServiceUnreachable = new("ServiceUnreachable", 45);
    public static readonly AlertKind CertificateMissing = new("CertificateMissing", 60);
    public static readonly AlertKind CertificateFails = new("CertificateFails", 1800);
    public static readonly AlertKind CertificateExpires = new("CertificateExpires", 0);
    public static readonly AlertKind UnitFailed = new("FleetUnitFailed", 60);
    public static readonly AlertKind UnitNotRunning = new("FleetUnitNotRunning", 600);
    public static readonly AlertKind UnitUnhealthy = new("FleetUnitUnhealthy", 60, AddsUp: true);
    public static readonly AlertKind NoPrimary = new("FleetNoPrimary", 60);
    public static readonly AlertKind PrimaryChanged = new("FleetPrimaryChanged", 0);
    public static readonly AlertKind UnitHasWarning = new("FleetUnitHasWarning", 600);
    public static readonly AlertKind UnitHasOnlyCopy = new("FleetUnitHasOnlyCopy", 1800);
    public static readonly AlertKind ConnectBlocked = new("ConnectIsBlocked", 30);
    public static readonly AlertKind TimerOverdue = new("FleetTimerOverdue", 0);
    public static readonly AlertKind UnitRestartsOften = new("FleetUnitRestartsOften", 0);
    public static readonly AlertKind UnitWaitsForData = new("FleetUnitWaitsForData", 60);
    public static readonly AlertKind UnitAwayFromData = new("FleetUnitAwayFromData", 20);
    public static readonly AlertKind DataBackupFailed = new("FleetBackupFailed", 180);
    public static readonly AlertKind DataBackupOverdue = new("FleetBackupOverdue", 180);
    public static readonly AlertKind BackupCheckFailed = new("FleetBackupCheckFailed", 0);
    public static readonly AlertKind DeploymentHalted = new("FleetDeploymentHalted", 0);
    public static readonly AlertKind OperationHalted = new("FleetOperationHalted", 60);
    public static readonly AlertKind MachineLost = new("FleetMachineLost", 300);
    public static readonly AlertKind MachineStalled = new("FleetMachineStalled", 10);
    public static readonly AlertKind LinkDown = new("LinkIsDown", 20);
    public static readonly AlertKind ClockWrong = new("ClockIsWrong", 0);
    public static readonly AlertKind PortsOpen = new("PortsAreOpen", 30);
    public static readonly AlertKind NetworkPublic = new("NetworkIsPublic", 30);
    public static readonly AlertKind MemberRefilled = new("EtcdMemberRefilled", 0);
    public static readonly AlertKind DaemonRestarted = new("DaemonRestarted", 0);
    public static readonly AlertKind DiskAlmostFull = new("DiskAlmostFull", 20);
    public static readonly AlertKind OutOfMemory = new("OutOfMemory", 0);
    public static readonly AlertKind DaemonDown = new("DaemonDown", 180);
    public static readonly AlertKind ConfdFails = new("ConfdFails", 300);
    public static readonly AlertKind BackupIsOld = new("BackupIsOld", 3600);
    public static readonly AlertKind EtcdDiskIsFull = new("EtcdDiskIsFull", 60);
    public static readonly AlertKind EtcdMemberDiverged = new("EtcdMemberDiverged", 0);
    public static readonly AlertKind EtcdMemberUnhealthy = new("EtcdMemberUnhealthy", 180);
    public static readonly AlertKind EtcdMembersUnknown = new("EtcdMembersUnknown", 300);
    public static readonly AlertKind EtcdHasAlarm = new("EtcdHasAlarm", 0);
    public static readonly AlertKind ClusterDown = new("FleetClusterDown", 0);
    public static readonly AlertKind NotDelivered = new("AlertsNotDelivered", 0);

    private const int LongestText = 400;

    /// <summary>True for the alerts that visitors notice. They come first everywhere.</summary>
    public static bool IsUrgent(Alert alert) => alert.Name == RouteDown.Name || alert.Name == RouteFails.Name
        || alert.Name == IngressDown.Name;

    /// <summary>True for an alert that tells of something that has happened. It gets one message at once, and none for its end.</summary>
    public static bool IsEvent(Alert alert) => alert.Name == PrimaryChanged.Name;

    /// <summary>Returns one line of limited length, because units and workers choose parts of the texts.</summary>
    public static string Shorten(string text, int length = LongestText)
    {
        string start = string.Concat(text.EnumerateRunes().Take(length));
        return PlainText.Of(start.ReplaceLineEndings(" ")) + (start.Length < text.Length ? "..." : "");
    }

    /// <param name="cause">A sentence that names the subject, without a full stop.</param>
    /// <param name="command">The fixed words of the next command, such as <c>fleetctl logs</c>.</param>
    /// <param name="arguments">Its other words, without quotes. They get them here, because a unit's name may have a backslash.</param>
    public Fault Of(string subject, string cause, string command, params IEnumerable<string?> arguments)
    {
        string next = ShellWord.Line(command, arguments);
        return new(new(Name, Shorten(subject), Shorten(cause), Shorten(next)), TimeSpan.FromSeconds(DelaySeconds)) { AddsUp = AddsUp };
    }
}
