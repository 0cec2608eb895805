using Coreutil.Units.Files;

namespace Coreutil.Fleet.Jobs.Quadlets;

/// <summary>How the lines of a key become values, as in podman-systemd.unit(5).</summary>
public enum KeyForm
{
    /// <summary>The last line is the value.</summary>
    One,

    /// <summary>The last line says true or false.</summary>
    Switch,

    /// <summary>Each line is a value.</summary>
    Lines,

    /// <summary>Each word of each line is a value.</summary>
    Words,

    /// <summary>Each word of the last line is a value.</summary>
    Command,
}

/// <summary>A row of <see cref="ContainerKeys"/>.</summary>
/// <param name="Flag">The flag of <c>podman run</c> that takes each value. Null: the key has code of its own.</param>
public sealed record ContainerKey(string Name, KeyForm Form, string? Flag = null)
{
    /// <summary>Continues a sentence about an invalid value, or returns null.</summary>
    internal Func<string, string?> FindError { get; init; } = _ => null;

    internal Func<string, bool> NeedsPodman { get; init; } = _ => false;

    /// <summary>Makes the flag's value from the key's.</summary>
    internal Func<string, string> Format { get; init; } = value => value;

    public bool HasWords => Form is KeyForm.Words or KeyForm.Command;

    /// <summary>Returns null if a quote is not closed.</summary>
    public string[]? Split(string line)
    {
        if (HasWords)
        {
            return UnitWords.Split(line)?.Select(word => word.Text).ToArray();
        }

        string joined = string.Join(' ', line.Split("\\\n").Select(part => part.TrimStart())).Trim();
        return joined is ['"', .. var inner, '"'] && UnitWords.Split(joined) is [_] ? [inner] : [joined];
    }

    /// <summary>Returns null for a text that is neither true nor false.</summary>
    internal static bool? ParseSwitch(string value) => value.ToUpperInvariant() switch
    {
        "1" or "YES" or "TRUE" or "ON" => true,
        "0" or "NO" or "FALSE" or "OFF" => false,
        _ => null,
    };
}
