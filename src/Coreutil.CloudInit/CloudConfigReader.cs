using System.Collections.Immutable;
using System.Text;
using Coreutil.Core.CommandLine;
using YamlDotNet.Core;
using YamlDotNet.RepresentationModel;

namespace Coreutil.CloudInit;

/// <summary>
/// Reads a cloud-config file. The reader leaves out parts with errors and keeps the others, so that one wrong line does not lock the administrator
/// out of the machine.
/// </summary>
internal sealed class CloudConfigReader
{
    private const string BinaryTag = "tag:yaml.org,2002:binary";
    private const string StateRoot = "/var/lib/";

    private static readonly ImmutableArray<string> _commands = ["start", "stop", "restart", "reload", "try-restart", "reload-or-restart", "reload-or-try-restart"];

    private readonly ImmutableArray<Finding>.Builder _findings = ImmutableArray.CreateBuilder<Finding>();

    /// <summary>Files with the passwords of services. They are separate files because every user of the machine can read the settings of a unit.</summary>
    private readonly List<ConfigFile> _secrets = [];

    private readonly DaemonSettingNames _known;

    private CloudConfigReader(DaemonSettingNames known) => _known = known;

    public static (CloudConfig Config, ImmutableArray<Finding> Findings) Read(string text, DaemonSettingNames known)
    {
        var reader = new CloudConfigReader(known);
        var config = new CloudConfig();
        try
        {
            config = SafeYaml.Load(text) is { } root ? reader.ReadConfig(root) : config;
        }
        catch (YamlException malformed)
        {
            reader._findings.Add(new(malformed.Start.Line, malformed.Start.Column, IsError: true, malformed.Message));
        }

        return (config, [.. reader._findings.OrderBy(finding => finding.Line).ThenBy(finding => finding.Column)]);
    }

    private CloudConfig ReadConfig(YamlNode root)
    {
        var config = new CloudConfig();
        ReadMap(root, "cloud-config", new()
        {
            ["hostname"] = value => config = config with { Hostname = Text(value, "hostname") },
            ["ssh_authorized_keys"] = value => config = config with { AuthorizedKeys = Texts(value, "ssh_authorized_keys") },
            ["users"] = value => config = config with { Users = Items(value, "users", ReadUser) },
            ["write_files"] = value => config = config with { Files = Items(value, "write_files", ReadFile) },
            ["manage_etc_hosts"] = value => config = config with { ManagesHosts = Choice(value, "manage_etc_hosts", ["localhost"]).Length > 0 },
            ["coreos"] = value => config = ReadCoreOS(value, config),
        });
        return config with { Files = [.. config.Files, .. _secrets] };
    }

    private CloudConfig ReadCoreOS(YamlNode node, CloudConfig config)
    {
        var units = ImmutableArray<ConfigUnit>.Empty;
        var settings = new List<ConfigUnit>();
        ReadMap(node, "coreos", new()
        {
            ["units"] = value => units = Items(value, "units", ReadUnit),
            ["etcd"] = value => settings.Add(Settings(value, "etcd", DaemonUnits.Etcd, "ETCD_", _known.Etcd)),
            ["etcd2"] = value => settings.Add(Settings(value, "etcd2", DaemonUnits.Etcd2, "ETCD_", _known.Etcd)),
            ["fleet"] = value => settings.Add(Settings(value, "fleet", DaemonUnits.Fleet, "FLEET_", _known.Fleet)),
            ["update"] = value => config = ReadUpdate(value, config, settings),
            ["flannel"] = value => Warn(value, "flannel is not part of coreutil: this section has no effect"),
            ["locksmith"] = value => Warn(value, "locksmith is not part of coreutil: this section has no effect"),
            ["oem"] = value => Warn(value, "this section has no effect"),
        });
        // Write the settings of the services before any unit is started.
        return config with { Units = [.. settings, .. units] };
    }

    /// <summary>Converts each key to an environment variable of the service.</summary>
    private ConfigUnit Settings(YamlNode node, string section, string unit, string prefix, IEnumerable<string> names)
    {
        var variables = new SortedDictionary<string, string>(StringComparer.Ordinal);
        ReadMap(node, section, names.ToDictionary(name => name, name => (Action<YamlNode>)(value =>
        {
            string text = Text(value, name);
            if (text.AsSpan().ContainsAny('\n', '\r'))
            {
                Fail(value, $"\"{name}\" has several lines");
            }
            else if (text.Length > 0)
            {
                variables[prefix + name.ToUpperInvariant()] = text;
            }
        })));
        string settings = string.Concat(variables.Where(pair => !IsSecret(pair.Key)).Select(pair => $"Environment=\"{pair.Key}={Escape(pair.Value)}\"\n"));
        string secrets = string.Concat(variables.Where(pair => IsSecret(pair.Key)).Select(pair => $"{pair.Key}=\"{Escape(pair.Value)}\"\n"));

        // The packaged etcd has its own user, and can write only to its state directories.
        if (variables.GetValueOrDefault("ETCD_DATA_DIR") is { } data && data.StartsWith(StateRoot, StringComparison.Ordinal))
        {
            settings += StateDirectory(node, data[StateRoot.Length..].Split('/', StringSplitOptions.RemoveEmptyEntries));
        }

        if (secrets.Length > 0)
        {
            // The file must survive a boot, because an enabled daemon starts before coreos-cloudinit.
            string path = $"/var/lib/coreos-cloudinit/{unit}.environment";
            settings += $"EnvironmentFile={path}\n";
            _secrets.Add(new() { Path = path, Content = [.. Encoding.UTF8.GetBytes(secrets)], Mode = UnixFileMode.UserRead | UnixFileMode.UserWrite });
        }

        return new() { Name = unit, IsRuntime = true, DropIns = settings.Length > 0 ? [(DaemonUnits.Settings, "[Service]\n" + settings)] : [] };
    }

    /// <summary>systemd gives each word of this setting to the user of etcd. A blank in the path would give it the directory of another program.</summary>
    private string StateDirectory(YamlNode node, string[] names)
    {
        if (names is [] || names.Any(name => name is "." or ".." || !name.All(letter => char.IsAsciiLetterOrDigit(letter) || letter is '.' or '_' or '-' or '%')))
        {
            Warn(node, $"the packaged etcd may be unable to write to this data-dir: name a directory below {StateRoot} with letters, digits, dots and dashes");
            return "";
        }

        return names[0] == "etcd" ? "" : $"StateDirectory={string.Join('/', names)}\n";
    }

    private static bool IsSecret(string variable) => variable.EndsWith("PASSWORD", StringComparison.Ordinal);

    private static string Escape(string value) => value.Replace("\\", "\\\\", StringComparison.Ordinal).Replace("\"", "\\\"", StringComparison.Ordinal);

    private CloudConfig ReadUpdate(YamlNode node, CloudConfig config, List<ConfigUnit> units)
    {
        var updates = config.Updates.ToBuilder();
        ReadMap(node, "update", new()
        {
            ["reboot_strategy"] = value => updates["REBOOT_STRATEGY"] = Choice(value, "reboot_strategy", ["best-effort", "etcd-lock", "reboot", "off"]),
            ["group"] = value => updates["GROUP"] = Text(value, "group"),
            ["server"] = value => updates["SERVER"] = Text(value, "server"),
        });
        foreach (string name in updates.Where(pair => pair.Value.Length == 0).Select(pair => pair.Key).ToArray())
        {
            updates.Remove(name);
        }

        if (updates.TryGetValue("REBOOT_STRATEGY", out string? strategy))
        {
            bool isOff = strategy == "off";
            units.Add(new() { Name = "locksmithd.service", IsRuntime = true, IsOptional = true, IsMasked = isOff, Command = isOff ? "stop" : "restart" });
        }

        if (updates.ContainsKey("GROUP") || updates.ContainsKey("SERVER"))
        {
            units.Add(new() { Name = "update-engine.service", IsOptional = true, Command = "restart" });
        }

        return config with { Updates = updates.ToImmutable() };
    }

    private ConfigUser? ReadUser(YamlNode node)
    {
        var user = new ConfigUser();
        var options = new List<string>();
        bool hasHome = true;
        Action<YamlNode> Take(string key, string option) => value => options.AddRange([option, Text(value, key)]);
        Action<YamlNode> Switch(string key, string option) => value => options.AddRange(IsTrue(value, key) ? [option] : []);
        void Unsupported(YamlNode value) => Warn(value, "keys are not downloaded; write them under ssh_authorized_keys");
        ReadMap(node, "users", new()
        {
            ["name"] = value => user = user with { Name = Text(value, "name") },
            ["passwd"] = value => user = user with { PasswordHash = Text(value, "passwd") },
            ["ssh_authorized_keys"] = value => user = user with { AuthorizedKeys = Texts(value, "ssh_authorized_keys") },
            ["gecos"] = Take("gecos", "--comment"),
            ["homedir"] = Take("homedir", "--home-dir"),
            ["no_create_home"] = value => hasHome = !IsTrue(value, "no_create_home"),
            ["primary_group"] = Take("primary_group", "--gid"),
            ["groups"] = value => options.AddRange(["--groups", string.Join(',', Texts(value, "groups"))]),
            ["no_user_group"] = Switch("no_user_group", "--no-user-group"),
            ["system"] = Switch("system", "--system"),
            ["no_log_init"] = Switch("no_log_init", "--no-log-init"),
            ["shell"] = Take("shell", "--shell"),
            ["coreos_ssh_import_github"] = Unsupported,
            ["coreos_ssh_import_github_users"] = Unsupported,
            ["coreos_ssh_import_url"] = Unsupported,
        });
        if (user.Name.Length == 0 || user.Name[0] == '-' || user.Name.AsSpan().ContainsAny(" :/\n"))
        {
            return Fail<ConfigUser>(node, user.Name.Length == 0 ? "a user has no name" : $"\"{user.Name}\" is no name of a user");
        }

        return user with { Options = [hasHome ? "--create-home" : "--no-create-home", .. options] };
    }

    private ConfigFile? ReadFile(YamlNode node)
    {
        string encoding = "", content = "";
        var file = new ConfigFile();
        bool isBinary = false;
        string? fault = null;
        ReadMap(node, "write_files", new()
        {
            ["path"] = value => file = file with { Path = Text(value, "path") },
            ["content"] = value => (content, isBinary) = (Text(value, "content"), value.Tag == BinaryTag),
            ["encoding"] = value => encoding = Text(value, "encoding"),
            ["owner"] = value => file = file with { Owner = Text(value, "owner") },
            ["permissions"] = value =>
            {
                string text = Text(value, "permissions");
                if (text.Length is < 3 or > 5 || text.AsSpan().ContainsAnyExceptInRange('0', '7'))
                {
                    fault = $"permissions \"{text}\" are no octal number such as \"0644\"";
                }
                else
                {
                    file = file with { Mode = (UnixFileMode)(Convert.ToInt32(text, 8) & 0xfff) };
                }
            },
        });
        fault ??= file.Path.Length == 0 ? "a file has no path" : file.Path.EndsWith('/') ? $"{file.Path} names a directory" : null;
        try
        {
            return fault is null ? file with { Content = [.. Decode(content, encoding, isBinary)] } : Fail<ConfigFile>(node, fault);
        }
        catch (Exception undecodable) when (undecodable is FormatException or InvalidDataException)
        {
            return Fail<ConfigFile>(node, $"the content of {file.Path} cannot be decoded as \"{encoding}\": {undecodable.Message}");
        }
    }

    private static byte[] Decode(string content, string encoding, bool isBinary) => encoding switch
    {
        "" when isBinary => Convert.FromBase64String(content),
        _ when isBinary => Decode(Encoding.Latin1.GetString(Convert.FromBase64String(content)), encoding, isBinary: false),
        "" => Encoding.UTF8.GetBytes(content),
        "b64" or "base64" => Convert.FromBase64String(content),
        "gz" or "gzip" => UserDataSource.Unpack(Encoding.Latin1.GetBytes(content)),
        "gz+base64" or "gzip+base64" or "gz+b64" or "gzip+b64" => UserDataSource.Unpack(Convert.FromBase64String(content)),
        _ => throw new FormatException("use base64, gzip or gzip+base64"),
    };

    private ConfigUnit? ReadUnit(YamlNode node)
    {
        var unit = new ConfigUnit();
        ReadMap(node, "units", new()
        {
            ["name"] = value => unit = unit with { Name = Text(value, "name") },
            ["mask"] = value => unit = unit with { IsMasked = IsTrue(value, "mask") },
            ["enable"] = value => unit = unit with { IsEnabled = IsTrue(value, "enable") },
            ["runtime"] = value => unit = unit with { IsRuntime = IsTrue(value, "runtime") },
            ["content"] = value => unit = unit with { Content = Text(value, "content") },
            ["command"] = value => unit = unit with { Command = Choice(value, "command", _commands) },
            ["drop_ins"] = value => unit = unit with { DropIns = [.. Items(value, "drop_ins", ReadDropIn).Select(dropIn => (dropIn.Item1, dropIn.Item2))] },
        });
        return IsFileName(unit.Name) ? unit : Fail<ConfigUnit>(node, unit.Name.Length == 0 ? "a unit has no name" : $"\"{unit.Name}\" is no name of a unit");
    }

    private Tuple<string, string>? ReadDropIn(YamlNode node)
    {
        string name = "", content = "";
        ReadMap(node, "drop_ins", new()
        {
            ["name"] = value => name = Text(value, "name"),
            ["content"] = value => content = Text(value, "content"),
        });
        return IsFileName(name) && name.EndsWith(".conf", StringComparison.Ordinal) ? Tuple.Create(name, content) : Fail<Tuple<string, string>>(node, "a drop-in needs a name that ends in .conf");
    }

    private static bool IsFileName(string name) => name.Length > 0 && name[0] != '.' && name[0] != '-' && !name.AsSpan().ContainsAny(" /\n");

    /// <summary>Reads the keys of a section. Their names may contain dashes. A key without a value counts as absent.</summary>
    private void ReadMap(YamlNode node, string section, Dictionary<string, Action<YamlNode>> keys)
    {
        if (node is not YamlMappingNode map)
        {
            Mistyped(node, section, "keys with values");
            return;
        }

        foreach (var (key, value) in map.Children)
        {
            string name = (key as YamlScalarNode)?.Value?.Replace('-', '_') ?? "";
            if (!keys.TryGetValue(name, out var read))
            {
                Warn(key, $"unrecognized key \"{name}\"{(Spelling.Nearest(name, keys.Keys) is { } meant ? $", did you mean \"{meant}\"?" : "")}");
            }
            else if (!IsNothing(value))
            {
                read(value);
            }
        }
    }

    private ImmutableArray<T> Items<T>(YamlNode node, string name, Func<YamlNode, T?> read)
        where T : class
    {
        if (node is YamlSequenceNode list)
        {
            return [.. list.Children.Select(read).OfType<T>()];
        }

        Mistyped(node, name, "a list");
        return [];
    }

    private ImmutableArray<string> Texts(YamlNode node, string name) => Items(node, name, item => Text(item, name) is { Length: > 0 } text ? text : null);

    private string Text(YamlNode node, string name)
    {
        if (node is YamlScalarNode scalar)
        {
            return IsNothing(node) ? "" : scalar.Value ?? "";
        }

        Mistyped(node, name, "a text");
        return "";
    }

    private bool IsTrue(YamlNode node, string name)
    {
        switch (Text(node, name).ToLowerInvariant())
        {
            case "true" or "yes" or "on" or "y":
                return true;
            case "false" or "no" or "off" or "n":
                return false;
            default:
                Mistyped(node, name, "true or false");
                return false;
        }
    }

    private string Choice(YamlNode node, string name, ImmutableArray<string> choices)
    {
        string text = Text(node, name);
        return text.Length == 0 || choices.Contains(text) ? text : Fail<string>(node, $"invalid value \"{text}\" for \"{name}\": use {string.Join(", ", choices)}") ?? "";
    }

    private static bool IsNothing(YamlNode node) => node is YamlScalarNode { Style: ScalarStyle.Plain, Value: null or "" or "~" or "null" or "Null" or "NULL" };

    private void Mistyped(YamlNode node, string name, string wanted) => Warn(node, $"incorrect type for \"{name}\" (want {wanted})");

    private void Warn(YamlNode node, string message) => _findings.Add(new(node.Start.Line, node.Start.Column, IsError: false, message));

    private void Fail(YamlNode node, string message) => _findings.Add(new(node.Start.Line, node.Start.Column, IsError: true, message));

    private T? Fail<T>(YamlNode node, string message)
        where T : class
    {
        Fail(node, message);
        return null;
    }
}
