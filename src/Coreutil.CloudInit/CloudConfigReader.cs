using System.Collections.Immutable;
using System.Text;
using Coreutil.Units.Files;
using Coreutil.Yaml;

namespace Coreutil.CloudInit;

/// <summary>
/// Reads a cloud-config file. The reader leaves out parts with errors and keeps the others, so that one wrong line does not lock the administrator
/// out of the machine.
/// </summary>
internal static class CloudConfigReader
{
    private const int MostValues = 10_000_000;
    private const int LongestHostname = 64;

    private static readonly string[] _commands =
        ["start", "stop", "restart", "reload", "try-restart", "reload-or-restart", "reload-or-try-restart"];

    public static (CloudConfig Config, ImmutableArray<Finding> Findings) Read(string text, Daemons daemons)
    {
        var (roots, fault) = YamlDocuments.Parse(text, MostValues);
        var findings = new HashSet<Finding>();
        if (fault is not null)
        {
            findings.Add(new(fault.Place.Line, fault.Place.Column, IsError: true, fault.Message));
        }

        if (roots.Skip(1).FirstOrDefault(root => !root.IsNull) is { } second)
        {
            string markers = NameMarkers(text, roots[0].Place.Line, second.Place.Line);
            string message = $"a second document begins here, and only the first is applied: remove {markers} above";
            findings.Add(new(second.Place.Line, second.Place.Column, IsError: true, message));
        }

        if (!roots.IsEmpty && LostText.FindForeignBytes(text, roots[0]) is { } foreign)
        {
            findings.Add(foreign);
        }

        try
        {
            var config = roots.IsEmpty ? new() : Section.ReadRoot(roots[0], findings, new(text.Length), root => ReadConfig(root, daemons));
            return (config, [.. findings]);
        }
        catch (SizeBudgetException tooLarge)
        {
            return (new(), [new(tooLarge.Line, 1, IsError: true, tooLarge.Message)]);
        }
    }

    /// <summary>Returns why the program hostname refuses a name, or null.</summary>
    public static string? RefuseHostname(string name)
    {
        if (name.Length <= LongestHostname && name.Split('.').All(IsLabel))
        {
            return null;
        }

        string dashed = name.Replace('_', '-');
        string hint = dashed != name && RefuseHostname(dashed) is null ? $", such as \"{dashed}\"" : "";
        return $"\"{name}\" is no host name: use at most {LongestHostname} letters and digits, with dashes and dots between them{hint}";

        static bool IsLabel(string label) =>
            label is [not '-', ..] and [.., not '-'] && label.All(letter => char.IsAsciiLetterOrDigit(letter) || letter == '-');
    }

    /// <summary>Names the lines that divide two documents.</summary>
    private static string NameMarkers(string text, int firstLine, int secondLine)
    {
        bool hasEnd = false;
        bool hasStart = false;
        int line = 0;
        foreach (var range in text.AsSpan().Split('\n'))
        {
            line++;
            bool isBetween = line > firstLine && line <= secondLine;
            hasEnd |= isBetween && text.AsSpan(range).StartsWith("...");
            hasStart |= isBetween && text.AsSpan(range).StartsWith("---");
        }

        if (!hasEnd)
        {
            return "the line \"---\"";
        }

        return hasStart ? "the lines \"...\" and \"---\"" : "the line \"...\"";
    }

    private static CloudConfig ReadConfig(Section root, Daemons daemons)
    {
        var coreos = root.Read("coreos", section => ReadCoreOS(section, daemons)) ?? new();
        return coreos with
        {
            Hostname = root.Text("hostname", RefuseHostname),
            AuthorizedKeys = [.. root.Texts("ssh_authorized_keys", KeyLines.FindWarning)],
            Users = [.. root.ReadEach("users", ReadUser)],
            ManagesHosts = root.Choice("manage_etc_hosts", "localhost").Length > 0,

            // The files come last, because they are unpacked as soon as all of them are known to be within the limit.
            Files = [.. WriteFilesReader.Read(root), .. coreos.Files],
        };
    }

    private static CloudConfig ReadCoreOS(Section coreos, Daemons daemons)
    {
        WarnOfNoEffect(coreos, "flannel", "flannel is not part of coreutil: this section has no effect");
        WarnOfNoEffect(coreos, "locksmith", "locksmith is not part of coreutil: this section has no effect");
        WarnOfNoEffect(coreos, "oem", "this section has no effect");
        var units = coreos.ReadEach("units", ReadUnit);
        var update = coreos.Read("update", ReadUpdate) ?? new();
        CloudConfig[] settings =
        [
            ReadSettings("etcd", DaemonUnits.Etcd, daemons.Etcd),
            ReadSettings("etcd2", DaemonUnits.Etcd2, daemons.Etcd),
            ReadSettings("fleet", DaemonUnits.Fleet, daemons.Fleet),
        ];

        // Write the settings of the services before any unit is started.
        return update with
        {
            Units = [.. settings.SelectMany(daemon => daemon.Units), .. update.Units, .. units],
            Files = [.. settings.SelectMany(daemon => daemon.Files)],
        };

        CloudConfig ReadSettings(string name, string unit, DaemonRules rules) =>
            coreos.Read(name, section => new DaemonSettingsReader(section, unit, rules).Read(units)) ?? new();
    }

    private static CloudConfig ReadUpdate(Section update)
    {
        string strategy = update.Choice("reboot_strategy", "best-effort", "etcd-lock", "reboot", "off");
        string group = update.Line("group");
        string server = update.Line("server");
        var units = new List<ConfigUnit>();
        if (strategy.Length > 0)
        {
            bool isOff = strategy == "off";
            string command = isOff ? "stop" : "restart";
            units.Add(new() { Name = "locksmithd.service", IsRuntime = true, IsOptional = true, IsMasked = isOff, Command = command });
        }

        if (group.Length > 0 || server.Length > 0)
        {
            units.Add(new() { Name = "update-engine.service", IsOptional = true, Command = "restart" });
        }

        var variables = new Dictionary<string, string> { ["REBOOT_STRATEGY"] = strategy, ["GROUP"] = group, ["SERVER"] = server };
        return new() { Units = [.. units], Updates = variables.Where(pair => pair.Value.Length > 0).ToImmutableSortedDictionary() };
    }

    private static ConfigUser? ReadUser(Section user)
    {
        foreach (string import in (string[])["coreos_ssh_import_github", "coreos_ssh_import_github_users", "coreos_ssh_import_url"])
        {
            WarnOfNoEffect(user, import, "keys are not downloaded; write them under ssh_authorized_keys");
        }

        var read = new ConfigUser
        {
            Name = user.Text("name"),
            PasswordHash = Field("passwd"),
            AuthorizedKeys = [.. user.Texts("ssh_authorized_keys", KeyLines.FindWarning)],
            Options =
            [
                user.IsTrue("no_create_home") ? "--no-create-home" : "--create-home",
                .. Option("--comment", Field("gecos")),
                .. Option("--home-dir", PathField("homedir")),
                .. Option("--gid", Field("primary_group")),
                .. Option("--groups", string.Join(',', user.Texts("groups"))),
                .. Switch("--no-user-group", "no_user_group"),
                .. Switch("--system", "system"),
                .. Switch("--no-log-init", "no_log_init"),
                .. Option("--shell", PathField("shell")),
            ],
        };
        if (read.Name.Length == 0)
        {
            return user.LeaveOut<ConfigUser>("a user has no name");
        }

        bool isName = read.Name[0] != '-' && !read.Name.AsSpan().ContainsAny(" :/,\t\n\0");
        return isName ? read : user.LeaveOut<ConfigUser>($"\"{read.Name}\" is no name of a user");

        string Field(string key) => user.Text(key, text => RefuseField(key, text.TrimEnd('\n'))).TrimEnd('\n');
        string PathField(string key) =>
            user.Text(key, text => text[0] is '/' or '*' ? RefuseField(key, text) : $"\"{key}\" must begin with /");
        string[] Switch(string option, string key) => user.IsTrue(key) ? [option] : [];
        static string[] Option(string option, string value) => value.Length > 0 ? [option, value] : [];
    }

    /// <summary>The message leaves out the text, because it can be a password.</summary>
    private static string? RefuseField(string key, string text) =>
        text.AsSpan().ContainsAny(":\n\0") ? $"\"{key}\" has a colon or several lines, which the list of users cannot hold" : null;

    private static ConfigUnit? ReadUnit(Section section)
    {
        var unit = new ConfigUnit
        {
            Name = section.Text("name"),
            IsMasked = section.IsTrue("mask"),
            IsEnabled = section.IsTrue("enable"),
            IsRuntime = section.IsTrue("runtime"),
            Content = LostText.ReadUnitContent(section),
            Command = section.Choice("command", _commands),
            DropIns = [.. section.ReadEach("drop_ins", ReadDropIn).Select(dropIn => dropIn.ToValueTuple())],
        };
        if (!IsFileName(unit.Name))
        {
            return section.LeaveOut<ConfigUnit>(unit.Name.Length == 0 ? "a unit has no name" : $"\"{unit.Name}\" is no name of a unit");
        }

        if (unit.Content.Length > 0 && !unit.IsNetwork && !UnitName.IsValid(unit.Name))
        {
            section.Advise(section.Place, $"systemd reads no file named \"{unit.Name}\": use a name such as app.service");
        }
        else if (unit.Command.Length > 0 && UnitName.IsTemplate(unit.Name))
        {
            string instance = unit.Name.Replace("@", "@1", StringComparison.Ordinal);
            section.Warn(section.Place, $"{unit.Name} is a template, so \"{unit.Command}\" fails: name an instance such as {instance}");
        }

        return unit;
    }

    private static Tuple<string, string>? ReadDropIn(Section dropIn)
    {
        string name = dropIn.Text("name");
        string content = LostText.ReadUnitContent(dropIn);
        return IsFileName(name) && name.EndsWith(".conf", StringComparison.Ordinal)
            ? Tuple.Create(name, content)
            : dropIn.LeaveOut<Tuple<string, string>>("a drop-in needs a name that ends in .conf");
    }

    private static bool IsFileName(string name) =>
        name is [not ('.' or '-'), ..]
        && !name.AsSpan().ContainsAny(" /\n\0")
        && Encoding.UTF8.GetByteCount(name) <= WriteFilesReader.LongestName;

    private static void WarnOfNoEffect(Section section, string name, string message)
    {
        if (section.Find(name) is { } place)
        {
            section.Warn(place, message);
        }
    }
}
