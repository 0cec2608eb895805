using Coreutil.Tests.Raft.Simulation;

namespace Coreutil.Tests.Shared.Users;

/// <summary>The choices from which <see cref="AppFiles"/> writes an application, and the user's edits of them.</summary>
internal sealed class AppDesign(string name, SeededRandom random, IUserCluster cluster)
{
    public const string SharedSecret = "shared";
    public const string UsersSecret = "users";
    public const string Login = "ann:open-sesame";

    public string Name => name;

    public bool HasContainers { get; } = cluster.HasContainers && random.Chance(50);

    /// <summary>The database is a template, and each instance has data of its own.</summary>
    public bool HasShards { get; } = random.Chance(25);

    public int Shards { get; private set; } = 2;

    public string Database { get; private set; } = "db";

    public bool IsDatabaseTemplate { get; private set; }

    public bool IsStrict { get; private set; }

    public bool HasBackup { get; set; }

    public int DatabaseRelease { get; private set; }

    public string Web { get; private set; } = "api";

    /// <summary>0 for a plain unit.</summary>
    public int WebInstances { get; private set; } = random.Next(3);

    public int WebRelease { get; private set; }

    public Behaviour WebBehaviour { get; private set; }

    public string WebSettings { get; private set; } = "";

    /// <summary>The web service has a volume whose name differs from the database's only by the application's prefix.</summary>
    public bool HasSimilarVolume { get; private set; }

    public bool WebRequiresJob { get; private set; }

    public string? RouteOf { get; private set; } = random.Chance(70) ? name : null;

    /// <summary>The releases add and remove the password, and so do their failures.</summary>
    public string SiteSettings => (WebRelease % 5) switch
    {
        1 => $"RoutePassword=none\nRouteRedirect=www.{RouteOf}.test\nRouteHeader=X-Release: {WebRelease}\nRouteCompression=true",
        2 => $"RoutePassword={UsersSecret}\nRouteAffinity=true\nSiblings=true",
        3 => $"RoutePassword={UsersSecret}\nRoute=http://*.{RouteOf}.test",
        _ => "RoutePassword=none",
    };

    public string SecretSetting { get; private set; } = "";

    public string? Job { get; private set; }

    public Behaviour JobBehaviour { get; private set; }

    public string JobTie { get; private set; } = "After";

    public bool HasDump { get; private set; }

    /// <summary>The form of the unit <c>report</c>: daemon, timer, socket, or null.</summary>
    public string? Report { get; private set; }

    public string DaemonSetting { get; private set; } = "";

    public void Edit() => random.Of<Action>(
        () => Database = Database == "db" ? "store" : "db",
        () => (IsDatabaseTemplate, Shards) = (!IsDatabaseTemplate, random.Next(2, 4)),
        () => IsStrict = !IsStrict,
        () => DatabaseRelease++,
        () => (DatabaseRelease, WebRelease) = (DatabaseRelease + 1, WebRelease + 1),
        () => Web = Web == "api" ? "web" : "api",
        () => WebInstances = random.Next(3),
        () => (WebSettings, WebRelease) = (ChooseWebSettings(), WebRelease + 1),
        () => WebSettings = ChooseWebSettings(),
        () => SecretSetting = ChooseSecretSetting(),
        ChooseJob,
        ChooseJob,
        () => HasDump = !HasDump,
        ChooseReport,
        ChooseReport)();

    public void MakeMistake() => random.Of<Action>(
        () => WebBehaviour = Behaviour.Sick,
        () => WebBehaviour = Behaviour.Broken,
        () => JobBehaviour = Behaviour.Broken,

        // Only the shop takes the other's route, because after an exchange of both no order of deployments could work.
        () => RouteOf = "blog",
        () => HasSimilarVolume = HasContainers)();

    public void Correct()
    {
        (WebBehaviour, HasSimilarVolume) = (Behaviour.Good, false);
        JobBehaviour = JobBehaviour == Behaviour.Broken ? Behaviour.Good : JobBehaviour;
        RouteOf = RouteOf is null ? null : name;
    }

    private void ChooseJob()
    {
        Job = random.Of(null, "migrate", "upgrade", "batch@");
        JobBehaviour = Job == "batch@" ? Behaviour.Slow : Behaviour.Good;
        JobTie = random.Of("After", "Connect", "MachineOf");
        WebRequiresJob = Job is "migrate" or "upgrade" && random.Chance(20);
    }

    private void ChooseReport()
    {
        Report = random.Of(null, "daemon", "daemon", "timer", "timer", "socket");
        DaemonSetting = random.Of("", "", $"MachineID={cluster.Machines[0]}", "MachineMetadata=disk=ssd", "Replaces=former.service");
    }

    private string ChooseWebSettings() => random.Of(
        "Memory=16M\nCheckTimeoutSec=10s\nCheckIntervalSec=2s",
        "CheckRestartSec=1h\nMoveAfterRestarts=1000",
        $"Announce=/services/{name}/%n\nAnnouncePort=80\nAnnounceFormat=url\nKeys=/locks/{name}",
        "Conflicts=%p@*");

    private string ChooseSecretSetting()
    {
        string secret = random.Of($"{name}-key", SharedSecret);
        return random.Of("", $"Credential={secret}", $"CredentialEnvironment=KEY={secret}", $"CredentialEnvironmentFile={secret}");
    }
}
