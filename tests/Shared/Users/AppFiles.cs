namespace Coreutil.Tests.Shared.Users;

/// <param name="Instances">0 unless the file is a template.</param>
internal sealed record UserFile(string Name, Tag Tag, string Text, int Instances)
{
    public const string TagPlace = "TAG";

    public string Content =>
        Text.Replace(TagPlace, $"{Tag}", StringComparison.Ordinal) + (Instances == 0 ? "" : $"Instances={Instances}\n");
}

/// <summary>Writes the directory of an application. A file gets a new version whenever its text changes.</summary>
internal sealed class AppFiles(AppDesign design, IUserCluster cluster, int connectPort, bool hasGlobalUnit)
{
    private int _version;

    public AppDesign Design => design;

    public string Name => design.Name;

    public string Folder => Path.Combine(cluster.Folder, Name);

    public UserFile[] Files { get; private set; } = [];

    /// <summary>The last version of each file that the directory has had, and lacks now.</summary>
    public UserFile[] Former { get; private set; } = [];

    private bool IsDatabaseTemplate => design.HasShards || design.IsDatabaseTemplate;

    private string FirstDatabase => $"{Own(design.Database)}{(IsDatabaseTemplate ? "@1" : "")}.service";

    private string Connect => $"Connect={Own(design.Database)}:{connectPort + (design.Database == "db" ? 0 : 1)}";

    /// <summary>Returns the files that have changed.</summary>
    public UserFile[] Write()
    {
        var before = Files;
        Files = [.. Compose().Select(WithVersion)];
        Former = [.. before.Concat(Former).ExceptBy(Files.Select(file => file.Name), file => file.Name)];
        Array.ForEach(Directory.CreateDirectory(Folder).GetFiles(), file => file.Delete());
        Array.ForEach(Files, file => File.WriteAllText(Path.Combine(Folder, file.Name), file.Content));
        return [.. Files.Except(before)];
    }

    private static string Section(string name, params string[] lines) =>
        $"[{name}]\n{string.Concat(lines.Where(line => line.Length > 0).Select(line => $"{line}\n"))}";

    /// <summary>The applications' files differ in name, so a forgotten <c>--app</c> is no order to replace the other's.</summary>
    private string Own(string name) => $"{Name[0]}{name}";

    private UserFile WithVersion(UserFile file)
    {
        var same = Array.Find(Files, old => old.Name == file.Name && old.Text == file.Text);
        return file with { Tag = file.Tag with { Version = same?.Tag.Version ?? ++_version } };
    }

    private IEnumerable<UserFile> Compose()
    {
        yield return ComposeDatabase();
        yield return ComposeWeb();
        if (design.Job is { } job)
        {
            yield return ComposeJob(job);
        }

        if (design.HasDump)
        {
            var tag = new Tag(Name, Role.Job, Behaviour.Good, Own("data"));
            string[] demands = ["Once=true", design.HasContainers ? $"MachineOf={FirstDatabase}" : ""];
            yield return Service("dump", tag, $"After={FirstDatabase}", demands, shard: design.HasShards ? "-1" : "");
        }

        if (hasGlobalUnit)
        {
            yield return Service("agent", new(Name, Role.Daemon, Behaviour.Good, ""), "", ["Global=true", design.SecretSetting]);
        }

        if (design.Report == "daemon")
        {
            yield return Service("report", new(Name, Role.Daemon, Behaviour.Good, ""), "", [design.DaemonSetting]);
        }
        else if (design.Report is { } type)
        {
            yield return Service("report", new(Name, Role.Triggered, Behaviour.Good, ""), "", []);
            yield return ComposeTrigger(type);
        }
    }

    private UserFile ComposeDatabase()
    {
        string sticky = design.HasContainers ? "" : "Sticky=true";
        string strict = design.HasContainers ? "Sticky=strict\nImageVolumes=keep" : "Sticky=strict";
        string[] demands = [design.IsStrict ? strict : sticky, "Port=auto", "AnnounceDelaySec=0"];
        if (design.HasBackup)
        {
            // The real nodes of these tests have no cgroups to freeze.
            demands[0] = "Backup=vault\nBackupCalendar=2099-01-01\nBackupKeep=7d\nBackupPause=no\nBackupOmit=/srv/cache";
        }

        var tag = new Tag(Name, Role.Database, Behaviour.Good, Own("data"));
        string release = $"Description=release {design.DatabaseRelease}";
        return design.HasShards
            ? Service(design.Database, tag, release, demands, design.Shards, shard: "-%i")
            : Service(design.Database, tag, release, demands, instances: IsDatabaseTemplate ? 1 : 0);
    }

    private UserFile ComposeWeb()
    {
        string unit = $"Description=release {design.WebRelease}\nAfter={FirstDatabase}";
        List<string> demands = ["Port=auto", "Check=/health", "AnnounceDelaySec=1s", design.SecretSetting];
        if (design.RouteOf is { } host)
        {
            demands.Add($"Route=http://{host}.test\nDrainTimeoutSec=5s\n{design.SiteSettings}");
        }

        if (design.HasSimilarVolume)
        {
            var withVolume = new Tag(Name, Role.Web, design.WebBehaviour, $"{Name}-{Own("data")}");
            return Service(design.Web, withVolume, unit, [.. demands, $"MachineOf={FirstDatabase}"]);
        }

        // Instances that conflict may leave no machine for an extra one, and two copies cannot share a fixed port.
        if (design.WebRelease % 2 == 1 && !design.WebSettings.Has("Conflicts=") && !design.WebSettings.Has("AnnouncePort="))
        {
            demands.Add("Surge=true\nDeployTimeoutSec=30s");
        }

        string job = $"{Own(design.Job ?? "")}.service";
        unit += design.WebRequiresJob ? $"\nRequires={job}\nAfter={job}" : "";
        demands.Add(design.WebRequiresJob ? $"MachineOf={job}" : design.WebSettings);
        return Service(design.Web, new(Name, Role.Web, design.WebBehaviour, ""), unit, [.. demands], design.WebInstances);
    }

    private UserFile ComposeJob(string name)
    {
        string unit = $"Description=release {design.WebRelease}" + (design.JobTie == "After" ? $"\nAfter={FirstDatabase}" : "");
        string tie = design.JobTie switch
        {
            "Connect" => Connect,
            "MachineOf" => $"MachineOf={FirstDatabase}",
            _ => "",
        };
        bool isTemplate = name.EndsWith('@');
        string secret = isTemplate && design.SecretSetting.Length > 0 ? "CredentialEnvironment=KEY=batch-%i" : design.SecretSetting;
        var tag = new Tag(Name, Role.Job, design.JobBehaviour, "");
        return Service(name.TrimEnd('@'), tag, unit, ["Once=true", tie, secret], instances: isTemplate ? 1 : 0);
    }

    private UserFile ComposeTrigger(string type)
    {
        string text = type == "timer"
            ? Section("Timer", "OnCalendar=2099-01-01 UTC") + Section("X-Fleet", "Once=true")
            : Section("Socket", "ListenStream=/run/%n");
        string unit = Section("Unit", $"Description={UserFile.TagPlace}");
        return new($"{Own("report")}.{type}", new(Name, Role.Trigger, Behaviour.Good, ""), unit + text, Instances: 0);
    }

    /// <param name="shard">Follows the name of the data.</param>
    private UserFile Service(string name, Tag tag, string unit, string[] demands, int instances = 0, string shard = "")
    {
        string command = $"{cluster.Programs}/{tag.Behaviour.ToString().ToLowerInvariant()} {UserFile.TagPlace} %n";
        string type = tag.IsService ? "" : "Type=oneshot";
        bool isContainer = design.HasContainers && tag.Data.Length > 0;
        string image = $"Image=images.invalid/any@sha256:{new string('a', 64)}";
        string body = isContainer
            ? Section("Container", image, $"Exec={command}", $"Volume={tag.Data}{shard}:/data") + Section("Service", type)
            : Section("Service", $"ExecStart={command}", type, tag.Data.Length == 0 ? "" : $"StateDirectory={tag.Data}{shard}");
        string file = $"{Own(name)}{(instances > 0 ? "@" : "")}.{(isContainer ? "container" : "service")}";
        return new(file, tag, Section("Unit", unit) + body + Section("X-Fleet", demands), instances);
    }
}
