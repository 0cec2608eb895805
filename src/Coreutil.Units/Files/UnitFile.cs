using System.Collections.Immutable;
using System.Security.Cryptography;
using System.Text;

namespace Coreutil.Units.Files;

/// <summary>A <c>Name=Value</c> line with its section.</summary>
public sealed record UnitOption(string Section, string Name, string Value);

/// <summary>A unit file in fleet's form: the options in order, without comments. A list is a repeated option.</summary>
public sealed record UnitFile(ImmutableArray<UnitOption> Options)
{
    /// <summary>
    /// Returns the normalised text. The sections are in the order of their first appearance, separated by a blank line. This text is stored, written to disk
    /// and hashed.
    /// </summary>
    public string Serialise()
    {
        var text = new StringBuilder();
        foreach (var section in Options.GroupBy(option => option.Section, StringComparer.Ordinal))
        {
            text.Append(text.Length == 0 ? "" : "\n").Append('[').Append(section.Key).Append("]\n");
            foreach (var option in section)
            {
                text.Append(option.Name).Append('=').Append(option.Value).Append('\n');
            }
        }

        return text.ToString();
    }

    /// <summary>Returns the SHA-1 hash of the normalised text. fleet uses it to identify the content of a unit.</summary>
#pragma warning disable CA5350 // The hash is only an identifier. Upstream fleet's registry requires SHA-1.
    public byte[] Hash() => SHA1.HashData(Encoding.UTF8.GetBytes(Serialise()));
#pragma warning restore CA5350

    /// <summary>Returns all values of an option, in order. An empty assignment is an empty string.</summary>
    public IEnumerable<string> Values(string section, string name) =>
        Options.Where(option => option.Section == section && option.Name == name).Select(option => option.Value);

    /// <summary>Returns the last value of an option. systemd uses it for options with a single value.</summary>
    public string? Value(string section, string name) => Values(section, name).LastOrDefault();

    /// <summary>True if a boolean setting of systemd is on. That has one spelling more than those of fleet, <c>y</c>.</summary>
    public bool IsOn(string section, string name) =>
        Value(section, name)?.ToUpperInvariant() is "1" or "YES" or "Y" or "TRUE" or "T" or "ON";

    /// <summary>Returns the values of a list like systemd. An empty assignment removes all values before it.</summary>
    public IEnumerable<string> ListValues(string section, string name)
    {
        string[] all = [.. Values(section, name)];
        return all.Skip(Array.LastIndexOf(all, "") + 1);
    }

    public bool HasSection(string section) => Options.Any(option => option.Section == section);
}

/// <summary>The position and reason of a syntax error. Line and column start at one.</summary>
public sealed record ParseFailure(int Line, int Column, string What)
{
    /// <summary>Names the cause and the right form where <see cref="What"/>, the text of upstream fleet, does not.</summary>
    public string? Advice { get; init; }
}

public abstract record UnitFileResult
{
    private UnitFileResult()
    {
    }

    /// <param name="File">The options.</param>
    /// <param name="Lines">For each option, the line where it begins.</param>
    /// <param name="CommentedLines">The lines with text that a backslash has made a part of the comment above them.</param>
    public sealed record Parsed(UnitFile File, ImmutableArray<int> Lines, ImmutableArray<int> CommentedLines) : UnitFileResult;

    public sealed record Refused(ParseFailure Failure) : UnitFileResult;
}
