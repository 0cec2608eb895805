using System.Text;
using System.Text.Unicode;
using Coreutil.Core.Files;
using Coreutil.Fleet.Jobs;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Secrets;

/// <summary>Writes secrets in the syntax of <c>EnvironmentFile=</c>. No error repeats a value.</summary>
public static class SecretEnvironment
{
    /// <summary>Linux starts no program with a longer <c>NAME=value</c> (MAX_ARG_STRLEN in execve(2)).</summary>
    private const int MaxAssignmentBytes = (128 << 10) - 1;

    /// <exception cref="InvalidDataException">The value cannot be in an environment.</exception>
    public static string Format(SecretVariable variable, byte[] value)
    {
        var assignments = variable.Name is { } name ? [new(name, ReadValue(variable.Secret, value))] : ReadFile(variable.Secret, value);
        return string.Concat(assignments.Select(assignment => FormatLine(variable.Secret, assignment.Key, assignment.Value)));
    }

    /// <summary>
    /// Divides the lines of <see cref="Format"/> for a container. An engine's <c>--env-file</c> holds neither line breaks nor long values,
    /// so those pass through the environment of its client. The others stay out of there, where <c>PATH</c> and its like have an effect.
    /// </summary>
    public static (string ForClient, string ForEngine) Divide(string lines)
    {
        const int LongestInFile = 16_000;
        var fitsFile = EnvironmentText.ParseFile(lines).Reverse().DistinctBy(variable => variable.Key)
            .ToLookup(variable => variable.Value.Length <= LongestInFile && !variable.Value.AsSpan().ContainsAny('\r', '\n'));
        return (
            string.Concat(fitsFile[false].Select(variable => EnvironmentText.FormatLine(variable.Key, variable.Value))),
            string.Concat(fitsFile[true].Select(variable => $"{variable.Key}={variable.Value}\n")));
    }

    /// <summary>A single line loses its line end, because echo and editors add one. A value with several lines stays whole.</summary>
    private static string ReadValue(string secret, byte[] value)
    {
        string text = Utf8.IsValid(value) ? Encoding.UTF8.GetString(value).TrimStart('\uFEFF') : throw NoText(secret);
        return text.Split('\n') is [var line, ""] ? line.TrimEnd('\r') : text;
    }

    /// <exception cref="InvalidDataException">A line would be ignored or misread.</exception>
    public static KeyValuePair<string, string>[] ReadFile(string secret, byte[] value)
    {
        var file = TextFile.Decode(value, $"the secret {secret}");
        return file.IsDamaged ? throw NoText(secret) : [.. EnvironmentText.ParseFile(file.Text, Refuse, remarksOnBackslash: true)];

        void Refuse(int line, string reason) => throw new InvalidDataException($"line {line} of the secret {secret}: {reason}");
    }

    private static string FormatLine(string secret, string name, string value)
    {
        if (value.EnumerateRunes().Any(IsRefusedBySystemd))
        {
            throw NoText(secret);
        }

        if (Encoding.UTF8.GetByteCount($"{name}={value}") > MaxAssignmentBytes)
        {
            throw new InvalidDataException($"{name} from the secret {secret} is past the limit of 128 KiB for a variable: use Credential=");
        }

        return EnvironmentText.FormatLine(name, value);
    }

    /// <summary>NUL and Unicode's noncharacters. systemd would log a value that has one of the latter.</summary>
    private static bool IsRefusedBySystemd(Rune rune) => rune.Value is 0 or (>= 0xFDD0 and <= 0xFDEF) || (rune.Value & 0xFFFE) == 0xFFFE;

    private static InvalidDataException NoText(string secret) =>
        new($"the secret {secret} is not UTF-8 text, so it cannot be a variable: set it again, or use Credential=");
}
