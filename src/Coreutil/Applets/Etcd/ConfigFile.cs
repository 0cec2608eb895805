using System.Globalization;
using Coreutil.Core.Files;
using Coreutil.Core.Go;
using Coreutil.Yaml;

namespace Coreutil.Applets.Etcd;

/// <summary>Reads the YAML or JSON of <c>--config-file</c> as the values of flags.</summary>
internal sealed class ConfigFile(string path, Action<string> warn)
{
    private const int MostBytes = 1 << 20;
    private const string ClientSection = "client-transport-security";
    private const string PeerSection = "peer-transport-security";

    private readonly Dictionary<string, string> _values = new(StringComparer.Ordinal);

    /// <exception cref="FormatException">The file cannot be used. The message names the line.</exception>
    public Dictionary<string, string> Read()
    {
        var documents = YamlDocuments.Parse(ReadText(), mostValues: MostBytes);
        if (documents.Fault is { } fault)
        {
            throw new FormatException($"{path}:{fault.Place.Line}: {fault.Message}");
        }

        foreach (var root in documents.Roots.Take(1))
        {
            ReadSection(root, section: "");
        }

        foreach (var later in documents.Roots.Skip(1).Where(root => !root.IsNull))
        {
            warn($"{PlaceOf(later)}: only the first document is read: remove the line --- before this one");
        }

        return _values;
    }

    private string ReadText()
    {
        try
        {
            var file = TextFile.Read(path, MostBytes);
            if (file.Warning is { } warning)
            {
                warn(warning);
            }

            return file.Text;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new FormatException($"cannot read --config-file {path}: {failure.Reason()}", failure);
        }
    }

    private void ReadSection(YamlNode node, string section)
    {
        if (node.IsNull)
        {
            return;
        }

        var mapping = node as YamlNode.Mapping ?? throw new FormatException($"{PlaceOf(node)}: write the settings as 'name: value'");

        // Merged entries come first, because the others replace them.
        foreach (var (key, value) in mapping.Entries.OrderBy(entry => TextOf(entry.Key) != "<<"))
        {
            ReadEntry(section, key, value);
        }
    }

    private void ReadEntry(string section, YamlNode key, YamlNode value)
    {
        // Go matches the names of fields in any case.
        string name = TextOf(key).ToLowerInvariant();
        if (name == "<<")
        {
            foreach (var merged in ItemsOf(value).Reverse())
            {
                ReadSection(merged, section);
            }
        }
        else if (name is ClientSection or PeerSection or "socket-options" or "discovery-config")
        {
            ReadSection(value, name);
        }
        else if (EtcdFlags.Find(FlagNameOf(section, name)) is { } flag)
        {
            Set(flag, value);
        }
        else if (!value.IsNull)
        {
            warn($"{PlaceOf(key)}: the setting {GoQuote.Quote(name)} is unknown and has no effect: check its spelling and indentation");
        }
    }

    private static string FlagNameOf(string section, string name) => (section, name) switch
    {
        (ClientSection, "allowed-cn" or "allowed-hostname") => $"client-cert-{name}",
        (ClientSection, "crl-file") => "client-crl-file",
        (PeerSection, "allowed-cn" or "allowed-hostname") => $"peer-cert-{name}",
        (PeerSection, _) when !name.StartsWith("peer-", StringComparison.Ordinal) => $"peer-{name}",
        ("socket-options", _) => $"socket-{name}",
        ("discovery-config", _) when !name.StartsWith("discovery-", StringComparison.Ordinal) => $"discovery-{name}",
        (_, "experimental-snapshot-catch-up-entries") => "snapshot-catchup-entries",
        _ => name,
    };

    private void Set(EtcdFlag flag, YamlNode value)
    {
        string text = AsFlagValue(flag.Kind, string.Join(',', ItemsOf(value).Where(item => !item.IsNull).Select(TextOf)).TrimEnd('\n'));
        if (text.Length == 0)
        {
            _values.Remove(flag.Name);
            return;
        }

        if (EtcdFlagValues.Refuse(flag.Name, text) is { } reason)
        {
            throw new FormatException($"{PlaceOf(value)}: invalid value {GoQuote.Quote(text)} for {flag.Name}: {reason}");
        }

        _values[flag.Name] = text;
    }

    /// <summary>Upstream etcd reads YAML 1.1, and takes a duration in nanoseconds. Helm writes large numbers with an exponent.</summary>
    private static string AsFlagValue(EtcdFlagKind kind, string text) => kind switch
    {
        EtcdFlagKind.Boolean when text.ToLowerInvariant() is "yes" or "y" or "on" => "true",
        EtcdFlagKind.Boolean when text.ToLowerInvariant() is "no" or "n" or "off" => "false",
        EtcdFlagKind.Number or EtcdFlagKind.Signed => AsInteger(text) ?? text,
        EtcdFlagKind.Duration when AsInteger(text) is { } nanoseconds => $"{nanoseconds}ns",
        _ => text,
    };

    private static string? AsInteger(string text) =>
        long.TryParse(text.Replace("_", "", StringComparison.Ordinal), NumberStyles.Float, CultureInfo.InvariantCulture, out long number)
            ? number.ToString(CultureInfo.InvariantCulture)
            : null;

    private static IEnumerable<YamlNode> ItemsOf(YamlNode node) => node is YamlNode.Sequence list ? list.Items : [node];

    private string TextOf(YamlNode node) => (node as YamlNode.Scalar)?.Value
        ?? throw new FormatException($"{PlaceOf(node)}: a single value belongs here: check the indentation, or add quotes");

    private string PlaceOf(YamlNode node) => $"{path}:{node.Place.Line}";
}
