using System.Collections.Frozen;
using System.Collections.Immutable;
using Coreutil.Confd.Resources;
using Coreutil.Confd.Settings;
using Coreutil.Core.Files;
using Tomlyn.Model;

namespace Coreutil.Confd;

/// <summary>Reads confd.toml. The case of names does not matter. Missing values are null.</summary>
public sealed class ConfdToml
{
    private static readonly FrozenSet<string> _knownKeys = FrozenSet.Create(
        StringComparer.OrdinalIgnoreCase,
        "backend", "nodes", "confdir", "interval", "log-level", "noop", "prefix", "scheme", "srv_domain", "srv_record", "sync-only", "watch",
        "client_cakeys", "client_cert", "client_key", "client_insecure", "basic_auth", "username", "password", "auth_token", "auth_type", "app_id",
        "user_id", "role_id", "secret_id", "path", "table", "separator", "file", "filter", "secret_keyring", "keepstagefile", "onetime", "role",
        "debug", "quiet", "verbose", "wait", "command_timeout", "wait_for_keys", "status_file", "metrics_address", "etcd_api",
        "metrics_file", "allow_unlisted");

    private static readonly FrozenSet<string> _keysOfVault = FrozenSet.Create(
        StringComparer.OrdinalIgnoreCase, "auth_token", "auth_type", "app_id", "user_id", "role_id", "secret_id", "path");

    /// <summary>The fork's own spellings of some keys. It documents <c>log_format</c> and reads <c>log-format</c>, so both count.</summary>
    private static readonly FrozenDictionary<string, string> _spellingsOfFork = new Dictionary<string, string>
    {
        ["sync-only"] = "sync_only",
        ["keepstagefile"] = "keep_stage_file",
        ["log-level"] = "log_level",
        ["log_format"] = "log-format",
    }.ToFrozenDictionary(StringComparer.OrdinalIgnoreCase);

    private static readonly FrozenSet<string> _keysOfFork = FrozenSet.Create(
        StringComparer.OrdinalIgnoreCase,
        [
            .. _spellingsOfFork.Values, "log_format", "failure_mode", "debounce", "batch_interval", "template_cache", "stat_cache_ttl",
            "backend_timeout", "check_cmd_timeout", "reload_cmd_timeout", "shutdown_timeout", "systemd_notify", "watchdog_interval",
        ]);

    private readonly TomlDocument _document;
    private readonly bool _isForkForm;
    private readonly string? _encodingWarning;

    private ConfdToml(string path, TextFile? file, bool isForkForm)
    {
        _document = new TomlDocument(path, file?.Text ?? "");
        _isForkForm = isForkForm;
        _encodingWarning = file?.Warning;
    }

    /// <summary>Everything in the file that has no effect with this backend.</summary>
    public IEnumerable<Finding> Findings(string backend)
    {
        Finding[] ofEncoding = _encodingWarning is null ? [] : [new(_encodingWarning) { MayBeHarmless = true }];
        var doubtful = _document.Root.Where(pair => backend != "vault" || !_keysOfVault.Contains(pair.Key));
        var ofKeys = doubtful.Select(pair => FindingOf(pair.Key, pair.Value)).OfType<Finding>();
        return [.. ofEncoding, .. ofKeys, .. _document.Repetitions];
    }

    /// <summary>The settings of the fork that confd cannot honour, and with which it does not run.</summary>
    public IEnumerable<string> Refusals(ConfdSettings settings)
    {
        if (!_isForkForm)
        {
            yield break;
        }

        if (TomlDocument.Find(_document.Root, "backend") is string { Length: > 0 } other && other != settings.Backend)
        {
            yield return $"{Subject("backend")} names {other}, but the call names {settings.Backend}: remove that line";
        }

        foreach (var (key, _) in _document.Root.Where(pair => ForkRules.IsRefused(pair.Key) && TomlDocument.IsOn(pair.Value)))
        {
            yield return ForkRules.Refusal(key, Subject(key));
        }
    }

    /// <summary>Loads the file. A missing file counts as empty.</summary>
    public static ConfdToml Load(string path, bool isForkForm = false)
    {
        try
        {
            return new ConfdToml(path, File.Exists(path) || Permission.Hides(path) ? TextFile.Read(path) : null, isForkForm);
        }
        catch (InputTooLargeException large)
        {
            throw new ConfdException(large.Message, large);
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            throw new ConfdException($"{path}: {unreadable.Reason()}", unreadable);
        }
    }

    public string? Text(string name) => Find<string>(name, "a string") as string;

    public bool? Flag(string name) => Find<bool>(name, "a boolean") as bool?;

    public long? Number(string name) => Find<long>(name, "an integer") as long?;

    public ImmutableArray<string>? Texts(string name) => Find<TomlArray>(name, "a list of strings") is TomlArray array
        ? [.. array.Select(item => item as string ?? throw WrongType(name, "a list of strings"))]
        : null;

    private object? Find<T>(string name, string wanted)
    {
        string key = name;
        if (_isForkForm && _spellingsOfFork.TryGetValue(name, out string? other) && TomlDocument.Find(_document.Root, other) is not null)
        {
            key = other;
        }

        object? value = TomlDocument.Find(_document.Root, key);
        return value is null or T ? value : throw WrongType(key, wanted);
    }

    private Finding? FindingOf(string key, object value)
    {
        if (_knownKeys.Contains(key))
        {
            // Upstream confd knows these too, so the file may also serve one of its backends.
            bool isUnused = !_isForkForm && ForkRules.IsRefused(key) && TomlDocument.IsOn(value);
            return isUnused ? new Finding($"{Subject(key)} has no effect in this confd", IsMistake: false) : null;
        }

        if (_keysOfFork.Contains(key) || ForkRules.IsRefused(key))
        {
            return _isForkForm ? null : NotRead(key);
        }

        if (value is TomlTable or TomlTableArray)
        {
            string table = _document.Subject(TomlDocument.Top, key, $"unknown table [{key}]");
            return new Finding($"{table}: the keys below it have no effect, because this file has no tables");
        }

        return _document.Unknown(TomlDocument.Top, key, _isForkForm ? _knownKeys.Concat(_keysOfFork) : _knownKeys);
    }

    private Finding NotRead(string key)
    {
        string? usual = _knownKeys.FirstOrDefault(
            known => key.Equals(_spellingsOfFork.GetValueOrDefault(known, known.Replace('_', '-')), StringComparison.OrdinalIgnoreCase));
        return new Finding(ForkRules.NotRead(Subject(key)) + (usual is null ? "" : $": write {usual}"));
    }

    private string Subject(string key) => _document.Subject(TomlDocument.Top, key);

    private ConfdException WrongType(string key, string wanted)
    {
        string place = _document.LineOf(TomlDocument.Top, key) is { } line ? $"{_document.Path}:{line}" : _document.Path;
        return new($"{place}: {key} must be {wanted}");
    }
}
