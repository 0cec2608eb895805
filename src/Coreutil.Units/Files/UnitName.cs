using System.Buffers;
using System.Collections.Immutable;
using System.Globalization;
using System.Text;

namespace Coreutil.Units.Files;

/// <summary>Unit names: their parts, fleet's rules, and systemd's escaping.</summary>
public static class UnitName
{
    private const int LongestName = 256;

    private static readonly ImmutableArray<string> _types =
        ["automount", "busname", "device", "mount", "path", "scope", "service", "slice", "snapshot", "socket", "swap", "target", "timer"];

    /// <summary>Types that only early versions of systemd had.</summary>
    private static readonly ImmutableArray<string> _bygoneTypes = ["busname", "snapshot"];

    private static readonly SearchValues<char> _characters = SearchValues.Create("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789:_.\\@-");

    private static readonly ImmutableArray<string> _templateTypes = ["path", "service", "socket", "target", "timer"];

    /// <summary>The types that fleet's agent recognises in its units directory.</summary>
    public static ImmutableArray<string> AgentTypes { get; } = ["service", "socket", "timer", "path", "device", "mount", "automount"];

    /// <summary>True if the name ends with a unit type of systemd.</summary>
    public static bool HasType(string name) => name.Contains('.', StringComparison.Ordinal) && _types.Contains(Suffix(name));

    /// <summary>True if some unit type ends with this text.</summary>
    public static bool IsEndOfType(string text) => _types.Any(type => type.EndsWith(text, StringComparison.Ordinal));

    /// <summary>True if the name is valid in systemd. This includes templates.</summary>
    public static bool IsValid(string name) =>
        HasType(name) && !_bygoneTypes.Contains(Suffix(name)) && name.Length < LongestName && name[0] is not ('.' or '@') && !WithoutSuffix(name).AsSpan().ContainsAnyExcept(_characters);

    /// <summary>Returns the type, which is the part after the last dot.</summary>
    public static string Suffix(string name) => name[(name.LastIndexOf('.') + 1)..];

    public static string WithoutSuffix(string name) => name.LastIndexOf('.') is var dot and >= 0 ? name[..dot] : name;

    /// <summary>Returns the part before the first @, or before the suffix.</summary>
    public static string Prefix(string name)
    {
        string stem = WithoutSuffix(name);
        return stem.IndexOf('@', StringComparison.Ordinal) is var at and >= 0 ? stem[..at] : stem;
    }

    /// <summary>Returns the part between the first @ and the suffix. It is empty for templates and plain units.</summary>
    public static string Instance(string name)
    {
        string stem = WithoutSuffix(name);
        return stem.IndexOf('@', StringComparison.Ordinal) is var at and >= 0 ? stem[(at + 1)..] : "";
    }

    /// <summary>True for a template, such as <c>app@.service</c>. A template itself cannot run.</summary>
    public static bool IsTemplate(string name) => WithoutSuffix(name).IndexOf('@', StringComparison.Ordinal) is var at and >= 0 && at == WithoutSuffix(name).Length - 1;

    public static bool IsInstance(string name) => Instance(name).Length > 0;

    /// <summary>Returns the template of an instance, such as <c>app@.service</c> for <c>app@80.service</c>. Returns null for other units.</summary>
    public static string? Template(string name) => IsInstance(name) ? $"{Prefix(name)}@.{Suffix(name)}" : null;

    /// <summary>
    /// Converts an argument of fleetctl to a unit name. It is the last part of the path, without trailing slashes. If the type is missing, <c>.service</c> is
    /// added.
    /// </summary>
    public static string Mangle(string argument)
    {
        string name = Path.GetFileName(argument.TrimEnd('/'));
        return AgentTypes.Contains(Suffix(name)) && name.Contains('.', StringComparison.Ordinal) ? name : $"{name}.service";
    }

    /// <summary>Returns why fleet refuses a name, with the text of upstream fleet, or null.</summary>
    public static string? Refusal(string name)
    {
        if (name.Length == 0)
        {
            return "unit name cannot be empty";
        }

        if (Encoding.UTF8.GetByteCount(name) > LongestName)
        {
            return $"unit name exceeds maximum length ({LongestName})";
        }

        int dot = name.LastIndexOf('.');
        if (dot < 0)
        {
            return "unit name must contain \".\"";
        }

        if (dot == name.Length - 1)
        {
            return "unit name cannot end in \".\"";
        }

        string suffix = Suffix(name);
        if (!_types.Contains(suffix))
        {
            return $"invalid unit type: \"{suffix}\"";
        }

        if (name.Contains('@', StringComparison.Ordinal) && !_templateTypes.Contains(suffix))
        {
            return $"invalid unit type for template: \"{suffix}\"";
        }

        int strange = name.AsSpan(0, dot).IndexOfAnyExcept(_characters);
        if (strange >= 0)
        {
            Rune.DecodeFromUtf16(name.AsSpan(strange), out var character, out _);
            return $"invalid character '{character}' in unit name";
        }

        return name[0] == '@' ? "unit name cannot start in \"@\"" : null;
    }

    /// <summary>Reverses systemd-escape. A dash becomes a slash, and <c>\xNN</c> becomes a byte.</summary>
    public static string Unescape(string escaped)
    {
        byte[] text = Encoding.UTF8.GetBytes(escaped);
        var bytes = new List<byte>(text.Length);
        for (int i = 0; i < text.Length; i++)
        {
            if (i + 3 < text.Length && text[i] == '\\' && text[i + 1] == 'x'
                && byte.TryParse(text.AsSpan(i + 2, 2), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out byte value))
            {
                bytes.Add(value);
                i += 3;
            }
            else
            {
                bytes.Add(text[i] == '-' ? (byte)'/' : text[i]);
            }
        }

        return Encoding.UTF8.GetString([.. bytes]);
    }
}
