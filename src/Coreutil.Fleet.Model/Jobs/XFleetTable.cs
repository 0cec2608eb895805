using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleet.Jobs.Routes;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Units.Files;
using static Coreutil.Fleet.Jobs.XFleetSyntax;

namespace Coreutil.Fleet.Jobs;

/// <summary>
/// The settings of [X-Fleet]. A row gives a setting its syntax, its errors, its warnings, and its protection from fleet 1.0.
/// A released row must keep its syntax, because stored units would otherwise change their machines.
/// </summary>
public static class XFleetTable
{
    // This field must come first, because the rows add themselves in textual order.
    private static readonly List<XFleetSetting> _rows = [];

    public static IReadOnlyList<XFleetSetting> Rows => _rows;

    public static IEnumerable<string> Names => _rows.SelectMany(row => row.Names);

    public static XFleetSetting<string> MachineId { get; } = Add<string>(new("MachineID", AnyText)
    {
        OldNames = ["X-ConditionMachineID", "X-ConditionMachineBootID"],
        IsUpstream = true,
        Count = XFleetCount.First,
        Split = QuotedWords,
        EmptyFitsNoMachine = true,
        Warn = line => line.FindInMachineId(),
        SuitsAnyCommand = true,
    });

    public static XFleetSetting<string> MachineOf { get; } = Add<string>(new("MachineOf", AnyText)
    {
        OldNames = ["X-ConditionMachineOf"],
        IsUpstream = true,
        Count = XFleetCount.All,
        Split = QuotedWords,
        EmptyFitsNoMachine = true,
        Warn = line => line.FindInPeers(),
        SuitsAnyCommand = true,
    });

    public static XFleetSetting<string> MachineMetadata { get; } = Add<string>(new("MachineMetadata", AnyText)
    {
        OldNames = ["X-ConditionMachineMetadata"],
        IsUpstream = true,
        Count = XFleetCount.All,
        Split = QuotedWords,
        Warn = line => line.FindInMetadata(),
        SuitsAnyCommand = true,
    });

    public static XFleetSetting<string> Conflicts { get; } = Add<string>(new("Conflicts", AnyText)
    {
        OldNames = ["X-Conflicts"],
        IsUpstream = true,
        Count = XFleetCount.All,
        Split = line => QuotedWords(line).SelectMany(Words),
        Warn = line => line.FindInPatterns(),
    });

    public static XFleetSetting<string> Replaces { get; } = Add<string>(new("Replaces", AnyText)
    {
        IsUpstream = true,
        Count = XFleetCount.All,
        Split = QuotedWords,
        Warn = line => line.FindInPatterns(),
    });

    public static XFleetSetting<bool> Global { get; } = Add<bool>(new("Global", XFleetRequirements.IsTruthy)
    {
        IsUpstream = true,
        Split = QuotedWords,
        Warn = line => line.FindInGlobal(),
    });

    public static XFleetSetting<ulong?> Memory { get; } = Add<ulong?>(new("Memory", SizeText.Parse)
    {
        Expected = "a size such as 512M",
        Warn = line => line.FindInMemory(),
        SuitsAnyCommand = true,
    });

    public static XFleetSetting<Stickiness?> Sticky { get; } = Add<Stickiness?>(new("Sticky", FlagOrStrict)
    {
        Expected = "true or false, or strict",
        NeedsCoreutil = line => FlagOrStrict(line.Trim('"')) == Stickiness.Strict,
        UselessOn = unit => unit is { IsSticky: true, IsGlobal: true } ? "a global unit" : null,
        SuitsAnyCommand = true,
    });

    public static XFleetSetting<bool?> MembersOnly { get; } = Add<bool?>(new("MembersOnly", Flag)
    {
        Expected = "true or false",
        NeedsCoreutil = line => Flag(line.Trim('"')) != false,
        SuitsAnyCommand = true,
    });

    public static XFleetSetting<Uri> Check { get; } = Add<Uri>(new("Check", CheckUrlOrNone)
    {
        Expected = "a URL such as http://:8080/health",
        HasUrl = true,
        Warn = line => line.FindInAddress(),
    });

    public static XFleetSetting<Uri> CheckPrimary { get; } = Add<Uri>(new("CheckPrimary", CheckUrl)
    {
        Expected = "a path, or a URL such as http://:8008/primary",
        HasUrl = true,
        Warn = line => line.FindInAddress(),
        NeedsCoreutil = _ => true,
    });

    public static XFleetSetting<TimeSpan?> CheckTimeoutSec { get; } = Add(CheckTime("CheckTimeoutSec"));

    public static XFleetSetting<TimeSpan?> CheckIntervalSec { get; } = Add(CheckTime("CheckIntervalSec"));

    public static XFleetSetting<string> Announce { get; } = Add<string>(new("Announce", Key)
    {
        Expected = "a key such as /services/app/%i",
        Warn = line => line.FindInAddress(),
    });

    public static XFleetSetting<int?> AnnouncePort { get; } = Add<int?>(new("AnnouncePort", Number(1, ushort.MaxValue))
    {
        Expected = "a port",
        Needs = Announce,
    });

    public static XFleetSetting<TimeSpan?> AnnounceDelaySec { get; } =
        Add<TimeSpan?>(new("AnnounceDelaySec", Seconds(0, Withdrawal.LongestDelaySeconds))
        {
            Expected = "a time of at most 30s",
            UselessOn = unit => unit.Service.IsWithdrawn ? null : "a unit without Announce= or Port=",
        });

    public static XFleetSetting<string> AnnounceFormat { get; } = Add<string>(new("AnnounceFormat", OneOf("json", "url"))
    {
        Expected = "json or url",
        Needs = Announce,
    });

    /// <summary>etcd reads it from the registry, so it changes nothing in the loaded unit.</summary>
    public static XFleetSetting<string> Keys { get; } = Add<string>(new("Keys", KeyPrefix)
    {
        Expected = "a key such as /locks/app",
        Count = XFleetCount.All,
        Split = UnquotedWords,
        SuitsAnyCommand = true,
    });

    public static XFleetSetting<string> Credential { get; } = Add<string>(new("Credential", SecretName)
    {
        Expected = SecretVersion.FormOfName,
        Count = XFleetCount.All,
        Split = UnquotedWords,
        NeedsCoreutil = _ => true,
        SuitsAnyCommand = true,
    });

    public static XFleetSetting<SecretVariable> CredentialEnvironment { get; } =
        Add<SecretVariable>(new("CredentialEnvironment", SecretVariable.Parse)
        {
            Explain = _ => $"is not VARIABLE=SECRET, where SECRET is {SecretVersion.FormOfName}",
            Count = XFleetCount.All,
            Split = UnquotedWords,
            NeedsCoreutil = _ => true,
            SuitsAnyCommand = true,
        });

    public static XFleetSetting<SecretVariable> CredentialEnvironmentFile { get; } =
        Add<SecretVariable>(new("CredentialEnvironmentFile", SecretVariable.ParseFile)
        {
            Expected = SecretVersion.FormOfName,
            Count = XFleetCount.All,
            Split = UnquotedWords,
            NeedsCoreutil = _ => true,
            SuitsAnyCommand = true,
        });

    public static XFleetSetting<FetchItem> Fetch { get; } = Add<FetchItem>(new("Fetch", FetchItem.Parse)
    {
        Explain = FetchItem.FindError,
        Count = XFleetCount.All,
        Split = line => [Joined(line)],
        HasParts = true,
        NeedsCoreutil = _ => true,
        HasUrl = true,
        Warn = line => line.FindInDownload(),
        SuitsAnyCommand = true,
    });

    public static XFleetSetting<string> ImageLogin { get; } = Add<string>(new("ImageLogin", SecretName)
    {
        Explain = _ => $"is not {SecretVersion.FormOfName}",
        UselessOn = unit => unit.Application.Container is null ? "a unit that is no .container file" : null,
        SuitsAnyCommand = true,
    });

    public static XFleetSetting<VolumeLife?> ImageVolumes { get; } = Add<VolumeLife?>(new("ImageVolumes", Quadlets.ImageVolumes.Parse)
    {
        Expected = "same-image, keep or discard",
        NeedsCoreutil = _ => true,
        UselessOn = unit => unit.Application.ImageVolumes switch
        {
            null => "a unit that is no .container file",
            { Life: VolumeLife.OneRun } => "a job, whose runs each get new volumes",
            _ => null,
        },
        SuitsAnyCommand = true,
    });

    public static XFleetSetting<string> Backup { get; } = Add<string>(new("Backup", SecretName)
    {
        Explain = _ => $"is not {SecretVersion.FormOfName}",
        NeedsCoreutil = _ => true,
        SuitsAnyCommand = true,
    });

    public static XFleetSetting<CalendarSpec> BackupCalendar { get; } = Add<CalendarSpec>(new("BackupCalendar", CalendarSpec.TryParse)
    {
        Expected = "a time of OnCalendar=, such as hourly or 03:00",
        Needs = Backup,
        NeedsCoreutil = _ => true,
    });

    public static XFleetSetting<TimeSpan?> BackupKeep { get; } = Add<TimeSpan?>(new("BackupKeep", KeepOrInfinity)
    {
        Expected = "a time from 1h to 68y, such as 30d, or infinity",
        Needs = Backup,
        NeedsCoreutil = _ => true,
    });

    public static XFleetSetting<TimeSpan?> BackupPause { get; } = Add<TimeSpan?>(new("BackupPause", PauseOrNo)
    {
        Expected = "a time from 1s to 1h, or no",
        Needs = Backup,
        NeedsCoreutil = _ => true,
    });

    public static XFleetSetting<string> BackupOmit { get; } = Add<string>(new("BackupOmit", AbsolutePath)
    {
        Expected = "an absolute path",
        Count = XFleetCount.All,
        Split = line => [Joined(line)],
        Needs = Backup,
        NeedsCoreutil = _ => true,
    });

    public static XFleetSetting<bool?> Once { get; } = Add<bool?>(new("Once", Flag)
    {
        Expected = "true or false",
        NeedsCoreutil = line => Flag(line.Trim('"')) == true,
    });

    public static XFleetSetting<TimeSpan?> CheckRestartSec { get; } = Add<TimeSpan?>(new("CheckRestartSec", Seconds(1, 3600))
    {
        Expected = "a time from 1s to 1h",
        NeedsCoreutil = _ => true,
    });

    public static XFleetSetting<int?> MoveAfterRestarts { get; } = Add<int?>(new("MoveAfterRestarts", Number(1, 1000))
    {
        Expected = "a number from 1 to 1000",
        NeedsCoreutil = _ => true,
        UselessOn = unit => unit.IsGlobal || unit.IsSticky || unit.MachineId is not null
            ? "a unit with Global=, Sticky= or MachineID=, which cannot move"
            : null,
    });

    public static XFleetSetting<int?> Port { get; } = Add<int?>(new("Port", PortOrAuto)
    {
        Expected = "auto or a port",
        NeedsCoreutil = _ => true,
    });

    public static XFleetSetting<int?> PrivatePorts { get; } = Add<int?>(new("PrivatePorts", Number(1, ushort.MaxValue))
    {
        Expected = "a port",
        Count = XFleetCount.All,
        Split = UnquotedWords,
        NeedsCoreutil = _ => true,
    });

    public static XFleetSetting<bool?> Siblings { get; } = Add<bool?>(new("Siblings", Flag)
    {
        Expected = "true or false",
        NeedsCoreutil = line => Flag(line.Trim('"')) != false,
        UselessOn = unit => unit.IsGlobal ? "a global unit" : null,
    });

    public static XFleetSetting<Route> Route { get; } = Add<Route>(new("Route", Routes.Route.Parse)
    {
        Expected = Routes.Route.Form,
        Count = XFleetCount.All,
        Split = UnquotedWords,
        HasUrl = true,
        NeedsCoreutil = _ => true,
    });

    public static XFleetSetting<string> RouteCertificate { get; } = Add<string>(new("RouteCertificate", SecretName)
    {
        Expected = SecretVersion.FormOfName,
        Needs = Route,
        UselessOn = unit => unit.Application.Routes.Any(route => route.IsSecure) ? null : "a unit without an https route",
    });

    public static XFleetSetting<string> RoutePassword { get; } = Add<string>(new("RoutePassword", SecretName)
    {
        Explain = _ => $"is neither {SiteSettings.NoPassword} nor {SecretVersion.FormOfName}",
        RefusesEmpty = true,
        Needs = Route,
        NeedsCoreutil = _ => true,
    });

    public static XFleetSetting<string> RouteErrorPage { get; } = Add<string>(new("RouteErrorPage", SecretName)
    {
        Expected = "the name of a secret: store the page with 'fleetctl secret set NAME FILE'",
        Needs = Route,
        NeedsCoreutil = _ => true,
    });

    public static XFleetSetting<string> RouteRedirect { get; } = Add<string>(new("RouteRedirect", Routes.Route.ParseHost)
    {
        Expected = "a host such as www.example.com",
        Count = XFleetCount.All,
        Split = UnquotedWords,
        Needs = Route,
        NeedsCoreutil = _ => true,
    });

    public static XFleetSetting<RouteHeader> RouteHeader { get; } = Add<RouteHeader>(new("RouteHeader", Routes.RouteHeader.Parse)
    {
        Expected = Routes.RouteHeader.Form,
        Count = XFleetCount.All,
        Split = line => [Joined(line)],
        HasUrl = true,
        Needs = Route,
        NeedsCoreutil = _ => true,
    });

    public static XFleetSetting<bool?> RouteCompression { get; } = Add(RouteFlag("RouteCompression"));

    public static XFleetSetting<bool?> RouteAffinity { get; } = Add(RouteFlag("RouteAffinity"));

    public static XFleetSetting<TimeSpan?> DrainTimeoutSec { get; } =
        Add<TimeSpan?>(new("DrainTimeoutSec", Seconds(0, ServiceSettings.LongestDrainSeconds))
        {
            Expected = "a time of at most 1h",
            Needs = Route,
            NeedsCoreutil = _ => true,
        });

    public static XFleetSetting<Connection> Connect { get; } = Add<Connection>(new("Connect", Connection.Parse)
    {
        Expected = Connection.Form,
        Count = XFleetCount.All,
        Split = UnquotedWords,
        NeedsCoreutil = _ => true,
        SuitsAnyCommand = true,
    });

    public static XFleetSetting<bool?> Surge { get; } = Add<bool?>(new("Surge", Flag)
    {
        Expected = "true or false",
        NeedsCoreutil = line => Flag(line.Trim('"')) != false,
        UselessOn = unit => unit.IsGlobal || unit.Application.IsJob ? "a global unit or a command" : null,
    });

    public static XFleetSetting<TimeSpan?> DeployTimeoutSec { get; } = Add<TimeSpan?>(new("DeployTimeoutSec", Seconds(1, 3600))
    {
        Expected = "a time from 1s to 1h",
        NeedsCoreutil = _ => true,
    });

    /// <summary>Only a deployment reads it, through <see cref="InstanceCount"/>.</summary>
    public static XFleetSetting<string> Instances { get; } = Add<string>(new("Instances", AnyText));

    /// <summary>fleet writes these lines itself, one for each secret, and <see cref="SecretPins"/> reads them.</summary>
    public static XFleetSetting<string> CredentialVersion { get; } = Add<string>(new(SecretPins.Setting, AnyText)
    {
        Count = XFleetCount.All,
        NeedsCoreutil = line => line == SecretPins.NoBackupSecret,
        SuitsAnyCommand = true,
    });

    /// <summary>Returns null for a name that fleet ignores.</summary>
    public static XFleetSetting? Find(string name) => _rows.Find(row => row.Name == name || row.OldNames.Contains(name));

    private static XFleetSetting<TimeSpan?> CheckTime(string name) => new(name, Seconds(1, 3600))
    {
        Expected = "a time from 1s to 1h",
        Needs = Check,
        NeedsCoreutil = _ => true,
    };

    private static XFleetSetting<bool?> RouteFlag(string name) => new(name, Flag)
    {
        Expected = "true or false",
        Needs = Route,
        NeedsCoreutil = line => Flag(line.Trim('"')) != false,
    };

    private static XFleetSetting<T> Add<T>(XFleetSetting<T> row)
    {
        _rows.Add(row);
        return row;
    }
}
