using System.Collections.Immutable;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleet.Jobs.Routes;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Jobs;

/// <summary>The settings of [X-Fleet] for secrets, downloads, jobs and repair. fleet 1.0 knows none of them.</summary>
public sealed record ApplicationSettings
{
    public static ApplicationSettings None { get; } = new();

    /// <summary>The name of the first setting that needs coreutil, or null if fleet 1.0 can run the unit too.</summary>
    public string? Used { get; private init; }

    /// <summary>The names of the secrets that the unit gets, as files or as variables.</summary>
    public ImmutableArray<string> Credentials { get; private init; } = [];

    /// <summary>The versions of those secrets. A secret that was not set when the unit was stored has none.</summary>
    public ImmutableArray<SecretVersion> Secrets { get; private init; } = [];

    /// <summary>The versions that the unit gets as files.</summary>
    public ImmutableArray<SecretVersion> FileSecrets { get; private init; } = [];

    /// <summary>Whole files come first, so a single variable overrides them.</summary>
    public ImmutableArray<SecretVariable> Variables { get; private init; } = [];

    public ImmutableArray<FetchItem> Fetches { get; init; } = [];

    /// <summary>Null unless the unit comes from a <c>.container</c> file.</summary>
    public ContainerSection? Container { get; private init; }

    public PinnedImage? Image { get; init; }

    /// <summary>Null unless the unit comes from a <c>.container</c> file.</summary>
    public ImageVolumes? ImageVolumes { get; init; }

    public bool KeepsImageVolumes => ImageVolumes?.Life == VolumeLife.Keep;

    public BackupSettings? Backup { get; private init; }

    /// <summary>The file has <c>Backup=none</c>, and that names no secret.</summary>
    public bool DeclinesBackup { get; private init; }

    /// <summary>The secret with the login for the image's registry.</summary>
    public string? ImageLogin { get; private init; }

    /// <summary>The secrets that the container gets as files.</summary>
    public ImmutableArray<ContainerSecret> MountedSecrets { get; private init; } = [];

    /// <summary>The number of <c>Port=</c> if it lies in the container's own network, so that the machine publishes another one.</summary>
    public int? InnerPort { get; private init; }

    /// <summary>Any value of <c>Backup=</c> makes the unit strict.</summary>
    public bool HasBackupLine => Backup is not null || DeclinesBackup;

    public bool HasDownloads => !Fetches.IsEmpty || Image is not null;

    /// <summary>The files that the unit's machine gets from the members.</summary>
    public IEnumerable<FetchItem> Uploads => Fetches.Where(item => item.IsUpload).Concat(FetchItem.UploadsOf(Image));

    /// <summary>The secrets of logins. A download or backup takes their present values, so a new one restarts no unit.</summary>
    public IEnumerable<string> Logins => Fetches.Select(item => item.Login).Append(ImageLogin).Append(Backup?.Secret).OfType<string>();

    /// <summary>The names of all secrets that the unit, its downloads or its routes need.</summary>
    public IEnumerable<string> SecretNames => Credentials.Union(Logins).Union(RouteSecrets);

    /// <summary>The secrets that only the ingresses read.</summary>
    public IEnumerable<string> RouteSecrets =>
        new[] { RouteCertificate, Site.Password, Site.ErrorPage }.OfType<string>().Where(name => name != SiteSettings.InvalidPassword);

    /// <summary>The hash of the file without the versions of its secrets, if the unit is a job. Each such file runs once.</summary>
    public string? OnceHash { get; private init; }

    /// <summary>The unit has <c>Restart=</c>, so one run of a job may have several attempts.</summary>
    public bool HasAttempts { get; private init; }

    /// <summary>The schedule of a timer whose firings are claimed in the registry.</summary>
    public TimerSchedule? Schedule { get; private init; }

    public ImmutableArray<Route> Routes { get; private init; } = [];

    /// <summary>The secret with the certificate of the routes. The unit does not get it, so a new value restarts nothing.</summary>
    public string? RouteCertificate { get; private init; }

    public SiteSettings Site { get; private init; } = SiteSettings.None;

    public ImmutableArray<Connection> Connections { get; private init; } = [];

    /// <summary>The further ports that are closed like that of <c>Port=</c>.</summary>
    public ImmutableArray<int> PrivatePorts { get; private init; } = [];

    /// <summary>The unit gets a file with the addresses of its service's instances.</summary>
    public bool HasSiblings { get; private init; }

    /// <inheritdoc cref="ContainerHosts.HasOwnNetwork"/>
    public bool HasOwnNetwork { get; private init; }

    public TimeSpan? CheckRestart { get; private init; }

    public int? MoveAfterRestarts { get; private init; }

    /// <summary>True for a service with <c>Once=true</c>.</summary>
    public bool IsJob => OnceHash is not null;

    /// <summary>True if the machine must provide files or ports before the unit can be loaded.</summary>
    public bool HasSupplies => !Credentials.IsEmpty || HasDownloads || !Connections.IsEmpty || HasSiblings;

    public string? MissingSecret => Credentials.FirstOrDefault(name => !Secrets.Any(secret => secret.Name == name));

    /// <summary>Leaves out invalid values, and describes the first setting that does not fit the rest of the unit.</summary>
    public static (ApplicationSettings Settings, string? Mistake) Read(string unitName, UnitFile file)
    {
        var (settings, mistake) = Read(new(unitName, file));
        return (settings, mistake?.Message);
    }

    internal static (ApplicationSettings Settings, SettingError? Mistake) Read(XFleetSection section)
    {
        string? used = section.FindNativeSetting();
        bool isOnce = section.One(XFleetTable.Once) == true;
        if (used is null && !isOnce)
        {
            return (None, null);
        }

        var file = section.File;
        string type = UnitName.Suffix(section.Unit);
        var files = section.All(XFleetTable.Credential);
        var variables = section.All(XFleetTable.CredentialEnvironmentFile).AddRange(section.All(XFleetTable.CredentialEnvironment));
        var container = ContainerSection.Of(section.Unit, file);
        ContainerSecret[] given = container is null ? [] : [.. container.Secrets, .. files.Select(name => new ContainerSecret(name, name))];
        ImmutableArray<ContainerSecret> mounted = [.. given.Where(secret => !secret.IsVariable).DistinctBy(secret => secret.File)];
        variables = variables.AddRange(given.Where(one => one.IsVariable).Select(one => new SecretVariable(one.Target, one.Name)));
        files = [.. files.Union(mounted.Select(secret => secret.Name))];
        ImmutableArray<string> credentials = [.. files.Union(variables.Select(variable => variable.Secret))];
        bool hasOwnNetwork = ContainerHosts.HasOwnNetwork(file);
        int? port = section.One(XFleetTable.Port);
        string owner = SurgeMark.ReadOriginal(section.Unit, file) ?? section.Unit;
        bool declinesBackup = section.One(XFleetTable.Backup) == BackupSettings.None
            && section.All(XFleetTable.CredentialVersion).Contains(SecretPins.NoBackupSecret);
        var routes = section.All(XFleetTable.Route);
        var settings = new ApplicationSettings
        {
            Used = used,
            Credentials = credentials,
            Secrets = [.. SecretPins.Read(file).Where(secret => credentials.Contains(secret.Name))],
            FileSecrets = [.. SecretPins.Read(file).Where(secret => files.Contains(secret.Name))],
            Variables = variables,
            Fetches = section.All(XFleetTable.Fetch),
            Container = container,
            Image = PinnedImage.Read(file),
            ImageVolumes = container is null ? null : ImageVolumes.Of(owner, section.One(XFleetTable.ImageVolumes), isOnce),
            ImageLogin = container is null ? null : section.One(XFleetTable.ImageLogin),
            MountedSecrets = mounted,
            Backup = declinesBackup ? null : ReadBackup(section),
            DeclinesBackup = declinesBackup,
            InnerPort = container is { HasOwnNetwork: true } && port != ServiceSettings.OwnPort ? port : null,
            OnceHash = isOnce && type == "service" ? UnitText.HashOf(SecretPins.Remove(file).Serialise()) : null,
            HasAttempts = file.Value("Service", "Restart") is not (null or "" or "no"),
            Schedule = isOnce && type == "timer" ? TimerSchedule.Read(section.Unit, file) : null,
            Routes = routes,
            Site = ReadSite(section, routes),
            RouteCertificate = section.One(XFleetTable.RouteCertificate),
            Connections = [.. section.All(XFleetTable.Connect).Select(one => hasOwnNetwork ? one.ForContainer() : one).Distinct()],
            PrivatePorts = [.. section.All(XFleetTable.PrivatePorts).OfType<int>()],
            HasSiblings = section.One(XFleetTable.Siblings) == true,
            HasOwnNetwork = hasOwnNetwork,
            CheckRestart = section.One(XFleetTable.CheckRestartSec),
            MoveAfterRestarts = section.One(XFleetTable.MoveAfterRestarts),
        };
        return (settings, FindMisuse(settings, section) ?? (settings.HasBackupLine ? FindMisuseOfBackup(settings, section) : null));
    }

    /// <summary>True if the unit must stay with the volumes of its image. A stand-in only follows their owner.</summary>
    internal bool TiesToImageVolumes(string unit) => KeepsImageVolumes && ImageVolumes!.Owner == unit;

    private static SettingError? FindMisuse(ApplicationSettings settings, XFleetSection section)
    {
        if (settings.Schedule is { } schedule && FindMisuseOfTimer(schedule, section.File) is { } misuse)
        {
            return misuse;
        }

        string type = UnitName.Suffix(section.Unit);
        if (type != "service" && section.ListNativeSettings().FirstOrDefault(name => (type, name) != ("timer", "Once")) is { } used)
        {
            return new(used, $"{used}= has no effect in a {type} unit: write it into the service");
        }

        var problems = settings.Container is null ? [] : XFleetWarnings.FindInContainer(section.Unit, section.File);
        if (problems.FirstOrDefault(problem => problem.IsRefusal) is { } refused)
        {
            return new(null, refused.What);
        }

        if (settings.TiesToImageVolumes(section.Unit) && section.One(XFleetTable.Sticky) == Stickiness.None)
        {
            return new(
                "ImageVolumes",
                "ImageVolumes=keep ties the unit to its machine, so it cannot be used with Sticky=false: remove one of them");
        }

        bool hasCheck = section.Has(XFleetTable.Check) && section.One(XFleetTable.Check) != ServiceSettings.NoCheck;
        if (settings.CheckRestart is not null && !hasCheck)
        {
            return new("CheckRestartSec", "CheckRestartSec= needs Check=");
        }

        bool isOnce = settings.IsJob || settings.Schedule is not null;
        if (isOnce && section.One(XFleetTable.Global))
        {
            return new("Once", "Once cannot be used with Global");
        }

        return settings.IsJob ? FindMisuseOfJob(settings, section.File) : FindMisuseOfSite(section, settings.Routes);
    }

    private static SettingError? FindMisuseOfJob(ApplicationSettings settings, UnitFile file)
    {
        if (settings.CheckRestart is not null || settings.MoveAfterRestarts is not null)
        {
            return new("Once", "Once cannot be used with CheckRestartSec or MoveAfterRestarts, because the job would run again");
        }

        if (file.Value("Service", "Type") is { } type and not ("" or "oneshot" or "simple" or "exec" or "idle"))
        {
            return new("Once", $"Once cannot be used with Type={type}: write Type=oneshot");
        }

        return file.Value("Service", "Restart") is ("always" or "on-success") and var restart
            ? new("Once", $"Once cannot be used with Restart={restart}, because the job would never end")
            : null;
    }

    private static SettingError? FindMisuseOfTimer(TimerSchedule schedule, UnitFile file)
    {
        if (schedule.Unreadable is { } line)
        {
            return new(
                "Once",
                $"Once cannot be used with {line}, because fleet does not know this form or time zone: see docs/reference/job-rules.md");
        }

        return file.Options.Any(option => TimerSchedule.FirstTriggers.Contains(option.Name))
            ? null
            : new("Once", "Once cannot be used with a timer without OnCalendar= or OnActiveSec=, because it would never fire");
    }

    private static SiteSettings ReadSite(XFleetSection section, ImmutableArray<Route> routes)
    {
        if (!section.Has(XFleetTable.Route))
        {
            return SiteSettings.None;
        }

        string? password = section.Has(XFleetTable.RoutePassword)
            ? section.One(XFleetTable.RoutePassword) ?? SiteSettings.InvalidPassword
            : null;
        string? main = routes.FirstOrDefault(route => !route.IsWildcard)?.Host;
        var redirects =
            from host in section.All(XFleetTable.RouteRedirect)
            from target in routes
            where target.Host == main
            select new Route(target.IsSecure, host, Prefix: "");
        return new()
        {
            Password = password == SiteSettings.NoPassword ? null : password,
            IsOpenOnPurpose = password == SiteSettings.NoPassword,
            ErrorPage = section.One(XFleetTable.RouteErrorPage),
            Compresses = section.One(XFleetTable.RouteCompression) == true,
            HasAffinity = section.One(XFleetTable.RouteAffinity) == true,
            Headers = section.All(XFleetTable.RouteHeader),
            Redirects = [.. redirects.Distinct()],
            MainHost = main,
        };
    }

    private static SettingError? FindMisuseOfSite(XFleetSection section, ImmutableArray<Route> routes)
    {
        if (routes.FirstOrDefault(route => route is { IsWildcard: true, IsSecure: true }) is { } wildcard
            && !section.Has(XFleetTable.RouteCertificate))
        {
            return new("Route", $"Route={wildcard} needs RouteCertificate=, because fleet orders no certificate for a wildcard");
        }

        var redirected = section.All(XFleetTable.RouteRedirect);
        if (routes.FirstOrDefault(route => redirected.Contains(route.Host)) is { } own)
        {
            return new("RouteRedirect", $"RouteRedirect={own.Host} is also the host of Route={own}: name the host to redirect from");
        }

        // A template's routes with %i are not known yet.
        bool lacksTarget = !routes.IsEmpty && routes.All(route => route.IsWildcard) && !UnitName.IsTemplate(section.Unit);
        return lacksTarget && !redirected.IsEmpty ? new(
            "RouteRedirect",
            "RouteRedirect= needs a Route= without a wildcard, to which it leads") : null;
    }

    private static BackupSettings? ReadBackup(XFleetSection section)
    {
        if (section.One(XFleetTable.Backup) is not { } secret)
        {
            return null;
        }

        return new(
            secret,
            section.One(XFleetTable.BackupCalendar) ?? CalendarSpec.TryParse("daily")!,
            section.One(XFleetTable.BackupKeep) ?? BackupSettings.DefaultKeep,
            section.One(XFleetTable.BackupPause) ?? BackupSettings.DefaultPause)
        {
            Omitted = section.All(XFleetTable.BackupOmit),
        };
    }

    private static SettingError? FindMisuseOfBackup(ApplicationSettings settings, XFleetSection section)
    {
        if (section.One(XFleetTable.Global) || section.One(XFleetTable.Sticky) == Stickiness.None)
        {
            return new(
                "Backup",
                "Backup= ties the unit to one machine, so it cannot be used with Global=true or Sticky=false: remove one of them");
        }

        if (settings.KeepsImageVolumes && section.One(XFleetTable.Backup) != BackupSettings.None)
        {
            return new("Backup", "Backup= does not cover the volumes of ImageVolumes=keep: "
                + "make sure that each VOLUME of the image has a Volume= line, and remove ImageVolumes=keep");
        }

        bool hasWatchdog = TimeSpanText.TryParse(section.File.Value("Service", "WatchdogSec") ?? "0", out var span) && span > TimeSpan.Zero;
        if (hasWatchdog && settings.Backup?.Pause > TimeSpan.Zero)
        {
            return new("Backup", "WatchdogSec= would kill the unit during the pause of Backup=: remove it");
        }

        var places = NamedData.WrittenPlaces(NamedData.Read(section.Unit, section.File, settings.Container));
        if (Array.Find(places, IsVague) is { } vague)
        {
            return new(
                "Backup",
                $"Backup= cannot find {vague} on each machine: write its name without variables, specifiers and '..'");
        }

        return places.Length == 0 && !UnitName.IsTemplate(section.Unit)
            ? new("Backup", "Backup= needs data: add StateDirectory=, or a Volume= to which the container writes")
            : null;
    }

    private static bool IsVague(DataPlace place) => place.Name.AsSpan().ContainsAny('%', '$') || place.Name.Split('/').Contains("..");
}
