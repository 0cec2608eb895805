using System.Text;
using System.Text.RegularExpressions;

namespace Coreutil.Fleetctl.Loading;

/// <summary>Finds lines such as <c>FROM="${APP_NAME}"</c> in a file of variables. Compose fills them in, and no unit does.</summary>
internal static partial class VariableReferences
{
    /// <summary>Returns the number of the first line that refers to an earlier variable of the file, or null.</summary>
    public static int? FindLine(byte[] file)
    {
        var names = new HashSet<string>(StringComparer.Ordinal);
        foreach (var (index, line) in Encoding.UTF8.GetString(file).Split('\n').Index())
        {
            if (line.Split('=', 2, StringSplitOptions.TrimEntries) is not [var name, var value] || name.StartsWith('#'))
            {
                continue;
            }

            if (!value.StartsWith('\'') && Reference().Matches(value).Any(found => names.Contains(found.Groups["name"].Value)))
            {
                return index + 1;
            }

            names.Add(name);
        }

        return null;
    }

    [GeneratedRegex(@"(?<!\\)\$\{?(?<name>\w+)")]
    private static partial Regex Reference();
}
