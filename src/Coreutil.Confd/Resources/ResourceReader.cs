using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Globalization;
using Coreutil.Confd.Settings;
using Coreutil.Confd.Templates;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Core.Go;
using Tomlyn.Model;

namespace Coreutil.Confd.Resources;

/// <summary>A resource as far as it could be read. It may run only if there are no errors.</summary>
internal sealed record ResourceReading(ResourceFile Resource, ImmutableArray<ConfdException> Errors, ImmutableArray<Finding> Findings);

/// <summary>Reads a resource file, and finds everything in it that has no effect or cannot mean what it seems to.</summary>
internal sealed class ResourceReader
{
    private const string TemplateTable = "template";
    private const int MostBackups = 1000;

    private static readonly FrozenSet<string> _keysOfFork = FrozenSet.Create(
        StringComparer.OrdinalIgnoreCase, "output_format", "min_reload_interval", "debounce", "check_cmd_timeout", "reload_cmd_timeout");

    private readonly TomlDocument _document;
    private readonly ConfdSettings _settings;
    private readonly List<ConfdException> _errors = [];
    private readonly List<Finding> _findings = [];
    private readonly TomlFields _fields;

    private ResourceReader(TomlDocument document, ConfdSettings settings)
    {
        (_document, _settings) = (document, settings);
        _fields = new TomlFields(document, TemplateTable, _errors) { ShowsRightForm = settings.IsForkForm };
    }

    /// <exception cref="ConfdException">The file cannot be read, or is no TOML.</exception>
    public static ResourceReading Load(string path, ConfdSettings settings)
    {
        try
        {
            var file = TextFile.Read(path);
            var reading = Read(path, file.Text, settings);
            Finding[] ofEncoding = file.Warning is { } warning ? [new(warning) { MayBeHarmless = true }] : [];
            return reading with { Findings = [.. ofEncoding, .. reading.Findings] };
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            throw ConfdException.InResource(path, unreadable.Reason(), unreadable);
        }
    }

    /// <exception cref="ConfdException">The text is no TOML.</exception>
    public static ResourceReading Read(string path, string toml, ConfdSettings settings) =>
        new ResourceReader(Parse(path, toml), settings).Read();

    private static TomlDocument Parse(string path, string toml)
    {
        try
        {
            return new TomlDocument(path, toml);
        }
        catch (ConfdException malformed)
        {
            throw ConfdException.InResource(path, $"toml: {malformed.Message}", malformed);
        }
    }

    private ResourceReading Read()
    {
        var resource = ReadCommonKeys();
        if (_settings.IsForkForm)
        {
            resource = WithKeysOfFork(resource);
        }
        else
        {
            FindPlaceholders(resource);
        }

        CheckMode(resource.Mode);
        CheckFieldsOfCheckCommand(resource);
        FindUnreadKeys();
        _findings.AddRange(_document.Repetitions);
        return new ResourceReading(resource, [.. _errors], [.. _findings]);
    }

    private void CheckMode(string text)
    {
        string mode = _fields.Subject("mode", $"mode = \"{text}\"");
        if (FileModes.LikelyMeaning(text) is { } meant)
        {
            string result = FileModes.Describe(FileModes.Parse(text));
            _findings.Add(new($"{mode} is a decimal number and gives {result}, did you mean \"{meant}\"?"));
        }
        else if (FileModes.HasHighBits(text))
        {
            RefuseOrWarn("mode", "has bits above 0777, such as setuid, which confd does not set: remove them");
        }
        else if (text.Length > 0 && !FileModes.IsNumber(text) && (_settings.IsForkForm || text.All(char.IsAsciiDigit)))
        {
            // The error follows when the resource runs, in upstream confd's words and without a place.
            _findings.Add(new($"{mode} is no octal number such as \"0644\"", IsMistake: false));
        }
    }

    private void CheckFieldsOfCheckCommand(ResourceFile resource)
    {
        if (CommandTemplate.NamesUnknownField(resource.CheckCommand))
        {
            string known = _settings.IsForkForm ? "{{.src}} and {{.dest}}" : "{{.src}}";
            RefuseOrWarn("check_cmd", "knows only " + known + ": correct the field, or write {{`{{.Name}}`}} to pass braces on");
        }
    }

    /// <summary>A call in upstream's form keeps upstream's result, so it only warns.</summary>
    private void RefuseOrWarn(string key, string complaint)
    {
        if (_settings.IsForkForm)
        {
            _fields.RefuseValue(key, $"{key} {complaint}");
        }
        else
        {
            _findings.Add(new($"{_fields.Subject(key)} {complaint}"));
        }
    }

    private ResourceFile ReadCommonKeys()
    {
        string source = ReadSource();
        string prefix = ReadPrefix();
        var timeout = _fields.Duration("timeout");
        return new ResourceFile
        {
            Path = _document.Path,
            TemplatePath = source.Length > 0 ? GoPath.Join(_settings.ConfigDirectory, "templates", source) : "",
            Destination = _fields.Text("dest"),
            Keys = [.. _fields.Texts("keys").Select(key => GoPath.Join(prefix, key))],
            Prefix = prefix,
            Mode = _fields.Text("mode"),
            Owner = ReadOwner("uid", "owner"),
            Group = ReadOwner("gid", "group"),
            CheckCommand = _fields.Text("check_cmd"),
            ReloadCommand = _fields.Text("reload_cmd"),
            // The fork knows no missing keys, because all its backends list what they have.
            IsOptional = _fields.Flag("optional") ?? _settings.IsForkForm,
            Wait = ReadWait(),
            CheckTimeout = timeout,
            ReloadTimeout = timeout,
            CreatesDirectories = _fields.Flag("create_dest_dirs") ?? false,
            Backups = (int)Math.Clamp(_fields.Number("backup") ?? 0, 0, MostBackups),
            FollowsLinks = _fields.Flag("follow_symlinks") ?? false,
            Delimiters = Delimiters.Create(_fields.Text("left_delimiter"), _fields.Text("right_delimiter")),
        };
    }

    private string ReadSource()
    {
        string source = _fields.Text("src");
        if (source.Length == 0 && _errors.Count == 0)
        {
            string missing = _fields.Exists ? "no src in its table [template]" : "no table [template]";
            _errors.Add(new ConfdException($"empty src template: {_document.Path} has {missing}") { NamesResource = true });
        }

        return source;
    }

    /// <summary>In upstream confd a general prefix replaces that of the resource (confd.md §5). The fork joins the two.</summary>
    private string ReadPrefix()
    {
        var (general, own) = (_settings.Prefix, _fields.Text("prefix"));
        if (_settings.IsForkForm)
        {
            return GoPath.Join("/", general, own);
        }

        if (general.Length > 0 && own.Trim('/').Length > 0 && general.Trim('/') != own.Trim('/'))
        {
            string replaced = $"{_fields.Subject("prefix")} is replaced by the general prefix {general}";
            _findings.Add(new($"{replaced}; only a call of the form \"confd BACKEND\" joins the two", IsMistake: false));
        }

        string prefix = general.Length > 0 ? general : own;
        return prefix.StartsWith('/') ? prefix : "/" + prefix;
    }

    /// <summary>The number wins over the name. For the fork, -1 is no number.</summary>
    private string? ReadOwner(string numberKey, string nameKey)
    {
        long? number = _fields.Number(numberKey);
        string? name = _fields.Name(nameKey);
        bool hasNumber = number is not null && !(number == -1 && _settings.IsForkForm);
        return hasNumber ? number?.ToString(CultureInfo.InvariantCulture) : name;
    }

    private WaitTimes? ReadWait()
    {
        try
        {
            return _fields.Text("wait") is { Length: > 0 } wait ? WaitTimes.Parse(wait) : null;
        }
        catch (ConfdException wrong)
        {
            _fields.RefuseValue("wait", wrong.Message);
            return null;
        }
    }

    private ResourceFile WithKeysOfFork(ResourceFile resource) => resource with
    {
        ReloadCommand = ReadReloadTemplate(resource),
        OutputFormat = ReadOutputFormat(),
        LeastReloadInterval = _fields.Duration("min_reload_interval", mayBeZero: true) ?? TimeSpan.Zero,
        Wait = _fields.Duration("debounce", mayBeZero: true) is { } quiet ? WaitTimes.AfterQuiet(quiet) : resource.Wait,
        CheckTimeout = TimeLimit.Of(_fields.Duration("check_cmd_timeout", mayBeZero: true)) ?? resource.CheckTimeout,
        ReloadTimeout = TimeLimit.Of(_fields.Duration("reload_cmd_timeout", mayBeZero: true)) ?? resource.ReloadTimeout,
        BackendSettings = ReadBackend(),
    };

    /// <summary>
    /// The command is filled in here, because only resources with the same resulting command can share a reload. The rendered file is
    /// the destination by then, so that is also its <c>{{.src}}</c>.
    /// </summary>
    private string ReadReloadTemplate(ResourceFile resource)
    {
        try
        {
            string command = CommandTemplate.Fill("reloadcmd", resource.ReloadCommand, resource.Destination, resource.Destination);
            if (!CommandTemplate.LacksValue(command))
            {
                return command;
            }

            _fields.RefuseValue("reload_cmd", "reload_cmd knows only {{.src}} and {{.dest}}: write {{`{{.Name}}`}} to pass braces on");
        }
        catch (TemplateException bad)
        {
            _fields.RefuseValue("reload_cmd", $"reload_cmd: {bad.Message}");
        }

        return "";
    }

    private string ReadOutputFormat()
    {
        string format = _fields.Text("output_format");
        if (format.Length > 0 && !OutputFormats.Names.Contains(format))
        {
            string choices = $"it checks {string.Join(", ", OutputFormats.Names)}, and a check_cmd can check other formats";
            _fields.RefuseValue("output_format", $"output_format = \"{format}\" is not supported by this confd: {choices}");
        }

        return format;
    }

    private ConfdSettings? ReadBackend()
    {
        var fields = new TomlFields(_document, BackendTable.Name, _errors) { ShowsRightForm = true };
        var backend = BackendTable.Read(fields, _settings);
        if (fields.Exists && backend is null)
        {
            _findings.Add(new($"{TableSubject(BackendTable.Name)} has no effect without a line such as backend = \"env\""));
        }

        foreach (var (key, _) in fields.Unread.Where(field => !ForkRules.IsRefused(field.Key)))
        {
            _findings.Add(IsKeyOfTemplate(key) ? Misplaced(fields.Subject(key)) : fields.Unknown(key));
        }

        return backend;
    }

    /// <summary>Upstream confd passes reload_cmd to the shell as it is, and knows only <c>{{.src}}</c> in check_cmd.</summary>
    private void FindPlaceholders(ResourceFile resource)
    {
        foreach (string placeholder in CommandTemplate.PlaceholdersIn(resource.ReloadCommand))
        {
            _findings.Add(new(ForkRules.NotRead(_fields.Subject("reload_cmd", $"{placeholder} of reload_cmd"))));
        }

        if (CommandTemplate.PlaceholdersIn(resource.CheckCommand).Contains("{{.dest}}"))
        {
            _findings.Add(new(ForkRules.NotRead(_fields.Subject("check_cmd", "{{.dest}} of check_cmd"))));
        }
    }

    private void FindUnreadKeys()
    {
        foreach (var (key, value) in _document.Root)
        {
            if (FindingOfTop(key, value) is { } finding)
            {
                _findings.Add(finding);
            }
        }

        foreach (var (key, _) in _fields.Unread)
        {
            _findings.Add(FindingOfTemplate(key));
        }
    }

    private Finding FindingOfTemplate(string key)
    {
        if (key.Equals(BackendTable.Name, StringComparison.OrdinalIgnoreCase))
        {
            string subject = _document.Subject(TomlDocument.Top, $"{TemplateTable}.{key}", $"{key} within [template]");
            return new($"{subject} has no effect: write a table [backend], which a call of the form \"confd BACKEND\" reads");
        }

        return _keysOfFork.Contains(key) ? new(ForkRules.NotRead(_fields.Subject(key))) : _fields.Unknown(key);
    }

    private Finding? FindingOfTop(string key, object value)
    {
        if (key.Equals(TemplateTable, StringComparison.OrdinalIgnoreCase))
        {
            return null;
        }

        if (value is not (TomlTable or TomlTableArray))
        {
            return IsKeyOfTemplate(key)
                ? Misplaced(_document.Subject(TomlDocument.Top, key))
                : _document.Unknown(TomlDocument.Top, key, []) with { MayBeHarmless = true };
        }

        if (key.Equals(BackendTable.Name, StringComparison.OrdinalIgnoreCase))
        {
            return _settings.IsForkForm ? null : new Finding(ForkRules.NotRead(TableSubject(key)));
        }

        string guess = Spelling.Nearest(key, [TemplateTable, BackendTable.Name]) is { } meant ? $", did you mean [{meant}]?" : "";
        string subject = _document.Subject(TomlDocument.Top, key, $"unknown table [{key}]");
        return new Finding(subject + guess) { MayBeHarmless = guess.Length == 0 };
    }

    private bool IsKeyOfTemplate(string key) => _fields.Known.Contains(key) || _keysOfFork.Contains(key);

    private string TableSubject(string name) => _document.Subject(TomlDocument.Top, name, $"[{name}]");

    private static Finding Misplaced(string subject) => new($"{subject} has no effect there: move it below [template]");
}
