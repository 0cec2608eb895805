using System.Globalization;

namespace Coreutil.Core.Linux;

/// <summary>A text with a name and its values in each line, such as /proc/meminfo or a cgroup's cpu.stat.</summary>
/// <param name="text">Null for a file that cannot be read.</param>
public sealed class KernelTable(string? text)
{
    private readonly string[][] _rows =
        [.. (text ?? "").Split('\n').Select(line => line.Split([' ', '\t', ':'], StringSplitOptions.RemoveEmptyEntries))];

    public IEnumerable<string> Names => _rows.SelectMany(row => row.Take(1));

    public static KernelTable Read(string file) => new(SmallFile.TryReadText(file));

    public static long? ParseNumber(string? word) => long.TryParse(word, CultureInfo.InvariantCulture, out long number) ? number : null;

    public string[] Values(string name) => _rows.FirstOrDefault(row => row.FirstOrDefault() == name)?[1..] ?? [];

    public long? Number(string name) => ParseNumber(Values(name).FirstOrDefault());
}
